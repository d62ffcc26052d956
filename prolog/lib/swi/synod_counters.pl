
%%%% On SWI-Prolog. Only a program that takes ids from counters pays for the wrappers.

put_counts(Counts) :- nb_setval(synod_counts, Counts).
get_counts(Counts) :- nb_current(synod_counts, Counts).

watch_counters :-
    (   synod_program:counter(_, _) ->
        assertz(synod_facts:fact_check(synod_counters:check_ids)),
        wrap(flag(Flag, _, New), Update, updated(Flag, New, Update)),
        wrap(set_flag(Key, Value), Set, set(flag, Key, Value, Set)),
        wrap(nb_setval(Name, Term), Put, set(global, Name, Term, Put))
    ;   true
    ).

wrap(Head, Wrapped, Body) :-
    predicate_property(system:Head, implementation_module(Home)),
    '$wrap_predicate'(Home:Head, synod, _, Wrapped, synod_counters:Body).

% flag/3 calls set_flag/2, which cannot tell a first value of 1 from a step.
updated(Key, New, Update) :-
    ( number(New) -> note_count(flag, Key, none, New) ; true ),
    call(Update).

% library(gensym) has a flag for each base. The system's own variables are no ids, even if the program's keys are unknown.
set(Kind, Key, New, Set) :-
    (   integer(New) ->
        ( Kind == flag -> get_flag(Key, Old) ; nb_current(Key, Old) -> true ; Old = none ),
        call(Set),
        (   atom(Key), atom_concat('$gs_', Base, Key) -> note_count(gensym, Base, Old, New)
        ;   atom(Key), sub_atom(Key, 0, _, _, $) -> true
        ;   note_count(Kind, Key, Old, New)
        )
    ;   call(Set)
    ).
