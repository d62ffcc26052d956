/** The tests of counter.pl.

    $ synod test examples/counter.pl
*/

test(nobody_miscounts_in_any_order) :-
    explore([increment("visits", A), increment("visits", B), event(visit("visits"))], [
        finally(A \== B),
        finally(findall(N, count("visits", N), [3]))
    ]).
