%%%% Workflows that know of each other. The slot `link` has parent(Key), child(Run, Key) and waiter(Key, Id, N).

% The parent's first number tells its runs apart.
adopt(Parent, Key) :-
    first(Parent, run, _-run(_, _, Run, _)),
    add(Parent, link, child(Run, Key)),
    push(Key, link, parent(Parent)).

cancel_children(Key) :-
    ( first(Key, link, _) -> first(Key, run, _-run(_, _, Run, _)), cancel_children(Key, Run) ; true ).

cancel_children(Key, Run) :-
    (   \+ first(Key, link, child(Run, _), _) -> true
    ;   spend -> take(Key, link, child(Run, _), child(_, Child)), command(Child, cancel), cancel_children(Key, Run)
    ;   defer(Key, task, cancel_children(Run))
    ).

% Each waiter gets mail in the transaction of the end.
max_waiters(1000).

% Fails if there is something to wait for. An error is an outcome, so that the program can catch it.
known_end(Key, Id, Other, Outcome) :-
    max_waiters(Most),
    (   catch(( synod_workflow:host_do(workflow(may_link(Key, Other))), fail ), error(Formal, Why), true) -> Outcome = error(error(Formal, Why))
    ;   Other == Key -> Outcome = error(error(permission_error(wait, own_end, Key), await_workflow/2))
    ;   \+ first(Other, run, _) ->
        Outcome = error(error(existence_error(workflow, Other), 'no workflow has this key, or its result is no longer kept'))
    ;   first(Other, run, ended-_, _-run(_, _, _, ended(_, Result))) -> Outcome = ok(Result)
    ;   closes_cycle(Key, Id, Other) -> Outcome = error(Ball), cycle_error(Other, Ball)
    ;   host(workflow(count(Other, link, waiter(_, _, _))), Count), Count >= Most,
        Outcome = error(error(resource_error(workflow_waiters), await_workflow/2))
    ).

% The children of a workflow that has succeeded go on. Those of any other are being cancelled.
end_links(Key, Result) :-
    (   first(Key, link, _) ->
        ( take(Key, link, parent(_), parent(Parent)), take(Parent, link, child(_, Key), _) -> true ; true ),
        tell_waiters(Key, Result),
        ( Result = ok(_), purge(Key, link, _) -> true ; true )
    ;   true
    ).

tell_waiters(Key, Result) :-
    (   take(Key, link, waiter(_, _, _), waiter(Other, Id, N)) ->
        host(workflow(stamp(Other)), Stamp),
        post(Other, Stamp, ended(Id, N, Result)),
        tell_waiters(Key, Result)
    ;   true
    ).
