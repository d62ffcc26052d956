%%%% Declarations. They are directives; the loader hands them to term_expansion/2.

%% :- replicated(+PIs).
%
% Declares predicates whose clauses are facts of the space. PIs is a predicate indicator, or a list or comma
% sequence of them, as for dynamic/1. `job/3+key(2)` makes the second argument a key, too: calls that bind it are as
% fast as those that bind the first argument, and conflict as rarely. A clause of a replicated predicate in the
% program's text is permission_error(modify, replicated_procedure, PI).
%
% `person/3+subject(1)` says that the first argument names a subject, such as a person: what the facts say is stored
% under a key of the subject's own, which `synod forget` destroys.

%% :- agent(+Options).
%
% Sets an option, or a list of them:
%
% - `one`, the default: of all nodes that run the program, one is active and the others stand by for failover.
% - `each`: every node that runs the program has an active agent of its own, `Name@Node`.
% - `record(true)`: the log records every trigger that the agent handles, also messages and timers for which it
%   writes nothing, and everything that it sends, so that a replay shows all of it.
% - `letters(errors)`: an event whose handler throws or fails becomes a letter, as one on which engines die does by
%   default. When the program was mended, its letters are handled first, in their order.
% - `events([registered/3+subject(1)])`: the first argument of such events names a subject, as for replicated/1.
% - `batch(1)`: each event is handled in a transaction of its own, so that the log tells exactly what it changed.
%   Otherwise up to 256 events that wait are one transaction, which is many times as fast. A handler that calls another
%   agent is one by itself, unless the program says `batch(N)`: then the conflict of a neighbour repeats its calls.
% - `autoload(false)`: the program states all its imports. Otherwise what it calls and does not define is imported from
%   the library that has it.
% - `sources(true)`: clients of pengines may send clauses with a goal (`src_text`). The goal is solved in an engine of its
%   own, which is thrown away afterwards.

use_expansion(library(synod), Terms) :-
    load_module(Module),
    \+ prepared(Module),
    assertz(prepared(Module)),
    expansions(Module, Expansions),
    append([(:- use_module(library(synod))), (:- discontiguous(on/1))], Expansions, Terms).
use_expansion(net(Name), (:- use_module(File))) :-
    module_file(Name, File).

use_expansion(library(synod), Exports, [(:- use_module(library(synod), Exports)) | Terms]) :-
    load_module(Module),
    \+ prepared(Module),
    assertz(prepared(Module)),
    expansions(Module, Expansions),
    append([(:- discontiguous(on/1))], Expansions, Terms).
use_expansion(net(Name), Exports, (:- use_module(File, Exports))) :-
    module_file(Name, File).
use_expansion(remote(Agent), PIs, Clauses) :-
    must_be(atom, Agent),
    must_be(list, PIs),
    stubs(PIs, Agent, Clauses).

load_module(Module) :-
    (   prolog_load_context(module, Module) -> true
    ;   Module = user
    ).

stubs([], _, []).
stubs([PI|PIs], Agent, [(Head :- synod:remote(Agent, Head, []))|Clauses]) :-
    must_be_pi(PI, Name, Arity),
    functor(Head, Name, Arity),
    stubs(PIs, Agent, Clauses).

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
    (goal_expansion(set_prolog_flag(Flag, Value), synod:set_flag(Flag, Value)) :- true)
]).

% The loader applies the expansions of `user` in other modules, too, where they would write to `user`. So a module that is
% loaded after them gets its own. The loader expands the declaration again for each list that it has become a part of.
module_expansion(Module, Declaration, [Declaration, (:- discontiguous(goal_expansion/2))|Expansions]) :-
    prepared(user),
    \+ declaring(Module),
    assertz(declaring(Module)),
    expansions(Module, Expansions).

% The loader has entered the module, so its next declaration is that of another load.
note_declared :-
    declaring(Module),
    Module \== user,
    prolog_load_context(module, Module),
    retract(declaring(Module)).

agent_expansion(Options, Nothing) :-
    (   '$skip_max_list'(_, _, Options, Tail), Tail == [], Options \== [] -> agent_options(Options)
    ;   agent_option(Options)
    ),
    nothing(Nothing).

agent_options([]).
agent_options([Option|Options]) :-
    agent_option(Option),
    agent_options(Options).

agent_option(Option) :-
    (   var(Option) -> instantiation_error(agent/1)
    ;   member(Option, [one, each]) -> host_do(mode(Option))
    ;   Option = record(Bool), member(Bool0, [true, false]), Bool == Bool0 -> host_do(records(Bool))
    ;   Option = letters(Which), member(Which0, [fatal, errors]), Which == Which0 -> host_do(letters(Which))
    ;   Option = events(PIs) -> event_subjects(PIs)
    ;   Option = batch(N), integer(N), N >= 1, N =< 256 -> host_do(batch(N))
    ;   Option = autoload(Bool), member(Bool0, [true, false]), Bool == Bool0 -> true
    ;   Option == sources(true) ->
        (   sources_allowed -> true
        ;   assertz(sources_allowed)
        )
    ;   Option == sources(false) -> true
    ;   domain_error(agent_option, Option, agent/1)
    ).

flag_expansion(Flag, Value, Nothing) :-
    Flag == double_quotes,
    set_flag(Flag, Value),
    nothing(Nothing).

% A directive that does nothing, because a term cannot be expanded to no term.
nothing((:- initialization(true))).

% The loader prints what a hook throws, and continues. So it is reported to the host, which then fails the load.
expansion(Goal, Terms) :-
    catch(Goal, Error, synod:refuse(Error, Terms)).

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
refusal(table_modes, table_modes) :-
    !.
refusal(Error, thrown(Chars)) :-
    '$write_term_to_chars'(Chars, Error, false, true, true, [], 0, true).

replicated_expansion(PIs, Terms) :-
    load_module(Module),
    replicated_pis(PIs, Declared, []),
    accessors(Declared, Module, Terms).

replicated_pis(PIs, Ds0, Ds) :-
    (   var(PIs) -> instantiation_error(replicated/1)
    ;   PIs == [] -> Ds0 = Ds
    ;   ( PIs = [A|B] ; PIs = (A, B) ) ->
        replicated_pis(A, Ds0, Ds1),
        replicated_pis(B, Ds1, Ds)
    ;   replicated_keys(PIs, PI, Keys, Subjects),
        must_be_pi(PI, Name, Arity),
        must_be_free(Name, Arity),
        must_be_keys(Keys, Arity),
        declare_subjects(Subjects, fact, Name, Arity),
        Ds0 = [d(Name, Arity, Keys)|Ds]
    ).

replicated_keys(Declaration, PI, Keys, Subjects) :-
    (   Declaration = PI0+key(Key) ->
        replicated_keys(PI0, PI, Keys0, Subjects),
        append(Keys0, [Key], Keys)
    ;   Declaration = PI0+subject(Subject) ->
        replicated_keys(PI0, PI, Keys, Subjects0),
        append(Subjects0, [Subject], Subjects)
    ;   Declaration = PI,
        Keys = [],
        Subjects = []
    ).

declare_subjects([], _, _, _).
declare_subjects([Subject|Subjects], Kind, Name, Arity) :-
    must_be_keys([Subject|Subjects], Arity),
    host_do(subjects(Kind, Name, Arity, [Subject|Subjects])).

event_subjects(PIs) :-
    (   var(PIs) -> instantiation_error(agent/1)
    ;   PIs == [] -> true
    ;   ( PIs = [A|B] ; PIs = (A, B) ) ->
        event_subjects(A),
        event_subjects(B)
    ;   replicated_keys(PIs, PI, [], Subjects),
        Subjects = [_|_],
        must_be_pi(PI, Name, Arity) ->
        declare_subjects(Subjects, event, Name, Arity)
    ;   domain_error(agent_option, events(PIs), agent/1)
    ).

must_be_pi(PI, Name, Arity) :-
    (   var(PI) -> instantiation_error(replicated/1)
    ;   PI = Name/Arity -> true
    ;   PI = _:PI1, nonvar(PI1), PI1 = Name/Arity -> true
    ;   type_error(predicate_indicator, PI, replicated/1)
    ),
    must_be(atom, Name),
    must_be(integer, Arity),
    (   Arity >= 0, Arity =< 255 -> true
    ;   domain_error(arity, Arity, replicated/1)
    ).

must_be_free(Name, Arity) :-
    functor(Head, Name, Arity),
    (   predicate_property(Head, built_in) ->
        throw(error(permission_error(modify, static_procedure, Name/Arity), replicated/1))
    ;   true
    ).

must_be_keys([], _).
must_be_keys([Key|Keys], Arity) :-
    must_be(integer, Key),
    (   Key >= 1, Key =< Arity -> true
    ;   domain_error(argument_number, Key, replicated/1)
    ),
    must_be_keys(Keys, Arity).

accessors([], _, []).
accessors([d(Name, Arity, Keys)|Ds], Module, Terms) :-
    host_do(declare(Name, Arity, Keys)),
    register(Name, Arity),
    (   imported(Name, Arity, Module) ->
        Terms = Terms1
    ;   assertz(imported(Name, Arity, Module)),
        functor(Head, Name, Arity),
        accessor(Head, Clause),
        Terms = [Clause|Terms1]
    ),
    accessors(Ds, Module, Terms1).

register(Name, Arity) :-
    replicated_pi(Name, Arity),
    !.
register(Name, Arity) :-
    assertz(replicated_pi(Name, Arity)),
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
    replicated_pi(Name, Arity).

is_accessor(Clause, Head) :-
    callable(Head),
    accessor(Head, Accessor),
    synod_terms:subsumes(Accessor, Clause).
