%%%% The predicates of synod_terms that the evaluator has in another way. Its terms need no corrections, and it gives up at a
%%%% cyclic one. Its comparisons note by themselves where the order of numbers needs a warning.

variables(Term, Vars) :- term_variables(Term, Vars).
is_ground(Term) :- ground(Term).
is_acyclic(_).
without_strings(Term, Term).

order(Order, A, B, _) :- compare(Found, A, B), Order = Found.
sorted(List, Sorted, _) :- sort(List, Sorted).
keysorted(List, Sorted, _) :- keysort(List, Sorted).
sort_keys(Pairs, Sorted, _) :- keysort(Pairs, Sorted).
