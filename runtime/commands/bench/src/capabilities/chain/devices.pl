% Tracks devices by their reports, such as "d17 state=on degrees=64 report=9001", for `synod bench chain`.

:- use_module(library(synod)).
:- use_module(library(dcgs)).
:- use_module(library(lists)).

:- agent(record(all)).
:- replicated([
    device/4,       % its name, its state, when it was last seen, and how many reports it has sent
    change/4,       % a device, its old and its new state, and the time
    alarm/3         % a device that is too hot, since when, and its highest temperature since then
]).

% An alarm ends well below the temperature at which it begins, so that it does not flap.
too_hot(Degrees) :- Degrees >= 80.
cooled(Degrees) :- Degrees =< 70.

on(datagram(bytes(Text), Details)) :-
    phrase(report(Name, State, Degrees, Number), Text),
    event_time(Now),
    see(Name, State, Now),
    check(Name, Degrees, Now),
    memberchk(from(Sender), Details),
    append("ok ", Number, Answer),
    datagram_send(Sender, bytes(Answer)).

report(Name, State, Degrees, Number) -->
    word(N), " state=", word(S), " degrees=", word(D), " report=", word(Number),
    { atom_chars(Name, N), atom_chars(State, S), number_chars(Degrees, D) }.

word([Char|Chars]) --> [Char], { Char \== ' ' }, !, word(Chars).
word([]) --> [].

see(Name, State, Now) :-
    (   retract(device(Name, Old, _, Before)) -> true
    ;   Old = unknown, Before = 0
    ),
    Reports is Before + 1,
    assertz(device(Name, State, Now, Reports)),
    (   Old == State -> true
    ;   assertz(change(Name, Old, State, Now))
    ).

check(Name, Degrees, Now) :-
    (   alarm(Name, Since, Peak)
    ->  (   cooled(Degrees) -> retractall(alarm(Name, _, _)), broadcast(cooled(Name, Since, Peak))
        ;   Degrees > Peak -> retractall(alarm(Name, _, _)), assertz(alarm(Name, Since, Degrees))
        ;   true
        )
    ;   too_hot(Degrees) -> assertz(alarm(Name, Now, Degrees)), broadcast(too_hot(Name, Degrees))
    ;   true
    ).
