% For the upgrade's check, which may use only what the last release has: each datagram of sensor.py becomes a fact.
:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(reading/1).

on(datagram(bytes(Digits), [_, from(From)|_])) :-
    number_chars(N, Digits),
    assertz(reading(N)),
    datagram_send(From, bytes(Digits)).
