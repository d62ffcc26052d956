% The agent of `synod bench web` that transfers money between accounts.

:- use_module(library(lists)).
:- use_module(library(synod)).

:- replicated(account/2).   % Number, Balance
:- exported(transfer(+from:integer, +to:integer, +amount:integer), [writes]).
:- exported(total(-total:integer)).

% Moves an amount from one account to another one. Fails if there is too little in the first.
transfer(From, To, Amount) :-
    retract(account(From, Balance0)),
    Balance0 >= Amount,
    retract(account(To, Other0)),
    Balance is Balance0 - Amount,
    Other is Other0 + Amount,
    assertz(account(From, Balance)),
    assertz(account(To, Other)).

% Total is what all accounts hold.
total(Total) :-
    findall(Balance, account(_, Balance), Balances),
    sum_list(Balances, Total).
