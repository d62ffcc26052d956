/** Meters: one agent that uses several cores, and all nodes that run it.

Start it in one terminal:

    $ synod run examples/meters.pl

and report from another what the meters show:

    $ synod broadcast --wait 'reading("kitchen", 100)'
    used(100)
    $ synod broadcast --wait 'reading("garage", 40)'
    used(40)
    $ synod broadcast --wait 'reading("kitchen", 130)'
    used(30)
    $ synod query 'meter("kitchen", Shown)'
    Shown = 130.

The events of one meter are handled in their order, those of different meters side by side. Run the
same file on further members of the space, and they take their share of the partitions.
*/

:- use_module(library(synod)).

:- agent(record(all)).
:- agent(partitions(4)).

:- replicated(meter/2).     % Meter, what it has last shown
:- replicated(newest/2).    % Meter, the position of its last reading
:- replicated(silent/1).    % Meter

%% partition_key(+Event, -Key).
partition_key(reading(Meter, _), Meter).
partition_key(overdue(Meter, _), Meter).

%% on(+Trigger).
on(event(Position, _, reading(Meter, Shown))) :-
    (   retract(meter(Meter, Before)) -> true
    ;   Before = 0
    ),
    (   Shown >= Before -> true
    ;   refuse(runs_backwards(Before))
    ),
    assertz(meter(Meter, Shown)),
    retractall(silent(Meter)),
    (   retract(newest(Meter, Earlier)) -> cancel_event(overdue(Meter, Earlier))
    ;   true
    ),
    assertz(newest(Meter, Position)),
    schedule_event(after(3600), overdue(Meter, Position)),
    Used is Shown - Before,
    reply(used(Used)).
% A deadline may already be in the log when a newer reading cancels it.
on(event(_, schedule, overdue(Meter, Position))) :-
    (   newest(Meter, Position) -> assertz(silent(Meter))
    ;   true
    ).
