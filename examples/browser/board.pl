% A board of tasks. Each page that is open runs this program, and all see the same board, as they handle the same events
% in the same order.
:- use_module(library(synod)).

% synod:ignore each tab keeps its own
:- dynamic task/4.              % Id, Column, Who, Text

column(1, "To do").
column(2, "Doing").
column(3, "Done").

on(event(Index-N, _, add(Who, Text))) :-
    format(string(Id), "~d-~d", [Index, N]),
    assertz(task(Id, 1, Who, Text)).
on(event(_, _, move(Id, To))) :-
    column(To, _),
    (   retract(task(Id, _, Who, Text)) -> assertz(task(Id, To, Who, Text))
    ;   true                    % somebody has removed it meanwhile
    ).
on(event(_, _, remove(Id))) :- retractall(task(Id, _, _, _)).
