%%%% The predicate of Scryer's library(lambda) that the evaluator has in another way.

% The machine's error for a parameter too many shows the module of the goal.
no_hat_call(Goal) :-
    ( nonvar(Goal), Goal = _^_ -> '$beyond' ; call(Goal) ).
