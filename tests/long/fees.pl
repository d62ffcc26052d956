% The upgrade's check puts this into the last release's bank, before its handlers. So it may use only what that release has.
:- replicated(charged/2).

on(event(_, _, charge(Batch))) :-
    start_activity(charge(Batch), http("http://127.0.0.1:8099", [method(post), path([Batch, Batch, fee])]),
                   [retries(inf), backoff(0.1, 1)]).
on(activity(charge(Batch), Result)) :-
    functor(Result, Outcome, _),
    assertz(charged(Batch, Outcome)).
