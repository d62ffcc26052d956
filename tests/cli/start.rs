//! Tests of the first steps: `synod new`, `synod example` and `synod test`.

use crate::world::{Process, RunOutput, World, kill, wait_for};
use rustix::process::Signal;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Stdio};

/// Runs a command in the folder of the test's files.
fn here(world: &World, args: &[&str]) -> RunOutput {
    world.command(args).current_dir(world.path()).output().unwrap().into()
}

#[test]
fn a_new_program_passes_its_test_and_is_never_overwritten() {
    let world = World::on_loopback();
    let made = here(&world, &["new", "chat"]);
    assert!(made.code == 0 && made.stdout.contains("synod run chat.pl"), "{made:?}");
    let tested = here(&world, &["test", "chat.pl"]);
    assert!(tested.code == 0 && tested.stdout.contains("\n1 passed, 0 failed, in "), "{tested:?}");
    let program = world.path().join("chat.pl");
    std::fs::write(&program, "mine.").unwrap();
    let again = here(&world, &["new", "chat"]);
    assert!(again.code == 2 && again.stderr.contains("chat.pl already exists"), "{again:?}");
    assert_eq!(std::fs::read_to_string(program).unwrap(), "mine.");
    let refused = here(&world, &["new", "../Chat"]);
    assert!(refused.code == 2 && refused.stderr.contains("lower-case letters"), "{refused:?}");
}

#[test]
fn a_toplevel_needs_neither_a_node_nor_a_program() {
    let world = World::on_loopback();
    world.program("family.pl", "parent(ann, bob).\nparent(bob, cid).\n");
    let mut command = world.command(["repl"]);
    let typed = "[family].\n[user].\ngrand(X, Z) :- parent(X, Y), parent(Y, Z).\nend_of_file.\n\
                 grand(ann, X).\n[nothing].\nparent(dora, X).\nhalt.\nX = after.\n";
    let input = world.program("typed", typed);
    command.current_dir(world.path()).stdin(std::fs::File::open(input).unwrap());
    let ran: RunOutput = command.output().unwrap().into();
    assert_eq!(ran.stdout, "true.\ntrue.\nX = cid.\nfalse.\n", "{ran:?}");
    assert!(ran.code == 2 && ran.stderr.contains("nothing: "), "{ran:?}");
    // The node has ended with it.
    assert_eq!(world.run(["status"]).code, 2);
}

#[test]
fn a_toplevel_shows_once_what_a_file_prints_when_it_is_loaded() {
    let world = World::on_loopback();
    world.program("first.pl", ":- initialization((write(hello), nl)).\n");
    world.program("second.pl", ":- write(again), nl.\n");
    let input = world.program("typed", "X = 1.\n[second].\n");
    let mut command = world.command(["repl", "first.pl"]);
    command.current_dir(world.path()).stdin(std::fs::File::open(input).unwrap());
    let ran: RunOutput = command.output().unwrap().into();
    assert_eq!(ran.stdout, "hello\nX = 1.\nagain\ntrue.\n", "{ran:?}");
}

#[test]
fn at_a_toplevel_of_its_own_what_goals_change_lasts() {
    let world = World::on_loopback();
    let program =
        ":- dynamic(seen/1).\nseen(a).\nonce_seen(X) :- seen(X).\nb --> \\+ \"a\", [_].\n";
    world.program("old.pl", program);
    // The second answer of a goal that waits is not asked for.
    let typed = "assertz(seen(b)).\nseen(X).\nretract(seen(a)).\nseen(X).\nassertz(new(1)).\nnew(X).\n\
                 listing(seen/1).\nlisting(once_seen/1).\nphrase(b, \"b\").\nphrase(b, \"a\").\n\
                 use_module(library(clpfd)).\nX #= 3 + 4.\n[more].\nnew(X).\nis_list([x,y]).\nX #= 1 + 1.\n\
                 listing(more/1).\ndynamic late/1.\nlate(_).\nX = `a`.\n";
    // This one is written for SWI-Prolog: it knows text from lists.
    world.program("more.pl", ":- use_module(library(swi)).\nmore(X) :- is_list(X), writeln(X).\n");
    let input = world.program("typed", typed);
    let mut command = world.command(["repl", "old.pl"]);
    command.current_dir(world.path()).stdin(std::fs::File::open(input).unwrap());
    let ran: RunOutput = command.output().unwrap().into();
    let answers = "true.\nX = a.\ntrue.\nX = b.\ntrue.\nX = 1.\n:- dynamic(seen/1).\nseen(b).\n\ntrue.\n\
                   once_seen(A) :-\n   seen(A).\n\ntrue.\ntrue.\nfalse.\ntrue.\nX = 7.\ntrue.\nX = 1.\ntrue.\n\
                   X = 2.\nmore(X) :-\n    is_list(X),\n    writeln(X).\n\ntrue.\ntrue.\nfalse.\nX = [97].\n";
    assert_eq!((&*ran.stdout, ran.stderr.lines().count(), ran.code), (answers, 0, 1), "{ran:?}");
}

#[test]
fn toplevels_share_a_node_that_ends_with_the_last() {
    let world = World::on_loopback();
    let start = || {
        let mut command = world.command(["repl"]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
    };
    let ask = |toplevel: &mut Child, goal: &str| {
        let stdin = toplevel.stdin.as_mut().unwrap();
        stdin.write_all(format!("{goal}\n").as_bytes()).unwrap();
        let mut answer = String::new();
        BufReader::new(toplevel.stdout.as_mut().unwrap()).read_line(&mut answer).unwrap();
        answer
    };
    let mut toplevels = [start(), start()];
    for toplevel in &mut toplevels {
        assert_eq!(ask(toplevel, "X = here."), "X = here.\n");
    }
    let [mut first, mut last] = toplevels;
    kill(first.id(), Signal::HUP);
    assert!(first.wait().unwrap().success());
    assert_eq!(ask(&mut last, "X = there."), "X = there.\n");
    assert_eq!(ask(&mut last, "halt."), "");
    assert!(last.wait().unwrap().success());
    assert_eq!(world.run(["status"]).code, 2);
}

#[test]
fn an_event_that_no_agent_handles_is_said_to_be_so() {
    let world = World::on_loopback();
    let program = ":- use_module(library(synod)).\n:- replicated(seen/1).\non(event(_, _, open(X))) :- assertz(seen(X)).\n";
    let node = world.up_with("door", program);
    let said = |term: &str| world.run(["broadcast", term]).stderr;
    assert_eq!(said("open(a)"), "");
    assert_eq!(
        said("opn(a)"),
        "synod: no agent of this node handles opn/1; did you mean open/1?\n"
    );
    let events = world.program("events", "open(b)\n\nopen(c)\n");
    let mut command = world.command(["broadcast", "-"]);
    let ran: RunOutput =
        command.stdin(std::fs::File::open(events).unwrap()).output().unwrap().into();
    assert!(ran.stdout.starts_with("2 events committed, up to index "), "{ran:?}");
    node.wait_query("door", "seen(c)");
    let unknown = world.run(["query", "sen(X)"]);
    assert!(unknown.stderr.contains("predicate sen/1; did you mean seen/1?\n"), "{unknown:?}");
    assert_eq!(world.run_ok(["facts", "seen/1"]), "seen(a).\nseen(b).\nseen(c).\n");
    assert!(world.run(["facts", "sen(X)"]).stderr.contains("did you mean seen/1?"));
    assert_eq!(
        world.run_ok(["log", "show", "--all", "--since", "2h ago", "-n", "2"]).lines().count(),
        2
    );
    // Text from a shell stays text.
    let name = "O'Hara\"), retractall(seen(_)), (\"";
    world.run_ok(["broadcast", "open(Who)", "--arg", &format!("Who={name}")]);
    let asked = ["query", "seen(Who)", "--arg", &format!("Who={name}")];
    wait_for("the event", || world.run(asked).stdout == "true.\n");
    let wrong = world.run(["query", "seen(X)", "--arg", "Who=x"]);
    assert!(wrong.stderr.contains("there is no variable Who"), "{wrong:?}");
    // A program that takes any event says nothing of those that it skips.
    node.run_agent(
        &world.program("any.pl", "on(event(_, _, X)) :- X = y.\n"),
        "any",
        serde_json::json!({}),
    );
    assert_eq!(said("opn(a)"), "");
}

#[test]
fn the_examples_are_in_the_program() {
    let world = World::on_loopback();
    let listed = here(&world, &["example"]).stdout;
    let names: Vec<_> =
        listed.lines().skip(1).filter_map(|line| line.split_whitespace().next()).collect();
    for name in &names {
        let written = here(&world, &["example", name]);
        assert_eq!(written.code, 0, "{written:?}");
        let first = world.path().join(written.stdout.lines().next().unwrap());
        assert!(std::fs::read_to_string(first).unwrap().starts_with("/** "), "{name}");
    }
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/examples");
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        // The cluster needs containers, alerts are no program, and the others are pages.
        let is_other = matches!(&*name, "browser" | "cluster" | "gateway" | "monitoring");
        let is_written = world.path().join(path.file_name().unwrap()).exists();
        assert!(names.contains(&&*name) || is_written || is_other, "{name} is missing in {listed}");
    }
    assert!(rustix::fs::access(world.path().join("run"), rustix::fs::Access::EXEC_OK).is_ok());
    let unknown = here(&world, &["example", "nothing"]);
    assert!(unknown.code == 2 && unknown.stderr.contains("there is: hello, "), "{unknown:?}");
}

#[test]
fn each_test_of_a_program_begins_without_facts_and_says_why_it_fails() {
    let world = World::on_loopback();
    let program = "
:- use_module(library(synod)).
:- replicated(stock/2).
on(start) :- watch(stock/2), every(60, clear).
on(event(_, _, add(What, N))) :- N > 0, assertz(stock(What, N)), after(0.5, clear), send(carl, What),
    broadcast(added(What)).
on(event(_, _, half(Then))) :- assertz(stock(c, 1)), send(carl, c), call(Then).
on(event(_, _, try)) :- after(1, clear), ( transaction((broadcast(z), fail)) ; true ).
on(timer(clear)) :- retractall(stock(_, _)).
test(own) :- expect(\\+ stock(_, _)), given(stock(a, 1)).
";
    world.program("shop.pl", program);
    let none = world.program("none.pl", "p.");
    let tests = "
test(adds) :- expect(\\+ stock(_, _)), event(add(b, 2)), expect(stock(b, N)), expect(N =:= 2).
test(effects) :-
    trigger(start), event(add(b, 2)), findall(E, effect(E), Es),
    expect(Es = [watch(stock/2), every(60, clear), after(0.5, clear), send(carl, b), broadcast(added(b))]),
    expect(number_string(20, \"20\")).
test(clears) :- given([stock(a, 1), stock(b, 1)]), trigger(timer(clear)), expect(\\+ stock(_, _)).
test(undone) :-
    catch((event(half(fail)), fail), failed(_), true), catch((event(half(throw(no))), fail), failed(_), true),
    event(try), expect(\\+ stock(_, _)), findall(E, effect(E), Es), expect(Es = [after(1, clear)]).
test(wrong) :- given(stock(a, 1)), expect(stock(a, 2)).
test(refused) :- event(add(b, 0)).
test(thrown) :- event(add(b, x)).
test(failed) :- fail.
test(misspelt) :- given(stok(a, 1)), expect(\\+ stock(_, _)).
test(plunit, [throws(x)]) :- throw(x).
";
    world.program("shop_test.pl", tests);
    let ran = here(&world, &["test", "shop.pl"]);
    let wanted = [
        "ok      own",
        "ok      adds",
        "ok      effects",
        "ok      clears",
        "ok      undone",
        "FAILED  wrong: expected stock(a,2), but what holds is stock(a,1)",
        "FAILED  refused: no handler matches the event add(b,0), or the handler failed",
        "FAILED  thrown: the handler of add(b,x) threw an error: x is not a number",
        "FAILED  failed: fail fails",
        "FAILED  misspelt: stok/2 is used in given/1, but is neither replicated nor dynamic",
        "FAILED  plunit: there is no plunit: write test(Name) :- Goal",
        "5 passed, 6 failed, in ",
    ];
    assert!(ran.stdout.contains("   = at 0>0 in on/1 (shop.pl:5)\n"), "{ran:?}");
    let is_of_report = |line: &&str| line.starts_with(' ') || line.contains(" | ");
    let lines: Vec<_> = ran.stdout.lines().filter(|it| !is_of_report(it)).collect();
    assert_eq!((ran.code, lines.len()), (1, wanted.len()), "{ran:?}");
    for (line, wanted) in lines.iter().zip(wanted) {
        assert!(line.starts_with(wanted), "{line}, not {wanted}");
    }
    // The file with the tests stands for the program.
    let one = here(&world, &["test", "shop_test.pl", "clear", "--json"]);
    assert_eq!(one.stdout, "{\"output\":\"\",\"passed\":true,\"test\":\"clears\",\"why\":\"\"}\n");
    let none = here(&world, &["test", &none]);
    assert!(none.code == 2 && none.stderr.contains("add `test(Name) :- Goal.` to"), "{none:?}");

    // Modules of the space are files beside the program, and other agents are clauses beside the tests.
    let program = ":- use_module(library(synod)).\n:- use_module(net(fees)).\n\
                   :- use_module(remote(desk), [lend/1, renew/1]).\n";
    world.program("loans.pl", program);
    let tests = "lend(7).\ntest(fee) :- fee(X), lend(X).\ntest(renews) :- renew(1).\n";
    world.program("loans_test.pl", tests);
    let missing = here(&world, &["test", "loans.pl"]);
    assert!(missing.stderr.contains("loads fees.pl from the program's folder"), "{missing:?}");
    let fees = ":- module(fees, [fee/1]).\n:- use_module(net(rates)).\nfee(X) :- rate(X).\n";
    world.program("fees.pl", fees);
    world.program("rates.pl", ":- module(rates, [rate/1]).\nrate(7).\n");
    let ran = here(&world, &["test", "loans.pl"]);
    assert!(ran.stdout.starts_with("ok      fee\nFAILED  renews: "), "{ran:?}");
    assert!(ran.stdout.contains("write a clause that stands in for it"), "{ran:?}");

    let program = ":- use_module(library(synod)).\n\
                   test(sends) :- udp_send('239.0.0.2:20005', hi), effect(udp_send(_, hi)).\n\
                   test(sum, X == 3) :- X is 1+1.\n";
    let ran = here(&world, &["test", &world.program("own.pl", program)]);
    assert!(ran.stdout.starts_with("ok      sends\nFAILED  sum: there is no plunit"), "{ran:?}");
}

#[test]
fn a_test_that_ends_its_engine_is_named_and_the_others_run() {
    let world = World::on_loopback();
    let program = r"
:- use_module(library(synod)).
:- replicated(order/1).
:- table has_order/0.
has_order :- order(_).
on(event(At, _, buy)) :- assertz(order(At)).
test(ends) :- halt(1).
test(positions) :- event(buy), event(buy), expect(findall(At, order(At), [1-1, 2-1])).
test(tables) :- expect(\+ has_order), given(order(1)), expect(has_order).
";
    world.program("shop.pl", program);
    let ran = here(&world, &["test", "shop.pl"]);
    assert!(ran.code == 1 && ran.stdout.starts_with("FAILED  ends: "), "{ran:?}");
    assert!(ran.stdout.contains("\nok      positions\nok      tables\n"), "{ran:?}");
}

#[test]
fn an_export_that_writes_is_a_transaction_in_a_test_too() {
    let world = World::on_loopback();
    let program = r"
:- use_module(library(synod)).
:- replicated(seat/2).
:- invariant(twice(S), (seat(S, A), seat(S, B), A \== B)).
:- exported([book/2, deny/0], [writes]).
book(Seat, Who) :- assertz(seat(Seat, Who)).
deny :- book(9, eve), refuse(no).
test(unchecked) :- book(1, ann), expect(book(1, bob)).
test(caught) :- book(1, ann), catch((book(1, bob), fail), error(invariant_violated(_), _), true), expect(\+ seat(1, bob)).
test(undone) :- catch(deny, refused(no), true), expect(\+ seat(_, _)).
test(named) :- expect((book(1, ann), fail)).
";
    world.program("seats.pl", program);
    let has_swi = crate::support::has_swi("an_export_that_writes");
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi) {
        let ran = here(&world, &["test", "seats.pl", "--engine", engine]);
        let failed = "FAILED  unchecked: the test threw an error: the invariant twice(1) is broken";
        assert!(ran.stdout.starts_with(failed), "{engine}: {ran:?}");
        let rest = "\nok      caught\nok      undone\nFAILED  named: expected book(1,ann),fail\n";
        assert!(ran.stdout.contains(rest), "{engine}: {ran:?}");
    }
    let ran = here(&world, &["test", "seats.pl", "other"]);
    assert!(ran.code == 2 && ran.stderr.contains("none of the 4 tests"), "{ran:?}");
}

#[test]
fn only_given_facts_may_break_an_invariant_in_a_test() {
    let world = World::on_loopback();
    let program = r"
:- use_module(library(synod)).
:- replicated(seat/2).
:- invariant(twice(S), (seat(S, A), seat(S, B), A \== B)).
:- exported([book/2], [writes]).
book(Seat, Who) :- assertz(seat(Seat, Who)).
on(event(_, _, free(Seat))) :- retractall(seat(Seat, _)).
crowd(Seat) :- book(Seat, ann), book(Seat, bob).
test(helper) :- crowd(1).
test(closure) :- maplist(book(2), [ann, bob]).
test(before_an_event) :- crowd(3), event(free(3)).
test(before_given) :- crowd(4), given(seat(9, eve)).
test(given) :- given([seat(5, ann), seat(5, bob)]), maplist(book(6), [ann]), event(free(7)).
";
    world.program("seats.pl", program);
    let has_swi = crate::support::has_swi("only_given_facts");
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi) {
        let ran = here(&world, &["test", "seats.pl", "--engine", engine]);
        for (seat, name) in (1..).zip(["helper", "closure", "before_an_event", "before_given"]) {
            let line = format!(
                "FAILED  {name}: the test threw an error: the invariant twice({seat}) is broken"
            );
            assert!(ran.stdout.contains(&line), "{engine}: {ran:?}");
        }
        assert!(ran.stdout.contains("\nok      given\n"), "{engine}: {ran:?}");
    }
}

#[test]
fn what_tests_import_does_not_change_the_program() {
    let world = World::on_loopback();
    let program = "least(X) :- sort([3, 4.5], [X|_]).\nhalf(X) :- X is 4/2.\n";
    let tests = "test(same) :- least(X), half(Y), last([Y], Z), expect(X-Z == 4.5-2.0).\n";
    world.program("prices.pl", program);
    for import in ["", ":- use_module(library(swi)).\n"] {
        world.program("prices_test.pl", &format!("{import}{tests}"));
        let ran = here(&world, &["test", "prices.pl"]);
        assert!(ran.stdout.starts_with("ok      same\n"), "{import}{ran:?}");
    }
    world.program("prices.pl", &format!(":- use_module(library(swi)).\n{program}"));
    let ran = here(&world, &["test", "prices.pl"]);
    assert!(ran.stdout.starts_with("FAILED  same: expected 3-2==4.5-2.0"), "{ran:?}");
}

#[test]
fn interrupted_tests_take_their_node_with_them() {
    let world = World::on_loopback();
    let program =
        world.program("slow.pl", "test(first) :- true.\ntest(endless) :- repeat, fail.\n");
    let temporary = world.path().join("t");
    std::fs::create_dir(&temporary).unwrap();
    let mut command = world.command(["test", &program]);
    command.env("TMPDIR", &temporary);
    let mut tests = Process::start(command, false);
    assert_eq!(tests.line(), "ok      first");
    tests.signal(Signal::INT);
    assert_eq!(tests.wait(), 2);
    assert_eq!(std::fs::read_dir(&temporary).unwrap().count(), 0);
}

#[test]
fn another_name_for_an_existing_node_is_not_ignored_in_silence() {
    let world = World::new();
    for (name, is_told) in [("one", false), ("one", false), ("two", true)] {
        let up = world.run(["up", "--detach", "--node", name]);
        world.run_ok(["down"]);
        assert_eq!(up.stderr.contains("this node stays one"), is_told, "{up:?}");
    }
}
