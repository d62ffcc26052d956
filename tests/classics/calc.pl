% Calculator: a tokenizer and a recursive descent parser

:- use_module(library(swi)).
:- dynamic var/2.

tokens([T|Ts]) --> blanks, token(T), !, tokens(Ts).
tokens([]) --> blanks.

blanks --> [C], { code_type(C, space) }, !, blanks.
blanks --> [].

token(num(N)) --> digits([D|Ds]), fraction(F), { append([D|Ds], F, Cs), number_codes(N, Cs) }.
token(id(Name)) --> letter(L), letters(Ls), { atom_codes(Name, [L|Ls]) }.
token(op(Op)) --> [C], { member(C, `+-*/^()=`), char_code(Op, C) }.

digits([D|Ds]) --> digit(D), digits(Ds).
digits([D]) --> digit(D).
digit(D) --> [D], { code_type(D, digit) }.

fraction([0'.|Ds]) --> ".", digits(Ds), !.
fraction([]) --> [].

letter(L) --> [L], { code_type(L, alpha) }.
letters([L|Ls]) --> letter(L), !, letters(Ls).
letters([]) --> [].

statement(set(X, E)) --> [id(X), op(=)], !, expr(E).
statement(E) --> expr(E).

expr(E) --> term(T), expr_rest(T, E).
expr_rest(L, E) --> [op(+)], !, term(T), expr_rest(L+T, E).
expr_rest(L, E) --> [op(-)], !, term(T), expr_rest(L-T, E).
expr_rest(E, E) --> [].

term(E) --> power(P), term_rest(P, E).
term_rest(L, E) --> [op(*)], !, power(P), term_rest(L*P, E).
term_rest(L, E) --> [op(/)], !, power(P), term_rest(L/P, E).
term_rest(E, E) --> [].

power(B^E) --> factor(B), [op(^)], !, power(E).
power(F) --> factor(F).

factor(N) --> [num(N)].
factor(-F) --> [op(-)], factor(F).
factor(v(X)) --> [id(X)].
factor(E) --> [op('(')], expr(E), [op(')')].

eval(N, N) :- number(N), !.
eval(v(X), V) :- !, ( var(X, V) -> true ; throw(unknown_variable(X)) ).
eval(-A, V) :- !, eval(A, X), V is -X.
eval(E, V) :-
    E =.. [Op, A, B],
    eval(A, X),
    eval(B, Y),
    G =.. [Op, X, Y],
    V is G.

run(set(X, E), V) :- !,
    eval(E, V),
    retractall(var(X, _)),
    assertz(var(X, V)).
run(E, V) :- eval(E, V).

calc(String) :-
    string_codes(String, Codes),
    phrase(tokens(Ts), Codes),
    (   phrase(statement(S), Ts)
    ->  run(S, V),
        format("~s = ~w~n", [Codes, V])
    ;   throw(error(syntax_error(cannot_parse), String))
    ).

try(Line) :-
    catch(calc(Line), E, (print_problem(E), nl)).

print_problem(unknown_variable(X)) :- format('I do not know ~q', [X]).
print_problem(error(Err, _)) :- write('Error: '), print(Err).

:- initialization(main).

main :-
    maplist(try, ["1 + 2 * 3", "(1+2)*3", "2^3^2", "x = 7 - 2 - 1", "x * -x",
                  "10 / 4", "12 / 4", "1 / 0", "3.5 * 2", "y + 1", "2 +", "7 / (x - 4)"]).
