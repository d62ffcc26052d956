/** SWI-Prolog's messages while the program loads, as problems with file and line. */

:- module(synod_problems, [problem/3, place/1, with_problems/1, message_text/2]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_program)).

:- meta_predicate(with_problems(0)).

%% problem(+Severity, +Place, +What) is det.
%
% What is text, Format-Arguments, or a term that `problem_text.rs` knows.
problem(Severity, at(File, Line, Column), What) :-
    ( What = Format-Arguments -> format(string(Told), Format, Arguments) ; Told = What ),
    host_do(problem(Severity, File, Line, Column, Told)).

place(Place) :-
    (   source_location(File, Line) -> Place = at(File, Line, 1)
    ;   synod_program:loading(File) -> Place = at(File, 0, 0)
    ;   Place = at('', 1, 1)
    ).

with_problems(Goal) :-
    setup_call_cleanup(
        asserta((user:thread_message_hook(Term, Kind, Lines) :- taken(Kind, Term, Lines)), Hook),
        catch(Goal, Ball, print_message(error, unhandled_exception(Ball))),
        erase(Hook)
    ).

taken(warning, Term, _) :-
    is_expected(Term),
    !.
% A test may stand in for a predicate of its program, and handlers in another file have a warning of their own.
taken(warning, redefined_procedure(static, Qualified), _) :-
    synod_program:loading(_),
    \+ module_property(synod_test, file(_)),
    strip_module(Qualified, _, Name/Arity),
    Name/Arity \== on/1,
    prolog_load_context(module, Module),
    functor(Head, Name, Arity),
    predicate_property(Module:Head, file(Other)),
    is_own_file(Other),
    !,
    place(Place),
    problem(error, Place, defined_twice(Name, Arity, Other)).
taken(Kind, Term, Lines) :-
    memberchk(Kind, [error, warning]),
    % What a running program reports is for its log, and what it silences is for nobody.
    ( Term = format(_, _) -> fail ; source_location(_, _) -> true ; is_of_loader(Term) ),
    (   user:message_hook(Term, Kind, Lines) -> true
    ;   Term = singletons(_, Names) ->
        place(Place),
        forall(member(Name, Names), problem(Kind, Place, singleton(Name, 0, [])))
    ;   placed(Term, Place, Cause),
        ( described(Cause, What) -> true ; Cause == Term -> lines_text(Lines, What) ; message_text(Cause, What) ),
        problem(Kind, Place, What)
    ).

is_expected(Term) :- functor(Term, discontiguous, _), arg(1, Term, PI), strip_module(PI, _, on/1).
is_expected(ignored_weak_import(_, Library:_)) :- memberchk(Library, [synod, synod_test]).
is_expected(import_private(_, synod:_)).

is_of_loader(error(syntax_error(_), file(_, _, _, _))).
is_of_loader(initialization_error(_, _, _)).
is_of_loader(initialization_failure(_, _)).
is_of_loader(undefined_export(_, _)).
is_of_loader(unhandled_exception(_)).

placed(error(syntax_error(Why), file(File, Line, Before, _)), at(File, Line, Column), error(syntax_error(Why), _)) :-
    nonvar(File),
    !,
    Column is max(1, Before+1).
placed(initialization_error(_, Ball, File:Line), at(File, Line, 1), Cause) :-
    !,
    cause(Ball, Cause).
placed(initialization_failure(Goal, File:Line), at(File, Line, 1), goal_failed(initialization, Goal)) :-
    !.
placed(Term, Place, Cause) :-
    place(Place),
    ( Term = unhandled_exception(Ball) -> cause(Ball, Cause) ; Cause = Term ).

cause(Ball, Cause) :-
    (   subsumes_term(error(_, context(prolog_stack(_), _)), Ball) -> arg(1, Ball, Formal), Cause = error(Formal, _)
    ;   Ball = error(_, _) -> Cause = Ball
    ;   Cause = format('the directive threw ~q', [Ball])
    ).

described(Ball, Ball) :-
    Ball = error(_, _),
    catch(host(explains(Ball), true), _, fail).
described(error(Formal, _), What) :-
    nonvar(Formal),
    advice(Formal, What).

advice(permission_error(_, _, synod_space:PI), What) :-
    advice(permission_error(modify, replicated_procedure, PI), What).
advice(permission_error(modify, replicated_procedure, PI),
    '~q is replicated: its clauses are facts of the space, and cannot be written in the program; it can have no other declaration'-[PI]).
advice(permission_error(modify, facts, load), 'each engine loads the program anew: write first facts in `on(start)`').
advice(permission_error(import_into(_), procedure, _:broadcast/1),
    'two libraries have broadcast/1: import one of them with except([broadcast/1])').
advice(existence_error(module, Name), no_module(Name, 0, [])).
advice(existence_error(source_sink, library(Name)),
    'library(~q) does not exist: if it belongs to a pack, install the pack and grant it with --allow-pack'-[Name]).
advice(existence_error(source_sink, File), '~q does not exist, or is outside of the program\'s folder and needs --allow-read'-[File]).
advice(existence_error(procedure, PI), '~q is a declaration of library(synod): put `:- use_module(library(synod)).` before it'-[Plain]) :-
    strip_module(PI, _, Plain),
    memberchk(Plain, [replicated/1, exported/1, exported/2, invariant/2, migration/3, schedule/2]).

message_text(Term, Text) :-
    prolog:translate_message(Term, Lines, []),
    lines_text(Lines, Text).

lines_text(Lines, Text) :-
    with_output_to(string(Printed), print_message_lines(current_output, '', Lines)),
    normalize_space(string(Text), Printed).
