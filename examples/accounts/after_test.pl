/** The tests of after.pl.

    $ synod test examples/accounts/after.pl
*/

test(old_and_new_deposits_add_up_in_every_order) :-
    currencies(account(alice, 12), Migrated),
    given(Migrated),
    explore([event(deposit(alice, 5)), event(deposit(alice, eur, 50)), event(deposit(alice, usd, 7))], [
        finally(findall(Cents, account(alice, eur, Cents), [1750])),
        finally(findall(Cents, account(alice, usd, Cents), [7]))
    ]).
