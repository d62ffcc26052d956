/** Imports that a program needs and does not state, and the loader's hooks that put them in.

A program need not say where `append/3` or `forall/2` comes from: what a file calls, and neither the program defines nor
an import brings, is imported from the library that has it. The check pass plans these imports. They are put before the
first clause of the file, so that the loader knows then which arguments are goals. `:- agent(autoload(false)).` turns
this off.

A goal gets its imports just before it is solved, and so does one that a program has as data and calls.
*/

:- module(synod_imports, [
    import_for_goal/3,      % +Goal0, +Module, -Goal
    is_tests_file/1,        % +File
    load_library/1,         % +Library
    may_be_for_swi/1,       % +File
    note_converted/1,       % +File
    note_import/3,          % +File, +What, +PIs
    note_no_imports/0,
    only_tests_have_swi/0,
    plan_imports/0
]).

:- use_module(library(lists), [append/3, member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_directives), [declaration/2]).
:- use_module(library(synod_host)).

:- dynamic(imported/3).         % File, What, PIs (or all): what a file imports
:- dynamic(brought/1).          % PI: imported by a plan
:- dynamic(takes_swi/4).        % File, From, To, Cause: library(swi) is imported by a plan, for this clause
:- dynamic(no_imports/0).       % the program imports nothing by itself
:- dynamic(planned/2).          % File, Directives: to put before its first clause
:- dynamic(plain/3).            % File, Offset, Directives: to put behind the import that ends there
:- dynamic(late/3).             % File, To, Declaration: it follows clauses of a predicate that it declares
:- dynamic(converted/1).        % File: the machine reads a converted text in its place

%%%% Plans.

%% note_import(+File, +What, +PIs) is det.
%
% Notes that a file has a directive use_module(What), or use_module(What, PIs). PIs is all for the first.
note_import(File, What, PIs) :-
    assertz(imported(File, What, PIs)).

%% note_no_imports is det.
note_no_imports :-
    assertz(no_imports).

%% plan_imports is det.
%
% To be called when all files of the program have been checked.
plan_imports :-
    (   findall(File, synod_program:checked(File), Files),
        member(File, Files),
        (   plan_plain(File)
        ;   findall(Directive, needed_directive(File, Directive), Directives),
            Directives \== [],
            assertz(planned(File, Directives))
        ),
        fail
    ;   true
    ).

%% only_tests_have_swi is semidet.
%
% A program under test has to sort as it does without the file of its tests.
only_tests_have_swi :-
    once(has_swi(_)),
    \+ ( has_swi(File), \+ is_tests_file(File) ).

%% is_tests_file(+File) is semidet.
is_tests_file(File) :-
    once(imported(_, library(synod_test), _)),
    sub_atom(File, _, _, 0, '_test.pl').

has_swi(File) :-
    imported(File, library(swi), _).
has_swi(File) :-
    takes_swi(File, _, _, _).
has_swi(File) :-
    is_for_swi(File).

% An import declares meta-predicates even if the file defines others with their names, whose arguments would then get
% modules. So these are declared anew behind the last import.
plan_plain(File) :-
    findall(Directive, plain_directive(File, Directive), Directives),
    Directives \== [],
    synod_program:directive(File, _, To, Import),
    is_import(Import),
    \+ ( synod_program:directive(File, _, Later, Other), Later > To, is_import(Other) ),
    assertz(plain(File, To, Directives)).

is_import(Directive) :-
    nonvar(Directive),
    ( Directive = use_module(_) -> true ; Directive = use_module(_, _) -> true ; Directive = ensure_loaded(_) ).

plain_directive(File, (:- meta_predicate(Spec))) :-
    ( synod_calls:module_of(File, Module) -> true ; Module = user ),
    ( synod_program:seen(File, Name/Arity) ; synod_program:own(Name, Arity, Module) ),
    '$meta_predicate_property'(user, Name, Arity, _),
    \+ synod_calls:spec(Name, Arity, _),
    findall((?), synod_calls:number_to(1, Arity, _), Kinds),
    Spec =.. [Name|Kinds].

needed_directive(File, Directive) :-
    (   \+ no_imports, import_directive(File, Directive)
    ;   \+ no_imports, import_hook(File, Directive)
    ;   missing_declaration(File, Directive)
    ;   clause_hook(File, Directive)
    ).

% In a module, the machine's clause/2 would read `user` only. library(synod) replaces it, too.
clause_hook(File, (goal_expansion(clause(Head, Body), synod_dynamic:look_from(Module, Head, Body)) :- true)) :-
    \+ imported(File, library(synod), _),
    once(synod_calls:called(_, _, File, [], clause, 2, _)),
    once(synod_calls:module_of(File, Module)).

import_directive(File, Directive) :-
    findall(PI, needed(File, PI), PIs0),
    sort(PIs0, PIs),
    findall(Library, imported(File, library(Library), all), Used),
    host(imports(PIs, Used), Imports0),
    (   \+ member(swi, Used),
        findall(From-takes_swi(File, From, To, Cause), swi_cause(File, Imports0, From, To, Cause), Causes),
        keysort(Causes, [_-First|_]) ->
        assertz(First),
        host(imports(PIs, [swi|Used]), Imports1),
        Imports = [import(swi, [])|Imports1]
    ;   Imports = Imports0
    ),
    directive(File, Used, Imports, Directive).

% A term with the name of a library's predicate may be data for good, or be asserted. So it is imported only if it is
% called: the machine expands a goal that it finds undefined.
import_hook(File, (user:goal_expansion(Goal, _) :- synod_imports:import_called(Name/Arity, Module), fail)) :-
    synod_calls:has_open_call,
    host(named_in(File), Named),
    findall(PI, needed(File, PI), Needed),
    sort(Named, PIs),
    member(Name/Arity, PIs),
    \+ member(Name/Arity, Needed),
    \+ synod_program:seen(_, Name/Arity),
    \+ synod_calls:known(Name, Arity),
    \+ synod_program:defines(user, Name, Arity),
    functor(Goal, Name, Arity),
    ( synod_calls:module_of(File, Module) -> true ; Module = user ).

% The hook also gets the goals of clauses that are being read, those of libraries too.
import_called(PI, Module) :-
    \+ catch(( prolog_load_context(stream, Stream), synod_source:position(Stream, _) ), _, fail),
    import_undefined([PI], Module).

% Its grammar rules are about codes.
is_for_swi(File) :-
    imported(File, library(dcg_basics), _).

% swi_cause(+File, +Imports, -From, -To, -Cause): a clause that has library(swi) imported, by a PI or a library(Name).
swi_cause(File, Imports, From, To, PI) :-
    member(import(swi, PIs), Imports),
    member(PI, PIs),
    once(needed(File, From, To, PI)).
% The program may have a between/3 of its own, or say which one it means.
swi_cause(File, _, From, To, PI) :-
    synod_dialect:needs_swi(File, From, To, PI),
    (   PI == between/3 -> \+ imported(File, library(between), _), once(needed(File, PI))
    ;   true
    ).
% Scryer's programs import format/2, and those of agents are Scryer's.
swi_cause(File, _, From, To, format/Arity) :-
    \+ synod_program:uses_synod,
    \+ is_for_scryer(File),
    once(needed(File, From, To, format/Arity)).
swi_cause(File, _, From, To, char_type/2) :-
    once(synod_dialect:char_test(File, From, To, swi)),
    lacks_char_type(File).
swi_cause(File, _, From, From, library(dcg/basics)) :-
    once(is_for_swi(File)),
    (   synod_program:directive(File, From, _, Import), is_import(Import), arg(1, Import, library(Name)),
        member(Name, [dcg/basics, 'dcg/basics', dcg_basics]) -> true
    ;   From = 0
    ).

%% may_be_for_swi(+File) is semidet.
%
% A file that does not have library(swi), and imports nothing by which one sees that it was written for Scryer.
may_be_for_swi(File) :-
    \+ has_swi(File),
    \+ is_for_scryer(File).

is_for_scryer(File) :-
    member(Library, [between, charsio, dcgs, format, iso_ext, reif]),
    imported(File, library(Library), _).

lacks_char_type(File) :-
    \+ imported(File, library(charsio), all),
    \+ imported(File, library(swi), all),
    once(needed(File, char_type/2)).

% Importing all of library(swi) makes built-in predicates behave as in SWI-Prolog, too. That is for a program that was
% written for it, which one sees by what only that library has.
needed(File, PI) :-
    needed(File, _, _, PI).

needed(File, From, To, Name/Arity) :-
    synod_calls:called(From, To, File, [], Name, Arity, Via),
    \+ synod_calls:known(Name, Arity),
    \+ '$built_in_property'(Name, Arity),
    \+ is_defined_for(File, Name/Arity),
    \+ synod_program:replicates(Name/Arity),
    \+ ( member(PI, Via), synod_calls:is_other(PI) ),
    \+ ( imported(File, _, PIs), PIs \== all, member(PI, PIs), PI == Name/Arity ).

% Whether the program defines a predicate, other than as the private one of another module.
is_defined_for(File, PI) :-
    synod_program:seen(Other, PI),
    \+ ( Other \== File, is_private(Other, PI) ),
    !.

is_private(File, Name/Arity) :-
    synod_program:directive(File, _, _, Directive),
    nonvar(Directive),
    Directive = module(_, Exports),
    Fewer is Arity-2,
    \+ ( member(PI, Exports), ( var(PI) ; PI == Name/Arity ; PI == Name//Fewer ) ).

directive(File, _, Imports, (:- use_module(library(swi), PIs))) :-
    member(import(swi, _), Imports),
    load_library(swi),
    undefined_exports(File, swi, PIs).
% The machine takes a list of characters for a string, and the library writes it as the program does.
directive(File, Used, Imports, (:- swi_lists(Lists, File, Pairs))) :-
    (   member(import(swi, _), Imports) -> true
    ;   member(swi, Used)
    ),
    host(char_lists(File), Lists),
    host(clause_lists(File), Pairs).
directive(_, _, Imports, (:- use_module(library(Library), PIs))) :-
    member(import(Library, PIs), Imports),
    load_library(Library),
    (   member(PI, PIs), assertz(brought(PI)), fail
    ;   Library \== swi
    ).
% These are needed for what stands in the text, not for what is called.
directive(File, Used, _, (:- use_module(library(Library)))) :-
    synod_program:has(File, Library),
    \+ member(Library, Used),
    % It expands directives, which are read before it would be loaded.
    load_library(Library),
    catch(use_module(library(Library)), _, true).
% The check pass has imported into user what other files import.
directive(File, _, _, Directive) :-
    plain_directive(File, Directive).

% Other systems only warn of clauses that do not stand together; the loader would keep the last group.
missing_declaration(File, (:- discontiguous(Name/Arity))) :-
    synod_program:scattered(File, Name/Arity).
% The machine forgets the clauses that precede a declaration, as soon as there is one more. So it is moved.
missing_declaration(File, (:- Declaration)) :-
    late(File, _, Declaration).
% In the standard, retractall/1 makes a predicate that is not there. The machine's does not.
missing_declaration(File, (:- dynamic(Name/Arity))) :-
    synod_calls:cleared(File, Name, Arity),
    \+ synod_program:seen(_, Name/Arity),
    \+ synod_program:replicates(Name/Arity),
    \+ synod_program:is_dynamic(Name, Arity),
    \+ synod_calls:expanded(term, _),
    \+ '$built_in_property'(Name, Arity),
    % Files that are no modules share it.
    (   synod_calls:module_of(File, _) -> true
    ;   once(( synod_program:checked(First), synod_calls:cleared(First, Name, Arity), \+ synod_calls:module_of(First, _) )),
        First == File
    ).

% What a library exports and the program does not define.
undefined_exports(File, Library, PIs) :-
    host(exports(Library), PIs0),
    findall(PI, ( member(PI, PIs0), \+ is_defined_for(File, PI), \+ synod_program:replicates(PI) ), PIs).

%% is_provided(@Goal) is semidet.
%
% Whether a goal's predicate was imported by a plan, or is one of library(swi).
is_provided(Goal) :-
    callable(Goal),
    functor(Goal, Name, Arity),
    (   brought(Name/Arity) -> true
    ;   synod_terms:has_swi,
        \+ synod_program:seen(_, Name/Arity),
        \+ '$dynamic_property'(user, Name, Arity),
        host(exports(swi), PIs),
        once(member(Name/Arity, PIs))
    ).

%% load_library(+Library) is det.
%
% Loads a library of ours that the machine does not have yet.
load_library(Library) :-
    synod_host:fetch_library(Library).

use_library(library(Library)) :-
    (   atom(Library) -> load_library(Library)
    ;   true
    ),
    use_module(library(Library)).

%%%% Files whose text is converted.

%% note_converted(+File) is det.
note_converted(File) :-
    assertz(converted(File)).

% The check pass has not seen a file that a goal loads, or not as it is by then.
may_be_converted(File) :-
    (   synod_program:loading(_, _), synod_program:checked(File) -> converted(File)
    ;   true
    ).

%%%% Goals.

%% import_for_goal(+Goal0, +Module, -Goal) is det.
import_for_goal(Goal0, Module, Goal) :-
    (   no_imports -> Goal = Goal0
    ;   calls_of(Goal0, PIs),
        import_undefined(PIs, Module),
        (   member(format/3, PIs), \+ synod_terms:has_swi -> with_text_sinks(Goal0, Goal)
        ;   Goal = Goal0
        )
    ).

%% with_text_sinks(+Goal0, -Goal) is det.
%
% Has library(swi) solve the calls of format/3 that write to a text, at which the machine would panic.
with_text_sinks(Goal0, Goal) :-
    (   ( \+ compound(Goal0) ; '$is_partial_string'(Goal0) ) -> Goal = Goal0
    ;   Goal0 = format(Sink, Format, Arguments), synod_dialect:is_text_sink(Sink) ->
        % Its name before a colon here would make the machine believe that the module is there.
        Module = swi,
        load_library(Module),
        Goal = Module:format_(Sink, Format, Arguments)
    ;   Goal0 =.. [Name|Parts0],
        all_with_text_sinks(Parts0, Parts),
        Goal =.. [Name|Parts]
    ).

all_with_text_sinks([], []).
all_with_text_sinks([Part0|Parts0], [Part|Parts]) :-
    with_text_sinks(Part0, Part),
    all_with_text_sinks(Parts0, Parts).

import_undefined(PIs0, Module) :-
    (   findall(PI, undefined(PIs0, Module, PI), PIs),
        PIs \== [] ->
        host(imports(PIs, []), Imports),
        (   member(import(Library, PIs1), Imports),
            load_library(Library),
            use_module(library(Library), PIs1),
            Module \== user,
            member(PI, PIs1),
            assertz_link(PI, Module),
            fail
        ;   true
        )
    ;   true
    ).

% The loader imports into user. Another module gets a clause that calls the predicate there, with its own goals.
assertz_link(Name/Arity, Module) :-
    functor(Head, Name, Arity),
    Head =.. [_|Arguments],
    (   ( synod_calls:meta(Name, Arity, Spec) ; synod_calls:library_meta(Name, Arity, Spec) ) -> Spec =.. [_|Kinds]
    ;   member(Name, [foldl, maplist]) -> Kinds = [0|_]
    ;   Kinds = _
    ),
    qualified(Arguments, Kinds, Module, Qualified),
    Goal =.. [Name|Qualified],
    assertz(Module:(Head :- user:Goal)).

qualified([], _, _, []).
qualified([A|As], Kinds0, Module, [B|Bs]) :-
    (   nonvar(Kinds0), Kinds0 = [Kind|Kinds] -> true
    ;   Kinds = _
    ),
    (   nonvar(Kind), ( integer(Kind) ; Kind == (^) ; Kind == (//) ) -> B = Module:A
    ;   B = A
    ),
    qualified(As, Kinds, Module, Bs).

undefined(PIs, Module, Name/Arity) :-
    member(Name/Arity, PIs),
    \+ '$built_in_property'(Name, Arity),
    \+ synod_program:defines(Module, Name, Arity),
    \+ synod_program:defines(user, Name, Arity).

%% is_goal(+Directive) is semidet.
%
% Whether a directive is a goal that the program can run, as in `:- write(hello), nl.`. It runs when the program has been
% loaded.
is_goal(Directive) :-
    callable(Directive),
    functor(Directive, Name, Arity),
    \+ declaration(Name, Arity),
    (   synod_calls:control(Name, Arity) -> true
    ;   '$built_in_property'(Name, Arity) -> true
    ;   synod_program:seen(_, Name/Arity) -> true
    ;   brought(Name/Arity) -> true
    ;   prolog_load_context(module, Module),
        synod_program:defines(Module, Name, Arity)
    ).

% Imports have to be there before the first clause is expanded. A module's can follow its declaration; others are made
% here, in the module user.
with_imports(Term, Terms) :-
    planned(_, _),
    prolog_load_context(source, File),
    retract(planned(File, Directives)),
    (   nonvar(Term), Term = (:- module(_, _)) -> Terms = [Term|Directives]
    ;   findall(Directive, ( member(Directive, Directives), \+ imports_now(Directive) ), Rest),
        append(Rest, [Term], Terms)
    ).

with_plain(Import, [Import|Directives]) :-
    plain(_, _, _),
    synod_source:read_up_to(File, To),
    retract(plain(File, To, Directives)).

is_moved(Directive) :-
    \+ \+ late(_, _, Directive),
    synod_source:read_up_to(File, To),
    late(File, To, Directive).

imports_now((:- use_module(Library, PIs))) :-
    use_module(Library, PIs).
imports_now((:- use_module(Library))) :-
    use_module(Library).

%%%% This comes last: from here on it receives every term that is loaded.

user:term_expansion(Term, Terms) :-
    synod_imports:with_imports(Term, Terms).
user:term_expansion((:- Directive), (:- initialization(true))) :-
    nonvar(Directive),
    synod_imports:is_moved(Directive).
user:term_expansion((:- Import), Terms) :-
    synod_imports:with_plain((:- Import), Terms).
user:term_expansion((:- use_module(library(Library))), (:- use_module(library(Library), PIs))) :-
    Library == swi,
    ( prolog_load_context(source, File) -> true ; File = [] ),
    synod_imports:undefined_exports(File, Library, PIs).
user:term_expansion((:- Directive), Terms) :-
    nonvar(Directive),
    (   synod_directives:standard_terms(Directive, Terms0) -> Terms = Terms0
    ;   synod_imports:is_goal(Directive),
        Terms = (:- initialization(Directive))
    ).
