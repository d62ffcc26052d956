%%%% Which orders a node can have.

/* An agent handles the log in order, and may lag behind it. Clients commit at any time. Trying each arrival in the log and each
handling apart would multiply the states, so an arrival gets its position only when it is handled, and gets the earliest one.

Each step is a commit, and they are numbered. Position P lies between the commits P and P+1. A result or a scheduled event can
have any position from the commit that plans it up to the one that cancels it. A broadcast has the position of its commit.

A world is world(Sequences, Items, Cursor, Commit, Path):

- Sequences has From-Inputs for what is still to come from outside, from position From on. Each input is Input-AsGiven.
- Items has item(Due-Number, Rule, What, Name-Detail, From, Until) for what is pending, sorted. Due is 0 unless the item has a
  time, and Until is `live` unless it has been cancelled. Items with the same Name-Detail count as repeats.
- Cursor is the position of what the agent has handled last.
- Path has Step-Tag for the steps so far, newest first.

A move is move(Step, Action, Source, Position), where Source is an item or input(N) for the Nth sequence.
*/

first_world(Sequences, world(Sequences, Items, 0, 0, [])) :-
    current_items([], 0, 0, none, Items).

% current_items(+Old, +Cursor, +Commit, +Recurred, -Items): the entry Recurred is a next occurrence, which no commit has planned.
current_items(Old, Cursor, Commit, Recurred, Items) :-
    host(test_agenda(entries), Entries),
    findall(Item, current_item(Entries, Old, Cursor, Commit, Recurred, Item), Unsorted),
    sort(Unsorted, Items).

current_item(Entries, Old, Cursor, Commit, Recurred, Item) :-
    member(entry(Number, Due, Rule, What), Entries),
    ( is_condition(What) -> arg(2, What, Goal), \+ \+ in_workflows(holds(Goal)) ; true ),
    % Activities with one key take turns.
    \+ ( What = activity(Key, _), member(entry(Earlier, _, _, activity(Key, _)), Entries), Earlier < Number ),
    Item = item(Due-Number, Rule, Known, Tag, From, live),
    (   member(Item, Old) -> true
    ;   Known = What,
        item_tag(What, Tag),
        ( Number == Recurred -> From = Cursor ; From = Commit )
    ).
% A cancelled timer never fires, and a workflow ignores what it has cancelled.
current_item(Entries, Old, Cursor, Commit, _, item(Due-Number, once, What, Tag, From, Until)) :-
    member(item(Due-Number, _, What, Tag, From, Before), Old),
    (   Before == live ->
        \+ member(entry(Number, _, _, _), Entries),
        ( What = event(Term) ; What = activity(Term, _) ),
        \+ is_of_workflow(Term),
        Until = Commit
    ;   Until = Before
    ),
    Until > Cursor.

% Fails for what the agent ignores.
item_tag(activity(Own, Work), activity(Key)-Detail) :-
    ( Own = '$workflow'(_, Key, _) -> Detail = Work ; Key = Own, Detail = none ).
item_tag(broadcast(Term), Step-none) :-
    ( Term = '$workflow'(_, Key, _) -> Step = wake(Key) ; \+ \+ used_head(event(_, test, Term)), Step = deliver(Term) ).
item_tag(timer(Term), timer(Term)-none) :-
    \+ \+ used_head(timer(Term)).
item_tag(event(Term), Tag) :-
    (   Term = '$workflow'(_, Key, Wait) ->
        Wait =.. [_, Id, _],
        host(workflow(first(Key, branch(Id), _)), found(branch(_, _, _, Place, _))),
        ( Id = b(_, _, Number) -> true ; Number = 0 ),
        Tag = deadline(Key)-(Number-Place)
    ;   \+ \+ used_head(event(_, schedule, Term)), Tag = due(Term)-none
    ).

is_end(world([], Items, _, _, _)) :-
    \+ member(item(_, once, _, _, _, live), Items).

moves(World, Options, Moves) :-
    World = world(_, Items, _, Commit, _),
    ( Oldest = item(_, _, broadcast(_), _, Limit, _), member(Oldest, Items) -> true ; Oldest = none, Limit is Commit+1 ),
    findall(Move, move(World, Oldest, Limit, Options, Move), All),
    told_apart(All, [], Moves).

% What the agent handles next has to lie before the oldest broadcast that waits, which is at Limit.
move(_, Oldest, Limit, _, move(Step, arrive(What), Oldest, Limit)) :-
    Oldest = item(_, _, What, Step-_, _, _).
move(world(Sequences, _, Cursor, _, _), _, Limit, _, move(Input, input, input(N), Position)) :-
    nth1(N, Sequences, From-[Input-_|_]),
    ( Input = event(_) -> Position is max(Cursor, From), Position < Limit ; Position = Cursor ).
move(world(_, Items, Cursor, _, _), _, Limit, Options, move(Step, arrive(Arrival), Item, Position)) :-
    member(Item, Items),
    Item = item(Order, _, What, Name-_, From, Until),
    What \= broadcast(_),
    Earliest is max(Cursor, From),
    ( What = activity(_, _) -> Position = Earliest ; after_earlier(Items, Order, Earliest, Position) ),
    Position < Limit,
    ( Until == live -> Step = Bare ; Position < Until, Step = late(Bare) ),
    (   is_condition(What) -> What = activity(Own, _), Name = activity(Key), Arrival = activity(Own, ok(true)), Bare = until(Key)
    ;   What = activity(Own, Work) ->
        Name = activity(Key),
        given_result(Options, Key, Work, Result),
        Arrival = activity(Own, Result),
        ( is_of_workflow(Own) -> Bare = result(Key, Work, Result) ; Bare = result(Key, Result) )
    ;   Arrival = What, Bare = Name
    ).

% Of the schedules and timers that are pending at a position, the one that is due first fires first.
after_earlier(Items, Order, Earliest, Position) :-
    (   member(item(Other, _, What, _, From, Until), Items),
        Other @< Order, has_time(What), From =< Earliest, ( Until == live -> true ; Earliest < Until ) ->
        Until \== live,
        after_earlier(Items, Order, Until, Position)
    ;   Position = Earliest
    ).

has_time(event(_)).
has_time(timer(_)).

% Options is `any` if the caller knows the result.
given_result(Options, Key, Work, Result) :-
    (   Options == any -> true
    ;   findall(N-Given, matching_result(Options, Key, Work, N, Given), All),
        ( All == [] -> throw(failed([no_result(Key, Work)])) ; member(Number-Result, All) ),
        must_be_result(Work, Result, explore/2),
        count(result(Number))
    ).

matching_result(Options, Key, Work, N, Result) :-
    nth1(N, Options, Option),
    ( Option = result(Key, Result) ; Option = result(Key, Work, Result) ).

% in_order/1 has to find the same item again.
told_apart([], _, []).
told_apart([move(Step, Action, Source, Position)|Moves], Earlier, [move(Named, Action, Source, Position)|Others]) :-
    (   Source = item(Order, _, _, _, _, _) ->
        (   \+ member(Step-_, Earlier) -> Named = Step
        ;   findall(Other, member(Step-Other, Earlier), Found),
            sort([Order|Found], Alike),
            ( nth1(N, Alike, Order), N > 1 -> Named = nth(N, Step) ; Named = Step )
        ),
        told_apart(Moves, [Step-Order|Earlier], Others)
    ;   Named = Step,
        told_apart(Moves, Earlier, Others)
    ).

% Worlds with the same key allow the same orders. Of a position, the key keeps only how many barriers lie between it and the
% cursor: commits before which something can happen that cannot happen after them.
world_key(world(Sequences, Items, Cursor, _, _), key(Inputs, Ordered, Activities)) :-
    findall(Barrier, ( barrier(Items, Barrier), Barrier > Cursor ), All),
    sort(All, Barriers),
    sequence_keys(Sequences, Barriers, Inputs),
    item_keys(Items, Barriers, Ordered, Unsorted),
    keysort(Unsorted, Activities).

barrier(Items, Barrier) :-
    append(_, [item(_, _, What, _, From, Until)|Later], Items),
    (   Until \== live, Barrier = Until
    ;   What = broadcast(_), Barrier = From
    ;   has_time(What), \+ \+ may_overtake(Later, Items, From), Barrier = From
    ).

may_overtake(Later, Items, From) :-
    ( member(item(_, _, _, _, Other, _), Later) ; member(item(_, Rule, _, _, Other, _), Items), Rule \== once ),
    Other < From.

sequence_keys([], _, []).
sequence_keys([From-Inputs|Sequences], Barriers, [Rank-Inputs|Keys]) :-
    ( Inputs = [event(_)-_|_] -> rank(Barriers, From, 0, Rank) ; Rank = 0 ),
    sequence_keys(Sequences, Barriers, Keys).

item_keys([], _, [], []).
item_keys([item(Due-_, Rule, What, _, From, Until)|Items], Barriers, Ordered, Activities) :-
    rank(Barriers, From, 0, First),
    ( Until == live -> Last = live ; rank(Barriers, Until, 0, Last) ),
    (   What = activity(Key, Work) -> Activities = [Key-k(Work, First, Last)|Activities1], Ordered = Ordered1
    ;   Ordered = [k(Due, Rule, What, First, Last)|Ordered1], Activities = Activities1
    ),
    item_keys(Items, Barriers, Ordered1, Activities1).

rank(Barriers, Position, Passed, Rank) :-
    (   Barriers = [Barrier|Others], Barrier =< Position -> More is Passed+1, rank(Others, Position, More, Rank)
    ;   Rank = Passed
    ).
