/** Predicates of the libraries that the machine boots with, where they give a wrong result or panic.

A clause for another module replaces the predicate there, and for whoever imports it later. This module has imported
it before, so its own calls reach the original. Predicates that cannot be replaced are in synod_guards.
The loader uses its new clauses at once, so what they call stands before them.
*/

:- module(synod_repairs, []).

:- use_module(library(between), [gen_nat/1]).
:- use_module(library(charsio), [char_type/2, chars_utf8bytes/2, read_from_chars/2, read_term_from_chars/3, write_term_to_chars/3]).
:- use_module(library(error), [can_be/2, must_be/2]).
:- use_module(library(gensym), [gensym/2, reset_gensym/1]).
:- use_module(library(iso_ext), [bb_b_put/2, bb_put/2, call_with_inference_limit/3, copy_term_nat/2]).
:- use_module(library(lists), [append/3, length/2, list_max/2, list_min/2, member/2, sum_list/2]).
:- use_module(library(os), [pid/1, setenv/2, unsetenv/1]).

%%%% library(format). It misplaces signs and digits, so numbers reach it as text.

% The library has only expansions of these, which a rule that is asserted may not have been through. These bodies have.
format:format(Format, Arguments) :- format(Format, Arguments).
format:format(Stream, Format, Arguments) :- format(Stream, Format, Arguments).

% The library also calls this when it expands a goal, before the arguments have values.
format:format_args_cells(Format0, Arguments0, Cells) :-
    must_be(chars, Format0),
    must_be(list, Arguments0),
    format:unique_variable_names(fabricated, Arguments0, Names),
    without_numbers(Format0, Arguments0, Format, Arguments, Goals),
    format:cells(Format, Arguments, 0, [], Names, Rest, []),
    (   Goals == [] -> Cells = Rest
    ;   Cells = [cell(0, 0, Goals)|Rest]
    ).

% without_numbers(+Format0, +Arguments0, -Format, -Arguments, -Goals): numeric directives become `~s`, whose texts Goals compute.
without_numbers([], Arguments, [], Arguments, []).
without_numbers([Char|Format0], Arguments0, [Char|Format], Arguments, Goals) :-
    (   Char == (~) -> directive(Format0, Arguments0, Format, Arguments, Goals)
    ;   without_numbers(Format0, Arguments0, Format, Arguments, Goals)
    ).

directive(Format0, Arguments0, [s|Format], [Chars|Arguments], [goal(Goal)|Goals]) :-
    format:numeric_argument(Format0, Given, [Letter|Format1], Arguments0, [Expression|Arguments1]),
    synod_numerals:directive(Letter, Type, Default),
    !,
    ( Format0 = [Letter|_] -> Count = Default ; Count = Given ),
    Goal = synod_repairs:numeral(Letter, Type, Count, Expression, Chars),
    without_numbers(Format1, Arguments1, Format, Arguments, Goals).
directive(Format0, Arguments0, Format, Arguments, Goals) :-
    other_directive(Format0, Arguments0, Format, Arguments, Goals).

other_directive(['`', Fill|Format0], Arguments0, ['`', Fill|Format], Arguments, Goals) :-
    !,
    other_directive(Format0, Arguments0, Format, Arguments, Goals).
other_directive([*|Format0], [Count|Arguments0], [*|Format], [Count|Arguments], Goals) :-
    !,
    other_directive(Format0, Arguments0, Format, Arguments, Goals).
other_directive([Digit|Format0], Arguments0, [Digit|Format], Arguments, Goals) :-
    '$char_type'(Digit, decimal_digit),
    !,
    other_directive(Format0, Arguments0, Format, Arguments, Goals).
other_directive([Letter|Format0], [Argument|Arguments0], [Letter|Format], [Argument|Arguments], Goals) :-
    member(Letter, "wqasiL"),
    !,
    without_numbers(Format0, Arguments0, Format, Arguments, Goals).
other_directive([Letter|Format0], Arguments0, [Letter|Format], Arguments, Goals) :-
    member(Letter, "n~t|+"),
    !,
    without_numbers(Format0, Arguments0, Format, Arguments, Goals).
% The library says what is wrong with it.
other_directive(Format, Arguments, Format, Arguments, []).

numeral(Letter, Type, Count0, Expression, Chars) :-
    Count is Count0,
    must_be(not_less_than_zero, Count),
    synod_numbers:exact_value(Expression, Number),
    ( Type == integer -> must_be(integer, Number) ; true ),
    synod_numerals:numeral(Letter, Count, Number, Chars).

%%%% Character codes. The machine panics at a large integer.

builtins:codes_or_vars(Codes, Context) :-
    codes(Codes, Context).

builtins:list_of_ints(Codes) :-
    must_be(list, Codes),
    codes(Codes, number_codes/2).

codes(Codes, Context) :-
    (   nonvar(Codes), Codes = [Code|Rest] -> code(Code, Context), codes(Rest, Context)
    ;   true
    ).

code(Code, Context) :-
    (   var(Code) -> true
    ;   \+ integer(Code) -> throw(error(type_error(integer, Code), Context))
    ;   Code >= 0, Code < 0xd800 -> true
    ;   Code > 0xdfff, Code =< 0x10ffff -> true
    ;   throw(error(representation_error(character_code), Context))
    ).

% The library reads a character from more bytes than it has, and drops the byte that follows a broken one.
charsio:chars_utf8bytes(Chars, Bytes) :-
    (   var(Chars), must_be(list, Bytes), bytes(Bytes), \+ is_utf8(Bytes) -> synod_host:host(decoded(Bytes), Chars)
    ;   chars_utf8bytes(Chars, Bytes)
    ).

is_utf8([]).
is_utf8([Byte|Bytes]) :-
    (   Byte < 0x80 -> is_utf8(Bytes)
    ;   Byte >= 0xc2, Byte =< 0xf4,
        Bytes = [Second|Rest],
        (   Byte =:= 0xe0 -> Second >= 0xa0
        ;   Byte =:= 0xed -> Second < 0xa0
        ;   Byte =:= 0xf0 -> Second >= 0x90
        ;   Byte =:= 0xf4 -> Second < 0x90
        ;   true
        ),
        ( Byte < 0xe0 -> Left = 0 ; Byte < 0xf0 -> Left = 1 ; Left = 2 ),
        continues(Second, Left, Rest)
    ).

continues(Byte, Left, Bytes) :-
    Byte >> 6 =:= 2,
    (   Left =:= 0 -> is_utf8(Bytes)
    ;   Bytes = [Next|Rest], Fewer is Left-1, continues(Next, Fewer, Rest)
    ).

bytes([]).
bytes([Byte|Bytes]) :-
    must_be(integer, Byte),
    (   Byte >= 0, Byte =< 255 -> bytes(Bytes)
    ;   throw(error(type_error(byte, Byte), chars_utf8bytes/2))
    ).

charsio:read_from_chars(Chars, Term) :-
    read_from_chars(Chars, Found),
    synod_width:check_text(Chars),
    Term = Found.

charsio:read_term_from_chars(Chars, Term, Options) :-
    read_term_from_chars(Chars, Found, Options),
    synod_width:check_text(Chars),
    Term = Found.

written(Term, Options, Chars) :-
    (   synod_quotes:quotable(Term, Options, Other, With) -> write_term_to_chars(Other, With, Chars)
    ;   write_term_to_chars(Term, Options, Chars)
    ).

charsio:write_term_to_chars(Term, Options, Chars) :- written(Term, Options, Chars).
% It has imported the original.
format:write_term_to_chars(Term, Options, Chars) :- written(Term, Options, Chars).

% The machine gives the upper case for lower/1, too.
charsio:char_type(Char, Type) :-
    (   atom(Type) -> char_type(Char, Type)
    ;   var(Type) -> char_type(Char, Found), right_case(Found, Char, Type)
    ;   Type = lower(Lower) ->
        (   var(Char), synod_terms:is_ground(Lower) -> charsio:ccode(Code), char_code(Char, Code)
        ;   must_be(character, Char)
        ),
        lower_case(Char, Lower)
    ;   char_type(Char, Type)
    ).

right_case(Found, Char, Type) :-
    ( Found = lower(_) -> Type = lower(Lower), lower_case(Char, Lower) ; Type = Found ).

%% lower_case(+Char, ?Chars) is semidet.
lower_case(Char, Chars) :-
    '$char_code'(Char, Code),
    (   Code >= 0'A, Code =< 0'Z -> Small is Code+32, char_code(Lower, Small), Chars = [Lower]
    ;   Code > 127, ( '$char_type'(Char, upper) ; \+ '$char_type'(Char, lower), \+ '$char_type'(Char, upper([Char])) ) ->
        synod_host:host(lower_case(Char), Chars)
    ;   Chars = [Char]
    ).

% There is no terminal, and the machine would give the character 0.
charsio:get_single_char(Char) :-
    get_char(user_input, Char).

%%%% Sums and extremes. See synod_numbers.

% What is no compound stays, so that the library reports what is wrong with it.
computed(Items0, Items) :-
    (   nonvar(Items0), Items0 = [Item0|Rest0] ->
        ( compound(Item0) -> synod_numbers:exact_value(Item0, Item) ; Item = Item0 ),
        Items = [Item|Rest],
        computed(Rest0, Rest)
    ;   Items = Items0
    ).

lists:sum_list(Items, Sum) :-
    computed(Items, Numbers),
    sum_list(Numbers, Boxed),
    synod_numbers:unbox(Boxed, Sum).

% The library returns a single item as it is.
lists:list_max(Items, Max) :-
    ( subsumes_term([_], Items) -> Numbers = Items ; computed(Items, Numbers) ),
    list_max(Numbers, Max).

lists:list_min(Items, Min) :-
    ( subsumes_term([_], Items) -> Numbers = Items ; computed(Items, Numbers) ),
    list_min(Numbers, Min).

%%%% Atoms that are stored as compounds without arguments, which the index and the predicates for text do not take for atoms.
%%%% The machine makes them for its errors, and for goals in which it notes the place of their code.

plain_atom(Term, Plain) :-
    ( atom(Term) -> functor(Term, Plain, _) ; Plain = Term ).

:- non_counted_backtracking(plain_ball/2).
plain_ball(Ball, Plain) :-
    (   Ball = error(Formal0, Context), nonvar(Formal0) ->
        (   Formal0 = permission_error(Action, Type, Culprit0) ->
            plain_atom(Culprit0, Culprit),
            Formal = permission_error(Action, Type, Culprit)
        ;   plain_atom(Formal0, Formal)
        ),
        Plain = error(Formal, Context)
    ;   Plain = Ball
    ).

builtins:handle_ball(Ball, Catcher, Recovery) :-
    plain_ball(Ball, Plain),
    (   Plain = Catcher -> '$pop_ball_stack', call(Recovery)
    ;   '$pop_from_ball_stack', '$unwind_stack'
    ).

plain_closures([], []).
plain_closures([Closure0|Closures0], [Closure|Closures]) :-
    (   nonvar(Closure0), Closure0 = Module:Goal0 -> plain_atom(Goal0, Goal), Closure = Module:Goal
    ;   plain_atom(Closure0, Closure)
    ),
    plain_closures(Closures0, Closures).

:- non_counted_backtracking(with_closures/6).
with_closures(Goal0, Kinds, Module, Goal, Parameters, Bindings) :-
    (   Goal0 = Other:Inner0 ->
        with_closures(Inner0, Kinds, Other, Inner, Parameters, Bindings),
        loader:expand_module_name(Inner, 0, Other, Goal)
    ;   Goal0 =.. [Name|Arguments0],
        loader:expand_meta_predicate_subgoals(Arguments0, Kinds, Module, Arguments1, Parameters, Bindings),
        functor(Goal0, _, Arity),
        ( synod_normal:own_meta_predicate(Name, Arity) -> plain_closures(Arguments1, Arguments) ; Arguments = Arguments1 ),
        Goal =.. [Name|Arguments]
    ).

loader:expand_module_names(Goal0, Kinds, Module, Goal, Parameters, Bindings) :-
    with_closures(Goal0, Kinds, Module, Goal, Parameters, Bindings).

note_meta_predicate(Spec) :-
    (   compound(Spec), prolog_load_context(source, File), synod_program:checked(File) ->
        functor(Spec, Name, Arity),
        assertz(synod_normal:own_meta_predicate(Name, Arity))
    ;   true
    ).

%%%% Modules. The machine takes whatever stands before a colon for an atom.

builtins:module_abolish(Indicator, Module) :-
    must_be(atom, Module),
    (   indicator_error(Indicator, Error) -> throw(error(Error, abolish/1))
    ;   true
    ),
    Indicator = Name/Arity,
    functor(Head, Name, Arity),
    (   '$head_is_dynamic'(Module, Head) -> '$abolish_clause'(Module, Name, Arity), synod_dynamic:abolished(Module, Name, Arity)
    ;   '$no_such_predicate'(Module, Head) -> true
    ;   throw(error(permission_error(modify, static_procedure, Indicator), abolish/1))
    ).

indicator_error(Indicator, type_error(predicate_indicator, Indicator)) :- Indicator \= _/_.
indicator_error(Name/Arity, instantiation_error) :- ( var(Name) ; var(Arity) ).
indicator_error(_/Arity, type_error(integer, Arity)) :- \+ integer(Arity).
indicator_error(Name/_, type_error(atom, Name)) :- \+ atom(Name).
indicator_error(_/Arity, domain_error(not_less_than_zero, Arity)) :- Arity < 0.
indicator_error(_/Arity, representation_error(max_arity)) :- Arity > 255.

%%%% Streams. The compiler panics at one, and the loader compiles a closure such as format(Stream, Text).

completed(0, Given, [], Given) :-
    !.
completed(Missing, Given, Added, Arguments) :-
    \+ ( member(Argument, Given), is_stream(Argument) ),
    length(Added, Missing),
    append(Given, Added, Arguments).

is_stream(Term) :-
    atomic(Term),
    \+ atom(Term),
    \+ number(Term).

% Where this fails, the closure is expanded when it has all its arguments.
loader:complete_partial_goal(Missing, Closure, Given, Added, Goal) :-
    integer(Missing),
    Missing >= 0,
    Closure =.. [Name|Given],
    ( atom(Name) -> true ; throw(error(type_error(callable, Name), _)) ),
    completed(Missing, Given, Added, Arguments),
    Goal =.. [Name|Arguments].

%%%% Variables on the stack. The machine would keep the address of one in place of a copy. In a term it is on the heap.

iso_ext:copy_term_nat(Term, Copy) :-
    copy_term_nat(t(Term), t(Copy)).

iso_ext:bb_put(Key, Value) :-
    ( integer(Value), synod_program:counter(_, _) -> synod_counters:note_put(Key, Value) ; true ),
    put(Key, t(Value)).

iso_ext:bb_b_put(Key, Value) :-
    put_until_backtracking(Key, t(Value)).

put(Key, t(Value)) :- bb_put(Key, Value).

put_until_backtracking(Key, t(Value)) :- bb_b_put(Key, Value).

%%%% library(gensym) was loaded with the machine's own bb_put/2, which does not tell synod_counters.

gensym:gensym(Base, Atom) :- gensym(Base, Atom), synod_counters:note_gensym(Base).
gensym:reset_gensym(Base) :- reset_gensym(Base), synod_counters:note_gensym(Base).

%%%% The environment. The machine panics at `=` in a name, and at the character 0.

os:setenv(Name, Value) :-
    lacks(=, Name, setenv/2),
    lacks('\0\', Value, setenv/2),
    setenv(Name, Value).

os:unsetenv(Name) :-
    lacks(=, Name, unsetenv/1),
    unsetenv(Name).

lacks(Char, Text, Context) :-
    must_be(chars, Text),
    ( member(Char, Text) -> throw(error(domain_error(env_var, Text), Context)) ; true ).

%%%% Results that are given.

iso_ext:call_with_inference_limit(Goal, Limit, Result) :-
    synod_host:host(nesting, Level),
    synod_tables:depth(Depth),
    call_with_inference_limit(user:Goal, Limit, Found),
    ( Found == inference_limit_exceeded -> synod_tables:abandon_from(Depth) ; true ),
    % The limit passes each catch/3 by, also that of a transaction.
    (   Found == inference_limit_exceeded, \+ synod_host:host(nesting, Level) ->
        synod_host:host_do(rollback(Level)),
        synod_tables:fresh_tables
    ;   true
    ),
    Result = Found.

between:gen_nat(N) :-
    gen_nat(N),
    N >= 0.

os:pid(Id) :-
    can_be(integer, Id),
    pid(Found),
    Id = Found.
