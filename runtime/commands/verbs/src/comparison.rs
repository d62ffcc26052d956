//! Prints what another program would have done, for `synod replay --agent` and `synod deploy --compare`.

use synod_api::rfc3339;
use synod_api::{Comparison, DeployComparison, LineMark};
use synod_cli::{Failure, Out, say};

/// Triggers that are printed for each run.
const MAX_SHOWN: usize = 8;

/// Prints one run.
pub(super) fn show(run: &Comparison, out: &mut Out) -> Result<(), Failure> {
    if out.is_json() {
        return out.json(run);
    }
    out.line(format_args!("@ {} {}", run.index, rfc3339::format(run.time)))?;
    for trigger in run.triggers.iter().take(MAX_SHOWN) {
        out.line(format_args!("  on {trigger}"))?;
    }
    if run.triggers.len() > MAX_SHOWN {
        out.line(format_args!("  on {} more", run.triggers.len() - MAX_SHOWN))?;
    }
    for (mark, line) in &run.lines {
        let mark = match mark {
            LineMark::Same => ' ',
            LineMark::Was => '-',
            LineMark::Would => '+',
        };
        out.line(format_args!("{mark}   {line}"))?;
    }
    run.notes.iter().try_for_each(|note| out.line(format_args!("!   {note}")))
}

/// Returns the line that follows the runs.
pub(super) fn totals(agent: &str, triggers: u64, differ: u64, runs: u64) -> String {
    format!(
        "{agent}: {triggers} triggers replayed; {differ} of {runs} runs give a different result"
    )
}

/// Says what was not repeated.
pub(super) fn say_gaps(remarks: &[String], skipped: &[String]) {
    remarks.iter().for_each(|what| say(format_args!("synod: {what}")));
    skipped.iter().for_each(|what| say(format_args!("synod: skipped: {what}")));
}

/// Prints the comparison of a deployment as text.
pub(super) fn show_all(agent: &str, all: &DeployComparison, out: &mut Out) -> Result<(), Failure> {
    all.differences.iter().try_for_each(|run| show(run, out))?;
    if let more @ 1.. = all.differ.saturating_sub(all.differences.len() as u64) {
        out.line(format_args!("and {more} more runs"))?;
    }
    out.line(totals(agent, all.triggers, all.differ, all.runs))?;
    say_gaps(&all.remarks, &all.skipped);
    Ok(())
}
