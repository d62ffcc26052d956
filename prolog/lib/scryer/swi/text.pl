%%%% Text. A string is a list of characters; atoms, numbers and lists of codes are text, too. A list that mixes characters
%%%% and codes is not.

%% string(@X) is semidet.
%
% True for text that stands in the program or was made by a predicate for strings, and not for a
% list of characters that was built element by element. Both are equal terms; only their
% representation differs.
string(X) :-
    is_text(X),
    \+ is_stored_list(X).

is_text(X) :-
    nonvar(X),
    X = [_|Xs],
    '$partial_string_tail'(X, Tail),
    Tail == [],
    (   Xs \== [] -> true
        % Written to depth 1, a string of one character is `[a|...]` and a list `[a]`.
    ;   '$write_term_to_chars'(Chars, X, false, false, false, [], 1, false),
        Chars = [_,_,'|'|_]
    ).

% string(+Chars, -String): String is Chars, represented as text.
string(Chars, String) :-
    (   Chars == [] -> String = []
    ;   '$create_partial_string'(Chars, String0, Tail),
        Tail = [],
        String = String0
    ).

% cells(+Chars, -List): List is Chars, represented as a list.
cells([], []).
cells([C|Cs], [C|Ds]) :-
    cells(Cs, Ds).

% text(@X, +Type, -Chars): what X has as text. Type is for the error. A list of codes is not `atomic`.
text(X, Type, Chars) :-
    (   var(X) -> throw(error(instantiation_error, _))
    ;   ( Type == atomic -> atomic_text(X, Chars0) ; text_(X, Chars0) ) -> Chars = Chars0
    ;   ( Type == text, complete(X) -> check_elements(X, _) ; true ),
        throw(error(type_error(Type, X), _))
    ).

atomic_text(X, Chars) :-
    \+ ( X = [Code|_], integer(Code) ),
    text_(X, Chars).

text_(X, Chars) :-
    (   X == [] -> Chars = []
    ;   atom(X) -> atom_chars(X, Chars)
    ;   number(X) -> number_text(X, Chars)
    ;   complete(X),
        (   '$is_partial_string'(X) -> Chars = X
        ;   codes_chars(X, Chars)
        )
    ).

codes_chars([], []).
codes_chars([X|Xs], [C|Cs]) :-
    has_type(code, X),
    char_code(C, X),
    codes_chars(Xs, Cs).

chars_codes([], []).
chars_codes([C|Cs], [X|Xs]) :-
    char_code(C, X),
    chars_codes(Cs, Xs).

% listed(+Xs, -Chars): the characters of a list that has to be complete.
listed(Xs, Chars) :-
    '$skip_max_list'(_, _, Xs, Tail),
    (   Tail == [] -> true
    ;   var(Tail) -> throw(error(instantiation_error, _))
    ;   throw(error(type_error(list, Xs), _))
    ),
    (   text_(Xs, Chars) -> true
    ;   member(X, Xs), var(X) -> throw(error(instantiation_error, _))
    ;   check_elements(Xs, _)
    ).

% check_elements(@List, ?Kind): throws unless those that are bound are all of one Kind, `char` or `code`.
check_elements(List, Kind) :-
    (   ( var(List) ; List == [] ) -> true
    ;   List = [X|Xs] ->
        (   var(X) -> true
        ;   ( nonvar(Kind) -> true ; integer(X) -> Kind = code ; Kind = char ),
            has_type(Kind, X) -> true
        ;   ( Kind == code ; var(Kind), integer(X) ) -> throw(error(type_error(character_code, X), _))
        ;   throw(error(type_error(character, X), _))
        ),
        check_elements(Xs, Kind)
    ;   throw(error(type_error(list, List), _))
    ).

% spelled(+Kind, +Chars, ?List): List has Chars, as `chars` or `codes`. If it is given, it may have either.
spelled(Kind, Chars, List) :-
    (   compound(List), text_(List, Given) -> Given == Chars
    ;   check_elements(List, _),
        ( Kind == chars -> cells(Chars, List) ; chars_codes(Chars, List) )
    ).

% result(+Kind, +Chars, ?Text): Text is Chars as a `string` or an `atom`. If it is given, any text will do.
result(Kind, Chars, Text) :-
    (   var(Text) -> make(Kind, Chars, Text)
    ;   atomic_text(Text, Given) -> Given == Chars
    ;   Kind == string, Text = [_|_] -> check_elements(Text, char), Text = Chars
    ;   throw(error(type_error(Kind, Text), _))
    ).

string_chars(String, Chars) :-
    (   nonvar(String) ->
        text(String, text, Chars0),
        ( atomic(Chars) -> result(atom, Chars0, Chars) ; spelled(chars, Chars0, Chars) )
    ;   listed(Chars, Chars0),
        string(Chars0, String)
    ).

string_codes(String, Codes) :-
    (   nonvar(String) ->
        text(String, text, Chars),
        ( atomic(Codes) -> result(atom, Chars, Codes) ; spelled(codes, Chars, Codes) )
    ;   listed(Codes, Chars),
        string(Chars, String)
    ).

string_to_atom(String, Atom) :-
    (   nonvar(String) ->
        text(String, text, Chars),
        result(atom, Chars, Atom)
    ;   text(Atom, text, Chars),
        string(Chars, String)
    ).

string_code(Index, String, Code) :-
    ( var(Index) -> true ; natural(Index) ),
    text(String, text, Chars),
    nth1(Index, Chars, Char),
    char_code(Char, Code).

string_length(String, Length) :-
    text(String, text, Chars),
    length(Chars, Length).

%% string_concat(?A, ?B, ?AB) is nondet.
string_concat(A, B, AB) :- concat(A, B, AB, string).

%% text_concat(?A, ?B, ?AB) is nondet.
%
% The results are strings if one of the arguments is, else atoms.
text_concat(A, B, AB) :-
    (   ( string(A) ; string(B) ; string(AB) ) -> Kind = string
    ;   Kind = atom
    ),
    without_codes(A, A1),
    without_codes(B, B1),
    without_codes(AB, AB1),
    concat(A1, B1, AB1, Kind).

without_codes(Text, Same) :-
    ( var(Text) -> Same = Text ; text(Text, text, Same) ).

concat(A, B, AB, Kind) :-
    (   nonvar(A), nonvar(B) ->
        text(A, atomic, As),
        text(B, atomic, Bs),
        append(As, Bs, ABs),
        (   nonvar(AB) -> text(AB, atomic, ABs)
        ;   make(Kind, ABs, AB)
        )
    ;   text(AB, atomic, ABs),
        (   nonvar(A) ->
            text(A, atomic, As),
            append(As, Bs, ABs),
            !,
            make(Kind, Bs, B)
        ;   nonvar(B) ->
            text(B, atomic, Bs),
            append(As, Bs, ABs),
            !,
            make(Kind, As, A)
        ;   split(ABs, As, Bs),
            make(Kind, As, A),
            make(Kind, Bs, B)
        )
    ).

make(string, Chars, String) :- string(Chars, String).
make(atom, Chars, Atom) :- atom_chars(Atom, Chars).

% As append(As, Bs, ABs), without a choice point after the last answer.
split([], [], []).
split([C|Cs], As, Bs) :-
    split(Cs, C, As, Bs).

split(Cs, C, [], [C|Cs]).
split([], C, [C], []).
split([D|Cs], C, [C|As], Bs) :-
    split(Cs, D, As, Bs).

%% sub_string(+String, ?Before, ?Length, ?After, ?Sub) is nondet.
sub_string(String, B, L, A, Sub) :- sub_text(string, String, B, L, A, Sub).

sub_text(Kind, Text, B, L, A, Sub) :-
    ( nonvar(Text), atomic_text(Text, Chars) -> true ; must_be(nonvar, Text), type_error(text, Text) ),
    size(B),
    size(L),
    size(A),
    length(Chars, N),
    (   nonvar(Sub) ->
        (   atomic_text(Sub, Subs) -> true
        ;   throw(error(type_error(Kind, Sub), _))
        ),
        length(Subs, L),
        (   ( nonvar(B) ; nonvar(A) ) ->
            part(B, L, A, N),
            skip(B, Chars, Rest),
            append(Subs, _, Rest),
            !
        ;   Last is N-L,
            Last >= 0,
            found(Chars, Subs, 0, Last, B),
            A is Last-B
        )
    ;   part(B, L, A, N),
        skip(B, Chars, Rest),
        take(L, Rest, Subs),
        make(Kind, Subs, Sub)
    ).

size(X) :-
    (   var(X) -> true
    ;   natural(X)
    ).

% part(?Before, ?Length, ?After, +N): they sum up to N.
part(B, L, A, N) :-
    (   nonvar(B), nonvar(L) -> A is N-B-L, A >= 0
    ;   nonvar(B), nonvar(A) -> L is N-B-A, L >= 0
    ;   nonvar(L), nonvar(A) -> B is N-L-A, B >= 0
    ;   nonvar(B) -> Rest is N-B, between(0, Rest, L), A is Rest-L
    ;   nonvar(L) -> Rest is N-L, between(0, Rest, B), A is Rest-B
    ;   nonvar(A) -> Rest is N-A, between(0, Rest, B), L is Rest-B
    ;   between(0, N, B),
        Rest is N-B,
        between(0, Rest, L),
        A is Rest-L
    ).

skip(N, Xs, Ys) :-
    (   N =:= 0 -> Ys = Xs
    ;   Xs = [_|Xs1],
        N1 is N-1,
        skip(N1, Xs1, Ys)
    ).

take(N, Xs, Ys) :-
    (   N =:= 0 -> Ys = []
    ;   Xs = [X|Xs1],
        Ys = [X|Ys1],
        N1 is N-1,
        take(N1, Xs1, Ys1)
    ).

% found(+Chars, +Subs, +At, +Last, -B): Subs begins at B, which is between At and Last.
found(Chars, Subs, At, Last, B) :-
    (   append(Subs, _, Chars) ->
        (   At =:= Last -> B = At
        ;   B = At
        ;   found_later(Chars, Subs, At, Last, B)
        )
    ;   At < Last,
        found_later(Chars, Subs, At, Last, B)
    ).

found_later([_|Chars], Subs, At, Last, B) :-
    At1 is At+1,
    found(Chars, Subs, At1, Last, B).

string_upper(Text, String) :- text(Text, atomic, Cs), mapped(Cs, upper, Ds), result(string, Ds, String).
string_lower(Text, String) :- text(Text, atomic, Cs), mapped(Cs, lower, Ds), result(string, Ds, String).
upcase_atom(Text, Atom) :- text(Text, atomic, Cs), mapped(Cs, upper, Ds), result(atom, Ds, Atom).
downcase_atom(Text, Atom) :- text(Text, atomic, Cs), mapped(Cs, lower, Ds), result(atom, Ds, Atom).

mapped([], _, []).
mapped([C|Cs], Case, [D|Ds]) :-
    mapped_char(Case, C, D),
    mapped(Cs, Case, Ds).

% The upper case of some characters, such as ß, is several; they stay.
mapped_char(upper, C, D) :-
    '$char_type'(C, upper(Ds)),
    ( Ds = [D0] -> D = D0 ; D = C ).
mapped_char(lower, C, D) :-
    char_code(C, X),
    (   X >= 0'A, X =< 0'Z -> Y is X+32, char_code(D, Y)
    ;   X < 192 -> D = C
    ;   synod_repairs:lower_case(C, [D|_])
    ).

%% number_string(?Number, ?String) is semidet.
number_string(Number, String) :-
    (   nonvar(String) ->
        text(String, text, Chars),
        parsed_number(Chars, Number)
    ;   number(Number) ->
        number_text(Number, Chars),
        string(Chars, String)
    ;   var(Number) -> throw(error(instantiation_error, _))
    ;   throw(error(type_error(number, Number), _))
    ).

atom_number(Atom, Number) :-
    (   ( atom(Atom) ; string(Atom) ) ->
        text(Atom, atom, Chars),
        parsed_number(Chars, Number)
    ;   nonvar(Atom) -> throw(error(type_error(atom, Atom), _))
    ;   number(Number) ->
        number_text(Number, Chars),
        atom_chars(Atom, Chars)
    ;   var(Number) -> throw(error(instantiation_error, _))
    ;   throw(error(type_error(number, Number), _))
    ).

% The engine would skip white space.
parsed_number(Chars, Number) :-
    (   Chars = [+|Chars1] -> Chars1 = [D|_]
    ;   Chars1 = Chars,
        ( Chars = [-|Ds] -> Ds = [D|_] ; Chars = [D|_] )
    ),
    '$char_type'(D, decimal_digit),
    with_point(Chars1, Chars2),
    (   catch(synod_guards:numeral_chars(Number0, Chars2), error(syntax_error(_), _), fail) -> true
    ;   Chars1 = [-|Digits] -> other_number(Digits, Size), Number0 is -Size
    ;   other_number(Chars1, Number0)
    ),
    Number = Number0.

% What only SWI-Prolog reads: 16'ff, 0xff_ff, 1r3 and 1 000.
other_number(Chars, Number) :-
    (   Chars = ['0',Letter|Digits], memberchk(Letter-Radix, [x-16,o-8,b-2]) -> in_radix(Digits, Radix, Number)
    ;   append(Before, ['\''|Digits], Chars) -> in_radix(Before, 10, Radix), Radix >= 2, Radix =< 36, in_radix(Digits, Radix, Number)
    ;   append(Before, [r|Digits], Chars) ->
        in_radix(Before, 10, Above),
        in_radix(Digits, 10, Below),
        Below > 0,
        synod_numbers:exact_value(rdiv(Above, Below), Number)
    ;   in_radix(Chars, 10, Number)
    ).

in_radix([C|Cs], Radix, Number) :-
    in_radix(Cs, C, Radix, 0, Number).

in_radix(Cs, C, Radix, Number0, Number) :-
    char_code(C, Code),
    (   Code >= 0'0, Code =< 0'9 -> Weight is Code-0'0
    ;   Code >= 0'A, Code =< 0'Z -> Weight is Code-0'A+10
    ;   Code >= 0'a, Code =< 0'z, Weight is Code-0'a+10
    ),
    Weight < Radix,
    Number1 is Number0*Radix+Weight,
    (   Cs == [] -> Number = Number1
    ;   Cs = [Gap,Next|Rest], ( Gap == '_' ; Gap == ' ' ) -> in_radix(Rest, Next, Radix, Number1, Number)
    ;   Cs = [Next|Rest], in_radix(Rest, Next, Radix, Number1, Number)
    ).

% Scryer wants 1.0e10 for SWI-Prolog's 1e10.
with_point(Chars0, Chars) :-
    (   append(Digits, [E|Exponent], Chars0),
        ( E == e ; E == 'E' ),
        all_digits(Digits),
        Exponent = [_|_] ->
        append(Digits, ['.','0',e|Exponent], Chars)
    ;   Chars = Chars0
    ).

all_digits([-,D|Ds]) :- all_digits([D|Ds]).
all_digits([D]) :- '$char_type'(D, decimal_digit).
all_digits([D,E|Ds]) :- '$char_type'(D, decimal_digit), all_digits([E|Ds]).

atom_string(Atom, String) :-
    (   nonvar(Atom) ->
        text(Atom, atom, Chars),
        (   nonvar(String) -> text(String, string, Chars)
        ;   string(Chars, String)
        )
    ;   text(String, string, Chars),
        atom_chars(Atom, Chars)
    ).

text_to_string(Text, String) :-
    (   number(Text) -> throw(error(type_error(text, Text), _))
    ;   text(Text, text, Chars),
        result(string, Chars, String)
    ).

%% term_to_atom(?Term, ?Atom) is det.
term_to_atom(Term, Atom) :-
    (   nonvar(Atom) -> atom_to_term(Atom, Term, _)
    ;   styled(Term, style(true, false, [], true, ","), Chars),
        atom_chars(Atom, Chars)
    ).

term_string(Term, String) :-
    (   nonvar(String) -> atom_to_term(String, Term, _)
    ;   styled(Term, style(true, false, [], true, ","), Chars),
        string(Chars, String)
    ).

%% atom_to_term(+Text, -Term, -Bindings) is det.
%
% Bindings is a list of Name=Variable.
atom_to_term(Text, Term, Bindings) :-
    text(Text, text, Chars),
    parsed(Chars, Term0, Bindings0),
    Term = Term0,
    Bindings = Bindings0.

parsed(Chars, Term, Bindings) :-
    stripped(Chars, " \t\n\r", Chars1),
    (   Chars1 == [] ->
        Term = end_of_file,
        Bindings = []
        % The reader would take it for the end of the text.
    ;   Chars1 = ['\x0\'|_] -> throw(error(syntax_error(illegal_character), _))
    ;   append(Chars1, " .", Chars2),
        '$read_term_from_chars'(Chars2, Term0, _, _, Bindings),
        synod_width:check_text(Chars2),
        (   ( bb_get(swi_lists, none) ; memberchk('"', Chars1) ) -> Term = Term0
        ;   % What looks like text has been written as a list.
            with_cells(Term0, Term)
        )
    ).

with_cells(Term0, Term) :-
    (   ( var(Term0) ; atomic(Term0) ) -> Term = Term0
    ;   is_text(Term0) -> cells(Term0, Term)
    ;   Term0 =.. [Name|Terms0],
        all_with_cells(Terms0, Terms),
        Term =.. [Name|Terms]
    ).

all_with_cells([], []).
all_with_cells([X|Xs], [Y|Ys]) :-
    with_cells(X, Y),
    all_with_cells(Xs, Ys).

read_term_from_atom(Text, Term, _) :-
    atom_to_term(Text, Term, _).

%% split_string(+Text, +Separators, +Pad, -Strings) is det.
split_string(Text, Separators, Pad, Strings) :-
    text(Text, text, Chars0),
    text(Separators, text, Seps),
    text(Pad, text, Pads),
    stripped(Chars0, Pads, Chars),
    fields(Chars, Seps, Pads, Strings).

% A separator that is padding, too, takes the padding behind it along.
fields(Chars, Seps, Pads, [String|Strings]) :-
    field(Chars, Seps, Field, Rest),
    stripped(Field, Pads, Field1),
    string(Field1, String),
    (   Rest = [Sep|Chars1] ->
        ( memberchk(Sep, Pads) -> without_prefix(Chars1, Pads, Chars2) ; Chars2 = Chars1 ),
        fields(Chars2, Seps, Pads, Strings)
    ;   Strings = []
    ).

field([], _, [], []).
field([C|Cs], Seps, Field, Rest) :-
    (   memberchk(C, Seps) ->
        Field = [],
        Rest = [C|Cs]
    ;   Field = [C|Field1],
        field(Cs, Seps, Field1, Rest)
    ).

stripped(Chars0, Pads, Chars) :-
    without_prefix(Chars0, Pads, Chars1),
    without_suffix(Chars1, Pads, Chars).

without_prefix(Chars0, Pads, Chars) :-
    (   Chars0 = [C|Chars1], memberchk(C, Pads) -> without_prefix(Chars1, Pads, Chars)
    ;   Chars = Chars0
    ).

without_suffix(Chars0, Pads, Chars) :-
    (   Pads == [] -> Chars = Chars0
    ;   reverse(Chars0, Chars1),
        without_prefix(Chars1, Pads, Chars2),
        reverse(Chars2, Chars)
    ).

%% atomic_list_concat(+Parts, ?Atom) is semidet.
atomic_list_concat(Parts, Atom) :-
    atomic_list_concat(Parts, [], Atom).

%% atomic_list_concat(?Parts, +Separator, ?Atom) is semidet.
%
% Joins Parts; if they are not all bound, splits Atom.
atomic_list_concat(Parts, Separator, Atom) :-
    ( part_text(Separator, Sep) -> true ; throw(error(instantiation_error, _)) ),
    (   joined(Parts, Sep, Chars) ->
        atom_chars(Atom0, Chars),
        Atom = Atom0
    ;   is_list_or_partial(Parts) ->
        (   Sep == [] ->
            (   nonvar(Atom), nonvar(Separator), Separator == '' ->
                throw(error(domain_error(non_empty_atom, Separator), _))
            ;   throw(error(instantiation_error, _))
            )
        ;   ( part_text(Atom, Chars) -> true ; throw(error(instantiation_error, _)) ),
            split_at(Chars, Sep, Parts0),
            Parts = Parts0
        )
    ;   throw(error(type_error(list, Parts), _))
    ).

is_list_or_partial(Xs) :-
    '$skip_max_list'(_, _, Xs, Tail),
    ( var(Tail) ; Tail == [] ),
    !.

joined(Parts, Sep, Chars) :-
    complete(Parts),
    (   Parts = [P|Ps] ->
        part_text(P, Cs),
        append(Cs, Rest, Chars),
        joined_(Ps, Sep, Rest)
    ;   Chars = []
    ).

joined_([], _, []).
joined_([P|Ps], Sep, Chars) :-
    part_text(P, Cs),
    append(Sep, Chars1, Chars),
    append(Cs, Rest, Chars1),
    joined_(Ps, Sep, Rest).

part_text(P, Chars) :-
    nonvar(P),
    (   atomic_text(P, Chars) -> true
    ;   throw(error(type_error(text, P), _))
    ).

split_at(Chars, Sep, [Atom|Atoms]) :-
    (   append(Part, Rest0, Chars),
        append(Sep, Rest, Rest0) ->
        atom_chars(Atom, Part),
        split_at(Rest, Sep, Atoms)
    ;   atom_chars(Atom, Chars),
        Atoms = []
    ).

%% normalize_space(+Output, +Text) is det.
%
% Writes Text with one space between its words, and none around it. Output is as for format/3.
normalize_space(Output, Text) :-
    text(Text, atomic, Chars),
    with_blanks(Chars, Spaced),
    split_string(Spaced, " ", " ", Parts0),
    exclude(=([]), Parts0, Parts),
    joined(Parts, " ", Chars1),
    format_(Output, "~s", [Chars1]).

with_blanks([], []).
with_blanks([C|Cs], [D|Ds]) :-
    ( '$char_type'(C, whitespace), \+ char_code(C, 0x85) -> D = ' ' ; D = C ),
    with_blanks(Cs, Ds).

atomics_to_string(Parts, String) :-
    list(Parts),
    ( joined(Parts, [], Chars) -> string(Chars, String) ; throw(error(instantiation_error, _)) ).

concat_atom(Parts, Atom) :- atomic_list_concat(Parts, Atom).
concat_atom(Parts, Separator, Atom) :- atomic_list_concat(Parts, Separator, Atom).
