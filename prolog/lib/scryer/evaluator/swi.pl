%%%% The predicates of library(swi) that the evaluator has in another way. It runs the library's own clauses of all others.

string(X) :- '$is_text'(X).
is_text(X) :- '$is_text'(X).
is_list(X) :- complete(X), \+ ( '$has_dialect'(swi), '$is_text'(X) ).

assert(Fact) :- assertz(Fact).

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

% The machine loads these libraries at the first call.
dif(X, Y) :- '$dif'(X, Y).
assoc_to_keys(Assoc, Keys) :- 'library(assoc)':assoc_to_keys(Assoc, Keys).
assoc_to_list(Assoc, Pairs) :- 'library(assoc)':assoc_to_list(Assoc, Pairs).
assoc_to_values(Assoc, Values) :- 'library(assoc)':assoc_to_values(Assoc, Values).
empty_assoc(Assoc) :- 'library(assoc)':empty_assoc(Assoc).
get_assoc(Key, Assoc, Value) :- 'library(assoc)':get_assoc(Key, Assoc, Value).
list_to_assoc(Pairs, Assoc) :- 'library(assoc)':list_to_assoc(Pairs, Assoc).
put_assoc(Key, Assoc0, Value, Assoc) :- 'library(assoc)':put_assoc(Key, Assoc0, Value, Assoc).
ord_memberchk(X, Set) :- 'library(ordsets)':ord_memberchk(X, Set).
ord_subtract(As, Bs, Cs) :- 'library(ordsets)':ord_subtract(As, Bs, Cs).
ord_union(As, Bs, Cs) :- 'library(ordsets)':ord_union(As, Bs, Cs).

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
