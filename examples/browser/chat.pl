% A chat room. Each page that is open runs this program, and keeps the last lines.
:- use_module(library(synod)).

% synod:ignore each tab keeps its own
:- dynamic line/3.              % Position, Who, Text
% synod:ignore each tab keeps its own
:- dynamic typing/1.            % Who

on(start) :- retractall(typing(_)), subscribe(typing).

on(event(Index-N, _, said(Who, Text))) :-
    retractall(typing(Who)),
    assertz(line(Index-N, Who, Text)),
    aggregate_all(count, line(_, _, _), Count),
    ( Count > 500 -> once(retract(line(_, _, _))) ; true ).

% Who types is told by messages, which may get lost.
on(message(typing, _, Who)) :-
    retractall(typing(Who)),
    assertz(typing(Who)),
    cancel(quiet(Who)),
    after(3, quiet(Who)).
on(timer(quiet(Who))) :- retractall(typing(Who)).
