%%%% Workflows that wait for each other, so that none of them can go on.

/* Only a workflow that somebody waits for can close a cycle, and only with those that wait for it, directly or not. Their waits are
edge(Key, Id, N, Other). A cycle need not be the end: await_first/1 may have another goal, such as a timeout. So the workflows that
can still go on are struck out, until those are left that are *stuck*.
*/

closes_cycle(Key, Id, Other) :-
    first(Key, link, waiter(_, _, _), _),
    first(Other, branch(0), branch(_, _, Wait, _, _)),
    ( Wait = end(_) -> true ; Wait = join(_, _, _) -> true ; Wait == losers ),
    waiting_for([Key], [Key], Keys, Edges),
    member(Other, Keys),
    !,
    stuck(Keys, [edge(Key, Id, _, Other)|Edges], Stuck),
    member(Key, Stuck), member(Other, Stuck),
    !.

% A goal of await_first/1 has failed, which may have been the only way out.
break_cycle(Key) :-
    (   first(Key, link, waiter(_, _, _), _),
        waiting_for([Key], [Key], Keys, Edges),
        stuck(Keys, Edges, Stuck),
        member(Key, Stuck), member(edge(Key, Id, N, Other), Edges), member(Other, Stuck) ->
        cycle_error(Other, Ball),
        deliver(Key, Id, N, end(_), error(Ball), none)
    ;   true
    ).

cycle_error(Other, error(permission_error(wait, cycle, Other), 'that workflow waits for this one, so neither could end')).

waiting_for([], Keys, Keys, []).
waiting_for([Other|Open0], Seen0, Keys, Edges) :-
    findall(edge(Key, Id, N, Other), value(Other, link, all, waiter(Key, Id, N)), Own),
    unseen(Own, Open0, Open, Seen0, Seen),
    append(Own, Others, Edges),
    waiting_for(Open, Seen, Keys, Others).

unseen([], Open, Open, Seen, Seen).
unseen([edge(Key, _, _, _)|Edges], Open0, Open, Seen0, Seen) :-
    ( member(Key, Seen0) -> unseen(Edges, Open0, Open, Seen0, Seen) ; unseen(Edges, [Key|Open0], Open, [Key|Seen0], Seen) ).

stuck(Keys, Edges, Stuck) :-
    findall(Key, ( member(Key, Keys), is_stuck(Key, Keys, Edges) ), Left),
    ( Left == Keys -> Stuck = Keys ; stuck(Left, Edges, Stuck) ).

is_stuck(Key, Keys, Edges) :-
    findall(Id, ( member(edge(Key, Id, _, Other), Edges), \+ \+ member(Other, Keys) ), Ids),
    member(Id, Ids),
    holds_up(Key, Id, Ids),
    !.

% Whether the workflow cannot end while these branches wait, given that the branch Id cannot.
holds_up(Key, Id, Ids) :-
    (   ( Id == 0 ; is_loser(Key, Id) ) -> true
    ;   Id = b(Parent, _, _), is_blocked(Key, Parent, Ids), holds_up(Key, Parent, Ids)
    ).

is_blocked(Key, Id, Ids) :-
    (   member(Id, Ids) -> true
    ;   first(Key, join(Id), Join),
        findall(Child, ( member(Below, Ids), child_towards(Key, Below, Id, Child) ), Found),
        sort(Found, Children),
        findall(Child, ( member(Child, Children), is_blocked(Key, Child, Ids) ), Blocked),
        count_goals(Blocked, 0, Count),
        ( arg(1, Join, all) -> Count > 0 ; arg(3, Join, Left), Count >= Left )
    ).

child_towards(Key, Below, Id, Child) :-
    Below = b(Parent, _, _),
    \+ is_loser(Key, Below),
    ( Parent == Id -> Child = Below ; child_towards(Key, Parent, Id, Child) ).
