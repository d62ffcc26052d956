/** Goals that SWI-Prolog solves otherwise than the engine does.

Those that the engine would refuse have library(swi) imported. Those that it solves with another result are warned of.
*/

:- module(synod_dialect, [note_dialect/2]).

:- use_module(library(lists), [member/2]).

:- dynamic(divides/4).          % File, From, To, Operator: a goal evaluates / or ** of what may be integers
:- dynamic(char_test/4).        % File, From, To, Kind: char_type/2 with a type that is SWI-Prolog's (swi), or differs there (case)
:- dynamic(needs_swi/4).        % File, From, To, PI: a goal is an error without library(swi), for this predicate or function
:- dynamic(writes_text/4).      % File, From, To, Text: a goal writes it as a term
:- dynamic(formats_term/3).     % File, From, To: a goal has ~w in its format

%% note_dialect(+Goal, +Place) is nondet.
%
% Notes what it finds as a side effect, and may fail. Place is as in synod_calls.
note_dialect(Goal, P) :-
    P = p(File, From, To, _, _),
    (   note_division(Goal, P)
    ;   note_char_test(Goal, P)
    ;   only_swi(Goal, PI), \+ needs_swi(File, _, _, PI), assertz(needs_swi(File, From, To, PI))
    ;   format_call(Goal, Format, _), is_text(Format), has_directive(Format, w), assertz(formats_term(File, From, To))
    ;   written(Goal, Text), is_text(Text), assertz(writes_text(File, From, To, Text))
    ).

only_swi(Goal, format/2) :-
    formats_as_swi(Goal).
only_swi(format(Sink, _, _), format/3) :-
    is_text_sink(Sink).
only_swi(between(_, High, _), between/3) :-
    ( High == inf ; High == infinite ).
only_swi(Goal, PI) :-
    evaluates(Goal, Expression),
    swi_function(Expression, PI).

is_text_sink(Sink) :-
    compound(Sink),
    member(Sink, [atom(_), chars(_), codes(_), codes(_, _), string(_)]),
    !.

evaluates(_ is A, A).
evaluates(A =:= B, A-B).
evaluates(A =\= B, A-B).
evaluates(A < B, A-B).
evaluates(A > B, A-B).
evaluates(A =< B, A-B).
evaluates(A >= B, A-B).

swi_function(Expression, PI) :-
    callable(Expression),
    Expression =.. [Name|Arguments],
    functor(Expression, Name, Arity),
    (   is_swi_function(Name, Arity) -> PI = Name/Arity
    ;   member(Argument, Arguments),
        swi_function(Argument, PI)
    ).

is_swi_function(atan, 2).
is_swi_function(copysign, 2).
is_swi_function(cputime, 0).
is_swi_function(integer, 1).
is_swi_function(log, 2).
is_swi_function(log10, 1).
is_swi_function(log2, 1).
is_swi_function(msb, 1).
is_swi_function(random, 1).
is_swi_function(random_float, 0).
is_swi_function(realtime, 0).

written(write(Term), Term).
written(write(_, Term), Term).
written(Goal, Term) :-
    format_call(Goal, Format, Arguments),
    is_text(Format),
    \+ has_directive(Format, s),
    synod_terms:is_list(Arguments),
    member(Term, Arguments).

is_text(Term) :-
    '$is_partial_string'(Term),
    synod_terms:is_list(Term),
    \+ ( member(Char, Term), \+ ( atom(Char), atom_length(Char, 1) ) ).

has_directive([A, B|Chars], Letter) :-
    (   A == (~), B == Letter -> true
    ;   has_directive([B|Chars], Letter)
    ).

note_char_test(char_type(_, Type), p(File, From, To, [], _)) :-
    nonvar(Type),
    (   member(Type, [upper(_), lower(_)]) -> Kind = case
    ;   member(Type, [
            cntrl, csym, csymf, digit, digit(_), end_of_line, graph, newline, paren, period, print, punct, quote, space,
            to_lower(_), to_upper(_), white, xdigit(_)
        ]) -> Kind = swi
    ),
    assertz(char_test(File, From, To, Kind)).

note_division(_ is Expression, p(File, From, To, _, _)) :-
    division(Expression, Operator),
    \+ divides(File, _, _, Operator),
    assertz(divides(File, From, To, Operator)).

division(Expression, Operator) :-
    compound(Expression),
    Expression =.. [Name|Arguments],
    (   member(Name, [(/), (**)]),
        \+ ( member(Argument, Arguments), is_float(Argument) ),
        Operator = Name
    ;   % These make the same of 2 and 2.0.
        \+ member(Name, [ceiling, float, floor, round, truncate]),
        member(Part, Arguments),
        division(Part, Operator)
    ).

is_float(Expression) :-
    nonvar(Expression),
    ( float(Expression) ; Expression = float(_) ).

% SWI-Prolog takes an atom for text, and one argument without a list; the engine does not.
formats_as_swi(Goal) :-
    format_call(Goal, Text, Arguments),
    (   atom(Text), Text \== [] -> true
    ;   Arguments \= [], Arguments \= [_|_]
    ).

format_call(format(Text), Text, []).
format_call(format(Text, Arguments), Text, Arguments).
format_call(format(_, Text, Arguments), Text, Arguments).
