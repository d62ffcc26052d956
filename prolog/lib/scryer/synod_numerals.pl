/** Numbers as text: the numeric directives of format/2, for library(format), library(swi) and agent_log/3.

The results are those of SWI-Prolog. A float is rounded as the exact fraction that it is, and a tie to the even digit, as
in C. The tie of a rational is rounded away from zero.
*/

:- module(synod_numerals, []).

:- use_module(library(lists), [append/3, length/2]).

%% directive(?Letter, ?Type, ?Default) is nondet.
%
% The directive writes a value of this type, and has this count if the format gives none.
directive(d, integer, 0).
directive('D', integer, 0).
directive('U', integer, 0).
directive('I', integer, 3).
directive(r, integer, 8).
directive('R', integer, 8).
directive(f, number, 6).
directive(e, number, 6).
directive('E', number, 6).
directive(g, number, 6).
directive('G', number, 6).

%% numeral(+Letter, +Count, +Number, -Chars) is det.
numeral(Letter, Count, Number, Chars) :-
    Magnitude is abs(Number),
    unsigned(Letter, Count, Magnitude, Digits),
    (   Number < 0 -> Chars = [-|Digits]
    ;   Chars = Digits
    ).

unsigned(d, Places, N, Chars) :- decimal(N, Places, Chars).
unsigned('D', Places, N, Chars) :- grouped_decimal(N, Places, 3, ',', Chars).
unsigned('U', Places, N, Chars) :- grouped_decimal(N, Places, 3, '_', Chars).
unsigned('I', Size, N, Chars) :- grouped_decimal(N, 0, Size, '_', Chars).
unsigned(r, Radix, N, Chars) :- in_radix(N, Radix, 0'a, Chars).
unsigned('R', Radix, N, Chars) :- in_radix(N, Radix, 0'A, Chars).
unsigned(f, Places, X, Chars) :- fraction(X, Fraction), rounded(Fraction, Places, N), decimal(N, Places, Chars).
unsigned(e, Places, X, Chars) :- exponential(X, Places, e, Chars).
unsigned('E', Places, X, Chars) :- exponential(X, Places, 'E', Chars).
unsigned(g, Digits, X, Chars) :- general(X, Digits, e, Chars).
unsigned('G', Digits, X, Chars) :- general(X, Digits, 'E', Chars).

%%%% Integers.

% decimal(+N, +Places, -Chars): the last digits of N stand behind a point.
decimal(N, Places, Chars) :-
    Whole is N // 10^Places,
    number_chars(Whole, Digits),
    with_places(Digits, N, Places, Chars).

grouped_decimal(N, Places, Size, Separator, Chars) :-
    Whole is N // 10^Places,
    number_chars(Whole, Digits),
    length(Digits, Length),
    grouped(Digits, Length, Size, Separator, Grouped),
    with_places(Grouped, N, Places, Chars).

with_places(Whole, N, Places, Chars) :-
    (   Places =:= 0 -> Chars = Whole
    ;   % The digit in front keeps the zeros behind it.
        Padded is 10^Places + N mod 10^Places,
        number_chars(Padded, Digits),
        Digits = [_|Last],
        append(Whole, ['.'|Last], Chars)
    ).

grouped([], _, _, _, []).
grouped([Digit|Digits], Length, Size, Separator, [Digit|Chars]) :-
    Left is Length-1,
    grouped(Digits, Left, Size, Separator, Rest),
    (   Left > 0, Size > 0, Left mod Size =:= 0 -> Chars = [Separator|Rest]
    ;   Chars = Rest
    ).

in_radix(N, Radix, Ten, Chars) :-
    (   Radix >= 2, Radix =< 36 -> in_radix(N, Radix, Ten, [], Chars)
    ;   throw(error(domain_error(radix, Radix), format/2))
    ).

in_radix(N, Radix, Ten, Later, Chars) :-
    Digit is floor(N mod Radix),
    (   Digit < 10 -> Code is 0'0+Digit
    ;   Code is Ten+Digit-10
    ),
    char_code(Char, Code),
    Rest is N // Radix,
    (   Rest =:= 0 -> Chars = [Char|Later]
    ;   in_radix(Rest, Radix, Ten, [Char|Later], Chars)
    ).

%%%% Other numbers.

% As 1.5e+00.
exponential(X, Places, Letter, Chars) :-
    significant(X, Places, N, Exponent),
    decimal(N, Places, Mantissa),
    with_exponent(Mantissa, Letter, Exponent, Chars).

with_exponent(Mantissa, Letter, Exponent, Chars) :-
    ( Exponent < 0 -> Sign = (-) ; Sign = (+) ),
    Magnitude is abs(Exponent),
    number_chars(Magnitude, Digits),
    (   Magnitude < 10 -> append(Mantissa, [Letter, Sign, '0'|Digits], Chars)
    ;   append(Mantissa, [Letter, Sign|Digits], Chars)
    ).

% With at most so many significant digits, and an exponent only if the number is very small or large.
general(X, Digits, Letter, Chars) :-
    Places is max(Digits, 1)-1,
    significant(X, Places, N, Exponent),
    Fixed is Places-Exponent,
    (   Exponent >= -4, Fixed >= 0 -> shortest_decimal(N, Fixed, Chars)
    ;   shortest_decimal(N, Places, Mantissa),
        with_exponent(Mantissa, Letter, Exponent, Chars)
    ).

shortest_decimal(N, Places, Chars) :-
    (   Places > 0, N mod 10 =:= 0 ->
        Shorter is N // 10,
        Fewer is Places-1,
        shortest_decimal(Shorter, Fewer, Chars)
    ;   decimal(N, Places, Chars)
    ).

% significant(+X, +Places, -N, -Exponent): X is about N/10^Places * 10^Exponent, and N has one digit more than Places.
significant(X, Places, N, Exponent) :-
    fraction(X, Fraction),
    exponent(Fraction, Exact),
    Shift is Places-Exact,
    rounded(Fraction, Shift, Rounded),
    (   Rounded >= 10^(Places+1) -> N is Rounded // 10, Exponent is Exact+1
    ;   N = Rounded, Exponent = Exact
    ).

exponent(fraction(A, B, _), Exponent) :-
    number_chars(A, As),
    number_chars(B, Bs),
    length(As, Above),
    length(Bs, Below),
    (   A > 0, A * 10^Below < B * 10^Above -> Exponent is Above-Below-1
    ;   Exponent is Above-Below
    ).

% rounded(+Fraction, +Shift, -N): N is the integer that is nearest to Fraction * 10^Shift.
rounded(fraction(A0, B0, Tie), Shift, N) :-
    A is A0 * 10^max(Shift, 0),
    B is B0 * 10^max(-Shift, 0),
    Up is (2*A+B) // (2*B),
    (   Tie == even, (2*A+B) mod (2*B) =:= 0 -> N is Up - Up mod 2
    ;   N = Up
    ).

% fraction(+X, -Fraction): X is exactly A/B of fraction(A, B, Tie).
fraction(X, fraction(X, 1, even)) :-
    integer(X),
    !.
fraction(X, fraction(A, B, Tie)) :-
    ( float(X) -> Tie = even ; Tie = away ),
    Rational is X rdiv 1,
    % The machine has no functions for the parts of a rational.
    '$write_term_to_chars'(Chars, Rational, true, false, true, [], 0, false),
    append(Chars, " .", Text),
    '$read_from_chars'(Text, Parts),
    (   integer(Parts) -> A = Parts, B = 1
    ;   Parts = rdiv(A, B)
    ).
