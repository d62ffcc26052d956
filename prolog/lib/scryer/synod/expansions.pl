%%%% What the declarations become. The loader hands them to term_expansion/2.

:- use_module(library(iso_ext), [bb_get/2, bb_put/2]).
:- use_module(library(synod_copies), [accessor/2, uncopied/1]).

:- dynamic(declaring/1).        % the module whose declaration is being expanded

use_expansion(library(synod), [(:- use_module(library(synod))) | Terms]) :-
    preparation(Terms).
use_expansion(net(Name), (:- use_module(File))) :-
    module_file(Name, File).
use_expansion(remote(Agent), Terms) :-
    (   synod_check:loading_place(File, From), synod_program:directive(File, From, _, use_module(remote(Agent), _)) ->
        findall(stub(Name, Arity, Remote), synod_program:stub(Name, Arity, Agent, Remote, File-From), Stubs)
    ;   loader:load_context(Module), undefined_stubs(Module, Agent, Stubs)
    ),
    stub_terms(Agent, Stubs, Terms).

use_expansion(library(synod), Exports, [(:- use_module(library(synod), Exports)) | Terms]) :-
    preparation(Terms).
use_expansion(net(Name), Exports, (:- use_module(File, Exports))) :-
    module_file(Name, File).
use_expansion(remote(Agent), List, Terms) :-
    host(remote_imports(Agent, List), Stubs),
    stub_terms(Agent, Stubs, Terms).

stub_terms(Agent, Stubs, Terms) :-
    ( Stubs == [] -> nothing(Terms) ; stub_clauses(Agent, Stubs, Terms) ).

% For an import of all exports that the check pass has not seen.
undefined_stubs(Module, Agent, Stubs) :-
    host(remote_imports(Agent), All),
    findall(Stub, ( member(Stub, All), Stub = stub(Name, Arity, _), \+ synod_program:defines(Module, Name, Arity) ), Stubs).

% Fails if the module has used the library before.
preparation([(:- discontiguous(on/1))|Expansions]) :-
    loader:load_context(Module),
    \+ synod_program:prepared(Module),
    assertz(synod_program:prepared(Module)),
    expansions(Module, Expansions).

% The goal expansions of a module, one clause for each functor. They are in the module itself, because hooks of `user`
% would change every other module.
expansions(M, [
    (goal_expansion(assertz(C), G) :- synod:adding(z, M, C, G)),
    (goal_expansion(asserta(C), G) :- synod:adding(a, M, C, G)),
    (goal_expansion(retract(C), G) :- synod:taking(M, C, G)),
    (goal_expansion(retractall(H), synod:take_all(M, H)) :- true),
    (goal_expansion(abolish(PI), synod:abolish(M, PI)) :- true),
    (goal_expansion(clause(H, B), synod:clause(M, H, B)) :- true),
    (goal_expansion(predicate_property(H, P), synod:property(H, P)) :- true),
    (goal_expansion(consult(File), synod:consult(M, File)) :- true),
    (goal_expansion(use_module(What), synod:consult(M, What)) :- nonvar(What), What = remote(_)),
    (goal_expansion(set_prolog_flag(Flag, Value), synod:set_flag(Flag, Value)) :- true)
]).

% The loader applies the expansions of `user` in other modules, too, where they would write to `user`. So a module that is
% loaded after them gets its own. The loader expands the declaration again for each list that it has become a part of.
module_expansion(Module, Declaration, [Declaration, (:- discontiguous(goal_expansion/2))|Expansions]) :-
    synod_program:prepared(user),
    \+ declaring(Module),
    assertz(declaring(Module)),
    expansions(Module, Expansions).

% The loader has entered the module, so its next declaration is that of another load.
note_declared :-
    declaring(Module),
    Module \== user,
    prolog_load_context(module, Module),
    retract(declaring(Module)).

% A rule of on/1 is followed by the clause that undoes it, unless no other head overlaps with its own. The loader expands both again.
handler_expansion(Trigger, Body, [Rule, Undoing]) :-
    Rule = (on(Trigger) :- Body),
    \+ is_undoing(Body),
    \+ findall(x, synod_program:handler_head(Trigger), [_]),
    \+ ( bb_get(synod_undone_rule, Last), synod_terms:subsumes(Last, Rule), synod_terms:subsumes(Rule, Last) ),
    bb_put(synod_undone_rule, Rule),
    undoing_clause(Trigger, Undoing).

% A directive that does nothing, because a term cannot be expanded to no term.
nothing((:- initialization(true))).

% The loader prints what a hook throws, and continues. So it is reported to the host, which then fails the load.
expansion(Goal, Terms) :-
    catch(Goal, Error, synod:refuse(Error, Terms)).

% For a directive that Goal carries out.
declaration(Goal, Nothing) :-
    expansion(Goal, Nothing),
    nothing(Nothing).

refuse(Error, Nothing) :-
    refusal(Error, What),
    (   synod_check:loading_place(File, From) ->
        host_do(problem(error, File, From, From, What))
    ;   host_do(refused(What))
    ),
    nothing(Nothing).

refusal(error(existence_error(module, Name), _), no_module(Name)) :-
    atom(Name),
    !.
refusal(invariant(Why), invariant(Why)) :-
    !.
refusal(table_modes, table_modes) :-
    !.
refusal(Error, thrown(Chars)) :-
    '$write_term_to_chars'(Chars, Error, false, true, true, [], 0, true).

replicated_expansion(PIs, Terms) :-
    loader:load_context(Module),
    declare_replicated(PIs, Declared),
    accessors(Declared, Module, Terms).

accessors([], _, []).
accessors([d(Name, Arity, _)|Ds], Module, Terms) :-
    register(Name, Arity),
    (   synod_program:imported(Name, Arity, Module) ->
        Terms = Terms1
    ;   assertz(synod_program:imported(Name, Arity, Module)),
        functor(Head, Name, Arity),
        accessor(Head, Clause),
        Terms = [Clause|Terms1]
    ),
    accessors(Ds, Module, Terms1).

register(Name, Arity) :-
    synod_program:replicated_pi(Name, Arity),
    !.
register(Name, Arity) :-
    assertz(synod_program:replicated_pi(Name, Arity)),
    functor(Head, Name, Arity),
    uncopied(Head).

% A clause in the program's text for a replicated predicate, unless it is the accessor.
replicated_clause(Clause, Name/Arity) :-
    nonvar(Clause),
    Clause \= (:- _),
    (   Clause = (Head0 :- _) -> true
    ;   Clause = Head0
    ),
    nonvar(Head0),
    \+ is_accessor(Clause, Head0),
    (   Head0 = _:Head1, nonvar(Head1) -> Head = Head1
    ;   Head = Head0
    ),
    callable(Head),
    functor(Head, Name, Arity),
    synod_program:replicated_pi(Name, Arity).

is_accessor(Clause, Head) :-
    callable(Head),
    accessor(Head, Accessor),
    synod_terms:subsumes(Accessor, Clause).
