/** Tells the host the answers of a goal, and what it has thrown. */

:- module(synod_answers, [answer/3, residuals/3, threw/1]).

:- use_module(library(apply), [maplist/3, maplist/4]).
:- use_module(library(lists), [append/3, member/2]).
:- use_module(library(synod_host)).
:- use_module(library(synod_names), [visible_names/1]).
:- use_module(library(synod_printing)).
:- use_module(library(synod_program)).

%% answer(+Form, +IsOpen, -Word) is det.
%
% Form is goal(Goal) for another agent, text(Names) or terms(Names) for a client, and outputs(v(...)) for a typed call, whose
% names the host knows. Word is k if another answer is wanted.
answer(outputs(Values), IsOpen, Word) :-
    Values =.. [_|Outputs],
    (   are_simple(Outputs), residuals([], _, []) -> ( IsOpen == true -> host(Values, Word) ; host(last(Values), Word) )
    ;   host(goal_names, names(_, Names)),
        maplist(equation, Names, Outputs, Equations),
        answer(terms(Equations), IsOpen, Word)
    ).
answer(goal(Goal), IsOpen, Word) :-
    residuals(Goal, Plain, Residuals),
    host(answer_term(IsOpen, answer(Plain, Residuals)), Word).
answer(terms(Names), IsOpen, Word) :-
    (   residuals(Names, _, []), is_term(Names) -> host(answer_terms(IsOpen, Names), Word)
    ;   answer(text(Names), IsOpen, Word)
    ).
answer(text(Constrained), IsOpen, Word) :-
    residuals(Constrained, Names, Residuals),
    equations(Names, Equations, Free),
    all_names(Equations+Residuals, Free, All),
    maplist(binding(All), Equations, Bindings),
    maplist(residual_text(All), Residuals, Goals),
    maplist(equation_text, Bindings, Texts),
    append(Texts, Goals, Parts),
    conjunction(Parts, Text),
    host(answer(IsOpen, Text, Bindings, Goals), Word).

%% residuals(@Term, -Plain, -Goals) is det.
%
% Goals are the constraints on Term, the store of CHR, and `undefined` if that is what well-founded semantics makes of the answer.
residuals(Term, Plain, Goals) :-
    prolog:residual_goals(Stored, Undefined),
    ( '$tbl_delay_list'([_|_]) -> Undefined = [undefined] ; Undefined = [] ),
    (   Stored == [], term_attvars(Term, []) -> Plain = Term, Goals = []
    ;   copy_term(Term+Stored, Plain+Copied, Constraints),
        append(Copied, Constraints, Goals)
    ).

% A variable that is equal to a later one is shown by that one's name.
equations([], [], []).
equations([Name=Value|Names], Equations, Free) :-
    (   var(Value), \+ ( member(_=Other, Names), Other == Value ) -> Free = [Name=Value|Free1], Equations = Equations1
    ;   Free = Free1, Equations = [Name=Value|Equations1]
    ),
    equations(Names, Equations1, Free1).

binding(Names, Name=Value, b(Name, Text, Term)) :-
    (   cyclic_term(Value), term_factorized(Value, Whole, [Part=Cycle]), Whole == Part -> term_text(Cycle, 699, [Name=Whole|Names], Text)
    ;   term_text(Value, 699, Names, Text)
    ),
    ( is_term(Value) -> Term = t(Value) ; Term = none ).

% The usual values, for which the host need not be asked whether they are terms.
are_simple([]).
are_simple([Value|Values]) :-
    ( integer(Value) -> abs(Value) < 1<<60 ; string(Value) -> string_length(Value, Length), Length < 4096 ; blob(Value, text) ),
    are_simple(Values).

% Streams and cycles have a text only.
is_term(Value) :-
    ( integer(Value), abs(Value) < 1<<60 -> true ; catch(host_do(is_term(Value)), error(_, _), fail) ).

equation(Name, Value, Name=Value).

equation_text(b(Name, Value, _), Text) :-
    atomics_to_string([Name, ' = ', Value], Text).

residual_text(Names, Goal, Text) :-
    program_module(Module),
    (   Goal = Home:Plain, predicate_property(Module:Plain, implementation_module(Home)) -> true
    ;   Plain = Goal
    ),
    term_text(Plain, 999, Names, Text).

conjunction([], true).
conjunction([Part|Parts], Text) :-
    findall(Piece, ( member(Next, Parts), member(Piece, [', ', Next]) ), Pieces),
    atomics_to_string([Part|Pieces], Text).

threw(Ball) :-
    ball_chars(Ball, Plain),
    (   subsumes_term(error(existence_error(procedure, _), _), Ball),
        Ball = error(existence_error(_, PI), _),
        strip_module(PI, _, Name/Arity),
        atom(Name) ->
        visible_names(Names),
        host(message(hint(Name, Arity, Names)), Hint),
        string_concat(Plain, Hint, Text)
    ;   Text = Plain
    ),
    (   is_term(Ball) -> host_do(goal_threw(Text, Ball))
    ;   Ball = error(Formal, _), is_term(Formal) -> host_do(goal_threw(Text, error(Formal, _)))
    ;   host_do(goal_threw(Text))
    ).
