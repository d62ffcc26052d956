%%%% Clauses as text.

%% portray_clause(@Clause) is det.
portray_clause(Clause) :- clause_text(Clause, Chars), put_text(Chars).
portray_clause(Stream, Clause) :- clause_text(Clause, Chars), put_text(Stream, Chars).

clause_text(Clause, Chars) :-
    copy_term_nat(Clause, Copy),
    term_variables(Copy, Vars),
    named(Vars, Copy, 0, Names),
    clause_text(Copy, Names, Chars, ".\n").

clause_text(Clause, Names, Cs0, Cs) :-
    (   nonvar(Clause), rule(Clause, Head, Arrow, Body) ->
        goal_text(Head, Names, Cs0, Cs1),
        (   Body == true -> Cs1 = Cs
        ;   append(Arrow, Cs2, Cs1),
            line(4, Cs2, Cs3),
            body_text(Body, 4, Names, Cs3, Cs)
        )
    ;   nonvar(Clause), Clause = (:- Directive) ->
        append(":- ", Cs1, Cs0),
        body_text(Directive, 3, Names, Cs1, Cs)
    ;   body_text(Clause, 0, Names, Cs0, Cs)
    ).

rule((Head :- Body), Head, " :-", Body).
rule((Head --> Body), Head, " -->", Body).

line(Column, ['\n'|Cs0], Cs) :-
    repeated(Column, ' ', Cs0, Cs).

% body_text(+Body, +Column, +Names, -Chars0, ?Chars): Column is where Body begins.
body_text(Body, Column, Names, Cs0, Cs) :-
    (   var(Body) -> goal_text(Body, Names, Cs0, Cs)
    ;   Body = (A, B) ->
        body_text(A, Column, Names, Cs0, [','|Cs1]),
        line(Column, Cs1, Cs2),
        body_text(B, Column, Names, Cs2, Cs)
    ;   is_control(Body) ->
        append("(   ", Cs1, Cs0),
        branches(Body, Column, Names, Cs1, Cs2),
        line(Column, Cs2, [')'|Cs])
    ;   Body = {A} -> bracketed("{ ", A, "}", Column, Names, Cs0, Cs)
    ;   Body = (\+ A) ->
        append("\\+ ", Cs1, Cs0),
        Column1 is Column+3,
        part_text(A, Column1, Names, Cs1, Cs)
    ;   has_control(Body) ->
        Body =.. [Name|As],
        atom_text(Name, style(true, true, [], true, ","), Ds),
        append(Ds, ['('|Cs1], Cs0),
        length(Ds, N),
        Column1 is Column+N+1,
        parts_text(As, Column1, Names, Cs1, Cs)
    ;   goal_text(Body, Names, Cs0, Cs)
    ).

is_control(Goal) :-
    nonvar(Goal),
    ( Goal = (_ ; _) ; Goal = (_ -> _) ; Goal = *->(_, _) ),
    !.

% A goal as an argument has a control construct.
has_control(Goal) :-
    Goal \= _:_,
    predicate_property(swi:Goal, meta_predicate(Spec)),
    Spec =.. [_|Types],
    Goal =.. [_|As],
    has_control(Types, As).

has_control([Type|Types], [A|As]) :-
    (   integer(Type), nonvar(A), ( A = (_, _) ; is_control(A) ) -> true
    ;   has_control(Types, As)
    ).

parts_text([A|As], Column, Names, Cs0, Cs) :-
    part_text(A, Column, Names, Cs0, Cs1),
    (   As == [] -> Cs1 = [')'|Cs]
    ;   Cs1 = [','|Cs2],
        line(Column, Cs2, Cs3),
        parts_text(As, Column, Names, Cs3, Cs)
    ).

part_text(A, Column, Names, Cs0, Cs) :-
    (   nonvar(A), A = (_, _) -> bracketed("( ", A, ")", Column, Names, Cs0, Cs)
    ;   is_control(A) -> body_text(A, Column, Names, Cs0, Cs)
    ;   goal_text(A, Names, Cs0, Cs)
    ).

bracketed(Open, A, Close, Column, Names, Cs0, Cs) :-
    append(Open, Cs1, Cs0),
    Column1 is Column+2,
    body_text(A, Column1, Names, Cs1, Cs2),
    line(Column, Cs2, Cs3),
    append(Close, Cs, Cs3).

branches(Body, Column, Names, Cs0, Cs) :-
    (   is_control(Body), branch(Body, A, Sign, B) ->
        (   Sign == ";   " -> branches(A, Column, Names, Cs0, Cs1)
        ;   Column1 is Column+4,
            body_text(A, Column1, Names, Cs0, Cs1)
        ),
        line(Column, Cs1, Cs2),
        append(Sign, Cs3, Cs2),
        branches(B, Column, Names, Cs3, Cs)
    ;   Column1 is Column+4,
        body_text(Body, Column1, Names, Cs0, Cs)
    ).

branch((A ; B), A, ";   ", B).
branch((A -> B), A, "->  ", B).
branch(*->(A, B), A, "*-> ", B).

goal_text(Goal, Names, Cs0, Cs) :-
    text_of(Goal, argument, style(true, true, Names, true, ", "), none, _, Cs0, Cs).

%% listing(+PI) is det.
%
% Writes the clauses of a predicate of `user`, or of the module that calls it; PI is a name, or a name and an arity.
listing(PI) :- listing([], PI).

% listing(+File, +PI): the variables of clauses that stand in File have the names that they have
% there. Clauses that are not dynamic are only known from there.
listing(File, PI) :-
    (   PI = Name/Arity -> true
    ;   Name = PI
    ),
    must_be(atom, Name),
    source_clauses(File, Sources),
    ( nonvar(File), synod_calls:module_of(File, Own) -> true ; Own = user ),
    findall(Name/Arity-Module, listed(Own, Name, Arity, Module), Pairs0),
    sort(Pairs0, Pairs),
    forall(member(PI1-Module1, Pairs), list_clauses(PI1, Module1, Sources)).

% listed(+Own, +Name, ?Arity, -Module): a predicate that listing/1 finds when it is called in the module Own.
listed(Own, Name, Arity, Module) :-
    ( current_predicate(Own:Name/Arity) ; current_predicate(user:Name/Arity) ; synod_program:replicated_pi(Name, Arity) ),
    ( current_predicate(Own:Name/Arity) -> Module = Own ; Module = user ).

list_clauses(Name/Arity, Module, Sources) :-
    functor(Head, Name, Arity),
    (   synod_program:replicated_pi(Name, Arity) ->
        format_(":- replicated ~q.~n~n", [Name/Arity]),
        forall(synod_copies:fact(Head), list_clause((Head :- true), []))
    ;   predicate_property(Module:Head, dynamic) ->
        format_(":- dynamic ~q.~n~n", [Name/Arity]),
        forall(clause_original(Module, Head, Body), list_clause((Head :- Body), Sources))
    ;   Sources == [] ->
        % At a toplevel the clause's file is not known.
        forall(
            ( synod_program:checked(File), source_clauses(File, Sources1), member(source(Clause, _), Sources1),
              Clause = (Head :- _) ),
            list_clause(Clause, Sources1)
        )
    ;   forall(
            ( member(source(Clause, _), Sources), Clause = (Head :- _) ),
            list_clause(Clause, Sources)
        )
    ),
    put_text("\n").

clause_original(Module, Head, Body) :-
    synod_dynamic:look(Module, Head, Body0),
    original(Body0, Body).

list_clause(Clause, Sources) :-
    Clause = (Head :- Body0),
    term_variables(Head, Vars),
    with_sums(Body0, Vars, Clause, Body),
    term_variables(Clause, Vars1),
    (   member(source(Clause1, Names0), Sources), Names0 \== [], Clause1 =@= Clause ->
        Clause1 = Clause,
        all_named(Vars1, Names0, Names)
    ;   named(Vars1, Clause, 0, Names)
    ),
    clause_text((Head :- Body), Names, Chars, ".\n"),
    put_text(Chars).

all_named([], _, []).
all_named([V|Vs], Names0, [Name=V|Names]) :-
    (   member(Name0=V0, Names0), V0 == V -> Name = Name0
    ;   Name = '_'
    ),
    all_named(Vs, Names0, Names).

% source_clauses(+File, -Sources): Sources are source(Clause, Names).
source_clauses(File, Sources) :-
    (   File \== [], catch(synod_source:open_program(File, Stream, _), _, fail) ->
        synod_directives:declare_directives,
        catch(swi:source_clauses(Stream, -1, Sources), _, Sources = []),
        synod_directives:forget_directives,
        close(Stream)
    ;   Sources = []
    ).

source_clauses(Stream, Line0, Sources) :-
    (   '$devour_whitespace'(Stream) ->
        stream_property(Stream, position(position_and_lines_read(_, Line))),
        read_term(Stream, Clause0, [variable_names(Names0)]),
        ( Clause0 = (_ :- _) -> Clause = Clause0 ; Clause = (Clause0 :- true) ),
        % SWI-Prolog finds a clause by its line.
        ( Line =:= Line0 -> Names = [] ; Names = Names0 ),
        Sources = [source(Clause, Names)|Sources1],
        source_clauses(Stream, Line, Sources1)
    ;   Sources = []
    ).
