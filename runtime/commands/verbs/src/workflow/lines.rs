//! Workflows as lines of text.

use crate::page::Page;
use synod_api::workflows::{WorkflowBranch, WorkflowInfo, Workflows};
use synod_cli::Failure;

/// Returns the result, or else what the workflow waits for.
pub(super) fn summary(it: &WorkflowInfo) -> String {
    let branch = it.branches.iter().min_by_key(|it| (it.parked.is_none(), it.last_error.is_none()));
    match (&it.result, branch) {
        (Some(result), _) => result.text.clone(),
        _ if let Some(letter) = it.dead_letters.first() => {
            format!("waits for the dead letter at {}", letter.position)
        }
        (None, Some(branch)) => wait(branch),
        (None, None) => format!("waits for the agent {} to start it", it.agent),
    }
}

fn wait(it: &WorkflowBranch) -> String {
    let place =
        |word: &str| it.place.as_ref().map(|it| format!(" {word} {it}")).unwrap_or_default();
    if let Some(why) = &it.parked {
        let step = match &*it.phase {
            "compensating" => "a compensation",
            "ending" => "the handler of its end",
            _ => "the step",
        };
        return format!("parked after {why} in {step}{}", place("from"));
    }
    let mut text = format!("waits{} for {}", place("at"), it.waits_for);
    let failed = it.attempts.zip(it.last_error.as_ref());
    text.extend(failed.map(|(n, why)| format!("; attempt {n} failed: {why}")));
    let word = if it.attempts.is_some() { "; next at" } else { " until" };
    text.extend(it.due.iter().map(|due| format!("{word} {due}")));
    text.extend(it.decided.iter().map(|how| format!("; ends with {how} once these have stopped")));
    text.extend(it.is_over.then_some("; the wait is over, and the agent has yet to go on"));
    text
}

/// Returns a line that names the workflow, and indented lines with all else.
pub(crate) fn details(it: &WorkflowInfo) -> String {
    let mut lines = vec![
        format!("workflow of {}  {}  {}", it.agent, it.key, it.status.name()),
        format!("goal: {}", it.goal),
    ];
    lines.extend(it.result.iter().map(|it| format!("result: {} at {}", it.text, it.time)));
    lines.extend(report(it.result.as_ref().and_then(|it| it.report.as_ref()), ""));
    lines.extend(it.compensates_for.iter().map(|why| format!("compensates after: {why}")));
    for letter in &it.dead_letters {
        lines.push(format!(
            "dead letter at {}: {}; see `synod agent letters {}`",
            letter.position, letter.reason, it.agent
        ));
    }
    for branch in &it.branches {
        let indent = "  ".repeat(branch.depth as usize);
        lines.push(format!("{indent}{}", wait(branch)));
        lines.extend(report(branch.report.as_ref(), &indent));
        for clause in &branch.clauses {
            let bindings: Vec<_> =
                clause.bindings.iter().map(|(name, it)| format!("{name} = {it}")).collect();
            let line = format!(
                "{indent}  in {} at {}  {}",
                clause.predicate,
                clause.place,
                bindings.join(", ")
            );
            lines.push(line.trim_end().to_owned());
        }
    }
    for (name, all) in [
        ("compensation", &it.compensations),
        (if it.result.is_some() { "untaken signal" } else { "kept signal" }, &it.signals),
        ("unread mail", &it.mail),
    ] {
        lines.extend(all.iter().map(|it| format!("{name}: {it}")));
    }
    lines.extend(it.timeline.first().map(|_| "timeline:".to_owned()));
    for step in &it.timeline {
        let place = step.place.as_ref().map(|it| format!("{it}  ")).unwrap_or_default();
        let outcome = step.outcome.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
        lines.push(format!("  {}  {place}{}{outcome}", step.time, step.what));
    }
    lines.extend(it.is_cut.then(|| "(long lists are cut short)".to_owned()));
    lines.join("\n  ")
}

fn report(report: Option<&String>, indent: &str) -> Vec<String> {
    report.iter().flat_map(|it| it.lines()).map(|line| format!("{indent}  {line}")).collect()
}

/// Says so if a list lacks workflows.
pub(crate) fn tell_of_more(found: &Workflows, page: Page) -> Result<(), Failure> {
    if !found.more {
        return Ok(());
    }
    let total = found.total.map_or("more".to_owned(), |it| it.to_string());
    page.tell_of_more(&format!("{} of {total} workflows", found.workflows.len()))
}
