//! What runs without the machine must do what the machine does.
//!
//! `SEEDS=N` sets the number of generated programs, and `SEED` the first one. A failure names its seed.

use super::node::{Node, Options, encoded};
use super::oracle::{Random, seeds};
use std::fmt::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use synod_prolog::frame::{End, GoalKind, Limits, ToEngine};
use synod_term::Term;

crate::tests! {
    a_run_that_only_reports_a_failure_commits_nothing
    generated_goals_have_the_answers_that_the_machine_gives
    generated_handlers_do_what_the_machine_does
    answers_before_a_goal_needs_the_machine_are_sent_once
    a_handler_that_needs_the_machine_runs_there_after_others
    strings_have_the_same_order_in_both
    lists_are_taken_apart_as_in_the_machine
    integers_and_floats_have_the_machines_order
    a_cut_in_a_goal_that_was_built_reaches_as_far_as_in_the_machine
    floats_and_pairs_in_answers_are_written_as_by_the_machine
    an_engine_that_waits_has_no_time_limit
    a_call_of_another_agent_is_made_once
    a_program_that_changes_what_is_built_in_runs_in_the_machine
}

/// Predicates of one program.
const PREDICATES: u64 = 25;

const HEAD: &str = "
:- use_module(library(synod)).
:- replicated([f/1, g/2, out/2]).
p(1). p(2). p(a). p(\"ab\"). p([1,2]). p(f(1,X,X)).
q(1, one). q(2, two). q(3, three). q(4, four). q(5, five). q(6, six). q(7, seven). q(8, eight). q(9, nine). q(_, any).
count(N, N) :- !.
count(I, N) :- I < N, I1 is I+1, count(I1, N).
";

fn program(seed: u64) -> String {
    let mut random = Random::new(seed);
    let mut text = HEAD.to_owned();
    for n in 0..PREDICATES {
        for _ in 0..=random.below(2) {
            let goals = goals(&mut random, 4, 3);
            let (x, y) = (term(&mut random), random.pick(&["Y", "Y", "1", "[X|Y]"]));
            writeln!(text, "r{n}({x}, {y}, Z) :- {goals}.").unwrap();
        }
        writeln!(
            text,
            "on(event(_, _, run({n}))) :- findall(v(X,Y,Z), r{n}(X, Y, Z), All), assertz(out({n}, All)).\n\
             on(event(_, _, once({n}))) :- r{n}(X, Y, Z), assertz(out({n}, v(X,Y,Z)))."
        )
        .unwrap();
    }
    text
}

fn goals(random: &mut Random, most: u64, depth: u64) -> String {
    let goals: Vec<_> = (0..=random.below(most + 1)).map(|_| goal(random, depth)).collect();
    goals.join(", ")
}

fn term(random: &mut Random) -> String {
    const TERMS: &[&str] = &[
        "X",
        "Y",
        "Z",
        "X",
        "Y",
        "Z",
        "_",
        "1",
        "2",
        "0",
        "-3",
        "a",
        "b",
        "[]",
        "\"ab\"",
        "[a|_]",
        "[X,2]",
        "f(Y)",
        "f(1,Z,_)",
        "2.5",
        "100000000000000000000",
        "'B c'",
        "[1,2,3]",
        "a-1",
        "\"abc\"",
        "\"abd\"",
        "\"a\"",
    ];
    random.pick(TERMS).to_owned()
}

fn expression(random: &mut Random) -> String {
    const NUMBERS: &[&str] =
        &["1", "2", "7", "-5", "X", "Y", "Z", "2.5", "9223372036854775807", "3"];
    let (a, b) = (random.pick(NUMBERS), random.pick(NUMBERS));
    let operator = random.pick(&["+", "-", "*", "//", "mod", "rem", "/", "max", "min", "div"]);
    match operator {
        "max" | "min" => format!("{operator}({a}, {b})"),
        operator => format!("{a} {operator} {b}"),
    }
}

fn goal(random: &mut Random, depth: u64) -> String {
    let (a, b, c) = (term(random), term(random), term(random));
    let x = random.pick(&["X", "Y", "Z"]);
    let kind = random.below(if depth == 0 { 31 } else { 42 });
    let mut inner = |most| goals(random, most, depth.saturating_sub(1));
    match kind {
        0..=2 => format!("p({a})"),
        3 | 4 => format!("q({a}, {b})"),
        5 | 6 => format!("f({a})"),
        7 => format!("g({a}, {b})"),
        8 => format!("assertz(g({a}, {b}))"),
        9 => format!("asserta(f({a}))"),
        10 | 11 => format!("retract(f({a}))"),
        12 => format!("retract(g({a}, {b}))"),
        13 => format!("retractall(f({a}))"),
        14 | 15 => format!("{x} is {}", expression(random)),
        16 => {
            let how = random.pick(&["<", ">", "=<", ">=", "=:=", "=\\="]);
            format!("{} {how} {}", expression(random), expression(random))
        }
        17 => format!("{a} = {b}"),
        18 => {
            let how = random.pick(&["\\=", "==", "\\==", "@<", "@>=", "@>", "@=<"]);
            format!("{a} {how} {b}")
        }
        19 => {
            let test = random.pick(&[
                "var", "nonvar", "atom", "number", "integer", "atomic", "compound", "callable",
            ]);
            format!("{test}({a})")
        }
        20 => format!("member({a}, [1,b,Y,\"ab\"])"),
        21 => format!("append({a}, {b}, [1,2,c])"),
        22 => format!("{a} =.. {b}"),
        23 => format!("functor({a}, {b}, {c})"),
        24 => format!("arg(1, {a}, {b})"),
        25 => format!("copy_term({a}, {b})"),
        26 => format!("between(1, 3, {x})"),
        27 => format!("sort({a}, {b})"),
        28 => format!("compare({a}, {b}, {c})"),
        29 => format!("count(0, {})", random.below(9)),
        30 => random
            .pick(&[
                "!",
                "length([a,b], Z)",
                "atom_length(abc, X)",
                "reverse([1,2], Y)",
                "nth1(2, [a,b], Z)",
            ])
            .into(),
        31 | 32 => format!("( {} -> {} ; {} )", inner(1), inner(2), inner(2)),
        33 | 34 => format!("( {} ; {} )", inner(2), inner(2)),
        35 => format!("\\+ ( {} )", inner(2)),
        36 => format!("findall({x}, ( {} ), {a})", inner(2)),
        37 => format!("forall({}, {})", inner(0), inner(0)),
        38 => format!("once(( {} ))", inner(2)),
        39 => format!("call(( {} ))", inner(2)),
        40 => format!("G = q({a}), call(G, {b})"),
        _ => format!("( {} -> {} )", inner(1), inner(2)),
    }
}

const FACTS: &[&str] =
    &["f(1)", "f(a)", "f([1,2])", "f(f(1,_,_))", "g(1, a)", "g(2, b)", "g(1, \"ab\")"];

fn node(text: &str, evaluates: bool, options: Options) -> Node {
    let facts = FACTS.iter().map(|fact| super::node::term(fact)).collect();
    Node::start(text, Options { evaluates, facts, ..options })
}

/// Returns how many goals and handlers have run without the machine.
pub(crate) fn evaluated(node: &mut Node) -> u64 {
    let (answers, _) = node.query("synod_host:host(evaluated, N)");
    answers[0].strip_prefix("N = ").unwrap().parse().unwrap()
}

/// Returns what a test of the machine returns; none if the machine has crashed, which some goals have it do.
fn survived<T>(run: impl FnOnce() -> T) -> Option<T> {
    catch_unwind(AssertUnwindSafe(run)).ok()
}

fn generated_goals_have_the_answers_that_the_machine_gives() {
    for seed in seeds() {
        let text = program(seed);
        let mut here = node(&text, true, Options::side());
        let mut there = node(&text, false, Options::side());
        let mut count = 0;
        for n in 0..PREDICATES {
            for goal in
                [format!("r{n}(X, Y, Z)"), format!("r{n}(1, Y, Y)"), format!("r{n}(X, a, _)")]
            {
                let Some(wanted) = survived(|| there.query(&goal)) else {
                    count += evaluated(&mut here);
                    here = node(&text, true, Options::side());
                    there = node(&text, false, Options::side());
                    continue;
                };
                let found = here.query(&goal);
                let clause = text.lines().filter(|line| line.starts_with(&format!("r{n}(")));
                let clause = clause.collect::<Vec<_>>().join("\n");
                // Whether there is another answer is known earlier here.
                let end = |end: &End| match end {
                    End::False => End::Done,
                    other => other.clone(),
                };
                assert_eq!(found.0, wanted.0, "SEED={seed}, {goal}\n{clause}");
                assert_eq!(end(&found.1), end(&wanted.1), "SEED={seed}, {goal}\n{clause}");
            }
        }
        count += evaluated(&mut here);
        assert!(count > PREDICATES / 2, "SEED={seed}: only {count} goals ran without the machine");
        assert_eq!(evaluated(&mut there), 0);
    }
}

fn generated_handlers_do_what_the_machine_does() {
    for seed in seeds() {
        let text = program(seed);
        let mut here = node(&text, true, Options::agent());
        let mut there = node(&text, false, Options::agent());
        let events: Vec<_> =
            (0..PREDICATES).flat_map(|n| [format!("run({n})"), format!("once({n})")]).collect();
        for some in events.chunks(7) {
            let some: Vec<&str> = some.iter().map(String::as_str).collect();
            if survived(|| there.events(&some)).is_none() {
                break;
            }
            here.events(&some);
            for (name, arity) in [("out", 2), ("f", 1), ("g", 2)] {
                let (found, wanted) = (here.facts(name, arity), there.facts(name, arity));
                assert_eq!(found, wanted, "SEED={seed}, {some:?}\n{text}");
            }
            assert_eq!(here.failures(), there.failures(), "SEED={seed}, {some:?}\n{text}");
        }
    }
}

fn answers_before_a_goal_needs_the_machine_are_sent_once() {
    let text = "
        :- use_module(library(synod)).
        n(X) :- between(1, 5, X).
        m(X) :- n(X), ( X < 4 -> true ; current_op(X, _, mod) -> true ; atom(X) ).
        k(X) :- n(X), ( X < 4 -> true ; throw(up) ).
        h(X) :- n(X), ( X < 4 -> true ; current_op(X, _, mod) ).";
    let mut node = Node::start(text, Options::side());
    let answers = |upto: u64| (1..=upto).map(|n| format!("X = {n}")).collect::<Vec<_>>();
    assert_eq!(node.query("n(X)"), (answers(5), End::Done));
    assert_eq!(node.query("m(X)").0, answers(3));
    assert_eq!(node.query("h(X)").0, answers(3));
    let (found, end) = node.query("k(X)");
    assert_eq!(found, answers(3));
    assert!(matches!(&end, End::Error { text, .. } if text == "up"), "{end:?}");
}

fn a_handler_that_needs_the_machine_runs_there_after_others() {
    let text = "
        :- use_module(library(synod)).
        :- replicated(f/1).
        on(event(_, _, here(X))) :- assertz(f(X)).
        on(event(_, _, there(X))) :- assertz(f(X)), write(X), flush_output, assertz(f(again)).
        on(event(_, _, fails(X))) :- assertz(f(X)), fail.";
    let mut node = Node::start(text, Options::agent());
    node.events(&["here(1)", "here(2)", "there(3)", "other", "here(4)", "fails(5)", "here(6)"]);
    assert_eq!(node.facts("f", 1), ["f(1)", "f(2)", "f(3)", "f(again)", "f(4)", "f(6)"]);
    assert_eq!(node.printed(), "3");
    assert_eq!(node.failures().len(), 1);
    assert_eq!(node.proposals.len(), 1, "they are one transaction");
}

fn a_program_that_changes_what_is_built_in_runs_in_the_machine() {
    for more in [
        "goal_expansion(n(X), X = expanded).",
        "term_expansion(n(1), n(expanded)).",
        ":- set_prolog_flag(occurs_check, true).",
    ] {
        let text = format!(":- use_module(library(synod)).\n{more}\nn(1).\nm(X) :- n(X).");
        let mut node = Node::start(&text, Options::side());
        let found = node.query("m(X)");
        assert_eq!(evaluated(&mut node), 0, "{more}");
        let mut there = Node::start(&text, Options { evaluates: false, ..Options::side() });
        assert_eq!(found, there.query("m(X)"), "{more}");
    }
}

fn a_call_of_another_agent_is_made_once() {
    let text = "
        :- use_module(library(synod)).
        :- replicated(f/1).
        on(event(_, _, here)) :- shop::n(X), X > 1, assertz(f(X)).
        on(event(_, _, there)) :- shop::n(X), X > 2, write(X), flush_output, assertz(f(X)).
        on(event(_, _, throws)) :- shop::n(_).";
    let answers = |call: u64, numbers: &[i64], more: bool| ToEngine::CallAnswers {
        call,
        answers: numbers.iter().map(|n| encoded(&format!("answer(n({n}), [])"))).collect(),
        more,
        error: None,
        output: vec![],
    };
    let mut node = Node::start(text, Options::agent());
    let asked = |node: &mut Node| {
        let asked = std::mem::take(&mut node.frames);
        let (last, asked) = asked.split_last().unwrap();
        node.frames.push(last.clone());
        asked
            .iter()
            .map(|frame| format!("{frame:?}").split(' ').next().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    node.calls.extend([answers(1, &[1, 2], true)]);
    node.events(&["here"]);
    assert_eq!(node.facts("f", 1), ["f(2)"]);
    assert_eq!(asked(&mut node), ["Call", "CallClose"]);
    // The machine gets the same answers, and asks for more itself.
    node.calls.extend([answers(2, &[1, 2], true), answers(2, &[3, 4], true)]);
    node.events(&["there"]);
    assert_eq!(node.facts("f", 1), ["f(2)", "f(3)"]);
    assert_eq!(node.printed(), "3");
    assert_eq!(asked(&mut node), ["Call", "CallMore", "CallClose"]);
    let thrown = ToEngine::CallAnswers {
        call: 3,
        answers: vec![],
        more: false,
        error: Some(encoded("up")),
        output: b"printed".to_vec(),
    };
    node.calls.extend([thrown]);
    node.events(&["throws"]);
    assert_eq!(node.failures(), ["up"]);
    assert_eq!(node.printed(), "3printed");
    assert_eq!(asked(&mut node), ["Call"]);
}

fn strings_have_the_same_order_in_both() {
    let text = "
        :- use_module(library(synod)).
        s(X) :- member(L, [[\"anna\",\"ann\",\"bo\"], [\"b\",[1]], [[1],\"b\"], [\"b\",\"a\"], [[a,1],\"ab\"]]), sort(L, X).
        c(A-O-B) :- member(A, [\"a\",\"ab\",\"b\",[1],[a,1],f(1)]), member(B, [\"a\",\"ab\",[a|_],[1],\"abc\"]), compare(O, A, B).";
    let mut here = Node::start(text, Options::side());
    let mut there = Node::start(text, Options { evaluates: false, ..Options::side() });
    for goal in ["s(X)", "c(X)"] {
        assert_eq!(here.query(goal).0, there.query(goal).0, "{goal}");
    }
}

/// Makes each goal the body of a clause of `text`, and compares its solutions with the machine's. Returns the goals that have
/// needed the machine.
pub(crate) fn needing_machine<'a>(
    text: &str,
    files: &[(&'static str, &str)],
    goals: &'a str,
) -> Vec<&'a str> {
    let goals: Vec<_> = goals.split(";;").map(str::trim).collect();
    let mut text = format!(
        ":- use_module(library(synod)).\n{text}\n\
         all(N, All) :- catch(findall(X-Y, goal(N, X, Y), All), error(All, _), true).\n"
    );
    for (n, goal) in goals.iter().enumerate() {
        writeln!(text, "goal({n}, X, Y) :- {goal}.\ngoal({n}, last, clause).").unwrap();
    }
    let [mut here, mut there] = [true, false].map(|evaluates| {
        let files = files.iter().map(|(name, text)| (*name, text.as_bytes().to_vec())).collect();
        Node::start(&text, Options { evaluates, files, ..Options::side() })
    });
    let mut left = Vec::new();
    for (n, goal) in goals.into_iter().enumerate() {
        let [found, wanted] = [&mut here, &mut there].map(|node| {
            let (answers, end) = node.answers(&format!("all({n}, All)"), GoalKind::Terms);
            let answer = answers.first().unwrap_or_else(|| panic!("{goal}: {end:?}"));
            Term::decode(answer.bindings[0].term.as_ref().unwrap()).unwrap().to_string()
        });
        assert_eq!(found, wanted, "{goal}");
        left.extend(std::mem::take(&mut here.fallbacks).first().map(|_| goal));
    }
    left
}

fn lists_are_taken_apart_as_in_the_machine() {
    let text = r#"list(L) :- member(L, [[1], [1,2|_], "a", "é€x", [a|b], [[]], [a,b|_], [1|"ab"], [f(_)]])."#;
    let goals = r#"
        list(L), functor(L, X, Y) ;; list(X), functor(X, '.', 2) ;; list(X), functor(X, f, _) ;; functor(X, '.', 2) ;;
        list(L), between(0, 3, X), arg(X, L, Y) ;; list(X), arg(1, X, a) ;; list(X), arg(2, X, []) ;; list(X), arg(2, X, [Y|_]) ;;
        list(L), L =.. X ;; list(L), L =.. [_, X, Y] ;; list(X), X =.. [f|Y] ;; list(X), X =.. [_, Y] ;; list(L), L =.. Y, X =.. Y ;;
        X =.. ['.', a, "bc"], atom_chars(Y, X) ;; maplist(functor, ["ab", [1]], X, Y) ;; [] =.. X"#;
    for imports in ["", ":- use_module(library(swi))."] {
        assert_eq!(needing_machine(&format!("{imports}\n{text}"), &[], goals), [""; 0]);
    }
}

fn integers_and_floats_have_the_machines_order() {
    let text = "
        n(N) :- member(N, [2, 9.5, -1, 2.0, 0, 0.0, -7.5, 1.0e30, 100000000000000000000, 9007199254740993, 9007199254740992.0]).
        all(Ns) :- findall(N, n(N), Ns).";
    let goals = "
        n(A), n(B), X = A-B, compare(Y, A, B) ;; n(X), n(Y), X @< Y ;; n(X), n(Y), f(1, [X]) @>= f(1, [Y]) ;; all(L), sort(L, X) ;;
        all(L), sort([a, f(2), f(9.5)|L], X) ;; findall(N-K, ( member(K, [b, a]), n(N) ), L), keysort(L, X) ;; setof(N, n(N), X) ;;
        bagof(K, ( member(K, [b, a]), n(X) ), Y) ;; all(L), list_to_set([2|L], X) ;; all(L), list_to_ord_set(L, X), ord_union(X, [5.5, 3], Y) ;;
        findall(N-N, n(N), L), list_to_assoc(L, A), assoc_to_keys(A, X), get_assoc(2.0, A, Y) ;; A is rdiv(1, 3), compare(X, 9.5, A)";
    assert_eq!(needing_machine(text, &[], goals), [""; 0]);
    let of_swi = format!(
        "{goals} ;; all(L), msort(L, X), sort(0, @>=, L, Y) ;; all(L), predsort(compare, L, X), max_member(Y, L)"
    );
    let text = format!(":- use_module(library(swi)).\n{text}");
    assert_eq!(needing_machine(&text, &[], &of_swi), [""; 0]);
}

fn a_cut_in_a_goal_that_was_built_reaches_as_far_as_in_the_machine() {
    let text = "p(1). p(2). p(3).\nsame(G, G).\nrun(G) :- G.";
    let goals = r"
        G = (p(X), !), call(G) ;; G = (p(X), !, p(Y)), G ;; p(Y), run((p(X), !)) ;; run((p(X), ! ; X = 4)) ;; p(X), run(!) ;;
        run((p(X), ( X > 1 -> ! ; true ), p(Y))) ;; run((p(X), ( X > 1 -> true ; ! ))) ;; run((p(X), ( p(Y), ! -> true ; fail ))) ;;
        run((( !, fail -> X = 1 ; X = 2 ) ; X = 3)) ;; run((p(X), ( ! -> p(Y) ))) ;; run((p(X), \+ ( !, fail ))) ;; run((p(X), call(!))) ;;
        run((p(X), findall(Z, ( p(Z), ! ), Y))) ;; run((p(X), catch(( p(Y), ! ), _, true))) ;; run((p(X), !, fail ; X = 4)) ;;
        run((p(X), forall(( p(Z), ! ), Z = 1))) ;; same(C, !), run((p(X), C)) ;; C = !, G = (p(X), C), call(G) ;; same(C, !), p(X), C ;;
        same(G, (p(X), !)), findall(X, G, Y) ;; same(G, (p(X), !, X > 1)), \+ G ;; same(G, (p(X), !, throw(X))), catch(G, Y, true) ;;
        maplist(call, [(p(X), !), (p(Y), Y > 1, !)]) ;; call(',', p(X), !) ;; run((((p(X), !), p(Y)), !))";
    assert_eq!(needing_machine(text, &[], goals), [""; 0]);
    // The machine has these as terms, and sees a cut that is there when the call begins.
    let bound_earlier = r"
        same(C, !), call((p(X), C)) ;; same(C, !), findall(Z, (p(Z), C), X) ;; same(C, (!, fail)), \+ (C ; true) ;;
        run((p(X), C = !, C)) ;; run((p(X), user:!)) ;; run((!, 1))";
    needing_machine(text, &[], bound_earlier);
}

fn floats_and_pairs_in_answers_are_written_as_by_the_machine() {
    let plain = r#"21.5 ;; -0.25 ;; 1.0e22 ;; 1.5e-7 ;; 0.0 ;; 1.0e15 ;; [fan-41.5, pump-23] ;; "a"-3 ;; a-b-c ;; f(k-[])-'B c' ;; []-[1-2] ;; 1-1.0e-9"#;
    let others = "a-(b-c) ;; a-(-1) ;; (-1)-a ;; a-(-2.5) ;; (a=b)-c ;; (-)-a ;; mod-1";
    let values: Vec<_> = plain.split(";;").chain(others.split(";;")).collect();
    for operator in ["", ":- op(200, xfy, -)."] {
        // With a variable beside it, the machine writes a value itself.
        let mut text = format!(":- use_module(library(synod)).\n{operator}\n");
        for (n, value) in values.iter().enumerate() {
            writeln!(text, "value({n}, ({value}), Y) :- ( Y == none -> true ; Y = f(_) ).")
                .unwrap();
        }
        let mut node = Node::start(&text, Options::side());
        for (n, value) in values.iter().enumerate() {
            let wanted = node.query(&format!("value({n}, X, Y)")).0.remove(0);
            node.fallbacks.clear();
            let found = node.query(&format!("value({n}, X, none)")).0.remove(0);
            assert_eq!(format!("{found}, Y = f(_A)"), wanted, "{operator}");
            let is_plain = operator.is_empty() && n < plain.split(";;").count();
            assert!(!is_plain || node.fallbacks.is_empty(), "{value}");
        }
    }
}

fn an_engine_that_waits_has_no_time_limit() {
    let limits = Limits { time_ms: 300, memory_bytes: 0, inferences: 0 };
    let mut node = Node::start("p(1).", Options { limits, ..Options::side() });
    assert_eq!(node.query("p(X)").0, ["X = 1"]);
    // Nothing tells of a limit that does not strike.
    std::thread::sleep(std::time::Duration::from_millis(900));
    assert_eq!(node.query("p(X)").0, ["X = 1"]);
}

/// The program changes a library's predicate in the machine alone, as a fault of Synod might.
fn a_run_that_only_reports_a_failure_commits_nothing() {
    let program = "
        :- use_module(library(synod)).
        :- replicated(entered/1).
        :- initialization(( synod_own:undefine(user, memberchk, 2), G =.. [assertz, memberchk(_, _)], G )).
        enter(User) :- ( memberchk(User, [ada]) -> true ; User == eve -> fail ; _ is 1/0 ), assertz(entered(User)).
        on(event(_, _, knock(User))) :- enter(User).";
    let mut node = Node::start(program, Options::agent());
    node.events(&["knock(ada)", "knock(eve)", "knock(mallory)"]);
    assert_eq!(node.facts("entered", 1), ["entered(ada)"]);
    let failures = node.failures();
    assert!(
        failures.len() == 2 && failures.iter().all(|it| it.contains("fault of Synod")),
        "{failures:?}"
    );
    let mut node = Node::start(program, Options::side());
    let (answers, end) = node.transact("enter(mallory)");
    assert!(answers.is_empty() && format!("{end:?}").contains("fault of Synod"), "{end:?}");
    assert_eq!(node.facts("entered", 1), [""; 0]);
}
