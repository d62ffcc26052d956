//! Clauses have the answers that SWI-Prolog gives, however they reach the machine's compiler.
//!
//! `SEEDS=N` sets the number of generated programs, and `SEED` the first one. The generator is in `tests/clauses`.

use super::evaluator::evaluated;
use super::node::{Node, Options};
use super::oracle::seeds;
use super::support::{installed, skip};
use std::process::Command;

crate::tests! {
    generated_clauses_answer_as_in_swi_prolog
    each_fault_of_the_compiler_is_avoided_on_each_way_to_it
    the_library_of_the_normal_form_is_in_normal_form
}

/// The generated predicates of one program.
const CASES: usize = 100;
const GENERATOR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/clauses/generate.pl");
const COMMON: &str = include_str!("../clauses/common.pl");
const COMPARE: &str = include_str!("../clauses/compare.pl");

fn generated_clauses_answer_as_in_swi_prolog() {
    if !installed("swipl") {
        return skip("generated_clauses_answer_as_in_swi_prolog", "`swipl` is not installed");
    }
    let fails = |seed: &u64| std::panic::catch_unwind(|| compare(*seed)).is_err();
    let failed: Vec<u64> = seeds().filter(fails).take(5).collect();
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

fn compare(seed: u64) {
    let arguments = [GENERATOR.to_owned(), seed.to_string(), CASES.to_string()];
    let output = Command::new("swipl").args(arguments).output().unwrap();
    assert!(output.status.success(), "SEED={seed}: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    let cases: Vec<[&str; 4]> =
        text.lines().map(|line| Vec::from_iter(line.split('\t')).try_into().unwrap()).collect();
    let (is_dynamic, mut clauses, mut data) = (seed % 10 == 2, String::new(), String::new());
    for [name, text, list, outcomes] in &cases {
        if is_dynamic {
            clauses.push_str(&format!(":- dynamic({name}/4).\n"));
        }
        clauses.push_str(&format!("{text}\n"));
        data.push_str(&format!("case({name}, {list}, {outcomes}).\n"));
    }
    // With clauses that integers select, is/2 is compiled in another way.
    if seed % 4 == 1 {
        clauses.push_str("selected(1).\nselected(2).\n");
    }
    let program = format!(":- use_module(library(synod)).\n{COMMON}{COMPARE}{clauses}");
    let mut node = Node::start(
        &program,
        Options { files: vec![("cases.txt", data.into())], ..Options::side() },
    );

    let forms = if seed % 10 < 2 { "loaded, asserted, copied, called" } else { "loaded, asserted" };
    let (found, end) = node.query(&format!("compared([{forms}], N, Ds)"));
    let found = found.concat();
    let differing = cases.iter().filter(|[name, ..]| found.contains(&format!("differs({name},")));
    let shown: String =
        differing.map(|[_, text, _, wanted]| format!("{text}\n  {wanted}\n")).collect();
    assert!(found == format!("N = {CASES}, Ds = []"), "SEED={seed}: {found} {end:?}\n{shown}");

    if !is_dynamic {
        // After a goal with a module, the evaluator would leave all calls of holds/2 to the machine.
        for [name, text, _, outcomes] in cases.iter().filter(|case| !case[1].contains("user:")) {
            let found = node.query(&format!("holds({outcomes}, {name})"));
            assert_eq!(found.0, ["true"], "SEED={seed}, evaluator: {text}\n  {outcomes}");
        }
        let count = evaluated(&mut node);
        assert!(
            count > CASES as u64 / 2,
            "SEED={seed}: only {count} goals ran without the machine"
        );
    }
}

/// The arguments and the body of a clause, a call of it, and the values of X in its answers.
const FAULTS: [[&str; 4]; 14] = [
    ["A, A, [a|_]", "true", "f(_), X, X", "[]"],
    ["X", "once(( !, fail -> X = 1 ; X = 2 ))", "X", "[2]"],
    ["\"ab\"", "true", "f(X, _)", "[]"],
    ["1, g([a|X])", "true", "1, g(a-X)", "[]"],
    ["A, X", "X = 1, _ is A", "2, X", "[1]"],
    [
        "X",
        "( n(3) -> ( n(1) -> Y = 1 ; true ) ; n(1), ( n(3) -> n(1) ; true ) ), Y = 2, X = Y",
        "X",
        "[2]",
    ],
    ["A, X", "var(Y), pack(A, Y, X), Y = 2", "1, X", "[p(1,2)]"],
    ["a, A, X", "integer(A), pack(b, c, X)", "a, 1, X", "[p(b,c)]"],
    ["B, A, X", "A < B, ( X = B ; X = 0 )", "2, 1, X", "[2,0]"],
    ["A, X", "0 is A mod 2, X = even", "3, X", "[]"],
    ["X", "n(X), ( n(_), ! -> true ; fail )", "X", "[1,2]"],
    ["X", "n(X), \\+ ( n(Y), !, pack(Y, Z), Z = p(2) )", "X", "[1,2]"],
    ["X", "user:( n(X), ! ) ; X = 0", "X", "[1]"],
    ["X", "any(Y), ( fail, any(f(Y)) ; true ), ( X = f(Y) -> true ; true ), Y = 1", "X", "[f(1)]"],
];

fn each_fault_of_the_compiler_is_avoided_on_each_way_to_it() {
    let all = |form: &str| -> String {
        let clause = |(n, [head, body, ..]): (usize, &[&str; 4])| {
            let arity = head.split(", ").count();
            form.replace("PI", &format!("c{n}/{arity}"))
                .replace("HEAD", &format!("c{n}({head})"))
                .replace("BODY", body)
        };
        FAULTS.iter().enumerate().map(clause).collect()
    };
    let plain = all("HEAD :- BODY.\n");
    let module = format!(":- module(m, [{}m/0]).\nm.\n{COMMON}{plain}", all("PI, "));
    for (way, program) in [
        ("program", plain.clone()),
        ("module", ":- use_module(m).\n".into()),
        ("consulted", ":- initialization(consult(plain)).\n".into()),
        ("dynamic", all(":- dynamic(PI).\nHEAD :- BODY.\n")),
        ("asserted", all(":- initialization(assertz(( HEAD :- BODY ))).\n")),
        ("grammar", all("HEAD --> { BODY }.\nHEAD :- phrase(HEAD, []).\n")),
        ("called", all("HEAD :- call(( BODY )).\n")),
    ] {
        let files = vec![("m.pl", module.clone().into()), ("plain.pl", plain.clone().into())];
        let options = Options { files, evaluates: false, ..Options::side() };
        let mut node = Node::start(&format!("{COMMON}{program}"), options);
        for (n, [head, body, call, values]) in FAULTS.iter().enumerate() {
            let found = node.query(&format!("findall(X, ( c{n}({call}), scrub ), L)"));
            assert_eq!(found.0, [format!("L = {values}")], "{way}: {body}: {found:?}");
            if matches!(way, "dynamic" | "asserted") {
                let read = node.query(&format!("\\+ \\+ clause(c{n}({head}), ( {body} ))"));
                assert_eq!(read.0, ["true"], "{way}: {body} is not read as it was written");
            }
        }
    }
}

fn the_library_of_the_normal_form_is_in_normal_form() {
    let program = "
changed(Normal) :-
    open('normal.pl', read, S), repeat, read(S, Clause),
    ( Clause == end_of_file -> !, fail ; synod_normal:normal_clause(Clause, Normal), Normal \\== Clause ).";
    let files =
        vec![("normal.pl", include_str!("../../lib/scryer/workarounds/synod_normal.pl").into())];
    let mut node = Node::start(program, Options { files, ..Options::side() });
    assert_eq!(node.query("findall(C, changed(C), L)").0, ["L = []"]);
}
