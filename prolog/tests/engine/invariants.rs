//! Invariants: the checker by itself, against the machine, and in an engine.

mod dialects;
mod goals;
mod stored;

use super::node::{Node, Options, either, encoded, error_of, term};
use dialects::{
    checks_answer_as_the_engine_does_or_not_at_all, the_evaluator_computes_as_scryer_does,
};
use stored::{
    a_key_rule_has_the_dialect_of_its_program, an_invariant_reads_facts_as_its_program_does,
    what_synod_0_3_has_stored_keeps_its_meaning,
};
use synod_core::command::RangeRead;
use synod_core::kb::{End, Fact, Indicator, Kb, Position, key};
use synod_core::transaction::View;
use synod_prolog::frame::FromEngine;
use synod_prolog::invariant::{Checker, Source};
use synod_sim::rng::Rng;
use synod_term::Term;

crate::tests! {
    a_check_from_the_changes_agrees_with_the_whole_goal
    a_check_reads_only_the_keys_of_the_change
    the_checker_answers_as_the_machine_does
    checks_answer_as_the_engine_does_or_not_at_all
    the_evaluator_computes_as_scryer_does
    an_invariant_reads_facts_as_its_program_does
    a_key_rule_has_the_dialect_of_its_program
    what_synod_0_3_has_stored_keeps_its_meaning
    a_check_of_a_range_reads_only_what_it_passes
    an_invariant_has_the_dialect_of_its_file
    a_check_without_an_end_or_with_an_error_refuses
    each_handler_is_refused_by_itself_and_the_others_need_no_machine
    only_the_end_of_a_transaction_counts
    what_cannot_be_checked_is_refused_at_its_line
    a_program_keeps_its_own_invariant_2
}

const RULES: &[&str] = &[
    "path(A, B, _) :- p(A, B)",
    "path(A, B, N) :- N > 0, M is N-1, p(A, C), path(C, B, M)",
    "first(A, B) :- q(A, C), !, B = C",
    "first(_, 0)",
    "either(A, B) :- p(A, B), \\+ r(B, _)",
    "either(A, A) :- q(A, 1)",
    "either(2, B) :- r(_, B)",
    "deep(X) :- deep(f(X, X, X, X, X, X, X, X, X, X, X, X, X, X, X, X))",
];

fn source(rules: &[Term]) -> Source<'_> {
    let facts = ["p", "q", "r"].map(|name| Indicator::new(name, 2));
    let ordered = facts.clone().map(|of| (of, 2)).into();
    Source { facts: facts.into(), ordered, clauses: rules.iter().collect(), ..Source::default() }
}

fn checker(goal: &str) -> Checker {
    let rules: Vec<_> = RULES.iter().map(|it| term(it)).collect();
    let Term::Compound(_, parts) = term(&format!("bad(X)-({goal})")) else { panic!() };
    Checker::new(&source(&rules).define(&parts[0], &parts[1]).unwrap()).unwrap()
}

fn kb_of(facts: &[impl AsRef<str>]) -> Kb {
    let mut kb = Kb::new();
    for bytes in facts.iter().map(|it| encoded(it.as_ref())) {
        let of = Indicator::of(&bytes).unwrap();
        kb.assert(&of, End::Last, Fact { id: Position::default(), bytes: bytes.into() });
    }
    kb
}

/// Retracts each fact that is there, asserts the others, and checks that.
fn toggle(checker: &Checker, kb: &mut Kb, view: &mut View, facts: &[String]) -> Result<(), Term> {
    let since = view.savepoint();
    for fact in facts.iter().map(|it| encoded(it)) {
        let mut cursor = view.open(kb, &fact).unwrap();
        match view.next(kb, &mut cursor, 1, 1).facts.first() {
            Some(found) => assert!(view.retract(kb, cursor.predicate(), found.order).unwrap()),
            None => view.assert(kb, End::Last, &fact).unwrap(),
        }
    }
    let written = view.written_since(kb, since, &source(&[]).facts);
    checker.check(kb, view, &written).inspect_err(|_| view.rollback(since))
}

fn pick<'a>(rng: &mut Rng, words: &'a str) -> &'a str {
    words.split(' ').nth(rng.below(words.split(' ').count() as u64) as usize).unwrap()
}

fn goal(rng: &mut Rng, depth: u32) -> String {
    let [x, y] = [(); 2].map(|()| pick(rng, "X X Y Y Z _ 1"));
    if depth == 0 || rng.one_in(3) {
        return match pick(rng, "p p p q q q r r first either path = \\== ! count range") {
            "path" => format!("path({x}, {y}, 2)"),
            "!" => "!".to_owned(),
            "count" => format!("count_facts({}({x}, _), {y})", pick(rng, "p q")),
            "range" => {
                let (key, direction) =
                    (format!("K{}", rng.below(1 << 30)), pick(rng, "ascending descending"));
                let options =
                    pick(rng, "[] [#>0] [#@=<1] [limit(1)] [limit(2),#<2]").replace('#', &key);
                format!(
                    "({direction}({key}, {}({x}, {key}), {options}), {key} = {y})",
                    pick(rng, "p q")
                )
            }
            name => format!("{name}({x}, {y})"),
        };
    }
    let [a, b, c] = [(); 3].map(|()| goal(rng, depth - 1));
    match rng.below(9) {
        0 | 1 => format!("({a}, {b})"),
        2 | 3 => format!("(\\+ {a})"),
        4 => format!("({a} ; {b})"),
        5 => format!("({a} -> {b} ; {c})"),
        6 => format!("forall({a}, {b})"),
        7 => format!("once({a})"),
        _ => format!("aggregate_all(count, {a}, {x})"),
    }
}

fn a_check_from_the_changes_agrees_with_the_whole_goal() {
    let mut refused = 0;
    for seed in synod_sim::seeds(400) {
        let rng = &mut Rng::new(seed);
        let mut parts = vec![goal(rng, 2), goal(rng, 2)];
        parts.insert(rng.below(2) as usize, format!("{}(X, Y)", pick(rng, "p q either")));
        let (goal, mut facts) = (parts.join(", "), Vec::new());
        let (checker, mut kb, mut view) = (checker(&goal), Kb::new(), View::default());
        for _ in 0..40 {
            let count = 1 + rng.below(3);
            let fact = |_| format!("{}({},{})", pick(rng, "p q r"), rng.below(3), rng.below(3));
            let (changed, mut after): (Vec<_>, _) = ((0..count).map(fact).collect(), facts.clone());
            for fact in &changed {
                match after.contains(fact) {
                    true => after.retain(|it| it != fact),
                    false => after.push(fact.clone()),
                }
            }
            let whole = checker.violations(&mut kb_of(&after), 10).unwrap();
            let case = format!("seed {seed}: {goal} from {facts:?} by {changed:?}: {whole:?}");
            if let Err(ball) = toggle(&checker, &mut kb, &mut view, &changed) {
                let error = |it| term(&format!("error(invariant_violated({it}), synod)"));
                assert!(whole.iter().any(|it| error(it) == ball), "{case}, and not {ball}");
                refused += 1;
            } else {
                assert!(whole.is_empty(), "{case}");
                facts = after;
            }
            if rng.one_in(4) {
                (kb, view) = (kb_of(&facts), View::default());
            }
        }
    }
    assert!(refused > 0);
}

fn a_check_reads_only_the_keys_of_the_change() {
    let facts = (0..200).flat_map(|n| ["p", "q", "r"].map(|name| format!("{name}({n},{n})")));
    let (mut kb, all) = (kb_of(&facts.collect::<Vec<_>>()), source(&[]).facts);
    all.iter().for_each(|of| _ = kb.declare_key(of, 2));
    for (goal, changed, holds) in [
        ("p(X, N), N < 0", "p(7,1)", true),
        ("p(A, X), p(B, X), A \\== B", "p(a,7)", false),
        ("p(X, C), \\+ q(C, _)", "q(7,7)", false),
        ("p(X, C), \\+ q(C, _)", "q(7,7) q(7,8)", true),
        ("p(X, A), q(A, B), r(B, no)", "r(7,no)", false),
        ("p(X, L), aggregate_all(sum(N), q(X, N), S), S > L", "q(7,1)", false),
        ("p(X, _), findall(x, p(X, _), [_,_|_])", "p(7,8)", false),
        ("either(X, _), X == 7", "r(7,7)", false),
        ("p(X, _), count_facts(q(X, _), N), N > 1", "q(7,8)", false),
        ("p(X, _), count_facts(q(X, _), 0)", "q(7,7)", false),
        ("p(X, L), descending(N, q(X, N), [limit(1)]), N > L", "q(7,8)", false),
        ("p(X, L), descending(N, q(X, N), [limit(1)]), N > L", "q(7,6)", true),
    ] {
        let (mut view, changed) = (View::default(), changed.split(' ').map(str::to_owned));
        let checked = toggle(&checker(goal), &mut kb, &mut view, &changed.collect::<Vec<_>>());
        assert_eq!(checked.is_ok(), holds, "{goal}");
        let reads = view.finish().reads;
        assert!(
            reads.len() < 12 && !all.iter().any(|of| reads.contains(&key::whole(of).0)),
            "{goal}"
        );
    }
}

fn a_check_of_a_range_reads_only_what_it_passes() {
    let mut kb = kb_of(&(0..2000).map(|n| format!("q({},{n})", n % 2)).collect::<Vec<_>>());
    for (goal, changed, holds, most) in [
        ("ascending(N, q(X, N), [N > 100]), X > 1", "q(1,500.5)", true, 0),
        ("ascending(N, q(X, N), [N > 100]), X > 1", "q(2,500)", false, 1),
        ("ascending(N, q(X, N), [N > 100]), X > 1", "q(2,50)", true, 0),
        ("descending(N, q(X, N), [limit(2)]), X > 1", "q(2,500)", true, 2),
        ("descending(N, q(X, N), [limit(1)]), X < 1", "q(1,1999)", false, 2),
    ] {
        let mut view = View::default();
        let checked = toggle(&checker(goal), &mut kb, &mut view, &[changed.to_owned()]);
        assert_eq!(checked.is_ok(), holds, "{goal}, {changed}: {checked:?}");
        let draft = view.finish();
        assert!(!draft.reads.contains(&key::whole(&Indicator::new("q", 2)).0), "{goal}");
        let passed: usize = RangeRead::all_in(&draft.ops).map(|it| it.count).sum();
        assert!(passed <= most, "{goal}, {changed}: {passed}");
    }
}

fn the_checker_answers_as_the_machine_does() {
    let numbers = "[0,3,-7,2.5,-0.5,9223372036854775807,-100000000000000000000]";
    let integers = "[3,-7,9223372036854775807,-100000000000000000000]";
    let terms = "[1,2.0,1.0,b,[],\"ab\",f(x),f(a,b),g(a),100000000000000000000,b]";
    let mut goals = Vec::new();
    let mut each = |of: &str, all: &str, goal: &str| {
        let whole = |it| format!("member(A, {of}), member(B, {of}), {}", goal.replace('#', it));
        goals.extend(all.split(' ').map(whole));
    };
    each(numbers, "+ - * / min max", "B =\\= 0, R is #(A, B)");
    each(integers, "// div mod rem /\\ \\/", "R is #(A, B)");
    each(integers, "A^3 floor(rdiv(A,B)+rdiv(1,3))", "R is #");
    each(numbers, "- abs sign float floor ceiling round truncate", "B = 0, R is #(A)");
    each(numbers, "< =< > >= =:= =\\=", "#(A, B), R = A-B");
    each(terms, "@< @>= == \\= dif", "#(A, B), R = A-B");
    each(terms, "atom atomic compound callable number integer float ground", "B = 1, #(A), R = A");
    each(terms, "compare(R,A,B) A=..R functor(A,R,_)", "#");
    each(
        &format!("[{terms}]"),
        "sort length reverse nth0(2) nth1(2) select(b) append([a])",
        "call(#, A, R)",
    );
    each(&format!("[{numbers}]"), "sum_list list_max list_min maplist(=)", "call(#, A, R)");
    each(
        "[abc]",
        "atom_chars(A,R) atom_length(A,R) between(1,3,R) arg(2,f(a,b),R) memberchk(R,[1,2])",
        "#",
    );
    let mut options = Options::side();
    options.evaluates = false;
    let mut node = Node::start(":- use_module(library(synod)).", options);
    for goal in goals {
        let goal = format!("findall(R, ({goal}), X)");
        let own = checker(&format!("\\+ p(_, _), {goal}")).violations(&mut Kb::new(), 1).unwrap();
        let (answers, end) = node.query(&goal);
        let answer = answers.first().unwrap_or_else(|| panic!("{goal}: {end:?}"));
        assert_eq!(own, [term(&format!("bad({})", &answer["X = ".len()..]))], "{goal}");
    }
}

fn a_check_without_an_end_or_with_an_error_refuses() {
    for (goal, fact, why) in [
        ("N < 0", "p(a,many)", "bad(a),type_error(evaluable,many/0)"),
        ("N < 0", "p(_,1)", "ground_fact"),
        ("1 / N < 0", "p(a,0)", "zero_divisor"),
        ("N ^ N < 0", "p(a,4000000000)", "int_overflow"),
        ("Y = Y + N, Y < 0", "p(a,1)", "term_depth"),
        ("deep(N)", "p(a,1)", "invariant_memory"),
        ("B is 2^80000, between(1, N, _), B < 0", "p(a,100000000000)", "invariant_steps"),
    ] {
        let checker = checker(&format!("p(X, N), {goal}"));
        let ball = toggle(&checker, &mut Kb::new(), &mut View::default(), &[fact.to_owned()]);
        let ball = ball.unwrap_err().to_string();
        assert!(ball.starts_with("error(invariant_undecided(") && ball.contains(why), "{ball}");
    }
}

const BANK: &str = "
:- use_module(library(synod)).
:- replicated(account/2).
:- invariant(overdrawn(A), (account(A, B), too_low(B))).
too_low(B) :- B < 0.
add(A, N) :- ( retract(account(A, X)) -> true ; X = 0 ), Y is X+N, assertz(account(A, Y)).
on(event(_, _, add(A, N))) :- add(A, N).
on(event(_, _, count)) :- synod_host:host(evaluated, N), write(N).
";
const OVERDRAWN: &str = "error(invariant_violated(overdrawn(ann)),synod)";

fn each_handler_is_refused_by_itself_and_the_others_need_no_machine() {
    let mut node = Node::start(BANK, Options::agent());
    node.events(&["add(ann, 5)", "add(ann, -1)", "count"]);
    assert_eq!(node.printed(), either("2", "0"));
    node.events(&["add(ann, -5)", "add(ann, 10)", "add(ann, -15)", "add(ann, 1)"]);
    assert_eq!(node.facts("account", 2), ["account(ann,15)"]);
    assert_eq!(node.failures().iter().filter(|it| it.contains(OVERDRAWN)).count(), 2);
}

fn only_the_end_of_a_transaction_counts() {
    let mut node = Node::start(BANK, Options::side());
    assert_eq!(node.transact("transaction(add(ann, -1)), add(ann, 2)").0, ["true"]);
    assert_eq!(error_of(&node.transact("add(ann, -2)").1), OVERDRAWN);
    assert_eq!(error_of(&node.query("assertz(account(ann, -0.5))").1), OVERDRAWN);
    let caught = "catch(transaction(add(ann, -2)), error(E, _), true), account(ann, N)";
    assert_eq!(node.query(caught).0, ["E = invariant_violated(overdrawn(ann)), N = 1"]);
    assert_eq!(node.facts("account", 2), ["account(ann,1)"]);
}

fn what_cannot_be_checked_is_refused_at_its_line() {
    let cases = [
        ("(p(X), write(X))", "write/1"),
        ("(p(X), d(X))", "d/1, which is dynamic"),
        ("(p(X), X)", "a variable"),
        ("(p(X), X < random(3))", "random/1"),
        ("fail", "no replicated predicate"),
        ("ascending(X, p(X))", "replicated(p/1+ordered(1))"),
        ("(p(X), count_facts(X, 1))", "a call of a replicated predicate"),
    ];
    let lines = cases.map(|(goal, _)| format!(":- invariant(bad, {goal}).\n")).concat();
    let program = format!(
        ":- use_module(library(synod)).\n:- replicated(p/1).\n:- dynamic(d/1).\n{lines}d(1).\n"
    );
    let frame = Node::launch(&program, Options::side()).next_frame();
    let FromEngine::NotLoaded { problems, .. } = frame else { panic!("{frame:?}") };
    for (line, (_, why)) in (4..).zip(cases) {
        assert!(problems.iter().any(|it| it.line == line && it.text.contains(why)), "{problems:?}");
    }
}

fn a_program_keeps_its_own_invariant_2() {
    for own in [
        "invariant(A, B) :- assertz(seen(A-B)).",
        "term_expansion((:- invariant(A, B)), seen(A-B)).",
    ] {
        let program = format!(
            ":- use_module(library(synod)).\n:- dynamic(seen/1).\n{own}\n:- invariant(a, b).\n"
        );
        assert_eq!(Node::start(&program, Options::side()).query("seen(X)").0, ["X = a-b"], "{own}");
    }
}

/// On Scryer, only the files that import `library(swi)` have its arithmetic, and the whole program has its order.
fn an_invariant_has_the_dialect_of_its_file() {
    let module = |import: &str| {
        format!(":- module(m, [half/1]).\n{import}\nhalf(N) :- H is N/2, integer(H).\n")
    };
    let (import, both) = (either(":- use_module(library(swi)).", ""), [true, true]);
    for (own, other, are_whole) in [
        (import, import, both),
        (import, "", either([true, false], both)),
        ("", import, either([false, true], both)),
        ("", "", either([false, false], both)),
    ] {
        let program = format!(
            ":- use_module(library(synod)).\n{own}\n:- use_module(m).\n:- replicated([p/1, q/1, r/1]).
             :- invariant(own, (p(N), H is N/2, integer(H))).
             :- invariant(other, (q(N), half(N))).
             :- invariant(order, (r(N), N @< 2.5)).\n"
        );
        let files = vec![("m.pl", module(other).into_bytes())];
        let mut node = Node::start(&program, Options { files, ..Options::side() });
        let refused = ["p(4)", "q(4)", "r(1)"]
            .map(|it| node.transact(&format!("assertz({it})")).0.is_empty());
        let is_by_value = are_whole != [false, false];
        assert_eq!(refused, [are_whole[0], are_whole[1], is_by_value], "{own:?}, {other:?}");
    }
}
