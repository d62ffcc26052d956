%%%% Invariants.

%% :- invariant(+Name, +Goal).
%
% Declares that Goal must never have a solution. A transaction of any agent that would create one is rolled back. The
% check runs at the end of the outermost transaction, and in `synod test` for all writes but `given/1`.
%
% - Range: `:- invariant(overdrawn(A), (account(A, B), B < 0)).`
% - Foreign key: `:- invariant(orphan(O), (order(O, C), \+ customer(C, _))).`
% - Unique value (allows identical facts): `:- invariant(taken(E), (user(A, E), user(B, E), A \== B)).`
% - One fact per key: `:- invariant(twice(A), (account(A, _), findall(x, account(A, _), [_,_|_]))).`
% - Count: `:- invariant(full(R), (room(R, Max), count_facts(guest(R, _), N), N > Max)).`
% - Newest value: `:- invariant(hot(D), (device(D), descending(T, reading(D, T, V), [limit(1)]), V > 90)).`
% - Sum: `:- invariant(over(A), (limit(A, L), aggregate_all(sum(N), loan(A, N), S), S > L)).`
%
% The check starts from the changed facts, and its reads can cause conflicts. Declare its lookup arguments as keys, as
% in `user/2+key(2)`. Inside a negation, an aggregate, a count, a range with a limit, or a rule with a cut or recursion,
% look facts up by a variable that an earlier fact in Goal has bound, like `C` in the foreign key above. Otherwise each
% write to those facts evaluates all of Goal.
%
% Whichever agent writes, Goal is checked with the arithmetic, term order and strings of the declaring program's engine,
% with `library(swi)` and `read_as` if that program has them. Goal may call only:
%
% - replicated predicates, also by count_facts/2, and by ascending/2,3 and descending/2,3 if the ordered key is declared
%   before the invariant;
% - the program's static, untabled predicates;
% - `,`, `;`, `->`, `\+`, `!`, true, fail, false, call/N, once/1, forall/2, findall/3, maplist/2,3, foldl/4, and
%   aggregate_all/3 with count, sum, max, min, bag or set, all with literal goals;
% - unification, comparisons, type tests, and on bound terms dif/2, functor/3, arg/3, `=..`, atom_chars/2,
%   atom_length/2, length/2, and on SWI-Prolog string_length/2;
% - between/3, member/2, memberchk/2, append/3, select/3, last/2, reverse/2, nth0/3, nth1/3, sort/2, msort/2,
%   sum_list/2, list_max/2, list_min/2;
% - is/2 with `+ - * / // ** ^ /\ \/ \ << >>`, xor, div, mod, rem, gcd, rdiv, min, max, abs, sign, sqrt, float, floor,
%   ceiling, round, truncate, float_integer_part, float_fractional_part, pi, e, epsilon, and where the engine has them
%   integer, inf and nan.
%
% A start, reload or rebuild swap is refused if the facts violate a new invariant. Invariants stay in force while their
% agent is stopped: remove them from the program, or use `synod agent invariants --drop AGENT`. `POST /v1/propose`
% cannot write the predicates that Goal reads. `synod forget` is never refused; a later transaction whose check finds a
% leftover violation must fix it.
%
% Errors: `error(invariant_violated(Name), _)`, with Name bound by the solution;
% `error(invariant_undecided(Name, Why), _)` if the check throws or exceeds a limit, or a new fact is not ground. Why is
% `undecidable(What)` if the result would depend on the engine's version or on memory addresses, as when Goal compares
% two variables or two dicts. A handler that violates an invariant writes nothing, and makes a [dead letter](#dead-letters).
/* The host compiles and checks invariants, so this file has no clauses. */
