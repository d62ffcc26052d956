%%%% Types of characters.

%% char_type(?Char, ?Type) is nondet.
%
% An unbound Char is one of the first 256 characters.
char_type(Char, Type) :-
    (   nonvar(Type), \+ is_type_of_char(Type) -> throw(error(type_error(char_type, Type), _))
    % As in SWI-Prolog, these convert the other way if the argument is what is known.
    ;   var(Char), nonvar(Type), Type = to_lower(From), atom(From) -> mapped_char(lower, From, Char)
    ;   var(Char), nonvar(Type), Type = to_upper(From), atom(From) -> mapped_char(upper, From, Char)
    ;   var(Char) ->
        findall(
            Char-Type,
            ( between(0, 255, Code), char_code(Char, Code), type(Type, Char) ),
            Answers
        ),
        member(Char-Type, Answers)
    ;   text_([Char], [Char1]) -> type(Type, Char1)
    ;   text_(Char, [Char1]), Char = [_|_] -> type(Type, Char1)
    ;   throw(error(type_error(character, Char), _))
    ).

%% code_type(?Code, ?Type) is nondet.
%
% As char_type/2; the argument of a type like `upper(Lower)` is a code, too.
code_type(Code, Type) :-
    (   Code == -1 -> Type = end_of_file
    ;   integer(Code) ->
        synod_guards:code_of(Char, Code),
        char_type_of_code(Char, Type)
    ;   atom(Code) -> char_type_of_code(Code, Type)
    ;   char_type_of_code(Char, Type),
        char_code(Char, Code)
    ).

char_type_of_code(Char, Type) :-
    (   nonvar(Type), Type =.. [Name,Code], memberchk(Name, [lower,upper,to_lower,to_upper]) ->
        ( integer(Code) -> synod_guards:code_of(Char1, Code) ; true ),
        Type1 =.. [Name,Char1],
        char_type(Char, Type1),
        char_code(Char1, Code)
    ;   char_type(Char, Type)
    ).

is_type_of_char(Type) :-
    memberchk(Type, [
        alnum, alpha, csym, csymf, prolog_atom_start, prolog_var_start, prolog_identifier_continue,
        prolog_symbol, ascii, white, cntrl, digit, print, graph, lower, upper, punct, space,
        end_of_line, newline, period, quote, paren, lower(_), upper(_), to_lower(_), to_upper(_),
        digit(_), xdigit(_), end_of_file
    ]).

type(alnum, C) :- is_alnum(C).
type(alpha, C) :- '$char_type'(C, alphabetic).
type(csym, C) :- ( C == '_' -> true ; is_alnum(C) ).
type(csymf, C) :- ( C == '_' -> true ; '$char_type'(C, alphabetic) ).
type(prolog_atom_start, C) :- '$char_type'(C, alphabetic), \+ '$char_type'(C, upper).
type(prolog_var_start, C) :- ( C == '_' -> true ; '$char_type'(C, upper) ).
type(prolog_identifier_continue, C) :- type(csym, C).
type(prolog_symbol, C) :- memberchk(C, "#$&*+-./:<=>?@\\^~").
type(ascii, C) :- '$char_type'(C, ascii).
type(white, C) :- memberchk(C, " \t").
type(cntrl, C) :- '$char_type'(C, control).
type(digit, C) :- '$char_type'(C, decimal_digit).
type(print, C) :- \+ '$char_type'(C, control).
type(graph, C) :- graphic(C).
type(lower, C) :- ( '$char_type'(C, lower) -> true ; cased(C, upper, _) ).
type(upper, C) :- ( '$char_type'(C, upper) -> true ; cased(C, lower, _) ).
type(punct, C) :- graphic(C), \+ is_alnum(C).
type(space, C) :- is_space(C).
type(end_of_line, C) :- memberchk(C, "\n\r\v\f").
type(newline, '\n').
type(period, C) :- memberchk(C, ".?!").
type(quote, C) :- memberchk(C, "'\"`").
type(paren, C) :- memberchk(C, "()[]{}").
type(lower(Upper), C) :- type(lower, C), mapped_char(upper, C, Upper).
type(upper(Lower), C) :- type(upper, C), mapped_char(lower, C, Lower).
% Named the other way round in SWI-Prolog, too.
type(to_lower(Upper), C) :- mapped_char(upper, C, Upper).
type(to_upper(Lower), C) :- mapped_char(lower, C, Lower).
type(digit(Weight), C) :-
    '$char_type'(C, decimal_digit),
    number_chars(Weight, [C]).
type(xdigit(Weight), C) :-
    '$char_type'(C, hexadecimal_digit),
    number_chars(Weight, ['0',x,C]).

% cased(+Char, +Case, -Other): Char is a letter that differs from its form Other in Case.
cased(C, Case, Other) :-
    '$char_type'(C, alphabetic),
    mapped_char(Case, C, Other0),
    Other0 \== C,
    Other = Other0.

graphic(C) :-
    \+ '$char_type'(C, control),
    \+ is_space(C).

% Not the superscripts and fractions of Latin-1.
is_alnum(C) :-
    '$char_type'(C, alphanumeric),
    \+ memberchk(C, "²³¹¼½¾").

% Not those that keep words together.
is_space(C) :-
    '$char_type'(C, whitespace),
    char_code(C, Code),
    \+ memberchk(Code, [0x85,0xa0,0x2007,0x202f]).

%%%% Lists of characters that are no text, such as `[a,b]`. The engine reads them as strings, and
%%%% stores them as such in clauses.

%% known_lists(+Strings) is det.
%
% For the host, before a program is loaded: the texts that it has as lists, and nowhere as strings.
% In bodies, they are built when the body runs, and are lists from then on. In heads, facts and
% clauses that are asserted, they are known by what they contain.
known_lists(Strings) :-
    (   bb_get(swi_lists, none) -> bb_put(swi_lists, Strings)
    ;   bb_get(swi_lists, Strings0),
        append(Strings0, Strings, Strings1),
        bb_put(swi_lists, Strings1)
    ).

%% clause_lists(+File, +Pairs) is det.
%
% The same for texts that the file also has as strings: End-String for each clause that has one only as a list. They are
% lists in its body.
clause_lists(File, Pairs) :-
    (   member(End-String, Pairs), assertz(swi:clause_list(End, File, String)), fail
    ;   true
    ).

% Those of the clause that is being loaded. The reader may have taken the character behind its full stop.
own_lists(Strings) :-
    (   \+ \+ clause_list(_, _, _),
        synod_source:read_up_to(File, Next) ->
        Last is Next-1,
        findall(String, ( swi:clause_list(Next, File, String) ; swi:clause_list(Last, File, String) ), Strings)
    ;   Strings = []
    ).

is_known_list(String) :-
    bb_get(swi_lists, Lists),
    Lists = [_|_],
    member(List, Lists),
    List == String,
    !.

% is_stored_list(+String): the end of a stored list is one, too.
is_stored_list(String) :-
    bb_get(swi_stored, Lists),
    Lists \== [],
    member(List, Lists),
    append(_, Rest, List),
    Rest == String,
    !.

% Keeps the last 200.
store_list(List) :-
    bb_get(swi_stored, Lists0),
    (   member(List0, Lists0), List0 == List -> true
    ;   string(List, String),
        '$skip_max_list'(_, 199, Lists0, Rest),
        append(Lists, Rest, Lists0),
        bb_put(swi_stored, [String|Lists])
    ).

% note_lists(+Clause, :IsList): notes what IsList knows as a list.
note_lists(Term, IsList) :-
    (   ( var(Term) ; atomic(Term) ) -> true
    ;   Term = [X|_], atom(X), complete(Term), '$is_partial_string'(Term) ->
        (   call(swi:IsList, Term) -> store_list(Term)
        ;   true
        )
    ;   Term =.. [_|Terms],
        all_noted(Terms, IsList)
    ).

all_noted([], _).
all_noted([X|Xs], IsList) :-
    note_lists(X, IsList),
    all_noted(Xs, IsList).

% note_stored(+Clause): for a clause of the program.
note_stored(Clause) :-
    bb_get(swi_lists, [_|_]),
    nonvar(Clause),
    ( Clause = (Head :- _) -> true ; Head = Clause ),
    note_lists(Head, is_known_list).

% note_asserted(+Clause)
note_asserted(Clause) :-
    (   bb_get(swi_lists, none) -> true
    ;   note_lists(Clause, is_no_text)
    ).

is_no_text(Term) :-
    \+ string(Term).

%% with_lists(+Body0, -Body) is semidet.
%
% Body builds the known lists of Body0 first.
with_lists(Body0, Body) :-
    (   nonvar(Body0), Body0 = (Goal, _), nonvar(Goal), Goal = swi:cells(_, _) -> fail
    ;   own_lists(Own),
        without_lists(Body0, Own, Body1, Lists, []),
        Lists = [_|_],
        building(Lists, Body1, Body)
    ).

building([], Body, Body).
building([String-List|Lists], Body0, (swi:cells(String, List), Body)) :-
    building(Lists, Body0, Body).

without_lists(Term0, Own, Term, Lists0, Lists) :-
    (   ( var(Term0) ; atomic(Term0) ; hides_list(Term0) ) ->
        Term = Term0,
        Lists0 = Lists
    ;   is_text(Term0) ->
        (   ( is_known_list(Term0) ; memberchk(Term0, Own) ) -> Lists0 = [Term0-Term|Lists]
        ;   Term = Term0,
            Lists0 = Lists
        )
    ;   Term0 =.. [Name|Terms0],
        all_without_lists(Terms0, Own, Terms, Lists0, Lists),
        Term =.. [Name|Terms]
    ).

all_without_lists([], _, [], Lists, Lists).
all_without_lists([X|Xs], Own, [Y|Ys], Lists0, Lists) :-
    without_lists(X, Own, Y, Lists0, Lists1),
    all_without_lists(Xs, Own, Ys, Lists1, Lists).

% Goals that show only the members, which are characters.
hides_list(member(Item, List)) :- \+ compound(Item), compound(List), is_text(List).
hides_list(memberchk(Item, List)) :- hides_list(member(Item, List)).

%%%% Text from streams and files.

%% read_line_to_string(+Stream, -String) is det.
%
% String is the next line without its end, or `end_of_file`.
read_line_to_string(Stream, String) :-
    next_line(Stream, Line),
    (   atom(Line), Line \== [] -> String = Line
    ;   string(Line, String)
    ).

%% open_string(+Text, -Stream) is det.
open_string(Text, Stream) :-
    text(Text, text, Chars),
    synod_host:host(text(Chars), Path),
    open_text(Path, Stream).

% The path is that of an open file of the host, which closes it at the next request.
open_text(Path, Stream) :-
    atom_chars(File, Path),
    open(File, read, Stream, [reposition(true)]).

%% read_line_to_codes(+Stream, -Codes, ?Tail) is det.
%
% With the end of the line. Tail is [] if the file ends first.
read_line_to_codes(Stream, Codes, Tail) :-
    get_line_to_chars(Stream, Chars, []),
    ( append(_, ['\n'], Chars) -> true ; Tail = [] ),
    chars_codes(Chars, Codes0),
    append(Codes0, Tail, Codes).

read_line_to_codes(Stream, Codes) :-
    next_line(Stream, Line),
    (   atom(Line), Line \== [] -> Codes = Line
    ;   chars_codes(Line, Codes)
    ).

next_line(Stream, Line) :-
    get_line_to_chars(Stream, Chars, []),
    (   Chars == [] -> Line = end_of_file
    ;   without_suffix(Chars, "\n", Chars1),
        without_suffix(Chars1, "\r", Line)
    ).

%% read_string(+Stream, ?Length, -String) is det.
%
% Reads at most Length characters, or all that follow if Length is unbound.
read_string(Stream, Length, String) :-
    get_n_chars(Stream, Length, Chars),
    string(Chars, String).

read_stream_to_codes(Stream, Codes) :-
    get_n_chars(Stream, _, Chars),
    chars_codes(Chars, Codes).

read_file_to_string(File, String, _) :-
    setup_call_cleanup(open(File, read, Stream), read_string(Stream, _, String), close(Stream)).

exists_file(File) :-
    text(File, text, Chars),
    '$file_exists'(Chars).
