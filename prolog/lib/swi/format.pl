%%%% format/1,2,3.

%% format(+Format, :Arguments) is det.
%
% Arguments that are no list are one argument. Calls of format/2 and format/3 are expanded to
% format_/2 and format_/3, because library(format) expands them everywhere.
format(Format) :- format_(Format, []).
format(Format, Arguments) :- format_(Format, Arguments).
format(Output, Format, Arguments) :- format_(Output, Format, Arguments).

format_(Format, Arguments) :-
    current_output(Stream),
    format_(Stream, Format, Arguments).

%% format(+Output, +Format, :Arguments) is det.
%
% Output is a stream or a sink of with_output_to/2.
format_(Output, Format, Arguments) :-
    (   var(Output) -> throw(error(instantiation_error, _))
    ;   is_sink(Output) ->
        formatted(Format, Arguments, 0, Chars),
        sink(Output, Chars)
    ;   compound(Output) -> must_be_sink(Output)
    ;   current_output(Stream), Stream == Output ->
        bb_get(swi_column, Column),
        formatted(Format, Arguments, Column, Chars),
        put_text(Chars)
    ;   formatted(Format, Arguments, 0, Chars),
        '$put_chars'(Output, Chars)
    ).

% formatted(+Format, +Arguments, +Column, -Chars): the output, if it begins in Column.
formatted(Format, Arguments, Column, Chars) :-
    text(Format, format, Fs),
    (   \+ complete(Arguments) -> directives(Fs, [Arguments], Items0, Left)
    ;   directives(Fs, Arguments, Items0, Left)
    ),
    (   Left == [] -> Items = Items0
        % A string is one argument, but cannot be told from a list of atoms of one character.
    ;   string(Arguments), directives(Fs, [Arguments], Items, []) -> true
    ;   throw(error(format('too many arguments'), _))
    ),
    (   '$is_partial_string'(Items) -> Chars = Items
    ;   columns(Items, Column, 0, Chars)
    ).

% directives(+Format, +Arguments, -Items, -Left): Items are characters, `fill(Char)`, `stop(Column)`
% and `plus(Columns)`; Left are arguments that were not used.
directives([], As, [], As).
directives([C|Fs], As, Items, Left) :-
    (   C == (~) ->
        argument(Fs, As, N, Fs1, As1),
        (   Fs1 = [D|Fs2] -> true
        ;   throw(error(existence_error(format_character, '\x0\'), _))
        ),
        (   plain(D, N, Items, Items1) -> As2 = As1
        ;   takes_argument(D) ->
            (   As1 = [A|As2] -> true
            ;   throw(error(format('not enough arguments'), _))
            ),
            directive(D, N, A, Items, Items1)
        ;   throw(error(existence_error(format_character, D), _))
        ),
        directives(Fs2, As2, Items1, Left)
    ;   Items = [C|Items1],
        directives(Fs, As, Items1, Left)
    ).

% argument(+Format, +Arguments, -N, -Format1, -Arguments1): the number before a directive, or
% `default`.
argument([C|Fs], As, N, Fs1, As1) :-
    (   C == '`', Fs = [D|Fs1] ->
        char_code(D, N),
        As1 = As
    ;   C == (*) ->
        (   As = [N|As1], integer(N), N >= 0 -> Fs1 = Fs
        ;   throw(error(format('no or negative integer for `*\' argument'), _))
        )
    ;   '$char_type'(C, decimal_digit) ->
        digits([C|Fs], Ds, Fs1),
        number_chars(N, Ds),
        As1 = As
    ;   N = default,
        Fs1 = [C|Fs],
        As1 = As
    ).
argument([], As, default, [], As).

digits([C|Cs], Ds, Rest) :-
    (   '$char_type'(C, decimal_digit) ->
        Ds = [C|Ds1],
        digits(Cs, Ds1, Rest)
    ;   Ds = [],
        Rest = [C|Cs]
    ).
digits([], [], []).

count(default, N, N) :- !.
count(N, _, N).

plain(~, _, [~|Is], Is).
plain(n, N0, Is0, Is) :- count(N0, 1, N), repeated(N, '\n', Is0, Is).
plain(t, N0, [fill(C)|Is], Is) :- count(N0, 0' , N), char_code(C, N).
plain('|', N, [stop(N)|Is], Is).
plain(+, N0, [plus(N)|Is], Is) :- count(N0, 8, N).

takes_argument(D) :- memberchk(D, "wpqadDsefgcrRik@").

directive(w, _, A, Is0, Is) :- written(A, false, Cs), append(Cs, Is, Is0).
directive(p, _, A, Is0, Is) :- printed(A, Cs), append(Cs, Is, Is0).
directive(q, _, A, Is0, Is) :- written(A, true, Cs), append(Cs, Is, Is0).
directive(k, _, A, Is0, Is) :-
    '$write_term_to_chars'(Cs, A, true, false, true, [], 0, true),
    append(Cs, Is, Is0).
directive(i, _, _, Is, Is).
directive(a, _, A, Is0, Is) :-
    (   ( atomic(A) ; string(A) ) -> text(A, atomic, Cs), append(Cs, Is, Is0)
    ;   wrong(a, A)
    ).
directive(s, _, A, Is0, Is) :-
    (   nonvar(A), text_(A, Cs) -> append(Cs, Is, Is0)
    ;   wrong(s, A)
    ).
directive(c, N0, A, Is0, Is) :-
    (   integer(A) ->
        count(N0, 1, N),
        char_code(C, A),
        repeated(N, C, Is0, Is)
    ;   wrong(c, A)
    ).
directive(d, N, A, Is0, Is) :- decimal(d, N, A, Is0, Is).
directive('D', N, A, Is0, Is) :- decimal('D', N, A, Is0, Is).
directive(f, N, A, Is0, Is) :- float_text(fixed, N, A, Cs), append(Cs, Is, Is0).
directive(e, N, A, Is0, Is) :- float_text(exponential, N, A, Cs), append(Cs, Is, Is0).
directive(g, N, A, Is0, Is) :- float_text(general, N, A, Cs), append(Cs, Is, Is0).
directive(r, N, A, Is0, Is) :- radix(r, 0'a, N, A, Is0, Is).
directive('R', N, A, Is0, Is) :- radix('R', 0'A, N, A, Is0, Is).
directive(@, _, A, Is0, Is) :- in_user(A, G), collected(G, Cs), append(Cs, Is, Is0).

float_text(Form, N0, A, Cs) :-
    count(N0, 6, N),
    evaluated(A, X),
    (   Form == fixed -> fixed(X, N, Cs)
    ;   Form == exponential -> exponential(X, N, Cs)
    ;   general(X, N, Cs)
    ).

wrong(D, A) :- throw(error(format_argument_type(D, A), _)).

decimal(D, N0, A, Is0, Is) :-
    evaluated(A, X),
    (   integer(X) -> true
    ;   wrong(D, A)
    ),
    count(N0, 0, N),
    signed(X, Is0, Is1, X1),
    number_chars(X1, Ds0),
    '$skip_max_list'(L, _, Ds0, _),
    Zeros is N+1-L,
    repeated(Zeros, '0', Ds, Ds0),
    '$skip_max_list'(L1, _, Ds, _),
    Whole is L1-N,
    take(Whole, Ds, Ws),
    skip(Whole, Ds, Fs),
    (   D == d -> append(Ws, Is2, Is1)
    ;   grouped(Ws, Whole, Is1, Is2)
    ),
    (   Fs == [] -> Is2 = Is
    ;   Is2 = ['.'|Is3],
        append(Fs, Is, Is3)
    ).

signed(X, Cs0, Cs, Y) :-
    (   X < 0 ->
        Cs0 = [-|Cs],
        Y is -X
    ;   Cs0 = Cs,
        Y = X
    ).

grouped([], _, Cs, Cs).
grouped([D|Ds], N, [D|Cs0], Cs) :-
    N1 is N-1,
    (   N1 > 0, N1 mod 3 =:= 0 -> Cs0 = [','|Cs1]
    ;   Cs0 = Cs1
    ),
    grouped(Ds, N1, Cs1, Cs).

radix(D, Letter, N0, A, Is0, Is) :-
    count(N0, 8, Radix),
    evaluated(A, X),
    (   integer(X) -> true
    ;   wrong(D, A)
    ),
    signed(X, Is0, Is1, X1),
    in_radix(X1, Radix, Letter, Is, Is1).

in_radix(X, Radix, Letter, Cs0, Cs) :-
    D is X mod Radix,
    (   D < 10 -> Code is 0'0+D
    ;   Code is Letter+D-10
    ),
    char_code(C, Code),
    X1 is X // Radix,
    (   X1 =:= 0 -> Cs = [C|Cs0]
    ;   in_radix(X1, Radix, Letter, [C|Cs0], Cs)
    ).

% Floats are rounded as the exact fractions that they are, and a tie to the even digit, as C does.

% fixed(+Number, +Digits, -Chars): with so many digits after the point.
fixed(X, N, Chars) :-
    fraction(X, Sign, A, B),
    I is A*10^N,
    rounded(I, B, R),
    decimal(d, N, R, Cs, []),
    append(Sign, Cs, Chars).

% exponential(+Number, +Digits, -Chars): as 1.5e+00.
exponential(X, N, Chars) :-
    fraction(X, Sign, A, B),
    significant(A, B, N, R, E),
    decimal(d, N, R, Cs, Exponent),
    exponent(E, Exponent),
    append(Sign, Cs, Chars).

exponent(E, [e,Sign|Digits]) :-
    (   E < 0 -> Sign = (-)
    ;   Sign = (+)
    ),
    E1 is abs(E),
    number_chars(E1, Ds),
    (   Ds = [_] -> Digits = ['0'|Ds]
    ;   Digits = Ds
    ).

% general(+Number, +Digits, -Chars): with so many digits in all, in the shorter form.
general(X, N0, Chars) :-
    N is max(N0, 1)-1,
    fraction(X, Sign, A, B),
    significant(A, B, N, R, E),
    (   ( E < -4 ; E > N ) ->
        decimal(d, N, R, Cs0, []),
        exponent(E, Exponent)
    ;   Places is N-E,
        decimal(d, Places, R, Cs0, []),
        Exponent = []
    ),
    (   memberchk('.', Cs0) ->
        without_suffix(Cs0, "0", Cs1),
        without_suffix(Cs1, ".", Cs)
    ;   Cs = Cs0
    ),
    append([Sign,Cs,Exponent], Chars).

% fraction(+Number, -Sign, -A, -B): the number is A/B, with Sign before it.
fraction(X, Sign, A, B) :-
    (   X < 0 ->
        Sign = "-",
        X1 is -X
    ;   Sign = "",
        X1 = X
    ),
    (   integer(X1) ->
        A = X1,
        B = 1
    ;   float(X1) -> scaled(X1, 1, A, B)
    ;   % A rational; 60 digits are enough to round it.
        B is 10^60,
        A is truncate(X1*B)
    ).

scaled(X, B0, A, B) :-
    A0 is truncate(X),
    (   X =:= A0 ->
        A = A0,
        B = B0
    ;   X1 is X*65536.0,
        B1 is B0*65536,
        scaled(X1, B1, A, B)
    ).

rounded(A, B, R) :-
    Q is A // B,
    Twice is 2*(A-Q*B),
    (   ( Twice > B ; Twice =:= B, Q mod 2 =:= 1 ) -> R is Q+1
    ;   R = Q
    ).

% significant(+A, +B, +N, -R, -E): A/B is about R/10^N*10^E, and R has N+1 digits.
significant(A, B, N, R, E) :-
    (   A =:= 0 ->
        R = 0,
        E = 0
    ;   number_chars(A, As),
        number_chars(B, Bs),
        '$skip_max_list'(La, _, As, _),
        '$skip_max_list'(Lb, _, Bs, _),
        E0 is La-Lb,
        significant(E0, A, B, N, R, E)
    ).

significant(E0, A, B, N, R, E) :-
    Shift is N-E0,
    (   Shift >= 0 ->
        A1 is A*10^Shift,
        B1 = B
    ;   A1 = A,
        B1 is B*10^(-Shift)
    ),
    rounded(A1, B1, R0),
    (   R0 < 10^N ->
        E1 is E0-1,
        significant(E1, A, B, N, R, E)
    ;   R0 >= 10^(N+1) ->
        E1 is E0+1,
        significant(E1, A, B, N, R, E)
    ;   R = R0,
        E = E0
    ).

% columns(+Items, +Column, +Stop, -Chars): Stop is the last column stop.
columns(Items, Column, Stop, Chars) :-
    segment(Items, Segment, Rest),
    plain_text(Segment, Text, Fills),
    column(Text, Column, Column1),
    (   Rest == [] -> Chars = Text
    ;   Rest = [At|Items1],
        (   At = plus(N) -> Stop1 is Stop+N
        ;   At = stop(default) -> Stop1 = Column1
        ;   At = stop(Stop1)
        ),
        Pad is max(Stop1-Column1, 0),
        (   Fills =:= 0 ->
            append(Text, Chars1, Chars),
            repeated(Pad, ' ', Chars1, Chars2)
        ;   filled(Segment, 0, Fills, Pad, Chars, Chars2)
        ),
        % SWI-Prolog counts from the stop, even if the text has passed it.
        columns(Items1, Stop1, Stop1, Chars2)
    ).

segment([], [], []).
segment([I|Is], Segment, Rest) :-
    (   ( I = stop(_) ; I = plus(_) ) ->
        Segment = [],
        Rest = [I|Is]
    ;   Segment = [I|Segment1],
        segment(Is, Segment1, Rest)
    ).

plain_text([], [], 0).
plain_text([I|Is], Text, Fills) :-
    (   I = fill(_) ->
        plain_text(Is, Text, Fills1),
        Fills is Fills1+1
    ;   Text = [I|Text1],
        plain_text(Is, Text1, Fills)
    ).

% The fill numbered K gets its share of Pad; what is left over is spread evenly.
filled([], _, _, _, Cs, Cs).
filled([I|Is], K, Fills, Pad, Cs0, Cs) :-
    (   I = fill(C) ->
        K1 is K+1,
        N is (Pad*K1+(Fills-1)//2) // Fills-(Pad*K+(Fills-1)//2) // Fills,
        repeated(N, C, Cs0, Cs1),
        filled(Is, K1, Fills, Pad, Cs1, Cs)
    ;   Cs0 = [I|Cs1],
        filled(Is, K, Fills, Pad, Cs1, Cs)
    ).

%%%% Older predicates for output and input.

%% writef(+Text, +Arguments) is det.
%
% `%w` and `%d` in Text are the next argument; `\n` and `\l` as two characters are a line's end.
writef(Text) :- writef(Text, []).

writef(Text, Arguments) :-
    text(Text, text, Chars0),
    filled_in(Chars0, Arguments, Chars),
    put_text(Chars).

filled_in([], _, []).
filled_in([C|Cs], Arguments, Chars) :-
    (   C == ('%'), Cs = [D|Cs1], memberchk(D, "wds"), Arguments = [A|Arguments1] ->
        ( D == s -> text(A, text, As) ; written(A, false, As) ),
        append(As, Chars1, Chars),
        filled_in(Cs1, Arguments1, Chars1)
    ;   C == (\), Cs = [D|Cs1], memberchk(D, "nl") ->
        Chars = ['\n'|Chars1],
        filled_in(Cs1, Arguments, Chars1)
    ;   Chars = [C|Chars1],
        filled_in(Cs, Arguments, Chars1)
    ).

%% tell(+File) is det.
tell(File) :-
    current_output(Old),
    redirected(File, write, user_output, Stream),
    set_output(Stream),
    push_stream(swi_outputs, Old).

told :-
    current_output(Stream),
    (   pop_stream(swi_outputs, Old) -> set_output(Old), close_redirected(Stream, Old)
    ;   true
    ).

%% see(+File) is det.
see(File) :-
    current_input(Old),
    redirected(File, read, user_input, Stream),
    set_input(Stream),
    push_stream(swi_inputs, Old).

seen :-
    current_input(Stream),
    (   pop_stream(swi_inputs, Old) -> set_input(Old), close_redirected(Stream, Old)
    ;   true
    ).

redirected(File, Mode, User, Stream) :-
    (   ( File == user ; File == User ) -> Stream = User
    ;   text(File, atom, Chars),
        atom_chars(Path, Chars),
        open(Path, Mode, Stream)
    ).

close_redirected(Stream, Old) :-
    (   Stream \== Old, stream_property(Stream, file_name(_)) -> close(Stream)
    ;   true
    ).

push_stream(Key, Stream) :-
    (   bb_get(Key, Streams) -> true
    ;   Streams = []
    ),
    bb_put(Key, [Stream|Streams]).

pop_stream(Key, Stream) :-
    bb_get(Key, [Stream|Streams]),
    bb_put(Key, Streams).

%% prompt(-Old, +New) is det.
%
% Nothing is written before input is read.
prompt('|: ', _).

ttyflush :-
    current_output(Stream),
    flush_output(Stream).
