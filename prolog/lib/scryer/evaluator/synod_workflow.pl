/** The evaluator's part of library(synod_workflow). It has only the clauses of the main file, and no constraints. */

call_goal(Module, Goal) :-
    ( Module == '$main' -> call(Goal) ; '$beyond' ).

locate_step(_, _, _, _) :- '$beyond'.

has_constraints(_) :- fail.

variables(Term, Variables) :- term_variables(Term, Variables).

search(State) :- '$recall'(State).
set_search(State) :- '$remember'(State).

% The evaluator gives up on a search that takes too long.
scope_handle(none).
limit_search(_).
end_limit.
flush_search(false).

call_noting_last(_, _, _) :- '$beyond'.
