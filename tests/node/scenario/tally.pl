% Counts what is sold, and the datagrams of the sensors.
:- use_module(library(synod)).
:- use_module(net(prices)).
:- use_module(remote(catalog), [grams/2]).
:- agent(letters(errors)).
:- replicated([total/2, scan/1]).

on(event(_, _, sold(Item))) :-
    price(Item, Price),
    grams(Item, _),
    add(sales, 1),
    add(money, Price).
on(datagram(bytes(_), _)) :- add(datagrams, 1).
on(event(_, _, scanned(Hash))) :- assertz(scan(Hash)).

add(Name, Amount) :-
    ( retract(total(Name, Sum0)) -> true ; Sum0 = 0 ),
    Sum is Sum0 + Amount,
    assertz(total(Name, Sum)).
