%%%% Declarations. They are directives; each engine's loader hands them to the predicates here.

%% :- replicated(+PIs).
%
% Declares predicates whose clauses are facts of the space: one, or a list or comma sequence. Write each with
% [columns](../guides/schema.md), as `item(id:integer, title:string, due:optional(integer))`, or as `item/3` to allow any
% arguments. Annotations follow with `+`, and give arguments by name or by number:
%
% | annotation | effect |
% |---|---|
% | `+ key(owner)` | makes the argument an additional key, for fast lookups and fewer conflicts |
% | `+ ordered(due)` | keeps the facts sorted by the argument, for `ascending/3` and `descending/3` |
% | `+ subject(owner)` | encrypts each fact with a key for the [subject](../guides/erasure.md) in the argument, which `synod forget` destroys |
% | `+ unique(id)`, `+ unique([owner, title])` | allows one fact for each value other than `null`; needs columns |
% | `+ references(owner, user(id))` | requires a `user` with that unique `id`, unless the value is `null`; needs columns |
%
% Errors: `permission_error(modify, replicated_procedure, PI)` if the program text has a clause for such a predicate.
% A write throws `error(type_error(Type, Value), column(PI, Name))` or `error(instantiation_error, column(PI, Name))`.
% `unique` and `references` are checked as invariants are.

%% :- agent(+Options).
%
% Sets one agent option, or a list of them.
%
% | option | effect |
% |---|---|
% | `one` (default) | The agent is active on one node. Other nodes that run the program are standbys. |
% | `each` | Each node that runs the program has an active instance, `Name@Node`. |
% | `partitions(N)` | N engines [share the events](../guides/partitions.md). Events with the same `partition_key(Event, Key)` stay in order. |
% | `engine(swi)`, `engine(scryer)` | Selects the [engine](../concepts/engines.md), overriding `--engine`. Put it in the main file; `:- if` is allowed. |
% | `read_as(user(_, string, list))` | Says whether the text in each argument of a fact or event is a string or a list, for [a switch of engine](../concepts/engines.md#switch-engines). Also takes a list of such patterns. |
% | `needs([http("api.example.com"), secret(pay)])` | Lists the permissions without which a node [does not run the agent](../operating/deploy.md#grant-permissions): `http(Host)`, `secret(Name)`, `read(Folder)`, `write(Folder)`, `pack(Name)`, `multicast(Group)`, `net`, `no_sandbox`. Without this option, the agent needs the permissions that it last ran with. |
% | `record(all)` | Stores with each commit the inputs of calls, and [the times, random numbers and responses](../concepts/recording.md) that handlers and calls have used, so that replays, traces and rebuilds repeat them exactly. |
% | `record(true)` | Logs every trigger and everything the agent sends, so that replays include messages and timers. It can be combined with `record(all)`. |
% | `letters(errors)` | Also keeps events whose handlers fail as [dead letters](#dead-letters), and pauses after 100 in a row. |
% | `events([registered/3+subject(1)])` | Declares the subject of events, as in `replicated/1`. |
% | `batch(N)` | Commits at most N events (1 to 256) per transaction; each still succeeds or fails alone. Without it, batches hold up to 256, or 4,096 if commits are slow. `batch(1)` is much slower, but logs each event's changes separately. Setting N also batches handlers that call other agents, so a conflict in the batch repeats their calls. |
% | `autoload(false)` | Requires explicit imports. |
% | `sources(true)` | Lets pengines clients send clauses (`src_text`), which run in a temporary engine. |

% The clause for a predicate of use_module(remote(Agent), _).
stub_clause(Agent, stub(Name, Arity, Remote), (Head :- synod:remote(Agent, Goal, []))) :-
    functor(Head, Name, Arity),
    Head =.. [_|Arguments],
    Goal =.. [Remote|Arguments].

stub_clauses(Agent, Stubs, Clauses) :-
    findall(Clause, ( member(Stub, Stubs), stub_clause(Agent, Stub, Clause) ), Clauses).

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
    ;   Option = read_as(Patterns) -> forall(item(Patterns, agent/1, Pattern), host_do(read_as(Pattern)))
    ;   Option = needs(Needs) -> host_do(needs), forall(item(Needs, agent/1, Need), agent_need(Need))
    ;   Option = record(What), member(What0, [all, true, false]), What == What0 -> host_do(records(What))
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

agent_need(Need) :-
    (   member(Need, [net, no_sandbox]) -> host_do(needs(Need, ''))
    ;   Need =.. [Kind, Text],
        member(Kind, [http, secret, read, write, pack, multicast]) ->
        must_be_text(Text, agent/1),
        host_do(needs(Kind, Text))
    ;   domain_error(need, Need, agent/1)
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
    (   has_columns(Item) -> host(columns(Item), d(Name, Arity, Keys, Subjects))
    ;   replicated_keys(Item, PI, Keys, Subjects),
        must_be_pi(PI, Name, Arity)
    ),
    must_be_free(Name, Arity),
    must_be_keys(Keys, Arity),
    declare_subjects(Subjects, fact, Name, Arity).

has_columns(Declaration) :-
    nonvar(Declaration),
    (   Declaration = Before+Annotation ->
        (   has_columns(Before) -> true
        ;   nonvar(Annotation),
            ( Annotation = unique(_) ; Annotation = references(_, _) ) ->
            throw(error(domain_error(annotation, Annotation), 'name the columns and their types in place of the arity'))
        )
    ;   signature_pi(Declaration, _)
    ).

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
