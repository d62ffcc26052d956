/** The tests of before.pl.

    $ synod test examples/accounts/before.pl
*/

test(deposits_add_up_in_every_order) :-
    explore([event(deposit(alice, 12)), event(deposit(alice, 5)), event(deposit(bob, 1))], [
        finally(findall(Euros, account(alice, Euros), [17])),
        finally(account(bob, 1))
    ]).
