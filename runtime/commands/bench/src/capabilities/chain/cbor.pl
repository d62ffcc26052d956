% examples/chain/rates.pl for datagrams in CBOR, for `synod bench chain`.

:- use_module(library(synod)).
:- use_module(library(cbor)).
:- use_module(library(lists)).

:- agent(record(all)).
:- replicated([price/2, tick/2]).

on(datagram(bytes(Bytes), Details)) :-
    cbor_term(Bytes, {"cents"-Cents, "currency"-Name}),
    atom_chars(Currency, Name),
    retractall(price(Currency, _)), assertz(price(Currency, Cents)),
    assertz(tick(Currency, Cents)),
    memberchk(from(Sender), Details),
    cbor_term(Answer, ["ok", Cents]),
    datagram_send(Sender, bytes(Answer)).
