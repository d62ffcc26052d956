/** library(when), in the place of Scryer's.

That one runs a goal twice if one unification binds two variables of its condition, and only once if it is delayed twice.
Here all variables of a condition share one term, `waiting(IsOver, Condition, Goal)`, and the first to be bound sets IsOver.
*/

:- module(when, [when/2]).

:- use_module(library(atts)).

:- attribute waiting/1.

:- meta_predicate(when(+, 0)).

%% when(+Condition, :Goal)
%
% Calls Goal as soon as Condition holds: `nonvar(X)`, `ground(X)`, `?=(X, Y)`, or a conjunction or disjunction of these.
when(Condition, Goal) :-
    (   is_condition(Condition) -> call_or_wait(Condition, Goal)
    ;   throw(error(domain_error(when_condition, Condition), _))
    ).

is_condition(Condition) :-
    var(Condition),
    throw(error(instantiation_error, when/2)).
is_condition(nonvar(_)).
is_condition(ground(_)).
is_condition(?=(_, _)).
is_condition((A, B)) :- is_condition(A), is_condition(B).
is_condition((A ; B)) :- is_condition(A), is_condition(B).

holds(nonvar(X)) :- nonvar(X).
holds(ground(X)) :- ground(X).
holds(?=(X, Y)) :- ( X == Y -> true ; synod_guards:apart(X, Y) ).
holds((A, B)) :- holds(A), holds(B).
holds((A ; B)) :- ( holds(A) -> true ; holds(B) ).

call_or_wait(Condition, Goal) :-
    (   holds(Condition) -> call(Goal)
    ;   term_variables(Condition, Vars),
        renew_all(Vars, [waiting(_, Condition, Goal)])
    ).

% Each variable loses the entries that are over, and gets those of Added.
renew_all([], _).
renew_all([Var|Vars], Added) :-
    ( get_atts(Var, +waiting(Old)) -> not_over(Old, Entries, Added) ; Entries = Added ),
    ( Entries == [] -> put_atts(Var, -waiting(_)) ; put_atts(Var, +waiting(Entries)) ),
    renew_all(Vars, Added).

not_over([], Rest, Rest).
not_over([Entry|Entries], Kept, Rest) :-
    Entry = waiting(IsOver, _, _),
    ( var(IsOver) -> Kept = [Entry|Kept1] ; Kept = Kept1 ),
    not_over(Entries, Kept1, Rest).

verify_attributes(Var, _, Goals) :-
    ( get_atts(Var, +waiting(Entries)) -> Goals = [wake(Entries)] ; Goals = [] ).

wake([]).
wake([waiting(IsOver, Condition, Goal)|Entries]) :-
    (   var(IsOver) ->
        IsOver = true,
        term_variables(Condition, Vars),
        renew_all(Vars, []),
        call_or_wait(Condition, Goal)
    ;   true
    ),
    wake(Entries).

% The caller undoes the bindings, by which each entry is told once.
attribute_goals(Var, Goals, Rest) :-
    get_atts(Var, +waiting(Entries)),
    put_atts(Var, -waiting(_)),
    residual_goals(Entries, Goals, Rest).

residual_goals([], Rest, Rest).
residual_goals([waiting(IsOver, Condition, Goal)|Entries], Goals, Rest) :-
    ( var(IsOver) -> IsOver = true, Goals = [when:when(Condition, Goal)|Goals1] ; Goals = Goals1 ),
    residual_goals(Entries, Goals1, Rest).
