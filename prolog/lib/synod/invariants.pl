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
% - Sum: `:- invariant(over(A), (limit(A, L), aggregate_all(sum(N), loan(A, N), S), S > L)).`
%
% The check starts from the changed facts, and its reads can cause conflicts. Declare its lookup arguments as keys, as
% in `user/2+key(2)`. Inside a negation, an aggregate, or a rule with a cut or recursion, look facts up by a variable
% from an earlier fact; otherwise all of Goal is evaluated.
%
% Goal always uses ISO arithmetic and term order, and may call only:
%
% - replicated predicates, and the program's static, untabled predicates;
% - `,`, `;`, `->`, `\+`, `!`, true, fail, false, call/N, once/1, forall/2, findall/3, maplist/2,3, foldl/4, and
%   aggregate_all/3 with count, sum, max, min, bag or set, all with literal goals;
% - unification, comparisons, type tests, and on bound terms dif/2, functor/3, arg/3, `=..`, atom_chars/2,
%   atom_length/2, length/2;
% - between/3, member/2, memberchk/2, append/3, select/3, last/2, reverse/2, nth0/3, nth1/3, sort/2, msort/2,
%   sum_list/2, list_max/2, list_min/2;
% - is/2 with `+ - * / // ^ /\ \/`, div, mod, rem, rdiv, min, max, abs, sign, sqrt, float, floor, ceiling, round,
%   truncate.
%
% A start, reload or rebuild swap is refused if the facts violate a new invariant. Invariants stay in force while their
% agent is stopped: remove them from the program, or use `synod agent invariants --drop AGENT`. Raw proposals cannot
% write the predicates that Goal reads. `synod forget` is never refused; a later transaction whose check finds a
% leftover violation must fix it.
%
% Errors: `error(invariant_violated(Name), _)`, with Name bound by the solution;
% `error(invariant_undecided(Name, Why), _)` if the check throws or exceeds a limit, or a new fact is not ground. A
% rejected handler counts as having thrown.
/* The host compiles and checks invariants, so this file has no clauses. */
