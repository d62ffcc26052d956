%%%% The second run of a test, which says more than the first: where it fails, what holds instead, or its trace.

% examined(+N, +Wanted, -Found): Wanted is `places`, `overrun` or trace(Predicates). Found has these texts: why the test has
% failed, its goal that has done so, the place within that, what holds instead, the last fault of a workflow, and the trace.
examined(N, Wanted, [Why, Text, Place, Instead|More]) :-
    begin_case(N, Goal),
    host_do(examine(Wanted)),
    set_value(synod_test_wanted, Wanted),
    set_value(synod_test_furthest, found(0, "", "", "")),
    ( Goal = Module:Body, atom(Module) -> true ; Module = user, Body = Goal ),
    Stepwise = synod_test:stepwise(Body, Module, 0, _),
    run_case(Stepwise, Why),
    get_value(synod_test_furthest, found(_, Text, Place, Instead)),
    host(examine(end), More).

stepwise(Body, Module, N0, N) :-
    (   nonvar(Body), Body = (A, B) -> stepwise(A, Module, N0, N1), stepwise(B, Module, N1, N)
    ;   N is N0+1,
        written(Module:Body, Written),
        Goal = Module:Body,
        (   catch(synod_test:previewed(Written, Goal), Ball, synod_test:note_ending(N, Written, threw(Ball)))
        ;   get_value(synod_test_furthest, found(Furthest, _, _, _)),
            N > Furthest,
            note_ending(N, Written, no)
        )
    ).

% A goal as the test has it, with its module.
written(Module:Goal, Written) :-
    (   nonvar(Goal), Goal = Inner:Rest, atom(Inner), Inner \== synod_test -> written(Inner:Rest, Written)
    ;   as_written(Goal, Source),
        ( nonvar(Source), Source = _:Plain -> Written = Module:Plain ; Written = Module:Source )
    ).

previewed(Module:Written, Goal) :-
    (   nonvar(Written), Written = expect(Inner) -> run_workflows, written(Module:Inner, Checked), preview_goal(Checked)
    ;   preview_goal(Module:Written)
    ),
    call(Goal).

% The handlers that the predicates for tests run have previews of their own.
preview_goal(Module:Goal) :-
    (   is_for_tests(Goal) -> true
    ;   run_workflows, preview(Module:on('$past_call'(Goal)))
    ).

is_for_tests(Goal) :-
    callable(Goal),
    functor(Goal, Name, _),
    \+ \+ member(Name, [called_by, deliver, effect, elapse, event, expect, explore, given, in_order, pending, result, run_unit_test,
                        start, trigger]).

% Has a copy of the engine run a handler step by step, if the test is examined.
preview(Handler) :-
    host(examine(preview), Word),
    (   Word == explain -> explain(tested(no, Handler))
    ;   Word == stop -> throw(failed([said("stopped")]))
    ;   true
    ).

% Fails or throws, as the goal has.
note_ending(N, Written, Ending) :-
    (   Ending = threw(failed([expected(Expected)])), Expected = Home:Inner ->
        written(Home:Inner, Checked), locate_goal(Checked, no), instead(Checked, Instead)
    ;   Ending = threw(failed(_)) -> Instead = ""
    ;   locate_goal(Written, Ending), ( Ending == no -> instead(Written, Instead) ; Instead = "" )
    ),
    ( Ending \= threw(failed([no_handler(_)])), Ending \= threw(failed([threw(_)|_])), Ending \= threw(failed([parked(_, _, _)])),
      host(place, at(Place)) -> true ; Place = "" ),
    Written = _:Goal,
    ball_chars(Goal, Text),
    set_value(synod_test_furthest, found(N, Text, Place, Instead)),
    Ending = threw(Ball),
    throw(Ball).

locate_goal(Module:Goal, Ending) :-
    (   get_value(synod_test_wanted, places), \+ is_for_tests(Goal) -> locate(located, Ending, Module:on('$past_call'(Goal)))
    ;   true
    ).

% Says which goals hold that differ from this one in an argument, or else in all.
instead(Module:Goal, Text) :-
    (   get_value(synod_test_wanted, places), can_vary(Goal) ->
        (   more_general(Goal, General), some_answers(Module, General, [First|Others]) ->
            findall(Word, ( member(Other, Others), member(Word, [", ", q(Other)]) ), Words),
            sentence(["what holds is ", q(First)|Words], Text)
        ;   functor(Goal, Name, Arity), is_replicated(Name, Arity) -> sentence(["there is no fact of ", q(Name/Arity)], Text)
        ;   Text = ""
        )
    ;   Text = ""
    ).

can_vary(Goal) :-
    callable(Goal),
    functor(Goal, Name, Arity),
    (   is_replicated(Name, Arity) -> true
    ;   member(Name/Arity, [effect/1, pending/1, workflow_status/2]) -> true
    ;   host(examine(is_own(Name, Arity)), true), \+ host(has_writer([Name/Arity]), true)
    ).

% Results tend to be the last arguments.
more_general(Goal, General) :-
    Goal =.. [Name|Arguments],
    reverse(Arguments, Backwards),
    append(After, [Given|Before], Backwards),
    nonvar(Given),
    append(After, [_|Before], Changed),
    reverse(Changed, Others),
    General =.. [Name|Others].
more_general(Goal, General) :-
    functor(Goal, Name, Arity),
    Arity > 1,
    functor(General, Name, Arity).

% The first three. What the goal writes is rolled back, and one that throws or takes long has none.
some_answers(Module, General, Answers) :-
    ( Module == user -> test_goal(General, Goal) ; Goal = Module:General ),
    catch(synod:transaction(synod_test:throw_answers(General, Goal)), Ball, true),
    nonvar(Ball),
    Ball = answers(Answers).

throw_answers(General, Goal) :-
    set_value(synod_test_answers, 0),
    findall(General, synod_test:first_answers(Goal), Answers),
    throw(answers(Answers)).

first_answers(Goal) :-
    briefly(Goal),
    get_value(synod_test_answers, Before),
    Count is Before+1,
    set_value(synod_test_answers, Count),
    ( Count >= 3 -> ! ; true ).
