/** Calls of tabled predicates. The host keeps their tables, and says when one is complete (`tables.rs`).

A table does not follow the facts that it was computed from, and whoever takes answers from it has read none of them, as
far as the check for conflicts knows. So tables are dropped wherever the facts may be others than before.
*/

:- module(synod_tables, [fresh_tables/0]).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

%% fresh_tables is det.
%
% Drops all tables, unless one is being filled.
fresh_tables :-
    (   bb_get(synod_has_tables, true), host(table(drop), true) -> bb_put(synod_has_tables, false)
    ;   true
    ).

% tabled(+Goal, +Clauses): Clauses is the goal that runs the clauses of Goal. A table holds the values of its variables.
tabled(Goal, Clauses) :-
    term_variables(Goal, Vars),
    host(table(call(Goal)), Table0),
    (   Table0 = fill(Id) ->
        bb_put(synod_has_tables, true),
        % The table serves callers with other constraints, too.
        '$copy_term_without_attr_vars'(Vars-Clauses, Free),
        catch(synod_tables:fill(Id, Free, Table), Ball, synod_tables:abandon(Id, Ball))
    ;   Table = Table0
    ),
    answer(Table, Vars).

fill(Id, Vars-Clauses, Table) :-
    repeat,
    (   call(Clauses), add_answer(Id, Vars), fail
    ;   host(table(round), Table)
    ),
    Table \== again,
    !.

add_answer(Id, Values) :-
    (   '$term_attributed_variables'(Values, []) -> host_do(table(answer(Id, Values)))
    ;   throw(error(type_error(free_of_attvar, Values), (table)/1))
    ).

abandon(Id, Ball) :-
    host_do(table(abandon(Id))),
    throw(Ball).

answer(complete(Answers), Values) :-
    member(Values, Answers).
answer(growing(Id), Values) :-
    answer_from(Id, 0, Values).

% Answers that are added meanwhile are taken, too, which saves rounds.
answer_from(Id, From, Values) :-
    host(table(answers(Id, From)), Next-Answers),
    Answers \== [],
    (   member(Values, Answers)
    ;   answer_from(Id, Next, Values)
    ).
