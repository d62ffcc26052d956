/** Control constructs that the machine lacks or takes wrongly, put into ones that it has.

- It has no soft cut, `*->`.
- In a goal that it interprets, as for call/1, a cut in the condition of an if-then-else cuts the whole goal.
- In an argument of a meta-predicate, and in a query, the loader drops a module that is still a variable, and so calls
  another module's predicate.
- It cannot compile a goal with two modules, which `m:sort(A, B)` has once it is expanded.
- It refuses some forms of goals that library(swi) solves; see synod_dialect.

Only files are rewritten in which the check pass has seen such a construct. What its compiler takes wrongly is
in synod_normal.
*/

:- module(synod_control, [in_module/3, standard_control/3]).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(lists), [member/2]).

:- dynamic(dialect_solves/2).   % +Goal, -Other: a hook, by which library(swi) takes the goals that only it allows

%% standard_control(+Goal0, -Goal, -IsChanged) is det.
%
% Goal does in the machine what Goal0 says. IsChanged is true, or stays unbound.
standard_control(Goal0, Goal, IsChanged) :-
    (   \+ compound(Goal0) -> Goal = Goal0
    ;   rewritten(Goal0, Goal1) ->
        IsChanged = true,
        standard_control(Goal1, Goal, _)
    ;   Goal0 = Module:Goal1 ->
        (   Module == swi -> Goal = Goal0
        ;   standard_control(Goal1, Goal2, IsChanged),
            ( nonvar(Goal2), Goal2 = Inner:_, Inner == swi -> Goal = Goal2 ; Goal = Module:Goal2 )
        )
    ;   functor(Goal0, Name, Arity), kinds(Name, Arity, Kinds) ->
        Goal0 =.. [_|Arguments0],
        standard_arguments(Arguments0, Kinds, Arguments, IsChanged),
        Goal =.. [Name|Arguments]
    ;   Goal = Goal0
    ).

rewritten(Module:Goal, synod_control:within(Module, Goal)) :-
    var(Module).
% The loader would put the goal in the place of a later call of Var.
rewritten(Var = Goal, Goal = Var) :-
    synod_calls:is_open_binding(Var, Goal).
rewritten(Goal, Other) :-
    dialect_solves(Goal, Other).
rewritten((Soft ; Else), Goal) :-
    soft_cut(Soft, Condition, Then),
    Goal = (
        synod_control:enter(Place, Outer),
        (   synod_control:place(Inner), Condition, synod_control:exit(Place, Outer, Inner), Then
        ;   synod_control:has_no_solution(Place), Else
        )
    ).
rewritten(Soft, (Condition, Then)) :-
    soft_cut(Soft, Condition, Then).

soft_cut(Goal, Condition, Then) :-
    nonvar(Goal),
    Goal = *->(Condition0, Then),
    \+ synod_calls:is_other((*->)/2),
    (   synod_normal:has_cut(Condition0) -> Condition = call(Condition0)
    ;   Condition = Condition0
    ).

kinds(Name, Arity, Kinds) :-
    \+ synod_calls:is_other(Name/Arity),
    (   member(Name, [call, foldl, maplist]) -> Extra is Arity-1, Kinds = [Extra]
    ;   Name == (^), Arity == 2 -> Kinds = [?, 0]
    ;   ( synod_calls:meta(Name, Arity, Spec) -> true ; synod_calls:library_meta(Name, Arity, Spec) ), Spec =.. [_|Kinds]
    ).

standard_arguments([], _, [], _).
standard_arguments([A0|As0], Kinds0, [A|As], IsChanged) :-
    (   Kinds0 = [Kind|Kinds] -> true
    ;   Kind = (?), Kinds = []
    ),
    % As a closure, format(Stream, Text) has the form of another goal.
    (   integer(Kind), Kind > 0, nonvar(A0), A0 = format(_, _) -> A = A0
    ;   ( Kind == (^) ; integer(Kind), Kind =< 4 ) -> standard_control(A0, A, IsChanged)
    ;   A = A0
    ),
    standard_arguments(As0, Kinds, As, IsChanged).

%%%% The soft cut. Each one that runs is known by its place on the stack of choice points. A global list, the highest
%%%% first, has those whose condition had a solution and is asked for another.

place(Place) :-
    '$get_b_value'(Place).

enter(Place, Outer) :-
    '$get_b_value'(Place),
    '$get_cp'(Outer),
    solved_below(Place, Places),
    bb_put(synod_solved, Places).

% A condition without alternatives leaves no choice point.
exit(Place, Outer, Inner) :-
    '$get_b_value'(Now),
    exit(Now, Inner, Place, Outer).

exit(Inner, Inner, _, Outer) :-
    '$set_cp'(Outer).
exit(_, _, _, _).
exit(_, _, Place, _) :-
    solved_below(Place, Places),
    bb_put(synod_solved, [Place|Places]),
    fail.

has_no_solution(Place) :-
    bb_get(synod_solved, Places),
    \+ member(Place, Places).

solved_below(Place, Places) :-
    (   bb_get(synod_solved, All) -> below(All, Place, Places)
    ;   Places = []
    ).

below(All, Place, Places) :-
    (   All = [First|Rest], First >= Place -> below(Rest, Place, Places)
    ;   Places = All
    ).

%%%% Goals that the machine interprets. It makes a list of calls of one, in which a cut leads back to the choice point Cut.

:- non_counted_backtracking(calls/3).
calls((A, B), Cut, [First|Rest]) :-
    one_call(A, Cut, First),
    builtins:dispatch_prep(B, Cut, Rest).
calls((A ; B), Cut, ['$call'(builtins:staggered_sc(Either, Or))]) :-
    % Behind a module, an if-then is no condition of the disjunction.
    (   nonvar(A), A = _:Inner, nonvar(Inner), Inner = (_ -> _) -> one_call((A, true), Cut, Either)
    ;   one_call(A, Cut, Either)
    ),
    one_call(B, Cut, Or).
calls((A -> B), Cut, ['$call'(builtins:staggered_if_then(If, Then))]) :-
    (   synod_normal:has_cut(A) -> If = call(A)
    ;   one_call(A, Cut, If)
    ),
    one_call(B, Cut, Then).

:- non_counted_backtracking(one_call/3).
one_call(Goal, Cut, Call) :-
    builtins:dispatch_prep(Goal, Cut, Calls),
    builtins:cont_list_goal(Calls, Call).

%%%% Modules.

within(Module, Goal) :- Whole =.. [:, Module, Goal], call(Whole).
within(Module, Goal, A) :- Whole =.. [:, Module, Goal], call(Whole, A).
within(Module, Goal, A, B) :- Whole =.. [:, Module, Goal], call(Whole, A, B).
within(Module, Goal, A, B, C) :- Whole =.. [:, Module, Goal], call(Whole, A, B, C).
within(Module, Goal, A, B, C, D) :- Whole =.. [:, Module, Goal], call(Whole, A, B, C, D).

%% in_module(+Module, +Goal0, -Goal) is det.
%
% For the goals in the arguments of a query, the loader knows only the meta-predicates of user. Goal has the arguments of
% those that only Module knows with that module.
in_module(Module, Goal0, Goal) :-
    (   Module \== user, compound(Goal0), Goal0 \= _:_,
        functor(Goal0, Name, Arity),
        '$meta_predicate_property'(Module, Name, Arity, meta_predicate(Spec)) ->
        (   '$meta_predicate_property'(user, Name, Arity, _) -> IsKnown = true
        ;   IsKnown = false
        ),
        Goal0 =.. [_|Arguments0],
        Spec =.. [_|Kinds],
        arguments_in_module(Arguments0, Kinds, Module, IsKnown, Arguments),
        Goal =.. [Name|Arguments]
    ;   Goal = Goal0
    ).

% What the loader would make of a goal that was built at run time.
expanded_goal(Goal, Module, Expanded) :-
    (   callable(Goal) ->
        synod_numbers:note_rationals(Goal),
        standard_control(Goal, Standard, _),
        in_module(Module, Standard, Qualified),
        loader:expand_goal(Qualified, Module, Expanded)
    ;   Expanded = Goal
    ).

arguments_in_module([], [], _, _, []).
arguments_in_module([A0|As0], [Kind|Kinds], Module, IsKnown, [A|As]) :-
    (   Kind == 0 -> in_module(Module, A0, A1)
    ;   A1 = A0
    ),
    (   IsKnown == false, integer(Kind), callable(A1), A1 \= _:_ -> A = Module:A1
    ;   A = A1
    ),
    arguments_in_module(As0, Kinds, Module, IsKnown, As).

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

% Fails if nothing is to be rewritten.
standard_body(Body0, Body) :-
    \+ \+ synod_calls:has_control(_),
    prolog_load_context(source, File),
    synod_calls:has_control(File),
    standard_control(Body0, Body, IsChanged),
    IsChanged == true.

%%%% This comes last: from here on it receives every term and goal that is loaded.

user:term_expansion((Head :- Body0), (Head :- Body)) :-
    synod_control:standard_body(Body0, Body).
user:term_expansion((:- initialization(Goal0)), (:- initialization(Goal))) :-
    synod_control:standard_body(Goal0, Goal).
user:goal_expansion(Module:Goal0, Goal) :-
    synod_control:with_one_module(Module, Goal0, Goal).

builtins:dispatch_prep_(Goal, Cut, Calls) :-
    synod_control:calls(Goal, Cut, Calls).
