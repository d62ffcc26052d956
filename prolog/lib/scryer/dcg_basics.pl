/** SWI-Prolog's library(dcg/basics): nonterminals for common parts of texts.

```
:- use_module(library(dcg/basics)).

setting(Name, Value) --> csyms(Name), whites, "=", whites, number(Value), eol.
```

The text is a list of codes, as in SWI-Prolog, or a list of characters. What a nonterminal takes out
of it, such as the digits of digits//1, is a list of the same kind. Text that is generated consists
of codes if nothing is known of it.
*/

:- module(dcg_basics, [
    alpha_to_lower/3, atom/3, blank/2, blanks/2, blanks_to_nl/2, csym/3, csyms/2, digit/3, digits/3,
    eol/2, eos/2, float/3, integer/3, nonblank/3, nonblanks/3, number/3, prolog_symbol/3,
    prolog_var_name/3, remainder/3, string/3, string_without/4, white/2, whites/2, xdigit/3,
    xdigits/3, xinteger/3
]).

:- use_module(library(dcgs)).
:- use_module(library(lists), [append/3, member/2]).

% char(-Char, +Item): the character of a code or character. The items may be words, too.
char(Char, Item) :-
    (   integer(Item) -> char_code(Char, Item)
    ;   atom(Item),
        atom_length(Item, 1),
        Char = Item
    ).

chars([], []).
chars([C|Cs], [X|Xs]) :-
    char(C, X),
    chars(Cs, Xs).

% generated(+Chars, ?Text, ?Rest): Text is Chars and Rest, of the kind that Text begins with.
generated(Chars, Text, Rest) :-
    (   nonvar(Text), Text = [X|_], atom(X) -> append(Chars, Rest, Text)
    ;   codes(Chars, Rest, Codes),
        Text = Codes
    ).

codes([], Rest, Rest).
codes([C|Cs], Rest, [X|Xs]) :-
    char_code(C, X),
    codes(Cs, Rest, Xs).

% type(+Type, +Item)
type(Type, Item) :-
    nonvar(Item),
    char(Char, Item),
    of_type(Type, Char).

of_type(white, C) :- ( C == ' ' ; C == '\t' ), !.
of_type(space, C) :- '$char_type'(C, whitespace).
of_type(graph, C) :- \+ '$char_type'(C, whitespace), \+ '$char_type'(C, control).
of_type(csym, C) :- ( C == '_' ; '$char_type'(C, alphanumeric) ), !.
of_type(digit, C) :- '$char_type'(C, decimal_digit).
of_type(symbol, C) :- member(C, "#$&*+-./:<=>?@\\^~"), !.
of_type(var_start, C) :- ( C == '_' ; '$char_type'(C, upper(_)), \+ '$char_type'(C, lower(_)) ), !.
of_type(is(C), C).

item(Type, X) -->
    [X],
    { type(Type, X) }.

% As many as there are.
items(Type, [X|Xs]) -->
    item(Type, X),
    !,
    items(Type, Xs).
items(_, []) -->
    [].

%%%% White space, lines and the end.

white --> item(white, _).
whites --> items(white, _).
blank --> item(space, _).
blanks --> items(space, _).
nonblank(X) --> item(graph, X).
nonblanks(Xs) --> items(graph, Xs).

%% blanks_to_nl// is semidet.
%
% Skips white space up to the end of the line or text.
blanks_to_nl -->
    item(space, X),
    !,
    (   { type(is('\n'), X) } -> []
    ;   blanks_to_nl
    ).
blanks_to_nl -->
    eos.

eol --> item(is('\n'), _), !.
eol --> item(is('\r'), _), item(is('\n'), _), !.
eol --> eos.

eos([], []).

%%%% Any text.

%% string(-Text)// is nondet.
%
% The shortest first.
string([]) --> [].
string([X|Xs]) --> [X], string(Xs).

%% string_without(+End, -Text)// is det.
%
% The longest text without a character of End.
string_without(End, Xs) -->
    { chars(Ends, End) },
    without(Ends, Xs).

without(Ends, [X|Xs]) -->
    [X],
    { char(C, X), \+ member(C, Ends) },
    !,
    without(Ends, Xs).
without(_, []) -->
    [].

remainder(Xs, Xs, []).

%% alpha_to_lower(?Lower)// is semidet.
%
% A letter; Lower is its lower case.
alpha_to_lower(Lower) -->
    [X],
    (   { var(X) } -> { X = Lower }
    ;   { char(C, X), '$char_type'(C, alphabetic), lower(C, L) },
        { integer(X) -> char_code(L, Lower) ; Lower = L }
    ).

lower(C, L) :-
    char_code(C, X),
    (   X >= 0'A, X =< 0'Z ->
        Y is X+32,
        char_code(L, Y)
    ;   L = C
    ).

%%%% Numbers. A number that is given is written.

digit(X) --> item(digit, X).
digits(Xs) --> items(digit, Xs).

integer(N, Text, Rest) :-
    (   nonvar(N) ->
        integer(N),
        number_chars(N, Chars),
        generated(Chars, Text, Rest)
    ;   signed(Chars, [], Text, Rest),
        number_chars(N, Chars)
    ).

float(N, Text, Rest) :-
    (   nonvar(N) -> number(N, Text, Rest)
    ;   number(N, Text, Rest),
        float(N)
    ).

number(N, Text, Rest) :-
    (   nonvar(N) ->
        number_chars(N, Chars),
        generated(Chars, Text, Rest)
    ;   signed(Chars, Chars1, Text, Text1),
        fraction(Fraction, Chars1, Chars2, Text1, Text2),
        exponent(Fraction, Chars2, Text2, Rest),
        number_chars(N, Chars)
    ).

% signed(-Chars, ?Chars1): an optional sign and digits.
signed(Chars, Chars1) -->
    (   item(is(-), _) -> { Chars = [-|Chars2] }
    ;   item(is(+), _) -> { Chars = Chars2 }
    ;   { Chars = Chars2 }
    ),
    some_digits(Chars2, Chars1).

some_digits(Chars, Chars1) -->
    digits([X|Xs]),
    { chars(Ds, [X|Xs]), append(Ds, Chars1, Chars) }.

fraction(Fraction, Chars, Chars1) -->
    (   item(is('.'), _), some_digits(Ds, Chars1) ->
        { Chars = ['.'|Ds], Fraction = true }
    ;   { Chars = Chars1, Fraction = false }
    ).

% The engine reads 1.0e5, but not 1e5.
exponent(Fraction, Chars) -->
    (   ( item(is(e), _) ; item(is('E'), _) ), signed(Ds, []) ->
        { Fraction == true -> Chars = [e|Ds] ; Chars = ['.','0',e|Ds] }
    ;   { Chars = [] }
    ).

%% xdigit(-Weight)// is semidet.
xdigit(Weight) -->
    [X],
    { nonvar(X), char(C, X), '$char_type'(C, hexadecimal_digit), number_chars(Weight, ['0',x,C]) }.

xdigits([W|Ws]) -->
    xdigit(W),
    !,
    xdigits(Ws).
xdigits([]) -->
    [].

xinteger(N, Text, Rest) :-
    (   nonvar(N) ->
        hexadecimal(N, [], Chars),
        generated(Chars, Text, Rest)
    ;   xdigits([W|Ws], Text, Rest),
        value([W|Ws], 0, N)
    ).

value([], N, N).
value([W|Ws], N0, N) :-
    N1 is N0*16+W,
    value(Ws, N1, N).

hexadecimal(N, Chars0, Chars) :-
    W is N mod 16,
    ( W < 10 -> Code is W+0'0 ; Code is W-10+0'a ),
    char_code(Char, Code),
    (   N < 16 -> Chars = [Char|Chars0]
    ;   N1 is N // 16,
        hexadecimal(N1, [Char|Chars0], Chars)
    ).

%%%% Names.

csym(X) --> item(csym, X).
csyms --> items(csym, _).

%% prolog_symbol(?Atom)// is semidet.
%
% An atom of symbol characters, such as `=..`.
prolog_symbol(Atom, Text, Rest) :-
    (   nonvar(Atom) -> atom(Atom, Text, Rest)
    ;   items(symbol, [X|Xs], Text, Rest),
        chars(Chars, [X|Xs]),
        atom_chars(Atom, Chars)
    ).

%% prolog_var_name(?Name)// is semidet.
prolog_var_name(Name, Text, Rest) :-
    (   nonvar(Name) -> atom(Name, Text, Rest)
    ;   item(var_start, X, Text, Text1),
        items(csym, Xs, Text1, Rest),
        chars(Chars, [X|Xs]),
        atom_chars(Name, Chars)
    ).

%% atom(+Atom)// is det.
%
% Writes Atom.
atom(Atom, Text, Rest) :-
    (   var(Atom) -> throw(error(instantiation_error, atom//1))
    ;   number(Atom) -> number_chars(Atom, Chars)
    ;   atom_chars(Atom, Chars)
    ),
    generated(Chars, Text, Rest).
