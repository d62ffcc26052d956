/** The tests of devices.pl.

    $ synod test examples/devices.pl
*/

test(a_late_reading_is_sorted_in) :-
    event(reading(pump, 20, 1)),
    event(reading(pump, 10.5, 9)),
    event(reading(fan, 15, 2.5)),
    expect(last_ten(pump, [20-1, 10.5-9])),
    expect(top_ten([fan-2.5, pump-1])),
    expect(mean(pump, 10, 20, 9.0)).

test(a_device_is_silent_after_five_minutes) :-
    event(reading(pump, 0, 1)),
    elapse(200),
    event(reading(fan, 0, 1)),
    elapse(101),
    event(inspect),
    expect(effect(broadcast(silent(pump)))),
    expect(findall(Device, silent(Device), [pump])).

test(readings_expire_after_a_week) :-
    event_time(Now),
    Old is Now - 8*24*3600,
    event(reading(pump, Old, 1)),
    event(reading(pump, Now, 2)),
    event(inspect),
    expect(last_ten(pump, [Now-2])).

test(the_newest_reading_counts_in_every_order) :-
    explore([event(reading(pump, 10, 9)), event(reading(pump, 20, 1)), event(reading(fan, 15, 5))], [
        always(\+ silent(_)),
        finally(top_ten([fan-5, pump-1])),
        finally(last_ten(pump, [20-1, 10-9]))
    ]).
