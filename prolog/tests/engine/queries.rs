//! Side engines: goals and answers.

use super::agent::BANK;
use super::node::{Node, Options, either, encoded, error_of, term};
use synod_prolog::Death;
use synod_prolog::frame::*;
use synod_term::Term;

crate::tests! {
    a_goal_leaves_nothing_to_the_next
    what_would_change_no_fact_is_refused
    answers_look_as_the_toplevel_prints_them
    answers_come_in_chunks_and_can_be_stopped
    a_query_that_cannot_be_read_says_where
    errors_of_goals_are_rendered
    an_answer_that_cannot_be_told_is_an_error_of_its_goal
    a_query_that_writes_is_one_transaction
    a_transaction_runs_again_on_conflict
    a_transaction_whose_fate_is_unknown_says_so
    operators_of_the_program_are_known_in_queries
    the_enumeration_of_a_call_sees_what_was_there_when_it_was_made
    a_call_is_answered_in_encoded_terms
    another_agent_is_asked_in_chunks
    the_past_can_be_asked
    halt_in_a_query_ends_the_engine
    the_engine_knows_who_and_where_it_is
    others_call_what_is_exported_and_nothing_else
    an_empty_list_of_exports_lets_others_call_nothing
    no_way_in_leaves_an_input_unbound
    a_visitor_calls_what_is_the_programs_own
    an_exported_predicate_answers_as_any_other
}

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

fn answers_look_as_the_toplevel_prints_them() {
    let program = "
:- use_module(library(synod)).
:- use_module(library(clpz)).
:- use_module(library(dif)).
:- use_module(library(lists)).
p(1). p(2).
";
    let mut node = Node::start(program, Options::side());
    for (query, answers, end) in [
        ("true", &["true"][..], End::Done),
        ("fail.", &[], End::False),
        ("X = 100", &["X = 100"], End::Done),
        ("p(X)", &["X = 1", "X = 2"], End::Done),
        ("member(X, [a,b]), Y = f(X).", &["X = a, Y = f(a)", "X = b, Y = f(b)"], End::Done),
        ("p(X), X > 5", &[], End::False),
        ("( X = 1 ; X = 2 ; false )", &["X = 1", "X = 2"], End::False),
        ("X = Y", &["X = Y"], End::Done),
        ("X = f(Y), Y = '$VAR'(0)", &["X = f('$VAR'(0)), Y = '$VAR'(0)"], End::Done),
        ("X = f(A, B, A)", &["X = f(A,B,A)"], End::Done),
        (
            "X = \"a string\", Y = 'An atom', Z = []",
            &["X = \"a string\", Y = 'An atom', Z = []"],
            End::Done,
        ),
        ("X = (a :- b, c)", &["X = (a:-b,c)"], End::Done),
        ("length(L, 2)", &["L = [_A,_B]"], End::Done),
        ("L = [a,Y|_]", &["L = [a,Y|_A]"], End::Done),
        ("X in 1..3", &["clpz:(X in 1..3)"], End::Done),
        ("X #> 3, X #< 5", &["X = 4"], End::Done),
        ("dif(X, a)", &["dif:dif(X,a)"], End::Done),
        ("X = f(X)", &["X = f(X)"], End::Done),
        ("_X = 1, _ = 2", &["_X = 1"], End::Done),
        ("X is 2 ^ 100", &["X = 1267650600228229401496703205376"], End::Done),
    ] {
        assert_eq!(node.query(query), (strings(answers), end), "{query}");
    }
    for text in [r"it\'s", r#"\"é\\ 😀\""#, r"a\r\n\t\xa0\b"] {
        // The machine writes an answer that has a float, and the host the other.
        for goal in [format!("X = \"{text}\""), format!("X = \"{text}\", Y = 0.5")] {
            assert_eq!(node.query(&goal).0, [goal]);
        }
    }
    // The values, encoded.
    node.ask("X = [1,2.5,\"s\",Y], Z = Y", GoalKind::Query, 1);
    let FromEngine::Answers { answers, .. } = node.next_frame() else { panic!() };
    let x = &answers[0].bindings[0];
    assert_eq!((x.name.as_str(), x.term.clone()), ("X", Some(encoded("[1,2.5,\"s\",Y]"))));
    assert_eq!(x.text, "[1,2.5,\"s\",Y]");
}

fn answers_come_in_chunks_and_can_be_stopped() {
    let program = ":- use_module(library(synod)). :- use_module(library(between)).";
    let mut node = Node::start(program, Options::side());
    node.ask("between(1, 1000000, X)", GoalKind::Query, 3);
    let id = node.goal();
    let mut seen = 0;
    for round in 1..=2 {
        loop {
            let FromEngine::Answers { answers, end, .. } = node.next_frame() else { panic!() };
            seen += answers.len();
            match end {
                End::Running => {}
                End::More => break,
                other => panic!("{other:?}"),
            }
        }
        // The second chunk is larger.
        assert_eq!(seen, [3, 8][round - 1]);
        node.send(&if round == 1 {
            ToEngine::More { id, chunk: 5 }
        } else {
            ToEngine::Stop { id }
        });
    }
    assert_eq!(node.query("X = 1"), (strings(&["X = 1"]), End::Done));
}

fn a_query_that_cannot_be_read_says_where() {
    let mut node = Node::start(BANK, Options::side());
    for (query, line, column) in [
        ("foo((", 1, 5),
        ("foo(a b)", 1, 7),
        ("X = 1,\n Y = = 2", 2, 8),
        ("a. b", 1, 3),
        ("", 1, 1),
        ("'open", 1, 1),
    ] {
        let (answers, end) = node.query(query);
        assert!(answers.is_empty());
        let End::Syntax { problems } = end else { panic!("{query}: {end:?}") };
        let problem = &problems[0];
        assert_eq!((problem.line, problem.column), (line, column), "{query}: {problem:?}");
    }
    assert_eq!(node.query("true. % done"), (strings(&["true"]), End::Done));
}

fn errors_of_goals_are_rendered() {
    let mut node = Node::start(BANK, Options::side());
    for (query, error) in [
        ("X is foo + 1", "error(type_error(evaluable,foo/0),(is)/2)"),
        ("no_such(1)", "error(existence_error(procedure,no_such/1),no_such/1)"),
        ("throw(my('Ball', X, \"s\"))", "my('Ball',_A,\"s\")"),
        ("G = 3, call(G)", "error(type_error(callable,3),call/1)"),
        ("X", "error(instantiation_error,call/1)"),
    ] {
        let (answers, end) = node.query(query);
        assert!(answers.is_empty(), "{query}");
        assert_eq!(error_of(&end), error, "{query}");
    }
}

fn an_answer_that_cannot_be_told_is_an_error_of_its_goal() {
    let program = format!("{BANK}\ndeep(0, a).\ndeep(N, f(X)) :- N > 0, N1 is N-1, deep(N1, X).\n");
    let mut node = Node::start(&program, Options::side());
    let (answers, end) = node.query("deep(10, X) ; deep(5000, X)");
    assert_eq!(answers.len(), 1, "{answers:?}");
    assert_eq!(error_of(&end), "error(resource_error(term_depth),synod)");
    // The engine goes on.
    assert_eq!(node.query("X = 1").0, ["X = 1"]);
}

fn a_query_that_writes_is_one_transaction() {
    let mut node = Node::start(BANK, Options::side());
    let (answers, end) = node.query("assertz(account(a, 1)), assertz(account(b, 2)), fail");
    assert_eq!((answers.len(), end), (0, End::False));
    assert!(node.proposals.is_empty());
    node.query("assertz(account(a, 1)), assertz(account(b, 2))");
    assert_eq!(node.facts("account", 2), ["account(a,1)", "account(b,2)"]);
    assert_eq!(node.proposals.len(), 1);
    // The next goal sees what another client has written.
    node.assert("account(c, 3)");
    let (answers, _) = node.query("retract(account(X, N)), N >= 2");
    assert_eq!(answers, ["X = b, N = 2", "X = c, N = 3"]);
    assert!(node.facts("account", 2).is_empty());
}

fn a_transaction_runs_again_on_conflict() {
    let mut node = Node::start(BANK, Options::side());
    node.transact("assertz(account(a, 10)), assertz(account(b, 0))");
    node.conflicts = 3;
    let (answers, end) = node.transact("write(x), transfer(a, b, 4)");
    assert_eq!((answers, end), (strings(&["true"]), End::Done));
    assert_eq!(node.facts("account", 2), ["account(a,6)", "account(b,4)"]);
    // Only the run that commits prints.
    assert_eq!(node.printed(), "x");
    assert_eq!(node.transact("transfer(a, b, 100)"), (vec![], End::False));
    let (_, end) = node.transact("assertz(account(z, 1)), throw(oops)");
    assert_eq!(error_of(&end), "oops");
    assert_eq!(node.facts("account", 2), ["account(a,6)", "account(b,4)"]);
    // The conflicts end after a timeout.
    node.conflicts = u32::MAX;
    let (_, end) = node.transact("assertz(account(z, 1))");
    assert_eq!(error_of(&end), "error(conflict([\"a key\"]),synod)");
    node.conflicts = 0;
    assert_eq!(node.transact("account(z, X)"), (vec![], End::False));
}

fn a_transaction_whose_fate_is_unknown_says_so() {
    let mut node = Node::start(BANK, Options::side());
    node.unknown = Some("7-3".into());
    let (_, end) = node.transact("assertz(account(z, 1))");
    assert_eq!(error_of(&end), "error(unknown(\"7-3\"),synod)");
    node.replies.push_back(Ok(term("committed(9)")));
    let (answers, _) = node.query("outcome(\"7-3\", X)");
    assert_eq!(answers, ["X = committed(9)"]);
}

fn operators_of_the_program_are_known_in_queries() {
    let program = "
:- use_module(library(synod)).
:- op(700, xfx, ===>).
rule(a ===> b).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("rule(X ===> Y)").0, ["X = a, Y = b"]);
    assert_eq!(node.query("rule(X)").0, ["X = (a===>b)"]);
}

fn the_enumeration_of_a_call_sees_what_was_there_when_it_was_made() {
    let mut options = Options::side();
    options.facts = (0..300).map(|n| term(&format!("p({n})"))).collect();
    let program =
        ":- use_module(library(synod)). :- use_module(library(lists)). :- replicated([p/1, q/1]).";
    let mut node = Node::start(program, options);
    // Each transaction changes the replica at once.
    let goal = "p(X), X < 20, Y is X+1000, transaction(( assertz(p(Y)), retract(p(X)) )), fail";
    assert_eq!(node.query(goal), (vec![], End::False));
    assert_eq!(node.facts("p", 1).len(), 300);
    let goal = "findall(X, p(X), L), length(L, N), L = [A|_]";
    node.ask(goal, GoalKind::Query, 1);
    let FromEngine::Answers { answers, end, .. } = node.next_frame() else { panic!() };
    assert_eq!(end, End::Done);
    assert!(answers[0].text.ends_with("N = 300, A = 20"), "{}", answers[0].text);
}

fn a_call_is_answered_in_encoded_terms() {
    let program = ":- use_module(library(synod)). :- use_module(library(clpz)). p(1, a). p(2, b).";
    let mut node = Node::start(program, Options::side());
    let goal = GoalText::Term { term: encoded("p(X, Y)") };
    let context = GoalContext::at(0);
    let first = Member { id: 1, goal, kind: GoalKind::Call, chunk: 5, context };
    node.send(&ToEngine::alone(first.clone()));
    // Together, since nobody waits for the first alone.
    let FromEngine::Answers { answers, end, .. } = node.next_frame() else { panic!() };
    let terms: Vec<_> = answers.into_iter().filter_map(|answer| answer.term).collect();
    assert_eq!(terms, ["answer(p(1,a), [])", "answer(p(2,b), [])"].map(encoded));
    assert_eq!(end, End::Done);
    let goal = GoalText::Term { term: encoded("'#>'(X, 3)") };
    node.send(&ToEngine::alone(Member { id: 2, goal, ..first }));
    let FromEngine::Answers { answers, .. } = node.next_frame() else { panic!() };
    let wanted = encoded("answer('#>'(X, 3), [':'(clpz, in(X, '..'(4, sup)))])");
    assert_eq!(answers[0].term, Some(wanted));
}

fn another_agent_is_asked_in_chunks() {
    let program = ":- use_module(library(synod)). :- use_module(library(clpz)).
:- use_module(remote(bert), [q/1]).";
    let mut node = Node::start(program, Options::side());
    let answers = |call, answers: &[&str], more, error: Option<&str>| ToEngine::CallAnswers {
        call,
        answers: answers.iter().map(|answer| encoded(answer)).collect(),
        more,
        error: error.map(encoded),
        output: vec![],
    };
    node.calls.push_back(answers(
        1,
        &["answer(p(1),[])", "answer(p(Z),[':'(clpz,in(Z,'..'(1,2)))])"],
        true,
        None,
    ));
    node.calls.push_back(answers(1, &["answer(p(3),[])"], false, None));
    let (all, end) = node.query("bert::p(X)");
    assert_eq!(
        (all, end),
        (strings(&["X = 1", either("clpz:(X in 1..2)", "X in 1..2"), "X = 3"]), End::Done)
    );
    assert!(matches!(&node.frames[0], FromEngine::Call { agent, goal, .. }
        if agent == "bert" && *goal == encoded("p(X)")));
    assert_eq!(node.frames[1], FromEngine::CallMore { call: 1 });
    // An error after an answer, then a cut.
    node.calls.push_back(answers(2, &["answer(q(1),[])"], false, Some("oops")));
    let (all, end) = node.query("q(X)");
    assert_eq!((all, error_of(&end)), (strings(&["X = 1"]), "oops"));
    node.calls.push_back(answers(3, &["answer(q(1),[])"], true, None));
    assert_eq!(node.query("once(q(X))").0, ["X = 1"]);
    assert_eq!(node.frames.last(), Some(&FromEngine::CallClose { call: 3 }));
    let missing = "error(existence_error(agent,carl),remote/3)";
    node.calls.push_back(answers(4, &[], false, Some(missing)));
    assert_eq!(error_of(&node.query("carl::p(X)").1), missing);
}

fn the_past_can_be_asked() {
    let mut options = Options::side();
    options.facts = vec![term("p(old)")];
    let program = ":- use_module(library(synod)). :- replicated(p/1).";
    let mut node = Node::start(program, options);
    let base = node.write_base();
    let path = || Ok(Term::string(base.to_string_lossy()));
    node.query("retract(p(old)), assertz(p(new))");
    assert_eq!(node.query("p(X)").0, ["X = new"]);
    node.replies.push_back(path());
    assert_eq!(node.query("as_of(2, p(X)), p(Y)").0, ["X = old, Y = new"]);
    node.replies.push_back(path());
    let (_, end) = node.query("as_of(2, assertz(p(x)))");
    assert_eq!(error_of(&end), "error(permission_error(modify,past,as_of),synod)");
    node.replies.push_back(Err(term("error(existence_error(index, 1), as_of/2)")));
    let (_, end) = node.query("as_of(1, p(_))");
    assert_eq!(error_of(&end), "error(existence_error(index,1),as_of/2)");
    node.replies.push_back(Ok(Term::integer(node.state.index())));
    assert_eq!(node.query("linearizable(p(X))").0, ["X = new"]);
}

fn halt_in_a_query_ends_the_engine() {
    let mut node = Node::start(BANK, Options::side());
    node.ask("halt(3)", GoalKind::Query, 1);
    let FromEngine::Answers { end, .. } = node.next_frame() else { panic!() };
    assert_eq!(end, End::Halted { status: 3 });
    assert_eq!(node.next_or_death(), Err(Death::Ended));
}

fn the_engine_knows_who_and_where_it_is() {
    let mut node = Node::start(BANK, Options::side());
    assert_eq!(node.query("self(X), this_node(Y)").0, ["X = anna, Y = n1"]);
    node.replies.push_back(Ok(term("[member(n1, voter)]")));
    assert_eq!(node.query("space_members(X)").0, ["X = [member(n1,voter)]"]);
    assert_eq!(node.query("self(bert)"), (vec![], End::False));
}

fn what_would_change_no_fact_is_refused() {
    let program = ":- use_module(library(synod)).\n:- replicated([item/2, account/2]).
:- dynamic(cache/1).\nkeep(X) :- assertz(kept(X)).\n";
    let mut node = Node::start(program, Options::side());
    let no = "the program declares no";
    let other = "so no fact was changed; did you mean";
    for (goal, column, wanted) in [
        ("retractall(item(_))", 12, format!("{no} item/1, {other} item/2?")),
        (
            "true, ( acount(a, 1) -> true ; assertz(acount(a, 1)) )",
            9,
            format!("{no} acount/2, {other} account/2?"),
        ),
        (
            "\\+ \\+ findall(X, retract(user:item(X)), _)",
            31,
            format!("{no} item/1, {other} item/2?"),
        ),
        (
            "assertz(( new :- true ))",
            11,
            format!(
                "{no} new/0, so no fact was changed: add `:- replicated(new/0).` to the program"
            ),
        ),
    ] {
        let (answers, end) = node.transact(goal);
        let End::Syntax { problems } = end else { panic!("{goal}: {answers:?} {end:?}") };
        let found: Vec<_> = problems.iter().map(|p| (p.column, p.text.clone())).collect();
        assert_eq!(found, [(either(column, 1), wanted)], "{goal}");
    }
    assert!(matches!(node.query("retractall(item(_))").1, End::Syntax { .. }));
    for goal in ["retractall(item(_,_))", "assertz(cache(1))", "keep(1)", "retractall(kept(_))"] {
        assert_eq!(node.transact(goal).0, ["true"], "{goal}");
    }
    // A query may write native clauses.
    assert_eq!(node.query("assertz(note(1)), note(X)").0, ["X = 1"]);
}

fn a_goal_leaves_nothing_to_the_next() {
    let program = "
:- use_module(library(synod)).
:- use_module(library(iso_ext)).
:- use_module(library(random)).
:- dynamic(note/1).
:- replicated(p/1).
note(loaded).
note_through_another(X) :- G = assertz, call(G, note(X)).
";
    let mut node = Node::start(program, Options::side());
    let all = |node: &mut Node, goal: &str| node.query(goal).0;
    for _ in 0..2 {
        assert_eq!(all(&mut node, "assertz(note(1)), note(X)"), ["X = loaded", "X = 1"]);
        assert_eq!(all(&mut node, "note_through_another(2), note(X)"), ["X = loaded", "X = 2"]);
        assert_eq!(all(&mut node, "retract(note(loaded)), \\+ note(_)"), ["true"]);
        assert_eq!(all(&mut node, "bb_put(seen, 1), bb_get(seen, X)"), ["X = 1"]);
        assert!(all(&mut node, "bb_get(seen, X)").is_empty());
        assert_eq!(all(&mut node, "note(X)"), ["X = loaded"]);
    }
    // Facts that it has committed stay.
    assert_eq!(all(&mut node, "assertz(p(1))"), ["true"]);
    assert_eq!(all(&mut node, "p(X)"), ["X = 1"]);
    let drawn = || "random_integer(0, 1000000000000, X)";
    assert_ne!(all(&mut node, drawn()), all(&mut node, drawn()));
}

fn an_empty_list_of_exports_lets_others_call_nothing() {
    let program = ":- use_module(library(synod)).\n:- exported([]).\nsecret(1).\n";
    let mut node = Node::start(program, Options::side());
    node.is_restricted = true;
    let (answers, end) = node.query("secret(X)");
    assert!(answers.is_empty() && format!("{end:?}").contains("permission_error"), "{end:?}");
}

fn others_call_what_is_exported_and_nothing_else() {
    let program = "
:- use_module(library(synod)).
:- exported([book/2, run/1]).
%% book(?Title, ?Year) is nondet.
% All books.
book(a, 1).
book(b, 2).
run(G) :- call(G).
secret(1).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("book(X, 2), secret(Y)").0, ["X = b, Y = 1"]);
    node.is_restricted = true;
    assert_eq!(node.query("book(X, 2)").0, ["X = b"]);
    assert_eq!(node.query("run(secret(X))").0, ["X = 1"]);
    assert_eq!(node.query("book(X, N), N > 1, \\+ X = a").0, ["X = b, N = 2"]);
    for (goal, refused) in [
        ("secret(X)", "secret/1"),
        ("book(X, 2), secret(X)", "secret/1"),
        ("( book(X, 2) -> true ; secret(X) )", "secret/1"),
        ("user:secret(X)", "(:)/2"),
        ("call(secret(X))", "call/1"),
        ("\\+ secret(X)", "secret/1"),
        ("findall(X, secret(X), Xs)", "findall/3"),
        ("assertz(book(c, 3))", "assertz/1"),
        ("halt", "halt/0"),
    ] {
        let (answers, end) = node.query(goal);
        assert!(answers.is_empty(), "{goal}");
        let wanted = format!("error(permission_error(call,remote,{refused}),synod)");
        assert_eq!(error_of(&end), wanted, "{goal}");
    }
    let mut open = Node::start("secret(1).", Options::side());
    open.is_restricted = true;
    assert_eq!(open.query("secret(X), true").0, ["X = 1"], "a program without exports is open");
    assert_eq!(open.query("G = secret(X), G, !").0, ["G = secret(1), X = 1"]);
}

fn no_way_in_leaves_an_input_unbound() {
    let program = "
:- use_module(library(synod)).
:- exported([typed(+key:integer, -text:atom), untyped/1], [to(anyone)]).
typed(583920, private).
untyped(583920).
";
    let mut node = Node::start(program, Options::side());
    assert_eq!(node.query("typed(K, _)").0, ["K = 583920"]);
    node.is_restricted = true;
    for role in ["voter", "stranger", Caller::VISITOR] {
        node.role = role;
        assert_eq!(node.query("typed(583920, T)").0, ["T = private"], "{role}");
        for kind in
            [GoalKind::Query, GoalKind::Transact, GoalKind::Terms, GoalKind::Why { max_steps: 9 }]
        {
            for goal in ["typed(K, T)", "typed(K, T), K > 0"] {
                // The read index, which a transaction requests.
                node.replies = [Ok(Term::integer(node.state.index()))].into();
                let (answers, end) = node.answers(goal, kind.clone());
                let is_refused = error_of(&end).contains("the input key of typed");
                assert!(answers.is_empty() && is_refused, "{role} {kind:?} {goal}: {end:?}");
            }
        }
    }
    assert!(error_of(&node.query("untyped(K)").1).contains("export it with a signature"));
    node.role = "voter";
    assert_eq!(node.query("untyped(K)").0, ["K = 583920"]);
}

fn a_visitor_calls_what_is_the_programs_own() {
    let program = "
:- use_module(library(synod)).
:- use_module(tools).
:- replicated(book/2).
:- dynamic(noted/1).
:- meta_predicate(twice(0)).
twice(G) :- G, G.
forall(A, B) :- \\+ (A, \\+ B).
first(C) :- open('program.pl', read, S), get_code(S, C), close(S).
";
    let tools = ":- module(tools, [double/2]).\ndouble(X, Y) :- Y is 2*X.\nsleep(_).\n";
    let options = Options { files: vec![("tools.pl", tools.into())], ..Options::side() };
    let mut node = Node::start(program, options);
    (node.is_restricted, node.role) = (true, Caller::VISITOR);
    assert_eq!(node.transact("retractall(book(_, _)), assertz(book(a, 1))").0, ["true"]);
    for (goal, answer) in [
        ("book(a, N)", "N = 1"),
        ("first(C)", "C = 10"),
        ("\\+ noted(_), setof(1, a^book(a, 1), L), maplist(double, L, M)", "L = [1], M = [2]"),
    ] {
        let (answers, end) = node.query(goal);
        assert_eq!(answers, [answer], "{goal}: {end:?}");
    }
    for (goal, refused) in [
        ("open(\"program.pl\", read, S)", "open/3"),
        ("book(_, _), findall(S, once(open('program.pl', read, S)), _)", "open/3"),
        ("forall(true, halt)", "halt/0"),
        ("catch(true, _, halt)", "halt/0"),
        ("G = halt, G", "call/0"),
        ("G = halt, call(G)", "call/0"),
        ("call(open, a, read, _)", "call/4"),
        ("maplist(open(a, read), [_])", "open/3"),
        ("maplist(forall(true), [halt])", "forall/2"),
        ("maplist(assertz, [book(a, 1)])", "assertz/1"),
        ("twice(halt)", "twice/1"),
        ("sleep(0)", "sleep/1"),
        ("user:book(_, _)", "(:)/2"),
        ("bank::account(_, _)", "(::)/2"),
        ("send(bank, a)", "send/2"),
        ("assertz((noted(_) :- halt)), noted(_)", "assertz/1"),
        ("assertz(user:book(a, 1))", "assertz/1"),
        ("use_module(library(files))", "use_module/1"),
        ("clause(first(_), B)", "clause/2"),
    ] {
        let wanted = format!("error(permission_error(call,remote,{refused}),synod)");
        assert_eq!(error_of(&node.query(goal).1), wanted, "{goal}");
        assert_eq!(error_of(&node.transact(goal).1), wanted, "{goal}");
    }
}

/// The host answers such goals without most of the machine's own work.
fn an_exported_predicate_answers_as_any_other() {
    let program = "
:- use_module(library(synod)).
:- use_module(library(clpz)).
:- use_module(library(dif)).
:- use_module(library(lists)).
:- dynamic(noted/1).
p(1, a).
p('An atom', \"a string\").
p(a-b, - 1).
p(X, X).
p([a,Y|T], f(T, Y, _)).
p([], {}).
p(-7, 1.5).
p(X, Y) :- X #> 3, dif(Y, z).
p(X, Y) :- member(X, [1,2]), length(Y, X).
p(X, Y) :- X = f(X), Y = a.
p(X, Y) :- write(seen), throw(error(p(X, Y), here)).
one(X) :- X = 1.
none(_) :- fail.
note(X) :- assertz(noted(X)), op(700, xfx, ===>), X = f(a).
";
    let exports = ":- exported([p/2, one/1, none/1, note/1]).\n";
    let mut plain = Node::start(program, Options::side());
    let mut exported =
        Node::start(&program.replace("p(1, a)", &format!("{exports}p(1, a)")), Options::side());
    for goal in [
        "p(X, Y)",
        "p(Y, X)",
        "p(X, X)",
        "p(X, _)",
        "p(_, _)",
        "p(1, B)",
        "p(1, a)",
        "p(_X, Y)",
        "p(f(X), Y)",
        "p(X, \"a string\")",
        "one(X)",
        "one(2)",
        "one(One)",
        "none(X)",
        "note(X)",
        "one(X).",
    ] {
        for kind in [GoalKind::Query, GoalKind::Terms] {
            let answers = exported.answers(goal, kind.clone());
            assert_eq!(answers, plain.answers(goal, kind), "{goal}");
        }
    }
    let (answers, end) = exported.query("p(X, Y)");
    assert_eq!((answers.len(), &*answers[0]), (11, "X = 1, Y = a"), "{end:?}");
}
