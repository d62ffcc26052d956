%%%% Invariants.

%% :- invariant(+Name, +Goal).
%
% Goal must have no solution in the space. A transaction that would give it one writes nothing and throws
% `error(invariant_violated(Name), _)`, with Name as that solution binds it. This binds handlers, goals and transactions of
% all agents; a handler that is refused counts as one that threw. Only the end of the outermost transaction counts, and in
% `synod test` that of each event. Raw proposals cannot write the predicates that Goal reads.
%
% - A range: `:- invariant(overdrawn(A), (account(A, B), B < 0)).`
% - A reference, which also guards retractions: `:- invariant(orphan(O), (order(O, C), \+ customer(C, _))).`
% - A unique value: `:- invariant(taken(E), (user(A, E), user(B, E), A \== B)).` Two identical facts pass this one.
% - One fact for each key, identical or not: `:- invariant(twice(A), (account(A, _), findall(x, account(A, _), [_,_|_]))).`
% - A sum: `:- invariant(over(A), (limit(A, L), aggregate_all(sum(N), loan(A, N), S), S > L)).`
%
% The check starts from the changed facts, and what it reads counts for conflicts. Declare the arguments by which it finds
% facts as keys, as in `user/2+key(2)`. If a negation, an aggregate or a rule with a cut or recursion reads the changed fact
% by no variable of an earlier call of facts, all of Goal is solved.
%
% Synod solves Goal itself, so that it means the same to each writer: with the arithmetic and the order of terms of ISO
% Prolog, also beside library(swi). A program is refused when it is loaded if Goal calls anything but these:
%
% - replicated predicates, and rules and facts in the program's files that are not dynamic or tabled;
% - `,`, `;`, `->`, `\+`, `!`, true, fail, false, call/N, once/1, forall/2, findall/3, maplist/2,3, foldl/4, and aggregate_all/3 with
%   count, sum, max, min, bag or set, all with goals that are written out;
% - unification, comparisons, tests of types, and on bound terms dif/2, functor/3, arg/3, `=..`, atom_chars/2, atom_length/2, length/2;
% - between/3, member/2, memberchk/2, append/3, select/3, last/2, reverse/2, nth0/3, nth1/3, sort/2, msort/2, sum_list/2,
%   list_max/2, list_min/2;
% - is/2 with `+ - * / // ^ /\ \/`, div, mod, rem, rdiv, min, max, abs, sign, sqrt, float, floor, ceiling, round, truncate.
%
% `error(invariant_undecided(Name, Why), _)` refuses a transaction whose check meets an error, as for `account(ann, many)`,
% or a limit, or that asserts a fact with a variable.
%
% A program whose new invariant the facts break does not start or reload, and the violations are listed; the same holds for the
% exchange of a rebuild. An invariant stays while its agent is stopped, and goes when the agent runs without it.
% `synod agent invariants` lists them, and `--drop AGENT` drops those of an agent that is gone. `synod forget` is never refused.
% If it leaves a violation, a transaction whose check meets that has to remove it.
