% Notes the order of its triggers.

:- use_module(library(synod)).
:- replicated([saw/1, owner/2]).
:- dynamic(memo/1).
:- exported([do/2, open/1, shut/1], [writes]).

do(Name, Goal) :- assertz(saw(Name)), call(Goal).
open(Id) :- new_id(Id), caller(Who), assertz(owner(Id, Who)).
shut(Id) :- caller(Who), retract(owner(Id, Who)).

on(event(_, _, Name-Goal)) :- do(Name, Goal).
on(event(_, _, quiet(Goal))) :- call(Goal).
on(event(_, _, Name)) :- atom(Name), write(noise), do(Name, true).
on(timer(Name)) :- do(Name, true).
on(activity(Name, ok(_))) :- do(Name, true).
on(activity(Name, error(_))) :- start_activity(Name, true, []).
