%%%% Output. It goes through put_text/1, so that with_output_to/2 can collect it.

% put_text(+Chars): to the current output.
put_text(Chars) :-
    bb_get(swi_column, Column0),
    column(Chars, Column0, Column),
    bb_put(swi_column, Column),
    (   bb_get(swi_depth, 0) ->
        current_output(Stream),
        '$put_chars'(Stream, Chars)
    ;   collect(Chars)
    ).

put_text(Stream, Chars) :-
    (   current_output(Current), Current == Stream -> put_text(Chars)
    ;   '$put_chars'(Stream, Chars)
    ).

column([], Column, Column).
column([C|Cs], Column0, Column) :-
    (   C == '\n' -> Column1 = 0
    ;   C == '\t' -> Column1 is (Column0 \/ 7)+1
    ;   Column1 is Column0+1
    ),
    column(Cs, Column1, Column).

% Collected text is kept in two parts, because each write copies the last one.
collect(Chars) :-
    bb_get(swi_last, Last0),
    append(Last0, Chars, Last1),
    string(Last1, Last),
    '$skip_max_list'(Length, _, Last, _),
    (   Length < 1000 -> bb_put(swi_last, Last)
    ;   bb_get(swi_text, Text0),
        bb_put(swi_text, [Last|Text0]),
        bb_put(swi_last, [])
    ).

% collected(:Goal, -Chars): what once(Goal) writes to the current output.
collected(Goal, Chars) :-
    \+ synod_terms:has_swi,
    !,
    % Without the dialect, built-in predicates write to the stream themselves.
    synod_host:host(text([]), Path),
    atom_chars(File, Path),
    current_output(Old),
    setup_call_cleanup(
        ( open(File, write, Out), open(File, read, In), set_output(Out) ),
        ( call(Goal) -> flush_output(Out), get_n_chars(In, _, Chars) ),
        ( set_output(Old), close(Out), close(In) )
    ).
collected(Goal, Chars) :-
    output_state(State),
    State = state(_, Depth, _, _),
    Depth1 is Depth+1,
    set_output_state(state(0, Depth1, [], [])),
    (   catch(Goal, Ball, true) -> Done = true
    ;   Done = false
    ),
    output_state(state(_, _, Text, Last)),
    set_output_state(State),
    (   nonvar(Ball) -> throw(Ball)
    ;   Done == true,
        reverse([Last|Text], Parts),
        append(Parts, Chars)
    ).

output_state(state(Column, Depth, Text, Last)) :-
    bb_get(swi_column, Column),
    bb_get(swi_depth, Depth),
    bb_get(swi_text, Text),
    bb_get(swi_last, Last).

set_output_state(state(Column, Depth, Text, Last)) :-
    bb_put(swi_column, Column),
    % Restored on backtracking, and so by what catch/3 does not see, too, such as a limit of
    % inferences.
    bb_b_put(swi_depth, Depth),
    bb_put(swi_text, Text),
    bb_put(swi_last, Last).

%% with_output_to(+Sink, :Goal) is semidet.
%
% Sink is `atom(A)`, `string(S)`, `codes(Cs)`, `codes(Cs, Tail)` or `chars(Cs)`. Only the output of
% predicates that this library knows is collected.
with_output_to(Sink, Goal) :-
    must_be_sink(Sink),
    collected(Goal, Chars),
    sink(Sink, Chars).

must_be_sink(Sink) :-
    (   var(Sink) -> throw(error(instantiation_error, _))
    ;   is_sink(Sink) -> true
    ;   throw(error(type_error(output, Sink), _))
    ).

is_sink(Sink) :-
    nonvar(Sink),
    sink_form(Sink).

sink_form(atom(_)).
sink_form(string(_)).
sink_form(codes(_)).
sink_form(codes(_, _)).
sink_form(chars(_)).

sink(atom(Atom), Chars) :- atom_chars(Atom, Chars).
sink(string(String), Chars) :- string(Chars, String).
sink(codes(Codes), Chars) :- chars_codes(Chars, Codes).
sink(codes(Codes, Tail), Chars) :- chars_codes(Chars, Codes0), append(Codes0, Tail, Codes).
sink(chars(Cells), Chars) :- cells(Chars, Cells).

%% written(@Term, +Quoted, -Chars) is det.
%
% Chars is Term as SWI-Prolog writes it.
written(Term, Quoted, Chars) :-
    styled(Term, style(Quoted, true, [], true, ","), Chars).

% styled(@Term, +Style, -Chars)
%
% Style is style(Quoted, NumberVars, Names, Operators, Comma): whether atoms are quoted, `'$VAR'(1)`
% is `B`, and operators are used; the names of variables; and what stands between arguments.
styled(Term, Style, Chars) :-
    (   integer(Term) -> number_chars(Term, Chars)
    ;   Style = style(false, _, _, _, _), string(Term) -> Chars = Term
    ;   Style = style(Quoted, _, [], true, ","), is_plain(Term) ->
        '$write_term_to_chars'(Chars, Term, false, false, Quoted, [], 0, false)
    ;   text_of(Term, 1200, Style, none, _, Chars, []) -> true
    ).

% is_plain(@Term): the engine writes Term in the same way, and faster.
is_plain(Term) :-
    (   integer(Term) -> true
    ;   atom(Term) -> Term \== '\'\''
    ;   nonvar(Term), Term = [X|Xs] ->
        \+ ( atom(X), is_text(Term) ),
        is_plain(X),
        is_plain_tail(Xs)
    ;   compound(Term),
        functor(Term, Name, Arity),
        ( Arity > 2 -> true ; Name \== '$VAR', Name \== {}, \+ operators(Name, _) ),
        Term =.. [_|Xs],
        is_plain_tail(Xs)
    ).

is_plain_tail(Xs) :-
    (   Xs == [] -> true
    ;   nonvar(Xs),
        Xs = [X|Xs1],
        is_plain(X),
        is_plain_tail(Xs1)
    ).

% text_of(+Term, +Priority, +Style, +Last0, -Last, -Chars0, ?Chars): Priority is `argument` where
% operators that are atoms need no parentheses. Last is the character before, `none` if nothing can
% run into it, or prefix(Char) or `minus` after a prefix operator.
text_of(Term, P, Style, L0, L, Cs0, Cs) :-
    (   var(Term) ->
        variable_text(Term, Style, Ds),
        token(Ds, L0, L, Cs0, Cs)
    ;   compound(Term) -> compound_text(Term, P, Style, L0, L, Cs0, Cs)
    ;   number(Term) ->
        number_text(Term, Ds),
        token(Ds, L0, L, Cs0, Cs)
    ;   P \== argument, P < 1200, operators(Term, [_|_]) ->
        token("(", L0, _, Cs0, Cs1),
        atom_text(Term, Style, Ds),
        append(Ds, [')'|Cs], Cs1),
        L = none
    ;   atom_text(Term, Style, Ds),
        token(Ds, L0, L, Cs0, Cs)
    ).

% token(+Token, +Last0, -Last, -Chars0, ?Chars): with a space before, if it is needed.
token(Ds, L0, L, Cs0, Cs) :-
    (   L0 \== none, Ds = [D|_], runs_into(L0, D) -> Cs0 = [' '|Cs1]
    ;   Cs0 = Cs1
    ),
    copied(Ds, L0, L, Cs1, Cs).

copied([], L, L, Cs, Cs).
copied([D|Ds], _, L, [D|Cs0], Cs) :-
    copied(Ds, D, L, Cs0, Cs).

runs_into(L, D) :-
    (   L == minus -> ( memberchk(D, "({0123456789") -> true ; type(prolog_symbol, D) )
    ;   L = prefix(C) -> ( memberchk(D, "({") -> true ; runs_into(C, D) )
    ;   type(csym, L) -> type(csym, D)
    ;   type(prolog_symbol, L), type(prolog_symbol, D)
    ).

variable_text(Var, style(_, _, Names, _, _), Chars) :-
    (   member(Name=Var1, Names), Var1 == Var -> atom_chars(Name, Chars)
    ;   % In a term, it is written with the name that it keeps.
        Term = f(Var),
        arg(1, Term, Var2),
        '$write_term_to_chars'(Chars, Var2, false, false, false, [], 0, true)
    ).

atom_text(Atom, style(Quoted, _, _, _, _), Chars) :-
    (   Quoted == false -> text_(Atom, Chars0), ( Atom == [] -> Chars = "[]" ; Chars = Chars0 )
    % The engine would write the empty atom.
    ;   Atom == '\'\'' -> Chars = "'\\'\\''"
    ;   '$write_term_to_chars'(Chars, Atom, true, false, true, [], 0, true)
    ).

number_text(Number, Chars) :-
    (   integer(Number) -> number_chars(Number, Chars)
    ;   float(Number) ->
        number_chars(Number, Chars0),
        (   Chars0 = [-|Chars1] -> Chars = [-|Chars2]
        ;   Chars1 = Chars0,
            Chars = Chars2
        ),
        float_parts(Chars1, Digits, Point),
        float_text(Digits, Point, Chars2)
    ;   '$write_term_to_chars'(Chars0, Number, false, false, false, [], 0, true),
        append(As, [' ',r,d,i,v,' '|Bs], Chars0) ->
        append(As, [r|Bs], Chars)
    ).

% float_parts(+Chars, -Digits, -Point): the number is 0.Digits times 10^Point.
float_parts(Chars, Digits, Point) :-
    (   append(Mantissa, [e|Exponent], Chars) ->
        ( Exponent = [+|Exponent1] -> true ; Exponent1 = Exponent ),
        number_chars(E, Exponent1)
    ;   Mantissa = Chars,
        E = 0
    ),
    append(Whole, ['.'|Fraction], Mantissa),
    !,
    append(Whole, Fraction, Digits0),
    length(Whole, N),
    without_prefix(Digits0, "0", Digits1),
    '$skip_max_list'(M0, _, Digits0, _),
    '$skip_max_list'(M1, _, Digits1, _),
    without_suffix(Digits1, "0", Digits2),
    (   Digits2 == [] -> Digits = "0", Point = 1
    ;   Digits = Digits2,
        Point is E+N-(M0-M1)
    ).

float_text(Digits, Point, Chars) :-
    '$skip_max_list'(N, _, Digits, _),
    (   ( Point =< -4 ; Point > 15, N =< Point ) ->
        Digits = [D|Ds0],
        ( Ds0 == [] -> Ds = "0" ; Ds = Ds0 ),
        E is Point-1,
        number_chars(E, Es),
        ( E < 0 -> Es1 = Es ; Es1 = [+|Es] ),
        append([[D,'.'],Ds,"e",Es1], Chars)
    ;   Point =< 0 ->
        Zeros is -Point,
        repeated(Zeros, '0', Cs, Digits),
        Chars = ['0','.'|Cs]
    ;   N > Point ->
        take(Point, Digits, Whole),
        skip(Point, Digits, Fraction),
        append(Whole, ['.'|Fraction], Chars)
    ;   Zeros is Point-N,
        repeated(Zeros, '0', Cs, ".0"),
        append(Digits, Cs, Chars)
    ).

compound_text(Term, P, Style, L0, L, Cs0, Cs) :-
    (   Term = [X|Xs] ->
        (   string(Term) ->
            string_text(Term, Style, L0, L, Cs0, Cs)
        ;   token("[", L0, _, Cs0, Cs1),
            text_of(X, argument, Style, none, _, Cs1, Cs2),
            tail_text(Xs, Style, Cs2, Cs),
            L = none
        )
    ;   Style = style(_, true, _, _, _), Term = '$VAR'(N), number_name(N, Ds) ->
        token(Ds, L0, L, Cs0, Cs)
    ;   functor(Term, Name, Arity),
        Arity =< 2,
        Style = style(_, _, _, true, _),
        operation(Arity, Name, Term, P, Style, L0, L, Cs0, Cs) -> true
    ;   Term =.. [Name,X|Xs],
        atom_text(Name, Style, Ds),
        token(Ds, L0, _, Cs0, ['('|Cs1]),
        text_of(X, argument, Style, none, _, Cs1, Cs2),
        arguments_text(Xs, Style, Cs2, [')'|Cs]),
        L = none
    ).

string_text(Text, style(Quoted, _, _, _, _), L0, L, Cs0, Cs) :-
    (   Quoted == true ->
        Cs0 = ['"'|Cs1],
        escaped(Text, Cs1, ['"'|Cs]),
        L = none
    ;   copied(Text, L0, L, Cs0, Cs)
    ).

tail_text(Xs, Style, Cs0, Cs) :-
    (   Xs == [] -> Cs0 = [']'|Cs]
    ;   nonvar(Xs), Xs = [X|Xs1] ->
        comma(Style, Cs0, Cs1),
        text_of(X, argument, Style, none, _, Cs1, Cs2),
        tail_text(Xs1, Style, Cs2, Cs)
    ;   Cs0 = ['|'|Cs1],
        text_of(Xs, argument, Style, none, _, Cs1, [']'|Cs])
    ).

arguments_text([], _, Cs, Cs).
arguments_text([X|Xs], Style, Cs0, Cs) :-
    comma(Style, Cs0, Cs1),
    text_of(X, argument, Style, none, _, Cs1, Cs2),
    arguments_text(Xs, Style, Cs2, Cs).

comma(style(_, _, _, _, Comma), Cs0, Cs) :-
    append(Comma, Cs, Cs0).

% number_name(+N, -Chars): how `'$VAR'(N)` is written.
number_name(N, Chars) :-
    (   integer(N), N >= 0 ->
        Letter is N mod 26+0'A,
        Number is N // 26,
        char_code(Char, Letter),
        (   Number =:= 0 -> Chars = [Char]
        ;   number_chars(Number, Digits),
            Chars = [Char|Digits]
        )
    ;   atom(N),
        atom_chars(N, Chars),
        Chars = [C|_],
        type(prolog_var_start, C)
    ).

operation(1, {}, {X}, _, Style, L0, none, Cs0, Cs) :- !,
    token("{", L0, _, Cs0, Cs1),
    text_of(X, 1200, Style, none, _, Cs1, ['}'|Cs]).
operation(Arity, Name, Term, P0, Style, L0, L, Cs0, Cs) :-
    operators(Name, Ops),
    member(op(P, Type, _), Ops),
    type_of_operator(Type, Arity, P, Left, Right),
    !,
    (   P0 == argument -> P1 = 999
    ;   P1 = P0
    ),
    (   P > P1 ->
        token("(", L0, _, Cs0, Cs1),
        operation(Left, Right, Term, Style, none, _, Cs1, [')'|Cs]),
        L = none
    ;   operation(Left, Right, Term, Style, L0, L, Cs0, Cs)
    ).

% The list is empty if the operator was removed.
operators(Name, Ops) :-
    '$get_next_op_db_ref'(_, _, Name, Ops).

type_of_operator(xfx, 2, P, Q, Q) :- Q is P-1.
type_of_operator(xfy, 2, P, Q, P) :- Q is P-1.
type_of_operator(yfx, 2, P, P, Q) :- Q is P-1.
type_of_operator(fy, 1, P, none, P).
type_of_operator(fx, 1, P, none, Q) :- Q is P-1.
type_of_operator(yf, 1, P, P, none).
type_of_operator(xf, 1, P, Q, none) :- Q is P-1.

% operation(+Left, +Right, ...): the priorities of what stands on either side, or none.
operation(Left, Right, Term, Style, L0, L, Cs0, Cs) :-
    (   Left == none ->
        Term =.. [Name,X],
        atom_text(Name, Style, Ds),
        token(Ds, L0, L1, Cs0, Cs1),
        ( Name == (-) -> L2 = minus ; L2 = prefix(L1) ),
        text_of(X, Right, Style, L2, L, Cs1, Cs)
    ;   arg(1, Term, X),
        text_of(X, Left, Style, L0, L1, Cs0, Cs1),
        (   Right == none ->
            functor(Term, Name, _),
            atom_text(Name, Style, Ds),
            token(Ds, L1, L, Cs1, Cs)
        ;   functor(Term, Name, _),
            between_text(Name, Style, L1, L2, Cs1, Cs2),
            arg(2, Term, Y),
            text_of(Y, Right, Style, L2, L, Cs2, Cs)
        )
    ).

between_text(Name, Style, L0, L, Cs0, Cs) :-
    (   Name == (',') -> comma(Style, Cs0, Cs), L = none
    ;   Name == ('|') -> Cs0 = ['|'|Cs], L = none
    ;   atom_text(Name, Style, Ds),
        token(Ds, L0, L1, Cs0, Cs1),
        (   Cs0 = [' '|_] -> Cs1 = [' '|Cs], L = none
        ;   Cs1 = Cs, L = L1
        )
    ).

escaped([], Cs, Cs).
escaped([C|Text], Cs0, Cs) :-
    (   escape(C, D) -> Cs0 = [\,D|Cs1]
    ;   Cs0 = [C|Cs1]
    ),
    escaped(Text, Cs1, Cs).

escape('"', '"').
escape(\, \).
escape('\n', n).
escape('\t', t).

% printed(@Term, -Chars): with what a portray/1 of the program writes for parts of Term.
printed(Term, Chars) :-
    (   '$predicate_defined'(user, portray, 1) ->
        portrayed(Term, Term1, Names, []),
        styled(Term1, style(true, true, Names, true, ","), Chars)
    ;   written(Term, true, Chars)
    ).

% The text stands in Term1 as a variable of that name.
portrayed(Term, Term1, Names0, Names) :-
    (   var(Term) -> Term1 = Term, Names0 = Names
    ;   \+ \+ ( collected(user:portray(Term), Text), bb_put(swi_portrayed, Text) ) ->
        bb_get(swi_portrayed, Text),
        atom_chars(Name, Text),
        Names0 = [Name=Term1|Names]
    ;   ( atomic(Term) ; string(Term) ) -> Term1 = Term, Names0 = Names
    ;   Term =.. [Name|Terms],
        all_portrayed(Terms, Terms1, Names0, Names),
        Term1 =.. [Name|Terms1]
    ).

all_portrayed([], [], Names, Names).
all_portrayed([X|Xs], [Y|Ys], Names0, Names) :-
    portrayed(X, Y, Names0, Names1),
    all_portrayed(Xs, Ys, Names1, Names).

write_(Term) :- written(Term, false, Chars), put_text(Chars).
write_(Stream, Term) :- written(Term, false, Chars), put_text(Stream, Chars).
writeq_(Term) :- written(Term, true, Chars), put_text(Chars).
writeq_(Stream, Term) :- written(Term, true, Chars), put_text(Stream, Chars).
print(Term) :- printed(Term, Chars), put_text(Chars).
print(Stream, Term) :- printed(Term, Chars), put_text(Stream, Chars).
writeln(Term) :- write_(Term), put_text("\n").
writeln(Stream, Term) :- write_(Stream, Term), put_text(Stream, "\n").
nl_ :- put_text("\n").
nl_(Stream) :- put_text(Stream, "\n").
put(Char) :- text_([Char], Chars), put_text(Chars).
put_char_(Char) :- must_be(char, Char), put_text([Char]).
put_char_(Stream, Char) :- must_be(char, Char), put_text(Stream, [Char]).

write_canonical_(Term) :- canonical(Term, Chars), put_text(Chars).
write_canonical_(Stream, Term) :- canonical(Term, Chars), put_text(Stream, Chars).

% Variables that occur once are `_`, the others A, B, …
canonical(Term, Chars) :-
    copy_term_nat(Term, Copy),
    term_variables(Copy, Vars),
    named(Vars, Copy, 0, Names),
    styled(Copy, style(true, false, Names, false, ","), Chars).

named([], _, _, []).
named([V|Vs], Term, N, [Name=V|Names]) :-
    (   occurs_once(V, Term) ->
        Name = '_',
        N1 = N
    ;   Letter is N mod 26+0'A,
        Number is N // 26,
        char_code(Char, Letter),
        (   Number =:= 0 -> Digits = []
        ;   number_chars(Number, Digits)
        ),
        atom_chars(Name, [Char|Digits]),
        N1 is N+1
    ),
    named(Vs, Term, N1, Names).

occurs_once(V, Term) :-
    occurrences(Term, V, 0, 1).

occurrences(Term, V, N0, N) :-
    (   var(Term) -> ( Term == V -> N is N0+1 ; N = N0 )
    ;   compound(Term) ->
        Term =.. [_|Terms],
        foldl(occurrences_of(V), Terms, N0, N)
    ;   N = N0
    ).

occurrences_of(V, Term, N0, N) :- occurrences(Term, V, N0, N).

write_term_(Term, Options) :- termed(Term, Options, Chars), put_text(Chars).
write_term_(Stream, Term, Options) :- termed(Term, Options, Chars), put_text(Stream, Chars).

% Options that SWI-Prolog does not know are ignored, too.
termed(Term, Options, Chars) :-
    list(Options),
    \+ ( member(Option, Options), var(Option), throw(error(instantiation_error, _)) ),
    option(quoted, Options, false, Quoted),
    option(ignore_ops, Options, false, IgnoreOps),
    option(numbervars, Options, false, NumberVars),
    option(variable_names, Options, [], Names),
    option(max_depth, Options, 0, Depth),
    (   Depth \== 0 ->
        must_be(between(0, 0x7fffffff), Depth),
        must_be(list(boolean), [Quoted, IgnoreOps, NumberVars]),
        builtins:must_be_var_names_list(Names),
        '$write_term_to_chars'(Chars0, Term, IgnoreOps, NumberVars, Quoted, Names, Depth, true)
    ;   ( IgnoreOps == true -> Operators = false ; Operators = true ),
        styled(Term, style(Quoted, NumberVars, Names, Operators, ","), Chars0)
    ),
    option(fullstop, Options, false, FullStop),
    option(nl, Options, false, Newline),
    (   FullStop == true -> append(Chars0, ".", Chars1)
    ;   Chars1 = Chars0
    ),
    (   ( Newline == true ; FullStop == true ) -> append(Chars1, "\n", Chars)
    ;   Chars = Chars1
    ).

option(Name, Options, Default, Value) :-
    Option =.. [Name,Value0],
    (   memberchk(Option, Options) -> Value = Value0
    ;   Value = Default
    ).

tab(N) :- spaces(N, Chars), put_text(Chars).
tab(Stream, N) :- spaces(N, Chars), put_text(Stream, Chars).

spaces(N0, Chars) :-
    evaluated(N0, N),
    repeated(N, ' ', Chars, []).

repeated(N, C, Cs0, Cs) :-
    (   N =< 0 -> Cs0 = Cs
    ;   Cs0 = [C|Cs1],
        N1 is N-1,
        repeated(N1, C, Cs1, Cs)
    ).

%% print_message(+Kind, +Message) is det.
%
% Message is `format(Format, Arguments)`, an error or any term. It goes to `user_error`.
print_message(Kind, Message) :-
    (   kind(Kind, Prefix) ->
        message(Message, Chars),
        append([Prefix,Chars,"\n"], Line),
        '$put_chars'(user_error, Line)
    ;   true
    ).

kind(error, "ERROR: ").
kind(warning, "Warning: ").
kind(informational, "% ").
kind(information, "% ").
kind(help, "").
kind(banner, "").

message(Message, Chars) :-
    (   nonvar(Message), Message = format(Format, Arguments) ->
        formatted(Format, Arguments, 0, Chars)
    ;   nonvar(Message), Message = error(Formal, _) -> formatted("~p", [Formal], 0, Chars)
    ;   formatted("Unknown message: ~p", [Message], 0, Chars)
    ).

%% print_message_lines(+Stream, +Prefix, +Lines) is det.
print_message_lines(Stream, Prefix, Lines) :-
    (   nonvar(Prefix), Prefix = kind(Kind) ->
        ( kind(Kind, Prefix1) -> true ; Prefix1 = "" )
    ;   text(Prefix, text, Prefix1)
    ),
    message_lines(Lines, Stream, Prefix1, Prefix1).

% Pending is the prefix, if a line begins here.
message_lines([], _, _, _).
message_lines([Line|Lines], Stream, Prefix, Pending) :-
    (   Line == nl ->
        put_text(Stream, "\n"),
        message_lines(Lines, Stream, Prefix, Prefix)
    ;   (   Line = Format-Arguments -> true
        ;   Format = Line,
            Arguments = []
        ),
        formatted(Format, Arguments, 0, Chars),
        put_text(Stream, Pending),
        put_text(Stream, Chars),
        message_lines(Lines, Stream, Prefix, "")
    ).
