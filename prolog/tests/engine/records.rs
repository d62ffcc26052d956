//! The notes of runs, and runs that are repeated from them.

use super::members::{run, told, transactions};
use super::node::{Node, Options, either, encoded, error_of, term};
use synod_core::command::Op;
use synod_core::runs::{Input, RunNote, Work};
use synod_prolog::frame::*;
use synod_term::Term;

crate::tests! {
    each_goal_that_writes_is_followed_by_its_note
    a_record_never_makes_a_run_too_large
    a_past_call_runs_as_it_did
    a_handler_takes_again_what_it_took
    requests_keep_the_keys_that_released_logs_have
    a_changed_program_gets_what_is_recorded_and_names_the_rest
    notes_cause_no_commit_and_need_no_record_for_ids
    past_writes_are_carried_over_whole_or_not_at_all
}

const PROGRAM: &str = r#"
:- use_module(library(synod)).
:- replicated([p/1, count/1]).
:- invariant(negative(N), (count(N), N < 0)).
:- exported(add(+n:integer), [writes]).
:- exported(login(+password:secret(string)), [writes]).
:- exported(sign(-id:integer), [writes, to(users)]).
add(N) :- ( retract(count(Old)) -> true ; Old = 0 ), New is Old+N, assertz(count(New)).
login(_) :- this_node(_), add(1).
sign(Id) :- new_id(Id), caller(Who), caller_claim(role, Role), event_time(T), assertz(p(s(Id, Who, Role, T))).
fill(_, Atom, Times) :- forall(between(1, Times, _), assertz(p(Atom))).
shy :- assertz(p(shy)), refuse(no).
weak :- assertz(p(weak)), fail.
"#;

const RECORD: &str = ":- agent(record(all)).\n";
/// Has the goals of the program run in forks.
const SCRATCH: &str = ":- dynamic(own/1).
scratch :- \\+ own(_), assertz(own(1)), add(1).
lazy :- assertz(own(1)), add(1), fail.\n";

fn start(parts: &[&str], options: Options) -> Node {
    Node::start(&format!("{PROGRAM}{}", parts.concat()), options)
}

fn note_in(op: &Op) -> Option<RunNote> {
    if let Op::Note { note } = op { RunNote::decode(note) } else { None }
}

fn notes(node: &Node) -> Vec<RunNote> {
    node.drafts.iter().flatten().filter_map(note_in).collect()
}

/// Returns the facts and the notes of runs in the commits since the last call.
fn committed(node: &mut Node) -> Vec<String> {
    let text = |op: Op| match op {
        Op::Assert { fact, .. } => Some(Term::decode(&fact).unwrap().to_string()),
        op => Some(note_in(&op)?.note().to_string().replace("'$run'(anna,", "(")),
    };
    node.drafts.drain(..).flatten().filter_map(text).collect()
}

fn unrecorded(node: &Node) -> Vec<&str> {
    let effects = node.proposals.iter().flat_map(|(_, effects)| effects);
    effects
        .filter_map(|it| if let Effect::Unrecorded { what } = it { Some(&**what) } else { None })
        .collect()
}

fn with_record(note: &RunNote) -> Position {
    Position { taken: note.taken.encode().unwrap(), ..Position::new(0, 0, 9_000_000) }
}

fn past_call(note: &RunNote) -> Trigger {
    let Input::Recorded(goal) = &note.input else { panic!("{note:?}") };
    let (goal, caller) = (goal.encode().unwrap(), note.caller.encode().unwrap());
    Trigger::PastCall { position: with_record(note), goal, caller }
}

fn past_event(text: &str, note: &RunNote) -> Trigger {
    Trigger::Event { position: with_record(note), from: "bert".into(), term: encoded(text) }
}

fn answers(call: u64, goals: &[&str], more: bool, error: Option<&str>) -> ToEngine {
    let answers = goals.iter().map(|goal| encoded(&format!("answer({goal},[])"))).collect();
    ToEngine::CallAnswers { call, answers, more, error: error.map(encoded), output: vec![] }
}

fn each_goal_that_writes_is_followed_by_its_note() {
    let mut node = start(&[], Options::side());
    run(&mut node, &transactions(&["add {\"n\": 1}", "count(_)", "weak", "assertz(p(1))"]));
    node.query("assertz(p(2)), transaction(add(1))");
    let (call, goal) = ("(call(add,1),0,local,[],[])", "(goal(assertz,1),0,local,[],[])");
    let query = "(goal(',',2),0,local,[],[])";
    assert_eq!(committed(&mut node), ["count(1)", call, "p(1)", goal, "p(2)", "count(2)", query]);

    for rest in ["scratch :- add(1).\n", SCRATCH] {
        let mut node = start(&[RECORD, rest], Options::side());
        let login = "login {\"password\": \"pw\"}";
        let results = run(&mut node, &transactions(&["add(1+1)", login, "scratch"]));
        assert_eq!(told(&results[1]), "Later");
        run(&mut node, &transactions(&[login]));
        let expected = [
            "(call(add,1),0,local,input(add(1+1)),[])",
            "count(3)",
            "(call(scratch,0),1,local,input(scratch),[])",
            "count(4)",
            "(call(login,1),0,local,secret,[])",
        ];
        assert_eq!(committed(&mut node), expected);
    }
}

fn a_record_never_makes_a_run_too_large() {
    let mut node = start(&[RECORD], Options::side());
    // Each fact counts for 2^16 bytes, so 48 of them fill a transaction to the last byte.
    let overhead = encoded(&format!("p({})", "x".repeat(60_000))).len() - 60_000 + 8;
    let atom = "x".repeat((1 << 16) - overhead);
    let (answers, end) = node.transact(&format!("fill(a, {atom}, 48)"));
    assert_eq!(answers, ["true"], "{end:?}");
    assert_eq!(node.transact(&format!("fill({}, a, 1)", atom.repeat(9))).0, ["true"]);
    let inputs: Vec<_> = notes(&node).into_iter().map(|it| it.input).collect();
    assert!(inputs == [Input::TooLarge, Input::TooLarge]);
}

fn a_past_call_runs_as_it_did() {
    let draw = "draw :- random(X), assertz(p(X)).\n";
    let replies = vec![Ok(term("ids(7000, 7001)")), Ok(term("5000000"))];
    let mut first = start(&[RECORD, draw], Options { replies, ..Options::side() });
    let mut calls = transactions(&["sign {}", "draw", "draw"]);
    let claims = r#"{"role": "admin", "mail": "ann@example.com"}"#.into();
    let user = Caller {
        is_acted: false,
        agent: String::new(),
        node: "ann".into(),
        claims,
        role: "user".into(),
    };
    calls[0].context.caller = Some(user);
    run(&mut first, &calls);
    let (facts, recorded) = (first.facts("p", 1), notes(&first));
    assert_eq!(facts[0], r#"p(s(7000,user(ann),"admin",5.0))"#);
    assert_ne!(facts[1], facts[2]);
    assert!(!recorded[0].taken.to_string().contains("example"));

    for rest in ["scratch :- add(1).\nlazy :- weak.\n", SCRATCH] {
        let mut again = start(&[RECORD, ":- agent(batch(1)).\n", draw, rest], Options::agent());
        again.is_fixed = true;
        let others = ["scratch", "shy", "lazy", "gone", "add(-9)", "scratch"]
            .map(|goal| RunNote { input: Input::Recorded(term(goal)), ..recorded[0].clone() });
        again.handle(recorded.iter().chain(&others).map(past_call).collect());
        assert_eq!(
            (again.facts("p", 1), again.facts("count", 1)),
            (facts.clone(), vec!["count(2)".to_owned()])
        );
        let [(Run::Batch { failed, .. }, _)] = &again.proposals[..] else { panic!("not one list") };
        assert_eq!(failed.len(), 4, "{failed:?}");
        for (failed, why) in failed.iter().zip(["refused(no)", "failed", "existence", "negative"]) {
            assert!(failed.text.contains(why) && !failed.is_letter, "{failed:?}");
        }
        assert!(notes(&again).is_empty() && unrecorded(&again).is_empty());
    }
}

fn a_handler_takes_again_what_it_took() {
    let shared = "get_time(X) ; random(X) ; random_between(1, 999999999, X) ; X is random(999999999)
        ; X is random_float ; X is cputime ; random_permutation([1,2,3,4,5,6,7,8,9], X) ; statistics(walltime, X)";
    let scryer =
        "current_time(X) ; random(X) ; maybe, X = 1 ; uuidv4_string(X) ; statistics(runtime, X)";
    let swi = format!("{shared} ; uuid(X) ; uuid(X, [version(4)]) ; date(X)");
    let dialects = vec![(":- use_module(library(swi)).", shared), ("", scryer)];
    for (header, takes) in either(dialects, vec![("", &swi)]) {
        let program = format!(
            "{header}
            takes(X) :- ( {takes} ).
            takes(X) :- new_id(X) ; this_node(X) ; space_members(X) ; catch(bert::q(X), Ball, X = Ball).
            takes(X) :- once_outside(a, random(X)) ; once_outside(b, fail) ; random(X).
            takes(X) :- catch(once_outside(c, throw(down)), X, true).
            on(event(_, _, go)) :- forall(takes(X), assertz(p(X))).\n"
        );
        let replies = ["ids(7,8)", "[member(n1,voter)]", "none", "a", "none", "b", "none", "c"];
        let replies = replies.map(|it| Ok(term(it))).into();
        let mut first = start(&[RECORD, &program], Options { replies, ..Options::agent() });
        first.calls =
            [answers(1, &["q(1)"], true, None), answers(1, &["q(_)"], false, Some("up"))].into();
        first.events(&["go"]);
        assert_eq!(first.failures(), [""; 0]);
        assert!(first.replies.is_empty() && first.calls.is_empty());

        // This node has no reply to any request.
        let mut again = start(&[RECORD, &program], Options::agent());
        again.handle(vec![past_event("go", &notes(&first)[0])]);
        assert_eq!(again.facts("p", 1), first.facts("p", 1));
        assert_eq!(unrecorded(&again), [""; 0]);
    }
}

/// The keys are those that 0.5.0 has written for this handler. With others, its records would no longer be found.
fn requests_keep_the_keys_that_released_logs_have() {
    let program = "
        on(event(_, _, go)) :-
            this_node(_), space_members(_), outcome(\"1-2\", _), \\+ group_member(chat, _), \\+ group_member(_, _),
            blob_store(file, Hash), blob_file(Hash, _), remote_all([bert], q(_), _, [timeout(3)]), bert::q(_),
            http_request('http://example.com/', _, [method(post), timeout(3)]), assertz(p(1)).\n";
    let replies = ["[]", "unknown", "[]", "[]", "hash", "file(file)"].map(|it| Ok(term(it))).into();
    let mut node = start(&[RECORD, program], Options { replies, ..Options::agent() });
    let result = CallResult { answers: vec![], thrown: None, lost: None, output: vec![] };
    node.calls =
        [ToEngine::AllAnswers { results: vec![result] }, answers(1, &["q(1)"], false, None)].into();
    node.expect_next();
    node.send_triggers(vec![node.event("go")]);
    let frame = node.next_frame();
    assert!(matches!(frame, FromEngine::Http { .. }), "{frame:?}: {:?}", node.failures());
    node.send(&ToEngine::Reply { answer: Some(encoded("response-url")), error: None });
    node.expect_next();
    let keys: Vec<_> = notes(&node)[0]
        .taken
        .parts()
        .filter_map(|it| Some(it.parts().next()?.to_string()))
        .collect();
    let released = "node 6253092604298385439 1529736486098416133 -1142444607640731054 2811887323171269946 \
        4128418548393610390 924321091947704320 5520015212025978512 -2855340646225040101 -6396010336627685460";
    assert_eq!(keys.join(" "), released);
}

fn a_changed_program_gets_what_is_recorded_and_names_the_rest() {
    let program = "
        :- use_module(library(crypto)).
        on(event(_, _, old)) :- once(bert::q(_)), bert::r(_), fail.
        on(event(_, _, new)) :- bert::r(Y), forall(bert::q(X), assertz(p(X-Y))).
        on(event(_, _, more)) :- this_node(_), new_id(_), random(_), crypto_n_random_bytes(1, _), fail.\n";
    let mut node = start(&[RECORD, program], Options::agent());
    node.calls = [answers(1, &["q(1)"], true, None), answers(2, &["r(5)"], false, None)].into();
    node.events(&["old"]);
    node.calls = [answers(5, &["q(7)", "q(2)"], false, None)].into();
    node.is_fixed = true;
    node.handle(vec![past_event("new", &notes(&node)[0]), node.event("more")]);
    assert_eq!(node.facts("p", 1), ["p(1-5)", "p(2-5)"]);
    let lacks = [
        "calls to bert",
        "cryptographic random numbers",
        "new ids",
        "random numbers",
        "this_node/1",
    ];
    assert_eq!(unrecorded(&node), lacks);
}

fn notes_cause_no_commit_and_need_no_record_for_ids() {
    let program = "
        on(timer(idle)) :- this_node(_).
        on(changed(assertz(p(N)))) :- N > 0 -> add(N) ; true.
        on(event(_, _, plain)) :- add(1).
        on(event(_, _, id)) :- this_node(_), new_id(A), new_id(B), assertz(p(A-B)).\n";
    let idle = Trigger::Timer { term: encoded("idle") };
    let changed = |n: u32| {
        let (position, fact) = (Position::new(4, n, 0), encoded(&format!("p({n})")));
        Trigger::Changed { position, what: What::Assertz, fact }
    };
    let mut node = start(&[RECORD, program], Options::agent());
    node.handle(vec![idle.clone(), idle.clone()]);
    assert!(node.drafts.is_empty());
    node.handle(vec![idle.clone(), node.event("plain"), changed(0), changed(2), idle.clone()]);
    let of_timer = |n| format!("(nth({n}),0,[],[],[got(node,n1)])");
    let of_change = "(at(4,2),1,[],input(changed(assertz(p(2)))),[])";
    assert_eq!(committed(&mut node), [&of_timer(0), "count(3)", of_change, &of_timer(1)]);

    let replies = vec![Err(term("no_quorum")), Ok(term("ids(7,8)")), Ok(term("ids(8,9)"))];
    let mut node = start(&[program], Options { replies, ..Options::agent() });
    node.handle(vec![idle, changed(2), node.event("id")]);
    let [RunNote { work: Work::At(_), taken, .. }] = &notes(&node)[..] else { panic!() };
    assert_eq!(*taken, term("[ids(7,2)]"));

    let mut offline = start(&[], Options { replies: vec![Ok(Term::EMPTY); 2], ..Options::side() });
    assert!(error_of(&offline.query("new_id(X)").1).contains("(create,id,read_only),new_id/1"));
}

fn past_writes_are_carried_over_whole_or_not_at_all() {
    let write = |text: &str| {
        let what = if text.starts_with('+') { What::Assertz } else { What::Retract };
        PastWrite { what, fact: encoded(&text[1..]) }
    };
    let writes = |text: &str| Trigger::PastWrites {
        writes: text.split_whitespace().map(write).collect(),
        is_part: false,
    };
    let handler = "on(event(_, _, N)) :- setup_call_cleanup(true, true, true), add(N).\n";
    let mut node = start(&[handler], Options::agent());
    node.handle(vec![
        writes("+p(_) +p(1) +p(2) +p(1) +other(1) -other(2) +count(1)"),
        node.event("2"),
        writes("-p(1) -count(3)"),
        writes("+p(lost) -p(4711)"),
        writes("+count(-4711)"),
        node.event("5"),
    ]);
    assert_eq!(node.facts("p", 1)[1..], ["p(2)", "p(1)"]);
    assert_eq!([node.facts("count", 1), node.facts("other", 1)].concat(), ["count(5)"]);
    let failures = [
        "p/1: a fact that was retracted is not there",
        "count/1: the writes break the invariant negative",
    ];
    assert_eq!(node.failures(), failures);

    // Together, these are too large for one list.
    let many = |sign| (0..20_000).map(|n| format!("{sign}p(a{n:080}) ")).collect::<String>();
    node.handle(['+', '+', '-'].map(|sign| writes(&many(sign))).into());
    assert_eq!((node.facts("p", 1).len(), node.failures().len()), (20_003, 2));
}
