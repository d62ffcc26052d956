//! Decides whether a swap goes ahead although it may lose something.

use crate::lines::print_warnings;
use synod_api::{FactsDifference, RebuildInfo};
use synod_cli::{Failure, consent, say};

/// Returns an error if the swap may lose something.
pub(super) fn check(info: &RebuildInfo) -> Result<(), Failure> {
    risk(info).map_or(Ok(()), |why| {
        let name = &info.agent;
        Err(Failure::error(format!(
            "nothing has changed, because {why}. See `synod rebuild diff {name}` and `synod agent \
             logs {name}.rebuild`. Then discard the rebuild with `synod rebuild drop {name}`, or \
             swap anyway with `synod rebuild accept {name} --yes` (the same as --swap --force)"
        )))
    })
}

/// Returns an error if the swap may lose something or has warnings, unless the person at the terminal agrees to them. Otherwise
/// returns whether the swap is safe as far as can be told here.
pub(super) fn confirm(info: &RebuildInfo) -> Result<bool, Failure> {
    let (risk, warnings) = (risk(info), info.rebuild.as_ref().map_or(&[][..], |it| &it.warnings));
    if risk.is_none() && warnings.is_empty() {
        return Ok(true);
    }
    print_warnings(warnings);
    risk.iter().for_each(|why| say(format_args!("The swap is not safe, because {why}.")));
    consent::require("Swap anyway?", "nothing has changed").map(|()| false)
}

/// Returns the first reason to distrust the rebuilt facts. The node makes further checks, once both programs have
/// stopped at the same event.
fn risk(info: &RebuildInfo) -> Option<String> {
    let emptied = info.predicates.iter().filter(|of| of.old > 0 && of.new == 0);
    let emptied: Vec<&str> = emptied.map(|of| &*of.predicate).collect();
    let differs = info.predicates.iter().any(FactsDifference::differs);
    let why = if !info.refused_calls.is_empty() {
        format!(
            "calls to {} were refused (a rebuild can make only read-only calls; wrap others in \
             once_outside/2)",
            info.refused_calls.join(", ")
        )
    } else if !emptied.is_empty() {
        // Skipped calls are the likely cause, if there are any.
        let lost = format!("the new program has no facts of {}", emptied.join(", "));
        [&[lost], &info.skipped[..]].concat().join("; and ")
    } else if !info.revived.is_empty() {
        format!(
            "the rebuild has facts about subjects that were forgotten: {}",
            info.revived.join(", ")
        )
    } else if !info.recounted.is_empty() {
        format!(
            "facts of {} differ, perhaps because the events of forgotten subjects are missing",
            info.recounted.join(", ")
        )
    } else if !info.skipped.is_empty() {
        info.skipped.join("; and ")
    } else if !info.unwritten.is_empty() {
        format!(
            "writes to {}, which other agents declare as well, were held back",
            info.unwritten.join(", ")
        )
    } else if !info.unsent.is_empty() {
        format!(
            "terms would never be sent for {} (to send them, fix the agent's current program and \
             reload it)",
            info.unsent.join(", and ")
        )
    } else if differs && !info.read_now.is_empty() {
        format!(
            "the facts differ, perhaps because past events have seen {} as it is now, not as it was then",
            info.read_now.join(", ")
        )
    } else if let Some(index) = info.first_error.filter(|_| differs) {
        format!("the facts differ, and handlers have thrown errors, first at index {index}")
    } else if let Some(doubt) = info.doubts.first() {
        format!("the facts differ, perhaps because {doubt}")
    } else {
        format!("{} of the new program's handlers failed or threw", info.newly_failed?)
    };
    Some(why)
}
