%%%% Migrations.

%% :- migration(+Name, +From, +To).
%
% Replaces each fact Old of predicate From with the result of the rule `Name(Old, New)`. New is a fact of To, or a
% possibly empty list of them. To may be From itself, or a list of predicates. For
% `:- migration(currencies, account/2, account/3).`, write `currencies(account(A, N), account(A, eur, N)).`
%
% A [migration](../guides/migrations.md) runs once per space, atomically, before any handler. If the rule fails, throws
% or has different solutions for a fact, nothing changes and the program is refused. So is a program that has another
% rule or To for a migration that its space has applied.

declare_migration(Module, Name, From, To) :-
    must_be_bound(Name, migration/3),
    (   atom(Name) -> true
    ;   type_error(atom, Name, migration/3)
    ),
    must_be_migrated(From),
    findall(PI, ( item(To, migration/3, PI), must_be_migrated(PI) ), PIs),
    host_do(migration(migration(Module, Name, From, PIs))).

must_be_migrated(PI) :-
    (   PI = Name/Arity, atom(Name), integer(Arity), Arity >= 0, Arity =< 255 -> true
    ;   type_error(predicate_indicator, PI, migration/3)
    ).

% The node calls this for each batch. As arguments, the facts would all be sent back with the answer. They are wrapped, since a
% list of one-letter atoms is text.
migrate_batch(Module, Name) :-
    host(about(old_facts), Facts),
    findall(
        Solutions,
        ( member(f(Old), Facts), Goal =.. [Name, Old, New], findall(f(New), Module:Goal, Solutions) ),
        All
    ),
    host(about(new_facts(All)), _).
