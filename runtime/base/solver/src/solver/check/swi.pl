% The type tests that are others in SWI-Prolog: the empty list is no atom there, and a dict is not callable.

atom(X) :- system:atom(X), X \== [].

callable(X) :- system:callable(X), X \== [], X \= '$dict'(_, _).
