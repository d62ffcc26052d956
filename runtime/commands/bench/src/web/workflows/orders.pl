% The workflows of `synod bench workflows`.

:- use_module(library(synod)).
:- workflow([order/3, reminder/1, loop/2]).
:- replicated(lap/1).
:- exported(order_now(+id:integer, +url:string), [writes, result(total)]).
:- exported(total(+id:integer, -total:integer)).

order(Id, Url, Total) :-
    step(Url, Id, Reserved), step(Url, Reserved, Charged), step(Url, Charged, Total).

step("", N, Next) :- !, await_activity(next(N, Next), [concurrency(32)], _).
step(Url, N, Next) :-
    await_activity(http(Url, [json(object([n=N]))]), [concurrency(1000)], response(_, _, Body)),
    json_get(Body, next, Next).

next(N, Next) :- Next is N+1.

order_now(Id, Url) :- start_workflow(order(Id), order(Id, Url, _)).
total(Id, Total) :-
    workflow_status(order(Id), Status),
    ( Status = error(Why) -> refuse(Why) ; Status = ok(order(_, _, Total)) ).

reminder(Id) :- ( await_signal(paid, [timeout(2592000)]) -> true ; broadcast(remind(Id)) ).

loop(N, Last) :-
    ( N mod (Last // 10) =:= 0 -> assertz(lap(N)) ; true ),
    ( N < Last -> await_time(after(0)), Next is N+1, loop(Next, Last) ; true ).

on(event(_, _, fill(First, Last))) :- forall(between(First, Last, Id), start_workflow(reminder(Id), reminder(Id))).
on(event(_, _, loop(Last))) :- start_workflow(loop, loop(0, Last)).
