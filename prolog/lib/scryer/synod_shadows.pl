/** Goal expansion for a program with a predicate such as format/2 or phrase/2 of its own.

Libraries expand such goals by hooks of `user`, which apply in every module and come before all of the program's. So for such a
program, the loader's own predicates are replaced by ones that leave its goals alone.
*/

:- module(synod_shadows, []).

:- non_counted_backtracking(expanded/4).
:- non_counted_backtracking(settled/4).
:- non_counted_backtracking(hooked/4).
:- non_counted_backtracking(hook/3).

% The loader asks for the goal's module, and then for `user` without saying whose goal it is. So the first answer is the last.
expanded(Goal0, Module, Kind, Goal) :-
    (   nonvar(Goal0), Goal0 = '$settled'(Settled) -> Goal = Settled
    ;   atom(Module), callable(Goal0), functor(Goal0, Name, Arity), synod_own:expanded(Name, Arity) ->
        settled(Goal0, Module, Kind, Settled),
        ( Module == user -> Goal = Settled ; Goal = '$settled'(Settled) )
    ;   hooked(Goal0, Module, Kind, Goal)
    ).

settled(Goal0, Module, Kind, Goal) :-
    functor(Goal0, Name, Arity),
    (   synod_own:is_own(Module, Name, Arity) -> Goal = Goal0
    ;   has_copies(Module), synod_program:replicates(Name/Arity) -> Goal = Goal0
    % These would be expanded to the module's own predicate with one more argument.
    ;   Goal0 = format(Format, Arguments), synod_own:is_own(Module, format, 3) -> Goal = synod_shadows:printed(Module, Format, Arguments)
    ;   Goal0 = phrase(Body, List), synod_own:is_own(Module, phrase, 3) -> Goal = synod_shadows:parsed(Module, Body, List)
    ;   hooked(Goal0, Module, Kind, Goal1),
        ( Module == user -> Goal = Goal1 ; hooked(Goal1, user, Kind, Goal) )
    ).

has_copies(synod_copy).
has_copies(synod_keyed).
has_copies(synod_single).
has_copies(synod_text).

% An argument that cannot be expanded yet is expanded when it is called.
hooked(Goal0, Module, Kind, Goal) :-
    (   atom(Module),
        '$predicate_defined'(Module, goal_expansion, 2),
        catch(synod_shadows:hook(Module, Goal0, Goal1), Ball, true) ->
        (   var(Ball) -> ( var(Goal1) -> throw(error(instantiation_error, goal_expansion/2)) ; hooked(Goal1, Module, Kind, Goal) )
        ;   Kind == goal, \+ loader:'$print_message_and_fail'(Ball), Goal = Goal0
        )
    ;   Goal = Goal0
    ).

hook(Module, Goal0, Goal) :-
    '$module_call'(Module, goal_expansion(Goal0, Goal)).

printed(Module, Format, Arguments) :-
    (   '$predicate_defined'(Module, '$swi', 0) -> '$module_call'(swi, format_(Format, Arguments))
    ;   '$module_call'(format, format(Format, Arguments))
    ).

parsed(Module, Body, List) :-
    '$module_call'(dcgs, phrase(Module:Body, List, [])).

%%%% This comes last: from here on it receives every goal that is expanded.

loader:goal_expansion(Goal0, Module, Goal) :-
    synod_shadows:expanded(Goal0, Module, goal, Goal).

loader:subgoal_expansion(Goal0, Module, Goal) :-
    synod_shadows:expanded(Goal0, Module, argument, Goal).
