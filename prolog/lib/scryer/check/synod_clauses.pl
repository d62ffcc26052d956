/** The clauses that the host can run without the machine.

The check pass sends the program's clauses to the host, which compiles them (`engine/evaluator`). It is told to do so only
if each of them means in the machine what it says: no expansions, no tables, no predicates with arguments that the machine
qualifies, and no library that changes what is built in.
*/

:- module(synod_clauses, [end_clauses/0, send_clause/2]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_operators)).

:- dynamic(lost/1).             % Kind: the host lacks clauses of such files

%% send_clause(+Term, +Kind) is det.
%
% Kind is program for the program's own file. The clauses of others are only for invariants.
% The host wants no more clauses than it can keep.
send_clause(Term, Kind) :-
    (   nonvar(Term),
        \+ Term = (:- _),
        \+ Term = (?- _),
        \+ lost(Kind) ->
        catch(synod_host:host_do(clause(Kind, Term), Word), _, Word = lost),
        (   Word == k -> true
        ;   assertz(lost(Kind))
        )
    ;   true
    ).

%% end_clauses is det.
%
% To be called when the program has been loaded.
end_clauses :-
    (   lost(program) -> true
    ;   synod_calls:expanded(_, _) -> true
    ;   '$module_exists'(swi) -> true
    ;   \+ synod_imports:imported(_, library(synod), all) -> true
    ;   synod_program:directive(_, _, _, Directive), changes_meaning(Directive) -> true
    ;   has_libraries(Has),
        has_standard_operators(Standard),
        findall(Name/Arity, is_opaque(Name, Arity), PIs),
        host_do(clauses(Has, Standard, PIs))
    ).

% Its clauses change, or the host has none and would take it for the library's.
is_opaque(Name, Arity) :-
    synod_program:is_dynamic(Name, Arity).
is_opaque(Name, Arity) :-
    synod_program:program_module(Module),
    once(synod_program:checked(Program)),
    synod_program:own(Name, Arity, Module),
    \+ synod_program:seen(Program, Name/Arity).

changes_meaning(Directive) :-
    var(Directive).
changes_meaning(table(_)).
changes_meaning(meta_predicate(_)).
changes_meaning(multifile(_)).
changes_meaning(attribute(_)).
changes_meaning(set_prolog_flag(Flag, _)) :-
    Flag \== double_quotes.

% Whether the names of library predicates mean these. A file may export others.
has_libraries(Has) :-
    (   synod_imports:no_imports -> Has = false
    ;   synod_imports:imported(_, What, _), \+ What = library(_) -> Has = false
    ;   Has = true
    ).

% Whether the host can read goals, too.
has_standard_operators(Standard) :-
    synod_program:program_ends(Before, End),
    (   new_operators(End, Before, New), member(Op, New), Op \== op(650, xfy, ::) -> Standard = false
    ;   Standard = true
    ).

% The host takes the rules that an invariant needs from the clauses that it was sent.
send_invariant(Name, Goal) :-
    unclear(Opaque, Foreign),
    host(invariant(Name, Goal, Opaque, Foreign), Why),
    (   Why == [] -> true
    ;   throw(invariant(Why))
    ).

send_key_rule :-
    unclear(Opaque, Foreign),
    host_do(key_rule(Opaque, Foreign)).

unclear(Opaque, Foreign) :-
    prolog_load_context(source, File),
    findall(PI, opaque(PI), Opaque),
    findall(PI, ( synod_program:seen(Other, PI), Other \== File ), Foreign).

opaque(PI) :-
    member(Directive, [dynamic(PIs), multifile(PIs), table(PIs), use_module(remote(_), PIs)]),
    synod_program:directive(_, _, _, Directive),
    synod_program:pi_of(PIs, PI).
opaque(PI) :-
    synod_program:seen(File, PI),
    once(( lost(_) ; synod_calls:expanded(_, _) ; synod_program:checked(Other), Other \== File, synod_program:seen(Other, PI) )).
