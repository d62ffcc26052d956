/** The tests of trip.pl. They need no node and no agency.

    $ synod test examples/trip.pl
*/

requested :-
    given(agency("https://agency.example", 3600)),
    request(1).

asks(Action, What, http(_, [method(post), path([Action, What, 1])])).

granted(Action, What) :-
    asks(Action, What, Work),
    result(trip(1), Work, ok(response(200, [], "12A"))).

booked :-
    requested,
    granted(book, flight), granted(book, car), granted(book, hotel).

has_one_verdict :-
    findall(Event, effect(broadcast(Event)), Events),
    ( approved(1, _) -> Events = [booked(1, _)] ; Events = [not_booked(1)] ).

test(an_approved_trip_is_booked) :-
    booked,
    expect(pending(signal(trip(1), approved(_)))),
    approve(1, ada),
    expect(approved(1, ada)),
    expect(effect(broadcast(booked(1, "12A")))),
    expect(\+ pending(_)).

test(a_trip_without_a_car_is_undone_in_reverse) :-
    requested,
    granted(book, flight), granted(book, hotel),
    result(trip(1), error(response(409, [], "sold out"))),
    granted(cancel, hotel), granted(cancel, flight),
    expect(workflow_status(trip(1), error(response(409, _, _)))).

test(the_manager_is_reminded_once) :-
    booked,
    expect(pending(time(trip(1), 3600))),
    elapse(3600),
    granted(remind, manager),
    elapse(3600),
    granted(cancel, hotel), granted(cancel, car), granted(cancel, flight),
    expect(workflow_status(trip(1), error(not_approved))).

test(a_booking_under_way_is_undone_after_a_withdrawal) :-
    requested,
    withdraw(1),
    granted(book, flight), granted(cancel, flight),
    expect(effect(broadcast(not_booked(1)))).

test(each_order_ends_with_one_verdict) :-
    requested,
    asks(book, _, Booking),
    explore([approve(1, ada), withdraw(1)], [
        result(trip(1), ok(response(200, [], "12A"))),
        result(trip(1), Booking, error(response(409, [], "sold out"))),
        finally(has_one_verdict)
    ]).
