//! Tests of what `synod test` lets a test do as the node would: start, broadcasts, and transactions of exports.

use crate::support::has_swi;
use crate::world::World;

const PROGRAM: &str = r"
:- use_module(library(synod)).
:- replicated([seat/2, heard/1]).
:- invariant(twice(S), (seat(S, A), seat(S, B), A \== B)).
:- exported([book/2, swap/2, any/1, both/1], [writes]).
book(Seat, Who) :- assertz(seat(Seat, Who)), broadcast(note(Who)).
swap(Seat, Who) :- seat(Seat, Old), book(Seat, Who), retract(seat(Seat, Old)).
any(1).
any(2).
both(All) :- findall(X, any(X), All).
spoil(How) :- book(9, eve), end(How).
end(refuse) :- refuse(no).
end(hide) :- catch(refuse(no), _, true).
end(throw) :- throw(oops).
end(break) :- book(9, mallory).
:- exported(spoil(+how:atom), [writes]).
on(start) :- after(5, tick), broadcast(note(started)).
on(event(_, _, fan)) :- broadcast(relay(c)), broadcast(other), broadcast(note(a)), broadcast(note(b)).
on(event(_, _, relay(X))) :- broadcast(note(X)).
on(event(_, _, note(X))) :- X \== bad, assertz(heard(X)).
on(event(_, _, loop)) :- broadcast(loop).
";

const TESTS: &str = r"
way(1, How) :- spoil(How).
way(2, How) :- call(spoil, How).
way(3, How) :- Goal =.. [spoil, How], Goal.
way(4, How) :- maplist(spoil, [How]).
way(5, How) :- forall(true, user:spoil(How)).
ends(fail, failed).
ends(refuse, refused(no)).
ends(hide, refused(no)).
ends(throw, oops).
ends(break, error(invariant_violated(twice(9)), _)).
undone(Way, How, End) :-
    catch(( way(Way, How) -> Got = kept ; Got = failed ), Got, true), Got = End, \+ seat(_, _), \+ effect(_).
test(rolled_back) :- forall(( between(1, 5, Way), ends(How, End) ), expect(undone(Way, How, End))).
test(after_a_refusal) :- catch(spoil(refuse), _, true), book(1, ann), event(note(x)), expect((seat(1, ann), heard(x))).
test(nested) :- book(1, ann), swap(1, bob), expect(both([1, 2])), expect(findall(X, call(any, X), [1])).
test(starts) :- start, expect(pending(timer(tick))), expect(\+ heard(_)), deliver, expect(heard(started)).
test(in_order) :- event(fan), deliver, deliver, book(1, d), deliver, expect(findall(X, heard(X), [a, b, c, d])).
test(steps) :- event(relay(a)), expect(deliver(note(a))), expect(heard(a)), expect(\+ deliver(_)).
test(handler_fails) :- event(relay(bad)), deliver.
test(endless) :- event(loop), deliver.
";

pub(super) fn engines(test: &str) -> impl Iterator<Item = &'static str> {
    ["scryer", "swi"].into_iter().take(1 + usize::from(has_swi(test)))
}

#[test]
fn a_test_starts_the_program_delivers_its_events_and_calls_exports_as_a_client() {
    let world = World::on_loopback();
    let program = world.program("seats.pl", PROGRAM);
    world.program("seats_test.pl", TESTS);
    for engine in engines("a_test_starts_the_program") {
        let ran = world.run(["test", &program, "--engine", engine]);
        for text in [
            "FAILED  handler_fails: no handler matches the event note(bad), or the handler failed",
            "FAILED  endless: the handlers still broadcast after 1000 events, next loop",
            "\n6 passed, 2 failed",
        ] {
            assert!(ran.stdout.contains(text), "{engine}: {}{}", ran.stdout, ran.stderr);
        }
    }
}

#[test]
fn a_module_and_its_tests_keep_their_own_start_and_deliver() {
    let world = World::on_loopback();
    let program = r"
:- module(post, [deliver/1, start/0]).
:- use_module(library(synod)).
:- replicated(sent/1).
:- exported(deliver/1, [writes]).
deliver(X) :- assertz(sent(X)), X \== bad.
start :- \+ sent(_).
on(start) :- assertz(sent(hello)).
";
    let tests = r"
:- use_module(library(synod_test)).
deliver :- \+ deliver(bad).
test(own) :- deliver, expect(start), expect(start), synod_test:start, expect(\+ start).
";
    world.program("post_test.pl", tests);
    for engine in engines("a_module_and_its_tests") {
        world.run_ok(["test", &world.program("post.pl", program), "--engine", engine]);
    }
}

#[test]
fn only_a_call_has_a_caller_and_its_secret_input_is_not_stored() {
    let world = World::on_loopback();
    let program = world.program(
        "shop.pl",
        r#":- use_module(library(synod)).
        :- replicated(saw/2).
        :- exported([order/0, enter(+key:secret(string))], [writes]).
        :- workflow(ship/0).
        look(Via) :- ( caller(Who) -> true ; Who = nobody ), assertz(saw(Via, Who)).
        order :- look(call), broadcast(ordered), start_workflow(1, ship).
        enter(Key) :- broadcast(entered(Key)).
        on(event(_, _, ordered)) :- look(handler).
        ship :- look(workflow).
        sees(Who) :- expect((saw(call, Who), saw(handler, nobody), saw(workflow, nobody))).
        test(user) :- called_by(user(ada)), order, deliver, sees(user(ada)), expect(caller(user(ada))).
        test(local) :- order, deliver, sees(local).
        test(explored) :- explore([[called_by(user(ada)), order]], [finally(sees(user(ada)))]).
        test(claim) :- called_by(user(ada), [role=guest]), expect(caller_claim(role, "guest")).
        test(secret) :- catch((enter("hushhush"), fail), error(permission_error(store, secret_input, _), _), true)."#,
    );
    for engine in engines("only_a_call_has_a_caller") {
        assert!(world.run_ok(["test", &program, "--engine", engine]).contains("5 passed"));
    }
}

#[test]
fn a_handler_that_a_partition_would_run_has_no_timers() {
    let world = World::on_loopback();
    let program = world.program(
        "meters.pl",
        r":- use_module(library(synod)).
        :- agent(partitions(2)).
        partition_key(keyed(K), K).
        partition_key(activity(job(K), _), K).
        on(start) :- after(1, tick).
        on(event(_, _, _)) :- after(1, tick).
        on(activity(_, _)) :- subscribe(news).
        test(event) :- event(keyed(1)).
        test(result) :- trigger(activity(job(1), ok(1))).
        test(main) :- catch(event(keyed(1)), _, true), start, event(other), trigger(activity(other, ok(1))).",
    );
    for engine in engines("a_handler_that_a_partition_would_run") {
        let ran = world.run(["test", &program, "--engine", engine]);
        for text in
            ["a partition has no timers", "a partition has no watches", "1 passed, 2 failed"]
        {
            assert!(ran.stdout.contains(text), "{engine}: {ran:?}");
        }
    }
}
