/** All that the portable libraries (`lib/synod`, `lib/cbor.pl`) need beyond ISO Prolog and its modules.

Each engine has a module with this name and these exports. It also adds files to the module `synod` that hand it the
declarations of a program, and that turn assertz/1 and its relatives into requests to the host.
*/

:- module(synod_system, [
    host/2,                 % +Request, -Answer: asks the host, and throws its error
    host_do/1,              % +Request: the same without an answer
    fact/1,                 % +Head: the facts of the space, on backtracking
    is_replicated/2,        % +Name, +Arity: the program has declared it
    is_matched_by_host/1,   % @Head: the host finds exactly its facts, as it has no constraints
    take_once/1,            % +Head: retracts the first fact that unifies with it
    take_range/2,           % +Head, +Request: has the host retract facts; fails if it cannot tell which unify
    is_built_in/1,          % +Head: no program can define it
    fresh_tables/0,         % drops the answers of tabled predicates
    set_handled_trigger/1,  % +Trigger: on/1 is about to be called with it; backtracking undoes this
    is_handled_trigger/1,   % @Trigger: it unifies with that
    begin_chance/0,         % precedes a part of a run whose clock and random numbers may be recorded
    end_chance/0,           % follows it
    variables/2,            % @Term, -Variables: in the order in which the host finds them
    post_residual/1,        % +Goal: a constraint from another agent's answer
    formatted/3,            % +Format, +Arguments, -Text: what format/2 would write
    workflows/1,            % +Request: for library(synod_workflow); throws if the program has no workflows
    % As in Scryer's library(error). The last argument of the three is the error's context.
    must_be/2, domain_error/3, instantiation_error/1, type_error/3,
    % As in most systems.
    append/3, forall/2, is_list/1, maplist/2, member/2, setup_call_cleanup/3
]).

:- use_module(library(error)).
:- use_module(library(iso_ext), [bb_b_put/2, bb_get/2, forall/2, setup_call_cleanup/3]).
:- use_module(library(lists), [append/3, maplist/2, member/2]).
:- use_module(library(synod_copies), [fact/1]).
:- use_module(library(synod_host)).
:- use_module(library(synod_printing), [variables/2]).
:- use_module(library(synod_tables)).
:- use_module(library(synod_terms), [is_list/1]).

% This machine asks the host at each draw: see synod_guards.
begin_chance.
end_chance.

set_handled_trigger(Trigger) :-
    bb_b_put(synod_trigger, handled(Trigger)).

is_handled_trigger(Trigger) :-
    bb_get(synod_trigger, Known),
    \+ Known \= handled(Trigger).

is_replicated(Name, Arity) :-
    synod_program:replicated_pi(Name, Arity).

is_matched_by_host(Head) :-
    '$term_attributed_variables'(Head, []).

take_once(Head) :-
    host(take(Head), _).

take_range(Head, Request) :-
    is_matched_by_host(Head),
    host_do(Request).

is_built_in(Head) :-
    predicate_property(Head, built_in).

% The caller need not have loaded the library of a constraint. Nothing is imported, since it may use the names itself.
post_residual(Sent) :-
    (   Sent = clpfd:Goal -> Residual = clpz:Goal
    ;   Sent = dif(_, _) -> Residual = dif:Sent
    ;   Residual = Sent
    ),
    (   Residual = Library:_,
        member(Library, [clpb, clpz, dif, freeze, when]),
        \+ '$module_exists'(Library) ->
        synod_host:fetch_library(Library),
        (   '$module_exists'(Library) -> true
        ;   '$load_library_as_stream'(Library, Stream, Path),
            loader:file_load(Stream, Path)
        )
    ;   true
    ),
    call(Residual).

formatted(Format, Arguments, Chars) :-
    call(format:format_(Format, Arguments), Chars, []).

workflows(Request) :-
    host_do(workflow(is_loaded)),
    synod_program:runs_workflows(Library),
    '$module_call'(Library, request(Request)).
