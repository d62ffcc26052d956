/** Rates: each datagram such as "eur 108" becomes a fact, and is acknowledged once the fact is safe.

`examples/chain/run` runs it on three nodes, behind a tunnel that orders the datagrams. To deploy it yourself:

    $ synod deploy examples/chain/rates.pl
*/

:- use_module(library(synod)).
:- use_module(library(lists)).

:- agent(record(all)).
:- replicated([price/2, tick/2]).       % the latest price of each currency, and every price
:- exported(price/2).

on(datagram(bytes(Text), Details)) :-                       % one transaction, exactly once
    append(Name, [' '|Digits], Text),
    atom_chars(Currency, Name), number_chars(Cents, Digits),
    retractall(price(Currency, _)), assertz(price(Currency, Cents)),
    assertz(tick(Currency, Cents)),
    memberchk(from(Sender), Details),
    datagram_send(Sender, bytes([o,k,' '|Text])).           % sent after the commit
