%%%% Workflows.

%% :- workflow(+PIs).
%
% Declares the predicates that `start_workflow/2` may run as [workflows](../guides/workflows.md): `:- workflow(trip/2).` The
% predicates that they call may wait, too, and need no declaration. Put it in the main file. In a program that has a
% `workflow/1` of its own, the directive calls that predicate.

declare_workflows(Module, PIs) :-
    findall(PI, ( item(PIs, workflow/1, PI), must_be_workflow(PI) ), All),
    host_do(workflow(declare(Module, All))).

must_be_workflow(PI) :-
    (   PI = Name/Arity, atom(Name), integer(Arity), Arity >= 0, Arity =< 255 -> true
    ;   type_error(predicate_indicator, PI, workflow/1)
    ).

%% start_workflow(+Key, +Goal) is det.
%
% Runs Goal as a workflow of this agent, if the transaction commits. Key is ground. While a workflow with that Key runs, the
% same Goal starts nothing, and another Goal is an error. To replace a workflow, call `cancel_workflow/1` first: Goal then
% starts when the old one has ended. If the same transaction also signals Key, the running workflow gets that signal; if it
% ends without taking the signal, a new one starts with Goal. The end arrives once, as `on(workflow(Key, ok(Goal)))` or
% `on(workflow(Key, error(Why)))`. Why is `failed`, `cancelled`, `dropped` or the thrown term.
%
% Errors: `permission_error(start, workflow, Key)` if another goal has the Key;
% `existence_error(workflow, PI)` unless `:- workflow/1` declares the predicate; `domain_error(workflow_key, Key)`
% if Key and Goal name more than one [subject](../guides/workflows.md#personal-data), or Goal names one that Key does
% not; `resource_error(workflow_goal_size)` if Goal is [too large](limits.md#workflows).
start_workflow(Key, Goal) :- start_workflow(Key, Goal, []).

%% start_workflow(+Key, +Goal, +Options) is det.
%
% As `start_workflow/2`, with these options:
%
% | option | meaning |
% |---|---|
% | `keep(Seconds)` | how long the result and the timeline are kept after the end; default a day |
% | `reuse(false)` | starts nothing while the result of an earlier run with this Key is kept; another Goal is an error then, too |
% | `started(Is)` | unifies Is with `true` or `false`. A Key that is in use gives `false`, whatever its goal. With `started(true)`, the call fails unless it starts the workflow |
% | `child(true)` | when a workflow starts another: the child is cancelled if its parent is cancelled or ends with an error |
start_workflow(Key, Goal, Options) :- workflows(start(Key, Goal, Options)).

%% signal_workflow(+Key, +Term) is det.
%
% Sends Term to a workflow, if the transaction commits. A signal is kept until an `await_signal/2` takes it. If the workflow
% has not been started after a day, the agent gets a dead letter, and the signal stays. A signal that is never taken is kept as
% long as the workflow's result: see `workflow_signals/2`. One that is sent after the end also makes a dead letter, unless its
% transaction starts the workflow again.
signal_workflow(Key, Term) :- workflows(signal(Key, Term)).

%% cancel_workflow(+Key) is det.
%
% Stops a workflow, runs its compensations, and ends it with `error(cancelled)`, if the transaction commits. Running
% activities finish first, so that the `compensate/1` that follows each is reached. Activities that have not begun are
% withdrawn. A start that waits for the workflow's end is withdrawn, too. Beyond that, the call does nothing if there is no
% such workflow, or if it is compensating or has ended. A workflow that
% is [parked](../guides/workflows.md#bugs-and-deployments) after an activity stays parked until you resume it.
cancel_workflow(Key) :- workflows(command(Key, cancel)).

%% workflow_status(?Key, ?Status) is nondet.
%
% Status is `running`, `cancelling`, `compensating`, `parked`, `ok(Goal)` or `error(Why)`. Fails for an unknown Key, also
% once the result is no longer kept. A Key with variables enumerates the workflows of this agent.
workflow_status(Key, Status) :- workflows(status(Key, Status)).

%% workflow_signals(+Key, -Signals) is det.
%
% Lists the signals for Key that no `await_signal/2` has taken, oldest first. Call it in `on(workflow(Key, Result))` to
% deal with signals that came too late, for example to refund a payment.
workflow_signals(Key, Signals) :- workflows(signals(Key, Signals)).

%% await_activity(+Work, +Options, ?Value) is semidet.
%
% Waits for an activity, with the Work and Options of `start_activity/3`. Unifies Value after `ok(Value)`, and throws Why
% after `error(Why)`. If Work is a goal, its variables are bound by its answer. Activities count towards the same
% `concurrency` if the predicates that call `await_activity/3` for them have the same name.
%
% Errors of all waits and of `compensate/1`: `permission_error(wait, outside_workflow, PI)`.
await_activity(_, _, _) :- cannot_wait(await_activity/3).

%% await_time(+When) is det.
%
% Waits until `after(Seconds)`, `at(Time)`, or the next time of `cron(Pattern, Zone)`, as for `schedule_event/2`. Here
% and in the `timeout(Seconds)` of other waits, Seconds count from the commit of the step that ends with the wait.
await_time(_) :- cannot_wait(await_time/1).

%% await_signal(?Term, +Options) is semidet.
%
% Takes the oldest signal that unifies with Term, or waits for one. With the option `timeout(Seconds)`, fails after that time.
% With `deadline(Time)`, it fails at a Time as in `at(Time)`. A negative timeout or a past deadline expires at once. A
% late signal still wins if it commits before the step that handles the timeout.
await_signal(_, _) :- cannot_wait(await_signal/2).

%% await_until(+Goal, +Options) is semidet.
%
% Waits until Goal succeeds, and takes its first solution. Goal only reads facts, and is solved again when those change.
% Goal is true in the step that follows the wait. If it becomes true, and false again before the agent takes that step,
% the workflow keeps waiting. The options are those of `await_signal/2`.
await_until(_, _) :- cannot_wait(await_until/2).

%% await_workflow(+Key, ?Result) is semidet.
%
% Waits for the end of another workflow of this agent. Result is `ok(Goal)` or `error(Why)`.
%
% Errors: `existence_error(workflow, Key)` unless that workflow runs or its result is kept;
% `domain_error(workflow_key, Key)` unless the keys of both workflows name the same subject, or none;
% `permission_error(wait, cycle, Key)` if that workflow waits for this one, directly or through others, so that neither could end.
await_workflow(_, _) :- cannot_wait(await_workflow/2).

%% await_all(+Goals) is semidet.
%
% Runs a list of goals concurrently, each on its own copy of the variables, and unifies them with their answers. If one
% fails or throws, so does `await_all/1`, once the others have stopped as for `cancel_workflow/1`.
await_all(_) :- cannot_wait(await_all/1).

%% await_first(+Goals) is semidet.
%
% Runs a list of goals concurrently until one succeeds or throws, and then succeeds or throws like that goal. Fails if
% all fail. Each goal that does not succeed is stopped, and its compensations run, while the workflow goes on. Its running
% activity finishes first if `compensate/1` may follow, and is otherwise cancelled as by `cancel_activity/1`. The workflow
% ends only when all these goals are undone.
await_first(_) :- cannot_wait(await_first/1).

%% compensate(+Goal) is det.
%
% Registers Goal, to be run if the workflow later fails, throws or is cancelled, or if this goal of `await_first/1` loses.
% Compensations run in reverse order, and may wait.
% Like a wait, this call ends a step: the writes before it stay, and choice points are
% [discarded](../guides/workflows.md#choices). Within a compensation, Goal is ignored.
compensate(_) :- cannot_wait(compensate/1).

% The interpreter of workflows carries these calls out itself.
cannot_wait(PI) :-
    throw(error(permission_error(wait, outside_workflow, PI),
                'only a goal of start_workflow/2 can wait, and not within findall/3, transaction/1 or a lambda')).

% For the operator's verbs. Command is cancel, abort, resume, skip or drop.
command_workflow(Key, Command) :- workflows(command(Key, Command)).

% For the plan of a deployment: whether each p(Module, Name, Arity) is the program's `own`, a `library`'s, or `missing`.
workflow_origins(Predicates, Origins) :- workflows(origins(Predicates, Origins)).

% These triggers are not for on/1.
is_workflow_trigger(Trigger) :-
    ( Trigger = event(_, _, Term) -> true ; Trigger = activity(Term, _) ),
    nonvar(Term),
    Term = '$workflow'(_, _, _).

% Fails for the trigger of another agent's workflow.
'$workflow'(Trigger) :-
    (   Trigger = event(_, From, '$workflow'(Agent, Key, What)) -> Cause = from(From)
    ;   Trigger = activity('$workflow'(Agent, Key, What), Cause)
    ),
    host(workflow(is_own(Agent, What)), true),
    (   workflows(handle(Key, What, Cause)) -> true
    ;   throw(error(domain_error(workflow_facts, Key), 'the facts of this workflow do not fit together; end it with `synod workflow drop`'))
    ).
