%%%% Declarations. They are directives; each engine's loader hands them to the predicates here.

%% :- replicated(+PIs).
%
% Declares predicates whose clauses are facts of the space. PIs is a predicate indicator, or a list or comma
% sequence of them, as for dynamic/1. `job/3+key(2)` makes the second argument a key, too: calls that bind it are as
% fast as those that bind the first argument, and conflict as rarely. A clause of a replicated predicate in the
% program's text is permission_error(modify, replicated_procedure, PI).
%
% `reading/3+ordered(2)` keeps the facts sorted by their second argument, for ascending/3 and descending/3.
%
% `person/3+subject(1)` says that the first argument names a subject, such as a person: what the facts say is stored
% under a key of the subject's own, which `synod forget` destroys.

%% :- agent(+Options).
%
% Sets an option, or a list of them:
%
% - `one`, the default: of all nodes that run the program, one is active and the others stand by for failover.
% - `each`: every node that runs the program has an active agent of its own, `Name@Node`.
% - `partitions(N)`: N engines [share the events](../guides/partitions.md), on all nodes that run the program. Its rule
%   `partition_key(Event, Key)` gives an event's key, and the events of one key are handled in their order.
% - `engine(swi)` or `engine(scryer)`: the [Prolog that runs it](../concepts/engines.md), whatever `--engine` says. It counts in the
%   program's main file, also within `:- if`. In any other file it is an error unless that engine runs.
% - `record(true)`: the log records every trigger that the agent handles, also messages and timers for which it
%   writes nothing, and everything that it sends, so that a replay shows all of it.
% - `letters(errors)`: an event whose handler throws or fails becomes a letter, as one on which engines die does by
%   default. When the program was mended, its letters are handled first, in their order.
% - `events([registered/3+subject(1)])`: the first argument of such events names a subject, as for replicated/1.
% - `batch(1)`: each event is handled in a transaction of its own, so that the log tells exactly what it changed.
%   Otherwise up to 256 events that wait are one transaction, which is many times as fast; 4,096 where commits are slow.
%   A handler that calls another
%   agent is one by itself, unless the program says `batch(N)`: then the conflict of a neighbour repeats its calls.
% - `autoload(false)`: the program states all its imports. Otherwise what it calls and does not define is imported from
%   the library that has it.
% - `sources(true)`: clients of pengines may send clauses with a goal (`src_text`). The goal is solved in an engine of its
%   own, which is thrown away afterwards.

% The clauses for use_module(remote(Agent), PIs).
stubs([], _, []).
stubs([PI|PIs], Agent, [(Head :- synod:remote(Agent, Head, []))|Clauses]) :-
    must_be_pi(PI, Name, Arity),
    functor(Head, Name, Arity),
    stubs(PIs, Agent, Clauses).

declare_agent(Options) :-
    (   is_list(Options), Options \== [] -> maplist(agent_option, Options)
    ;   agent_option(Options)
    ).

has_partitions(Options) :-
    once(( item(Options, agent/1, Option), Option = partitions(_) )).

agent_option(Option) :-
    (   var(Option) -> instantiation_error(agent/1)
    ;   member(Option, [one, each]) -> host_do(mode(Option))
    ;   Option = engine(Name), member(Name0, [scryer, swi]), Name == Name0 -> host_do(engine(Name))
    ;   Option = record(Bool), member(Bool0, [true, false]), Bool == Bool0 -> host_do(records(Bool))
    ;   Option = letters(Which), member(Which0, [fatal, errors]), Which == Which0 -> host_do(letters(Which))
    ;   Option = events(PIs) -> forall(item(PIs, agent/1, Item), event_subjects(Item))
    ;   Option = batch(N), integer(N), N >= 1, N =< 256 -> host_do(batch(N))
    ;   Option = partitions(N) -> host_do(partitions(N))
    ;   Option = autoload(Bool), member(Bool0, [true, false]), Bool == Bool0 -> true
    ;   Option == sources(true) ->
        (   sources_allowed -> true
        ;   assertz(sources_allowed)
        )
    ;   Option == sources(false) -> true
    ;   domain_error(agent_option, Option, agent/1)
    ).

% On backtracking: the items of a list or comma sequence, which may be nested.
item(Items, Context, Item) :-
    must_be_bound(Items, Context),
    (   ( Items = [A|B] ; Items = (A, B) ) -> ( item(A, Context, Item) ; item(B, Context, Item) )
    ;   Items \== [],
        Item = Items
    ).

% Declared has d(Name, Arity, Keys) for each predicate, which the engine is to define.
declare_replicated(PIs, Declared) :-
    findall(D, replicated_item(PIs, D), Declared),
    forall(member(d(Name, Arity, Keys), Declared), host_do(declare(Name, Arity, Keys))).

replicated_item(PIs, d(Name, Arity, Keys)) :-
    item(PIs, replicated/1, Item),
    replicated_keys(Item, PI, Keys, Subjects),
    must_be_pi(PI, Name, Arity),
    must_be_free(Name, Arity),
    must_be_keys(Keys, Arity),
    declare_subjects(Subjects, fact, Name, Arity).

replicated_keys(Declaration, PI, Keys, Subjects) :-
    (   Declaration = PI0+key(Key) ->
        replicated_keys(PI0, PI, Keys0, Subjects),
        append(Keys0, [Key], Keys)
    ;   Declaration = PI0+ordered(Key) ->
        replicated_keys(PI0, PI, Keys0, Subjects),
        append(Keys0, [ordered(Key)], Keys)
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

event_subjects(Item) :-
    (   replicated_keys(Item, PI, [], Subjects),
        Subjects = [_|_],
        must_be_pi(PI, Name, Arity) ->
        declare_subjects(Subjects, event, Name, Arity)
    ;   domain_error(agent_option, events(Item), agent/1)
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
    (   is_built_in(Head) ->
        throw(error(permission_error(modify, static_procedure, Name/Arity), replicated/1))
    ;   true
    ).

must_be_keys([], _).
must_be_keys([Key0|Keys], Arity) :-
    ( nonvar(Key0), Key0 = ordered(Key) -> true ; Key = Key0 ),
    must_be(integer, Key),
    (   Key >= 1, Key =< Arity -> true
    ;   domain_error(argument_number, Key, replicated/1)
    ),
    must_be_keys(Keys, Arity).
