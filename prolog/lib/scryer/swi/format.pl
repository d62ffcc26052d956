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
        % Without the dialect, write/1 and nl/0 do not count columns.
        ( synod_terms:has_swi -> bb_get(swi_column, Column) ; Column = 0 ),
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
    (   C \== (~) ->
        Items = [C|Items1],
        directives(Fs, As, Items1, Left)
    ;   Fs = [D|Fs1], As = [A|As1], frequent(D, A, Cs) ->
        append(Cs, Items1, Items),
        directives(Fs1, As1, Items1, Left)
    ;   argument(Fs, As, N, Fs1, As1),
        (   Fs1 = [D|Fs2] -> true
        ;   throw(error(existence_error(format_character, '\x0\'), _))
        ),
        (   plain(D, N, Items, Items1) -> As2 = As1
        ;   takes_argument(D) ->
            (   As1 = [A|As2] -> true
            ;   throw(error(format('not enough arguments'), _))
            ),
            with_argument(D, N, A, Items, Items1)
        ;   throw(error(existence_error(format_character, D), _))
        ),
        directives(Fs2, As2, Items1, Left)
    ).

% frequent(+Letter, @Argument, -Chars) is semidet: a shortcut for the directives that most formats consist of.
frequent(w, A, Cs) :- ( integer(A) -> number_chars(A, Cs) ; written(A, false, Cs) ).
frequent(d, A, Cs) :- integer(A), number_chars(A, Cs).
frequent(a, A, Cs) :- atom(A), text_(A, Cs).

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
        digits([C|Fs], 0, N, Fs1),
        As1 = As
    ;   N = default,
        Fs1 = [C|Fs],
        As1 = As
    ).
argument([], As, default, [], As).

digits([C|Cs], N0, N, Rest) :-
    (   '$char_type'(C, decimal_digit) ->
        char_code(C, Code),
        N1 is N0*10+Code-0'0,
        digits(Cs, N1, N, Rest)
    ;   N = N0,
        Rest = [C|Cs]
    ).
digits([], N, N, []).

count(default, N, N) :- !.
count(N, _, N).

plain(~, _, [~|Is], Is).
plain(n, N0, Is0, Is) :- count(N0, 1, N), repeated(N, '\n', Is0, Is).
plain(t, N0, [fill(C)|Is], Is) :- count(N0, 0' , N), synod_guards:code_of(C, N).
plain('|', N, [stop(N)|Is], Is).
plain(+, N0, [plus(N)|Is], Is) :- count(N0, 8, N).

takes_argument(D) :- synod_numerals:directive(D, _, _).
takes_argument(D) :- memberchk(D, "wpqascik@").

with_argument(D, N, A, Is0, Is) :-
    (   synod_numerals:directive(D, _, _) -> numeral(D, N, A, Is0, Is)
    ;   directive(D, N, A, Is0, Is)
    ).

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
    (   nonvar(A), \+ number(A), text_(A, Cs) -> append(Cs, Is, Is0)
    ;   wrong(s, A)
    ).
directive(c, N0, A, Is0, Is) :-
    (   integer(A), A >= 0, A =< 0x10ffff ->
        count(N0, 1, N),
        char_code(C, A),
        repeated(N, C, Is0, Is)
    ;   wrong(c, A)
    ).
directive(@, _, A, Is0, Is) :- in_user(A, G), collected(G, Cs), append(Cs, Is, Is0).

numeral(D, N0, A, Is0, Is) :-
    synod_numerals:directive(D, Type, Default),
    count(N0, Default, N),
    evaluated(A, X),
    (   Type == integer, \+ integer(X) -> wrong(D, A)
    ;   synod_numerals:numeral(D, N, X, Cs),
        append(Cs, Is, Is0)
    ).

wrong(D, A) :- throw(error(format_argument_type(D, A), _)).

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
