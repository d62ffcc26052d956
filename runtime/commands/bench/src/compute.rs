//! `synod bench compute`: pure computation in an agent on SWI-Prolog, and in `swipl` itself.

use super::node::{AGENT, BenchNode, Folder};
use super::report::Report;
use super::rivals::swipl;
use clap::Args;
use serde_json::json;
use std::path::Path;
use synod_api::{Answers, EngineKind};
use synod_cli::Failure;

const PROGRAM: &str = include_str!("compute.pl");
const WORKS: [&str; 6] = ["recursion", "lists", "text", "clpfd", "tables", "assert"];

/// Compare the CPU time of goals without facts on the swi engine and in plain swipl
#[derive(Debug, Args)]
pub(crate) struct Compute {
    /// Number of alternating runs of each goal on each side; the fastest run counts
    #[arg(long, value_name = "N", default_value_t = 5)]
    rounds: u64,
}

impl Compute {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let mut node = BenchNode::start(folder)?;
        node.engine = EngineKind::Swi;
        node.run(PROGRAM).await?;
        for work in WORKS {
            let goal = format!("seconds({work}, Seconds), write(Seconds)");
            let (mut ours, mut theirs) = (f64::MAX, f64::MAX);
            for _ in 0..self.rounds.max(1) {
                let answers: Answers =
                    node.client.post("/v1/query", &json!({ "goal": goal })).await?;
                ours = ours.min(seconds(&answers.output)?);
                theirs = theirs.min(in_swipl(&node.program_of(AGENT), &goal)?);
            }
            report.figure(&format!("{work}, in an agent"), ours * 1e3, "ms")?;
            report.figure("  in swipl", theirs * 1e3, "ms")?;
            report.figure("  agent / swipl", ours / theirs, "times")?;
        }
        node.stop().await
    }
}

fn in_swipl(program: &Path, goal: &str) -> Result<f64, Failure> {
    let output = swipl(goal, program).output();
    let output = output.map_err(|e| Failure::error(format!("swipl: {e}")))?;
    let printed = if output.status.success() { output.stdout } else { output.stderr };
    seconds(&String::from_utf8_lossy(&printed))
}

fn seconds(printed: &str) -> Result<f64, Failure> {
    printed.trim().parse().map_err(|_| Failure::error(format!("a goal has failed: {printed}")))
}
