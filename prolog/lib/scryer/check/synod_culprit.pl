/** The clause at which the loader has stopped.

The loader compiles a predicate when it has read the next one, and does not say which clause an error is about.
*/

:- module(synod_culprit, [report_thrown/1]).

:- use_module(library(synod_check)).
:- use_module(library(synod_host)).
:- use_module(library(synod_printing)).
:- use_module(library(synod_source)).

:- dynamic(probe/0).

% Reports the error at which the loader has stopped, with its place.
report_thrown(Ball) :-
    (   nonvar(Ball), Ball = error(Formal, _), nonvar(Formal) -> true
    ;   Formal = none
    ),
    (   loading_place(File, From0) ->
        (   compile_error(Formal, Formal1), culprit(File, Formal1, From) -> true
        ;   Formal = permission_error(modify, static_procedure, PI), defining(File, PI, From) ->
            Formal1 = built_in(PI)
        ;   From = From0,
            Formal1 = Formal
        ),
        what_thrown(Formal1, Ball, What),
        host_do(problem(error, File, From, From, What))
    ;   what_thrown(Formal, Ball, What),
        host_do(refused(What))
    ).

% The compiler's error, as assertz/1 throws it.
compile_error(type_error(evaluable, PI), type_error(evaluable, PI)).
compile_error(type_error(callable, Goal), type_error(callable, Goal)).
compile_error(syntax_error(inadmissible_query_term), type_error(callable, _)).

what_thrown(Formal, Ball, What) :-
    (   Formal = domain_error(directive, PI) -> What = no_directive(PI)
    ;   Formal = built_in(PI) -> What = built_in(PI)
    ;   Formal = syntax_error(invalid_module_export) -> What = bad_declaration
    ;   Formal = type_error(evaluable, PI) -> What = not_evaluable(PI)
    ;   Formal = type_error(callable, Goal) -> ball_chars(Goal, Chars), What = not_callable(Chars)
    ;   ball_chars(Ball, Chars), What = thrown(Chars)
    ).

%% culprit(+File, ?Formal, -From) is nondet.
%
% From is the offset of a clause in File that cannot be compiled because of the error Formal.
culprit(File, Formal, From) :-
    catch(( clause_in(File, Clause, From), fails_with(Formal, Clause) ), _, fail).

fails_with(Formal, (_ :- Body)) :-
    % An earlier clause may have another error, which only goal expansion has kept from the loader.
    catch((assertz((synod_culprit:probe :- Body)), fail), error(Found, _), true),
    Found = Formal.

%% defining(+File, +PI, -From) is nondet.
%
% From is the offset of a clause of a predicate in File.
defining(File, PI, From) :-
    clause_in(File, Clause, From),
    synod_program:clause_pi(Clause, _, PI).
