/** Calls of tabled predicates. The host has their tables, and says when one is complete (`engine/tables`).

It keeps those of pure predicates as long as they are right. Any other table does not follow the facts that it was computed
from, and whoever takes answers from it has read none of them, as far as the check for conflicts knows. So these tables are
dropped wherever the facts may be others than before.
*/

:- module(synod_tables, [fresh_tables/0]).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).
:- use_module(library(synod_host)).

%% fresh_tables is det.
%
% Drops the tables that are not kept, unless one is being filled.
fresh_tables :-
    (   bb_get(synod_has_tables, true), host(table(drop), true) -> bb_put(synod_has_tables, false)
    ;   true
    ).

% How many tables are being filled. An inference limit ends their calls without a word.
depth(Depth) :-
    ( bb_get(synod_has_tables, true) -> host(table(depth), Depth) ; Depth = 0 ).

abandon_from(Depth) :-
    ( bb_get(synod_has_tables, true) -> host_do(table(abandon_from(Depth))) ; true ).

% tabled(+Goal, +Clauses): Clauses is the goal that runs the clauses of Goal. A table holds the values of its variables,
% or the value of its only one.
tabled(Goal, Clauses) :-
    tabled(Goal, Clauses, unknown).

% Rest says what the caller does with an answer (synod_resumable). It ends with the values for the caller's own table.
tabled(Goal, Clauses, Rest) :-
    term_variables(Goal, Variables),
    ( Variables = [Only] -> Vars = Only ; Vars = Variables ),
    host(table(call(Goal)), Table0),
    (   Table0 = fill(Id) ->
        bb_put(synod_has_tables, true),
        % The table serves callers with other constraints, too.
        '$copy_term_without_attr_vars'(Vars-Clauses, Free),
        catch(synod_tables:fill(Id, Free, Table), Ball, synod_tables:abandon(Id, Ball))
    ;   Table = Table0
    ),
    answer(Table, Vars, Rest).

fill(Id, Free, Table) :-
    (   work(run(Id, Free))
    ;   repeat,
        host(table(next), Next),
        (   Next = done(Table) -> !
        ;   Next == again -> work(run(Id, Free))
        ;   Next == clauses -> host_do(table(clauses(Id, Free))), fail
        ;   work(Next)
        )
    ).

% Adds answers, and fails.
work(run(Id, Values-Clauses)) :-
    (   Clauses = Module:Goal, synod_resumable:resumable(Module, Goal, values(Values), Second) ->
        '$module_call'(Module, Second)
    ;   call(Clauses)
    ),
    add_answer(Id, Values),
    fail.
work(resume(Id, Consumer, Answers)) :-
    % The host numbers the variables of each term from 0.
    copy_term(Consumer, Vars-Rest),
    member(Vars, Answers),
    resume(Rest, Id),
    fail.

resume(values(Values), Id) :-
    add_answer(Id, Values).
resume([after(Module, Name, Variables)|Rest], Id) :-
    Goal =.. [Name, Variables, Rest],
    '$module_call'(Module, Goal),
    resume(Rest, Id).

add_answer(Id, Values) :-
    (   '$term_attributed_variables'(Values, []) -> host_do(table(answer(Id, Values)))
    ;   throw(error(type_error(free_of_attvar, Values), (table)/1))
    ).

abandon(Id, Ball) :-
    host_do(table(abandon(Id))),
    throw(Ball).

answer(complete(Answers), Values, _) :-
    member(Values, Answers).
answer(growing(Id), Values, Rest) :-
    answer_from(Id, 0, Values, Rest).

% Answers that are added meanwhile are taken, too. Then the caller waits for later ones.
answer_from(Id, From, Values, Rest) :-
    host(table(answers(Id, From)), Next-Answers),
    (   Answers == [] -> wait(Id, Values, Rest), fail
    ;   member(Values, Answers)
    ;   answer_from(Id, Next, Values, Rest)
    ).

% The host cannot keep constraints, cycles and the like.
wait(Id, Values, Rest) :-
    (   Rest \== unknown,
        '$term_attributed_variables'(Values-Rest, []),
        catch(synod_host:host_do(table(wait(Id, Values-Rest))), error(_, _), fail) -> true
    ;   host_do(table(wait(Id)))
    ).
