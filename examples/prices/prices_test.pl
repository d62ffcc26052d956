/** The tests of prices.pl.

    $ synod test examples/prices/prices.pl
*/

sent(Currency, Cents, trigger(datagram(term(price(Currency, Cents)), []))).

test(a_currency_has_its_latest_price_in_every_order) :-
    sent(eur, 108, Old), sent(eur, 109, New), sent(usd, 92, Other),
    explore([[Old, New], Other, Other], [       % A sender over UDP repeats itself.
        finally(findall(Cents, price(eur, Cents), [109])),
        finally(findall(Cents, price(usd, Cents), [92]))
    ]).
