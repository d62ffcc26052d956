/** The evaluator's part of library(synod_workflow). It has only the clauses of the main file, and no constraints. */

call_goal(Module, Goal) :-
    ( Module == '$main' -> call(Goal) ; '$beyond' ).

has_constraints(_) :- fail.

variables(Term, Variables) :- term_variables(Term, Variables).
