/** The tests of meters.pl.

    $ synod test examples/meters.pl
*/

:- use_module(library(lists)).

billed(Sum) :-
    findall(Used, effect(reply(used(Used))), All),
    sum_list(All, Sum).

% A reading that has been overtaken is refused, so nothing is billed twice.
test(the_use_adds_up_in_every_order) :-
    explore([event(reading("kitchen", 100)), event(reading("kitchen", 130))], [
        finally(findall(Shown, meter("kitchen", Shown), [130])),
        finally(billed(130))
    ]).

test(only_the_last_deadline_makes_a_meter_silent) :-
    explore([event(reading("kitchen", 100)), event(reading("kitchen", 130))], [
        always(\+ ( silent(Meter), pending(event(overdue(Meter, _))) )),
        finally(findall(Silent, silent(Silent), ["kitchen"]))
    ]).
