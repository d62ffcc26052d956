/** The tests of numbers.pl.

    $ synod test examples/numbers.pl
*/

asks(Port, Bytes) :-
    trigger(datagram(bytes(Bytes), [group(ip(239,0,0,7):4007), from(ip(192,168,1,10):Port)])).

request(Port, Bytes, trigger(datagram(bytes(Bytes), [group(ip(239,0,0,7):4007), from(ip(192,168,1,10):Port)]))).

told(Port, Answer) :-
    effect(datagram_send(_:Port, bytes(Answer))).

test(a_device_keeps_its_number) :-
    asks(5001, "\x1\pump"),
    asks(5002, "\x1\fan"),
    asks(5003, "\x1\pump"),
    expect(effect(datagram_send(_:5002, bytes("\x2\\x0\\x2\")))),
    expect(effect(datagram_send(_:5003, bytes("\x2\\x0\\x1\")))).

test(the_group_is_told_once) :-
    asks(5001, "\x1\pump"),
    asks(5001, "\x1\pump"),
    expect(findall(Bytes, effect(datagram_send(ip(239,0,0,7):4007, bytes(Bytes))), ["\x3\\x0\\x1\pump"])).

test(no_two_devices_share_a_number_in_any_order) :-
    request(5001, "\x1\pump", Pump), request(5002, "\x1\fan", Fan), request(5003, "\x1\pump", PumpAgain),
    explore([Pump, Fan, PumpAgain], [
        finally(( told(5001, Number), told(5003, Number), told(5002, Other), Other \== Number ))
    ]).
