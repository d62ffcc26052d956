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
    (   ground(Options), Options = [deadline(Time)] -> Timeout = at(Time)
    ;   ground(Options), Options = [timeout(Seconds)], number(Seconds), Seconds < 0 -> Timeout = 0
    ;   seconds_option(Options, timeout, await_signal/2, none, Timeout)
    ).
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
    (   callable(Goal) -> true
    ;   var(Goal) -> instantiation_error(compensate/1)
    ;   type_error(callable, Goal, compensate/1)
    ).
meaning(ignore(Goal), _, ( Goal -> true ; true )) :- !.
meaning(not(Goal), _, \+ Goal) :- !.
meaning(foldl(Closure, List, S0, S), Module, Meaning) :-
    !,
    completed(Closure, [X, S0, S1], Goal),
    may_wait(Goal, Module),
    Meaning = ( List = [], S0 = S ; List = [X|Xs], Goal, foldl(Closure, Xs, S1, S) ).
meaning(Goal, Module, Meaning) :-
    Goal =.. [Name, Closure|Arguments],
    (   Name == call -> completed(Closure, Arguments, Meaning)
    ;   columns(Arguments, Empty, Pairs, Heads, Tails),
        completed(Closure, Heads, First),
        may_wait(First, Module),
        Others =.. [maplist, Closure|Tails],
        Meaning = ( Arguments = Empty ; Arguments = Pairs, First, Others )
    ).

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
