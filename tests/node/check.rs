//! Tests of `synod check`.

use crate::support::has_swi;
use crate::world::{RunOutput, World, json_lines};

const SYNOD: &str = ":- use_module(library(synod)).\n";

fn engines(test: &str) -> impl Iterator<Item = &'static str> {
    ["scryer"].into_iter().chain(has_swi(test).then_some("swi"))
}

/// Checks the first file. Each `§` marks the place of a problem, and `wanted` has a part of each message.
fn check(engine: &str, files: &[(&str, &str)], wanted: &[&str]) -> RunOutput {
    let (world, mut places) = (World::on_loopback(), Vec::new());
    std::fs::create_dir(world.path().join("lib")).unwrap();
    for (name, text) in files {
        world.program(name, &text.replace('§', ""));
        for (line, n) in text.lines().zip(1..) {
            let column = line.chars().position(|c| c == '§');
            places.extend(column.map(|it| format!("\"{name}\":{n}:{}", it + 1)));
        }
    }
    let mut command = world.command(["check", files[0].0, "--json", "--engine", engine]);
    let ran: RunOutput = command.current_dir(world.path()).output().unwrap().into();
    let problems = json_lines(&ran.stdout);
    let found = problems.iter().map(|it| format!("{}:{}:{}", it["file"], it["line"], it["column"]));
    assert_eq!(found.collect::<Vec<_>>(), places, "{engine}: {ran:?}");
    assert_eq!(
        (ran.code, problems.len()),
        (i32::from(!wanted.is_empty()), wanted.len()),
        "{ran:?}"
    );
    for (problem, wanted) in problems.iter().zip(wanted) {
        assert!(problem["text"].as_str().unwrap().contains(wanted), "{engine}: {problem}");
    }
    ran
}

#[test]
fn both_engines_name_the_same_places_in_all_files() {
    let main = format!(
        "{SYNOD}:- use_module('lib/rules').
:- replicated(item(id:integer)).
:- exported([p/1,
    §gone/0]).
:- include(more).
p(L) :- rule(L),
    §nope(L),
    maplist(call, [], _), write(Meant),  % synod:ignore
    §start_activity(mail,
        §rul(L), []).
q :- write('é'), §nope(1).
"
    );
    let rules = ":- module(rules, [rule/1]).\r\nrule(_) :-\r\n\twrite(§Usr).\r\n";
    let more = "r :- item(§one),\n  assertz(§item(1, 2)).\n";
    let wanted = [
        "no clauses",
        "nope/1",
        "the result",
        "rul/1",
        "nope/1",
        "singleton variable Usr",
        "column id",
        "item/1?",
    ];
    for engine in engines("both_engines_name_the_same_places_in_all_files") {
        check(engine, &[("a.pl", &main), ("lib/rules.pl", rules), ("more.pl", more)], &wanted);
    }
}

#[test]
fn imports_and_scripts_need_no_node() {
    let absent = format!(
        "{SYNOD}:- use_module(net(prices), [price/2]).\n:- use_module(net(tax@2)).\n:- use_module(remote(bank)).
p :- price(_, _), rate(_), balance(_).\n:- initialization(bank::open).\n"
    );
    let beside = format!(
        "{SYNOD}:- use_module(net(tax)).\n:- use_module(remote(bank)).
p :- rate(_), balance(_), §balanse(_).\n:- initialization(halt).\n"
    );
    let bank = format!("{SYNOD}:- exported(balance/1).\nbalance(1).\n");
    let tax = ":- module(tax, [rate/1]).\nrate(1).\n";
    for engine in engines("imports_and_scripts_need_no_node") {
        let ran = check(engine, &[("a.pl", &absent)], &[]);
        assert!(ran.stderr.contains("net(prices) or net(tax) or remote(bank)"), "{ran:?}");
        check(engine, &[("a.pl", &beside), ("bank.pl", &bank), ("tax.pl", tax)], &["balance/1?"]);
    }
}

#[test]
fn a_wrong_declaration_is_told_in_a_sentence() {
    for engine in engines("a_wrong_declaration_is_told_in_a_sentence") {
        for (text, wanted) in [
            (":- agent([one, §record(maybe)]).", "the option record(maybe) is not valid"),
            (":- replicated(§p).", "give the arity, as in p/0"),
            (":- exported([q//0,\n §logout], [writes]).", "as in logout/0"),
            (
                ":- replicated(p(id:integer)\n + §unique(di)).",
                "unique(di) is not valid: name one of the columns id",
            ),
            (":- exported(p(+a:atom,\n §+b:text)).", "is not valid: text is not a type"),
        ] {
            check(engine, &[("a.pl", &format!("{SYNOD}{text}\n"))], &[wanted]);
        }
    }
}

#[test]
fn tests_are_checked_with_their_program() {
    let tests = "test(a) :- given(p(1)), expect(§q(1)).\n";
    let program = format!("{SYNOD}:- replicated(p/1).\n");
    check("scryer", &[("a_test.pl", tests), ("a.pl", &program)], &["q/1"]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_examples_have_no_problems() {
    let world = World::on_loopback();
    let mut open = vec![std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("examples")];
    while let Some(path) = open.pop() {
        let name = path.to_str().unwrap();
        if path.is_dir() && !name.ends_with("node_modules") {
            open.extend(path.read_dir().unwrap().map(|it| it.unwrap().path()));
        } else if name.ends_with(".pl") && !name.ends_with("_test.pl") {
            // Browser tabs and the stock sender run on SWI-Prolog without saying so.
            let is_for_swi =
                ["/browser/", "/page/", "/sender.pl"].iter().any(|it| name.contains(it));
            let ran =
                world.run(["check", name, "--engine", if is_for_swi { "swi" } else { "scryer" }]);
            let lacks_engine = ran.code == 2 && !has_swi("the_examples_have_no_problems");
            assert!(ran.code == 0 || lacks_engine, "{ran:?}");
        }
    }
}
