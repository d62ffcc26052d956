//! The engine of an agent: handlers, commits and conflicts.

use super::node::{Node, Options, either, encoded, with_chars};
use std::time::{Duration, Instant};
use synod_prolog::frame::*;

crate::tests! {
    a_failed_activity_without_a_clause_is_a_failure
    a_handler_is_a_transaction
    a_clause_that_fails_leaves_nothing_for_the_next
    errors_make_letters_within_their_list
    a_query_that_writes_is_one_transaction
    handlers_wait_for_changes_that_did_not_fit_into_a_frame
    later_handlers_of_a_batch_see_earlier_writes
    a_conflict_runs_the_half_again
    tables_are_fresh_for_each_handler_goal_and_transaction
    a_batch_of_unknown_fate_ends_the_engine
    what_a_handler_lacks_beside_others_it_has_by_itself
    each_change_of_a_watched_predicate_is_a_command_of_its_own
    an_event_that_meets_conflicts_for_long_is_handled_in_the_end
    a_handler_that_calls_and_always_conflicts_makes_a_letter
    a_handler_that_fails_or_throws_leaves_nothing_but_what_it_printed
    every_kind_of_trigger_arrives
    effects_are_told_in_order_and_dropped_with_their_handler
    on_engine_may_not_write
    what_a_program_prints_is_output_whatever_it_looks_like
    reading_user_input_is_end_of_file
    the_program_may_change_how_strings_are_read
    halt_ends_the_engine_and_its_transaction
    memory_stays_flat_over_100_000_turns
}

pub(crate) const BANK: &str = "
:- use_module(library(synod)).
:- replicated(account/2).
on(event(_, _, open(A))) :- \\+ account(A, _), assertz(account(A, 0)).
on(event(_, _, deposit(A, N))) :-
    retract(account(A, X)), Y is X+N, assertz(account(A, Y)).
on(event(_, From, show(A))) :- account(A, X), write(From-A-X), nl.
transfer(A, B, N) :-
    transaction(( retract(account(A, X)), X >= N, X1 is X - N, assertz(account(A, X1)),
                  retract(account(B, Y)), Y1 is Y + N, assertz(account(B, Y1)) )).
";

fn a_handler_is_a_transaction() {
    let mut node = Node::start(BANK, Options::agent());
    node.events(&["open(alice)"]);
    assert_eq!(node.facts("account", 2), ["account(alice,0)"]);
    node.events(&["deposit(alice, 5)"]);
    node.events(&["show(alice)"]);
    assert_eq!(node.facts("account", 2), ["account(alice,5)"]);
    assert_eq!(node.printed(), "bert-alice-5\n");
    let run = Run::Batch { batch: 3, first: 0, done: 1, failed: vec![], skipped: vec![] };
    assert_eq!(node.proposals[2].0, run);
}

/// A rebuild commits whatever its handlers have read.
fn handlers_wait_for_changes_that_did_not_fit_into_a_frame() {
    let mut node = Node::start(BANK, Options::agent());
    node.assert("account(alice, 3)");
    node.events_before_changes(&["deposit(alice, 5)"]);
    assert_eq!(node.facts("account", 2), ["account(alice,8)"]);
    assert_eq!(node.proposals.len(), 1, "nothing had to run again");
}

fn later_handlers_of_a_batch_see_earlier_writes() {
    let mut node = Node::start(BANK, Options::agent());
    node.events(&["open(alice)", "deposit(alice, 1)", "deposit(alice, 2)", "open(alice)"]);
    assert_eq!(node.facts("account", 2), ["account(alice,3)"]);
    assert_eq!(node.failures(), ["failed"]);
    assert_eq!(node.proposals.len(), 1);
}

fn a_conflict_runs_the_half_again() {
    let mut node = Node::start(BANK, Options::agent());
    node.conflicts = 2;
    node.events(&["open(a)", "open(b)", "open(c)", "open(d)", "open(e)"]);
    assert_eq!(node.facts("account", 2).len(), 5);
    let done: Vec<u32> = node
        .proposals
        .iter()
        .map(|(run, _)| match run {
            Run::Batch { done, .. } => *done,
            Run::Transaction | Run::Group { .. } => 0,
        })
        .collect();
    // 5, halved to 2, halved to 1; then twice as many after each commit.
    assert_eq!(done, [1, 2, 2]);
}

fn tables_are_fresh_for_each_handler_goal_and_transaction() {
    let program = "
:- use_module(library(synod)).
:- replicated([edge/2, reached/1]).
:- table path/2.
:- initialization(count(_)).
path(X, Y) :- path(X, Z), edge(Z, Y).
path(X, Y) :- edge(X, Y).
count(N) :- findall(Y, path(1, Y), Ys), length(Ys, N).
on(event(_, _, edge(A, B))) :- assertz(edge(A, B)).
on(event(_, _, ask)) :- count(N), assertz(reached(N)).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["edge(1, 2)", "ask", "edge(2, 3)", "ask"]);
    assert_eq!(node.facts("reached", 1), ["reached(1)", "reached(2)"]);
    node.conflicts = 1;
    node.events(&["ask"]);
    assert!(node.reads > 0, "the run that commits has read the edges");

    let mut node = Node::start(program, Options::side());
    node.assert("edge(1, 2)");
    let goal = "count(A), assertz(edge(2, 3)), transaction(count(B)), \
                assertz(edge(3, 4)), abolish_all_tables, count(C)";
    assert_eq!(node.query(goal).0, ["A = 1, B = 2, C = 3"]);
    for end in ["fail", "throw(no)"] {
        let undone =
            format!("catch(transaction((assertz(edge(4, 5)), count(_), {end})), no, fail)");
        let goal = format!("transaction((\\+ {undone}, count(N)))");
        assert_eq!(node.query(&goal).0, ["N = 3"], "{end}");
    }
}

fn a_batch_of_unknown_fate_ends_the_engine() {
    let mut node = Node::start(BANK, Options::agent());
    node.unknown = Some("anna.7".into());
    node.expect_next();
    let event = node.event("open(a)");
    node.send_triggers(vec![event]);
    assert_eq!(node.next_or_death(), Err(synod_prolog::Death::Setup));
}

fn what_a_handler_lacks_beside_others_it_has_by_itself() {
    // A transaction can write ten such facts.
    let program = "
:- use_module(library(synod)).
:- use_module(library(between)).
:- use_module(library(lists)).
:- replicated(p/2).
:- replicated(lost/1).
on(event(_, _, write(N, Times))) :-
    length(L, 300000), maplist(=(x), L),
    (   between(1, Times, _), assertz(p(N, L)), false
    ;   true
    ).
on(event(_, _, caught(N, Times))) :-
    length(L, 300000), maplist(=(x), L),
    (   between(1, Times, _), catch(assertz(p(N, L)), _, assertz(lost(N))), false
    ;   true
    ).
";
    let mut node = Node::start(&with_chars(program), Options::agent());
    node.events(&["write(1, 6)", "caught(2, 6)", "write(3, 11)", "write(4, 1)"]);
    let mut written: Vec<String> = node.facts("p", 2).iter().map(|f| f[..3].to_owned()).collect();
    written.dedup();
    assert_eq!(
        (written, node.facts("p", 2).len()),
        (vec!["p(1".into(), "p(2".into(), "p(4".into()], 13)
    );
    assert!(node.facts("lost", 1).is_empty());
    let runs = node.proposals.iter().map(|(run, _)| match run {
        Run::Batch { first, done, failed, .. } => (*first, *done, failed.clone()),
        Run::Transaction | Run::Group { .. } => panic!("a handler's writes are its list's"),
    });
    let text = "error(resource_error(transaction_size),synod)".into();
    let aside = vec![Failed { item: 2, text, is_letter: true, place: None }];
    assert_eq!(
        runs.collect::<Vec<_>>(),
        [(0, 1, vec![]), (1, 1, vec![]), (2, 1, aside), (3, 1, vec![])]
    );
}

fn a_clause_that_fails_leaves_nothing_for_the_next() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(event(_, _, go(X))) :- assertz(p(first(X))), after(1, late), X > 1.
on(event(_, _, go(X))) :- \\+ p(first(X)), assertz(p(second(X))), X > 0.
on(event(_, _, go(_))).
on(event(_, _, outer)) :- assertz(p(outer)), on(event(0, 0, inner(0))).
on(event(_, _, inner(X))) :- X > 0.
on(event(_, _, inner(_))) :- assertz(p(inner)).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["go(0)", "go(1)", "outer"]);
    assert_eq!(node.facts("p", 1), ["p(second(1))", "p(outer)", "p(inner)"]);
    let has_effects = node.proposals.iter().any(|(_, effects)| !effects.is_empty());
    assert!(node.failures().is_empty() && !has_effects, "{:?}", node.proposals);
}

fn errors_make_letters_within_their_list() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(event(_, _, div(X))) :- Y is 6 // X, Y > 1, assertz(p(Y)).
on(event(_, _, ball)) :- throw(failed).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["div(1)", "div(0)", "div(6)", "ball", "div(2)"]);
    let [(Run::Batch { failed, .. }, _)] = node.proposals.as_slice() else {
        panic!("{:?}", node.proposals)
    };
    let letters: Vec<_> = failed.iter().map(|it| (it.item, it.is_letter)).collect();
    assert_eq!(letters, [(1, true), (2, false), (3, true)]);
    assert_eq!(node.facts("p", 1), ["p(6)", "p(3)"]);
}

fn a_query_that_writes_is_one_transaction() {
    let program = ":- use_module(library(synod)).\n:- use_module(library(lists)).\n:- replicated(p/1).\n:- dynamic(own/1).\n";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("assertz(p(0)), fail"), (vec![], End::False));
    let (answers, end) =
        node.query("member(X, [1, 2]), assertz(p(X)), ( X > 1 -> throw(no) ; true )");
    assert!(answers.is_empty() && matches!(end, End::Error { .. }), "{answers:?} {end:?}");
    assert!(node.proposals.is_empty());
    let (answers, _) = node.query("member(X, [1, 2, 3]), assertz(p(X)), X < 3");
    assert_eq!((answers.len(), node.proposals.len()), (2, 1));
    assert_eq!(node.facts("p", 1), ["p(1)", "p(2)"]);
    // The second one runs in a fork.
    for start in ["true", "assertz(own(1))"] {
        node.conflicts = 2;
        let goal = format!("{start}, retract(p(X)), !, Y is X + 2, assertz(p(Y))");
        assert_eq!(node.query(&goal).0.len(), 1, "{goal}");
    }
    assert_eq!(node.facts("p", 1), ["p(3)", "p(4)"]);
    // This one has asked for a commit.
    node.query("transaction(assertz(p(5))), assertz(p(6)), fail");
    assert_eq!(node.facts("p", 1), ["p(3)", "p(4)", "p(5)"]);
}

fn each_change_of_a_watched_predicate_is_a_command_of_its_own() {
    let program = "
:- use_module(library(synod)).
:- replicated(ticks/1).
:- replicated(other/1).
on(event(_, _, tick)) :- ( retract(ticks(N0)) -> true ; N0 = 0 ), N is N0+1, assertz(ticks(N)).
on(event(_, _, other)) :- ( retract(other(N0)) -> true ; N0 = 0 ), N is N0+1, assertz(other(N)).
";
    let mut node = Node::start(program, Options::agent());
    node.watched = vec![Predicate { name: "ticks".into(), arity: 1 }];
    node.events(&["other", "other", "tick", "other", "tick", "tick"]);
    assert_eq!(node.facts("ticks", 1), ["ticks(3)"]);
    assert_eq!(node.facts("other", 1), ["other(3)"]);
    assert_eq!(node.proposals.len(), 3, "one for each tick, the others beside them");
    node.watched.clear();
    node.events(&["tick", "tick", "tick", "tick"]);
    assert_eq!(node.proposals.len() - 3, 1, "what nobody watches is put together");
}

fn an_event_that_meets_conflicts_for_long_is_handled_in_the_end() {
    let mut node = Node::start(BANK, Options::agent());
    // Longer than the timeout of transactions outside of handlers.
    node.conflicts_until = Some(Instant::now() + Duration::from_secs(6));
    node.events(&["open(a)", "nothing", "open(b)"]);
    assert_eq!(node.facts("account", 2), ["account(a,0)", "account(b,0)"]);
    assert!(node.failures().is_empty(), "{:?}", node.failures());
}

fn a_handler_that_calls_and_always_conflicts_makes_a_letter() {
    let program = format!("{BANK}on(event(_, _, order)) :- till::pay, assertz(account(a, 1)).");
    let mut node = Node::start(&program, Options::agent());
    node.calls.extend((1..100).map(|call| ToEngine::CallAnswers {
        call,
        answers: vec![encoded("answer(pay,[])")],
        more: false,
        error: None,
        output: vec![],
    }));
    node.conflicts_until = Some(Instant::now() + Duration::from_secs(600));
    node.events(&["order"]);
    let [(Run::Batch { failed, .. }, _)] = node.proposals.as_slice() else {
        panic!("{:?}", node.proposals)
    };
    assert!(failed[0].is_letter && failed[0].text.contains("once_outside/2"), "{failed:?}");
    // A few conflicts are no reason.
    (node.conflicts_until, node.conflicts) = (None, 2);
    node.events(&["order"]);
    assert_eq!(node.facts("account", 2), ["account(a,1)"]);
}

fn a_handler_that_fails_or_throws_leaves_nothing_but_what_it_printed() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(event(_, _, fail)) :- assertz(p(1)), write(printed), publish(news, 1), fail.
on(event(_, _, throw)) :- assertz(p(2)), Y = foo+1, X is Y, assertz(p(X)).
on(event(_, _, ball)) :- asserta(p(3)), throw(f(X, 'A', X, [a,_])).
on(event(_, _, ok)) :- asserta(p(4)), assertz(p(5)).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["fail", "throw", "ball", "nothing_of_ours", "ok"]);
    assert_eq!(node.facts("p", 1), ["p(4)", "p(5)"]);
    assert_eq!(
        node.failures(),
        [
            "failed",
            either(
                "error(type_error(evaluable,foo/0),(is)/2)",
                "error(type_error(evaluable,foo/0),context(system:(is)/2,_A))"
            ),
            "f(_A,'A',_A,[a,_B])"
        ]
    );
    assert_eq!(node.printed(), "printed");
    assert_eq!(node.proposals[0].1.len(), 1);
}

fn every_kind_of_trigger_arrives() {
    let program = "
:- use_module(library(synod)).
on(T) :- writeq(T), nl.
";
    let mut node = Node::start(&with_chars(program), Options::agent());
    let position = Position::new(9, 2, 0);
    let (from, term) = (|| "bert".to_owned(), || encoded("f(X,Y,X)"));
    node.handle(vec![Trigger::Start]);
    let heard = |from: &str, is_term, payload| Heard {
        group: "239.0.0.2:20005".parse().unwrap(),
        from: from.parse().unwrap(),
        node: "n".into(),
        site: "s".into(),
        payload,
        is_term,
        fingerprint: 0,
    };
    node.handle(vec![Trigger::Engine]);
    node.handle(vec![
        Trigger::Event { position: position.clone(), from: from(), term: term() },
        Trigger::Changed { position: position.clone(), what: What::Retract, fact: encoded("p(1)") },
        Trigger::Message {
            topic: "news".into(),
            from: from(),
            stranger: None,
            term: encoded("\"text\""),
        },
        Trigger::Message {
            topic: "news".into(),
            from: from(),
            stranger: Some("id".into()),
            term: encoded("1"),
        },
        Trigger::Sent { from: from(), term: encoded("[]") },
        Trigger::Timer { term: encoded("'hello world'") },
        Trigger::Datagram { heard: heard("10.0.0.1:4711", false, b"%-prolog-\n\0\xff".to_vec()) },
        Trigger::Datagram { heard: heard("[::1]:5", true, encoded("1.5")) },
        Trigger::OrderedDatagram {
            position: position.clone(),
            heard: heard("127.64.0.1:4711", false, b"\0\xff".to_vec()),
        },
        Trigger::OrderedDatagram {
            position,
            heard: heard("127.64.0.1:4711", true, encoded("g(\"\")")),
        },
        Trigger::Gap { from: 3, to: 7 },
    ]);
    let lines = node.printed();
    let lines: Vec<&str> = lines.lines().collect();
    assert!(lines[2].starts_with("event(9-2,bert,f(_"), "{}", lines[2]);
    assert_eq!(
        [&lines[..2], &lines[3..]].concat(),
        [
            "start",
            "engine",
            "changed(retract(p(1)))",
            "message(news,bert,[t,e,x,t])",
            "message(news,stranger(id,bert),1)",
            "sent(bert,[])",
            "timer('hello world')",
            "datagram(bytes(['%',-,p,r,o,l,o,g,-,'\\n','\\x0\\',ÿ]),[group(ip(239,0,0,2):20005),from(ip(10,0,0,1):4711),site(s),node(n)])",
            "datagram(term(1.5),[group(ip(239,0,0,2):20005),from(ip6([:,:,'1']):5),site(s),node(n)])",
            "datagram(bytes(['\\x0\\',ÿ]),[group(ip(239,0,0,2):20005),from(ip(127,64,0,1):4711),site(s),node(n),position(9-2)])",
            "datagram(term(g([])),[group(ip(239,0,0,2):20005),from(ip(127,64,0,1):4711),site(s),node(n),position(9-2)])",
            "gap(3,7)",
        ]
    );
}

fn effects_are_told_in_order_and_dropped_with_their_handler() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(event(_, _, go)) :-
    subscribe(news), subscribe(all, [from(anyone)]),
    publish(news, f(X, X)), send(carl, hello), after(0.05, tick), every(1, tock),
    cancel(tick), watch(p/1, [others]), unwatch(p/1), unsubscribe(news),
    agent_log(warning, \"~w is ~q\", [x, 'Y']), broadcast(event(1)), write(done).
on(event(_, _, try)) :-
    (   transaction(( assertz(p(1)), publish(news, 1), fail )) -> true
    ;   catch(transaction(( assertz(p(2)), throw(oops) )), oops, true),
        transaction(assertz(p(3)))
    ).
on(event(_, _, bad(G))) :- catch(call(G), error(E, _), ( writeq(E), nl )).
";
    let mut node = Node::start(program, Options::agent());
    // A handler that changes the watches ends its batch.
    node.events(&["try", "go"]);
    let effects = &node.proposals[0].1;
    let tick = || encoded("tick");
    assert_eq!(
        *effects,
        [
            Effect::Subscribe { topic: "news".into(), from_anyone: false },
            Effect::Subscribe { topic: "all".into(), from_anyone: true },
            Effect::Publish { topic: "news".into(), term: encoded("f(X,X)") },
            Effect::Send { agent: "carl".into(), term: encoded("hello") },
            Effect::After { micros: 50_000, term: tick() },
            Effect::Every { micros: 1_000_000, term: encoded("tock") },
            Effect::Cancel { term: tick() },
            Effect::Watch { name: "p".into(), arity: 1, others: true },
            Effect::Unwatch { name: "p".into(), arity: 1 },
            Effect::Unsubscribe { topic: "news".into() },
            Effect::Log { level: Level::Warning, text: "x is 'Y'".into() },
            Effect::Output { bytes: b"done".to_vec() },
        ]
    );
    assert_eq!(node.facts("p", 1), ["p(3)"]);
    node.proposals.clear();
    node.events(&[
        "bad(synod:publish(X, 1))",
        "bad(synod:publish(\"s\", 1))",
        "bad(synod:after(-1, t))",
        "bad(synod:every(0, t))",
        "bad(synod:watch(q/7))",
        "bad(synod:broadcast(X))",
        "bad(synod:agent_log(loud, \"\", []))",
        "bad(synod:transaction(true, [slow]))",
        "bad(synod:linearizable(true))",
        "bad(synod:as_of(3, true))",
    ]);
    assert_eq!(
        node.printed().lines().collect::<Vec<_>>(),
        [
            "instantiation_error",
            either("type_error(atom,[s])", "type_error(atom,\"s\")"),
            "domain_error(seconds,-1)",
            "domain_error(timer_period,0)",
            "existence_error(replicated_procedure,q/7)",
            "instantiation_error",
            "domain_error(log_level,loud)",
            "domain_error(transaction_option,slow)",
            "permission_error(access,fresh_version,transaction)",
            "permission_error(access,past,transaction)",
        ]
    );
}

fn on_engine_may_not_write() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(engine) :- catch(assertz(p(1)), error(E, _), ( writeq(E), nl )), subscribe(news).
on(start) :- assertz(p(2)).
";
    let mut node = Node::start(program, Options::agent());
    node.handle(vec![Trigger::Engine, Trigger::Start]);
    assert_eq!(node.printed(), "permission_error(modify,facts,engine)\n");
    assert_eq!(node.facts("p", 1), ["p(2)"]);
}

fn what_a_program_prints_is_output_whatever_it_looks_like() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(event(_, _, X)) :-
    write(user_output, 'commit\\n'), write(user_output, abcdef(done)), write_canonical(user_output, done),
    nl(user_output), flush_output(user_output), write(abcdef(add(z,p(9)))), nl,
    put_char(user_output, '\\0\\'), assertz(p(X)), write(user_error, to_the_log).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["1", "2"]);
    assert_eq!(node.facts("p", 1), ["p(1)", "p(2)"]);
    let once = "commit\nabcdef(done)done\nabcdef(add(z,p(9)))\n\0";
    assert_eq!(node.printed(), format!("{once}{once}"));
    assert!(node.stderr().ends_with("to_the_logto_the_log"));
}

fn reading_user_input_is_end_of_file() {
    let program = "
:- use_module(library(synod)).
on(event(_, _, _)) :-
    read(X), get_char(Y), get_char(user_input, Z), writeq([X, Y, Z]).
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["1", "2"]);
    assert_eq!(node.printed(), "[end_of_file,end_of_file,end_of_file]".repeat(2));
}

fn the_program_may_change_how_strings_are_read() {
    let program = "
:- use_module(library(synod)).
:- set_prolog_flag(double_quotes, codes).
:- replicated(p/2).
on(event(_, _, E)) :- assertz(p(E, \"A\")), p(E, Codes), atom_chars(A, E), writeq(A-Codes), nl.
on(timer(E)) :-
    set_prolog_flag(double_quotes, atom), p(E, _), writeq(E), nl.
";
    let mut node = Node::start(program, Options::agent());
    node.events(&["\"text\""]);
    node.handle(vec![Trigger::Timer { term: encoded("\"text\"") }]);
    assert_eq!(node.printed(), "text-[65]\n[t,e,x,t]\n");
    assert_eq!(node.facts("p", 2), ["p(\"text\",[65])"]);
}

fn halt_ends_the_engine_and_its_transaction() {
    let program = "
:- use_module(library(synod)).
:- replicated(p/1).
on(event(_, _, N)) :- assertz(p(N)), halt(N).
on(timer(_)) :- G = halt, call(G).
";
    for (status, trigger) in [(3, None), (0, Some(Trigger::Timer { term: encoded("x") }))] {
        let mut node = Node::start(program, Options::agent());
        node.expect_next();
        let trigger = trigger.unwrap_or_else(|| node.event("3"));
        node.send_triggers(vec![trigger]);
        assert_eq!(node.next_frame(), FromEngine::Halted { status, warnings: Vec::new() });
        assert_eq!(node.next_or_death(), Err(synod_prolog::Death::Ended));
        assert!(node.facts("p", 1).is_empty());
    }
}

fn memory_stays_flat_over_100_000_turns() {
    let mut node = Node::start(BANK, Options::agent());
    node.events(&["open(alice)"]);
    let turn = |node: &mut Node, turns: usize| {
        for _ in 0..turns / 64 {
            node.events(&["deposit(alice, 1)"; 64]);
            node.proposals.clear();
        }
        node.resident()
    };
    let before = turn(&mut node, 10_000);
    let after = turn(&mut node, 100_000);
    assert!(after < before + (4 << 20), "{before} {after}");
}

fn a_failed_activity_without_a_clause_is_a_failure() {
    let mut node = Node::start(BANK, Options::agent());
    let position = Position::new(1, 0, 0);
    let ended = |result| Trigger::Activity {
        position: position.clone(),
        key: encoded("mail"),
        result: encoded(result),
    };
    node.handle(["ok(sent)", "error(timeout)"].map(ended).into());
    assert_eq!(
        node.failures(),
        ["the activity has failed, and no clause of on/1 matches its result"]
    );
}
