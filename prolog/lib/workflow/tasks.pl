%%%% Work that does not fit into the transaction of one trigger.

/* Each trigger has a budget of steps and bytes. What is left over becomes a task, and one event `work` is under way while there
are any. Other triggers come between the tasks, so each task checks whether it still applies. A *sweep* is the task that stops
the branches of a join, and goes before all others.
*/

% Fails once the budget is used up.
spend :-
    host(workflow(spend), true).

defer(Key, Slot, Task) :-
    ( has_tasks(Key) -> true ; emit(Key, work) ),
    add(Key, Slot, Task).

has_tasks(Key) :-
    ( first(Key, sweep, _) -> true ; first(Key, task, _) ).

work(Key) :-
    (   ( take(Key, sweep, Task) ; take(Key, task, Task) ) -> ensure_work(Key), carry_out(Task, Key)
    ;   true
    ).

ensure_work(Key) :-
    ( has_tasks(Key) -> emit(Key, work) ; true ).

carry_out(go(Id, N), Key) :- go(Key, Id, N).
carry_out(begin(Id, N, Number, Count), Key) :- begin_children(Key, Id, N, Number, Count).
carry_out(sweep(Id, N, Number, Last, Cause), Key) :- sweep(Key, Id, N, Number, Last, Cause).
carry_out(deadline(What), Key) :- due(What, Key).
carry_out(resume(Count), Key) :- resume_first(Key, Count).
carry_out(cancel_children(Run), Key) :- cancel_children(Key, Run).
