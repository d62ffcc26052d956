//! The examples in the libraries' documentation, run in their order.
//!
//! An example is a query after `?-` and the toplevel's answers in the lines below, separated by `;`. An error is
//! written as the term that was thrown. An example that begins with a clause is a program, whose agent can start.

use super::loading::warnings;
use super::node::{Node, Options, encoded, is_swi, term};
use synod_core::command::Command;
use synod_core::level::Level;
use synod_prolog::frame::*;
use synod_term::Term;

crate::tests! {
    the_examples_of_library_synod_are_true
    the_programs_of_library_synod_start
    the_examples_of_library_cbor_are_true
    the_manual_lists_the_triggers_of_the_table
}

const PROGRAM: &str = "
:- use_module(library(synod)).
:- use_module(library(cbor)).
:- replicated(account/2).
";

/// The blocks of code in a library's comments.
fn blocks(text: &str) -> Vec<String> {
    let lines = text.lines().map(|line| line.strip_prefix('%').unwrap_or(line).trim());
    let text = lines.collect::<Vec<_>>().join("\n");
    text.split("```\n").skip(1).step_by(2).map(str::to_owned).collect()
}

fn is_program(block: &str) -> bool {
    block.starts_with("on(") || block.starts_with(":- replicated(")
}

/// The examples of a library's text that are programs.
fn programs(text: &str) -> Vec<String> {
    blocks(text).into_iter().filter(|block| is_program(block)).collect()
}

struct Example {
    query: String,
    answers: Vec<String>,
}

/// The examples of a library's text that are queries.
fn examples(text: &str) -> Vec<Example> {
    let mut all: Vec<Example> = vec![];
    for line in
        blocks(text).iter().filter(|block| !is_program(block)).flat_map(|block| block.lines())
    {
        if let Some(query) = line.strip_prefix("?- ") {
            all.push(Example { query: query.into(), answers: vec![] });
        } else if let Some(example) = all.last_mut() {
            let answer = line.trim_start_matches(';').trim().trim_end_matches('.');
            example.answers.push(answer.into());
        }
    }
    all
}

fn run(node: &mut Node, example: &Example) -> Vec<String> {
    let (mut answers, end) = if example.query.starts_with("transaction") {
        // The read index, in case the transaction requests it.
        node.replies.push_front(Ok(Term::integer(node.state.index())));
        let solved = node.query(&example.query);
        if !example.query.contains("fresh") {
            node.replies.pop_front();
        }
        solved
    } else {
        node.query(&example.query)
    };
    match end {
        End::Error { text, .. } => answers.push(text),
        End::False if answers.is_empty() => answers.push("false".into()),
        _ => {}
    }
    answers
}

fn check(node: &mut Node, text: &str, least: usize) {
    let examples = examples(text);
    assert!(examples.len() >= least, "{} examples", examples.len());
    for example in &examples {
        let answers = run(node, example);
        // SWI-Prolog's must_be/2 names no context.
        let own = |it: &String| if is_swi() { it.replace("must_be/2", "_A") } else { it.clone() };
        assert_eq!(answers, Vec::from_iter(example.answers.iter().map(own)), "{}", example.query);
    }
}

fn the_examples_of_library_synod_are_true() {
    let mut options = Options::side();
    options.facts = vec![term("account(alice, 100)"), term("account(bert, 5)")];
    let mut node = Node::start(PROGRAM, options);
    node.state.apply(0, &Command::Raise { level: Level::SECOND, last_id: 0 }.encode());
    let base = node.write_base().to_string_lossy().into_owned();
    node.replies.extend([
        Ok(Term::integer(2)),
        Ok(Term::string(base)),
        Ok(term("committed(9)")),
        Ok(term("none")),
        Ok(term("true")),
        Ok(term("done(\"receipt 4711\" = \"receipt 4711\")")),
        Ok(term("[worker]")),
        Ok(term("1000000")),
        Ok(term("1000000")),
        Ok(term("1000000")),
        Ok(term("[member(n1, voter)]")),
    ]);
    let answers = |call, answers: &[&str], error: Option<&str>| ToEngine::CallAnswers {
        call,
        answers: answers.iter().map(|answer| encoded(answer)).collect(),
        more: false,
        error: error.map(encoded),
        output: vec![],
    };
    let all = |answers: &[(&[&str], Option<&str>)]| ToEngine::AllAnswers {
        results: answers
            .iter()
            .map(|(answers, lost)| CallResult {
                answers: answers.iter().map(|answer| encoded(answer)).collect(),
                thrown: None,
                lost: lost.map(encoded),
                output: vec![],
            })
            .collect(),
    };
    let missing = "error(existence_error(agent,nobody),synod)";
    let no_scope = "error(existence_error(udp_scope,'239.0.0.9:9'),udp_request/4)";
    node.calls.extend([
        answers(1, &["answer(stock(apple,3),[])", "answer(stock(apple,4),[])"], None),
        answers(2, &["answer(stock(pear,7),[])"], None),
        answers(3, &[], Some(missing)),
        all(&[
            (&["answer(stock(apple,3),[])", "answer(stock(apple,4),[])"], None),
            (&[], Some("resource_error(call_time)")),
        ]),
        all(&[
            (&["answer(square(1,1),[])"], None),
            (&["answer(square(2,4),[])"], None),
            (&["answer(square(3,9),[])"], None),
        ]),
        answers(4, &[], Some(no_scope)),
    ]);
    check(&mut node, synod_prolog::library::SYNOD, 25);
}

fn the_programs_of_library_synod_start() {
    let programs = programs(synod_prolog::library::SYNOD);
    assert_eq!(programs.len(), 19, "{programs:?}");
    for program in programs {
        let program = format!("{PROGRAM}{program}");
        assert_eq!(warnings(&program), [], "{program}");
        let mut node = Node::start(&program, Options::agent());
        node.handle(vec![Trigger::Start]);
        assert_eq!(node.failures(), [""; 0], "{program}");
        assert_eq!(!node.proposals[0].1.is_empty(), program.contains("on(start)"), "{program}");
    }
}

fn the_examples_of_library_cbor_are_true() {
    let mut node = Node::start(PROGRAM, Options::side());
    check(&mut node, include_str!("../../lib/cbor.pl"), 2);
    // Further types of CBOR.
    for (bytes, text) in [
        ("\\xa1\\\\x61\\k\\x02\\", "{\"k\"-2}"),
        ("\\x42\\ab", "bytes(\"ab\")"),
        ("\\xf6\\", "@null"),
        ("\\xc1\\\\x01\\", "tag(1,1)"),
        ("\\xf9\\\\x7e\\\\x00\\", "@not_a_number"),
    ] {
        let (answers, end) = node.query(&format!("cbor_term(\"{bytes}\", T)"));
        assert_eq!(answers, [format!("T = {text}")], "{bytes}: {end:?}");
    }
    let (_, end) = node.query("cbor_term(\"\\x83\\\", T)");
    assert!(super::node::error_of(&end).starts_with("error(syntax_error(cbor("), "{end:?}");
    let (_, end) = node.query("cbor_term(B, T)");
    assert_eq!(super::node::error_of(&end), "error(instantiation_error,cbor_term/2)");
}

fn the_manual_lists_the_triggers_of_the_table() {
    let indicator = |term: &'static str| match term.split_once('(') {
        Some((name, arguments)) => (name, arguments.split(',').count() as u32),
        None => (term, 0),
    };
    let lines = synod_prolog::library::SYNOD.lines();
    let rows = lines.skip_while(|line| !line.starts_with("| `on(Trigger)`")).skip(2);
    let documented: std::collections::BTreeSet<_> =
        rows.map_while(|row| row.split('`').nth(1)).map(indicator).collect();
    assert_eq!(documented, Trigger::indicators().collect());
}
