%%%% The interpreter. It enters only predicates that may wait, and the engine calls all others.

/* solve(+Goal, +Env, +Scope, -Out) has Goal's solutions, up to a cut or a wait. Out is one of:

- done
- cut(Rest): the caller is to cut, and to solve Rest;
- wait(w(Request, Outcome, Place, Scope), Rest): Rest is what remains of Goal, once Outcome is bound. No choice point is cut on
  the way out, since choices.pl searches them.

Env is env(Module, Predicate, File, Bindings) of the running clause. Beside Prolog's own, a goal can have these forms:

- '$at'(Site, Line, Goal): a goal that may wait, as the host has marked it in a clause;
- '$in'(Env, Goal): the rest of a clause;
- '$apart'(Goal), and once begun '$apart'(Variables, Copies, Goal): binds the variables only when Goal has succeeded;
- '$await'(Request, Value), and once begun '$wait'(Outcome, Value);
- '$lost'(Choice, Place): in place of a choice that a wait has discarded.
*/

solve_task(goal(Goal, Env), Scope, Out) :-
    body(Goal, Env, Scope, Out).
solve_task(rules(Goal, Module, Name), Scope, Out) :-
    rule(Module, Goal, Env, Body),
    choice(Name),
    solve(Body, Env, Scope, Out0),
    (   Out0 = cut(Rest) -> !, body(Rest, Env, Scope, Out1)
    ;   Out1 = Out0
    ),
    around(Out1, Inner, '$in'(Env, Inner), Out).

body(Goal, Env, Scope, Out) :-
    solve(Goal, Env, Scope, Out0),
    (   Out0 = cut(Rest) -> !, body(Rest, Env, Scope, Out)
    ;   Out = Out0
    ).

solve(Goal, Env, Scope, Out) :-
    (   var(Goal) -> instantiation_error(call/1)
    ;   solve_form(Goal, Env, Scope, Out)
    ).

solve_form(true, _, _, Out) :- !, Out = done.
solve_form(!, _, _, Out) :- !, Out = cut(true).
solve_form((A, B), Env, Scope, Out) :-
    !,
    solve(A, Env, Scope, Out0),
    (   Out0 == done -> solve(B, Env, Scope, Out)
    ;   around(Out0, Rest, (Rest, B), Out)
    ).
solve_form((A ; B), Env, Scope, Out) :-
    !,
    (   nonvar(A), A = (If -> Then) -> choose(If, Then, B, Env, Scope, Out)
    ;   nonvar(A), A = '*->'(If, Then) ->
        Env = env(Module, _, _, _),
        call_goal(Module, ( '*->'(If, Has = true) ; Has = false )),
        choice('*->'/2),
        ( Has == true -> solve(Then, Env, Scope, Out) ; solve(B, Env, Scope, Out) )
    ;   choice((;)/2), solve(A, Env, Scope, Out)
    ;   solve(B, Env, Scope, Out)
    ).
solve_form((If -> Then), Env, Scope, Out) :- !, choose(If, Then, fail, Env, Scope, Out).
solve_form('*->'(If, Then), Env, Scope, Out) :- !, solve(( '*->'(If, Then) ; fail ), Env, Scope, Out).
solve_form(\+ Goal, Env, Scope, Out) :- !, choose(Goal, fail, true, Env, Scope, Out).
solve_form(once(Goal), Env, Scope, Out) :- !, choose(Goal, true, fail, Env, Scope, Out).
solve_form(catch(Goal, Catcher, Recovery), Env, Scope, Out) :-
    !,
    ( isolated(Goal, Env, Isolated) -> true ; Isolated = Goal ),
    catch(synod_workflow:scope(goal(Isolated, Env), Scope, Out0), Catcher, Out0 = caught),
    (   Out0 \== caught -> around(Out0, Rest, catch(Rest, Catcher, Recovery), Out)
    ;   % Prolog would not have thrown it, so no recovery expects it.
        is_lost_choice(Catcher) -> throw(Catcher)
    ;   body(Recovery, Env, Scope, Out)
    ).
solve_form(Module:Goal, env(_, Predicate, File, _), Scope, Out) :-
    atom(Module),
    !,
    solve('$in'(env(Module, Predicate, File, none), Goal), _, Scope, Out).
solve_form('$at'(Site, Line, Goal), Env, Scope, Out) :-
    !,
    solve(Goal, Env, Scope, Out0),
    (   Out0 = wait(w(_, _, Place, _), _), var(Place) -> Env = env(_, Predicate, File, _), Place = place(Predicate, File, Line)
    ;   true
    ),
    around(Out0, Rest, '$at'(Site, Line, Rest), Out).
solve_form('$in'(Env, Goal), _, Scope, Out) :-
    !,
    scope(goal(Goal, Env), Scope, Out0),
    around(Out0, Rest, '$in'(Env, Rest), Out).
solve_form('$apart'(Goal), Env, Scope, Out) :-
    !,
    variables(Goal, Variables),
    copy_term(Variables-'$in'(Env, Goal), Copies-Copy),
    solve('$apart'(Variables, Copies, Copy), Env, Scope, Out).
solve_form('$apart'(Variables, Copies, Goal), Env, Scope, Out) :-
    !,
    solve(Goal, Env, Scope, Out0),
    ( Out0 == done -> Variables = Copies ; true ),
    around(Out0, Rest, '$apart'(Variables, Copies, Rest), Out).
solve_form('$await'(Request, Value), _, Scope, Out) :-
    !,
    Out = wait(w(Request, Outcome, _, Scope), '$wait'(Outcome, Value)).
solve_form('$wait'(Outcome, Value), Env, Scope, Out) :-
    !,
    (   Outcome = ok(Found) -> Value = Found, Out = done
    ;   Outcome = error(Ball) -> throw(Ball)
    ;   Outcome = repeat(_), solve('$await'(Outcome, Value), Env, Scope, Out)
    ).
solve_form('$lost'(Choice, Place), _, _, _) :-
    !,
    take_lost_choice(Choice, Place).
solve_form(Goal, Env, Scope, Out) :-
    Env = env(Module, _, _, _),
    kind(Goal, Module, Name, Kind),
    (   Kind == rules -> scope(rules(Goal, Module, Name), Scope, Out)
    ;   Kind = meta(Modes) -> qualified(Goal, Modes, Module, Qualified), scope(rules(Qualified, Module, Name), Scope, Out)
    ;   Kind == word, meaning(Goal, Module, Meaning) -> body(Meaning, Env, Scope, Out)
    ;   ( Kind == acting ; Kind == write, writes_locally(Goal) ) -> call_acting(Module, Goal, Name), Out = done
    ;   call_goal(Module, Goal), choice(Name), Out = done
    ).

writes_locally(Goal) :-
    arg(1, Goal, Clause), callable(Clause), functor(Clause, Name, Arity),
    host(workflow(is_local(Name, Arity)), true).

around(done, _, _, done).
around(cut(Rest), Rest, Whole, cut(Whole)).
around(wait(Wait, Rest), Rest, Whole, wait(Wait, Whole)).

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

kind(Goal, Module, Name/Arity, Kind) :-
    (   callable(Goal) -> functor(Goal, Name, Arity), host(workflow(kind(Module, Name, Arity)), Kind)
    ;   Kind = plain
    ).

% The rest keeps the else branch, so that is no choice for the search to find.
choose(If, Then, Else, Env, Scope, Out) :-
    (   isolated(If, Env, Isolated) ->
        search(Before),
        (   scope(goal(Isolated, Env), Scope, Out0),
            (   Out0 == done -> !, solve(Then, Env, Scope, Out)
            ;   around(Out0, Rest, ( Rest -> Then ; Else ), Out)
            )
        ;   ( Before == no -> search(no) ; true ),
            solve(Else, Env, Scope, Out)
        )
    ;   body(If, Env, Scope, _) -> solve(Then, Env, Scope, Out)
    ;   solve(Else, Env, Scope, Out)
    ).

% After a wait, no backtracking undoes the earlier bindings of a condition that fails, or of a goal that throws. Fails for a
% goal that cannot wait.
isolated(Goal, env(Module, _, _, _), Isolated) :-
    (   nonvar(Goal), ( Goal = '$at'(_, _, _) ; Goal = '$apart'(_, _, _) ; Goal = (_ ; Lost), nonvar(Lost), Lost = '$lost'(_, _) ) ->
        Isolated = Goal
    ;   may_wait(Goal, Module), Isolated = '$apart'(Goal)
    ).

may_wait(Goal, Module) :-
    (   var(Goal) -> true
    ;   ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ; Goal = '*->'(A, B) ; Goal = catch(A, _, B) ) ->
        ( may_wait(A, Module) -> true ; may_wait(B, Module) )
    ;   ( Goal = (\+ A) ; Goal = once(A) ) -> may_wait(A, Module)
    ;   Goal = Other:A -> ( atom(Other) -> may_wait(A, Other) ; true )
    ;   ( Goal = '$at'(_, _, _) ; Goal = '$await'(_, _) ) -> true
    ;   kind(Goal, Module, _, Kind), \+ member(Kind, [plain, acting, write])
    ).
