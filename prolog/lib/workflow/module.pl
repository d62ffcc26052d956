/** Runs workflows on facts, schedules and activities. An engine loads this module for a program that declares one.

A workflow has *branches*: its goal, whose id is 0, and one for each goal of await_all/1 and await_first/1. A branch that waits
is a fact with the rest of its work, which is a goal. A *step* solves that goal up to the next wait.

Only the agent's handlers take steps. Other transactions leave *mail* in a fact, and broadcast an event for each piece. Any
writer can forge that event, so the event only says which piece to read. docs/reference/formats.md describes all these terms.

`is_current/0` fails where a replay or a rebuild repeats a step of Synod 0.4.0. `is_fifth/0` fails for a step of Synod 0.5.0, and
also below feature level 5, where a member may run that version and has to understand all that is stored.

Each engine adds a file that defines `call_goal(+Module, +Goal)`, `has_constraints(@Term)`, `origin/4`, `send_program/0`, and
what choices.pl lists.
*/

:- module(synod_workflow, []).

:- use_module(library(synod_system)).

request(handle(Key, What, Cause)) :-
    (   ground(Key-What) -> host_do(workflow(begin_trigger)), handle(Cause, What, Key), host_do(workflow(end_trigger))
    ;   true
    ).
request(start(Key, Goal, Options)) :-
    must_be_key(Key, start_workflow/2),
    must_be_storable(Goal),
    host_do(workflow(may_start(Key, Goal))),
    start_options(Options, Keep, Reuse, Child, Started),
    (   member(started(_), Options) -> atomically(synod_workflow:start(Key, Goal, Keep, Reuse, Child, Started))
    ;   atomically(synod_workflow:start_or_refuse(Key, Goal, Keep, Reuse, Child))
    ).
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
    Run = Listed-run(_, _, _, State),
    ( ground(Key) -> first(Key, run, Run) ; host(workflow(runs(Key)), Page), run_in(Page, Key, Run) ),
    ( State = ended(_, Result) -> Status = Result ; Status = Listed ).
request(signals(Key, Signals)) :-
    must_be_key(Key, workflow_signals/2),
    findall(Signal, ( member(Slot, [signal, kept, mail]), untaken(Key, Slot, all, Signal) ), Signals).

run_in(page(Runs, More), Key, Run) :-
    (   member(Key-Run, Runs)
    ;   More \== none, host(workflow(more_runs(More)), Page), run_in(Page, Key, Run)
    ).

origins([], []).
origins([p(Module, Name, Arity)|Predicates], [Origin|Origins]) :-
    origin(Module, Name, Arity, Origin),
    origins(Predicates, Origins).

default_keep(86400).

must_be_key(Key, Context) :-
    ( ground(Key) -> true ; instantiation_error(Context) ).

start_options(Options, Keep, Reuse, Child, Started) :-
    (   \+ ( is_list(Options), forall(member(Option, Options), ( nonvar(Option), ( Option = started(_) ; ground(Option) ) )) ),
        \+ ground(Options) -> instantiation_error(start_workflow/3)
    ;   is_list(Options), forall(member(Option, Options), is_start_option(Option)) -> true
    ;   domain_error(workflow_options, Options, start_workflow/3)
    ),
    ( member(keep(Keep), Options) -> true ; default_keep(Keep) ),
    ( member(reuse(Reuse), Options) -> true ; Reuse = true ),
    ( member(child(Child), Options) -> true ; Child = false ),
    ( member(started(Started), Options) -> true ; true ).

is_start_option(keep(Seconds)) :- is_seconds(Seconds).
is_start_option(reuse(Is)) :- member(Is, [true, false]).
is_start_option(child(Is)) :- member(Is, [true, false]).
is_start_option(started(Is)) :- member(Is, [true, false]).

is_seconds(Seconds) :-
    number(Seconds), Seconds >= 0, Seconds < 1.0e10.

atomically(Goal) :-
    ( host(nesting, 0) -> synod:transaction(Goal) ; call(Goal) ).
