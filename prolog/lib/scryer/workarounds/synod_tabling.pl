/** `:- table`, in the place of library(tabling).

Scryer's library takes a table for complete that is not, where a tabled predicate negates or collects another one, and
hides exceptions.
*/

:- module(synod_tabling, [abolish_all_tables/0, start_tabling/2, op(1150, fx, table)]).

:- use_module(library(synod_tables)).

:- meta_predicate(start_tabling(?, :)).

abolish_all_tables :-
    fresh_tables,
    synod_host:host_do(table(abolish)).

% The table is not that of a tabled predicate with this name, whose clauses are others.
start_tabling(Goal, Clauses) :-
    synod_tables:tabled(started(Goal), Clauses).

table_expansion(PIs, Terms) :-
    loader:load_context(Module),
    wrappers(PIs, Module, Terms, []).

% The clauses of a tabled predicate get another name, and it gets one clause that calls them.
wrappers(PIs, Module, Terms0, Terms) :-
    (   var(PIs) -> throw(error(instantiation_error, (table)/1))
    ;   PIs == [] -> Terms0 = [(:- initialization(true))|Terms]
    ;   ( PIs = (A, B) ; PIs = [A|B] ) ->
        wrappers(A, Module, Terms0, Terms1),
        wrappers(B, Module, Terms1, Terms)
    ;   ( PIs = Name/Arity0, Extra = 0 ; PIs = Name//Arity0, Extra = 2 ), atom(Name), integer(Arity0) ->
        Arity is Arity0+Extra,
        functor(Head, Name, Arity),
        renamed(Head, Clauses),
        functor(Clauses, Renamed, _),
        assertz(synod_program:is_tabled(Name, Arity, Module)),
        Terms0 = [
            (Head :- synod_tables:tabled(Module:Head, Module:Clauses)),
            (:- discontiguous(Renamed/Arity))
        |Terms]
    ;   compound(PIs), PIs \= _/_, PIs \= _//_ -> throw(table_modes)
    ;   throw(error(type_error(predicate_indicator, PIs), (table)/1))
    ).

renamed(Head, Renamed) :-
    Head =.. [Name|Arguments],
    atom_concat(Name, ' tabled', Other),
    Renamed =.. [Other|Arguments].

clause_expansion(Clause, Renamed) :-
    nonvar(Clause),
    (   Clause = (Head :- Body) ->
        \+ ( nonvar(Body), Body = Module:Goal, Module == synod_tables, functor(Goal, tabled, 2) ),
        Renamed = (Other :- Body)
    ;   Head = Clause,
        Renamed = Other
    ),
    callable(Head),
    functor(Head, Name, Arity),
    synod_program:is_tabled(Name, Arity, Of),
    loader:load_context(Loading),
    Loading == Of,
    renamed(Head, Other).

user:term_expansion((:- table(PIs)), Terms) :-
    synod:expansion(synod_tabling:table_expansion(PIs, Terms), Terms).
user:term_expansion(Clause, Renamed) :-
    synod_tabling:clause_expansion(Clause, Renamed).
