/** Runs workflows on facts, schedules and activities. An engine loads this module for a program that declares one.

A workflow has *branches*: its goal, whose id is 0, and one for each goal of await_all/1 and await_first/1. A branch that waits
is a fact with the rest of its work, which is a goal. A *step* solves that goal up to the next wait.

Only the agent's handlers take steps. Other transactions leave *mail* in a fact, and broadcast an event for each piece. Any
writer can forge that event, so the event carries nothing but the key. docs/reference/formats.md describes all these terms.

Each engine adds a file that defines `call_goal(+Module, +Goal)`, `has_constraints(@Term)`, `origin/4` and `send_program/0`.
*/

:- module(synod_workflow, []).

:- use_module(library(synod_system)).

request(handle(Key, What, Cause)) :-
    (   ground(Key-What) -> handle(Cause, What, Key)
    ;   true
    ).
request(start(Key, Goal, Options)) :-
    must_be_key(Key, start_workflow/2),
    must_be_storable(Goal),
    host_do(workflow(may_start(Key, Goal))),
    default_keep(Default),
    seconds_option(Options, keep, start_workflow/3, Default, Keep),
    atomically(synod_workflow:start(Key, Goal, Keep)).
request(signal(Key, Term)) :-
    must_be_key(Key, signal_workflow/2),
    ( var(Term) -> instantiation_error(signal_workflow/2) ; must_be_storable(Term) ),
    atomically(synod_workflow:signal(Key, Term)).
request(command(Key, Command)) :-
    must_be_key(Key, cancel_workflow/1),
    atomically(synod_workflow:command(Key, Command)).
request(origins(Predicates, Origins)) :-
    origins(Predicates, Origins).
request(status(Key, Status)) :-
    must_be_key(Key, workflow_status/2),
    first(Key, run, Listed-run(_, _, _, State)),
    ( State = ended(_, Result) -> Status = Result ; Status = Listed ).

origins([], []).
origins([p(Module, Name, Arity)|Predicates], [Origin|Origins]) :-
    origin(Module, Name, Arity, Origin),
    origins(Predicates, Origins).

default_keep(86400).

must_be_key(Key, Context) :-
    ( ground(Key) -> true ; instantiation_error(Context) ).

seconds_option(Options, Name, Context, Default, Seconds) :-
    (   Options == [] -> Seconds = Default
    ;   \+ ground(Options) -> instantiation_error(Context)
    ;   Options = [Option], Option =.. [Name, Seconds], number(Seconds), Seconds >= 0, Seconds < 1.0e10 -> true
    ;   domain_error(workflow_options, Options, Context)
    ).

atomically(Goal) :-
    ( host(nesting, 0) -> synod:transaction(Goal) ; call(Goal) ).

%%%% What other transactions ask for.

% The numbers of waits go on, since the log may still have results of the earlier run.
start(Key, Goal, Keep) :-
    (   first(Key, run, Status-run(_, _, N, _)) ->
        (   Status == ended -> clear(Key, run), unschedule(Key, expire), create(Key, Goal, Keep, N)
        ;   true
        )
    ;   create(Key, Goal, Keep, 0)
    ).

create(Key, Goal, Keep, N) :-
    add(Key, run, running-run(Goal, Keep, N, running)),
    post(Key, start).

signal(Key, Term) :-
    (   first(Key, run, Status-_) -> ( Status == ended -> true ; post(Key, signal(Term)) )
    ;   post(Key, signal(Term))
    ).

command(Key, Command) :-
    (   first(Key, run, Status-_), Status \== ended ->
        (   Command == drop -> clear(Key, mail)
        ;   % The event of a piece of mail may have become a dead letter.
            Command == resume -> all(Key, mail, Waiting), forall(member(_, Waiting), wake(Key))
        ;   true
        ),
        post(Key, Command)
    ;   true
    ).

post(Key, Mail) :-
    add(Key, mail, Mail),
    wake(Key).

wake(Key) :-
    addressed(Key, wake, Event),
    host_do(emit(Event)).

%%%% Facts and schedules. A slot of a key has any number of values, in order.

add(Key, Slot, Value) :- host_do(workflow(add(z, Key, Slot, Value))).
push(Key, Slot, Value) :- host_do(workflow(add(a, Key, Slot, Value))).
first(Key, Slot, Value) :- host(workflow(first(Key, Slot)), found(Value)).
all(Key, Slot, Found) :- host(workflow(all(Key, Slot)), Found).
clear(Key, Slot) :- host_do(workflow(clear(Key, Slot))).

% Takes the first value that unifies with Pattern, and binds nothing in Pattern.
take(Key, Slot, Pattern, Value) :- host(workflow(take(Key, Slot, Pattern)), found(Value)).
take(Key, Slot, Value) :- take(Key, Slot, _, Value).

% The host shortens the terms, and keeps only the newest entries.
record(Key, Place, What, Outcome) :-
    host_do(workflow(record(Key, Place, What, Outcome))).

addressed(Key, What, '$workflow'(Agent, Key, What)) :-
    host(self, Agent).

schedule(Key, When, What) :-
    addressed(Key, What, Event),
    host_do(schedule_event(When, Event)).

unschedule(Key, What) :-
    addressed(Key, What, Event),
    host_do(cancel_event(Event)).

% A fact would lose the constraints without a word.
must_be_storable(Term) :-
    (   has_constraints(Term) -> throw(error(representation_error(constraint), 'a workflow cannot keep a constraint while it waits'))
    ;   true
    ).
