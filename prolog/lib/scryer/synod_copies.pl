/** Calls of replicated predicates, and their native copies.

If the first argument of a call is bound, the accessor calls the predicate of the same name in the module `synod_copy`.
That predicate consists of

- one clause that asks the host, if there is no copy; or
- the facts, if the whole predicate is copied; or
- one clause that looks for copies of keys, and asks the host for other keys. `synod_single` has the fact of a key that
  has only one. `synod_keyed` has a clause with all facts of any other key. The machine's index does not distinguish
  strings, so these are in `synod_text`, by a hash and then by the string.

The host decides what is copied. Its reply to any request may be preceded by `'@first'(Updates)`, and is returned after
these updates.
*/

:- module(synod_copies, [accessor/2, fact/1, uncopied/1]).

:- use_module(library(lists), [append/3]).
:- use_module(library(synod_host)).

% accessor(+Head, -Clause): the clause of a replicated predicate in the module that declares it. The index of a copy
% finds no boxed numbers (see synod_numbers). The division shows that floor/1 gets no float, for which it would be
% expanded into a call that takes three times as long as the look-up.
accessor(Head, Clause) :-
    functor(Head, _, Arity),
    (   Arity =:= 0 -> Clause = (Head :- synod_copies:fact(Head))
    ;   Head =.. [Name,First|Others],
        Unboxed =.. [Name,Key|Others],
        Clause = (Head :-
            (   integer(First), abs(First) < 0x7fffffffffffff -> Key is floor(First // 1), synod_copy:Unboxed
            ;   integer(First) -> synod_copies:fact(Head)
            ;   nonvar(First) -> synod_copy:Head
            ;   synod_copies:fact(Head)
            ))
    ).

% fact(+Head): called by the accessor of a replicated predicate. The host replies a list of facts that may match. Its
% tail is [] after the last one, and otherwise the number by which to request more.
fact(Head) :-
    host(find(Head), Facts),
    found(Facts, Head).

found([Fact|Facts], Head) :-
    found(Facts, Fact, Head).

found(Facts, Fact, Head) :-
    (   Facts == [] -> Head = Fact
    ;   Head = Fact
    ;   Facts = [Fact1|Facts1] -> found(Facts1, Fact1, Head)
    ;   host(more(Facts), Facts1),
        found(Facts1, Head)
    ).

% uncopied(+Head): adds the clause that asks the host.
uncopied(Head) :-
    builtins:assertz(synod_copy:(Head :- synod_copies:fact(Head))).

% apply_updates(+Updates): applies the host's updates in order.
apply_updates([]).
apply_updates([Update|Updates]) :-
    apply_update(Update),
    apply_updates(Updates).

% Copy the whole predicate.
apply_update(make(Name, Arity)) :-
    host(copy(Name, Arity), Facts),
    emptied(Name, Arity),
    unkeyed(Name, Arity),
    filled(Facts).
% Drop all copies.
apply_update(drop(Name, Arity)) :-
    functor(Head, Name, Arity),
    emptied(Name, Arity),
    unkeyed(Name, Arity),
    uncopied(Head).
% Look for copies of keys, of which there are none yet.
apply_update(keyed(Name, Arity)) :-
    functor(Head, Name, Arity),
    emptied(Name, Arity),
    unkeyed(Name, Arity),
    text_found(Name, Arity),
    Head =.. [Name,Key|Others],
    functor(Single, Name, Arity),
    Single =.. [Name,Key|Values],
    unified(Others, Values, Unified),
    single_found(Name, Arity),
    append([Key|Others], [Cut], Arguments),
    Keyed =.. [Name|Arguments],
    builtins:assertz(synod_copy:(Head :-
        (   synod_single:Single -> Unified
        ;   '$get_b_value'(Cut),
            (   synod_keyed:Keyed
            ;   synod_copies:fact(Head)
            )
        ))).
% Add a fact to the copy of a whole predicate.
apply_update(add(z, Fact)) :-
    !,
    builtins:assertz(synod_copy:Fact).
apply_update(add(a, Fact)) :-
    builtins:asserta(synod_copy:Fact).
% Add or remove a key's only fact, or its clause.
apply_update(single(Fact)) :-
    builtins:assertz(synod_single:Fact).
apply_update(key((Head :- Body))) :-
    builtins:assertz(synod_keyed:(Head :- Body)).
apply_update(text((Head :- Body))) :-
    builtins:assertz(synod_text:(Head :- Body)).
apply_update(unsingle(Head)) :-
    once_retracted(synod_single, Head).
apply_update(unkey(Head)) :-
    once_retracted(synod_keyed, Head).
apply_update(untext(Head)) :-
    once_retracted(synod_text, Head).

% Unlike retractions, abolish/1 leaves the code of calls that are under way as it is. The clause makes the predicate exist.
emptied(Name, Arity) :-
    builtins:abolish(synod_copy:(Name/Arity)),
    functor(Head, Name, Arity),
    builtins:assertz(synod_copy:Head),
    once_retracted(synod_copy, Head).

% Binds nothing, because the updates share their variables.
once_retracted(Module, Head) :-
    \+ \+ builtins:retract(Module:(Head :- _)).

% Without a clause the predicate would not exist. This one matches no key.
single_found(Name, Arity) :-
    functor(Dummy, Name, Arity),
    arg(1, Dummy, none),
    builtins:assertz(synod_single:(Dummy :- fail)).

% Unified is the goal that follows when a key's fact was found.
unified([], [], true).
unified([X|Xs], [Y|Ys], Unified) :-
    (   Xs == [] -> Unified = (X = Y)
    ;   Unified = (X = Y, Unified1),
        unified(Xs, Ys, Unified1)
    ).

% Adds the clause that looks up strings. Without a clause of their own, the two predicates would not exist.
text_found(Name, Arity) :-
    functor(Head, Name, Arity),
    Head =.. [Name, [C|Cs]|Others],
    append(Others, [Cut], Others1),
    Keyed =.. [Name, [C|Cs]|Others1],
    Text =.. [Name, Hash, [C|Cs]|Others1],
    Dummy =.. [Name, none, []|Others1],
    builtins:assertz(synod_text:(Dummy :- Cut = none)),
    builtins:assertz(synod_keyed:(Keyed :-
        synod_copies:hash([C|Cs], Hash),
        synod_text:Text)).

unkeyed(Name, Arity) :-
    functor(Single, Name, Arity),
    builtins:retractall(synod_single:Single),
    KeyedArity is Arity+1,
    TextArity is Arity+2,
    (   TextArity =< 255 ->
        functor(Keyed, Name, KeyedArity),
        functor(Text, Name, TextArity),
        builtins:retractall(synod_keyed:Keyed),
        builtins:retractall(synod_text:Text)
    ;   true
    ).

% hash(+List, -Hash) is semidet: hashes a string that can be a key, by its length and last characters.
hash(Chars, Hash) :-
    '$skip_max_list'(Length, 256, Chars, Tail),
    Tail == [],
    '$is_partial_string'(Chars),
    last_chars(Length, Chars, Last),
    hash(Last, Length, Hash).

last_chars(Length, Chars, Chars) :-
    Length =< 8,
    !.
last_chars(Length, Chars, Last) :-
    Skipped is Length-8,
    '$skip_max_list'(_, Skipped, Chars, Last).

hash([], Hash, Hash).
hash([C|Cs], Hash0, Hash) :-
    '$char_code'(C, Code),
    Hash1 is (Hash0*31+Code) /\ 16777215,
    hash(Cs, Hash1, Hash).

filled(Facts) :-
    (   Facts = [Fact|Facts1] ->
        builtins:assertz(synod_copy:Fact),
        filled(Facts1)
    ;   Facts == [] -> true
    ;   host(more(Facts), Facts1),
        filled(Facts1)
    ).

synod_host:before_reply(Updates) :-
    synod_copies:apply_updates(Updates).
