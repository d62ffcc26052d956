% The upgrade's check puts this into the last release's bank, before its handlers. So it may use only what that release has.
:- replicated(charged/2).

on(event(_, _, charge(N))) :-
    start_activity(charge(N), http("http://127.0.0.1:8099", [json(N)]), [retries(inf), backoff(0.1, 0.5)]).
on(activity(charge(N), Result)) :-
    functor(Result, Outcome, _),
    assertz(charged(N, Outcome)).
