% The second agent of `synod bench transact`: a handler as people write it. It validates its event, catches an error (one
% payment in ten has a wrong amount), sums a few facts, rounds, and stores a formatted text.

:- use_module(library(synod)).

:- replicated(account/3).   % Account, Payments, Cents
:- replicated(fee/2).       % Kind, Share
:- replicated(receipt/2).   % Account, Text of the last payment

on(start) :- assertz(fee(bank, 0.01)), assertz(fee(card, 0.015)), assertz(fee(tax, 0.19)).
on(event(_Position, _From, pay(Account, Amount))) :-
    must_be(integer, Account),
    catch(net(Amount, Net), error(type_error(_, _), _), Net = 0),
    (   retract(account(Account, Count0, Cents0)) -> true
    ;   Count0 = 0, Cents0 = 0
    ),
    Count is Count0 + 1,
    Cents is Cents0 + Net,
    assertz(account(Account, Count, Cents)),
    format(string(Text), "payment ~d of account ~w: ~2d", [Count, Account, Net]),
    retractall(receipt(Account, _)),
    assertz(receipt(Account, Text)).

net(Amount, Net) :-
    must_be(integer, Amount),
    aggregate_all(sum(Share), fee(_, Share), Fees),
    Net is round(Amount * (1 - Fees)).

% Checks the result of so many events.
sum(Events) :-
    aggregate_all(sum(Count), account(_, Count, _), Events),
    aggregate_all(sum(Cents), account(_, _, Cents), Sum),
    Sum =:= 785 * (Events - Events // 10).
