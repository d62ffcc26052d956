//! Invariants and key rules as they are stored: with a dialect, and as Synod 0.3 has stored them.

use crate::node::{Node, Options, either, term};
use synod_core::invariant::Definition;
use synod_core::kb::{End, Fact, Indicator, Kb, Position};
use synod_prolog::frame::FromEngine;
use synod_prolog::frame::Loaded;
use synod_prolog::invariant::{
    Checker, KeyRule, is_same_key_rule, legacy_invariant, legacy_key_rule,
};
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

fn spelled(text: &str) -> Vec<u8> {
    read_as_written(text, Dialect::Scryer).unwrap().encode().unwrap()
}

/// Returns the invariants and the key rule of a program, as its engine reports them.
fn reported(rest: &str) -> (Vec<Definition>, Vec<u8>) {
    let program = format!(":- use_module(library(synod)).\n{rest}\n");
    match Node::launch(&program, Options::side()).next_frame() {
        FromEngine::Loaded { program: Loaded { invariants, key_rule, .. } } => {
            (invariants.iter().map(|it| Definition::of(it).unwrap()).collect(), key_rule)
        }
        other => panic!("{rest}: {other:?}"),
    }
}

/// Returns `broken`, `kept` or `undecided`.
fn verdict(invariant: &Definition, argument: &str) -> &'static str {
    let (mut kb, bytes) = (Kb::new(), spelled(&format!("p({argument})")).into());
    kb.assert(&Indicator::new("p", 1), End::Last, Fact { id: Position::default(), bytes });
    match Checker::new(invariant).unwrap().violations(&mut kb, 1) {
        Ok(found) if found.is_empty() => "kept",
        Ok(_) => "broken",
        Err(_) => "undecided",
    }
}

pub(super) fn an_invariant_reads_facts_as_its_program_does() {
    let (as_list, chars) =
        (":- agent(read_as(p(list))).", ":- set_prolog_flag(double_quotes, chars).");
    let groups: [(&str, &[_]); 3] = [
        (
            "",
            &[
                ("X = [a,b]", "\"ab\"", "broken", "kept"),
                ("X = [a,b]", "[a,b]", "broken", "broken"),
                ("X == \"\"", "[]", "broken", "kept"),
                ("X == '[]'", "'[]'", "broken", "broken"),
                ("X == 0.0", "-0.0", "broken", "kept"),
                ("number(X)", "1r3", "kept", "broken"),
                ("X > 0.3", "1r3", "broken", "broken"),
                ("X > 5", "1.0Inf", "undecided", "broken"),
                ("length(X, 3)", "\"abc\"", "broken", "undecided"),
                ("atom_length(X, 3)", "\"abc\"", "undecided", "broken"),
                ("X @< f(x)", "id{n:1}", "kept", "undecided"),
                ("count_facts(p([a]), 0), X = X", "\"a\"", "kept", "broken"),
            ],
        ),
        (as_list, &[("X = [a|_]", "\"ab\"", "broken", "broken")]),
        (
            chars,
            &[
                ("X = \"ab\"", "[a,b]", "broken", "broken"),
                ("X = [a|_]", "\"ab\"", "broken", "broken"),
            ],
        ),
    ];
    for (directive, rows) in groups {
        let declared =
            (0..).zip(rows).map(|(n, row)| format!(":- invariant(bad({n}), (p(X), {})).\n", row.0));
        let declared: String = declared.collect();
        let (invariants, _) = reported(&format!(":- replicated(p/1).\n{directive}\n{declared}"));
        assert_eq!(invariants.len(), rows.len());
        for (it, (goal, fact, scryer, swi)) in invariants.iter().zip(rows) {
            assert_eq!(verdict(it, fact), either(*scryer, *swi), "{directive} {goal} with {fact}");
        }
    }
}

pub(super) fn a_key_rule_has_the_dialect_of_its_program() {
    let rule_of = |clauses: &str| reported(&format!(":- agent(partitions(2)).\n{clauses}")).1;
    let key = |rule: &[u8], event: &str| {
        KeyRule::new(rule)
            .key(&spelled(event))
            .unwrap()
            .map(|it| Term::decode(&it).unwrap().to_string())
    };
    let rule = rule_of(
        "partition_key(e(X), X) :- atomic(X).\npartition_key(f(Xs), K) :- sort(Xs, [X|_]), K is X/1.",
    );
    assert_eq!(key(&rule, "e(\"ab\")").as_deref(), either(None, Some("\"ab\"")));
    assert_eq!(key(&rule, "f([2.5,1])").unwrap(), either("2.5", "1"));

    // This is what Synod 0.3 stores, so its members take the program for the same.
    let old = format!(
        "[(partition_key(e(X), X) :- atomic(X)), (partition_key(f(Ys), K) :- sort(Ys, [Y|_]), K is {}(Y, 1))]",
        either("'/'", "'$quotient'")
    );
    let legacy = legacy_key_rule(&rule).unwrap();
    assert_eq!(legacy, spelled(&old));
    assert!(is_same_key_rule(&rule, &legacy) && !is_same_key_rule(&rule, &spelled("[]")));
    assert_eq!(
        (key(&legacy, "e(\"ab\")"), key(&legacy, "f([2.5,1])").unwrap()),
        (None, "2.5".into())
    );

    assert_eq!(
        rule_of("partition_key(e(X, a), k(X))."),
        spelled("[(partition_key(e(X, a), k(X)) :- true)]")
    );
    assert!(legacy_key_rule(&rule_of("partition_key(e(X), K) :- K is X >> 4.")).is_err());
}

pub(super) fn what_synod_0_3_has_stored_keeps_its_meaning() {
    let stored = |goal: &str| {
        let fact = term(&format!("'$invariant'(shop, bad, (p(X), {goal}), [], [p/1])"));
        Definition::of(&fact.encode().unwrap()).unwrap()
    };
    for (goal, fact, wanted) in [
        ("msort(X, [2.5|_])", "[1,2.5]", "broken"),
        ("X = [a|_]", "\"ab\"", "broken"),
        ("2 is '$quotient'(X, 2)", "4", "broken"),
        ("2.0 is X/2", "4", "broken"),
        ("1 is max(X, 1.0)", "1", "broken"),
        ("number(X)", "1r3", "broken"),
        ("between(X, 3, 2.5)", "1", "undecided"),
        ("between(X, 3, N), N == 2.5", "1.5", "broken"),
        ("nth0(X, [a], _)", "first", "kept"),
        ("arg(N, X, b), N == 2", "f(a,b)", "broken"),
    ] {
        assert_eq!(verdict(&stored(goal), fact), wanted, "{goal} with {fact}");
    }
    let (new, _) = reported(
        ":- replicated(p/1).\n:- invariant(bad, (p(X), X < 0)).\n:- invariant(bad, count_facts(p(_), 9)).",
    );
    let legacy = legacy_invariant(&new[0]).unwrap();
    assert_eq!(legacy.fact("shop"), stored("X < 0").fact("shop"));
    assert!(legacy_invariant(&new[1]).is_err());
}
