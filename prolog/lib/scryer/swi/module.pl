/** Common SWI-Prolog 9 predicates for Scryer: strings, lambdas, `aggregate_all/3` and more.

With this library, most SWI-Prolog programs run unchanged, with the same results, errors and determinism.

```
:- use_module(library(swi)).
:- initialization(main).

main :-
    split_string("alice,30,bob,41", ",", "", Fields),
    forall(nth1(I, Fields, Field), format("~d: ~w~n", [I, Field])).
```

- Your own definitions override the library's.
- Built-ins such as `write/1` and `is/2` behave as in SWI-Prolog in modules that import this library, through goal
  expansion. Numbers sort by value in the whole program. A predicate that is only autoloaded changes neither.
- Strings are lists of characters, and `""` is `[]`. String literals and results of string predicates print as text.
  `[a,b]` prints as a list, unless `"ab"` occurs in the same clause or, for a clause head, in the same file. `atomic/1`
  fails for text, and `compound/1` succeeds.
- **Facts and events do not distinguish `[a,b]` from `"ab"`.** Both count as text, unless the program contains `[a,b]`
  and no `"ab"`. This affects printing, `string/1` and `is_list/1`, which can fail for `[a,b]` from an event. Where it
  matters, store text as atoms, test for lists with `( L == [] ; L = [_|_] )`, and print lists of letters item by item.
- Text in grammar rules also matches codes, but only in files that import this library or `library(dcg/basics)`.
- `setarg/3` works only on a term created in the same clause by `duplicate_term/2` or `functor/3`.
- Not supported: `nb_setarg/3`, dicts, `=>` rules, plunit, clause references, dates, heaps, red-black trees and negative
  zero.
*/

:- module(swi, [
    op(900, fy, \\),
    op(1150, fx, dynamic),
    op(1150, fx, discontiguous),
    op(1150, fx, initialization),
    op(1150, fx, meta_predicate),
    op(1150, fx, multifile),
    op(700, xfx, =@=),
    op(700, xfx, \=@=),
    op(700, xfx, as),
    op(400, yfx, xor),
    op(800, xfx, :=),
    op(1200, xfx, =>),
    '$swi'/0,
    % Numbers and lists
    append/2, append/3, between/3, clumped/2, delete/3, flatten/2, group_pairs_by_key/2,
    intersection/3, is_list/1, last/2, length/2, list_to_set/2, max_list/2, max_member/2, member/2,
    memberchk/2, min_list/2, min_member/2, msort/2, nth0/3, nth0/4, nth1/3, nth1/4, numlist/3,
    pairs_keys/2, pairs_keys_values/3, pairs_values/2, permutation/2, plus/3, predsort/3,
    proper_length/2, reverse/2, same_length/2, select/3, select/4, selectchk/3, sort/4, subset/2,
    subtract/3, succ/2, sum_list/2, sumlist/2, transpose_pairs/2, union/3,
    % Goals as arguments
    aggregate/3, aggregate_all/3, apply/2, call_cleanup/2, call_nth/2, convlist/3, distinct/2,
    exclude/3, foldl/4, foldl/5, foldl/6, forall/2, ignore/1, include/3, limit/2, maplist/2, maplist/3,
    maplist/4, maplist/5, maplist/6, maplist/7, (not)/1, option/2, option/3, order_by/2, partition/4,
    partition/5, phrase/2, phrase/3, select_option/3, select_option/4, setup_call_cleanup/3, (/)/3,
    (/)/4, (/)/5, (/)/6, (>>)/2, (>>)/3, (>>)/4, (>>)/5, (>>)/6, (>>)/7, (>>)/8, (>>)/9,
    (\\)/3,
    % Text
    atom_number/2, atom_string/2, atom_to_term/3, atomic_list_concat/2, atomic_list_concat/3,
    atomics_to_string/2, char_type/2, code_type/2, concat_atom/2, concat_atom/3, downcase_atom/2,
    exists_file/1, normalize_space/2, number_string/2, open_string/2, read_file_to_string/3,
    read_line_to_codes/2, read_line_to_codes/3, read_line_to_string/2, read_stream_to_codes/2,
    read_string/3, read_term_from_atom/3, split_string/4, string/1, string_chars/2, string_code/3,
    string_codes/2, string_concat/3, string_length/2, string_lower/2, string_to_atom/2,
    string_upper/2, sub_string/5, term_string/2, term_to_atom/2, text_concat/3, text_to_string/2,
    upcase_atom/2,
    % Output
    format/1, format/2, format/3, listing/1, portray_clause/1, portray_clause/2, print/1, print/2,
    print_message/2, print_message_lines/3, prompt/2, put/1, see/1, seen/0, tab/1, tab/2, tell/1,
    told/0, ttyflush/0, with_output_to/2, writef/1, writef/2, writeln/1, writeln/2,
    % Terms, global variables, errors, time and chance
    assert/1, assertion/1, b_getval/2, b_setval/2, compound_name_arguments/3, compound_name_arity/3,
    copy_term/3, domain_error/2, duplicate_term/2, existence_error/2, flag/3, freeze/2, gensym/2,
    get_time/1, instantiation_error/1, is_of_type/2, mapargs/3, must_be/2, name/2, nb_current/2,
    nb_getval/2, nb_setval/2, numbervars/3, permission_error/3, random/1, random_between/3,
    random_member/2, random_permutation/2, reset_gensym/0, reset_gensym/1, set_random/1, setarg/3,
    sleep/1, statistics/2, time/1, type_error/2, (=@=)/2, (\=@=)/2,
    % Libraries that are loaded when they are first needed
    assoc_to_keys/2, assoc_to_list/2, assoc_to_values/2, dif/2, empty_assoc/1, get_assoc/3,
    list_to_assoc/2, list_to_ord_set/2, ord_memberchk/2, ord_subtract/3, ord_union/2, ord_union/3,
    put_assoc/4, when/2
]).

:- use_module(library(charsio), [get_line_to_chars/3, get_n_chars/3]).
:- use_module(library(dcgs), [phrase/2, phrase/3]).
:- use_module(library(freeze), [freeze/2]).
:- use_module(library(iso_ext), [
    bb_b_put/2, bb_get/2, bb_put/2, call_cleanup/2, call_nth/2, copy_term/3, copy_term_nat/2,
    forall/2, setup_call_cleanup/3
]).
:- use_module(library(lists), [
    append/2, append/3, foldl/4, foldl/5, maplist/2, maplist/4, maplist/5, maplist/6, maplist/7,
    member/2, memberchk/2, reverse/2, same_length/2
]).

:- dynamic(clause_list/3).      % End, File, String: see clause_lists/2

:- meta_predicate(aggregate(?, :, ?)).
:- meta_predicate(aggregate_all(?, 0, ?)).
:- meta_predicate(apply(:, ?)).
:- meta_predicate(assertion(0)).
:- meta_predicate(convlist(2, ?, ?)).
:- meta_predicate(distinct(?, 0)).
:- meta_predicate(exclude(1, ?, ?)).
:- meta_predicate(foldl(5, ?, ?, ?, ?, ?)).
:- meta_predicate(ignore(0)).
:- meta_predicate(not(0)).
:- meta_predicate(include(1, ?, ?)).
:- meta_predicate(limit(?, 0)).
:- meta_predicate(mapargs(2, ?, ?)).
:- meta_predicate(maplist(2, ?, ?)).
:- meta_predicate(order_by(?, 0)).
:- meta_predicate(predsort(3, ?, ?)).
:- meta_predicate(time(0)).
:- meta_predicate(with_output_to(?, 0)).
:- meta_predicate(when(?, 0)).
:- meta_predicate(\\(2, ?, ?)).
:- meta_predicate(>>(?, :)).
:- meta_predicate(>>(?, :, ?)).
:- meta_predicate(>>(?, :, ?, ?)).
:- meta_predicate(>>(?, :, ?, ?, ?)).
:- meta_predicate(>>(?, :, ?, ?, ?, ?)).
:- meta_predicate(>>(?, :, ?, ?, ?, ?, ?)).
:- meta_predicate(>>(?, :, ?, ?, ?, ?, ?, ?)).
:- meta_predicate(>>(?, :, ?, ?, ?, ?, ?, ?, ?)).
:- meta_predicate(/(?, :, ?)).
:- meta_predicate(/(?, :, ?, ?)).
:- meta_predicate(/(?, :, ?, ?, ?)).
:- meta_predicate(/(?, :, ?, ?, ?, ?)).

% Loading takes half the time if the loader gets the rest of the file as one list: else it expands
% the first clause of each predicate twice. It also expands each goal. A body that needs none of
% that is hidden in a goal that expands to a list, which the loader takes for a conjunction.
following(Stream, Expansions, Clauses) :-
    '$read_term'(Stream, Clause, _, _, _),
    (   Clause == end_of_file -> Clauses = Expansions
    ;   Clause = (Head :- Body), needs_no_expansion(Body) ->
        Clauses = [(Head :- '$swi_body'(Body))|Clauses1],
        following(Stream, Expansions, Clauses1)
    ;   Clause = stand_in(Goal, Other) ->
        Expansion = (user:goal_expansion(Goal, swi:Other) :- swi:active(_)),
        Clauses = [Clause|Clauses1],
        following(Stream, [Expansion|Expansions], Clauses1)
    ;   Clauses = [Clause|Clauses1],
        following(Stream, Expansions, Clauses1)
    ).

needs_no_expansion(Body) :-
    nonvar(Body),
    (   ( Body = (A, B) ; Body = (A ; B) ; Body = (A -> B) ) ->
        needs_no_expansion(A),
        needs_no_expansion(B)
    ;   Body = (\+ A) -> needs_no_expansion(A)
    ;   functor(Body, Name, _),
        \+ has_expansion(Name)
    ).

% The loader expands its arguments, or synod_terms replaces it.
has_expansion(acyclic_term).
has_expansion(copy_term).
has_expansion(ground).
has_expansion(term_variables).
has_expansion((:)).
has_expansion(aggregate).
has_expansion(aggregate_all).
has_expansion(apply).
has_expansion(asserta).
has_expansion(assertz).
has_expansion(bagof).
has_expansion(call).
has_expansion(call_cleanup).
has_expansion(call_nth).
has_expansion(catch).
has_expansion(clause).
has_expansion(exclude).
has_expansion(findall).
has_expansion(foldl).
has_expansion(forall).
has_expansion(ignore).
has_expansion((not)).
has_expansion(include).
has_expansion(maplist).
has_expansion(once).
has_expansion(predsort).
has_expansion(retract).
has_expansion(retractall).
has_expansion(setup_call_cleanup).
has_expansion(with_output_to).

user:goal_expansion('$swi_body'(Body), [Body]).

user:term_expansion((:- '$swi_clauses'), Clauses) :-
    prolog_load_context(stream, Stream),
    swi:following(Stream, [], Clauses).

:- '$swi_clauses'.

% Marks the modules that import this library; see the goal expansions at its end.
'$swi'.
