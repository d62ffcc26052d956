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
:- replicated(silent/1).    % Meter

%% partition_key(+Event, -Key).
partition_key(reading(Meter, _), Meter).
partition_key(overdue(Meter), Meter).

%% on(+Trigger).
on(event(_, _, reading(Meter, Shown))) :-
    (   retract(meter(Meter, Before)) -> true
    ;   Before = 0
    ),
    (   Shown >= Before -> true
    ;   refuse(runs_backwards(Before))
    ),
    assertz(meter(Meter, Shown)),
    retractall(silent(Meter)),
    schedule_event(after(3600), overdue(Meter)),
    Used is Shown - Before,
    reply(used(Used)).
on(event(_, schedule, overdue(Meter))) :-
    assertz(silent(Meter)).
