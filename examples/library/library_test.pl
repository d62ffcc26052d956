/** The tests of library.pl.

    $ synod test examples/library/library.pl
*/

test(a_book_is_lent_to_one_reader_in_every_order) :-
    explore([lend("Emma", ann), lend("Emma", bob), lend("Persuasion", bob)], [
        finally(findall(To, lent("Emma", To), [_])),
        finally(lent("Persuasion", bob))
    ]).
