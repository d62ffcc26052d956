/** The check pass: reads a program before it is loaded.

The loader stops at the first error and reports neither its line nor its column. This pass reads every clause of the
file, and of the files that it uses, and reports all problems to the host: syntax errors, with the offsets where the
clause begins and where the reader stopped; singleton variables; and clauses of one predicate that are not together, of
which the loader would keep only the last group. It follows `op/3` and exported operators from their place on, and
restores the operators for the loader. It changes nothing else, except that it loads libraries.
*/

:- module(synod_check, [
    check_program/2,        % +File, -Module
    end_operators/0,
    loading_place/2         % -File, -Offset
]).

:- use_module(library(error)).
:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_changes)).
:- use_module(library(synod_clauses)).
:- use_module(library(synod_conditional)).
:- use_module(library(synod_directives)).
:- use_module(library(synod_host)).
:- use_module(library(synod_imports)).
:- use_module(library(synod_operators)).
:- use_module(library(synod_own)).
:- use_module(library(synod_remote)).
:- use_module(library(synod_source)).

:- dynamic(checking/1).         % File: it has not been read to its end
:- dynamic(apart/2).            % File, PI: declared discontiguous
:- dynamic(exported/2).         % File, Operators: what a module's file exports
:- dynamic(brought/3).          % File, What, Operators: what use_module(What, _) in it has declared

%% check_program(+File, -Module) is det.
%
% Module is the one that the file declares, or user. Problems are reported to the host.
check_program(File, Module) :-
    bb_put(synod_module, user),
    bb_put(synod_marked, none),
    operators(Before),
    declare_directives,
    check_file(File, program),
    plan_remote,
    report_lost,
    report_missing,
    plan_own,
    plan_imports,
    (   program_has_swi -> assertz(synod_terms:has_swi)
    ;   true
    ),
    forget_directives,
    operators(End),
    set_operators(Before),
    assertz(synod_program:program_ends(Before, End)),
    bb_get(synod_module, Module).

% Reports predicates that an agent changes and that end with its engine, unless on(engine) may fill them again.
report_lost :-
    (   once(synod_program:handler_head(_)),
        \+ ( synod_program:handler_head(Event), \+ Event \= engine ),
        synod_program:directive(File, From, _, dynamic(PIs)),
        synod_program:pi_of(PIs, Name/Arity),
        changes(Name, Arity),
        \+ synod_program:replicates(Name/Arity),
        host_do(problem(warning, File, From, From, lost(Name/Arity))),
        fail
    ;   true
    ).

% Reports exported predicates that the program neither defines nor imports.
report_missing :-
    (   synod_program:exports(File, From, Name/Arity),
        \+ synod_program:seen(_, Name/Arity),
        \+ synod_program:replicates(Name/Arity),
        \+ synod_calls:known(Name, Arity),
        \+ synod_program:stub(Name, Arity, _, _, _),
        host_do(problem(warning, File, From, From, missing_export(Name/Arity))),
        fail
    ;   true
    ).

%% end_operators is det.
%
% Restores the operators at the program's end for goals. To be called when it has been loaded.
end_operators :-
    synod_program:program_ends(Before, End),
    end_operators(Before, End).

check_file(File, Kind) :-
    (   synod_program:checked(File) -> true
    ;   assertz(synod_program:checked(File)),
        catch(synod_source:open_program(File, Stream, IsConverted), Error, true),
        (   nonvar(Error) ->
            (   Error = error(encoding(At, Why), _) -> host_do(problem(error, File, At, At, encoding(Why)))
            ;   Error = error(representation_error(max_arity), offset(At)) -> host_do(problem(error, File, At, At, max_arity))
            ;   host_do(problem(error, File, 0, 0, cannot_open))
            )
        ;   bb_put(synod_previous, []),
            assertz(checking(File)),
            check_clauses(Stream, File, Kind),
            (   ( end_conditionals(File) ; IsConverted == true ), Kind == used -> note_converted(File)
            ;   true
            ),
            retractall(checking(File)),
            close(Stream)
        )
    ).

% Failure-driven, which frees the clauses that were read. Results are kept as facts.
check_clauses(Stream, File, Kind) :-
    repeat,
    check_next(Stream, File, Kind, End),
    End == true,
    !.

check_next(Stream, File, Kind, End) :-
    (   next_term(Stream, Term, Names, Singletons, From, To, Error) ->
        (   nonvar(Error) ->
            send_operators,
            host_do(problem(error, File, From, To, Error)),
            skip_clause(Stream),
            position(Stream, Behind),
            (   Behind > From -> End = false
            ;   End = true
            )
        ;   Term == end_of_file -> End = true
        ;   is_conditional(Term) ->
            End = false,
            check_conditional(Term, Stream, File, From)
        ;   End = false,
            check_singletons(Singletons, File, From, To),
            check_parts(Term, Names, File, Kind, From, To)
        )
    ;   End = true
    ).

check_parts(Term, Names, File, Kind, From, To) :-
    (   nonvar(Term), Term = (:- Directive), declares_first(Directive, First, Rest) ->
        check_parts((:- First), Names, File, Kind, From, To),
        check_parts((:- Rest), Names, File, Kind, From, To)
    ;   standard_term(Term, Standard),
        note_clause(Standard, Kind, File, From, To),
        note_changes(Term),
        send_clause(Standard, Kind, File),
        note_directive(Term, File, From, To),
        note_gap(Term),
        synod_warnings:note_order(Term, File, From),
        synod_warnings:note_counters(Term, File, From),
        check_term(Term, Names, File, Kind, From)
    ).

standard_term(Term, Standard) :-
    (   nonvar(Term), Term = (:- Directive), nonvar(Directive), same_directive(Directive, Same) ->
        Standard = (:- Same)
    ;   Standard = Term
    ).

note_directive(Term, File, From, To) :-
    (   nonvar(Term), Term = (:- Directive) ->
        assertz(synod_program:directive(File, From, To, Directive)),
        (   is_late(Directive, File) -> assertz(synod_imports:late(File, To, Directive))
        ;   true
        )
    ;   true
    ).

% A table gives its predicate a clause.
is_late(Directive, File) :-
    nonvar(Directive),
    member(Directive, [dynamic(PIs), discontiguous(PIs), multifile(PIs)]),
    synod_program:pi_of(PIs, PI),
    ( synod_program:seen(File, PI) ; synod_program:tabled(File, _, PI) ).

% The loader ends a predicate at whatever is no clause of it, such as a directive.
note_gap(Term) :-
    (   ( Term = (:- _) ; Term = (?- _) ; \+ synod_program:clause_pi(Term, _, _) ), bb_get(synod_previous, Name/Arity) ->
        bb_put(synod_previous, gap(Name/Arity))
    ;   true
    ).

check_singletons(Singletons, File, From, To) :-
    (   member(Name=_, Singletons),
        \+ sub_atom(Name, 0, 1, _, '_'),
        host_do(problem(warning, File, From, To, singleton(Name))),
        fail
    ;   true
    ).

check_term(Term, Names, File, Kind, From) :-
    synod_numbers:note_rationals(Term),
    (   var(Term) -> host_do(problem(error, File, From, From, variable_clause))
    ;   foreign(Term, Module, PI), host_do(problem(foreign, File, From, From, foreign(Module, PI))), fail
    ;   Term = (:- Directive) -> check_directive(Directive, Names, File, Kind, From)
    ;   Term = (?- Directive) -> check_directive(Directive, Names, File, Kind, From)
    ;   Term = (_ --> _), \+ synod_program:has(File, dcgs), assertz(synod_program:has(File, dcgs)), fail
    ;   synod_program:clause_pi(Term, Head, PI) ->
        synod_numbers:note_key(Head),
        check_clause(PI, Head, File, Kind, From)
    ;   is_without_head(Term) -> host_do(problem(error, File, From, From, no_head))
    ;   note_qualified(Term)
    ).

% Clauses and declarations for another module. A published module may not have them.
foreign(Term, Module, PI) :-
    (   Term = (:- Directive) ->
        nonvar(Directive),
        (   member(Directive, [dynamic(PIs), discontiguous(PIs), multifile(PIs)]) -> foreign_indicator(PIs, Module, PI)
        ;   ( Directive = initialization(Goal) -> true ; Goal = Directive ),
            nonvar(Goal),
            ( Goal = halt ; Goal = halt(_) ) -> Module = user, PI = halt/0
        )
    ;   ( Term = (Head :- _) ; Term = (Head --> _) ; Term = Head ), nonvar(Head), Head = Module:Head1 ->
        callable(Head1),
        functor(Head1, Name, Arity),
        PI = Name/Arity
    ),
    bb_get(synod_module, Own),
    Module \== Own.

% `user:foo/2` is (user:foo)/2.
foreign_indicator(PI0, Module, PI) :-
    nonvar(PI0),
    (   PI0 = Module:PI -> true
    ;   PI0 = Name/Arity, nonvar(Name), Name = Module:Name1 -> PI = Name1/Arity
    ;   ( PI0 = [A|B] ; PI0 = (A, B) ),
        ( foreign_indicator(A, Module, PI) -> true ; foreign_indicator(B, Module, PI) )
    ).

is_without_head(Term) :-
    (   Term = (Head :- _) -> true
    ;   Head = Term
    ),
    \+ callable(Head).

check_clause(PI, _, File, _, From) :-
    member(PI, [(;)/2, (',')/2, (->)/2, '|'/2, !/0]),
    !,
    host_do(problem(error, File, From, From, control_head(PI))).
% A program that declares the operator itself has facts of it on purpose.
check_clause((=>)/2, _, File, _, From) :-
    \+ synod_program:seen(File, (=>)/2),
    '$module_exists'(swi),
    \+ synod_program:directive(_, _, _, op(_, _, _)),
    host_do(problem(warning, File, From, From, single_sided)),
    fail.
% Without its `:-`, this would leave all predicates open.
check_clause(exported/_, Head, File, _, From) :-
    synod_program:uses_synod,
    arg(1, Head, PIs),
    once(synod_program:pi_of(PIs, _/_)),
    host_do(problem(warning, File, From, From, exported_fact)),
    fail.
check_clause(PI, Head, File, Kind, From) :-
    (   PI == on/1, Kind == program, arg(1, Head, Event) -> assertz(synod_program:handler_head(Event))
    ;   PI == on/1, arg(1, Head, Event) ->
        assertz(synod_program:used_head(Event)),
        (   synod_program:seen(File, PI) -> true
        ;   assertz(synod_program:used_handler(File, From))
        )
    ;   true
    ),
    bb_get(synod_previous, Previous),
    (   PI == Previous -> true
    ;   synod_program:replicates(PI) ->
        host_do(problem(error, File, From, From, replicated_clause(PI)))
    ;   \+ synod_program:seen(File, PI) ->
        ( synod_own:replaces(File, PI, Other) -> host_do(problem(error, File, From, From, defined_twice(PI, Other))) ; true ),
        assertz(synod_program:seen(File, PI))
    ;   ( apart(File, PI) ; PI == on/1, synod_program:uses_synod ) -> true
    ;   (   ( Previous == gap(PI) ; PI == on/1 ) -> true
        ;   host_do(problem(warning, File, From, From, discontiguous(PI)))
        ),
        (   synod_program:scattered(File, PI) -> true
        ;   assertz(synod_program:scattered(File, PI))
        )
    ),
    bb_put(synod_previous, PI).

check_directive(Directive, _, _, _, _) :-
    var(Directive),
    !.
check_directive([What|Whats], Names, File, Kind, From) :-
    !,
    (   member(What1, [What|Whats]),
        check_directive(use_module(What1), Names, File, Kind, From),
        fail
    ;   true
    ).
check_directive(Directive, Names, File, Kind, From) :-
    same_directive(Directive, Standard),
    !,
    check_directive(Standard, Names, File, Kind, From).
check_directive(module(Module, Exports), _, File, Kind, From) :-
    !,
    (   Kind == program, atom(Module) -> bb_put(synod_module, Module)
    ;   true
    ),
    (   atom(Module) -> note_module(File, Module)
    ;   true
    ),
    (   catch(findall(op(P, T, O), member(op(P, T, O), Exports), Operators), _, fail),
        catch(synod_operators:declare_operators(Operators), _, fail) ->
        assertz(exported(File, Operators))
    ;   host_do(problem(error, File, From, From, bad_exports))
    ).
check_directive(op(P, T, Os), _, File, _, From) :-
    !,
    (   catch(declare_ops(Os, P, T), _, fail) -> true
    ;   host_do(problem(error, File, From, From, bad_operator))
    ).
check_directive(Directive, _, File, _, From) :-
    ( Directive = use_module(What), Which = all ; Directive = use_module(What, List), Which = only(List) ),
    nonvar(What),
    What = remote(Agent),
    !,
    note_remote(Which, Agent, File, From).
check_directive(use_module(What), _, File, _, From) :-
    !,
    note_use(What),
    note_import(File, What, all),
    check_use(What, File, From, Used),
    note_used(File, What, all, Used).
check_directive(use_module(What, PIs), _, File, _, From) :-
    !,
    note_use(What),
    note_import(File, What, PIs),
    operators(Before),
    check_use(What, File, From, Used),
    note_used(File, What, PIs, Used),
    operators(Operators),
    new_operators(Operators, Before, New),
    assertz(brought(File, What, New)).
check_directive(discontiguous(PIs), _, File, _, _) :-
    !,
    (   synod_program:pi_of(PIs, PI), assertz(apart(File, PI)), fail
    ;   true
    ).
check_directive(exported(PIs), _, File, _, From) :-
    !,
    check_declaration(exported/1, File, From),
    (   synod_program:pi_of(PIs, PI), assertz(synod_program:exports(File, From, PI)), fail
    ;   true
    ).
check_directive(exported(PIs, _), Names, File, Kind, From) :-
    !,
    check_directive(exported(PIs), Names, File, Kind, From).
check_directive(replicated(PIs), _, File, _, From) :-
    !,
    check_declaration(replicated/1, File, From),
    (   synod_program:pi_of(PIs, Name/Arity),
        assertz(synod_program:replicates(Name/Arity)),
        host_do(wants(Name, Arity)),
        synod_own:file_module(File, Module),
        once(( synod_program:seen(Other, Name/Arity), synod_own:file_module(Other, Module) )),
        host_do(problem(error, File, From, From, replicated_clause(Name/Arity))),
        fail
    ;   true
    ).
check_directive(table(PIs), _, File, _, From) :-
    !,
    (   synod_program:pi_of(PIs, PI), assertz(synod_program:tabled(File, From, PI)),
        synod_program:seen(_, PI), assertz(synod_program:tabled_late(PI)), fail
    ;   true
    ),
    (   synod_program:has(File, synod_tabling) -> true
    ;   assertz(synod_program:has(File, synod_tabling))
    ).
check_directive(agent(Options), _, File, _, From) :-
    !,
    (   ( Options = autoload(false) ; catch(member(autoload(false), Options), _, fail) ) -> note_no_imports
    ;   true
    ),
    check_declaration(agent/1, File, From).
check_directive(_, _, _, _, _).

note_use(What) :-
    (   What == library(synod), \+ synod_program:uses_synod -> assertz(synod_program:uses_synod)
    ;   true
    ).

% Reports a declaration of library(synod) that precedes its use.
check_declaration(PI, File, From) :-
    (   synod_program:uses_synod -> true
    ;   host_do(problem(error, File, From, From, without_synod(PI)))
    ).

declare_ops(Os, P, T) :-
    (   Os = [O|Os1] -> op(P, T, O), declare_ops(Os1, P, T)
    ;   Os == [] -> true
    ;   op(P, T, Os)
    ).

% Used is the file that What names, if it names one.
check_use(What, File, From, Used) :-
    (   var(What) -> true
    % The program under test is loaded first, and would compute as in SWI-Prolog.
    ;   What == library(swi), is_tests_file(File) -> use_operators(swi)
    ;   What = library(_) ->
        catch(synod_imports:use_library(What), Error, true),
        (   var(Error) -> true
        ;   host_do(problem(error, File, From, From, no_library(What)))
        )
    ;   What = net(Name) ->
        % The loader reports an invalid name.
        (   atom(Name), catch(synod_host:host(module(Name), Used), _, fail) -> check_used(Used, File, From)
        ;   true
        )
    ;   path_atom(What, Path) ->
        host(resolve(File, Path), Used0),
        (   Used0 == [] ->
            host_do(problem(error, File, From, From, no_file(Path)))
        ;   atom_chars(Used, Used0),
            check_used(Used, File, From)
        )
    ;   true
    ).

use_operators(Library) :-
    load_library(Library),
    host(exports(Library), Exports),
    (   member(op(Priority, Type, Name), Exports), op(Priority, Type, Name), fail
    ;   true
    ).

% The loader would follow a circle of files for ever.
check_used(Used, File, From) :-
    (   checking(Used) -> host_do(problem(error, File, From, From, circle))
    ;   check_used(Used)
    ).

% A module's users get only the operators that it exports.
check_used(File) :-
    bb_get(synod_previous, Previous),
    operators(Before),
    check_file(File, used),
    operators(End),
    ( synod_program:file_ends(File, _) -> true ; assertz(synod_program:file_ends(File, End)) ),
    (   exported(File, Operators) ->
        set_operators(Before),
        declare_operators(Operators)
    ;   true
    ),
    bb_put(synod_previous, Previous).

%% loading_place(-File, -Offset) is semidet.
%
% The term that the loader is reading, or at which it has stopped.
loading_place(File, From) :-
    bb_get(synod_at, File-To),
    (   synod_program:directive(File, From0, To, _) -> From = From0
    ;   From is max(0, To-2)       % a clause: its end, before the line break
    ).

% The loader forgets its position before it reports an error.
note_loading(Term) :-
    read_up_to(File, To),
    bb_put(synod_at, File-To),
    bring_operators(Term, File).

% A use_module/2 also brings all operators of the module, even if its import list does not name them.
bring_operators(Term, File) :-
    nonvar(Term),
    Term = (:- use_module(What, _)),
    brought(File, What0, Operators),
    What0 == What,
    !,
    declare_operators(Operators).
bring_operators(_, _).

% The goals of initialization/1 run after everything was read. Each is preceded by one that notes its place.
initialization_expansion(Goal, Terms) :-
    Goal \== true,
    Goal \= synod_check:begins(_),
    bb_get(synod_at, At),
    \+ bb_get(synod_marked, At),
    bb_put(synod_marked, At),
    (   callable(Goal), prolog_load_context(module, Module) ->
        loader:expand_goal(Goal, Module, Expanded)
    ;   Expanded = Goal
    ),
    Terms = [(:- initialization(synod_check:begins(At))), (:- initialization(Expanded))].

begins(At) :-
    host_do(initializes),
    synod_rules:note_term(true),
    bb_put(synod_at, At).

% This comes last: from here on it receives every term that is loaded.
user:term_expansion(Term, _) :-
    synod_check:note_loading(Term),
    fail.
user:term_expansion((:- initialization(Goal)), Terms) :-
    synod_check:initialization_expansion(Goal, Terms).
