/** The writes in the text of a goal.

The program declares which predicates are facts of the space. If a goal writes to a predicate that the program does not
know, it would change clauses that are lost with the engine, and look as if it had changed facts.
*/

:- module(synod_writes, [writes_known/3]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

%% writes_known(+Kind, +Goal, +Module) is semidet.
%
% False if Goal's text writes to a predicate that the program in Module does not know. This is then reported to the
% host. In a transaction it applies to all predicates. A query may write native clauses, so there it applies only to
% names of replicated predicates.
writes_known(Kind, Goal, Module) :-
    (   written(Goal, Module, Where, Name, Arity),
        \+ is_known(Where, Name, Arity),
        ( Kind == transact ; synod_program:replicated_pi(Name, _) ) ->
        findall(N/A, synod_program:replicated_pi(N, A), PIs),
        host_do(names(PIs)),
        host_do(problem(error, '', 0, 0, no_fact(Name, Arity))),
        fail
    ;   true
    ).

is_known(Module, Name, Arity) :-
    (   synod_program:replicated_pi(Name, Arity) -> true
    ;   synod_calls:known(Name, Arity) -> true
    ;   '$built_in_property'(Name, Arity) -> true
    ;   synod_program:defines(Module, Name, Arity),
        \+ synod_own:is_lent(Module, Name, Arity)
    ).

% Each predicate to which the text of a goal writes.
written(Goal, Module, Where, Name, Arity) :-
    callable(Goal),
    (   Goal = Module1:Goal1 ->
        atom(Module1),
        written(Goal1, Module1, Where, Name, Arity)
    ;   clause_of(Goal, Clause) -> head(Clause, Module, Where, Name, Arity)
    ;   called(Goal, Goal1),
        written(Goal1, Module, Where, Name, Arity)
    ).

clause_of(assertz(Clause), Clause).
clause_of(asserta(Clause), Clause).
clause_of(retract(Clause), Clause).
clause_of(retractall(Head), Head).

head(Clause, Module, Where, Name, Arity) :-
    callable(Clause),
    (   Clause = Module1:Clause1 ->
        atom(Module1),
        head(Clause1, Module1, Where, Name, Arity)
    ;   Clause = (Head :- _) -> head(Head, Module, Where, Name, Arity)
    ;   Where = Module,
        functor(Clause, Name, Arity)
    ).

% The goals in the arguments of a goal.
called(_^Goal, Goal).
called(call(Goal), Goal).
called(Goal, Argument) :-
    functor(Goal, Name, Arity),
    synod_calls:meta(Name, Arity, Spec),
    Spec =.. [_|Kinds],
    Goal =.. [_|Arguments],
    argument(Kinds, Arguments, Argument).

argument([Kind|Kinds], [Argument0|Arguments], Argument) :-
    (   member(Kind0, [0, (^)]), Kind0 == Kind, Argument = Argument0
    ;   argument(Kinds, Arguments, Argument)
    ).
