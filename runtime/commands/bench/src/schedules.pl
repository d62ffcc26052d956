% The agent of `synod bench schedules`.

:- use_module(library(between)).
:- use_module(library(synod)).

:- replicated(fired/1).

on(event(_, _, fill(From, To))) :-
    (   between(From, To, N), Seconds is 86400 + N, schedule_event(after(Seconds), later(N)), false
    ;   true
    ).
on(event(_, _, probe(Time))) :- schedule_event(at(Time), due(Time)).
on(event(_, schedule, due(Time))) :- assertz(fired(Time)).
