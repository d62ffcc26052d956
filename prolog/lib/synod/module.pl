/** Agents with replicated facts.

A program that uses this library is an *agent*. It handles events with clauses of `on/1` and stores its state as facts.
All agents of a space see the same facts, and the same events in the same order. The [overview](../concepts/overview.md)
explains these terms.

```
:- use_module(library(synod)).
:- replicated(account/2).

on(event(_Position, _From, open(Name))) :-
    \+ account(Name, _),
    assertz(account(Name, 0)).
```

The clauses of a `replicated/1` predicate are **facts**. Read them as ordinary goals, with ISO Prolog's logical update
view, and write them with `assertz/1`, `asserta/1`, `retract/1` and `retractall/1`. Facts are global to the space,
regardless of module. Declare them in each module that uses them.

### How a program runs

1. **A handler is a transaction.** It sees a snapshot of the facts plus its own writes. If something it read changes
   before it commits, it is retried. A client's transaction, a workflow's step and an activity's goal work in the same
   way, and so does a [query that writes](#queries-that-write). Calls to other agents are outside the transaction: see
   `remote/3`.
2. **A handler that fails or throws writes nothing.** After an error, its event becomes a [dead letter](#dead-letters).
   A failure means that the program does not want the event, which is skipped.
3. **Side effects follow the commit.** Output, `publish/2`, `send/2` and timers take effect once, for the committed run.
   They are lost if the node crashes in between. Of a handler that fails or refuses, only the output is kept.
4. **Keep durable state in facts.** Dynamic predicates and global variables are lost when the node replaces the engine
   process, which it does from time to time. Take ids from `new_id/1`: counters in `gensym/2`, `flag/3` or global
   variables start again in each engine. Loading warns of such counters, and a goal or handler that would store an id a second
   time throws `permission_error(store, repeated_id, Id)`.
5. **Goals run in separate engines.** *Goals* are queries, client transactions, calls from other agents and tests. They
   use the handlers' program, but see only those dynamic clauses that directives and `on(engine)` assert. Their changes
   to local state are discarded, also before a client transaction is retried. On Scryer, `transaction/1` does not roll
   back local state. A *read-only goal* is a live goal, a goal in `as_of/2`, or one whose caller may not write.
6. **A reload takes effect between two events.** Use `synod agent reload NAME` or `synod run --watch`. No event is lost
   or handled twice. Timers, watches, subscriptions and queued messages are kept. If
   the new program does not load, the old one keeps running. A replaced or crashed engine also loads the current file.
   `on(start)` runs again if a reload, a deployment or a published module changes it, or anything that it calls.
   The timers, watches and subscriptions that it begins then replace those of the previous `on(start)`.

### Queries that write

A query, a goal at the toplevel and a call from another agent are one transaction from their first write on, which includes
what they have read before. The caller gets the answers after the commit. If the goal fails or throws, nothing is written.

- After a conflict the goal runs again. It throws `conflict(Keys)` instead if it has already called another agent or system, had an
  effect, or sent answers.
- Writes after the last answer, in the search for another one, are undone.
- A caller that asks for each answer or page, as the toplevel and another agent do, commits one transaction for each.
- `transaction/1` before the first other write commits by itself, and stays if the goal fails later. Use it to split a large job.
- After the first write, `linearizable/1` and `as_of/2` throw, as in any transaction.

### Triggers

| `on(Trigger)` | called when | delivery |
|---|---|---|
| `start` | the agent starts, also after a restart of the agent or its node, or a new version changes this handler | at each start |
| `engine` | a new engine has loaded the program; the handler cannot write facts | once in each engine; engines for goals drop its output and effects |
| `event(Index-N, From, Term)` | Term was broadcast or scheduled | in order, exactly once |
| `activity(Key, Result)` | an activity of this agent ends; see `start_activity/3` | in order, exactly once |
| `workflow(Key, Result)` | a workflow of this agent ends; see `start_workflow/2` | exactly once |
| `changed(What)` | a watched predicate changes; see `watch/1` | in order, exactly once |
| `live(Goal, Change)` | a watched goal gains or loses an answer | at most once |
| `timer(Term)` | a timer of `after/2` or `every/2` is due | at most once |
| `message(Topic, From, Term)` | Term was published on a subscribed topic, by a member unless `subscribe/2` asks for more | at most once |
| `sent(From, Term)` | Term was sent with `send/2` | at most once |
| `group(Name, Change)` | another node joins or leaves a group; see `group_join/2` | at most once |
| `datagram(Message, Details)` | a program sent a UDP datagram to a group; see [below](#datagrams) | with `--order`: in order, exactly once; with `--multicast`: at most once |
| `gap(From, To)` | retention removed log entries From to To before the agent handled them | in order |

- A trigger is one call of `on/1`: only the first clause that succeeds counts. The writes and effects of an earlier
  clause that failed are undone.
- Define `on/1` in the program's main file, or in a file that it includes with `include/1`.
- A new agent receives the events that are committed after its `synod run` or `synod deploy` began. `synod run --from`
  includes earlier ones. A stopped agent resumes where it stopped.
- Facts, schedules, activities, dead letters and the agent's log position survive crashes. Timers, watches and
  subscriptions do not survive a restart, so set them up in `on(start)`. Guard one-time setup with a fact.
- After a gap, only events are missing; the facts are complete. Without a `gap/2` clause, the agent logs an error.
  `synod space retain` sets how much log a node keeps.

### Datagrams

`on(datagram(Message, Details))` receives the datagrams of the agent's `--multicast` groups, and every datagram that a
tunnel with [`--order`](../guides/tunnels.md#datagrams-as-events) appends to the agent's space. A datagram that could
arrive both ways arrives only from the log, provided that the agent's node has that tunnel, too.

Message is `term(Term)` if SWI-Prolog's `udp_broadcast` sent it, and otherwise `bytes(Bs)`, with a string of the characters
0 to 255. Details is a list, to be searched with `memberchk/2`:

| detail | meaning |
|---|---|
| `group(Address)` | where it was sent: `ip(A,B,C,D):Port`, or `ip6("ff02::fb"):Port` with `--order` |
| `from(Address)` | its sender. Devices at two sites may have the same address |
| `node(Name)` | the node whose tunnel captured it; without a tunnel, the agent's node |
| `site(Name)` | the `--site` of that tunnel; by default, the node's name |
| `position(Index-N)` | its place in the log, if it is ordered |

For UDP broadcast, use `--multicast 255.255.255.255:20005`. It covers the subnets that the host has when the agent
starts, and its group is `ip(255,255,255,255)`. Give a subnet's broadcast address to use only that subnet.

### Where a handler has failed

When a handler throws, fails or exceeds its time or inference limit, the agent's log, the dead letter and `synod test`
show the source line and the calls that led there: `at _ is _*1 in net_sum/3 (shop.pl:6), from on/1 (shop.pl:7)`. For a
failure, this is the furthest goal reached.

Synod finds the location by running the handler again without effects. The location or its values can be missing if that
run differs (the handler uses the clock, random numbers or local state), writes files or exceeds a
[limit](limits.md#agents). Values are hidden in spaces with subjects and after calls to other agents. See
[debugging](../guides/why.md).

### Dead letters

A dead letter is an event that the agent has set aside in order to continue. The space keeps it until you retry or drop it.
`synod agent letters NAME` lists dead letters, retries them exactly once (`--retry`) or drops them (`--drop`): by position, with
`--all`, or with `--matching PATTERN`. An event, an ordered datagram, a watched change, an activity's result or a timer becomes one
if its handler:

- throws, except by `refuse/1`;
- violates an invariant, unless the event's sender waits for this agent's result, which is then `refused`;
- crashes three engines, or exceeds a limit even when it is the only event in its transaction;
- calls other agents and keeps conflicting for 5 s;
- fails after another agent was missing, unreachable or timed out, or after `http_request/3` has thrown an error;
- fails or violates an invariant at all, if the agent has `:- agent(letters(errors))` or `synod run --letters errors`.

`start` and `gap/2` become dead letters if their handler throws, crashes or exceeds a limit.

Events that match no clause head are ignored. The exceptions become dead letters: the error of an activity, and the events, ordered
datagrams and results that were pending when a new program removed their clause. A retried dead letter that matches nothing stays queued.

With `letters(errors)`, the agent also pauses after 100 consecutive failures, and `synod status --ready` fails.
`synod run --pause-after N` sets the count for any agent; 0 never pauses. Fix the program and run `synod agent reload NAME`:
an agent with `letters(errors)` retries its dead letters in order, then resumes. These retries continue after a node restart;
after a failover, use `--retry`. A restart or a failover also ends a pause, and resets the count of failures.

**A retried event is handled after later events.** If the latest event must win, store its position in the fact and
compare, or [rebuild](../guides/history.md) the agent.

### Modules and files

`use_module(net(Name))` loads a module stored with `synod module publish`. A new version applies to the events that
follow it in the log. Relative file names are resolved against the program's directory.

`use_module(remote(Agent))` and `consult(remote(Agent))` [import all exports](../guides/calls.md#imports) of another
agent. `use_module(remote(Agent), [seat/2, greeting//1, price/2 as cost])` imports some of them.

Loading warns about undefined predicates, and about assertions to predicates that are not replicated. A new program with an
`on/1` clause that matches no trigger is [refused](../operating/deploy.md#confirm-a-risky-change).

### Imports, and programs written for SWI-Prolog

This section applies to Scryer. SWI-Prolog programs run unchanged on the [SWI-Prolog engine](../concepts/engines.md).

Undefined predicates are autoloaded from Scryer's libraries, unless you set `:- agent(autoload(false)).` Import
`library(clpz)` and the libraries for files, processes and networking explicitly.

In each module a name means, whatever the order of directives: the module's own predicate, also a dynamic or replicated
one; else one that it imports from the program's files; else a library's. Call an overridden predicate of Synod as
`synod:Goal` or `synod_test:Goal`. A program is refused if it defines a built-in predicate, or if two files of one module
have clauses for a predicate that is not `multifile`.

**Only a directive chooses the dialect.** With `:- use_module(library(swi)).`, `4/2` is 2 instead of 2.0, numbers sort by
value instead of floats before integers, and `write/1` prints strings as text. Without it:

- The predicates that only [`library(swi)`](#libraryswi) has are autoloaded, and change no other goal. They order numbers by
  value, and write `[a,b]` as the text `ab`, since that is the same term as `"ab"`.
- That library also solves a goal that only SWI-Prolog allows as it is written: `format/2,3` with an atom as its format, an
  argument that is no list, or a text as its output; `between/3` up to `inf`; `char_type/2` with a type such as `space`;
  and arithmetic with a function such as `random/1` or `integer/1`. Goals that are built at run time are Scryer's.

Scryer accepts these forms of SWI-Prolog: `:- dynamic p/1.`, `:- Goal.`, `?- Goal.`, `:- [file].`, `include/1`,
`ensure_loaded/1`, `initialization/2`, `:- if`, `library(clpfd)`, `*->`, `not/1`, multi-line quoted text, back-quoted
codes, `\+` in grammar rules, and built-in operators as operands (`Op == +`). The differences from SWI-Prolog are:

- Goal directives run after the whole program has loaded. `:- if` is evaluated before loading, using only built-ins,
  `current_predicate/1` and `exists_source/1`.
- `halt/0` during loading ends the program like a script, as does `initialization(main, main)`. In a handler it stops
  the agent without committing, so the same event stops it again until you change the program.
- Files cannot load each other in a cycle.
- Modules do not inherit from `user`. Call `user:Goal`, or declare `meta_predicate/1`.
- `|` in grammar rules needs `library(dcgs)`. `*->` is unavailable in grammar rules and in goals built at run time.
  User-defined operators need parentheses as operands.
- `clause/2` reads only dynamic predicates, and autoloaded predicates count as `built_in`.
- A rule is rewritten before it is stored if it uses `phrase/2` or `*->`. In a module, so is one that uses `format/2` or
  a predicate that `library(swi)` replaces. Retract such rules by their head: `retract((p(_) :- _))`.
- There is no terminal: `read/1` returns `end_of_file`.
- Source files are UTF-8, or UTF-16 with a byte order mark. For ISO 8859-1, begin with `:- encoding(iso_latin_1).`

### Keys, conflicts and speed

- Use strings or integers for open-ended keys such as customer names: each new atom longer than six bytes slows Scryer
  down. Use integers for money.
- Two transactions conflict if one writes a key that the other read. The key is the first argument; if it is unbound, it
  conflicts with every key. `replicated/1` can declare more keys.
- The loser of a conflict reserves its keys and retries, so it cannot starve. Writers of those keys, and transactions
  batched with them, wait meanwhile. Run long read-only reports as queries.
- Frequently read predicates, or some of their keys, are cached in the engine. For conflicts, a handler counts as having
  read the whole cache. `synod run --no-copies` disables it.
- Most handlers and goals bypass Scryer and run in a faster [evaluator](../concepts/engines.md#the-evaluator).
  `synod status` names the predicates that make them fall back to Scryer.
- On Scryer, a goal that is built at run time from the bare name of a write, such as `G = maplist(assertz)`, throws a
  `permission_error` on replicated predicates. Pass a predicate of your own that calls `assertz/1`.

### Tabling

A tabled predicate is *pure* if it calls only replicated facts, static rules and the usual built-in predicates for terms,
arithmetic, text, lists and aggregates. Its tables always match the facts that the goal sees, including the goal's own
writes. An engine keeps them between goals and handlers, until a write touches a key that they have read.

```
:- table within/2.
within(Member, Group) :- member_of(Member, Group).
within(Member, Group) :- within(Member, Inner), member_of(Inner, Group).

mine(Group) :- caller(user(User)), within(User, Group).    % caller/1 stays outside of the table
```

- For conflicts and live goals, using a kept table counts as reading all the facts that it was computed from. A range
  read such as `ascending/3` counts there as a plain call of its fact, without the bounds.
- A predicate is not pure if it may reach anything else: `caller/1`, the clock, random numbers, dynamic predicates, global
  variables, output, other agents, a goal that is a variable, or a `catch/3` whose catcher is not `error(_, _)`. The
  tables of such a predicate are empty at the start of each handler, goal or transaction. Writes do not update them:
  call `abolish_all_tables/0`, which also drops the kept tables.
- Each engine has its own tables, in 64 MiB or an eighth of `--max-memory` if that is less. The least recently used are
  dropped first. Tables end with their engine, as at a deployment, at `synod forget`, or after a minute for all but one
  of the idle engines for goals.
- No table is kept once a running program has replaced a rule that a pure predicate uses, or changed a Prolog flag that
  such a rule may depend on. On Scryer, no table is kept in a program with its own term or goal expansion.
- The answers of a complete table are sorted, so their order does not depend on what the engine has done before. On
  SWI-Prolog that is the standard order. On Scryer, floats come before integers, and compounds are sorted by name first.
- On SWI-Prolog, `current_table/2` does not show kept tables.
  Tables that are `shared`, `monotonic` or restrained, and recursion through `tnot/1`, are not kept.

On Scryer, negation and aggregation must be stratified, answers cannot carry constraints, and there are no modes such as
`min`. Recursion is slower inside a condition or meta-call, before a cut, under constraints, or through a dynamic predicate
or another file.
*/

:- module(synod, [
    op(650, xfy, ::),
    transaction/1,          % :Goal
    transaction/2,          % :Goal, +Options
    ascending/2,            % -Key, ?Fact
    ascending/3,            % -Key, ?Fact, +Options
    descending/2,           % -Key, ?Fact
    descending/3,           % -Key, ?Fact, +Options
    retract_range/3,        % -Key, +Fact, +Options
    count_facts/2,          % +Fact, -Count
    broadcast/1,            % +Term
    reply/1,                % +Term
    refuse/1,               % +Why
    publish/2,              % +Topic, +Term
    subscribe/1,            % +Topic
    subscribe/2,            % +Topic, +Options
    unsubscribe/1,          % +Topic
    send/2,                 % +Agent, +Term
    (::)/2,                 % +Agent, ?Goal
    (::)/3, (::)/4, (::)/5, % +Agent, +Closure, ?Argument...
    remote/3,               % +Agent, ?Goal, +Options
    remote_all/3,           % +Agents, ?Goal, -Answers
    remote_all/4,           % +Agents, ?Goal, -Answers, +Options
    first_answer/2,         % +Agents, ?Goal
    first_answer/3,         % +Agents, ?Goal, +Options
    remote_maplist/3,       % +Agents, +Closure, ?Xs
    remote_maplist/4,       % +Agents, +Closure, ?Xs, ?Ys
    datagram_send/2,        % +To, +Data
    udp_send/2,             % +Scope, +Term
    udp_request/3,          % +Scope, +Term, ?Reply
    udp_request/4,          % +Scope, +Term, ?Reply, +Options
    linearizable/1,         % :Goal
    as_of/2,                % +Index, :Goal
    once_outside/2,         % +Key, :Goal
    http_request/3,         % +Url, -Response, +Options
    after/2,                % +Seconds, +Term
    every/2,                % +Seconds, +Term
    cancel/1,               % +Term
    event_time/1,           % -Time
    schedule_event/2,       % +When, +Term
    cancel_event/1,         % +Term
    cancel_event/2,         % +Term, +Agent
    start_activity/3,       % +Key, +Work, +Options
    cancel_activity/1,      % +Key
    start_workflow/2,       % +Key, +Goal
    start_workflow/3,       % +Key, +Goal, +Options
    signal_workflow/2,      % +Key, +Term
    cancel_workflow/1,      % +Key
    workflow_status/2,      % ?Key, ?Status
    workflow_signals/2,     % +Key, -Signals
    await_activity/3,       % +Work, +Options, ?Value
    await_time/1,           % +When
    await_signal/2,         % ?Term, +Options
    await_until/2,          % +Goal, +Options
    await_workflow/2,       % +Key, ?Result
    await_all/1,            % +Goals
    await_first/1,          % +Goals
    compensate/1,           % +Goal
    watch/1,                % +PI, or live(Goal)
    watch/2,                % +PI, +Options
    unwatch/1,              % +PI, or live(Goal)
    new_id/1,               % -Id
    self/1,                 % -Agent
    caller/1,               % ?Who
    caller_claim/2,         % +Path, ?Value
    this_node/1,            % -Node
    space_members/1,        % -Members
    net_address/2,          % ?Node, -Ip
    net_peers/1,            % -Peers
    group_join/2,           % +Name, +Address
    group_part/1,           % +Name
    group_member/2,         % ?Name, ?Member
    json_text/2,            % ?Json, ?Text
    json_get/3,             % +Json, +Path, ?Value
    date_parse/4,           % +Text, +Format, +Zone, -Time
    date_format/4,          % +Time, +Format, +Zone, -Text
    date_add/4,             % +Time, +Amount, +Zone, -Sum
    date_parts/3,           % ?Time, +Zone, ?Parts
    blob/2,                 % +File, -Hash
    blob_store/2,           % +File, -Hash
    blob_file/2,            % +Hash, -File
    outcome/2,              % +Id, -Outcome
    agent_log/3             % +Level, +Format, +Arguments
]).

:- use_module(library(synod_system)).

:- meta_predicate(transaction(0)).
:- meta_predicate(transaction(0, ?)).
:- meta_predicate(linearizable(0)).
:- meta_predicate(as_of(?, 0)).
:- meta_predicate(once_outside(?, 0)).

:- dynamic(sources_allowed/0).  % goals of pengines may bring clauses
