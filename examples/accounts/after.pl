/** Accounts in cents of any currency: a program that takes over the facts of its earlier version.

After the commands in before.pl:

    $ synod agent stop accounts
    $ synod run --detach examples/accounts/after.pl --agent accounts
    agent accounts runs in space local
    $ synod query 'account(alice, Currency, Cents)'
    Currency = eur, Cents = 1200.

To keep the agent running, save this text over its file, and `synod agent reload accounts`.
*/

:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(account/3).       % Name, Currency, Cents

% Applied once in a space, before this program handles its first event.
:- migration(currencies, account/2, account/3).

currencies(account(Name, Euros), account(Name, eur, Cents)) :-
    Cents is Euros * 100.

on(event(_, _, deposit(Name, Currency, Cents))) :-
    deposit(Name, Currency, Cents).
% Events are not migrated, and some in the old form may be waiting.
on(event(_, _, deposit(Name, Euros))) :-
    Cents is Euros * 100,
    deposit(Name, eur, Cents).

deposit(Name, Currency, Cents) :-
    ( retract(account(Name, Currency, Old)) -> true ; Old = 0 ),
    New is Old + Cents,
    assertz(account(Name, Currency, New)).
