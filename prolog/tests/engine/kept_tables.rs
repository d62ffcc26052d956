//! Tables that stay between goals must give the answers of a fresh evaluation.
//!
//! `SEEDS=N` sets the number of generated programs, and `SEED` the first one.

use super::evaluator::evaluated;
use super::node::{Node, Options, either, is_swi, term};
use super::oracle::{Random, seeds};
use synod_core::command::Op;
use synod_core::kb::Indicator;
use synod_prolog::frame::*;
use synod_term::Term;

crate::tests! {
    generated_programs_and_changes_have_the_answers_of_a_fresh_evaluation
    a_table_stays_until_a_write_touches_what_it_has_read
    handlers_see_the_writes_before_them_and_none_that_were_undone
    what_is_not_known_to_be_pure_is_not_shared
    a_changed_program_has_no_old_tables
    a_live_goal_has_read_each_key_of_a_kept_table
    the_past_and_a_new_base_have_their_own_tables
    tables_stay_within_the_budget
}

const HEAD: &str = "
:- use_module(library(synod)).
:- replicated([e/2+key(2), f/1, out/1]).
:- dynamic(own/1).
own(0).
";

const PATHS: &str = "
:- table path/2, reached/2.
path(X, Y) :- e(X, Y).
path(X, Y) :- path(X, Z), e(Z, Y).
reached(X, N) :- findall(Y, path(X, Y), Ys), length(Ys, N).
";

fn start(rules: &str, options: Options) -> Node {
    let mut node = Node::start(&format!("{HEAD}{rules}"), options);
    node.claim("e", 2, &[2]);
    node
}

/// Returns how many tables the engine has filled, how often it has used a kept one, and the bytes of those.
fn counters(node: &mut Node) -> [u64; 3] {
    let (answers, end) = node.query("synod_host:host(table(counters), tables(A, B, C))");
    let numbers = answers.iter().flat_map(|it| it.split(", ")).map(|it| it[4..].parse().unwrap());
    numbers.collect::<Vec<_>>().try_into().unwrap_or_else(|_| panic!("{end:?}"))
}

/// Returns the only answer of a goal, and how many tables it has filled.
fn solve(node: &mut Node, goal: &str) -> (String, u64) {
    let before = counters(node)[0];
    let (answers, end) = node.query(goal);
    assert_eq!(answers.len(), 1, "{goal}: {end:?} {}", node.stderr());
    (answers[0].clone(), counters(node)[0] - before)
}

/// Removes a fact as another client, if it is there.
fn retract(node: &mut Node, fact: &str) {
    let bytes = term(fact).encode().unwrap();
    let predicate = Indicator::of(&bytes).unwrap();
    let facts =
        node.state.kb().predicate(&predicate).into_iter().flat_map(|it| it.facts_after(None));
    let orders: Vec<_> =
        facts.filter(|(_, it)| it.bytes == bytes).map(|(order, _)| order).collect();
    if let Some(&order) = orders.first() {
        node.commit(node.state.index(), vec![], vec![Op::Retract { predicate, order }]);
    }
}

/// Returns rules in two layers, of which the upper may negate and count the lower. `@` stands at the start of each body.
fn rules(random: &mut Random) -> String {
    let mut text = String::new();
    for (n, name) in (0..6).flat_map(|n| [(n, 't'), (n, 'h')]) {
        if name == 't' {
            text += &format!(":- table t{n}/2.\n");
        }
        for _ in 0..2 {
            let [a, b] = [(); 2].map(|()| match (random.below(5), random.below(n / 3 * 3 + 3)) {
                (0 | 1, _) => "e".to_owned(),
                (2, other) if name == 't' => format!("h{other}"),
                (_, other) => format!("t{other}"),
            });
            let lower = random.below(3);
            let body = match random.below(9) {
                0 => format!("{a}(Y, X)"),
                1 | 2 => format!("{a}(X, Z), {b}(Z, Y)"),
                3 => format!("{a}(X, Y), \\+ f(Y)"),
                4 => format!("{a}(X, Z), ( f(Z) -> {b}(Z, Y) ; Y = Z )"),
                5 if n >= 3 => format!("{a}(X, Y), \\+ t{lower}(Y, X)"),
                6 if n >= 3 => format!("f(X), findall(Z, t{lower}(X, Z), L), length(L, Y)"),
                7 => "f(X), count_facts(e(X, _), N), Y is N mod 8".to_owned(),
                _ => "e(X, Y)".to_owned(),
            };
            text += &format!("{name}{n}(X, Y) :- @{body}.\n");
        }
    }
    text + "msorted(L0, L) :- findall(N-x, ( member(X-Y, L0), N is 10*X+Y ), Ns), keysort(Ns, L).\n"
}

fn fact(random: &mut Random) -> String {
    match random.below(4) {
        0 => format!("f({})", random.below(8)),
        _ => format!("e({}, {})", random.below(8), random.below(8)),
    }
}

/// Returns a goal that binds `list` to the sorted answers of a tabled call.
fn call(random: &mut Random, list: &str) -> String {
    let (table, n) = (random.below(6), random.below(8));
    let (x, y) = (format!("_X{list}"), format!("_Y{list}"));
    let given = match random.below(5) {
        0 => "true".to_owned(),
        1 => format!("{x} = {n}"),
        2 => format!("{y} = {n}"),
        _ => format!("{x} = {}", n % 3),
    };
    format!("findall({x}-{y}, ( {given}, t{table}({x}, {y}) ), _{list}), msorted(_{list}, {list})")
}

/// Returns the values of `A` and `B` in each answer.
fn lists(answers: &[Answer]) -> Vec<String> {
    let bindings = answers.iter().flat_map(|it| &it.bindings).filter(|it| it.name.len() == 1);
    bindings.map(|it| it.text.clone()).collect()
}

fn generated_programs_and_changes_have_the_answers_of_a_fresh_evaluation() {
    let mut reused = 0;
    for seed in seeds() {
        let mut random = Random::new(seed);
        let rules = rules(&mut random);
        let options = Options { evaluates: seed % 3 != 1, copy_after: 4, ..Options::side() };
        let mut kept = start(&format!("{}sync.\n", rules.replace('@', "")), options);
        // A dynamic predicate in each rule keeps all of these tables from being kept.
        let impure = rules.replace('@', "own(_), ") + "sync :- abolish_all_tables.\n";
        let mut fresh = start(&impure, Options::side());
        for _ in 0..10 {
            let fact = fact(&mut random);
            [&mut kept, &mut fresh].into_iter().for_each(|node| node.assert(&fact));
        }
        let mut history = Vec::new();
        for _ in 0..60 {
            let (a, b, fact) = (call(&mut random, "A"), call(&mut random, "B"), fact(&mut random));
            let stored = kept.facts("e", 2);
            let old = stored.get(random.below(14) as usize).unwrap_or(&fact).clone();
            let write = match random.below(2) {
                0 => format!("assertz({fact}), sync"),
                _ => format!("retractall({old}), sync"),
            };
            let change = |node: &mut Node| match write.starts_with("assertz") {
                true => node.assert(&fact),
                false => retract(node, &old),
            };
            let kind = random.below(12);
            let goal = match kind {
                0 => format!("{a}, {write}, {b}"),
                1 => format!("transaction(( {a}, {write}, {b} ))"),
                2 => format!("\\+ transaction(( {write}, {a}, fail )), {}", a.replace('A', "B")),
                3 => format!("transaction(( \\+ transaction(( {write}, {a}, fail )), {b} ))"),
                4 => format!("assertz(own(1)), {a}, {b}"),
                5 | 6 => format!("transaction(( {a}, retractall(out(_)), assertz(out(A)) ))"),
                _ => format!("{a}, {b}"),
            };
            history.push(format!("{kind}: {write} | {goal}"));
            let found = match kind {
                // The change commits between the reads of the transaction and its commit.
                5 | 6 => {
                    kept.query(&a);
                    kept.ask(&goal, GoalKind::Query, 10);
                    [&mut kept, &mut fresh].into_iter().for_each(change);
                    kept.last_answers()
                }
                7 | 8 => {
                    [&mut kept, &mut fresh].into_iter().for_each(change);
                    kept.answers(&goal, GoalKind::Query)
                }
                _ => kept.answers(&goal, GoalKind::Query),
            };
            let wanted = fresh.answers(&goal, GoalKind::Query);
            let context = || format!("seed {seed}:\n{rules}{}", history.join("\n"));
            assert_eq!(wanted.0.len(), 1, "{:?} in {}", wanted.1, context());
            assert_eq!(lists(&found.0), lists(&wanted.0), "{:?} in {}", found.1, context());
        }
        assert_eq!(counters(&mut fresh)[1], 0);
        reused += counters(&mut kept)[1];
    }
    assert!(reused > 0, "the programs are pure");
}

fn a_table_stays_until_a_write_touches_what_it_has_read() {
    for evaluates in either(&[true, false][..], &[true]) {
        let mut node = start(PATHS, Options { evaluates: *evaluates, ..Options::side() });
        ["e(1, 2)", "e(2, 3)", "e(7, 8)"].into_iter().for_each(|fact| node.assert(fact));
        assert_eq!(solve(&mut node, "reached(1, N)"), ("N = 2".into(), 2));
        assert_eq!(solve(&mut node, "reached(1, N)"), ("N = 2".into(), 0));
        assert!(is_swi() || !evaluates || evaluated(&mut node) >= 2, "the machine has no part");
        node.assert("e(8, 9)");
        assert_eq!(solve(&mut node, "reached(1, N)"), ("N = 2".into(), 0));
        node.assert("e(3, 4)");
        assert_eq!(solve(&mut node, "reached(1, N)"), ("N = 3".into(), 2), "through path/2");
        assert_eq!(solve(&mut node, "assertz(own(1)), reached(7, N)").0, "N = 2");
        assert_eq!(solve(&mut node, "reached(7, N)"), ("N = 2".into(), 0), "a fork has filled it");
        assert_eq!(solve(&mut node, "assertz(own(1)), assertz(e(9, 5)), reached(7, N)").0, "N = 3");
        assert_eq!(solve(&mut node, "reached(7, N)").0, "N = 3");
    }
}

fn handlers_see_the_writes_before_them_and_none_that_were_undone() {
    let handlers = "
on(event(_, _, add(X, Y))) :- assertz(e(X, Y)).
on(event(_, _, try(X, Y))) :- assertz(e(X, Y)), reached(1, _), fail.
on(event(_, _, count)) :- reached(1, N), assertz(out(N)).
";
    let mut node = start(&format!("{PATHS}{handlers}"), Options::agent());
    node.events(&["count", "add(1, 2)", "count", "try(2, 3)", "count"]);
    node.events(&["count"]);
    node.assert("e(2, 4)");
    node.events(&["count"]);
    assert_eq!(node.facts("out", 1).concat(), "out(0)out(1)out(1)out(1)out(2)");
}

fn what_is_not_known_to_be_pure_is_not_shared() {
    let (random, global) =
        either(("random(X)", "bb_get(k, X)"), ("X is random_float", "nb_current(k, X)"));
    let rules = format!(
        ":- table who/1, local/1, chance/1, global/1, given/1, above/1, unknown/1, stored/1.
        who(X) :- caller(X).
        local(X) :- own(X).
        chance(X) :- {random}.
        global(X) :- {global}.
        given(X) :- f(G), call(G, X).
        above(X) :- helper(X).
        helper(X) :- local(X).
        unknown(X) :- X = 1, write(X).
        stored(X) :- out(E), catch(X is E, error(_, _), fail).\n"
    );
    let mut node = start(&rules, Options::side());
    ["f(own)", "out(random_float)"].into_iter().for_each(|fact| node.assert(fact));
    for name in ["who", "local", "chance", "global", "given", "above", "unknown", "stored"] {
        for _ in 0..2 {
            let (_, end) = node.query(&format!("{name}(_)"));
            assert!(matches!(end, End::Done | End::False), "{name}: {end:?}");
        }
        assert_eq!(counters(&mut node)[1..], [0, 0], "{name}");
    }
}

fn a_changed_program_has_no_old_tables() {
    let rules = ":- table t/1, cyclic/0.\nt(X) :- rate(X).\nrate(1).\ncyclic :- same(X, f(X)).\nsame(X, X).\n";
    let mut node = start(rules, Options::side());
    std::fs::write(node.folder().join("other.pl"), "rate(2).\n").unwrap();
    for _ in 0..2 {
        assert_eq!(node.query("t(X), cyclic").0, ["X = 1"]);
        assert_eq!(node.query("consult(other), t(X)").0, ["X = 2"]);
        assert_eq!(node.query("set_prolog_flag(occurs_check, true), \\+ cyclic").0, ["true"]);
    }
}

fn a_live_goal_has_read_each_key_of_a_kept_table() {
    let facts = (1..=2000).map(|n| term(&format!("e({}, {n})", n / 2))).collect();
    let mut node = start(PATHS, Options { facts, copy_after: 4, ..Options::side() });
    let reads = [(); 2].map(|()| {
        node.ask("reached(0, N)", GoalKind::Live, 10);
        let reads = loop {
            match node.next_frame() {
                FromEngine::Reads { reads, .. } => break reads.facts,
                FromEngine::Answers { .. } => {}
                other => panic!("{other:?}"),
            }
        };
        node.last_answers();
        reads
    });
    assert!(reads[0][0].keys.len() > 2000, "{:?}", reads[0]);
    assert_eq!((&reads[0], counters(&mut node)[1]), (&reads[1], 1));
}

fn the_past_and_a_new_base_have_their_own_tables() {
    let mut node = start(PATHS, Options { facts: vec![term("e(1, 2)")], ..Options::side() });
    let past = Term::string(node.write_base().to_string_lossy());
    node.assert("e(2, 3)");
    for _ in 0..2 {
        node.replies.push_back(Ok(past.clone()));
        assert_eq!(node.query("as_of(2, reached(1, A)), reached(1, B)").0, ["A = 1, B = 2"]);
    }
    node.assert("e(3, 4)");
    let base = Some(node.write_base().to_string_lossy().into_owned());
    node.ask("reached(1, N)", GoalKind::Query, 10);
    let pull = FromEngine::read_from(&mut node.engine.socket).unwrap();
    assert!(matches!(pull, Some(FromEngine::Pull { .. })), "{pull:?}");
    let changes = Changes { base, ..node.changes_since(node.state.index()) };
    node.send(&ToEngine::Changes { changes });
    assert_eq!(lists(&node.last_answers().0), ["3"]);
}

fn tables_stay_within_the_budget() {
    let mut options = Options::side();
    options.limits.memory_bytes = 256 << 20;
    let mut node = start(":- table big/2.\nbig(_, L) :- numlist(1, 50000, L).\n", options);
    for n in 0..24 {
        node.query(&format!("\\+ \\+ big(0, _), \\+ \\+ big({n}, _)"));
    }
    let [filled, _, bytes] = counters(&mut node);
    assert_eq!(filled, 24, "the table that is in use stays");
    assert!((16 << 20..=32 << 20).contains(&bytes), "{bytes}");
    assert_eq!(solve(&mut node, "\\+ \\+ big(1, _)").1, 1);
}
