/** The predicates that a program sees, for the completion of names, and those that are its own. */

:- module(synod_names, [send_own_predicates/0, visible_names/1]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_facts), [is_fact/2, is_replicated/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_program)).

visible_names(Names) :-
    program_module(Program),
    findall(
        Name/Arity,
        (   member(Module, [Program, user, synod_lent, system]),
            current_predicate(Name, Module:Head),
            atom(Name),
            \+ sub_atom(Name, 0, _, _, $),
            functor(Head, _, Arity, _)
        ;   is_replicated(Name, Arity)
        ),
        All
    ),
    sort(All, Names).

visible_predicates(Predicates) :-
    visible_names(Names),
    findall(p(Name, Arity, Is), ( member(Name/Arity, Names), ( is_replicated(Name, Arity) -> Is = true ; Is = false ) ), Predicates).

%% send_own_predicates is det.
%
% Tells the host what clients with a token may call if the program exports nothing.
send_own_predicates :-
    program_module(Module),
    findall(PI, own_rule(Module, PI), Rules),
    host_do(own_rules(Rules)),
    findall(Name/Arity, ( is_replicated(Name, Arity), functor(Head, Name, Arity), is_fact(Module, Head) ), Facts),
    host_do(own_facts(Facts)).

own_rule(Module, Name/Arity) :-
    own_predicate(Home:Head),
    predicate_property(Module:Head, implementation_module(Home)),
    % These would call what they are given, or are hooks of libraries.
    \+ ( member(Property, [transparent, multifile, foreign]), predicate_property(Home:Head, Property) ),
    \+ ( predicate_property(Home:Head, file(File)), \+ is_own_file(File) ),
    functor(Head, Name, Arity, _).

%% typed_clauses(-Clauses) is det.
%
% What goals at a toplevel have asserted of predicates that do not stand in the program.
typed_clauses(Clauses) :-
    program_module(Module),
    findall((Head :- Body), ( own_predicate(Module:Head), is_typed(Module:Head), clause(Module:Head, Body) ), Clauses).

is_typed(Predicate) :-
    predicate_property(Predicate, dynamic),
    \+ predicate_property(Predicate, file(_)).

%% typed_again(+Clauses) is det.
%
% Asserts them again, in an engine with another program.
typed_again(Clauses) :-
    program_module(Module),
    forall(
        ( member((Head :- Body), Clauses), ( current_predicate(_, Module:Head) -> is_typed(Module:Head) ; true ) ),
        assertz(Module:(Head :- Body))
    ).
