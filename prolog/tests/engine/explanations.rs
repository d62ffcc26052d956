//! Proofs, traces and the places of failures. The cases are in `tests/explanations`: programs with lines `%? KIND GOAL`, each
//! followed by what is expected in lines `%  TEXT`.

use crate::node::{Node, Options, encoded, error_of, is_swi, term};
use synod_prolog::frame::*;

crate::tests! {
    proofs_show_rules_and_facts_and_how_far_clauses_got
    proofs_through_tables_are_well_founded
    handlers_are_located_and_traced
    a_caller_gets_no_more_than_from_a_query
    a_second_run_has_no_effects_and_is_limited_in_rate
}

fn read(name: &str) -> String {
    std::fs::read_to_string(format!("{}/tests/explanations/{name}", env!("CARGO_MANIFEST_DIR")))
        .unwrap()
}

fn explain(node: &mut Node, goal: &str, kind: GoalKind) -> Vec<String> {
    let (answers, end) = node.answers(goal, kind);
    assert!(node.proposals.is_empty(), "{:?}", node.proposals);
    let [answer] = &answers[..] else { return vec![error_of(&end).to_owned()] };
    let found = Explanation::decode(answer.term.as_ref().unwrap()).unwrap();
    let line = |step: &Step| {
        let Step { kind, port, goal, line, .. } = step;
        let mut text = format!("{}{kind:?} {port:?} {goal}", "  ".repeat(step.depth as usize));
        text.extend(step.file.rsplit_once('/').map(|(_, file)| format!(" {file}:{line}")));
        text.extend(step.fact.as_ref().map(|it| format!(" @{}.{}", it.index, it.n)));
        text + if step.is_cut { " ..." } else { "" }
    };
    let verdict = match &found.verdict {
        Verdict::Threw { text } => format!("Threw {}", text.split(',').next().unwrap()),
        other => format!("{other:?}"),
    };
    [verdict]
        .into_iter()
        .chain(found.steps.iter().map(line))
        .chain(found.incomplete.clone())
        .collect()
}

/// Returns the places of the handlers that have failed since the last call.
fn places(node: &mut Node) -> Vec<String> {
    let failed = node.proposals.drain(..).flat_map(|(run, _)| match run {
        Run::Batch { failed, .. } => failed,
        _ => Vec::new(),
    });
    failed.map(|it| shown(it.place)).collect()
}

fn shown(place: Option<Place>) -> String {
    place.map_or("nowhere".into(), |it| it.to_string())
}

fn run_case(program: &str, facts: &[String], kind: &str, goal: &str) -> Vec<String> {
    let is_goal = ["why", "trace"].contains(&kind);
    let mut options = if is_goal { Options::side() } else { Options::agent() };
    options.facts = facts.iter().map(|it| term(it)).collect();
    options.files = ["fees.pl", "included.pl"].map(|it| (it, read(it).into_bytes())).into();
    match kind {
        "time" => options.limits.time_ms = 700,
        "inferences" => options.limits.inferences = 100_000,
        _ => {}
    }
    let mut node = Node::start(program, options);
    node.locates = true;
    let events =
        || goal.split(" then ").map(|it| Trigger::Timer { term: encoded(it) }).collect::<Vec<_>>();
    match kind {
        "why" => explain(&mut node, goal, GoalKind::Why { max_steps: 40 }),
        "trace" => explain(
            &mut node,
            "true",
            GoalKind::Trace {
                only: Vec::new(),
                triggers: events(),
                later: vec![],
                logged: None,
                time: 5_000_000,
                max_steps: 20,
            },
        ),
        "where" => {
            node.handle(events());
            places(&mut node)
        }
        _ => {
            node.expect_next();
            node.send(&ToEngine::Locate {
                trigger: events().remove(0),
                counts: kind == "inferences",
            });
            let FromEngine::Located { place } = node.next_frame() else { panic!("no reply") };
            node.expect_next();
            vec![shown(place)]
        }
    }
}

fn check(name: &str, facts: &[String]) {
    let text = read(name);
    let mut parts = text.split("\n%? ");
    let (program, mut differs) = (parts.next().unwrap(), false);
    for case in parts {
        let (kind, goal) = case.lines().next().unwrap().split_once(' ').unwrap();
        let found = run_case(program, facts, kind, goal);
        // The engines put spaces around different operators.
        let tight = |line: &str| (line.find(|c| c != ' '), line.replace(' ', ""));
        let expected = case.lines().filter_map(|it| it.strip_prefix("%  "));
        if !expected.map(tight).eq(found.iter().map(|it| tight(it))) {
            println!("%? {kind} {goal}\n%  {}", found.join("\n%  "));
            differs = true;
        }
    }
    assert!(!differs, "the cases above are not as in {name}");
}

fn stock() -> [String; 2] {
    ["stock(fig,3)", "stock(plum,0)"].map(str::to_owned)
}

fn proofs_show_rules_and_facts_and_how_far_clauses_got() {
    if is_swi() {
        check("swi.pl", &[]);
    }
    check("proofs.pl", &stock());
}

fn proofs_through_tables_are_well_founded() {
    let edges = (0..200).flat_map(|n| [n + 1, 3 * n].map(|to| format!("edge({n},{})", to % 200)));
    let small = ["edge(a,b)", "edge(b,a)", "edge(b,c)"].map(str::to_owned);
    check("tables.pl", &small.into_iter().chain(edges).collect::<Vec<_>>());
}

fn handlers_are_located_and_traced() {
    check("handlers.pl", &stock());
}

fn a_caller_gets_no_more_than_from_a_query() {
    let program = ":- use_module(library(synod)).\n:- replicated(f/0).\n:- exported([p/0, w/0]).\n\
        p :- secret(_).\nsecret(42).\nw :- assertz(f).\n";
    let mut node = Node::start(program, Options::side());
    node.is_restricted = true;
    let mut why = |goal| explain(&mut node, goal, GoalKind::Why { max_steps: 40 });
    assert_eq!(
        why("p"),
        ["True", "Rule Exit p ...", "the program exports its answers, and not its rules"]
    );
    assert!(why("secret(X)")[0].starts_with("error(permission_error(call,remote,"));
    assert!(why("w")[0].contains("it would write"));
}

fn a_second_run_has_no_effects_and_is_limited_in_rate() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().to_str().unwrap();
    let program = format!(
        ":- use_module(library(synod)).
         on(engine) :- open('{path}/kept', write, _, [alias(kept)]).
         on(event(_, _, kept)) :- write(kept, x), flush_output(kept), write(x), write(user_error, said), nl(user_error), 1 > 2.
         on(event(_, _, opens)) :- open('{path}/new', append, S), write(S, x), close(S), 1 > 2.
         on(event(_, _, calls)) :- remote(bert, n(N), []), N > 7.
         on(event(_, _, fails)) :- 1 > 2.\n"
    );
    let mut options = Options::agent();
    options.sandbox.write.push(path.to_owned());
    let mut node = Node::start(&program, options);
    node.locates = true;
    node.handle(vec![Trigger::Engine]);
    // A second call would find no reply here.
    let answers = vec![encoded("answer(n(7),[])")];
    node.calls.push_back(ToEngine::CallAnswers {
        call: 1,
        answers,
        more: false,
        error: None,
        output: vec![],
    });
    node.events(&["calls", "kept", "opens"]);
    assert_eq!((node.printed(), node.stderr().matches("said").count()), ("x".into(), 1));
    assert_eq!(
        places(&mut node),
        [">/2 in on/1 (program.pl:5)", "1>2 in on/1 (program.pl:3)", "nowhere"]
    );
    for file in ["kept", "new"] {
        assert_eq!(std::fs::read(folder.path().join(file)).unwrap(), b"x");
    }
    node.events(&["fails"; 50]);
    assert!(places(&mut node).iter().filter(|it| *it == "nowhere").count() >= 44);
}
