/** The clauses that the host can run without the machine.

The check pass sends the program's clauses to the host, which compiles them for its evaluator. It is told to do so only
if each of them means in the machine what it says: no expansions, and no predicates with arguments that the machine
qualifies.
*/

:- module(synod_clauses, [end_clauses/0, note_later/3, send_clause/3]).

:- use_module(library(iso_ext), [bb_get/2]).
:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_operators)).

:- dynamic(lost/1).             % Kind: the host lacks clauses of such files

%% send_clause(+Term, +Kind, +File) is det.
%
% Kind is program for the program's own file, and used for others. The host wants no more clauses than it can keep.
send_clause(Term, Kind, File) :-
    (   nonvar(Term),
        \+ Term = (:- _),
        \+ Term = (?- _),
        \+ lost(Kind) ->
        catch(synod_host:host_do(clause(Kind, File, Term), Word), _, Word = lost),
        (   Word == k -> true
        ;   assertz(lost(Kind))
        )
    ;   true
    ).

%% end_clauses is det.
%
% To be called when the program has been loaded.
end_clauses :-
    send_tables,
    (   obstacle(Why) -> host_do(no_clauses(Why))
    ;   send_stubs,
        findall(Trait, has_trait(Trait), Traits),
        findall(Name/Arity, is_opaque(Name, Arity), PIs),
        findall(Description, ( synod_program:checked(File), file_description(File, Description) ), Files),
        send_libraries,
        host_do(clauses(Traits, PIs, Files))
    ).

% The host asks for the texts of those of the machine's libraries that the evaluator runs.
send_libraries :-
    host(lacking_library, Library),
    (   Library == [] -> true
    ;   '$load_library_as_stream'(Library, Stream, _),
        charsio:get_n_chars(Stream, 1000000, Chars),
        close(Stream),
        % An atom is written faster than a list.
        atom_chars(Text, Chars),
        host_do(library_text(Library, Text)),
        send_libraries
    ).

%% note_later(+Module, +Name, +Arity) is det.
%
% To be called when a file that the check pass has not read gives a module a predicate. The evaluator would go on with what it
% has under that name.
note_later(Module, Name, Arity) :-
    (   ( Module == user ; synod_calls:module_of(_, Module) ),
        \+ synod_program:is_dynamic(Name, Arity),
        ( synod_program:seen(_, Name/Arity) ; host(imports([Name/Arity], [swi]), [_|_]) ) ->
        host_do(clauses_outdated('a predicate that was loaded anew'))
    ;   true
    ).

% The host finds out from the clauses which tables it can keep, and which of these the evaluator can fill.
send_tables :-
    findall(Name/Arity, synod_program:is_tabled(Name, Arity, _), Tabled),
    (   Tabled \== [], \+ lost(_), \+ synod_calls:expanded(_, _) ->
        synod_program:program_module(Module),
        findall(Name/Arity, ( synod_program:is_tabled(Name, Arity, Module), \+ synod_program:tabled_late(Name/Arity) ), Own),
        findall(PI, has_other_clauses(PI), Opaque),
        host_do(tabled(Module, Tabled, Own, Opaque)),
        assertz(synod_program:keeps_tables)
    ;   true
    ).

has_other_clauses(Name/Arity) :-
    (   member(Directive, [dynamic(PIs), multifile(PIs), use_module(remote(_), PIs)]),
        synod_program:directive(_, _, _, Directive),
        declared_pi(PIs, Name/Arity)
    ;   synod_changes:changes(Name, Arity)
    ;   synod_program:own(Name, Arity, _), \+ synod_program:seen(_, Name/Arity)
    ),
    \+ synod_program:replicated_pi(Name, Arity).

% As pi_of/2, also for nonterminals and with modules. `m:p/1` is (m:p)/1.
declared_pi(PIs, PI) :-
    nonvar(PIs),
    (   ( PIs = [A|B] ; PIs = (A, B) ) -> ( declared_pi(A, PI) ; declared_pi(B, PI) )
    ;   PIs = _:A -> declared_pi(A, PI)
    ;   PIs = Name//Shorter, integer(Shorter) -> Arity is Shorter+2, declared_pi(Name/Arity, PI)
    ;   PIs = Qualified/Arity, nonvar(Qualified), Qualified = _:Name -> declared_pi(Name/Arity, PI)
    ;   PIs = _/_, PI = PIs
    ).

% Why the machine runs the whole program. The agent's status shows it.
obstacle('the size of the program') :- lost(_).
% It puts clauses of its own before those of the program under test.
obstacle('library(synod_test)') :- uses_files, synod_imports:imported(_, library(synod_test), _).
% The machine does not load such a file.
obstacle('an empty import list') :- synod_own:used(_, What, PIs, _), PIs == [], is_file(What).
obstacle('term or goal expansion') :- synod_calls:expanded(_, _).
obstacle('library(swi) with modules') :- '$module_exists'(swi), \+ has_trait(swi_library).
obstacle('library(swi) with modules') :- ( synod_terms:has_swi ; '$predicate_defined'(user, '$swi', 0) ), \+ has_trait(swi).
obstacle('no import of all of library(synod)') :- \+ synod_imports:imported(_, library(synod), all).
obstacle(Why) :-
    synod_program:directive(_, _, _, Directive),
    changes_meaning(Directive),
    (   var(Directive) -> Why = 'a directive'
    ;   functor(Directive, Name, _), atom_concat(':- ', Name, Why)
    ).

% The clauses that the loader has made for the predicates of other agents.
send_stubs :-
    (   once(synod_program:checked(Program)),
        synod_program:stub(Name, Arity, Agent, Remote, File-_),
        functor(Head, Name, Arity),
        Head =.. [_|Arguments],
        Goal =.. [Remote|Arguments],
        ( File == Program -> Kind = program ; Kind = used ),
        send_clause((Head :- '::'(Agent, Goal)), Kind, File),
        fail
    ;   true
    ).

% Facts are the replicated predicates that its module has declared.
file_description(File, file(File, Module, Facts, HasSynod)) :-
    synod_own:file_module(File, Module),
    findall(Name/Arity, synod_program:imported(Name, Arity, Module), Facts),
    ( synod_program:prepared(Module) -> HasSynod = true ; HasSynod = false ).

%% send_import(+Module, +From, +Exports, +Wanted) is det.
%
% Tells the host which names the machine is giving a module, while the program is loaded. From is library(Name) or module(Name, File).
send_import(Module, From, Exports, Wanted) :-
    (   synod_program:program_module(_) -> true
    ;   host_do(imported(Module, From, Exports, Wanted))
    ).

uses_files :-
    synod_imports:imported(_, What, _),
    is_file(What),
    !.

% Only of a file can the check pass fail to know what an import brings. That from an agent is a list of stubs.
is_file(What) :-
    What \= library(_),
    What \= remote(_).

% Its clauses change, or the host has none and would take it for the library's.
is_opaque(Name, Arity) :-
    synod_program:is_dynamic(Name, Arity).
is_opaque(Name, Arity) :-
    ( synod_program:own(Name, Arity, _) ; synod_calls:known(Name, Arity) ),
    \+ synod_program:seen(_, Name/Arity),
    \+ synod_program:stub(Name, Arity, _, _, _),
    \+ synod_program:replicated_pi(Name, Arity).
% The host knows which of these it can call.
is_opaque(Name, Arity) :-
    synod_program:is_tabled(Name, Arity, _).

changes_meaning(Directive) :-
    var(Directive).
changes_meaning(meta_predicate(_)).
changes_meaning(multifile(_)).
changes_meaning(attribute(_)).
% The check pass has read all quoted text as characters.
changes_meaning(set_prolog_flag(Flag, Value)) :-
    Flag-Value \== double_quotes-chars.

% The names of library predicates mean these. A file that the check pass has not found may export others.
has_trait(libraries) :-
    \+ synod_imports:no_imports,
    \+ ( synod_own:used(_, What, _, Used), var(Used), is_file(What) ).
% The evaluator can run the predicates of library(swi).
has_trait(swi_library) :-
    '$module_exists'(swi),
    synod_program:program_module(user),
    \+ uses_files,
    has_trait(libraries).
% Its expansions apply to all clauses, and to all goals that are built at run time.
has_trait(swi) :-
    synod_terms:has_swi,
    '$predicate_defined'(user, '$swi', 0),
    has_trait(swi_library).
has_trait(char_lists) :-
    has_trait(swi),
    % Its name before a colon here would make the machine believe that the module is there.
    Module = swi,
    ( \+ bb_get(swi_lists, []) -> true ; \+ \+ call(Module:clause_list(_, _, _)) ).
% The host can read goals, too.
has_trait(standard_operators) :-
    \+ ( new_operator(Op), Op \== op(650, xfy, ::) ).
% It can write terms.
has_trait(fixed_operators) :-
    \+ is_called(op/3),
    \+ ( new_operator(op(_, _, Name)), member(Name, [(-), (=), (:), (/), (+), (*)]) ).
has_trait(fixed_output) :-
    \+ ( member(PI, [close/1, close/2, set_output/1, tell/1]), is_called(PI) ).

new_operator(Op) :-
    synod_program:program_ends(Before, End),
    new_operators(End, Before, New),
    member(Op, New).

is_called(Name/Arity) :-
    synod_calls:called(_, _, _, _, Name, Arity, _).

% The host takes the rules that an invariant needs from the clauses that it was sent.
send_invariant(Name, Goal) :-
    unclear(Opaque, Foreign),
    without_swi(Plain),
    host(invariant(Name, Goal, Opaque, Foreign, Plain), Why),
    (   Why == [] -> true
    ;   throw(invariant(Why))
    ).

send_key_rule :-
    unclear(Opaque, Foreign),
    without_swi(Plain),
    host_do(key_rule(Opaque, Foreign, Plain)).

% Plain is `all` without library(swi). With it, the whole program has its order of terms, but only the files that import it have
% its arithmetic. Plain then has the predicates of the other files, and invariant/2 if the file that is being loaded is one.
without_swi(Plain) :-
    (   synod_terms:has_swi ->
        findall(PI, (
            ( synod_program:seen(File, PI) ; prolog_load_context(source, File), PI = invariant/2 ),
            \+ synod_imports:has_swi(File)
        ), Plain)
    ;   Plain = all
    ).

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
