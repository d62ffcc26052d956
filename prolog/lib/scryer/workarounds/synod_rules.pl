/** The bodies of dynamic rules as they were written, for clause/2, retract/1 and listing/1.

The loader adds the module to arguments that are goals, and goal expansion puts Synod's predicates in the place of others.
*/

:- module(synod_rules, []).

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).

:- dynamic(due/3).              % Name, Arity, Module: moves into the store when its file has been loaded
:- dynamic(dialect_source/2).   % +Stored, -Body: a hook, by which library(swi) reads its expansions backwards

%%%% Loading.

% Whether a corrected goal may take the place of the one that is being expanded. A dynamic rule stays as it is, and the
% store runs it with the correction.
may_replace :-
    (   \+ is_in_dynamic_rule -> true
    ;   bb_get(synod_rule, dynamic(Name, Arity)),
        loader:load_context(Module),
        move_later(Name, Arity, Module),
        fail
    ).

move_later(Name, Arity, Module) :-
    (   due(Name, Arity, Module) -> true
    ;   assertz(due(Name, Arity, Module))
    ).

is_in_dynamic_rule :-
    bb_get(synod_rule, Rule),
    keeps_goals(Rule).

keeps_goals(asserted).
% It may have been the last one of a file that is loaded by now.
keeps_goals(dynamic(_, _)) :-
    prolog_load_context(stream, _).

% note_term(+Term): the goals that are expanded next are those of Term.
note_term(Term) :-
    (   nonvar(Term), Term = (Head :- _), callable(Head), is_dynamic(Head, Name, Arity, _) ->
        bb_put(synod_rule, dynamic(Name, Arity))
    ;   bb_put(synod_rule, static)
    ).

% In the module that is being loaded.
is_dynamic(Head, Name, Arity, Module) :-
    functor(Head, Name, Arity),
    loader:load_context(Module),
    '$dynamic_property'(Module, Name, Arity).

% asserted_body(+Body0, +Module, -Body): expands the goals of a rule that is asserted, except these.
asserted_body(Body0, Module, Body) :-
    bb_put(synod_rule, asserted),
    catch(loader:expand_goal(Body0, Module, Body), Ball, true),
    bb_put(synod_rule, static),
    (   var(Ball) -> true
    ;   throw(Ball)
    ).

%%%% Reading.

% source(+Module, +Stored, ?Body): Body is Stored as it would be written in Module. It may name that module, or not.
source(Module, Stored, Body) :-
    (   Stored == true -> Body = true
    ;   ( Module == user, dialect_source(Stored, Plain) -> true ; Plain = Stored ),
        goal(Module, 0, Plain, Written),
        goal(Module, 0, Body, Written0),
        Written0 = Written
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

%%%% This comes last: from here on it receives every term that is loaded.

user:term_expansion(Term, _) :-
    synod_rules:note_term(Term),
    fail.
