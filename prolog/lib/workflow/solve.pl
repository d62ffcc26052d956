%%%% The interpreter. It enters only predicates that may wait, and the engine calls all others.

/* solve(+Goal, +Env, -Out) has Goal's solutions, up to a cut or a wait. Out is one of:

- done
- cut(Rest): the caller is to cut, and to solve Rest;
- wait(w(Request, Outcome, Place), Rest): Rest is what remains of Goal, once Outcome is bound.

Env is env(Module, Predicate, File, Bindings) of the running clause. Beside Prolog's own, a goal can have these forms:

- '$at'(Site, Line, Goal): a goal that may wait, as the host has marked it in a clause;
- '$in'(Env, Goal): the rest of a clause;
- '$apart'(Goal), and once begun '$apart'(Variables, Copies, Goal): binds the variables only when Goal has succeeded;
- '$await'(Request, Value), and once begun '$wait'(Outcome, Value).
*/

body(Goal, Env, Out) :-
    solve(Goal, Env, Out0),
    (   Out0 = cut(Rest) -> !, body(Rest, Env, Out)
    ;   Out = Out0
    ).

solve(Goal, Env, Out) :-
    (   var(Goal) -> instantiation_error(call/1)
    ;   solve_form(Goal, Env, Out)
    ).

solve_form(true, _, Out) :- !, Out = done.
solve_form(!, _, Out) :- !, Out = cut(true).
solve_form((A, B), Env, Out) :-
    !,
    solve(A, Env, Out0),
    (   Out0 == done -> solve(B, Env, Out)
    ;   around(Out0, Rest, (Rest, B), Out)
    ).
solve_form((A ; B), Env, Out) :-
    !,
    (   nonvar(A), A = (If -> Then) -> choose(If, Then, B, Env, Out)
    ;   nonvar(A), A = '*->'(If, Then) ->
        native(( '*->'(If, Has = true) ; Has = false ), Env),
        ( Has == true -> solve(Then, Env, Out) ; solve(B, Env, Out) )
    ;   solve(A, Env, Out)
    ;   solve(B, Env, Out)
    ).
solve_form((If -> Then), Env, Out) :- !, choose(If, Then, fail, Env, Out).
solve_form('*->'(If, Then), Env, Out) :- !, solve(( '*->'(If, Then) ; fail ), Env, Out).
solve_form(\+ Goal, Env, Out) :- !, choose(Goal, fail, true, Env, Out).
solve_form(once(Goal), Env, Out) :- !, choose(Goal, true, fail, Env, Out).
solve_form(catch(Goal, Catcher, Recovery), Env, Out) :-
    !,
    isolated(Goal, Env, Isolated),
    catch(synod_workflow:body(Isolated, Env, Out0), Catcher, Out0 = caught),
    (   Out0 == caught -> body(Recovery, Env, Out)
    ;   around(Out0, Rest, catch(Rest, Catcher, Recovery), Out)
    ).
solve_form(Module:Goal, env(_, Predicate, File, _), Out) :-
    atom(Module),
    !,
    solve('$in'(env(Module, Predicate, File, none), Goal), _, Out).
solve_form('$at'(Site, Line, Goal), Env, Out) :-
    !,
    solve(Goal, Env, Out0),
    (   Out0 = wait(w(_, _, Place), _), var(Place) -> Env = env(_, Predicate, File, _), Place = place(Predicate, File, Line)
    ;   true
    ),
    around(Out0, Rest, '$at'(Site, Line, Rest), Out).
solve_form('$in'(Env, Goal), _, Out) :-
    !,
    body(Goal, Env, Out0),
    framed(Out0, Env, Out).
solve_form('$apart'(Goal), Env, Out) :-
    !,
    variables(Goal, Variables),
    copy_term(Variables-'$in'(Env, Goal), Copies-Copy),
    solve('$apart'(Variables, Copies, Copy), Env, Out).
solve_form('$apart'(Variables, Copies, Goal), Env, Out) :-
    !,
    solve(Goal, Env, Out0),
    ( Out0 == done -> Variables = Copies ; true ),
    around(Out0, Rest, '$apart'(Variables, Copies, Rest), Out).
solve_form('$await'(Request, Value), _, Out) :-
    !,
    Out = wait(w(Request, Outcome, _), '$wait'(Outcome, Value)).
solve_form('$wait'(Outcome, Value), Env, Out) :-
    !,
    (   Outcome = ok(Found) -> Value = Found, Out = done
    ;   Outcome = error(Ball) -> throw(Ball)
    ;   Outcome = repeat(Request), solve('$await'(Request, Value), Env, Out)
    ).
solve_form(Goal, Env, Out) :-
    Env = env(Module, _, _, _),
    kind(Goal, Module, Kind),
    (   Kind == rules -> by_rules(Goal, Module, Out)
    ;   Kind = meta(Modes) -> qualified(Goal, Modes, Module, Qualified), by_rules(Qualified, Module, Out)
    ;   Kind == word, meaning(Goal, Module, Meaning) -> body(Meaning, Env, Out)
    ;   call_goal(Module, Goal), Out = done
    ).

around(done, _, _, done).
around(cut(Rest), Rest, Whole, cut(Whole)).
around(wait(Wait, Rest), Rest, Whole, wait(Wait, Whole)).

% Nothing is kept of a clause that is in its last call, so a loop needs constant space.
framed(done, _, done).
framed(wait(Wait, Rest), Env, wait(Wait, Frame)) :-
    (   ( Rest = '$at'(_, _, Inner) -> true ; Inner = Rest ), Inner = '$in'(_, _) -> Frame = Inner
    ;   Frame = '$in'(Env, Rest)
    ).

by_rules(Goal, Module, Out) :-
    rule(Module, Goal, Env, Body),
    solve(Body, Env, Out0),
    (   Out0 = cut(Rest) -> !, body(Rest, Env, Out1)
    ;   Out1 = Out0
    ),
    framed(Out1, Env, Out).

qualified(Goal, Modes, Stored, Qualified) :-
    ( Stored == '$main' -> host(workflow(module), Module) ; Module = Stored ),
    Goal =.. [Name|Given],
    Modes =.. [_|Each],
    with_module(Given, Each, Module, Arguments),
    Qualified =.. [Name|Arguments].

with_module([], [], _, []).
with_module([Given|Others], [Mode|Modes], Module, [Argument|Arguments]) :-
    ( ( integer(Mode) ; member(Mode, [(:), (^), (//)]) ) -> Argument = Module:Given ; Argument = Given ),
    with_module(Others, Modes, Module, Arguments).

rule(Module, Head, Env, Body) :-
    functor(Head, Name, Arity),
    host(workflow(rules(Module, Name, Arity)), Rules),
    member(rule(Head, Env, Body), Rules).

kind(Goal, Module, Kind) :-
    (   callable(Goal) -> functor(Goal, Name, Arity), host(workflow(kind(Module, Name, Arity)), Kind)
    ;   Kind = plain
    ).

native(Goal, env(Module, _, _, _)) :-
    call_goal(Module, Goal).

choose(If, Then, Else, Env, Out) :-
    isolated(If, Env, Isolated),
    (   body(Isolated, Env, Out0) ->
        (   Out0 == done -> solve(Then, Env, Out)
        ;   around(Out0, Rest, ( Rest -> Then ; Else ), Out)
        )
    ;   solve(Else, Env, Out)
    ).

% After a wait, no backtracking undoes the earlier bindings of a condition that fails, or of a goal that throws.
isolated(Goal, env(Module, _, _, _), Isolated) :-
    (   nonvar(Goal), ( Goal = '$at'(_, _, _) ; Goal = '$apart'(_, _, _) ) -> Isolated = Goal
    ;   may_wait(Goal, Module) -> Isolated = '$apart'(Goal)
    ;   Isolated = Goal
    ).

may_wait(Goal, Module) :-
    (   var(Goal) -> true
    ;   ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ; Goal = '*->'(A, B) ; Goal = catch(A, _, B) ) ->
        ( may_wait(A, Module) -> true ; may_wait(B, Module) )
    ;   ( Goal = (\+ A) ; Goal = once(A) ) -> may_wait(A, Module)
    ;   Goal = Other:A -> ( atom(Other) -> may_wait(A, Other) ; true )
    ;   \+ kind(Goal, Module, plain)
    ).
