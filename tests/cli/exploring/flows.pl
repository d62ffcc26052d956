:- use_module(library(synod)).
:- replicated([ended/2, stock/1]).
:- invariant(negative, (stock(N), N < 0)).
:- workflow([pair/2, nap/0, ask/1, buggy/0, early/0, undoable/0, oversell/0, twins/0]).

pair(A, B) :- await_all([await_activity(price(tea, A), [], _), await_activity(price(rum, B), [], _)]).
nap :- await_time(after(60)), broadcast(awake).
ask(X) :- await_signal(answer(X), [timeout(10)]).
buggy :-
    await_signal(n(N), []),
    half(N, _).
half(N, Half) :- Half is N // 2.
early :- half(x, _), nap.
undoable :- compensate(fail), nap.
oversell :- await_time(after(1)), assertz(stock(-1)).
twins :- await_all([twin(1), twin(2)]).
twin(N) :- await_activity(true, [], _), assertz(stock(N)).
price(_, 1).

on(event(_, _, run(Key, Goal))) :- start_workflow(Key, Goal).
on(workflow(Key, Result)) :- Key \== bad, assertz(ended(Key, Result)).
