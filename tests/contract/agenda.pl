% Makes a schedule or an activity of each event of a client, and cancels half of them at about the time when they end.

:- use_module(library(synod)).
:- replicated([asked/2, fired/2, ended/3, cancelled/1, worked/1]).

on(event(_, _, e(_, Id))) :-
    N is Id // 100,
    micros(Now),
    (   N mod 2 =:= 0 ->
        Seconds is N mod 5,
        % The second replaces the first.
        schedule_event(after(0), due(Id)),
        schedule_event(after(Seconds), due(Id))
    ;   Seconds = 0,
        start_job(Id),
        % It comes at about the time of the result, as a customer's second click may.
        schedule_event(after(0), again(Id))
    ),
    Due is Now + Seconds * 1000000,
    assertz(asked(Id, Due)),
    (   N mod 4 < 2 -> Wait is N mod 3, schedule_event(after(Wait), stop(Id))
    ;   true
    ).
on(event(Index-_, schedule, due(Id))) :- assertz(fired(Id, Index)).
on(event(_, schedule, stop(Id))) :- cancel_event(due(Id)), cancel_activity(job(Id)), assertz(cancelled(Id)).
on(event(_, schedule, again(Id))) :- ( ended(Id, _, _) -> true ; cancelled(Id) -> true ; start_job(Id) ).
on(activity(job(Id), Result)) :-
    ( Result = ok(double(Id, Value)) -> true ; Value = Result ),
    micros(Now),
    assertz(ended(Id, Now, Value)).

micros(Now) :- event_time(Time), Now is round(Time * 1000000).

start_job(Id) :- start_activity(job(Id), double(Id, _), [timeout(60), retries(100), concurrency(2)]).

double(Id, Value) :- assertz(worked(Id)), Value is 2 * Id.
