/** Accounts in whole euros. after.pl is the next version of this program.

With `synod up` in another terminal:

    $ synod run --detach examples/accounts/before.pl --agent accounts
    agent accounts runs in space local
    $ synod broadcast 'deposit(alice, 12)'
    $ synod query 'account(alice, Euros)'
    Euros = 12.
*/

:- use_module(library(synod)).

:- agent(record(all)).
:- replicated(account/2).       % Name, Euros

on(event(_, _, deposit(Name, Euros))) :-
    ( retract(account(Name, Old)) -> true ; Old = 0 ),
    New is Old + Euros,
    assertz(account(Name, New)).
