%%%% Hooks. They stand last: from here on every clause that is loaded goes through them.

user:term_expansion((:- use_module(Library)), Terms) :-
    nonvar(Library),
    synod:expansion(synod:use_expansion(Library, Terms), Terms).
user:term_expansion((:- use_module(Library, Exports)), Terms) :-
    nonvar(Library),
    synod:expansion(synod:use_expansion(Library, Exports, Terms), Terms).
user:term_expansion((:- module(Module, Exports)), Terms) :-
    atom(Module),
    synod:module_expansion(Module, (:- module(Module, Exports)), Terms).
user:term_expansion((:- replicated(PIs)), Terms) :-
    synod:expansion(synod:replicated_expansion(PIs, Terms), Terms).
user:term_expansion((:- exported(PIs)), Terms) :-
    synod:declaration(synod:declare_exported(PIs, []), Terms).
user:term_expansion((:- exported(PIs, Options)), Terms) :-
    synod:declaration(synod:declare_exported(PIs, Options), Terms).
user:term_expansion((:- invariant(Name, Goal)), Terms) :-
    synod_program:is_declaration(invariant/2),
    \+ ( synod_calls:expanded(term, Own), synod_terms:subsumes((:- invariant(_, _)), Own) ),
    synod:declaration(synod_clauses:send_invariant(Name, Goal), Terms).
user:term_expansion((:- migration(Name, From, To)), Terms) :-
    synod_program:is_declaration(migration/3),
    \+ ( synod_calls:expanded(term, Own), synod_terms:subsumes((:- migration(_, _, _)), Own) ),
    loader:load_context(Module),
    synod:declaration(synod:declare_migration(Module, Name, From, To), Terms).
user:term_expansion((:- schedule(When, Event)), Terms) :-
    synod_program:is_declaration(schedule/2),
    \+ ( synod_calls:expanded(term, Own), synod_terms:subsumes((:- schedule(_, _)), Own) ),
    synod:declaration(synod:declare_schedule(When, Event), Terms).
user:term_expansion((:- workflow(PIs)), Terms) :-
    synod_program:is_declaration(workflow/1),
    \+ ( synod_calls:expanded(term, Own), synod_terms:subsumes((:- workflow(_)), Own) ),
    loader:load_context(Module),
    synod:declaration(synod:declare_workflows(Module, PIs), Terms).
user:term_expansion((:- agent(Mode)), Terms) :-
    synod:declaration(synod:declare_agent(Mode), Terms),
    (   ground(Mode), synod:has_partitions(Mode) -> synod_clauses:send_key_rule
    ;   true
    ).
user:term_expansion((:- set_prolog_flag(Flag, Value)), Terms) :-
    Flag == double_quotes,
    synod:declaration(synod:set_flag(Flag, Value), Terms).
user:term_expansion(Clause, Terms) :-
    synod:replicated_clause(Clause, PI),
    synod:refuse_clause(PI, Terms).
user:term_expansion((on(Trigger) :- Body), Clauses) :-
    synod:handler_expansion(Trigger, Body, Clauses).
user:term_expansion(_, _) :-
    synod:note_declared,
    fail.

% In every module: the machine's own halt/0 would end its process without a word to the node.
user:goal_expansion(halt, synod:quit(0)).
user:goal_expansion(halt(Status), synod:quit(Status)).

user:goal_expansion(predicate_property(Head, Property), synod:property(Head, Property)) :-
    Property == built_in,
    \+ synod_rules:is_in_dynamic_rule.

% Without a module, the machine's clause/2 reads `user`, and not from the store. library(swi) has an expansion of its own.
user:goal_expansion(clause(Head, Body), synod:clause(user, Head, Body)) :-
    \+ synod:is_left_to_swi.

% Registers the functors whose goals are looked at for expansion at all.
user:goal_expansion(assertz(_), _) :- fail.
user:goal_expansion(asserta(_), _) :- fail.
user:goal_expansion(retract(_), _) :- fail.
user:goal_expansion(retractall(_), _) :- fail.
user:goal_expansion(abolish(_), _) :- fail.
user:goal_expansion(consult(_), _) :- fail.
user:goal_expansion(use_module(_), _) :- fail.
user:goal_expansion(set_prolog_flag(_, _), _) :- fail.
