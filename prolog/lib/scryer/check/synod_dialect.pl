/** Goals that SWI-Prolog solves otherwise than the engine does.

Those that the engine would refuse as they are written go to library(swi), each by itself.
Those that it solves with another result are warned of.
*/

:- module(synod_dialect, [note_dialect/2, only_swi/2]).

:- use_module(library(lists), [member/2]).

:- dynamic(divides/4).          % File, From, To, Operator: a goal evaluates / or ** of what may be integers
:- dynamic(maps_case/3).        % File, From, To: char_type/2 with a type that is a test in SWI-Prolog
:- dynamic(needs_swi/2).        % File, PI: a goal of it goes to library(swi)
:- dynamic(writes_text/4).      % File, From, To, Text: a goal writes it as a term
:- dynamic(formats_term/3).     % File, From, To: a goal has ~w in its format

%% note_dialect(+Goal, +Place) is nondet.
%
% Notes what it finds as a side effect, and may fail. Place is as in synod_calls.
note_dialect(Goal, goal) :-
    only_swi(Goal, _),
    functor(Goal, Name, Arity),
    \+ synod_program:defined(Name, Arity, _),
    synod_host:fetch_library(swi).
note_dialect(Goal, P) :-
    P = p(File, From, To, _, _),
    (   only_swi(Goal, _) -> functor(Goal, Name, Arity), \+ needs_swi(File, Name/Arity), assertz(needs_swi(File, Name/Arity))
    ;   note_division(Goal, P)
    ;   note_case(Goal, P)
    ;   written(Goal, Text), is_text(Text), assertz(writes_text(File, From, To, Text))
    ).
note_dialect(Goal, p(File, From, To, _, _)) :-
    format_call(Goal, Format, _),
    is_text(Format),
    has_directive(Format, w),
    assertz(formats_term(File, From, To)).

%% only_swi(+Goal, -Other) is semidet.
%
% Goal is an error without library(swi), which solves Other for it.
only_swi(format(Text, Arguments), format_(Text, Arguments)) :-
    formats_as_swi(Text, Arguments).
only_swi(format(Sink, Text, Arguments), format_(Sink, Text, Arguments)) :-
    ( is_text_sink(Sink) -> true ; formats_as_swi(Text, Arguments) ).
only_swi(between(Low, High, N), between(Low, High, N)) :-
    ( High == inf -> true ; High == infinite ).
only_swi(char_type(Char, Type), char_type(Char, Type)) :-
    \+ \+ ( nonvar(Type), member(Type, [
        cntrl, csym, csymf, digit, digit(_), end_of_line, graph, newline, paren, period, print, punct, quote, space, to_lower(_),
        to_upper(_), white, xdigit(_)
    ]) ).
only_swi(X is A, is_(X, A)) :- has_swi_function(A).
only_swi(A =:= B, compared(=:=, A, B)) :- has_swi_function(A-B).
only_swi(A =\= B, compared(=\=, A, B)) :- has_swi_function(A-B).
only_swi(A < B, compared(<, A, B)) :- has_swi_function(A-B).
only_swi(A > B, compared(>, A, B)) :- has_swi_function(A-B).
only_swi(A =< B, compared(=<, A, B)) :- has_swi_function(A-B).
only_swi(A >= B, compared(>=, A, B)) :- has_swi_function(A-B).

is_text_sink(Sink) :-
    compound(Sink),
    member(Sink, [atom(_), chars(_), codes(_), codes(_, _), string(_)]),
    !.

has_swi_function(Expression) :-
    callable(Expression),
    Expression =.. [Name|Arguments],
    functor(Expression, Name, Arity),
    (   is_swi_function(Name, Arity) -> true
    ;   member(Argument, Arguments), has_swi_function(Argument) -> true
    ).

% The solver has the same list, to leave them to the machine.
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

note_case(char_type(_, Type), p(File, From, To, [], _)) :-
    nonvar(Type),
    member(Type, [upper(_), lower(_)]),
    assertz(maps_case(File, From, To)).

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
formats_as_swi(Text, Arguments) :-
    (   atom(Text), Text \== [] -> true
    ;   Arguments \= [], Arguments \= [_|_]
    ).

format_call(format(Text), Text, []).
format_call(format(Text, Arguments), Text, Arguments).
format_call(format(_, Text, Arguments), Text, Arguments).
