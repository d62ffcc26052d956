//! Goals in a group must end as they do one by one.
//!
//! `SEEDS=N` sets the number of generated groups, and `SEED` the first one.

use super::node::{Node, Options, either, error_of, term};
use super::oracle::{Random, seeds};
use synod_core::command::Command;
use synod_core::kb::ORDERED;
use synod_core::level::Level;
use synod_prolog::activity::{Commit, attempt_goal};
use synod_prolog::frame::*;

crate::tests! {
    generated_transactions_end_as_they_do_one_by_one
    generated_reads_end_as_they_do_one_by_one
    what_would_act_outside_is_left_out_before_it_acts
    attempts_of_activities_share_an_engine_unless_they_write
    each_member_has_its_own_caller_and_limits
    a_commit_conflicts_with_what_a_fork_or_a_failed_member_has_read
    after_a_conflict_a_transaction_finds_no_clause_of_its_earlier_run
    each_live_goal_tells_its_own_reads
    a_live_goal_leaves_out_the_passes_that_are_known
    a_live_goal_whose_passes_depend_on_each_other_tells_none
    a_slow_member_is_given_up_and_the_others_are_not_lost
}

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated([p/2, r/2+ordered(2)]).
:- dynamic(own/1).
:- invariant(large(K), (p(K, N), N > 12)).
:- exported(add(+key:integer, +amount:integer, -total:integer), [writes, to(users)]).
:- exported(who(-name:atom), [writes, to(users)]).
:- exported(get(+key:integer, -total:integer), [to(users)]).
:- exported(some(-n:integer), [answers(2), to(users)]).
:- exported(spin(-n:integer), [writes, inferences(10000), to(users)]).
add(K, N, Total) :- ( retract(p(K, Old)) -> true ; Old = 0 ), Total is Old+N, assertz(p(K, Total)).
who(Name) :- caller(user(Name)), setup_call_cleanup(true, true, assertz(r(Name, 0))).
get(K, Total) :- p(K, Total).
some(N) :- member(N, [1, 2, 3]).
spin(N) :- repeat, N = 1, fail.
:- table(seen/1).
seen(K) :- p(K, _).
joined(V) :- r(0, _), p(K, J), K > 0, r(J, V).
";

fn start(options: Options) -> Node {
    let mut node = Node::start(PROGRAM, options);
    node.state.apply(0, &Command::Raise { level: Level::SECOND, last_id: 0 }.encode());
    node.claim("r", 2, &[ORDERED + 2]);
    node
}

fn member(text: &str, kind: GoalKind) -> Member {
    let goal = match text.split_once(" {") {
        Some((name, rest)) => GoalText::Typed { name: name.into(), body: format!("{{{rest}") },
        None => GoalText::Text { text: text.into() },
    };
    Member { id: 1, goal, kind, chunk: 100, context: GoalContext::at(0) }
}

pub(crate) fn transactions(texts: &[&str]) -> Vec<Member> {
    texts.iter().map(|text| member(text, GoalKind::Transact)).collect()
}

fn send(node: &mut Node, members: &[Member], slice_ms: u32) {
    let mut members = members.to_vec();
    members[0].context.at_least = node.state.index();
    node.send(&ToEngine::Group { members, is_fresh: true, slice_ms });
}

fn results(node: &mut Node) -> Vec<MemberResult> {
    let (mut answers, mut output) = (Vec::new(), Vec::new());
    loop {
        match node.next_frame() {
            FromEngine::Group { results, .. } => return results,
            FromEngine::Effects { run, effects } => node.proposals.push((run, effects)),
            FromEngine::Answers { answers: some, end, output: printed, .. } => {
                answers.extend(some);
                output.extend(printed);
                if end != End::Running {
                    let (reads, has_asked_node) = (Reads::default(), false);
                    return vec![MemberResult::Ended {
                        answers,
                        end,
                        output,
                        reads,
                        has_asked_node,
                    }];
                }
            }
            other => panic!("{other:?}: {}", node.stderr()),
        }
    }
}

pub(crate) fn run(node: &mut Node, members: &[Member]) -> Vec<MemberResult> {
    send(node, members, 0);
    results(node)
}

/// Returns the answers and the output of a member, and how it has ended unless that is with an answer.
pub(crate) fn told(result: &MemberResult) -> String {
    let MemberResult::Ended { answers, end, output, .. } = result else {
        return format!("{result:?}");
    };
    let end = match end {
        End::Done => None,
        End::False => answers.is_empty().then(|| "false".to_owned()),
        End::Error { .. } => Some(error_of(end).to_owned()),
        other => Some(format!("{other:?}")),
    };
    let texts: Vec<_> = answers.iter().map(|it| it.text.clone()).chain(end).collect();
    format!("{}{}", String::from_utf8_lossy(output), texts.join(" ; "))
}

fn all_told(results: &[MemberResult]) -> Vec<String> {
    results.iter().map(told).collect()
}

fn effects(node: &mut Node) -> Vec<Effect> {
    node.proposals.drain(..).flat_map(|(_, effects)| effects).collect()
}

const READS: &[&str] = &[
    "p($, X)",
    "p(X, Y)",
    "\\+ p($, _)",
    "findall(K, seen(K), Ks), sort(Ks, Z)",
    "count_facts(r(_, _), C)",
    "ascending(T, r(_, T), [T >= $])",
    "write(hello($))",
    "agent_log(info, \"at ~w\", [$])",
    "catch(atom_length(_, _), error(E, _), true)",
    "dif(W, $)",
    "fail",
    "throw(no($))",
    // These need a fork, and must find nothing that another member has left.
    "assertz(own($)), findall(O, own(O), Own)",
    "op(700, xfx, ===>), Op = '===>'(a, $)",
    "findall(O, own(O), Left), Plain = '===>'(a, $)",
];

const WRITES: &[&str] = &[
    "add($, $, A)",
    "add($, $, B)",
    "assertz(r($, $))",
    "asserta(r($, $))",
    "retract(r($, _))",
    "retractall(p($, _))",
    "retract_range(U, r(_, U), [U < $])",
    "broadcast(done($))",
    "send(bert, hi($))",
    "( transaction(( add($, 1, _), assertz(r(9, 9)), fail )) ; true )",
    "transaction(add($, 2, _))",
    "catch(refuse(why($)), _, true)",
    "assertz(own($)), add($, 1, F)",
    "assertz(p($, 13))",
];

fn generated(random: &mut Random, kind: &GoalKind) -> Member {
    let writes = *kind == GoalKind::Transact;
    let text = match random.below(6) {
        0 if writes => r#"add {"key": $, "amount": $}"#.to_owned(),
        0 => r#"get {"key": $}"#.to_owned(),
        _ => {
            let parts = (0..=random.below(3)).map(|_| {
                let among = if writes && random.below(3) > 0 { WRITES } else { READS };
                random.pick(among)
            });
            parts.collect::<Vec<_>>().join(", ")
        }
    };
    let digit = |c| if c == '$' { char::from(b'1' + random.below(3) as u8) } else { c };
    member(&text.chars().map(digit).collect::<String>(), kind.clone())
}

/// The engine that runs goals one by one has no evaluator.
fn compare(kind: &GoalKind, mut prepare: impl FnMut(&mut Node)) {
    let mut shared = start(Options::side());
    let mut single = start(Options { evaluates: false, ..Options::side() });
    prepare(&mut shared);
    prepare(&mut single);
    for seed in seeds() {
        let mut random = Random::new(seed);
        let members: Vec<_> = (0..24).map(|_| generated(&mut random, kind)).collect();
        shared.conflicts = (seed % 2) as u32;
        let results = run(&mut shared, &members);
        for (member, result) in members.iter().zip(&results) {
            let alone = run(&mut single, std::slice::from_ref(member));
            assert_eq!(told(result), told(&alone[0]), "seed {seed}: {:?}", member.goal);
        }
        assert!(shared.proposals.len() <= 1, "seed {seed}");
        assert_eq!(effects(&mut shared), effects(&mut single), "seed {seed}");
        for name in ["p", "r"] {
            assert_eq!(shared.facts(name, 2), single.facts(name, 2), "seed {seed}");
        }
    }
}

fn generated_transactions_end_as_they_do_one_by_one() {
    compare(&GoalKind::Transact, |_| {});
}

fn generated_reads_end_as_they_do_one_by_one() {
    let facts = ["p(1, 5)", "p(2, 7)", "r(1, 3)", "r(2, 1)"];
    compare(&GoalKind::Query, |node| facts.iter().for_each(|fact| node.assert(fact)));
}

fn what_would_act_outside_is_left_out_before_it_acts() {
    // The node of this test has no reply for a call or a question, and would panic.
    let mut node = start(Options::side());
    let mut members = transactions(&[
        "add(1, 1, T)",
        "add(2, 1, _), bert::g",
        "add(2, 1, _), catch(bert::g, _, true)",
        "assertz(own(1)), add(2, 1, _), catch(once_outside(k, true), _, true)",
        "add(2, 1, _), catch(http_request(\"http://127.0.0.1/\", _, []), _, true)",
        "assertz(own(1)), add(2, 1, _), halt",
        "add(2, 1, _)",
        "p(1, T)",
        "add(1, 1, T)",
    ]);
    members[6..8].iter_mut().for_each(|it| it.context.is_read_only = true);
    members.push(member("true", GoalKind::Query));
    let alone = "Alone";
    let wanted = ["T = 1", alone, alone, alone, alone, alone, alone, "T = 1", "T = 2", alone];
    assert_eq!(all_told(&run(&mut node, &members)), wanted);
    assert_eq!(node.facts("p", 2), ["p(1,2)"]);
    assert_eq!(node.proposals, [(Run::Group { done: vec![0, 7, 8] }, vec![])]);

    let reads =
        ["assertz(p(3, 1))", "send(bert, hi)", "linearizable(true)", "as_of(1, true)", "p(1, T)"];
    let results = run(&mut node, &reads.map(|text| member(text, GoalKind::Query)));
    assert_eq!(all_told(&results), [alone, alone, alone, alone, "T = 2"]);
    assert_eq!((node.proposals.len(), node.frames.len()), (1, 0));

    let folder = tempfile::tempdir().unwrap();
    let (file, mut options) = (folder.path().join("kept"), Options::side());
    std::fs::write(&file, "").unwrap();
    options.sandbox.write.push(folder.path().to_string_lossy().into_owned());
    let delete = format!("delete_file(\"{}\")", file.display());
    let members = transactions(&[&delete, "catch(add(1, 1, T), _, fail)"]);
    assert_eq!(all_told(&run(&mut start(options), &members)), [alone, "T = 1"]);
    assert!(file.exists());
}

fn attempts_of_activities_share_an_engine_unless_they_write() {
    let mut node = start(Options::side());
    for (commit, is_atomic) in [(Commit::Result, true), (Commit::Each, false)] {
        let members = ["some(2)", "assertz(p(1, 1))", "some(4)"].map(|work| {
            let term = attempt_goal(term(work), 1, commit).encode().unwrap();
            Member { goal: GoalText::Term { term }, ..member("", GoalKind::Call) }
        });
        let before = node.state.index();
        let ends = run(&mut node, &members).into_iter().map(|result| match result {
            MemberResult::Ended { answers, .. } => Some(answers.len()),
            _ => None,
        });
        // Without the evaluator, it is not known whether a transaction will write.
        let is_shared = either(true, !is_atomic);
        let wanted = if is_shared { [Some(1), None, Some(0)] } else { [None; 3] };
        assert_eq!(ends.collect::<Vec<_>>(), wanted, "{is_atomic}");
        assert_eq!(node.state.index(), before);
    }
}

fn each_member_has_its_own_caller_and_limits() {
    let of = |name: &str, mut member: Member| {
        let [agent, claims] = [String::new(), "{}".to_owned()];
        let (node, role) = (name.to_owned(), Caller::USER.to_owned());
        member.context.caller = Some(Caller { is_acted: false, agent, node, claims, role });
        member
    };
    let mut node = start(Options::side());
    let [who, any] = ["who {}", "assertz(p(1, 1))"].map(|it| member(it, GoalKind::Transact));
    let members =
        [of("ada", who.clone()), of("ada", any.clone()), who.clone(), of("bob", who), any];
    let told = all_told(&run(&mut node, &members));
    assert!(told[0].contains("ada") && told[3].contains("bob"), "{told:?}");
    assert!(told[1].starts_with("error(permission_error(call,remote"), "{told:?}");
    assert_eq!([&told[2], &told[4]], ["false", "true"]);
    assert_eq!(node.facts("r", 2), ["r(ada,0)", "r(bob,0)"]);

    let some = member("some(N)", GoalKind::Query);
    let page = of("ada", Member { chunk: 2, ..some.clone() });
    let members = [page, some.clone(), Member { chunk: 1, ..some.clone() }];
    let wanted = ["N = 1 ; N = 2 ; More", "N = 1 ; N = 2 ; N = 3", "N = 1 ; More"];
    assert_eq!(all_told(&run(&mut node, &members)), wanted);
    // The limit of an export is for answers that there are, and not for a search that goes on without finding any.
    let members = [some, member("some(N), N < 3", GoalKind::Query)].map(|it| of("ada", it));
    let told = all_told(&run(&mut node, &members));
    assert!(told[0].contains("error(resource_error(answer_count),"), "{told:?}");
    assert!(told[1].starts_with("N = 1 ; N = 2") && !told[1].contains("error"), "{told:?}");

    let members = transactions(&["add(2, 1, _)", "spin {}"]).into_iter();
    send(&mut node, &members.map(|it| of("ada", it)).collect::<Vec<_>>(), 0);
    assert_eq!(node.next_frame(), FromEngine::Abandoned { member: 1 });
    assert_eq!(node.facts("p", 2), ["p(1,1)"]);
}

fn a_commit_conflicts_with_what_a_fork_or_a_failed_member_has_read() {
    let mut node = start(Options::side());
    for (goal, fact) in [
        ("p(1, X)", "p(1, 5)"),
        ("assertz(own(1)), p(2, X)", "p(2, 5)"),
        ("assertz(own(1)), ascending(X, r(_, X), [X > 3])", "r(1, 5)"),
    ] {
        // The replica is up to date, and does not get the next fact before its proposal.
        run(&mut node, &transactions(&["true"]));
        send(&mut node, &transactions(&[goal, "assertz(p(3, 0))"]), 0);
        node.assert(fact);
        assert_eq!(all_told(&results(&mut node)), ["X = 5", "true"], "{goal}");
    }
    node.unknown = Some("1-1".to_owned());
    let told = all_told(&run(&mut node, &transactions(&["add(1, 1, T), write(T)", "fail"])));
    assert!(told.iter().all(|it| it.starts_with("error(unknown(")), "{told:?}");
}

fn after_a_conflict_a_transaction_finds_no_clause_of_its_earlier_run() {
    let mut node = start(Options::side());
    for (key, others) in [(1, &[][..]), (2, &["true"])] {
        let goal = format!("add({key}, 1, T), assertz(own(T)), findall(O, own(O), L)");
        run(&mut node, &transactions(&["true"]));
        send(&mut node, &transactions(&[&[&*goal], others].concat()), 0);
        node.assert(&format!("p({key}, 5)"));
        assert_eq!(told(&results(&mut node)[0]), "T = 6, L = [6]");
        let after = format!("findall(N, p({key}, N), Ns), \\+ own(_)");
        assert_eq!(all_told(&run(&mut node, &transactions(&[&after]))), ["Ns = [6]"]);
    }
}

fn each_live_goal_tells_its_own_reads() {
    let mut node = start(Options::side());
    node.assert("p(1, 5)");
    node.replies.push_back(Ok(term("1000000")));
    let goals = ["seen(X)", "seen(X)", "assertz(own(1)), r(1, _)", "event_time(_)", "true"];
    let results = run(&mut node, &goals.map(|text| member(text, GoalKind::Live)));
    let read = results.iter().map(|result| match result {
        MemberResult::Ended { reads, has_asked_node, .. } => {
            (reads.facts.iter().map(|it| &*it.name).collect::<String>(), *has_asked_node)
        }
        other => panic!("{other:?}"),
    });
    let wanted = [("p", false), ("p", false), ("r", false), ("", true), ("", false)];
    assert_eq!(Vec::from_iter(read), wanted.map(|(names, asks)| (names.to_owned(), asks)));
    assert_eq!(all_told(&results[..2]), ["X = 1", "X = 1"]);
}

/// Returns the answers of a live goal, and its passes.
fn live(node: &mut Node, text: &str, known: Option<KnownPasses>) -> (String, Option<Box<Passes>>) {
    let mut goal = member(text, GoalKind::Live);
    goal.context.known = known.map(Box::new);
    let result = run(node, &[goal, member("true", GoalKind::Live)]).remove(0);
    let answers = told(&result);
    let MemberResult::Ended { reads, .. } = result else { panic!("{result:?}") };
    (answers, reads.passes)
}

fn start_with_rows() -> Node {
    let mut node = start(Options::side());
    for fact in (0..5).flat_map(|n| [format!("p({n}, {})", n % 2), format!("r({n}, 1{n})")]) {
        node.assert(&fact);
    }
    node
}

fn a_live_goal_leaves_out_the_passes_that_are_known() {
    let (mut node, goal) = (start_with_rows(), "joined(V)");
    let (answers, passes) = live(&mut node, goal, None);
    assert_eq!(answers, "V = 11 ; V = 10 ; V = 11 ; V = 10");
    assert_eq!(passes.is_some(), either(true, false));
    let Some(whole) = passes else { return };
    assert_eq!(Vec::from_iter(whole.solved.iter().map(|it| it.answers)), [0, 1, 1, 1, 1]);
    // Each pass has its own reads, although an earlier one has made the same call.
    let keys = |n: usize| &whole.solved[n].keys;
    assert!(keys(0).is_empty() && keys(1) == keys(3) && keys(2) == keys(4) && keys(1) != keys(2));
    assert_eq!(&whole.before, keys(2));

    node.assert("p(5, 3)");
    let known = KnownPasses { call: whole.call.clone(), orders: vec![0, 1, 3, 4] };
    let (answers, part) = live(&mut node, goal, Some(known));
    assert_eq!(answers, "V = 10 ; V = 13");
    let part = part.unwrap();
    assert_eq!(Vec::from_iter(part.solved.iter().map(|it| it.order)), [2, 5]);
    assert_eq!(part.orders, [0, 1, 2, 3, 4, 5]);
}

fn a_live_goal_whose_passes_depend_on_each_other_tells_none() {
    let mut node = start_with_rows();
    for goal in [
        "p(K, _), K > 2, !",
        "once(p(K, _))",
        "findall(K, p(K, _), Ks)",
        "( p(K, _) ; K = last )",
        "p(K, _), seen(K)",
        "p(K, _), assertz(own(K))",
    ] {
        assert_eq!(live(&mut node, goal, None).1, None, "{goal}");
    }
}

fn a_slow_member_is_given_up_and_the_others_are_not_lost() {
    // Long enough for the quick members on a busy machine.
    const SLICE_MS: u32 = 300;
    let mut node = start(Options::side());
    let slow = "add(2, 1, _), repeat, catch(p(3, _), _, true)";
    let members = transactions(&["add(1, 1, T)", slow, "add(1, 1, T)"]);
    run(&mut node, &transactions(&["\\+ catch(p(3, _), _, true)", "add(1, 1, _)"]));
    send(&mut node, &members, SLICE_MS);
    let told = all_told(&results(&mut node));
    assert_eq!(told[..2], ["T = 2", "Alone"]);
    // The evaluator may give up before the slice is over.
    assert!(["Later", "T = 3"].contains(&&*told[2]), "{told:?}");
    assert_eq!(node.facts("p", 2).len(), 1);

    let stuck = either("dif(_, a), repeat, fail", "sleep(30)");
    send(&mut node, &transactions(&[stuck]), 20);
    match node.next_frame() {
        FromEngine::Abandoned { member } => assert_eq!(member, 0),
        // Its slice was over before the machine got it.
        FromEngine::Group { results, .. } => assert_eq!(results[0], MemberResult::Alone),
        other => panic!("{other:?}"),
    }
}
