% examples/chain/rates.pl for SWI-Prolog, where the bytes of a datagram are a string, for `synod bench chain`.

:- use_module(library(synod)).

:- agent([engine(swi), record(all)]).
:- replicated([price/2, tick/2]).

on(datagram(bytes(Text), Details)) :-
    split_string(Text, " ", "", [Name, Digits]),
    atom_string(Currency, Name), number_string(Cents, Digits),
    retractall(price(Currency, _)), assertz(price(Currency, Cents)),
    assertz(tick(Currency, Cents)),
    memberchk(from(Sender), Details),
    string_concat("ok ", Text, Answer),
    datagram_send(Sender, bytes(Answer)).
