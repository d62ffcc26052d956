//! SWI-Prolog as the machine.

use super::node::*;

crate::tests! { scratch }

/// The modules whose tests run on both machines.
const SHARED: &str = "agent conversions deaths docs facts groups invariants line_ends loading own_names queries tables terms";

pub(crate) fn is_shared(test: &str) -> bool {
    SHARED.split(' ').any(|module| test.split("::").nth(1) == Some(module))
}

fn scratch() {
    let Ok(file) = std::env::var("SCRATCH") else { return };
    let text = std::fs::read_to_string(file).unwrap();
    let (program, goals) = text.split_once("\n---\n").unwrap();
    let mut options = Options::side();
    options.sandbox.on = std::env::var("BOX").is_ok();
    let start = std::time::Instant::now();
    let mut node = Node::launch(program, options);
    println!("{:?} {:?} {}", node.next_or_death(), start.elapsed(), node.stderr());
    for goal in goals.lines() {
        let start = std::time::Instant::now();
        let (answers, end) = match goal.strip_prefix("T ") {
            Some(goal) => node.transact(goal),
            None => node.query(goal),
        };
        let end = match end {
            synod_prolog::frame::End::Error { text, .. } => text,
            end => format!("{end:?}"),
        };
        println!(
            "{goal}\n    {} | {end} | {} {:?}",
            answers.join(" ; "),
            node.printed(),
            start.elapsed()
        );
        node.proposals.clear();
    }
    println!("{}", node.stderr());
}
