/** The tests of rates.pl.

    $ synod test examples/chain/rates.pl
*/

sent(Text, trigger(datagram(bytes(Text), [from(ip(192,168,1,10):5001)]))).

is_latest(Currency) :-
    findall(Cents, tick(Currency, Cents), Ticks),
    findall(Cents, price(Currency, Cents), [Price]),
    append(_, [Price], Ticks).

test(the_price_is_the_last_tick_in_every_order) :-
    sent("eur 108", A), sent("eur 109", B), sent("usd 92", C),
    explore([A, B, C], [
        always(\+ ( tick(Currency, _), \+ is_latest(Currency) )),
        finally(( tick(eur, 108), tick(eur, 109), tick(usd, 92) )),
        finally(findall(Text, effect(datagram_send(_, bytes([o,k,' '|Text]))), [_, _, _]))
    ]).
