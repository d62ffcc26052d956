% A teller of the bank. Each tab runs this program as an agent of the space, and keeps the last things that were asked for.
:- use_module(library(synod)).

:- replicated(account/2).       % Name, Balance: written by bank.pl on the nodes
% synod:ignore each tab keeps its own
:- dynamic asked/3.             % Position, By, Text

on(event(Position, By, open(Name))) :- note(Position, By, "an account for ~w", [Name]).
on(event(Position, By, deposit(Name, Amount))) :- note(Position, By, "~w for ~w", [Amount, Name]).

note(Position, By, Format, Arguments) :-
    format(string(Text), Format, Arguments),
    asserta(asked(Position, By, Text)),
    findall(Old, asked(Old, _, _), All),
    forall(( nth1(N, All, Old), N > 8 ), retract(asked(Old, _, _))).

% Opens the account, unless there is one, and pays into it.
deposit(Name, Digits) :-
    number_string(Amount, Digits),
    ( account(Name, _) -> true ; broadcast(open(Name)) ),
    broadcast(deposit(Name, Amount)).
