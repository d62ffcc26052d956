//! `synod bench reach`: programs that read the same facts repeatedly, compared with the same programs over their own
//! clauses.

use super::node::{BenchNode, Folder};
use super::report::Report;
use super::stream::Stream;
use clap::Args;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;
use synod_cli::{Failure, units};
use synod_term::Term;

/// The program, to which the clauses are appended.
const PROGRAM: &str = include_str!("reach.pl");
/// Edges that leave each node of the graph.
const DEGREE: u64 = 5;
/// Number of keys that are looked up.
const KEYS: u64 = 1000;
/// Lookups of each key in a measurement.
const LOOKUP_ROUNDS: u64 = 300;
/// Traversals of the graph in a measurement.
const REACH_ROUNDS: u64 = 5;
/// Repetitions of each measurement, of which the least time is reported.
const REPETITIONS: usize = 5;

/// Measure look-ups by key and graph reachability on unchanging facts
///
/// Runs with and without the fact cache, and compares with the same program over clauses in the program text.
#[derive(Debug, Args)]
pub(crate) struct Reach {
    /// Number of edges in the graph
    #[arg(long, value_name = "N", default_value = "50k", value_parser = units::count)]
    facts: u64,
}

/// The least time of each goal.
#[derive(Clone, Copy, Debug)]
struct Times {
    none: Duration,
    plain: Duration,
    facts: Duration,
    reach_plain: Duration,
    reach_facts: Duration,
}

impl Reach {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let edges = edges(self.facts);
        let mut program = PROGRAM.to_owned();
        for (from, to) in &edges {
            // Writing to a string cannot fail.
            let _ = writeln!(program, "plain({from},{to}).");
        }
        let reached = reached(&edges);
        let node = BenchNode::start(folder)?;
        fill(&node, &edges, report).await?;
        for (copies, what) in [(false, "looked up each time"), (true, "with native copies")] {
            node.run_with(&program, copies).await?;
            let took = measure(&node, reached, report).await?;
            node.end().await?;
            report_times(report, what, took)?;
        }
        node.stop().await
    }
}

fn report_times(report: &mut Report, what: &str, took: Times) -> Result<(), Failure> {
    let one = |time: Duration| {
        time.saturating_sub(took.none).as_secs_f64() * 1e6 / (LOOKUP_ROUNDS * KEYS) as f64
    };
    let (plain, facts) = (one(took.plain), one(took.facts));
    report.figure("floor: a look-up of a clause", plain, "µs")?;
    report.figure(&format!("a look-up of a fact, {what}"), facts, "µs")?;
    report.figure(&format!("  of that of a clause, {what}"), facts / plain, "times")?;
    let loops = took.facts.as_secs_f64() / took.plain.as_secs_f64();
    report.figure(&format!("  and the loops around both, {what}"), loops, "times")?;
    let walk = |time: Duration| time.as_secs_f64() * 1e3 / REACH_ROUNDS as f64;
    report.figure("floor: reachability over clauses", walk(took.reach_plain), "ms")?;
    report.figure(&format!("reachability over facts, {what}"), walk(took.reach_facts), "ms")?;
    let ratio = took.reach_facts.as_secs_f64() / took.reach_plain.as_secs_f64();
    report.figure(&format!("  of that over clauses, {what}"), ratio, "times")
}

async fn measure(node: &BenchNode, reached: usize, report: &mut Report) -> Result<Times, Failure> {
    let took = async |event: String| node.took(&event, None).await;
    let lookup = |what: &str| format!("lookup({what},{LOOKUP_ROUNDS},{KEYS})");
    let reach = |what: &str| format!("reach({what},{REACH_ROUNDS},{reached})");
    // Warm-up, since facts are copied only after many lookups.
    took(lookup("facts")).await?;
    took(reach("facts")).await?;
    let mut least = Times {
        none: Duration::MAX,
        plain: Duration::MAX,
        facts: Duration::MAX,
        reach_plain: Duration::MAX,
        reach_facts: Duration::MAX,
    };
    for n in 1..=REPETITIONS {
        for (least, event) in [
            (&mut least.none, lookup("none")),
            (&mut least.plain, lookup("plain")),
            (&mut least.facts, lookup("facts")),
            (&mut least.reach_plain, reach("plain")),
            (&mut least.reach_facts, reach("facts")),
        ] {
            *least = (*least).min(took(event).await?);
        }
        report.progress("rounds", n as u64, REPETITIONS as u64);
    }
    node.agent().await?;
    Ok(least)
}

async fn fill(node: &BenchNode, edges: &[(u64, u64)], report: &mut Report) -> Result<(), Failure> {
    let mut stream = Stream::open(&node.client).await?;
    let count = edges.len() as u64;
    let edge = |n: u64| {
        let (from, to) = edges[n as usize];
        Term::structure("edge", [Term::integer(from), Term::integer(to)])
    };
    let progress = |done| report.progress("facts written", done, count);
    stream.write_facts(count, 1, edge, progress).await
}

/// Returns the edges of a pseudorandom graph, which is the same in each run.
fn edges(count: u64) -> Vec<(u64, u64)> {
    let nodes = (count / DEGREE).max(1);
    let mut state = 1u64;
    let mut next = || {
        // Knuth, The Art of Computer Programming 2, 3.3.4: MMIX's generator.
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % nodes + 1
    };
    // Each node has an edge, so that each key has a fact.
    (0..count).map(|n| (n % nodes + 1, next())).collect()
}

/// Returns the number of nodes that can be reached from the first.
fn reached(edges: &[(u64, u64)]) -> usize {
    let mut leads: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
    edges.iter().for_each(|&(from, to)| leads.entry(from).or_default().push(to));
    let (mut seen, mut waiting) = (BTreeSet::from([1]), vec![1]);
    while let Some(node) = waiting.pop() {
        waiting.extend(leads.get(&node).into_iter().flatten().filter(|to| seen.insert(**to)));
    }
    seen.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reachable_nodes_are_counted() {
        assert_eq!(reached(&[(1, 2), (2, 1), (3, 4), (2, 5)]), 3);
        let edges = edges(50);
        assert_eq!(edges.len(), 50);
        assert!((1..=10).all(|node| edges.iter().filter(|(from, _)| *from == node).count() == 5));
    }
}
