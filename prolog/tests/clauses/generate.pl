% Generates predicates, and finds their answers in SWI-Prolog: swipl generate.pl SEED COUNT
%
% Each line has, between tabs: a name, its clauses as text, the same as a list, and the answers for each way to call it.

:- set_prolog_flag(optimise_unify, false).
:- include(common).
:- initialization(main, main).

main([Seed0, Count0]) :-
    atom_number(Seed0, Seed),
    atom_number(Count0, Count),
    State is Seed*48271*48271 mod 2147483646 + 1,
    nb_setval(state, State),
    forall(between(1, Count, N), ( atom_concat(c, N, Name), case(Name) )).

% The numbers do not depend on the version of SWI-Prolog.
below(Limit, N) :-
    nb_getval(state, State0),
    State is State0*48271 mod 2147483647,
    nb_setval(state, State),
    N is (State >> 4) mod Limit.

pick(Items, Item) :-
    length(Items, Length),
    below(Length, N),
    nth0(N, Items, Item).

one_in(N) :-
    below(N, 0).

% Most clauses that have no answer are left out, as are all that make a cyclic term or have very many answers.
case(Name) :-
    repeat,
    once(generated(Name, Clause)),
    Other =.. [Name, _, _, _, other(1)],
    ( one_in(4) -> Clauses = [Clause, Other] ; Clauses = [Clause] ),
    abolish(Name/4),
    maplist(assert_plainly, Clauses),
    maplist(outcome(Name), [free, bound, mixed, shared], Outcomes),
    ( member(_-[R|_], Outcomes), \+ arg(_, R, other(_)) -> true ; one_in(20) ),
    !,
    numbervars(Clauses, 0, _),
    Options = [quoted(true), numbervars(true), spacing(next_argument)],
    format("~w\t", [Name]),
    forall(member(C, Clauses), format("~W . ", [C, Options])),
    format("\t~W\t~W~n", [Clauses, Options, Outcomes, Options]).

% The reference must not depend on how SWI-Prolog treats first occurrences and last calls, so the clause has neither.
assert_plainly((Head :- Body)) :-
    !,
    term_variables(Head-Body, Vars),
    watched(Vars, Body, Watched),
    assertz((Head :- finite(Vars), Watched)).
assert_plainly(Fact) :-
    assert_plainly((Fact :- true)).

% With the flag occurs_check instead, SWI-Prolog 9 crashes now and then.
watched(Vars, Goal0, Goal) :-
    Goal0 =.. [Name|Goals0],
    (   memberchk(Name, [',', ;, ->, \+, call, once, forall]) -> maplist(watched(Vars), Goals0, Goals), Goal =.. [Name|Goals]
    ;   Goal0 = user:Inner0 -> watched(Vars, Inner0, Inner), Goal = (user:Inner, true)
    ;   Goal0 = findall(T, Inner0, L) -> watched(Vars, Inner0, Inner), Goal = (findall(T, Inner, L), finite(Vars))
    ;   Goal = (Goal0, finite(Vars))
    ).

finite(Term) :-
    ( acyclic_term(Term) -> true ; throw(error(cyclic, _)) ).

outcome(Name, Way, Way-Outcome) :-
    catch(findall(R, limit(13, called(Way, Name, R)), Found), error(Error, _), true),
    (   var(Error) -> length(Found, Length), Length < 13, numbered(Found, 0, _), Outcome = Found
    ;   Error \== cyclic, Outcome = error
    ).

generated(Name, Clause) :-
    Parameters = [_, _, _, Out],
    pick([[_], [_, _], [_, _, _]], Locals),
    append([Parameters, Locals, Locals], All),
    exclude(==(Out), All, Vars),
    maplist(parameter(Vars), Parameters, Arguments),
    Head =.. [Name|Arguments],
    pick([0, 0, 1, 1, 2, 2, 2, 3], Depth),
    (   one_in(40) -> Clause = Head
    ;   ending(Depth, Vars, Out, Rest),
        pick([0, 0, 0, 1, 1, 2], Guards),
        term_variables(Head, Given),
        guarded(Guards, [_|Given], Rest, Body),
        Clause = (Head :- Body)
    ).

parameter(Vars, Var, Argument) :-
    (   one_in(5) -> term(Vars, Argument)
    ;   one_in(25) -> pick([[a|v], [a, b|v], f([a|v]), [a, t|v]], Shape), filled(0, Vars, Shape, Argument)
    ;   Argument = Var
    ).

guarded(0, _, Body, Body).
guarded(N, Vars, Rest, (Test, Body)) :-
    ( one_in(8) -> Test = ! ; test(Vars, Test) ),
    N1 is N-1,
    guarded(N1, Vars, Rest, Body).

% Goals whose last call shows some variables in Out.
ending(Depth, Vars, Out, Body) :-
    (   Depth > 0, one_in(3) ->
        Deeper is Depth-1,
        ending(Deeper, Vars, Out, A),
        ending(Deeper, Vars, Out, B),
        goal(0, Vars, If),
        pick([(A ; B), (If -> A ; B)], Last)
    ;   maplist(term(Vars), [A, B, C, D]),
        term_variables(Vars, Set),
        Whole =.. [o|Set],
        goal(0, Vars, Goal),
        pick([
            Out = Whole, Out = o(A, B, C), pack(A, Out), pack(A, B, Out), pack(A, B, C, Out), unpack(Out, A, B, C, D),
            late(A, B, Out), late(A, A, Out), (pack(A, B, Out), Goal)
        ], Last)
    ),
    ( one_in(3) -> Body = Last ; goals(Depth, Vars, Goals), Body = (Goals, Last) ).

goals(Depth, Vars, Goals) :-
    goal(Depth, Vars, Goal),
    ( one_in(3) -> Goals = (Goal, Rest), goals(Depth, Vars, Rest) ; Goals = Goal ).

goal(Depth, Vars, Goal) :-
    (   Depth > 0, \+ one_in(3) ->
        pick([
            (c -> g ; g), (c -> g ; g), (c -> g ; g), (c -> g ; true), (g -> c ; c), (g ; g), (g ; g), (c ; c ; g), (c -> g),
            (c -> c ; c -> c ; g), (c ; c -> g), \+ g, \+ \+ g, meta
        ], Shape0),
        ( Shape0 == meta -> pick([call(g), once(g), findall(t, g, [t|_]), forall(c, g), user:g], Shape) ; Shape = Shape0 ),
        Deeper is Depth-1,
        filled(Deeper, Vars, Shape, Goal)
    ;   one_in(4) -> test(Vars, Goal)
    ;   pick([
            v = t, v = t, v = t, v = v, same(v, v), t == t, t \== t, t \= t, n(v), n(v), any(v), any(v, t), pack(t, v),
            pack(t, t, v), v is e, v is i, i is e, true, fail, !
        ], Shape),
        filled(0, Vars, Shape, Goal)
    ).

test(Vars, Test) :-
    pick([
        var(v), var(v), var(t), nonvar(v), nonvar(t), atom(v), atomic(v), integer(v), number(v), compound(t), v < v, v >= v,
        e > e, e =< e, e =:= e, e =\= e
    ], Shape),
    filled(0, Vars, Shape, Test).

term(Vars, Term) :-
    pick([v, v, v, v, v, v, v, v, i, i, a, _, f(v), f(t), h(v, t), [t|v]], Shape),
    filled(0, Vars, Shape, Term).

% In a shape, g stands for goals, c for goals without control, t for a term, v for a variable, e for an expression, and i
% for an integer.
filled(_, _, Shape, Shape) :- var(Shape), !.
filled(Depth, Vars, g, Goals) :- !, goals(Depth, Vars, Goals).
filled(_, Vars, c, Goals) :- !, goals(0, Vars, Goals).
filled(_, Vars, t, Term) :- !, term(Vars, Term).
filled(_, Vars, v, Var) :- !, pick(Vars, Var).
filled(_, _, i, N) :- !, below(4, N).
filled(_, Vars, e, E) :- !, pick([v, v, v, i, i, v+i, e-e, e*e, v mod 2], Shape), filled(0, Vars, Shape, E).
filled(Depth, Vars, Shape, Term) :-
    Shape =.. [Name|Shapes],
    maplist(filled(Depth, Vars), Shapes, Parts),
    Term =.. [Name|Parts].
