/** Imports of all exports of another agent. They leave out what the program defines, so those of a file get their clauses
at its end.
*/

:- module(synod_remote, [import_later/2, import_now/2, imported_clauses/1]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod), []).
:- use_module(library(synod_facts), [is_replicated/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_problems)).
:- use_module(library(synod_program)).

:- dynamic(wanted/5).           % File, Module, Stub, Agent, Place

%% import_later(+Agent, +Module) is det.
%
% For a directive.
import_later(Agent, Module) :-
    prolog_load_context(source, File),
    place(Place),
    catch(stubs(Agent, Stubs), error(existence_error(exports, _), synod(Why)), ( problem(error, Place, '~s'-[Why]), Stubs = [] )),
    forall(( member(Stub, Stubs), \+ wanted(File, Module, Stub, Agent, _) ), assertz(wanted(File, Module, Stub, Agent, Place))).

%% import_now(+Agent, +Module) is det.
%
% For a goal, which must not change what the program's rules mean.
import_now(Agent, Module) :-
    stubs(Agent, Stubs),
    forall(
        ( member(Stub, Stubs), Stub = stub(Name, Arity, _), \+ current_predicate(Module:Name/Arity) ),
        ( synod:stub_clause(Agent, Stub, Clause), assertz(Module:Clause) )
    ).

% No other agent runs in a test, whose file defines what stands in for the exports.
stubs(Agent, Stubs) :-
    (   current_predicate(synod_test:tested/2), host(self, test) -> Stubs = []
    ;   host(remote_imports(Agent), Stubs)
    ).

%% imported_clauses(-Clauses) is semidet.
%
% What the end of the file that is being loaded expands to. Fails if the file has no such import.
imported_clauses(Clauses) :-
    prolog_load_context(source, File),
    \+ \+ wanted(File, _, _, _, _),
    findall(Clause, imported_clause(File, Clause), Clauses, [end_of_file]),
    retractall(wanted(File, _, _, _, _)).

imported_clause(File, Clause) :-
    wanted(File, Module, Stub, Agent, Place),
    \+ is_taken(Module, Stub),
    once(wanted(File, Module, Stub, First, _)),
    (   First == Agent -> synod:stub_clause(Agent, Stub, Clause)
    ;   Stub = stub(Name, Arity, _),
        problem(warning, Place, '~q is imported from ~q, and not from ~q: choose with an import list'-[Name/Arity, First, Agent]),
        fail
    ).

is_taken(_, stub(Name, Arity, _)) :-
    is_replicated(Name, Arity).
is_taken(Module, stub(Name, Arity, _)) :-
    functor(Head, Name, Arity),
    current_predicate(Module:Name/Arity),
    (   predicate_property(Module:Head, iso)
    ;   predicate_property(Module:Head, implementation_module(Home)), is_own_module(Home)
    ).
