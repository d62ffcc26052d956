/** The tests of hello.pl.

    $ synod test examples/hello.pl
*/

% A search cannot see what is printed, but fails if a trigger is not handled. A restart may come at any point.
test(each_greeting_is_handled_and_sends_nothing_in_any_order) :-
    explore([event(hello("Ada")), event(hello("Bob")), trigger(start)], [
        always(\+ effect(_))
    ]).
