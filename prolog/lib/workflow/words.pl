%%%% What the interpreter takes in the place of the waits, and of the library predicates through which a goal can wait.

% meaning(+Goal, +Module, -Meaning): fails if the engine can call Goal.
meaning(await_activity(Work, Options, Value), Module, Meaning) :-
    !,
    (   ( var(Work) ; Work = http(_, _) ) -> Meaning = '$await'(activity(Work, Options), Value)
    ;   ( Module == '$main' -> Called = Work ; Called = Module:Work ),
        % A test may answer with any term.
        Meaning = ( '$await'(activity(Called, Options), Answer), ( Called = Answer -> Value = Work ; Value = Answer ) )
    ).
meaning(await_time(When), _, '$await'(time(When), _)) :-
    !,
    ( compound(When) -> true ; domain_error('after(Seconds), at(Time) or cron(Pattern, Zone)', When, await_time/1) ).
meaning(await_signal(Term, Options), _, '$await'(signal(Term, Timeout), Term)) :-
    !,
    timeout_of(Options, await_signal/2, Timeout).
meaning(await_until(Goal, Options), Module, Meaning) :-
    !,
    must_be_goal(Goal, await_until/2),
    ( Module == '$main' -> Called = Goal ; Called = Module:Goal ),
    timeout_of(Options, await_until/2, Timeout),
    % A try that fails leaves no writes.
    ( synod:transaction(synod_workflow:call_goal(Module, Goal)) -> Meaning = true ; Meaning = ( '$await'(until(Called, Timeout), _), once(Goal) ) ).
meaning(await_workflow(Key, Result), _, '$await'(end(Key), Result)) :-
    !,
    must_be_key(Key, await_workflow/2).
meaning(await_all(Goals), Module, Meaning) :-
    !,
    must_be(list, Goals),
    ( Goals == [] -> Meaning = true ; Meaning = '$await'(join(all, Module, Goals), Goals) ).
meaning(await_first(Goals), Module, Meaning) :-
    !,
    must_be(list, Goals),
    ( Goals == [] -> Meaning = fail ; Meaning = '$await'(join(first, Module, Goals), Goals) ).
meaning(compensate(Goal), Module, '$await'(compensate(Module, Goal), _)) :-
    !,
    must_be_goal(Goal, compensate/1).
% A wait would discard the other solutions of the condition, so all are found first.
meaning(forall(Condition, Action), Module, ( findall(Action, Condition, Actions), maplist(once, Actions) )) :-
    !,
    may_wait(Action, Module).
meaning(ignore(Goal), _, ( Goal -> true ; true )) :- !.
meaning(not(Goal), _, \+ Goal) :- !.
meaning(foldl(Closure, List, S0, S), Module, Meaning) :-
    !,
    completed(Closure, [X, S0, S1], Goal),
    may_wait(Goal, Module),
    Meaning = ( List = [], S0 = S ; List = [X|Xs], Goal, foldl(Closure, Xs, S1, S) ).
meaning(Goal, Module, Meaning) :-
    Goal =.. [Name, Closure|Arguments],
    (   Name == call -> completed(Closure, Arguments, Called), ( has_cut(Called) -> Meaning = Module:Called ; Meaning = Called )
    ;   columns(Arguments, Empty, Pairs, Heads, Tails),
        completed(Closure, Heads, First),
        may_wait(First, Module),
        Others =.. [maplist, Closure|Tails],
        Meaning = ( Arguments = Empty ; Arguments = Pairs, First, Others )
    ).

timeout_of(Options, Context, Timeout) :-
    (   Options == [] -> Timeout = none
    ;   \+ ground(Options) -> instantiation_error(Context)
    ;   Options = [deadline(Time)] -> Timeout = at(Time)
    ;   Options = [timeout(Seconds)], number(Seconds), ( Seconds < 0 -> Timeout = 0 ; is_seconds(Seconds), Timeout = Seconds ) -> true
    ;   domain_error(workflow_options, Options, Context)
    ).

must_be_goal(Goal, Context) :-
    (   callable(Goal) -> true
    ;   var(Goal) -> instantiation_error(Context)
    ;   type_error(callable, Goal, Context)
    ).

% Such a goal needs a frame of its own, or after a wait its cut would apply to the clause around it.
has_cut(Goal) :-
    nonvar(Goal),
    ( Goal == ! -> true ; ( Goal = (A, B) ; Goal = (A ; B) ; Goal = (A -> B) ) -> ( has_cut(A) -> true ; has_cut(B) ) ).

columns([], [], [], [], []).
columns([_|Lists], [[]|Empty], [[X|Xs]|Pairs], [X|Heads], [Xs|Tails]) :-
    columns(Lists, Empty, Pairs, Heads, Tails).

completed(Closure, More, Goal) :-
    callable(Closure),
    (   Closure = Module:Plain -> Goal = Module:Inner, completed(Plain, More, Inner)
    ;   Closure =.. Given,
        append(Given, More, All),
        Goal =.. All
    ).
