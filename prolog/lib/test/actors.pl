%%%% Skips the orders of actors that are independent. src/engine/test_actors.rs says how the host finds these.

/* Actors is actors(OfSequences, OfItems), with an actor for each sequence of the world, and Number-Actor for each item. While one
group has work that nothing else holds up, the search tries only the moves of that group. The others lose nothing by waiting.
*/

% Unless IsApart, all is one actor.
first_actors(world(Sequences, Items, _, _, _), IsApart, actors(OfSequences, OfItems)) :-
    findall(Actor, ( nth1(N, Sequences, _), ( IsApart == true -> Actor = N ; Actor = 0 ) ), OfSequences),
    findall(Number-Actor, ( member(item(_-Number, _, _, _, _, _), Items), ( IsApart == true -> Actor is Number+1000000 ; Actor = 0 ) ), OfItems).

% The host does not see what passes through variables.
may_be_apart(Sequences, Options) :-
    \+ (   append(_, [One|Later], Sequences), ( member(Other, Later) ; member(always(Other), Options) ), shares_variable(One, Other) ).

actor_of(Source, actors(OfSequences, OfItems), Actor) :-
    ( Source = input(N) -> nth1(N, OfSequences, Actor) ; Source = item(_-Number, _, _, _, _, _), member(Number-Actor, OfItems) ),
    !.

group_of(Source, Actors, Group) :-
    actor_of(Source, Actors, Actor),
    host(test_states(group(Actor)), Group).

% What a move plans belongs to its actor.
note_move(move(_, _, Source, _), Before, After, Actors0, Actors) :-
    Actors0 = actors(OfSequences0, OfItems0),
    Actors = actors(OfSequences, OfItems),
    actor_of(Source, Actors0, Actor),
    Before = world(Earlier, Pending, _, _, _),
    After = world(Sequences, Items, _, _, _),
    (   Source = input(N), \+ has_same_length(Earlier, Sequences) -> split_at(N, OfSequences0, Front, _, Back), append(Front, Back, OfSequences)
    ;   OfSequences = OfSequences0
    ),
    findall(Number-Owner, ( member(item(_-Number, _, _, _, _, _), Items), ( member(Number-Owner, OfItems0) -> true ; Owner = Actor ) ), OfItems),
    % The owner of what this move has cancelled may never get to move, and so to show what it uses.
    forall(
        ( member(Item, Pending), Item = item(Order, _, _, _, _, live), \+ member(item(Order, _, _, _, _, live), Items), actor_of(Item, Actors0, Other) ),
        host(test_states(join(Actor, Other)), _)
    ),
    host(test_states(group(Actor)), Group),
    items_of(Items, Actors, Group, Own),
    ( depends_on_clock(Own) -> host(test_agenda(reads_clock), _) ; true ),
    host(test_states(used_by(Actor)), _).

has_same_length([], []).
has_same_length([_|A], [_|B]) :- has_same_length(A, B).

% Which of two is due first depends on how far others have moved the clock between their plannings.
depends_on_clock(Items) :-
    append(_, [item(_, _, One, _, From, _)|Later], Items), has_time(One),
    member(item(_, _, Other, _, Since, _), Later), has_time(Other),
    From =\= Since.

items_of([], _, _, []).
items_of([Item|Items], Actors, Group, Own) :-
    ( group_of(Item, Actors, Group) -> Own = [Item|Others] ; Own = Others ),
    items_of(Items, Actors, Group, Others).

needed_moves(World, Actors, Options, Moves) :-
    moves(World, Options, All),
    with_groups(All, Actors, Pairs),
    findall(Group, member(Group-_, Pairs), Found),
    sort(Found, Groups),
    (   Groups = [_, _|_], member(Group, Groups), moves_of(Pairs, Group, Moves), may_go_alone(Group, Moves, World, Actors, Options) -> count(skip)
    ;   Moves = All
    ).

with_groups([], _, []).
with_groups([Move|Moves], Actors, [Group-Move|Pairs]) :-
    arg(3, Move, Source),
    group_of(Source, Actors, Group),
    with_groups(Moves, Actors, Pairs).

moves_of([], _, []).
moves_of([Other-Move|Pairs], Group, Moves) :-
    ( Other == Group -> Moves = [Move|Rest] ; Moves = Rest ),
    moves_of(Pairs, Group, Rest).

% The group has to move before an end, and cannot move for ever. It has all the moves that it would have alone, and these take no
% move from another group.
may_go_alone(Group, Moves, world(_, Items, Cursor, Commit, _), Actors, Options) :-
    items_of(Items, Actors, Group, Own),
    \+ ( member(item(_, Rule, _, _, _, _), Own), Rule \== once ),
    \+ \+ ( member(move(_, _, Source, _), Moves), ( Source = input(_) ; Source = item(_, _, _, _, _, live) ) ),
    \+ (   member(Item, Items), group_of(Item, Actors, Other), Other \== Group,
           (   Item = item(_, _, broadcast(_), _, _, _)
           ;   items_of(Items, Actors, Other, Theirs), barrier(Theirs, Barrier), Barrier > Cursor
           )
       ),
    (   member(item(_, _, What, _, _, _), Own), has_time(What) ->
        moves(world([], Own, Cursor, Commit, []), Options, Alone),
        forall(member(move(_, _, Pending, Position), Alone), member(move(_, _, Pending, Position), Moves))
    ;   true
    ).

% A final condition holds, and may have seen the order in which independent actors have added their facts.
check_fact_orders(Search) :-
    host(test_states(fact_orders), Count-Most),
    ( Most == all -> true ; count(cut(fact_orders(Most))) ),
    ( is_unmet_in_other_order(Count, Search) -> host(test_states(join_authors), _) ; true ).

is_unmet_in_other_order(Count, Search) :-
    Count > 0,
    (   \+ \+ ( host(test_states(next_fact_order), _), fresh_tables, unmet(finally(_), Search, _) ) -> true
    ;   Fewer is Count-1, is_unmet_in_other_order(Fewer, Search)
    ).

% One order shows most of the groups, and saves the search that many new beginnings. The search itself reports what fails.
probe(Sequences, Search) :-
    bound(steps, [], Most),
    \+ catch(synod_test:probe_from(Sequences, Most, Search), Ball, ( Ball \= order(_, _, _), Ball \= failed(_), throw(Ball) )).

% Always fails.
probe_from(Sequences, Most, Search) :-
    restore,
    first_world(Sequences, First),
    first_actors(First, true, Actors),
    probe_steps(Most, First-Actors, Search).

probe_steps(Left, World-Actors, Search) :-
    Left > 0,
    \+ is_end(World),
    arg(1, Search, Options),
    ( moves(World, Options, [Move|_]), checked_move(Move, World-Actors, Search, Next) -> Fewer is Left-1 ),
    probe_steps(Fewer, Next, Search).
