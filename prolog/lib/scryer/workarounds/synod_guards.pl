/** Built-in predicates and instructions that panic at some arguments, invent a result, or do nothing.

Nobody may redefine them, so goal expansion puts these in their place. Predicates that can be replaced are in
synod_repairs. `tests/long/builtins` looks for more of both.
*/

:- module(synod_guards, []).

:- use_module(library(synod_host), [host/2, host_do/1]).

:- dynamic(dialect_replaces/1). % +Goal: a hook, by which library(swi) claims a goal

%%%% Built-in predicates. The arguments keep their order, so that the loader can use the guard of a closure as it is.

% guard(?Goal, ?Guard)
guard(arg(N, Term, Argument), argument(N, Term, Argument)).
guard(copy_term(Term, Copy), copied(Term, Copy)).
guard(char_code(Char, Code), code_of(Char, Code)).
guard(atom_chars(Atom, Chars), chars_of(Atom, Chars)).
guard(number_chars(Number, Chars), numeral_chars(Number, Chars)).
guard(number_codes(Number, Codes), numeral_codes(Number, Codes)).
guard(put_code(Code), code_put(Code)).
guard(put_code(Stream, Code), code_put(Stream, Code)).
guard(get_code(Code), code_got(Code)).
guard(get_code(Stream, Code), code_got(Stream, Code)).
guard(peek_code(Code), code_peeked(Code)).
guard(peek_code(Stream, Code), code_peeked(Stream, Code)).
guard(get_byte(Byte), byte_got(Byte)).
guard(get_byte(Stream, Byte), byte_got(Stream, Byte)).
guard(read(Term), term_got(Term)).
guard(read(Stream, Term), term_got(Stream, Term)).
guard(read_term(Term, Options), term_read(Term, Options)).
guard(read_term(Stream, Term, Options), term_read(Stream, Term, Options)).
guard(writeq(Term), quoted(Term)).
guard(writeq(Stream, Term), quoted(Stream, Term)).
guard(write_canonical(Term), canonical(Term)).
guard(write_canonical(Stream, Term), canonical(Stream, Term)).
guard(write_term(Term, Options), written(Term, Options)).
guard(write_term(Stream, Term, Options), written(Stream, Term, Options)).
guard(open(File, Mode, Stream), opened(File, Mode, Stream)).
guard(open(File, Mode, Stream, Options), opened(File, Mode, Stream, Options)).
guard(set_stream_position(Stream, Position), positioned(Stream, Position)).
guard(current_predicate(Indicator), predicate(Indicator)).
guard(current_op(Priority, Type, Name), operator(Priority, Type, Name)).
guard(current_prolog_flag(Flag, Value), flag(Flag, Value)).

% Like several below, it panics if the result is a variable that has been bound: here, for the first character of a string.
argument(N, Term, Argument) :-
    arg(N, Term, Found),
    Argument = Found.

% The copy of a variable on the stack would be that variable. In a term it is on the heap.
copied(Term, Copy) :-
    copy_term(t(Term), t(Copy)).

code_of(Char, Code) :-
    ( var(Char) -> small_code(Code, character_code, char_code/2) ; true ),
    char_code(Char, Code).

% The machine takes [a,X] for ground, and then fails.
chars_of(Atom, Chars) :-
    atom_chars(Atom, Chars),
    !.
chars_of(Atom, Chars) :-
    var(Atom),
    \+ synod_terms:is_ground(Chars),
    throw(error(instantiation_error, atom_chars/2)).

% The machine takes ['1',X] for ground, too, and reads "1_" as 1.
numeral_chars(Number, Chars) :-
    (   var(Chars) -> number_chars(Number, Chars)
    ;   number(Number), \+ synod_terms:is_ground(Chars) ->
        builtins:can_be_list(Chars, number_chars/2),
        builtins:chars_or_vars(Chars, number_chars/2),
        number_chars(Number, Written),
        Chars = Written
    ;   must_end_in_digits(Chars, number_chars/2),
        number_chars(Number, Chars)
    ).

% It also writes the codes of some floats as 1e16, which is no number.
numeral_codes(Number, Codes) :-
    (   synod_terms:is_ground(Codes) ->
        (   synod_terms:is_list(Codes), lists:member(0'_, Codes) ->
            number_codes(_, Codes),
            atom_codes(Atom, Codes),
            atom_chars(Atom, Chars),
            must_end_in_digits(Chars, number_codes/2)
        ;   true
        ),
        number_codes(Number, Codes)
    ;   float(Number) ->
        builtins:can_be_list(Codes, number_codes/2),
        builtins:codes_or_vars(Codes, number_codes/2),
        number_chars(Number, Chars),
        codes_of(Chars, Codes)
    ;   number_codes(Number, Codes)
    ).

codes_of([], []).
codes_of([Char|Chars], [Code|Codes]) :-
    '$char_code'(Char, Found),
    Code = Found,
    codes_of(Chars, Codes).

must_end_in_digits(Chars, Context) :-
    (   '$is_partial_string'(Chars), synod_terms:is_list(Chars), has_open_group(Chars) ->
        throw(error(syntax_error(unexpected_end_of_file), Context))
    ;   true
    ).

has_open_group(Chars) :-
    Chars = [Char|Rest],
    (   Rest = ['_'|After], is_digit(Char), \+ ( lists:member(Later, After), is_digit(Later) ) -> true
    ;   has_open_group(Rest)
    ).

is_digit(Char) :- '$char_type'(Char, decimal_digit).

code_put(Code) :- small_code(Code, character_code, put_code/1), put_code(Code).
code_put(Stream, Code) :- small_code(Code, character_code, put_code/2), put_code(Stream, Code).
code_got(Code) :- small_code(Code, in_character_code, get_code/1), get_code(Code).
code_got(Stream, Code) :- small_code(Code, in_character_code, get_code/2), get_code(Stream, Code).
code_peeked(Code) :- small_code(Code, in_character_code, peek_code/1), peek_code(Code).
code_peeked(Stream, Code) :- small_code(Code, in_character_code, peek_code/2), peek_code(Stream, Code).

% The machine refuses other wrong codes by itself.
small_code(Code, Limit, Context) :-
    (   integer(Code), abs(Code) > 0x10ffff -> throw(error(representation_error(Limit), Context))
    ;   true
    ).

byte_got(Byte) :-
    current_input(Stream),
    byte_got(Stream, Byte).

byte_got(Stream, Byte) :-
    (   var(Byte) -> true
    ;   integer(Byte), Byte >= -1, Byte =< 255 -> true
    ;   throw(error(type_error(in_byte, Byte), get_byte/2))
    ),
    get_byte(Stream, Found),
    Byte = Found.

term_got(Term) :- term_read(Term, []).
term_got(Stream, Term) :- term_read(Stream, Term, []).
term_read(Term, Options) :- current_input(Stream), term_read(Stream, Term, Options).

% At a byte that is no UTF-8 the machine succeeds without a term, and peeks an end where the stream has none.
term_read(Stream, Term, Options) :-
    synod_width:offset(Stream, From),
    read_term(Stream, Found, Options),
    synod_width:check_stream(Stream, From),
    (   var(Found), '$stream_property'(Stream, end_of_stream, End), End == not, peek_char(Stream, Next), Next == end_of_file ->
        throw(error(syntax_error(invalid_data), read_term/3))
    ;   Term = Found
    ).

quoted(Term) :- ( synod_quotes:is_misquoted(Term) -> written(Term, [quoted(true), numbervars(true)]) ; writeq(Term) ).
quoted(Stream, Term) :- ( synod_quotes:is_misquoted(Term) -> written(Stream, Term, [quoted(true), numbervars(true)]) ; writeq(Stream, Term) ).
canonical(Term) :- ( synod_quotes:is_misquoted(Term) -> written(Term, [quoted(true), ignore_ops(true)]) ; write_canonical(Term) ).
canonical(Stream, Term) :-
    ( synod_quotes:is_misquoted(Term) -> written(Stream, Term, [quoted(true), ignore_ops(true)]) ; write_canonical(Stream, Term) ).

written(Term, Options) :-
    ( synod_quotes:quotable(Term, Options, Other, With) -> write_term(Other, With) ; write_term(Term, Options) ).
written(Stream, Term, Options) :-
    ( synod_quotes:quotable(Term, Options, Other, With) -> write_term(Stream, Other, With) ; write_term(Stream, Term, Options) ).

opened(File, Mode, Stream) :- opened(File, Mode, Stream, []).

% Opening a folder would never end.
opened(File, Mode, Stream, Options) :-
    ( atom(File) -> atom_chars(File, Path) ; Path = File ),
    (   catch(error:must_be(chars, Path), error(_, _), false), '$directory_exists'(Path) ->
        throw(error(permission_error(open, source_sink, File), open/4))
    % synod_width reads long terms again.
    ;   Mode == read, synod_terms:is_list(Options), \+ lists:member(reposition(_), Options) -> open(File, Mode, Stream, [reposition(true)|Options])
    ;   open(File, Mode, Stream, Options)
    ).

positioned(Stream, Position) :-
    (   Position = position_and_lines_read(Offset, _), var(Offset) -> throw(error(instantiation_error, set_stream_position/2))
    ;   set_stream_position(Stream, Position)
    ).

predicate(Indicator) :-
    loader:strip_module(Indicator, Module, Plain),
    error:can_be(atom, Module),
    \+ ( Plain = _/Arity, integer(Arity), Arity > 255 ),
    current_predicate(Indicator).

% With a priority, the machine takes the type and the name for atoms, whatever they are.
operator(Priority, Type, Name) :-
    ( var(Priority) -> true ; builtins:op_priority(Priority) ),
    current_op(Found, Type, Name),
    Priority = Found.

flag(Flag, Value) :-
    Flag == integer_rounding_function,
    !,
    Value = toward_zero.
flag(Flag, Value) :-
    current_prolog_flag(Flag, Found),
    Value = Found.

%%%% Goals of the libraries that are loaded when a program needs them.

% in_library(?Module, ?Goal, ?Guard). The machine is built without some features, and passes over most of their instructions.
in_library(http_open, parse_http_options(Options, Parsed), as_data(Options, Parsed)).
in_library(http_open, '$http_open'(Url, Stream, _, _, Options, _, _), fetched(Url, Stream, Options)).
in_library(http_server, '$http_listen'(_, _, _, _, _), missing(http, http_listen/3)).
in_library(http_server, '$http_accept'(_, _, _, _, _, _, _), missing(http, http_listen/3)).
in_library(http_server, '$http_answer'(_, _, _, _), missing(http, http_listen/3)).
in_library(tls, '$tls_client_connect'(_, _, _), missing(tls, tls_client_negotiate/3)).
in_library(tls, '$tls_accept_client'(_, _, _, _), missing(tls, tls_server_negotiate/3)).
in_library(crypto, '$crypto_data_encrypt'(_, _, _, _, _, _, _), missing(encryption, crypto_data_encrypt/6)).
in_library(crypto, '$crypto_data_decrypt'(_, _, _, _, _, _), missing(encryption, crypto_data_decrypt/6)).
in_library(wasm, '$js_eval'(_, _), missing(wasm, js_eval/2)).
in_library(sockets, '$current_hostname'(_), missing(hostname, current_hostname/1)).
in_library(sockets, '$socket_client_open'(A, B, C, D, E, F, G), connected(A, B, C, D, E, F, G)).
in_library(sockets, '$socket_server_open'(A, B, C), listening(A, B, C)).
in_library(sockets, '$socket_server_accept'(A, B, C, D, E, F, G), accepted(A, B, C, D, E, F, G)).
in_library(crypto, '$crypto_random_byte'(Byte), random_byte(Byte)).
in_library(crypto, '$ed25519_verify_raw'(A, B, C, D), verified(A, B, C, D)).
in_library(random, '$set_seed'(Seed), seeded(Seed)).
in_library(random, '$random_integer'(Low, High, N), drawn(Low, High, N)).
in_library(random, '$maybe', tossed).
in_library(time, '$current_time'(Text), time_text(Text)).
in_library(time, '$cpu_now'(Seconds), processor_time(Seconds)).
in_library(uuid, crypto_n_random_bytes(Count, Bytes), uuid_bytes(Count, Bytes)).
in_library(arithmetic, msb_(N, Start, Bits), bits(N, Start, Bits)).
in_library(arithmetic, '$popcount'(N, Count), ones(N, Count)).
in_library(arithmetic, write_term_to_chars(Rational, _, Chars), fraction_chars(Rational, Chars)).
in_library(dif, X \= Y, apart(X, Y)).

% The terms do not unify, whatever their constraints. To try with these would run frozen goals, and clpz would throw at a
% term that is no integer.
apart(X, Y) :-
    (   ( var(X) ; var(Y) ) -> fail
    ;   ( atomic(X) ; atomic(Y) ) -> X \== Y
    ;   '$copy_term_without_attr_vars'(X-Y, PlainX-PlainY),
        PlainX \= PlainY
    ).

missing(Feature, Context) :-
    throw(error(existence_error(feature, Feature), Context)).

% A use_module/1 within a goal loads Scryer's own library(http/http_open). It hands all its options on to ours.
as_data(Options, [data(Options)]).

fetched(Url, Stream, Options) :-
    % Its name before a colon would make the machine believe that the module is there.
    Module = synod_http_open,
    synod_host:fetch_library(Module),
    call(Module:open_body(Url, Stream, Options)).

connected(Host, Port, Stream, Alias, AtEnd, Reposition, Type) :-
    (   address(Host, Ip), '$socket_client_open'(Ip, Port, Stream, Alias, AtEnd, Reposition, Type) -> true
    ;   not_opened(socket_client_open/3)
    ).

listening(Host, Port, Socket) :-
    (   address(Host, Ip), '$socket_server_open'(Ip, Port, Opened) -> Socket = Opened
    ;   not_opened(socket_server_open/2)
    ).

address(Host, Ip) :-
    host(addresses(Host), Ips),
    lists:member(Ip, Ips).

% The instruction succeeds without a connection for what is no listener.
accepted(Socket, Client, Stream, Alias, AtEnd, Reposition, Type) :-
    '$socket_server_accept'(Socket, Peer, Opened, Alias, AtEnd, Reposition, Type),
    !,
    (   nonvar(Opened) -> Client-Stream = Peer-Opened
    ;   var(Socket) -> throw(error(instantiation_error, socket_server_accept/4))
    ;   throw(error(type_error(tcp_listener, Socket), socket_server_accept/4))
    ).
accepted(_, _, _, _, _, _, _) :-
    not_opened(socket_server_accept/4).

% A failure says that the other side refuses, so it must not be the engine's own lack.
not_opened(Context) :-
    host(lacks_files, true),
    throw(error(resource_error(open_files), Context)).

verified(Key, Data, Encoding, Signature) :-
    (   lists:length(Key, 32), is_point(Key) -> '$ed25519_verify_raw'(Key, Data, Encoding, Signature)
    ;   throw(error(domain_error(public_key, Key), ed25519_verify/4))
    ).

% A key is the sign of x and a y, for which the curve must have an x (RFC 8032, 5.1.3).
is_point(Key) :-
    little_endian(Key, N),
    P is 2^255 - 19,
    Y is N mod 2^255,
    Y < P,
    Square is (Y*Y - 1) * (121666 - 121665*Y*Y) * 121666 mod P,
    Half is P >> 1,
    ( Square =:= 0 -> N =:= Y ; arithmetic:expmod(Square, Half, P, Symbol), Symbol =:= 1 ).

little_endian([], 0).
little_endian([Char|Chars], N) :-
    char_code(Char, Byte),
    little_endian(Chars, Rest),
    N is Rest*256 + Byte.

% The library would count on until it meets a result that is given.
bits(N, Start, Bits) :-
    (   N =:= 0 -> Bits = Start
    ;   Half is N >> 1,
        Next is Start+1,
        bits(Half, Next, Bits)
    ).

% The machine would count the bits of a word.
ones(N, Count) :-
    (   N < 0 -> throw(error(domain_error(not_less_than_zero, N), popcount/2))
    ;   '$popcount'(N, Found), Count = Found
    ).

% The library takes a rational apart by its text, and would fail for a whole one.
fraction_chars(Rational, Chars) :-
    (   integer(Rational) -> number_chars(Rational, Digits), lists:append(Digits, " rdiv 1", Chars)
    ;   rational(Rational) -> '$write_term_to_chars'(Chars, Rational, false, false, false, [], 0, false)
    ;   var(Rational) -> throw(error(instantiation_error, rational_numerator_denominator/3))
    ;   Rational = rdiv(_, _) -> Value is Rational, fraction_chars(Value, Chars)
    ;   throw(error(type_error(rational, Rational), rational_numerator_denominator/3))
    ).

%%%% The clock and chance. The host records what a run takes of them, and has the values of a run that is repeated.

seeded(Seed) :-
    Bits is Seed mod 2^64,
    host_do(own_seed),
    '$set_seed'(Bits).

before_draw :-
    host(seed, Seed),
    ( integer(Seed) -> '$set_seed'(Seed) ; true ).

drawn(Low, High, N) :-
    before_draw,
    '$random_integer'(Low, High, Found),
    N = Found.

tossed :-
    before_draw,
    '$maybe'.

% Keys and tokens are made of these, so they stay out of the log.
random_byte(Byte) :-
    host_do(unrecorded('cryptographic random numbers')),
    secure_byte(Byte).

secure_byte(Byte) :-
    '$crypto_random_byte'(Found),
    Byte = Found.

uuid_bytes(Count, Bytes) :-
    lists:length(Now, Count),
    lists:maplist(synod_guards:secure_byte, Now),
    host(observed(uuid_bytes, Now), Bytes).

time_text(Text) :-
    '$current_time'(Now),
    host(observed(current_time, Now), Text).

processor_time(Seconds) :-
    '$cpu_now'(Now),
    host(observed(statistics(cputime), Now), Seconds).

inference_count(Count) :-
    '$inference_count'(Now),
    host(observed(statistics(inferences), Now), Count).

%%%% Expansions.

% The loader needs a clause for each functor.
hook((user:goal_expansion(Goal, Guard) :- synod_guards:guarded(Goal, Guard))) :-
    guard(Goal, _).
hook((user:goal_expansion(Goal, synod_guards:Guard) :- '$prolog_lc_module'(Loading), Loading == Module)) :-
    in_library(Module, Goal, Guard).

guarded(Goal, synod_guards:Guard) :-
    \+ is_safe(Goal),
    \+ dialect_replaces(Goal),
    synod_rules:may_replace,
    guard(Goal, Guard).

is_safe(arg(N, _, _)) :-
    integer(N),
    N > 1.
% These use it for their own terms, and would only get slower.
is_safe(arg(_, _, _)) :-
    '$prolog_lc_module'(Module),
    ( Module == clpz ; Module == clpb ).

% The library would make -3 of -2.0.
user:term_expansion((number_to_rational(Epsilon, Real, Fraction) :- Body), (number_to_rational(Epsilon, Real, Fraction) :- Whole)) :-
    '$prolog_lc_module'(Loading),
    Loading == arithmetic,
    Body \= (_ -> _ ; _),
    Whole = ( number(Epsilon), Epsilon >= 0, number(Real), Exact is Real rdiv 1, integer(Exact) -> Fraction = Exact ; Body ).
user:term_expansion((:- '$synod_guards'), Hooks) :-
    findall(Hook, synod_guards:hook(Hook), Hooks).

:- '$synod_guards'.
