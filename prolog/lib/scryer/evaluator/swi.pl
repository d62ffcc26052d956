%%%% The predicates of library(swi) that the evaluator has in another way. It runs the library's own clauses of all others.

string(X) :- '$is_text'(X).
is_text(X) :- '$is_text'(X).
is_list(X) :- complete(X), \+ '$is_text'(X).

string(Chars, String) :-
    ( '$string'(Chars, Text) -> String = Text ; '$beyond' ).

% All closures are called in the program.
in_user(Goal, Goal).

% The machine's errors show the module of the lambda's goal.
bind(Parameters, Arguments, Rest, _) :-
    (   Parameters == [] -> Rest = Arguments
    ;   nonvar(Parameters), Parameters = [P|Ps], Arguments = [A|As] -> P = A, bind(Ps, As, Rest, _)
    ;   '$beyond'
    ).

% The machine changes the clause that calls it.
setarg(_, _, _) :- '$beyond'.

styled(Term, Style, Chars) :-
    (   Style = style(Quoted, _, [], true, ","), '$written'(swi, Quoted, Term, Text) -> Chars = Text
    ;   '$beyond'
    ).

printed(_, _) :- '$beyond'.

put_text(Chars) :- '$print'(Chars).

% The evaluator prints nothing in a program that has column stops, so the column does not matter.
format_(Format, Arguments) :-
    (   plainly_formatted(Format, Arguments, Chars) -> '$print'(Chars)
    ;   '$beyond'
    ).

format_(Output, Format, Arguments) :-
    ( is_sink(Output) -> true ; '$beyond' ),
    ( plainly_formatted(Format, Arguments, Chars) -> true ; formatted(Format, Arguments, 0, Chars) ),
    sink(Output, Chars).

plainly_formatted(Format, Arguments, Chars) :-
    ( atom(Format), Format \== [] -> atom_chars(Format, Directives) ; Directives = Format ),
    ( complete(Arguments) -> All = Arguments ; All = [Arguments] ),
    '$format'(swi, Directives, All, Chars).
