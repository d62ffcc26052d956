/** Numbers: devices ask for a number in a binary protocol, and each gets one that no other device has.

    $ synod run examples/numbers.pl --multicast 239.0.0.7:4007

Ask from a second terminal:

    $ printf '\001pump' | socat -t 1 - UDP-DATAGRAM:239.0.0.7:4007 | od -An -tu1

A request is the byte 1 and the device's name. The answer is the byte 2 and the number in two bytes. The group is told of a
new device by the byte 3, the number and the name. Nothing is sent before the number is safely stored.

To serve the devices of several sites, leave out --multicast, and let a tunnel order the group into the agent's space:
see docs/guides/tunnels.md.
*/

:- use_module(library(lists)).
:- use_module(library(swi)).
:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(device/2).    % Name, Number

on(datagram(bytes(Bytes), Details)) :-
    memberchk(group(Group), Details),
    memberchk(from(From), Details),
    (   string_codes(Bytes, [1|Name]) ->
        number_of(Name, Group, Number),
        send_number(From, 2, Number, [])
    ;   true
    ).

number_of(Name, _, Number) :-
    device(Name, Number),
    !.
number_of(Name, Group, Number) :-
    count_facts(device(_, _), Known),
    Number is Known + 1,
    assertz(device(Name, Number)),
    send_number(Group, 3, Number, Name).

send_number(To, Kind, Number, Rest) :-
    High is Number >> 8,
    Low is Number /\ 255,
    datagram_send(To, bytes([Kind, High, Low|Rest])).
