%%%% Facts and schedules. A slot of a key has any number of values, in order.

add(Key, Slot, Value) :- host_do(workflow(add(z, Key, Slot, Value))).
push(Key, Slot, Value) :- host_do(workflow(add(a, Key, Slot, Value))).
clear(Key, Slot) :- host_do(workflow(clear(Key, Slot))).

% Removes a bounded number of the values that unify with Pattern. Fails if some are left.
purge(Key, Slot, Pattern) :- host(workflow(purge(Key, Slot, Pattern)), true).

% These find the first value that unifies with Pattern, and bind nothing in Pattern. Of a large branch, first/3,4 gives only
% the outline: its number, phase and place, and the kind of its wait.
first(Key, Slot, Pattern, Value) :- host(workflow(first(Key, Slot, Pattern)), found(Value)).
first(Key, Slot, Value) :- first(Key, Slot, _, Value).
take(Key, Slot, Pattern, Value) :- host(workflow(take(Key, Slot, Pattern)), found(Value)).
take(Key, Slot, Value) :- take(Key, Slot, _, Value).

% Enumerates the first values. Max is a number or `all`.
value(Key, Slot, Max, Value) :-
    host(workflow(values(Key, Slot, Max)), Values),
    member(Value, Values).

% The host shortens the terms, and keeps only the newest entries.
record(Key, Place, What, Outcome) :-
    host_do(workflow(record(Key, Place, What, Outcome))).

addressed(Key, What, '$workflow'(Agent, Key, What)) :-
    host(self, Agent).

emit(Key, What) :-
    addressed(Key, What, Event),
    host_do(emit(Event)).

schedule(Key, When, What) :-
    addressed(Key, What, Event),
    host_do(schedule_event(When, Event)).

unschedule(Key, What) :-
    addressed(Key, What, Event),
    host_do(cancel_event(Event)).

is_current :-
    host(workflow(is_current), true).

is_fifth :-
    host(workflow(is_fifth), true).

% A fact would lose the constraints without a word.
must_be_storable(Term) :-
    (   has_constraints(Term) -> throw(error(representation_error(constraint), 'a workflow cannot keep a constraint while it waits'))
    ;   true
    ).

is_storable(Term) :-
    host(workflow(fits(Term)), true).
