//! Proofs and traces as text.

use synod_api::{ProofStep, Writing};

/// Deeper steps of a trace show their depth as a number, since a loop goes one level down at each turn.
const MAX_INDENT: usize = 30;

/// Draws a proof as a tree.
pub(super) fn of_proof(steps: &[ProofStep]) -> Vec<String> {
    let mut lines = Vec::new();
    // From the end, since a branch is drawn down to the next step of its depth.
    let mut continues: Vec<bool> = Vec::new();
    for (nth, step) in steps.iter().enumerate().rev() {
        let depth = (step.depth as usize).min(nth);
        continues.resize(depth + 1, false);
        let bars = |levels: &[bool]| -> String {
            levels.iter().skip(1).map(|goes_on| if *goes_on { "│  " } else { "   " }).collect()
        };
        let branch = match (depth, continues[depth]) {
            (0, _) => "",
            (_, true) => "├─ ",
            (_, false) => "└─ ",
        };
        let outcome = match (&*step.kind, &*step.port) {
            ("clause", _) => None,
            ("repeated", "fail") => Some("fails, explained elsewhere"),
            ("repeated", _) => Some("explained elsewhere"),
            ("fact", "fail") => Some("no such fact"),
            (_, "fail") => Some("fails"),
            (_, "throw") => Some("throws"),
            _ => None,
        };
        lines.extend(origin(step).map(|origin| format!("{}  {origin}", bars(&continues))));
        lines.push(format!("{}{branch}{}", bars(&continues[..depth]), text(step, outcome)));
        continues[depth] = true;
    }
    lines.reverse();
    lines
}

/// Lists the steps of a trace, each after its port.
pub fn of_trace(steps: &[ProofStep]) -> Vec<String> {
    let line = |step: &ProofStep| {
        let port = match (&*step.kind, &*step.port) {
            ("clause", "call") => "try",
            (kind @ ("write" | "effect" | "fact"), "exit") => kind,
            (_, port) => port,
        };
        let indent = match step.depth as usize {
            depth @ ..=MAX_INDENT => "  ".repeat(depth),
            depth => format!("{}({depth}) ", "  ".repeat(MAX_INDENT)),
        };
        format!("{port:<7}{indent}{}", text(step, origin(step).as_deref()))
    };
    steps.iter().map(line).collect()
}

fn text(step: &ProofStep, remark: Option<&str>) -> String {
    let place = step.file.as_ref().zip(step.line).map(|(file, line)| format!("{file}:{line}"));
    let (goal, place) = match place {
        Some(place) if step.kind == "clause" => (format!("clause at {place}"), None),
        place => (step.goal.clone(), place),
    };
    let remarks = [remark, place.as_deref(), step.cut.then_some("steps left out")];
    match remarks.into_iter().flatten().collect::<Vec<_>>().join(", ") {
        remarks if remarks.is_empty() => goal,
        remarks => format!("{goal}  % {remarks}"),
    }
}

fn origin(step: &ProofStep) -> Option<String> {
    let at = step.position.as_ref()?;
    Some(match &step.written {
        Some(Writing { time, by, on, call, .. }) => {
            let call = call.as_ref().filter(|call| call.is_notable());
            let call = call.map_or_else(String::new, |call| format!(" {call}"));
            let on = on.as_ref().map_or_else(String::new, |on| format!(" on {on}"));
            format!("written at {at}, {time}, by {by}{on}{call}")
        }
        None => format!("written at {at}, before this node's log begins"),
    })
}
