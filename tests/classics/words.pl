% Word count and other string processing

:- use_module(library(swi)).

text("It was the best of times, it was the worst of times,
it was the age of wisdom -- it was the age of foolishness.").

words(Text, Words) :-
    split_string(Text, " \n", " .,-\n", Ws0),
    exclude(=(""), Ws0, Ws1),
    maplist(string_lower, Ws1, Words).

count(Words, Counts) :-
    msort(Words, Sorted),
    clumped_words(Sorted, Pairs),
    sort(2, @>=, Pairs, Counts).

clumped_words(Ws, Ps) :-
    pairs_keys_values(Kvs, Ws, Ws),
    group_pairs_by_key(Kvs, Gs),
    maplist([K-Vs, K-N]>>length(Vs, N), Gs, Ps).

capitalize(W, C) :-
    sub_string(W, 0, 1, _, F),
    sub_string(W, 1, _, 0, R),
    string_upper(F, U),
    string_concat(U, R, C).

palindrome(S) :- string_chars(S, Cs), reverse(Cs, Cs).

caesar(N, S0, S) :-
    string_codes(S0, Cs0),
    maplist({N}/[C0,C]>>( code_type(C0, lower) -> C is (C0-0'a+N) mod 26 + 0'a ; C = C0 ), Cs0, Cs),
    string_codes(S, Cs).

main :-
    text(T),
    string_length(T, Len),
    words(T, Ws),
    length(Ws, N),
    format("~d characters, ~d words~n", [Len, N]),
    count(Ws, Counts),
    forall(member(W-C, Counts), (C > 1 -> format("~w~t~10|~t~d~3+~n", [W, C]) ; true)),
    maplist(capitalize, ["tale", "of", "two", "cities"], Cs),
    atomics_to_string(Cs, Joined),
    atomic_list_concat(Cs, ' ', Title),
    print(Joined), nl, print(Title), nl,
    forall((member(P, ["level", "noon", "tower"]), palindrome(P)), (write(P), write(' is a palindrome\n'))),
    caesar(3, "hello, world", X), writeln(X),
    atomic_list_concat(Parts, ',', 'a,b,c'), print(Parts), nl,
    sub_atom(hello_world, B, _, 0, world), writeln(B),
    ( sub_string("banana", At, 2, _, "an"), write(At), write(' '), fail ; nl ),
    term_to_atom(f(N, "s", 'X y', [B]), Atom), writeln(Atom),
    number_string(Num, "42"), Num2 is Num*2, writeln(Num2),
    string_code(1, "abc", Code), char_code(Ch, Code), writeln(Ch),
    normalize_space(atom(NS), "  too   many  spaces "), writeq(NS), nl,
    with_output_to(string(Out), (write(a), write(1))), string_length(Out, L2), writeln(Out-L2),
    format("~a ~e ~4f ~g ~8|~s~n", [abc, 1.5, 2.0, 3.25, `codes`]).

:- initialization(main).
