% The agent that the tests of the clients ask: the bank of the examples, with a reply and a refusal.
%
%     synod run clients/bank.pl --allow-read examples --max-time 60s --web

:- include('../examples/bank.pl').

on(event(_, _, echo(Term))) :- reply(Term).
on(event(_, _, deny(Why))) :- refuse(Why).

% More facts than one answer of the node has.
:- replicated(row/1).
fill :- ( row(_) -> true ; forall(between(1, 10050, N), assertz(row(N))) ).
