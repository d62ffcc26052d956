%%%% Every order.

%% explore(+Inputs, +Options) is det.
%
% Tries [every order](../guides/testing.md#try-every-order) of Inputs and of the results, broadcasts, timers and deadlines
% that follow from them. Of orders that differ only in steps that do not affect each other, it tries one. Throws
% `failed([in_order(Steps, Why)|_])` for an order in which a handler fails, a goal throws, an invariant is broken, a workflow
% parks or a condition does not hold. Otherwise prints how much it has tried, and which bounds have cut the search.
% Afterwards, the test's facts and pending work are as they were before the call.
%
% An input is `event(Term)`, `trigger(Trigger)`, `elapse(Seconds)`, a goal that runs as a client's transaction, or a list of
% these that keeps its order.
%
% | option | meaning |
% |---|---|
% | `result(Key, Result)`, `result(Key, Work, Result)` | a result to try for the activities that match; each activity needs one |
% | `always(Goal)` | holds after each step |
% | `finally(Goal)` | holds when nothing is left but recurring schedules and timers |
% | `may_fail(Step)` | the steps that match may fail, throw or break an invariant |
% | `repeats(N)` | how often the same activity, schedule or timer occurs in one order; default 3 |
% | `steps(N)` | the length of an order; default 100 |
% | `states(N)` | the distinct states of the whole search; default 10,000 |
% | `seconds(N)` | the time of the whole search; default 120 |
explore(Inputs, Options) :-
    count_search,
    \+ \+ search_and_report(Inputs, Options).

%% in_order(+Steps) is det.
%
% Takes these [steps](../guides/testing.md#read-a-failing-order), as `explore/2` prints them, and throws the same
% errors. If a step cannot happen, delivers broadcasts until it can, or else skips the step and prints a note.
in_order(Steps) :-
    must_be(list, Steps),
    first_world([], World),
    follow_steps(Steps, World).

default_bound(repeats, 3).
default_bound(steps, 100).
default_bound(states, 10000).
default_bound(seconds, 120).

% For a shorter order that fails.
max_states_to_shorten(500).

% How many steps recurring work gets after an end, to bring the final condition about.
max_overtime(200).

search_and_report(Inputs, Options) :-
    must_be(list, Inputs),
    must_be(list, Options),
    forall(member(Option, Options), must_be_option(Option)),
    sequences(Inputs, Sequences),
    variables(Inputs, Variables),
    conditions(Options, Conditions),
    host_do(test_check),
    local_state(Local),
    ( may_be_apart(Sequences, Options) -> IsApart = true ; IsApart = false ),
    whole_search(Sequences, IsApart, search(Options, Conditions, Variables, Local), Counts, Ball),
    (   var(Ball) -> report(Counts, Sequences, Options)
    ;   Ball = order(_, _, _) ->
        max_states_to_shorten(Most),
        % An order with skips may have steps of other actors that do not matter.
        (   member(skip-_, Counts), whole_search(Sequences, false, search([states(Most)|Options], Conditions, Variables, Local), _, Shorter),
            nonvar(Shorter), Shorter = order(Path, Variables, Why) -> true
        ;   Ball = order(Path, Variables, Why)
        ),
        throw_order(Path, Why, explore(Inputs, Options))
    ;   throw(Ball)
    ).

whole_search(Sequences, IsApart, Search, Counts, Ball) :-
    arg(1, Search, Options),
    bound(states, Options, Most),
    bound(seconds, Options, Seconds),
    flush_output,
    host_do(test_states(begin(Most, Seconds))),
    catch(\+ \+ synod_test:search(Sequences, IsApart, Search), Ball, true),
    host(test_states(counts), Counts),
    flush_output,
    host_do(test_states(end)),
    fresh_tables.

must_be_option(Option) :-
    (   var(Option) -> instantiation_error(explore/2)
    ;   ( Option = result(_, Result) ; Option = result(_, _, Result) ) -> must_be_result(any, Result, explore/2)
    ;   ( Option = always(Goal) ; Option = finally(Goal) ), callable(Goal) -> true
    ;   Option = may_fail(_) -> true
    ;   Option =.. [Name, N], default_bound(Name, _), integer(N), N > 0 -> true
    ;   throw(failed([bad_option(Option)]))
    ).

bound(Name, Options, N) :-
    Option =.. [Name, N],
    ( member(Option, Options) -> true ; default_bound(Name, N) ).

conditions([], []).
conditions([Option|Options], Conditions) :-
    (   ( Option = always(Goal) ; Option = finally(Goal) ) -> test_goal(Goal, Callable), Conditions = [Option-Callable|Others]
    ;   Conditions = Others
    ),
    conditions(Options, Others).

% Breadth first, so the first order that fails is a short one. The search begins again if a condition asks for effects that
% have not told states apart so far, or if actors turn out to affect each other.
search(Sequences, IsApart, Search) :-
    Search = search(Options, _, Variables, _),
    ( IsApart == true -> probe(Sequences, Search) ; true ),
    repeat,
    restore,
    \+ \+ ( first_world(Sequences, First), first_actors(First, IsApart, Initial), visit(First-Initial, Search) ),
    (   repeat,
        host(test_states(next), Next),
        ( Next = Variables-Node -> expand(Node, Search), fail ; true ) -> Next \== again
    ),
    !,
    ( Next == late -> bound(seconds, Options, Seconds), count(cut(seconds(Seconds))) ; true ).

restore :-
    flush_output,
    host_do(test_states(restore)),
    fresh_tables.

count(What) :-
    host_do(test_states(count(What))).

% The pattern may be a term that the host cannot take.
note_read(Effect) :-
    ( catch(synod_test:host_do(test_states(reads(Effect))), error(_, _), fail) -> true ; host_do(test_states(reads(_))) ).

expand(World-Actors, Search) :-
    Search = search(Options, _, _, _),
    World = world(_, _, _, Length, _),
    bound(steps, Options, Most),
    bound(repeats, Options, Repeats),
    needed_moves(World, Actors, Options, Moves),
    member(Move, Moves),
    restore,
    ( Length < Most -> true ; count(cut(steps(Most))), fail ),
    within_repeats(Move, World, Repeats, Before),
    count(step),
    checked_move(Move, Before-Actors, Search, After),
    visit(After, Search).

% A recurring schedule that has had its turns must not hold up later ones. It comes late, as after a downtime, in which
% missed occurrences become one.
within_repeats(Move, World0, Repeats, World) :-
    (   Move = move(_, _, Item, _), has_had_turns(Item, World0, Repeats) ->
        Item = item(Order, Rule, _, Name-_, _, _),
        count(cut(repeats(Repeats), Name)),
        Rule \== once,
        World0 = world(Sequences, Items, Cursor, Length, Path),
        (   member(Later, Items), Later = item(Due-Number, _, _, _, _, _), Due-Number @> Order,
            \+ has_had_turns(Later, World0, Repeats) -> seconds_until(Due, Seconds)
        ),
        advance_clock(Seconds),
        World = world(Sequences, Items, Cursor, Length, [elapse(Seconds)-none|Path])
    ;   World = World0
    ).

has_had_turns(item(_, _, What, Tag, _, _), world(_, _, _, _, Path), Repeats) :-
    What \= broadcast(_),
    occurs_at_least(Path, Tag, Repeats).

occurs_at_least([_-Other|Path], Tag, N) :-
    (   Other \= Tag -> occurs_at_least(Path, Tag, N)
    ;   N =:= 1 -> true
    ;   Fewer is N-1, occurs_at_least(Path, Tag, Fewer)
    ).

checked_move(Move, World-Actors0, search(Options, _, Variables, Local), After-Actors) :-
    Move = move(Step, _, _, _),
    ( may_fail(Step, Options) -> Failures = expected ; Failures = located ),
    host_do(test_states(step)),
    make_move(Move, Failures, World, After, Ending),
    must_be_unchanged(Local),
    ( Ending = threw(Why) -> arg(5, After, Path), throw(order(Path, Variables, Why)) ; true ),
    note_move(Move, World, After, Actors0, Actors).

may_fail(Step, Options) :-
    \+ \+ ( member(may_fail(Pattern), Options), bare_step(Step, Pattern) ).

visit(World-Actors, Search) :-
    Search = search(Options, _, Variables, _),
    world_key(World, Key),
    host(test_states(visit(Variables-Key)), Verdict),
    (   Verdict == new ->
        host_do(test_states(describe(Variables-(World-Actors)))),
        count(state),
        check_always(World, Search),
        ( is_end(World) -> count(end), check_end(World-Actors, Search) ; true )
    ;   Verdict == full -> bound(states, Options, Most), count(cut(states(Most)))
    ;   true
    ).

check_always(World, Search) :-
    ( unmet(always(_), Search, Why) -> fail_at(World, Search, Why) ; true ).

% Recurring work may depend on the order of the facts, too.
check_end(World-Actors, Search) :-
    (   unmet(finally(_), Search, Why) ->
        max_overtime(Steps),
        ( comes_right(Steps, World-Actors, Search) -> true ; fail_at(World, Search, Why) ),
        host(test_states(fact_orders), _),
        host(test_states(join_authors), _)
    ;   check_fact_orders(Search)
    ).

comes_right(Left, World-Actors0, Search) :-
    Left > 0,
    Search = search(Options, _, _, _),
    moves(World, Options, Moves),
    ( member(Move, Moves), Move = move(_, _, item(_, _, _, _, _, live), _) -> checked_move(Move, World-Actors0, Search, After-Actors) ),
    check_always(After, Search),
    (   is_end(After), \+ unmet(finally(_), Search, _) -> true
    ;   Fewer is Left-1, comes_right(Fewer, After-Actors, Search)
    ).

fail_at(world(_, _, _, _, Path), search(_, _, Variables, _), Why) :-
    throw(order(Path, Variables, Why)).

% Within a transaction, expect/1 and its like let no workflow take a step.
unmet(Condition, search(_, Conditions, _, _), failed([unmet(Condition, Ball)])) :-
    member(Condition-Goal, Conditions),
    host_do(begin(false)),
    ( catch(synod_test:is_false(Goal), Ball, true) -> Holds = false ; Holds = true ),
    host_do(rollback(1)),
    ( Condition = always(_) -> host(test_states(used_always), _) ; host(test_states(used_finally), _) ),
    Holds == false,
    !.

is_false(Goal) :-
    \+ call(Goal).

% The host cannot take a dynamic predicate back to an earlier state.
local_state(Version-All) :-
    findall(PI-Text, dynamic_text(PI, Text), All),
    dynamic_version(Version).

dynamic_text(PI, Text) :-
    dynamic_clauses(PI, Clauses),
    ball_chars(Clauses, Text).

must_be_unchanged(Version-All) :-
    (   \+ dynamic_version(Version), dynamic_text(PI, Text), \+ member(PI-Text, All) -> throw(failed([local_change(PI)]))
    ;   true
    ).
