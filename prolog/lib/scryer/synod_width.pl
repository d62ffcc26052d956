/** The machine's reader keeps the number of a compound's arguments in a byte: of 300 it gives 44, and no error.

Nothing in the term shows that, so the host looks at the text.
*/

:- module(synod_width, []).

:- use_module(library(lists), [append/3, length/2]).
:- use_module(library(synod_host), [host_do/1]).

% A shorter text has no room for 256 arguments.
is_long(Length) :-
    Length > 512.

%% check_text(+Chars) is det.
%
% Throws if the first term of a text has too many arguments somewhere.
check_text(Chars) :-
    '$skip_max_list'(Length, _, Chars, _),
    (   is_long(Length) -> \+ \+ send(Length, Chars), host_do(check_width)
    ;   true
    ).

% In parts, since a request has a limit.
send(Length, Chars) :-
    (   Length =< 20000 -> host_do(read_text(Chars))
    ;   length(Part, 20000),
        append(Part, Rest, Chars),
        host_do(read_text(Part)),
        Left is Length-20000,
        send(Left, Rest)
    ).

%% offset(+Stream, -Offset) is det.
%
% Offset is `none` unless the stream's text can be read again.
offset(Stream, Offset) :-
    (   catch(synod_width:position(Stream, Found), error(_, _), fail) -> Offset = Found
    ;   Offset = none
    ).

position(Stream, Offset) :-
    nonvar(Stream),
    '$stream_property'(Stream, reposition, CanMove),
    CanMove == true,
    '$stream_property'(Stream, position, Position),
    Position = position_and_lines_read(Offset, _).

%% check_stream(+Stream, +From) is det.
%
% The same for the term that was read from that offset on.
check_stream(Stream, From) :-
    (   integer(From), offset(Stream, To), integer(To), Bytes is To-From, is_long(Bytes) ->
        \+ \+ (
            '$set_stream_position'(Stream, From),
            '$get_n_chars'(Stream, Bytes, Chars),
            '$set_stream_position'(Stream, To),
            check_text(Chars)
        )
    ;   true
    ).
