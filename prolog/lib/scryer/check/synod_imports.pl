/** Imports that a program needs and does not state, and the loader's hooks that put them in.

A program need not say where `append/3` or `forall/2` comes from: what a file calls, and neither the program defines nor
an import brings, is imported from the library that has it. The check pass plans these imports. They are put before the
first clause of the file, so that the loader knows then which arguments are goals. `:- agent(autoload(false)).` turns
this off.

Only the called predicates are imported. The dialect of library(swi) is for the files that ask for it by a directive, so no
clause changes what another one means.

A goal gets its imports just before it is solved, and so does one that a program has as data and calls.
*/

:- module(synod_imports, [
    import_for_goal/2,      % +Goal, +Module
    is_tests_file/1,        % +File
    load_library/1,         % +Library
    may_be_for_swi/1,       % +File
    note_converted/1,       % +File
    note_import/3,          % +File, +What, +PIs
    note_no_imports/0,
    plan_imports/0,
    program_has_swi/0
]).

:- use_module(library(lists), [append/3, member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_directives), [declaration/2]).
:- use_module(library(synod_host)).

:- dynamic(imported/3).         % File, What, PIs (or all): what a file imports
:- dynamic(brought/1).          % PI: imported by a plan
:- dynamic(no_imports/0).       % the program imports nothing by itself
:- dynamic(planned/2).          % File, Directives: to put before its first clause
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
        ( synod_dialect:needs_swi(File, PI), may_go_to_swi(PI) -> load_library(swi) ; true ),
        findall(Directive, needed_directive(File, Directive), Directives),
        Directives \== [],
        assertz(planned(File, Directives)),
        fail
    ;   true
    ).

%% program_has_swi is semidet.
%
% A program under test has to sort as it does without the file of its tests.
program_has_swi :-
    has_swi(File),
    \+ is_tests_file(File),
    !.

%% is_tests_file(+File) is semidet.
is_tests_file(File) :-
    once(imported(_, library(synod_test), _)),
    sub_atom(File, _, _, 0, '_test.pl').

has_swi(File) :-
    imported(File, library(swi), _).
has_swi(File) :-
    is_for_swi(File).

is_import(Directive) :-
    nonvar(Directive),
    ( Directive = use_module(_) -> true ; Directive = use_module(_, _) -> true ; Directive = ensure_loaded(_) ).

% The check pass has imported the meta-predicates of all libraries into user. The arguments of the program's predicates with their
% names would get modules.
plain_directive(File, (:- meta_predicate(Spec))) :-
    ( synod_calls:module_of(File, Module) -> true ; Module = user ),
    ( synod_program:defined(Name, Arity, Module) ; synod_program:own(Name, Arity, Module) ),
    '$meta_predicate_property'(user, Name, Arity, _),
    \+ synod_calls:spec(Name, Arity, _),
    findall((?), synod_calls:number_to(1, Arity, _), Kinds),
    Spec =.. [Name|Kinds].

needed_directive(File, Directive) :-
    (   \+ no_imports, import_directive(File, Directive)
    ;   \+ no_imports, import_hook(File, Directive)
    ;   plain_directive(File, Directive)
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
    ( is_for_swi(File) -> Whole = [swi|Used] ; Whole = Used ),
    host(imports(PIs, Whole), Imports),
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

% The import by which a file has library(swi) without naming it.
takes_swi(File, From) :-
    is_for_swi(File),
    \+ imported(File, library(swi), all),
    synod_program:directive(File, From, _, Import),
    is_import(Import),
    arg(1, Import, library(Name)),
    member(Name, [dcg/basics, 'dcg/basics', dcg_basics]).

% Whether library(swi) gets those goals of a predicate that the machine would refuse.
may_go_to_swi(Name/Arity) :-
    \+ no_imports,
    \+ synod_program:defined(Name, Arity, _),
    \+ synod_calls:known(Name, Arity).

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

needed(File, Name/Arity) :-
    synod_calls:called(_, _, File, [], Name, Arity, Via),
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

directive(File, Used, _, (:- use_module(library(swi)))) :-
    is_for_swi(File),
    \+ member(swi, Used),
    load_library(swi).
% The machine takes a list of characters for a string, and the library writes it as the program does.
directive(File, Used, _, (:- swi_lists(Lists, File, Pairs))) :-
    ( is_for_swi(File) -> true ; member(swi, Used) ),
    host(char_lists(File), Lists),
    host(clause_lists(File), Pairs).
directive(_, _, Imports, (:- use_module(library(Library), PIs))) :-
    member(import(Library, PIs), Imports),
    load_library(Library),
    (   member(PI, PIs), assertz(brought(PI)), fail
    ;   true
    ).
% These are needed for what stands in the text, not for what is called.
directive(File, Used, _, (:- use_module(library(Library)))) :-
    synod_program:has(File, Library),
    \+ member(Library, Used),
    % It expands directives, which are read before it would be loaded.
    load_library(Library),
    catch(use_module(library(Library)), _, true).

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

%% import_for_goal(+Goal, +Module) is det.
import_for_goal(Goal, Module) :-
    (   no_imports -> true
    ;   calls_of(Goal, PIs),
        import_undefined(PIs, Module)
    ).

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
user:term_expansion((:- Directive), Terms) :-
    nonvar(Directive),
    (   synod_directives:standard_terms(Directive, Terms0) -> Terms = Terms0
    ;   synod_imports:is_goal(Directive),
        Terms = (:- initialization(Directive))
    ).
