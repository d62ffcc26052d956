% The agent of `synod bench rpc`: wallets, with typed calls as people write them.

:- use_module(library(assoc)).
:- use_module(library(dif)).
:- use_module(library(synod)).

:- replicated(wallet/2).    % Id, Cents
:- replicated(receipt/2).   % Id, Text of the last payment
:- exported(add(+id:integer, +cents:integer, -total:integer), [writes]).
:- exported(pay(+id:integer, +cents:integer, -note:atom), [writes]).
:- exported(convert(+id:integer, +cents:integer, -note:atom), [writes]).
:- exported(settle(+id:integer, +cents:integer, -note:atom), [writes]).
:- exported(balance(+id:integer, -total:integer)).

% The best case.
add(Id, Cents, Total) :-
    (   retract(wallet(Id, Old)) -> true
    ;   Old = 0
    ),
    Total is Old + Cents,
    assertz(wallet(Id, Total)).

% The ordinary call catches errors, rounds, and stores a text.
pay(Id, Cents, Note) :-
    catch(Fee is round(Cents * 0.029), _, refuse(amount)),
    Net is Cents - Fee,
    add(Id, Net, Total),
    number_codes(Total, Codes),
    atom_codes(Digits, Codes),
    atom_concat('balance ', Digits, Note),
    retractall(receipt(Id, _)),
    assertz(receipt(Id, Note)).

% The same with one of Scryer's libraries.
convert(Id, Amount, Note) :-
    list_to_assoc([cent-1, euro-100], Units),
    get_assoc(cent, Units, Factor),
    Cents is Amount * Factor,
    pay(Id, Cents, Note).

% The same with a constraint, which is woken twice.
settle(Id, Cents, Note) :-
    dif(Method, cash),
    once(method(Method)),
    pay(Id, Cents, Note).

method(cash).
method(card).

balance(Id, Total) :-
    (   wallet(Id, Cents) -> Total = Cents
    ;   Total = 0
    ).
