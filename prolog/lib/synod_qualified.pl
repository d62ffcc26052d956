/** Goals with a module, where the loader would take them wrongly.

In an argument of a meta-predicate, and in a query, the loader drops a module that is still a variable, and so calls
another module's predicate. And the machine cannot compile a goal with two modules, which `m:sort(A, B)` has once it is
expanded.
*/

:- module(synod_qualified, [late_modules/3]).

:- use_module(library(lists), [member/2]).
:- use_module(library(synod_calls)).
:- use_module(library(synod_imports)).

%% late_modules(+Goal0, -Goal, -IsChanged) is det.
%
% Goal looks at the modules that are variables in Goal0 only when it is called. IsChanged is true, or stays unbound.
late_modules(Goal0, Goal, IsChanged) :-
    (   \+ compound(Goal0) -> Goal = Goal0
    ;   Goal0 = Module:Goal1, var(Module) ->
        Goal = synod_qualified:within(Module, Goal1),
        IsChanged = true
    ;   functor(Goal0, Name, Arity), kinds(Name, Arity, Kinds) ->
        Goal0 =.. [_|Arguments0],
        late_arguments(Arguments0, Kinds, Arguments, IsChanged),
        Goal =.. [Name|Arguments]
    ;   Goal = Goal0
    ).

kinds(Name, Arity, Kinds) :-
    \+ synod_calls:is_other(Name/Arity),
    (   member(Name, [call, foldl, maplist]) -> Extra is Arity-1, Kinds = [Extra]
    ;   Name == (^), Arity == 2 -> Kinds = [?, 0]
    ;   synod_calls:meta(Name, Arity, Spec), Spec =.. [_|Kinds]
    ).

late_arguments([], _, [], _).
late_arguments([A0|As0], Kinds0, [A|As], IsChanged) :-
    (   Kinds0 = [Kind|Kinds] -> true
    ;   Kind = (?), Kinds = []
    ),
    (   ( Kind == (^) ; integer(Kind), Kind =< 4 ) -> late_modules(A0, A, IsChanged)
    ;   A = A0
    ),
    late_arguments(As0, Kinds, As, IsChanged).

within(Module, Goal) :- Whole =.. [:, Module, Goal], call(Whole).
within(Module, Goal, A) :- Whole =.. [:, Module, Goal], call(Whole, A).
within(Module, Goal, A, B) :- Whole =.. [:, Module, Goal], call(Whole, A, B).
within(Module, Goal, A, B, C) :- Whole =.. [:, Module, Goal], call(Whole, A, B, C).
within(Module, Goal, A, B, C, D) :- Whole =.. [:, Module, Goal], call(Whole, A, B, C, D).

% What a goal in a module of the program expands to, if that has a module of its own.
with_one_module(Module, Goal0, Goal) :-
    atom(Module),
    callable(Goal0),
    Goal0 \= _:_,
    ( Module == user -> true ; synod_calls:module_of(_, Module) -> true ),
    loader:goal_expansion(Goal0, Module, Goal1),
    loader:goal_expansion(Goal1, user, Goal),
    Goal = Other:_,
    % The expansions of library(synod) in user would write to user.
    \+ ( Other == synod, Module \== user, Goal1 \= _:_ ).

%%%% This comes last: from here on it receives every term and goal that is loaded.

user:term_expansion((Head :- Body0), (Head :- Body)) :-
    \+ \+ synod_calls:has_open_module(_),
    synod_imports:source_file(File),
    synod_calls:has_open_module(File),
    synod_qualified:late_modules(Body0, Body, IsChanged),
    IsChanged == true.
user:goal_expansion(Module:Goal0, Goal) :-
    synod_qualified:with_one_module(Module, Goal0, Goal).
