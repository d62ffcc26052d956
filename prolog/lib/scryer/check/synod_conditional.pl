/** Conditional compilation: `:- if(Goal).`, `:- elif(Goal).`, `:- else.` and `:- endif.`

The check pass decides the conditions. The host leaves the directives, and the parts that are not taken, out of the text
that it gives to the loader. So a condition is decided before any clause is loaded.
*/

:- module(synod_conditional, [check_conditional/4, end_conditionals/1, is_conditional/1]).

:- use_module(library(synod_directives)).
:- use_module(library(synod_host)).

:- dynamic(open_if/2).          % File, From: innermost first
:- dynamic(has_conditional/1).  % File

%% is_conditional(@Term) is semidet.
is_conditional(Term) :-
    conditional(Term, _).

conditional(Term, Directive) :-
    nonvar(Term),
    Term = (:- Directive0),
    nonvar(Directive0),
    keyword(Directive0),
    Directive = Directive0.

keyword(if(_)).
keyword(elif(_)).
keyword(else).
keyword(endif).

%% check_conditional(+Term, +Stream, +File, +From) is det.
%
% Term was read at From. Reads on to where clauses are taken again.
check_conditional((:- Directive), Stream, File, From) :-
    (   Directive = if(_) ->
        asserta(open_if(File, From)),
        branch(Directive, Stream, File, From)
    ;   \+ open_if(File, _) -> host_do(problem(error, File, From, From, no_if))
    ;   leave(Directive, Stream, File)
    ),
    synod_source:position(Stream, To),
    host_do(left_out(File, From, To)),
    assertz(has_conditional(File)).

% No branch has been taken so far.
branch(if(Goal), Stream, File, From) :-
    (   decided(Goal, File, From) -> true
    ;   next_branch(Stream, 0, Directive, At) -> branch(Directive, Stream, File, At)
    ;   true
    ).
branch(elif(Goal), Stream, File, From) :-
    branch(if(Goal), Stream, File, From).
branch(else, _, _, _).
branch(endif, _, File, _) :-
    once(retract(open_if(File, _))).

% A branch has been taken.
leave(Directive, Stream, File) :-
    (   Directive == endif -> branch(endif, Stream, File, _)
    ;   next_branch(Stream, 0, Next, _) -> leave(Next, Stream, File)
    ;   true
    ).

% Fails at the end of the file. What is passed over may have another system's syntax.
next_branch(Stream, Depth, Directive, At) :-
    synod_source:next_term(Stream, Term, _, _, From, To, _),
    (   To > From -> true
    ;   catch(get_char(Stream, Char), _, fail), Char \== end_of_file
    ),
    (   \+ is_conditional(Term) -> next_branch(Stream, Depth, Directive, At)
    ;   Term = (:- if(_)) -> Deeper is Depth+1, next_branch(Stream, Deeper, Directive, At)
    ;   Depth =:= 0 -> Term = (:- Directive), At = From
    ;   Term = (:- endif) -> Outer is Depth-1, next_branch(Stream, Outer, Directive, At)
    ;   next_branch(Stream, Depth, Directive, At)
    ).

%% end_conditionals(+File) is semidet.
%
% To be called at the end of a file. True if the file has any.
end_conditionals(File) :-
    (   retract(open_if(File, From)), host_do(problem(error, File, From, From, no_endif)), fail
    ;   once(has_conditional(File))
    ).

%%%% Conditions.

decided(Goal, File, From) :-
    catch(synod_conditional:holds(Goal), Ball, true),
    (   var(Ball) -> true
    ;   Ball = not_loaded(PI) -> host_do(problem(error, File, From, From, no_condition(PI)))
    ;   synod_printing:ball_chars(Ball, Chars),
        host_do(problem(error, File, From, From, thrown(Chars)))
    ).

holds(Goal) :-
    (   \+ callable(Goal) -> call(Goal)
    ;   Goal = (A, B) -> holds(A), holds(B)
    ;   Goal = (A ; B), nonvar(A), A = (If -> Then) -> ( holds(If) -> holds(Then) ; holds(B) )
    ;   Goal = (A ; B) -> ( holds(A) ; holds(B) )
    ;   Goal = (\+ A) -> \+ holds(A)
    ;   Goal = catch(A, Ball, B) -> catch(synod_conditional:holds(A), Thrown, synod_conditional:caught(Thrown, Ball, B))
    ;   Goal = current_prolog_flag(_, _) -> catch(Goal, error(domain_error(_, _), _), fail)
    ;   Goal = current_predicate(PI) -> is_defined(PI)
    ;   Goal = exists_source(Source) -> exists_source(Source)
    ;   functor(Goal, Name, Arity),
        (   '$built_in_property'(Name, Arity) -> call(Goal)
        ;   throw(not_loaded(Name/Arity))
        )
    ).

% The program's own predicates cannot be called yet, which is no answer about them.
caught(Thrown, Ball, Recovery) :-
    (   \+ ( Thrown = not_loaded(PI), synod_program:seen(_, PI) ), Thrown = Ball -> holds(Recovery)
    ;   throw(Thrown)
    ).

% By the text so far, or by a library from which it would be imported.
is_defined(Name/Arity) :-
    (   synod_program:seen(_, Name/Arity)
    ;   atom(Name), integer(Arity),
        (   synod_calls:known(Name, Arity) -> true
        ;   '$built_in_property'(Name, Arity) -> true
        ;   synod_program:defines(user, Name, Arity) -> true
        ;   \+ synod_imports:no_imports, host(imports([Name/Arity], []), [_|_])
        )
    ).

exists_source(Source) :-
    (   same_directive(use_module(Source), use_module(Other)) -> exists_source(Other)
    ;   Source = library(_) -> catch(synod_imports:use_library(Source), _, fail)
    ;   synod_source:path_atom(Source, Path),
        once(open_if(File, _)),
        host(resolve(File, Path), [_|_])
    ).
