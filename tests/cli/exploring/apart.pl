% Inputs that are independent, unless a test makes them share something.

:- use_module(library(synod)).
:- replicated([done/2, mark/1]).
:- workflow([job/1, race/0]).

job(Key) :-
    await_activity(work(Key), [], _),
    ( await_signal(go, [timeout(60)]) -> How = told ; How = late ),
    assertz(done(Key, How)).

% The second branch wins only if the clock stands still during its activity.
race :- await_first([( await_time(after(10)), assertz(mark(first)) ), ( await_activity(work(race), [], _), await_time(after(8)) )]).

work(_).

on(workflow(_, _)).
on(event(_, _, Goal)) :- call(Goal).
