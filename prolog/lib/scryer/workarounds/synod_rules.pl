/** The bodies of dynamic rules as they were written, for clause/2, retract/1 and listing/1.

The loader adds the module to arguments that are goals, and goal expansion puts Synod's predicates in the place of others.
*/

:- module(synod_rules, []).

% source(+Module, +Stored, ?Body): Body is Stored as it would be written in Module. It may name that module, or not.
source(Module, Stored, Body) :-
    (   Stored == true -> Body = true
    ;   without_swi(Module, Stored, Plain),
        goal(Module, 0, Plain, Written),
        goal(Module, 0, Body, Written0),
        Written0 = Written
    ).

% A goal that names the module would create it, and the library would pass for loaded.
without_swi(Module, Stored, Plain) :-
    (   Module == user, '$module_exists'(swi), '$predicate_defined'(swi, original, 2) ->
        '$module_call'(swi, original(Stored, Plain))
    ;   Plain = Stored
    ).

% goal(+Module, +Missing, +Goal0, -Goal): Goal0 is called with Missing more arguments.
goal(Module, Missing, Goal0, Goal) :-
    closure(Module, Goal0, Goal1),
    (   \+ callable(Goal1) -> Goal = Goal1
    ;   Missing =:= 0, Goal1 = Own:Expanded, Own == synod, nonvar(Expanded), expansion(Expanded, Module, Goal2) -> Goal = Goal2
    ;   Goal1 =.. [Name|Arguments0],
        functor(Goal1, _, Arity),
        Whole is Arity+Missing,
        kinds(Module, Name, Whole, Kinds) ->
        arguments(Arguments0, Kinds, Module, Arguments),
        Goal =.. [Name|Arguments]
    ;   Goal = Goal1
    ).

% It is built anew, since the machine panics when it unifies an atom in which the loader has noted the place of its code.
closure(Module, Closure0, Closure) :-
    (   \+ callable(Closure0) -> Closure = Closure0
    ;   Closure0 =.. Parts,
        (   Parts = [:, Named, Closure1], Named == Module -> closure(Module, Closure1, Closure)
        ;   Closure =.. Parts
        )
    ).

kinds(Module, Name, Arity, Kinds) :-
    (   control(Name, Arity, Kinds) -> true
    ;   '$meta_predicate_property'(Module, Name, Arity, meta_predicate(Spec)),
        Spec =.. [_|Kinds]
    ).

control(',', 2, [0, 0]).
control(;, 2, [0, 0]).
control(->, 2, [0, 0]).
control(\+, 1, [0]).
control(^, 2, [?, 0]).

arguments([], _, _, []).
arguments([Argument0|Arguments0], [Kind|Kinds], Module, [Argument|Arguments]) :-
    (   integer(Kind) -> goal(Module, Kind, Argument0, Argument)
    ;   Kind == (:) -> closure(Module, Argument0, Argument)
    ;   Argument = Argument0
    ),
    arguments(Arguments0, Kinds, Module, Arguments).

% expansion(+Expanded, +Module, -Goal): those of library(synod), read backwards.
expansion(add(z, Module, Clause), Module, assertz(Clause)).
expansion(add(a, Module, Clause), Module, asserta(Clause)).
expansion(add_fact(z, Fact), _, assertz(Fact)).
expansion(add_fact(a, Fact), _, asserta(Fact)).
expansion(take(Module, Clause), Module, retract(Clause)).
expansion(take_fact(Fact), _, retract(Fact)).
expansion(take_all(Module, Head), Module, retractall(Head)).
expansion(abolish(Module, PI), Module, abolish(PI)).
expansion(clause(Module, Head, Body), Module, clause(Head, Body)).
expansion(property(Head, Property), _, predicate_property(Head, Property)).
expansion(consult(Module, File), Module, consult(File)).
expansion(set_flag(Flag, Value), _, set_prolog_flag(Flag, Value)).
expansion(quit(Status), _, halt(Status)).
