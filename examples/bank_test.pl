/** The tests of bank.pl.

    $ synod test examples/bank.pl
*/

% Alice can afford both transfers only after the deposit.
test(money_is_neither_lost_nor_overdrawn_in_any_order) :-
    given([account(alice, 100), account(bob, 0)]),
    explore([transfer(alice, bob, 70), transfer(alice, bob, 60), event(deposit(alice, 50))], [
        always(\+ ( account(_, Balance), Balance < 0 )),
        always(( total(100) ; total(150) )),
        finally(total(150))
    ]).

test(opening_an_account_twice_loses_no_deposit) :-
    explore([[event(open(alice)), event(deposit(alice, 100))], event(open(alice))], [
        may_fail(event(open(_))),
        finally(findall(Balance, account(alice, Balance), [100]))
    ]).
