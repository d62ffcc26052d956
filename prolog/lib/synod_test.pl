/** Unit tests for programs. Run them with `synod test FILE`.

```prolog
test(a_deposit_adds_up) :-
    given(account(alice, 10)),
    event(deposit(alice, 5)),
    expect(account(alice, 15)).
```

Put `test/1` clauses in the program, or for `bank.pl` in `bank_test.pl`. Each test starts without facts, and its writes
are rolled back. Messages and subscriptions are only recorded, and timers fire only in `elapse/1` or `explore/2`. Check
such effects as in `expect(effect(after(5, clear)))`. Run `on(start)` with `start/0`, handle broadcasts with
`deliver/0`, advance time with `elapse/1`, finish activities with `result/2`, and send other triggers with `trigger/1`.

If a handler fails or throws, it is rolled back and `event/1` throws `failed(Why)`:

```prolog
test(no_overdraft) :-
    given(account(alice, 10)),
    catch((event(withdraw(alice, 20)), fail), failed(_), true),
    expect(account(alice, 10)).
```

`event/1` succeeds after a reply or refusal. Check them with `expect(effect(reply(X)))` and
`expect(effect(refuse(Why)))`.

Each call of an export with `writes` is a transaction, as if a client had made it, even if the test makes it through a
helper predicate or a meta-call. It has one answer, invariants are checked at its end, and a failure, error or refusal
rolls it back. A call from within a handler, another such export or `transaction/1` is part of the enclosing
transaction. All other writes are checked against the invariants before the next event or `given/1`, and at the end of
the test. Only the facts of `given/1` are exempt.

Workflows take their steps by themselves, and one that parks throws `failed([parked(Key, Why, Place)])`. The
[guide](../guides/testing.md) shows how to test them, and how `explore/2` finds races.

`use_module(net(fees))` loads `fees.pl` from the program's directory. No other agents run: define stubs in the test file
for the predicates that the program imports from them.
*/

:- module(synod_test, [called_by/1, called_by/2, deliver/0, deliver/1, effect/1, elapse/1, event/1, expect/1, explore/2,
                       given/1, in_order/1, pending/1, result/2, result/3, start/0, trigger/1]).

:- use_module(library(lists), [nth1/3, reverse/2]).
:- use_module(library(synod)).
:- use_module(library(synod_printing), [ball_chars/2]).
:- use_module(library(synod_system)).

:- dynamic(case/3).             % Name, Goal, the goal as it is written

:- meta_predicate(expect(0)).

%% given(+Facts) is det.
%
% Adds a fact, or a list of facts. The predicate must be replicated or dynamic.
given(Facts) :-
    (   Facts = [Fact|Rest] -> given(Fact), given(Rest)
    ;   Facts == [] -> true
    ;   undeclared(Facts, PI) -> throw(failed([undeclared(PI)]))
    ;   host_do(test_check), add_fact(Facts), host_do(test_given), fresh_tables
    ).

undeclared(Fact, Name/Arity) :-
    Fact \= _:_,
    Fact \= (_ :- _),
    functor(Fact, Name, Arity),
    \+ is_replicated(Name, Arity),
    \+ is_dynamic(Name, Arity).

%% called_by(+Who) is det.
%
% Makes `caller/1` return Who for the rest of the test: `called_by(user(ada)), add("Tea", Id)`. As on a node, handlers and
% workflows have no caller. Without `called_by/1`, the caller of an export with `writes` is `local`.
called_by(Who) :-
    called_by(Who, []).

%% called_by(+Who, +Claims) is det.
%
% As `called_by/1`, with a list of `Name=Json` for `caller_claim/2`. As on a node, texts in the claims become strings.
called_by(Who, Claims) :-
    host_do(test_caller(Who-object(Claims))),
    fresh_tables.

%% event(+Term) is det.
%
% Handles Term as an event, and throws if no clause of `on/1` matches, or if the handler fails or throws. Positions are
% `1-1`, `2-1` and so on.
event(Term) :-
    event_trigger(test, Term, Trigger),
    trigger(Trigger).

event_trigger(From, Term, event(Index-1, From, Term)) :-
    host(test_agenda(index), Index).

% arrival(+What, -Trigger): for what has been pending. Fails if the agent ignores it.
arrival(What, Trigger) :-
    (   ( What = broadcast(Term), From = test ; What = event(Term), From = schedule ) ->
        (   is_of_workflow(Term) -> \+ drops_result(Term), Trigger = event(0-0, From, Term)
        ;   \+ \+ used_head(event(_, From, Term)), event_trigger(From, Term, Trigger)
        )
    ;   ( What = activity(Key, Result), ( is_of_workflow(Key) ; Result = error(_) ) -> true ; \+ \+ used_head(What) ),
        Trigger = What
    ).

arrive(What) :-
    ( arrival(What, Trigger) -> \+ \+ trigger(Trigger) ; true ).

%% start is det.
%
% Runs `on(start)`, if the program has such a clause, and throws if the handler fails.
start :-
    (   \+ used_head(start) -> true
    ;   trigger(start)
    ).

%% deliver is det.
%
% Handles the events that have been broadcast in this test, in their order, and then those that their handlers broadcast.
% Each is delivered once, with `test` as its From. Skips events that match no clause. Throws if a handler fails, or if
% events are still left after 1,000 deliveries.
deliver :-
    run_workflows,
    max_deliveries(Most),
    deliver_up_to(Most).

max_deliveries(1000).

deliver_up_to(Left) :-
    (   host(test_agenda(broadcast), broadcast(Term)) ->
        ( Left > 0 -> arrive(broadcast(Term)) ; throw(failed([endless(Term)])) ),
        Fewer is Left-1,
        deliver_up_to(Fewer)
    ;   true
    ).

%% deliver(-Term) is semidet.
%
% As `deliver/0` for only the next event, which is then unified with Term. Fails if there is none.
deliver(Term) :-
    run_workflows,
    host(test_agenda(broadcast), broadcast(Next)),
    arrive(broadcast(Next)),
    Term = Next.

%% elapse(+Seconds) is det.
%
% Advances the test clock, which starts at 2026-01-01T00:00:00Z: `elapse(30*86400)`. Due schedules and timers that match
% a clause are handled, each at its own `event_time/1`. So are the deadlines of workflows. The schedules that the
% program declares are set at the start of each test.
elapse(Expression) :-
    Seconds is Expression,
    run_workflows,
    host(test_agenda(after(Seconds)), Until),
    repeat,
    host(test_agenda(next(Until)), Due),
    (   Due == none -> !
    ;   arrive(Due), fail
    ).

%% pending(?What) is nondet.
%
% Enumerates the pending work that the test has caused: `event(Term)`, `timer(Term)` or `activity(Key, Work)`. Declared
% schedules are left out. The waits of the workflow Key are `activity(Key, Work)`, `signal(Key, Pattern)`,
% `until(Key, Goal)`, and `time(Key, SecondsLeft)` for `await_time/1` or a timeout.
pending(What) :-
    (   member(Form, [event(_), timer(_), activity(_, _), signal(_, _), until(_, _), time(_, _)]), \+ Form \= What -> true
    ;   domain_error(event_or_timer_or_activity, What, pending/1)
    ),
    run_workflows,
    ( planned(_, _, What) ; What = signal(Key, Pattern), awaits_signal(Key, Pattern) ).

% The host numbers the variables of each entry from 0.
planned(Number, What, Shown) :-
    host(test_agenda(pending), All),
    member(Entry, All),
    copy_term(Entry, entry(Number, Due, _, What)),
    shown(What, Due, Shown).

%% result(?Key, +Result) is det.
%
% Finishes the first pending activity that matches Key with `ok(Value)` or `error(Why)`, and runs its handler. The test
% fails if there is no such activity, or no clause for its error. The activities of a workflow have the workflow's key.
result(Key, Result) :-
    finish_activity(Key, _, Result, result/2).

%% result(?Key, ?Work, +Result) is det.
%
% As `result/2` for the first activity that also matches Work: `result(order(1), charge(_, Cents), error(declined))`.
result(Key, Work, Result) :-
    finish_activity(Key, Work, Result, result/3).

finish_activity(Key, Work, Result, Context) :-
    run_workflows,
    (   planned(Number, activity(Own, _), activity(Key, Work)) -> true
    ;   throw(failed([expected(synod_test:pending(activity(Key, Work)))]))
    ),
    must_be_result(Work, Result, Context),
    host(test_agenda(take(Number, 0)), _),
    ( arrival(activity(Own, Result), Trigger) -> trigger(Trigger) ; true ).

must_be_result(Work, Result, Context) :-
    (   \+ ( nonvar(Result), ( Result = ok(_) ; Result = error(_) ) ) -> domain_error(ok_or_error, Result, Context)
    ;   Work = http(_, _), Result = ok(Value), \+ ( Value = response(Status, _, _), integer(Status), Status // 100 =:= 2 ) ->
        domain_error(response_with_status_2xx, Value, Context)
    ;   true
    ).

%% trigger(+Trigger) is det.
%
% As `event/1`, for any trigger of `on/1`, such as `timer(Term)`.
trigger(Trigger) :-
    run_workflows,
    handle(Trigger, located, _),
    run_workflows.

% handle(+Trigger, +Failures, -Ending): Ending is `done` or `declined`. Failures is `located`, or `expected` to save the search
% for their place.
handle(Trigger, Failures, Ending) :-
    host(test_caller, Caller),
    (   Caller == [] -> handle_alone(Trigger, Failures, Ending)
    ;   host_do(test_caller([])),
        returning_to(Caller, synod_test:handle_alone(Trigger, Failures, Ending))
    ).

% Solves Goal once. Caller calls afterwards, however it ends.
returning_to(Caller, Goal) :-
    ( catch(Goal, Ball, true) -> Ending = true ; Ending = false ),
    host_do(test_return(Caller)),
    fresh_tables,
    ( var(Ball) -> Ending == true ; throw(Ball) ).

handle_alone(Trigger, Failures, Ending) :-
    host_do(test_check),
    fresh_tables,
    (   nonvar(Trigger), ( Trigger = event(_, _, Keyed) ; Trigger = activity(_, _), Keyed = Trigger ) ->
        host_do(test_keyed(of(Keyed))),
        ( catch(synod_test:run_trigger(Trigger, Failures, Ending), Ball, true) -> Result = true ; Result = false ),
        host_do(test_keyed([])),
        ( var(Ball) -> Result == true ; throw(Ball) )
    ;   run_trigger(Trigger, Failures, Ending)
    ).

run_trigger(Trigger, Failures, Ending) :-
    (   nonvar(Trigger), synod:is_workflow_trigger(Trigger) -> step_workflow(Trigger, Failures), Ending = done
    ;   run_handler(Trigger, Failures, Ending)
    ).

run_handler(Trigger, Failures, Ending) :-
    handler_goal(Trigger, Goal),
    preview(Goal),
    set_handled_trigger(Trigger),
    (   catch(synod:transaction(Goal), Ball, Why = [threw(Ball), handling(Trigger)]) -> true
    ;   Why = [no_handler(Trigger)]
    ),
    set_handled_trigger([]),
    fresh_tables,
    (   host(has_refused, true) -> Ending = declined
    ;   var(Why) -> Ending = done
    ;   ( Why = [threw(Error)|_] -> Result = threw(Error) ; Result = no ),
        locate(Failures, Result, Goal),
        throw(failed(Why))
    ).

locate(Failures, Result, Goal) :-
    ( Failures == located, host(locate, explain) -> explain(tested(Result, Goal)) ; true ).

% Written inside of a meta-call, Scryer would run this goal in `user`, whatever the module is.
handler_goal(Trigger, Module:on(Trigger)) :-
    handler_module(Module).

%% effect(?Effect) is nondet.
%
% Enumerates the side effects of the test and its handlers: `after(Seconds, Term)`, `every(Seconds, Term)`,
% `cancel(Term)`, `broadcast(Term)`, `publish(Topic, Term)`, `send(Agent, Term)`, `udp_send(Scope, Term)`,
% `datagram_send(To, bytes(String))`, `reply(Term)`, `refuse(Why)`, `subscribe(Topic)`,
% `subscribe(Topic, [from(anyone)])`, `unsubscribe(Topic)`,
% `watch(PI)`, `unwatch(PI)`, and schedule and activity calls. Whole seconds are integers.
effect(Effect) :-
    run_workflows,
    note_read(Effect),
    host(effects, Effects),
    member(Effect, Effects).

%% expect(:Goal) is det.
%
% Calls Goal and keeps its bindings. If Goal fails, the test fails and says what holds instead.
expect(Goal) :-
    run_workflows,
    (   call(Goal) -> true
    ;   throw(failed([expected(Goal)]))
    ).

% Each engine's part makes an export with `writes` call as_client/1 while this holds. Inside of a handler or a transaction,
% the export is an ordinary predicate.
is_client :-
    host(in_test_body, true).

% A client is told of a refusal even if the export has caught the exception.
as_client(Goal) :-
    as_client(Goal, Goal).

% Call is how the test has written Goal.
as_client(Call, Goal) :-
    run_workflows,
    client_transaction(Call, Goal),
    run_workflows.

client_transaction(Call, Goal) :-
    host(test_caller, Caller),
    ( host(test_call, true) -> catch(synod:tell_host(test_call(Call)), error(_, _), true) ; true ),
    returning_to(Caller, synod_test:unrefused_transaction(Goal)).

unrefused_transaction(Goal) :-
    fresh_tables,
    (   synod:transaction(Goal) -> host_do(test_unrefused), fresh_tables
    ;   host_do(test_unrefused), fail
    ).

% names(-Names): those of all tests, as strings.
names(Names) :-
    findall(Text, ( case(Name, _, _), ball_chars(Name, Text) ), Names).

% tested(+N, -Why): runs the Nth test. Why is empty if it has passed.
tested(N, Why) :-
    begin_case(N, Goal),
    run_case(Goal, Why).

begin_case(N, Goal) :-
    findall(Goal, case(_, Goal, _), Goals),
    nth1(N, Goals, Goal),
    set_value(synod_test_case, N),
    set_value(synod_test_searches, 0-none).

run_case(Goal, Why) :-
    catch(synod:transaction(synod_test:attempt(Goal)), Ball, true),
    (   nonvar(Ball), Ball = tested(Why0) -> Why = Why0
    ;   ball_chars(Ball, Why)
    ).

% What is thrown rolls the transaction back.
attempt(Goal) :-
    host_do(test),
    follow_workflows,
    begin_test,
    (   catch(checked(Goal), Ball, true) ->
        (   var(Ball) -> Why = []
        ;   failure_text(Ball, Why)
        )
    ;   Why = "a goal of the test failed"
    ),
    throw(tested(Why)).

checked(Goal) :-
    call(user:Goal),
    run_workflows,
    host_do(test_check).

failure_text(Ball, Why) :-
    why(Ball, Why0),
    with_place(Ball, Why0, Why1),
    with_hint(Ball, Why1, Why).

why(Ball, Why) :-
    (   Ball = failed([expected(Goal0)]) ->
        ( Goal0 = _:Goal1 -> true ; Goal1 = Goal0 ),
        as_written(Goal1, Goal),
        said("expected ", Goal, "", Why)
    ;   Ball = failed([undeclared(PI)]) -> said("", PI, " is used in given/1, but is neither replicated nor dynamic", Why)
    ;   Ball = failed([endless(Term)]) ->
        max_deliveries(Most),
        said("the handlers still broadcast after ", Most, " events, next ", Why0),
        said(Why0, Term, ": end the loop, or take single steps with deliver/1", Why)
    ;   Ball = failed([said(Text)]) -> Why = Text
    ;   Ball = failed([no_handler(event(_, _, Term))]) ->
        said("no handler matches the event ", Term, ", or the handler failed", Why)
    ;   Ball = failed([no_handler(Trigger)]) -> said("on(", Trigger, ") failed", Why)
    ;   Ball = failed([threw(Error), handling(event(_, _, Term))]) ->
        said("the handler of ", Term, " threw ", Why0),
        said(Why0, Error, "", Why)
    ;   Ball = failed([threw(Error), handling(Trigger)]) -> sentence(["on(", q(Trigger), ") threw ", q(Error)], Why)
    ;   Ball = failed([Reason|More]), nonvar(Reason), ( workflow_words(Reason, Words) ; search_words(Reason, More, Words) ) ->
        sentence(Words, Why)
    ;   said("the test threw ", Ball, "", Why)
    ).

with_place(Ball, Why0, Why) :-
    (   member(Ball, [failed([no_handler(_)]), failed([threw(_)|_]), failed([parked(_, _, _)])]), host(place, at(Place)) ->
        joined([Why0, " at ", Place], Why)
    ;   Why = Why0
    ).

with_hint(Ball, Why0, Why) :-
    ( Ball = failed([threw(Error)|_]) ; Ball = Error ),
    nonvar(Error),
    Error = error(existence_error(agent, Agent), _),
    !,
    joined([Why0, "; no other agent runs in a test: import the predicate by use_module(remote("], Before),
    said(Before, Agent, "), [Name/Arity]), and write a clause that stands in for it into the _test.pl file", Why).
with_hint(_, Why, Why).

said(Before, Term, After, Text) :-
    sentence([Before, q(Term), After], Text).

% Words are texts, q(Term) to be quoted, and a(Atom) for its bare name.
sentence(Words, Text) :-
    findall(Part, ( member(Word, Words), word_text(Word, Part) ), Parts),
    joined(Parts, Text).

word_text(Word, Text) :-
    (   Word = q(Term) -> ball_chars(Term, Text)
    ;   Word = a(Atom) -> atom_text(Atom, Text)
    ;   Text = Word
    ).
