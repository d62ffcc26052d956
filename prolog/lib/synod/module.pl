/** Agents with replicated facts.

A program that uses this library is an *agent*. It handles events with clauses of `on/1` and keeps its durable state
as facts of its space. All agents of a space see the same facts and the same events in the same order.

```
:- use_module(library(synod)).
:- replicated(account/2).

on(event(_Position, _From, open(Name))) :-
    \+ account(Name, _),
    assertz(account(Name, 0)).
```

The clauses of a predicate that is declared `replicated/1` are **facts**. Read them as ordinary goals and write them
with `assertz/1`, `asserta/1`, `retract/1` and `retractall/1`, as in ISO Prolog. They are global to the space: name and
arity identify them, not the module. Each module that uses them declares them. Calls have the logical update view of the
standard.

### How a program runs

1. **A handler is a transaction.** It sees the facts as they were when it started, and its own writes. If something
   that it read has changed before it commits, it runs again, until it commits. Elsewhere `transaction/1` makes a
   transaction; a write outside of any is a transaction of its own. Calls of other agents are no part of it, and are
   made again: see `remote/3`.
2. **A handler that fails or throws writes nothing.** Its event is skipped, and the agent's log says so; or it is kept
   as a dead letter, if the agent is to keep errors.
3. **Side effects follow the commit.** Output, `publish/2`, `send/2` and timers happen once, for the run that was
   committed. They are lost if the node dies between the commit and the effect.
4. **Durable state belongs in facts.** The program's own clauses and the blackboard live as long as the engine process,
   which the node replaces from time to time. What a query, a transaction from outside or a call from another agent
   changes in them is discarded when it ends.
5. **A changed program takes over between two events**, by `synod agent reload NAME` or, with `synod run --watch`, at
   each save. No event is lost or handled twice. Timers, watches, subscriptions and waiting messages stay, and
   `on(start)` does not run again. A program that does not load is refused with file, line and column, and the old one
   keeps running. An engine that is replaced or has crashed loads the file as it is then, like a reload.
   Goals always have the program that handlers have.
   It waits until a changed file has been left alone for half a second. `synod agent restart NAME` starts the agent from
   the beginning instead.

### Triggers

| `on(Trigger)` | called when | delivery |
|---|---|---|
| `start` | the agent starts: with its node, too, and after `agent restart` | at each start |
| `engine` | a new engine process has loaded the program; the handler may not write | in each engine, also those for goals |
| `event(Index-N, From, Term)` | an agent or client has broadcast Term, or it was scheduled | in order, exactly once |
| `activity(Key, Result)` | an activity of this agent has ended; see `start_activity/3` | in order, exactly once |
| `changed(What)` | a fact of a watched predicate was added or removed; see `watch/1` | in order, exactly once |
| `live(Goal, Change)` | an answer of a watched goal has come or gone; see `watch/1` | at most once |
| `timer(Term)` | a timer of `after/2` or `every/2` is due | at most once |
| `message(Topic, From, Term)` | Term was published on a topic that the agent subscribes to | at most once |
| `sent(From, Term)` | Term was sent to this agent by `send/2` | at most once |
| `group(Name, Change)` | another node has joined or left a group; see `group_join/2` | at most once |
| `udp(Scope, From, Term)` | SWI-Prolog's `udp_broadcast` has sent Term to a group of the agent | at most once |
| `datagram(Group:Port, From, bytes(Bs))` | any other program has sent a datagram to such a group | at most once |
| `udp(Index-N, Scope, From, Term)` | as `udp/3`, ordered by a tunnel | in order, exactly once |
| `datagram(Index-N, Group:Port, From, bytes(Bs))` | as `datagram/3`, ordered by a tunnel | in order, exactly once |
| `gap(From, To)` | retention has removed the commands From to To before the agent handled them | in order |

`on(udp_request(Scope, From, Term), Reply)` answers requests of SWI-Prolog programs; see `udp_request/4`.

- A new agent gets the events that follow its start, or with `synod run --from` those of the past first. An agent that
  was stopped continues where it was.
- Facts, schedules, activities, the agent's position in the log and its dead letters survive crashes. Timers, watches and subscriptions end
  with the node and at a restart: set them up in `on(start)`.
- A trigger is one call of `on/1`: only the first clause that succeeds counts. Put all that is to happen into one.
  The clauses stand in the program's own file, or in one of `include/1`; those of a file that it loads get a warning.
  As ever in Prolog, what an earlier clause has written before it failed stays, unless its body is a `transaction/1`.
- Goals (queries, transactions from outside, calls of other agents, tests) run in engines of their own. They see the clauses
  that directives and `on(engine)` assert, and none that other handlers do. There `on(engine)` has no output and no effects.
- `on(start)` runs at each start. What must happen only once needs a fact that records that it is done.
- The agent's groups are those of `synod run --multicast`. `synod tunnel add --order` puts datagrams into the order of
  a space, where every agent of the space gets them as events. Group and From are `ip(A,B,C,D)` with a port, Scope is an
  atom such as `'239.0.0.2:20005'`, and Bs is a string of the characters 0 to 255.
- `--multicast 255.255.255.255:20005` is broadcast at that port, also to the subnets that the host has when the agent
  starts. Its Group is `ip(255,255,255,255)`, and the agent sends to that address. With the broadcast address of a subnet
  in its place, the agent hears and sends there alone.
- After a gap the facts are complete; only the events in it are missing. A program without a clause for `gap/2` has an
  error in its agent's log instead, and `synod status` shows it. `synod space retain` sets how much a node keeps.

### Where a handler has failed

If a handler throws, fails, or passes the limit of time or inferences, the agent's log and the dead letter name the goal with
its values, and the first lines of the clauses that have led to it: `at _ is _*1 in net_sum/3 (shop.pl:6), from on/1 (shop.pl:7)`.
For a failure that is the goal at which the clause that got furthest has stopped. `synod test` says the same.

For this the handler runs a second time, in a copy of its engine that can have no effects. Calls to other agents and systems
get the answers of the first run. The place is left out if the second run ends otherwise, would open a file for writing, or passes
one of its [limits](limits.md#agents). It is also left out if the handler reads the clock, chance, or dynamic predicates and
global variables that it changes; an error is then still located, without values. In a space with subjects, and after a call of another agent, places never have
values. `synod agent trace` shows all steps of an event.

### Dead letters

Waiting events are handled in batches, but each succeeds or fails alone. An event that ends three engines, or exceeds a
limit even when it is handled alone, becomes a dead letter with its reason, and the agent continues with the next one. So
does an event whose handler calls other agents and meets conflicts for 5 s, or fails or throws after a call has not found or
reached its agent or got no answer in time, as during that agent's failover.
`synod agent letters NAME` lists dead letters, hands them out again exactly once (`--retry`) or drops them (`--drop`).

With `:- agent(letters(errors))`, or `synod run --letters errors`, an event whose handler throws or fails becomes a dead
letter, too; one that matches the head of no clause is for other agents, and is passed over, but a letter stays then. Such an agent pauses after 100 events in a row that did not succeed (`synod run --pause-after N`, for any
agent), and when it has no room for another letter (1,024 letters, or 4 MiB), unless N is 0.
`synod status` then shows it as `paused`, and `synod status --ready` says no. Mend the program or a file that it loads, then `synod agent
reload NAME`: the agent handles its letters first, in their order, and goes on where it was. If its node ends
meanwhile, it begins with them again there; a standby that takes over does not. A restart of its node
and a failover end the pause, too, and the count begins anew. **A letter is handled after the events that have overtaken
it.** Where the last event is to win, keep its position in the fact and compare, or [rebuild](../guides/history.md) the agent.

### Modules and files

`use_module(net(Name))` loads a module of the space, which `synod module publish` has stored. A new version applies from
its place in the log: earlier events are handled with the version before it. A text that does not load is refused.
Relative file names are relative to the program's folder, wherever the node was started.

Loading a program warns about calls of undefined procedures, also in arguments that `meta_predicate/1` declares, and
about clauses of `on/1` for which there is no trigger. It also warns if an agent asserts clauses of a predicate that is
not replicated. It gives file, line and the name that may have been meant.

### Imports, and programs written for SWI-Prolog

This section is about Scryer. A program for SWI-Prolog runs unchanged on [that engine](../concepts/engines.md).

A program need not import what it calls: what it does not define is imported from the library of Scryer Prolog that has
it, as SWI-Prolog's autoloader does. What the program defines always wins. Predicates for files, processes and the
network, and those of `library(clpz)`, have to be imported; a warning names the library. `:- agent(autoload(false)).`
turns this off. A goal that stands only in data, as in the rules of an interpreter, is imported when it is first called.

A module that defines, declares, asserts or imports a predicate with the name of one of `library(synod)` or `library(synod_test)` keeps its
own. The library's is then `synod:Goal` or `synod_test:Goal`.

`library(swi)` has the everyday predicates of SWI-Prolog that Scryer lacks: strings, `format/2` with atoms, lambdas,
`aggregate_all/3` and so on. In a file that imports it, `write/1`, `is/2` and other built-in predicates behave as there,
too. It is imported by itself, at the cost of about 0.2 s, if a program calls something that only it has, or
`format/2` without `library(synod)`. That switches the dialect, even if the call never runs: `4/2` is then 2 and not 2.0, and
the whole program sorts numbers by value. So loading warns, with the call and its line, until the file says
`:- use_module(library(swi)).` A file that computes with `/` or `**` and does not say what it is written for gets a warning, too,
as does one whose `write("text")` would give a list. An import of `library(format)` or `library(dcgs)` says Scryer. These are
taken as in SWI-Prolog, too: `:- dynamic p/1.`, `:- Goal.`, `?- Goal.`, `:- [file].`, `include/1`, `ensure_loaded/1`,
`initialization/2`, `:- if`, `library(clpfd)`, `*->`, `not/1`, quoted text over several lines, back-quoted codes, `\+`
in grammar rules, and built-in operators as operands (`Op == +`); one that the program declares needs parentheses there.
Directives that are goals run when the program has been loaded; a warning says so if one changes clauses below it.
`halt/0` while a program is loaded ends it as a script. So does `initialization(main, main)`, with an error if `main`
fails. In a handler it stops the agent after the earlier handlers. What that handler has written is not committed, so its event
stops the agent again at its next start, until the program is changed.

These differ: files cannot load each other in a circle, and `|` in a grammar rule needs an import of `library(dcgs)`.
A module does not see the predicates of `user`: it calls `user:Goal`, or declares arguments by `meta_predicate/1`.
`clause/2` reads only dynamic predicates; those that are imported by themselves are `built_in`. It and `retract/1` see a rule
rewritten where it has `phrase/2` or `*->`, and in a module also at `format/2` and what `library(swi)`
replaces: retract such a rule by its head, as in `retract((p(_) :- _))`. A program has no terminal, so `read/1` gives `end_of_file`; a warning says so.
Without `library(swi)` in the program, sorting puts all floats before all integers, as the standard says; the agent's log
and `synod status` warn when that is against their values. The condition of `:- if` is decided before the program is loaded, by built-in
predicates, `current_predicate/1` and `exists_source/1`.
Grammar rules, and goals and rules that are built at run time, have no `*->`.

Files are read as UTF-8, or as UTF-16 if that is what they are. One in ISO 8859-1 says so in its first clause:
`:- encoding(iso_latin_1).` Lines may end with LF, CR LF or CR.

### Keys, conflicts and speed

- Use strings or integers for keys from an open set, such as customers, and atoms for the vocabulary of the program.
  Each new atom of more than six bytes slows down Scryer's atom table. Use integers for money.
- Two transactions conflict if one writes a key that the other has read. A fact whose first argument is unbound
  conflicts with every key. `replicated(job/3+key(2))` declares a further key.
- The loser of a conflict reserves its keys and runs again, while those who would write them wait in a queue. So each
  gets its turn, also a report that reads all facts. Writers wait as long as it runs, and so do the transactions that are
  grouped with them on their node: a long report that need not write is better a query.
- A predicate that is looked up by its first argument far more often than it is written is copied into the engine:
  the whole predicate, or single keys where it is too large, written too often or keyed by strings. A handler then
  counts as having read all that is copied. `synod run --no-copies` turns that off.
- Handlers and goals that use only control constructs, arithmetic, comparison, facts, `broadcast/1`, `Agent::Goal`,
  `findall/3`, schedules, activities, `reply/1`, JSON, dates and the common predicates of lists run without Scryer, several times as fast. One that prints, throws or uses
  large numbers runs in Scryer from its beginning. Expansions, tables, `meta_predicate/1` and `library(swi)` in a program
  keep all of it there.
- Each handler, goal and transaction begins with empty tables (`:- table`), also when it runs again. Its own writes do
  not change a table that it has filled: `abolish_all_tables/0` empties them. A tabled predicate may negate or collect
  another one that does not depend on it. Answers have no constraints, and tables no modes such as `min`. A recursive call
  takes each answer once. If it is in a condition, before a cut, under constraints, in an argument of a goal such as `call/1`, or
  leads through a dynamic predicate or another file, the caller's clauses run again for new answers, which is slower.
- A goal that is built at run time from a bare name, such as `G = maplist(assertz)`, is not translated by this library.
  On a replicated predicate it throws a permission_error.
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
    start_activity/3,       % +Key, +Work, +Options
    cancel_activity/1,      % +Key
    watch/1,                % +PI, or live(Goal)
    watch/2,                % +PI, +Options
    unwatch/1,              % +PI, or live(Goal)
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
