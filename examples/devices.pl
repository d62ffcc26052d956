/** Devices: millions of readings, with windows, a top ten, alarms for silence, and expiry.

    $ synod run examples/devices.pl

Report from a second terminal. A reading is a device, a time in seconds since 1970, and a value:

    $ synod broadcast 'reading(pump, 4102444800, 20)'
    $ synod broadcast 'reading(pump, 4102444860, 23)'
    $ synod broadcast 'reading(fan, 4102444830, 41.5)'
    $ synod query 'mean(pump, 4102444800, 4102448400, Mean)'
    Mean = 21.5.
    $ synod query 'top_ten(Top)'
    Top = [fan-41.5,pump-23].
    $ synod query 'count_facts(reading(pump, _, _), N)'
    N = 2.

docs/guides/facts.md explains ordered keys.
*/

:- use_module(library(lists)).
:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(reading/3+ordered(2)).    % Device, Time, Value
:- replicated(latest/3+ordered(3)).     % Device, Time, Value: its newest reading
:- replicated(heard/2+ordered(2)).      % Device, when it last reported; none while it is silent

on(start) :-
    schedule_event(every(10), inspect).

on(event(_, _, reading(Device, Time, Value))) :-
    (   ground(Device), number(Time), number(Value) -> true
    ;   refuse(malformed)
    ),
    assertz(reading(Device, Time, Value)),
    (   latest(Device, Newest, _), Newest > Time -> true
    ;   retractall(latest(Device, _, _)),
        assertz(latest(Device, Time, Value))
    ),
    event_time(Now),
    retractall(heard(Device, _)),
    assertz(heard(Device, Now)).

on(event(_, _, inspect)) :-
    event_time(Now),
    forall(ascending(Last, heard(Device, Last), [Last =< Now - 5*60]),
           ( retractall(heard(Device, _)), broadcast(silent(Device)) )),
    % After a long pause, the next inspections take the rest.
    retract_range(Time, reading(_, Time, _), [Time < Now - 7*24*3600, limit(500000)]).

mean(Device, From, To, Mean) :-
    findall(Value, ascending(Time, reading(Device, Time, Value), [From =< Time, Time < To]), Values),
    length(Values, Count),
    Count > 0,
    sum_list(Values, Sum),
    Mean is Sum / float(Count).

last_ten(Device, Readings) :-
    findall(Time-Value, descending(Time, reading(Device, Time, Value), [limit(10)]), Readings).

top_ten(Top) :-
    findall(Device-Value, descending(Value, latest(Device, _, Value), [limit(10)]), Top).

silent(Device) :-
    latest(Device, _, _),
    \+ heard(Device, _).
