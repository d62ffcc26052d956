% What sweep.pl needs of SWI-Prolog, as an engine and in compare.pl.

% The limit on inferences would interrupt its loading on demand.
:- use_module(library(backcomp)).

sweep_put(Key, Value) :- nb_setval(Key, Value).
sweep_get(Key, Value) :- nb_getval(Key, Value).

sweep_record(Record, Term) :-
    write_term(Record, Term, [quoted(true), max_depth(40), nl(true)]),
    flush_output(Record).

sweep_is_shallow(Term) :- acyclic_term(Term).

sweep_is_long_text(Term) :- string(Term).

sweep_made(rational, 1r3).
sweep_made(boxed, 2).
sweep_made(attributed, X) :- freeze(X, true).
sweep_made(stream, X) :- current_output(X).
