%%%% SWI-Prolog's part of the interpreter.

:- table derived/4.

prepare(Module) :-
    synod_program:program_module(Module).

definition(M, Goal, Home, Kind) :-
    predicate_property(M:Goal, implementation_module(Home)),
    synod_program:is_own_module(Home),
    current_predicate(_, Home:Goal),
    (   predicate_property(Home:Goal, tabled) -> Kind = tabled
    ;   predicate_property(Home:Goal, dynamic) -> Kind = (dynamic)
    ;   is_opaque(Home, Goal) -> Kind = opaque
    ;   Kind = static
    ),
    !.

is_stub(M, Goal) :-
    definition(M, Goal, Home, static),
    predicate_property(Home:Goal, number_of_clauses(1)),
    \+ \+ ( clause(Home:Goal, Body), strip_module(Body, synod, Call), subsumes_term(remote(_, _, []), Call) ).

is_opaque(M, Goal) :- predicate_property(M:Goal, foreign).
is_opaque(M, Goal) :- predicate_property(M:Goal, det).
is_opaque(M, Goal) :- predicate_property(M:Goal, transparent), \+ meta_arguments(M, Goal, _).
% A constraint of CHR, whose clauses are generated.
is_opaque(M, Goal) :-
    current_predicate(M:'$chr_initialization'/0),
    functor(Goal, Name, Arity),
    functor(Any, Name, Arity),
    clause(M:Any, Body),
    part(Body, M, _, Part),
    functor(Part, Called, _, _),
    atom(Called),
    ( sub_atom(Called, 0, _, _, '$chr') ; sub_atom(Called, _, _, _, '___') ).

source_clause(M, Head, Body, File, Line) :-
    (   predicate_property(M:Head, ssu) -> matching_rule(M, Head, Body, Reference)
    ;   clause(M:Head, Body, Reference)
    ),
    (   clause_property(Reference, file(File)), clause_property(Reference, line_count(Line)) -> true
    ;   File = '', Line = 0
    ).

matching_rule(M, Head, (Guard, !, Body), Reference) :-
    nth_clause(M:Head, _, Reference),
    rule(M:_, (Left => Body), Reference),
    (   Left = (Qualified, Guard) -> true ; Qualified = Left, Guard = true ),
    strip_module(Qualified, _, Pattern),
    subsumes_term(Pattern, Head),
    Pattern = Head.
matching_rule(M, Head, throw(error(existence_error(matching_rule, Goal), _)), Reference) :-
    nth_clause(M:Head, 1, Reference),
    (   M == user -> Goal = Head ; Goal = M:Head ).

as_loaded(Goal, Goal).

% library(clpfd) puts cases for integers before each constraint.
shown_as((Cases ; Else), Constraint) :-
    is_arithmetic((Cases ; Else)),
    Cases = (Test -> _),
    ( Test = integer(_) ; Test = (integer(_), _) ; Test = var(_) ),
    general_case(Else, Constraint).

is_arithmetic(Goal) :-
    callable(Goal),
    (   ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ) -> is_arithmetic(A), is_arithmetic(B)
    ;   Goal = M:_ -> M == clpfd
    ;   functor(Goal, Name, _, _), memberchk(Name, [integer, var, true, between, is, =, =:=, =\=, >=, >])
    ).

general_case((_ ; Else), Constraint) :- general_case(Else, Constraint).
general_case((Step, Goal), Constraint) :-
    ( Step = (Var = Value) ; Step = (Var is Value) ),
    general_case(Goal, General),
    mapargs(replaced(Var, Value), General, Constraint).
general_case(_:Goal, Constraint) :-
    Goal =.. [Inner, A, B],
    memberchk(Inner-Name, [clpfd_equal-(#=), clpfd_geq-(#>=), clpfd_in-in]),
    Constraint =.. [Name, A, B].

replaced(Var, Value, A0, A) :-
    ( A0 == Var -> A = Value ; A = A0 ).

% By library(apply_macros) and library(yall).
generated(_, Goal, forall(Condition, Action)) :-
    subsumes_term(\+ (_, \+ _), Goal),
    Goal = (\+ (Condition, \+ Action)).
generated(M, Goal, Body) :-
    functor(Goal, Name, _, _),
    sub_atom(Name, 0, _, _, '__aux_'),
    findall(x, clause(M:Goal, _), [_]),
    clause(M:Goal, Body).

meta_arguments(M, Goal, Kinds) :-
    predicate_property(M:Goal, meta_predicate(Spec)),
    Spec =.. [_|Kinds].

% The variable keeps a ground goal from ending at its first derivation, which may be a long one.
table_call(Generation, M, Goal) :-
    derived(Generation, M, Goal, _).

% Of a table with modes only the answers count that the machine keeps. The others may be without end.
derived(_, M, Goal, true) :-
    (   M:'$table_mode'(Goal, Variant, _), Variant \== Goal ->
        copy_term(Variant, Copy),
        once(M:'$table_mode'(General, Copy, _)),
        findall(General, M:General, Kept),
        trie_new(Trie),
        forall(member(Answer, Kept), ignore(trie_insert(Trie, Answer, true))),
        derive(M, Goal),
        trie_lookup(Trie, Goal, _)
    ;   derive(M, Goal)
    ).

grammar_goal(Body, S0, S, Goal) :-
    dcg_translate_rule((phrase --> Body), (phrase(S0, S) :- Goal)).

run_query(M, Goal) :-
    call_delays(M:Goal, Condition),
    ( strip_module(Condition, _, true) -> true ; host_do(undefined) ).

text(Term, Text) :-
    synod_program:program_module(M),
    format(string(Text), '~W', [Term, [quoted(true), max_depth(100), attributes(ignore), module(M)]]).

without_constraints(Term, Copy) :-
    copy_term_nat(Term, Copy).
