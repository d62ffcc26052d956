%%%% The predicates of synod_terms that the evaluator has in another way. Its terms need no corrections, and it gives up at a
%%%% cyclic one. Its comparisons note by themselves where the order of numbers needs a warning.

variables(Term, Vars) :- term_variables(Term, Vars).
is_ground(Term) :- ground(Term).
is_acyclic(_).
without_strings(Term, Term).

order(Order, A, B, Numbers) :-
    ( Numbers == value -> '$compare_by_value'(Found, A, B) ; compare(Found, A, B) ),
    Order = Found.
sorted(List, Sorted, Numbers) :- ( Numbers == value -> '$sort_by_value'(List, Sorted) ; sort(List, Sorted) ).
keysorted(List, Sorted, Numbers) :- ( Numbers == value -> '$keysort_by_value'(List, Sorted) ; keysort(List, Sorted) ).
sort_keys(Pairs, Sorted, Numbers) :- keysorted(Pairs, Sorted, Numbers).
