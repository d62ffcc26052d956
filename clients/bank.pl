% The agent that the tests of the clients ask: the bank of the examples, with a reply and a refusal.
%
%     synod run clients/bank.pl --allow-read examples --max-time 60s --web

:- include('../examples/bank.pl').

on(event(_, _, echo(Term))) :- reply(Term).
on(event(_, _, deny(Why))) :- refuse(Why).
