//! Adds the lines of programs to the errors in answers. Only an administrator may read a program.

use super::handler::By;
use synod_api::report;
use synod_api::workflows::{WorkflowInfo, WorkflowStatus};
use synod_api::{LetterInfo, rfc3339};
use synod_node::Node;

/// The lines of an agent's log in which the fault of a workflow is looked for.
const SEARCHED_LINES: usize = 1000;

pub(super) fn add_to_letters(node: &Node, by: &By, agent: &str, letters: &mut [LetterInfo]) {
    let agent = node.agents.context.agent(agent).filter(|_| by.is_none());
    let sources = |file: &str| agent.as_ref()?.side_engines.source(file);
    for letter in letters {
        letter.report = report::at(&letter.reason, letter.place.as_deref(), &sources);
    }
}

/// Says where a step has gone wrong. That is in the log of the agent, on the node that has taken the step.
pub(super) async fn add_to_workflow(node: &Node, by: &By, space: &str, it: &mut WorkflowInfo) {
    let has_fault = it.status == WorkflowStatus::Parked
        || it.compensates_for.is_some()
        || it.result.as_ref().is_some_and(|it| !it.ok);
    let is_here = node.agents.context.agent(&it.agent).is_some_and(|it| it.space.name() == space);
    let lines = (has_fault && is_here)
        .then(|| node.agents.logs(&it.agent, SEARCHED_LINES, false, by.is_none()));
    let Some(Ok(mut lines)) = lines else { return };
    // Earlier lines are about an earlier run, or about a fault that was mended.
    let since = it
        .timeline
        .iter()
        .rfind(|step| step.what == "resume")
        .or(it.timeline.first())
        .map(|step| &step.time);
    let (beginning, mut found) = (format!("a step of the workflow {} ", it.key), None);
    while let Some(line) = lines.recv().await {
        if line.text.starts_with(&beginning) && Some(&rfc3339::format(line.time)) >= since {
            found = line.report;
        }
    }
    let mut parked = it.branches.iter_mut().filter(|branch| branch.parked.is_some());
    match (&mut it.result, parked.next_back()) {
        (_, Some(branch)) => branch.report = found.or(branch.report.take()),
        (Some(result), _) => result.report = found.or(result.report.take()),
        (None, None) => it
            .branches
            .iter_mut()
            .take(1)
            .for_each(|root| root.report = found.take().or(root.report.take())),
    }
}
