//! Tests of real engine processes with a real state of a space. The test plays the node.
//!
//! This executable also is an engine, with `engine` as its first argument, or a plain Scryer, with `scryer` or
//! `wrong-rows`. Otherwise it runs the tests, and understands enough of libtest's command line for `cargo test` and
//! nextest.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "all of this is tests, which clippy does not see in a harness of one's own"
)]

mod agent;
mod arguments;
mod builtins;
mod clauses;
mod control;
mod conversions;
mod copies;
mod counters;
mod deaths;
mod dialects;
mod docs;
mod dynamic;
mod errors;
mod evaluated_library;
mod evaluated_modules;
mod evaluator;
mod everyday;
mod explanations;
mod facts;
mod groups;
mod invariants;
mod kept_tables;
mod line_ends;
mod loading;
mod members;
mod native;
mod node;
mod oracle;
mod own_names;
mod prepared;
mod queries;
mod records;
mod sandbox;
mod speed;
#[path = "../../../tests/support/mod.rs"]
mod support;
mod surprises;
mod swi;
mod table_order;
mod tables;
mod template;
mod terms;
mod workarounds;
mod workflows;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

/// A test: its name and what it does.
type Test = (&'static str, fn());

/// How the names of the tests end that run on SWI-Prolog.
const ON_SWI: &str = "::on_swi";

/// Parts of the names of the tests that count as `#[ignore]`. Measurements are among them.
const SLOW: &[&str] = &[
    "::a_load_that_runs_away_is_ended",
    "::all_that_is_true_of_facts_is_true_of_copies",
    "::memory_stays_flat_over_100_000_turns",
    "::what_a_handler_lacks_beside_others_it_has_by_itself",
    "::speed::",
];

/// Lists the tests of a module as `TESTS`.
#[macro_export]
macro_rules! tests {
    ($($name:ident)*) => {
        pub(crate) const TESTS: &[$crate::Test] =
            &[$((concat!(module_path!(), "::", stringify!($name)), $name)),*];
    };
}

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if args.first().is_some_and(|arg| arg == "engine") {
        args.get(1).into_iter().for_each(|kernel| sandbox::enter_kernel(kernel));
        return synod_prolog::main(0);
    }
    if let [command, program, first] = args.as_slice()
        && command == "scryer"
    {
        oracle::scryer(program, first);
        return ExitCode::SUCCESS;
    }
    if args == ["wrong-rows"] {
        workarounds::print_wrong_rows();
        return ExitCode::SUCCESS;
    }
    let all = [
        agent::TESTS,
        arguments::TESTS,
        builtins::TESTS,
        clauses::TESTS,
        control::TESTS,
        conversions::TESTS,
        copies::TESTS,
        counters::TESTS,
        deaths::TESTS,
        dialects::TESTS,
        docs::TESTS,
        dynamic::TESTS,
        errors::TESTS,
        evaluated_library::TESTS,
        evaluated_modules::TESTS,
        evaluator::TESTS,
        everyday::TESTS,
        explanations::TESTS,
        facts::TESTS,
        groups::TESTS,
        invariants::TESTS,
        kept_tables::TESTS,
        line_ends::TESTS,
        loading::TESTS,
        members::TESTS,
        oracle::TESTS,
        own_names::TESTS,
        prepared::TESTS,
        queries::TESTS,
        records::TESTS,
        sandbox::TESTS,
        // Measurements mean little in a debug build.
        if cfg!(debug_assertions) { &[] } else { speed::TESTS },
        surprises::TESTS,
        table_order::TESTS,
        tables::TESTS,
        template::TESTS,
        terms::TESTS,
        workarounds::TESTS,
        workflows::TESTS,
    ]
    .concat();
    let on_swi = all.iter().filter(|(name, _)| swi::is_shared(name)).chain(swi::TESTS);
    let on_swi = on_swi.chain(native::TESTS);
    let on_swi = on_swi.map(|(name, test)| (&*format!("{name}{ON_SWI}").leak(), *test)).collect();
    let all: Vec<Test> = [all, on_swi].concat();
    let has = |flag: &str| args.iter().any(|arg| arg == flag);
    let (mut filters, mut skipped) = (Vec::new(), Vec::new());
    let mut words = args.iter().map(String::as_str);
    while let Some(word) = words.next() {
        match word {
            "--skip" => skipped.extend(words.next()),
            "--format" | "--test-threads" => _ = words.next(),
            _ if word.starts_with('-') => {}
            _ => filters.push(word),
        }
    }
    let is_among = |name: &str, filters: &[&str]| {
        filters.iter().any(|it| if has("--exact") { name == *it } else { name.contains(it) })
    };
    let is_ignored = |name: &str| SLOW.iter().any(|it| name.contains(it));
    let (wanted, others): (Vec<&Test>, Vec<&Test>) = all
        .iter()
        .filter(|(name, _)| filters.is_empty() || is_among(name, &filters))
        .filter(|(name, _)| !is_among(name, &skipped))
        .partition(|(name, _)| has("--include-ignored") || is_ignored(name) == has("--ignored"));
    if has("--list") {
        wanted.iter().for_each(|(name, _)| println!("{name}: test"));
        return ExitCode::SUCCESS;
    }
    for (name, _) in others.iter().filter(|(name, _)| is_ignored(name)) {
        println!("test {name} ... ignored, slow; tests/long/slow runs it");
    }
    let mut failed = 0;
    for (name, test) in &wanted {
        node::IS_SWI.store(name.ends_with(ON_SWI), std::sync::atomic::Ordering::Relaxed);
        if node::is_swi() && !support::installed("swipl") {
            support::skip(name, "`swipl` is not installed");
            continue;
        }
        let is_ok = catch_unwind(AssertUnwindSafe(test)).is_ok();
        println!("test {name} ... {}", if is_ok { "ok" } else { "FAILED" });
        failed += usize::from(!is_ok);
    }
    println!("{} passed, {failed} failed", wanted.len() - failed);
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
