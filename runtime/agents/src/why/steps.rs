//! The steps of an engine, as clients get them.

use std::collections::BTreeSet;
use std::path::Path;
use synod_api::ProofStep;
use synod_core::kb::Position;
use synod_prolog::frame::{Port, Step, StepKind, StoredFact};

/// Converts a step of a program whose published modules are in the folder `modules`.
pub(super) fn convert(step: Step, program: &Path, modules: &Path) -> ProofStep {
    let kind = match step.kind {
        StepKind::Rule => "rule",
        StepKind::Clause => "clause",
        StepKind::Fact => "fact",
        StepKind::Builtin => "builtin",
        StepKind::Negation => "negation",
        StepKind::Repeated => "repeated",
        StepKind::Write => "write",
        StepKind::Effect => "effect",
    };
    let port = match step.port {
        Port::Call => "call",
        Port::Exit => "exit",
        Port::Fail => "fail",
        Port::Throw => "throw",
    };
    let path = Path::new(&step.file);
    let folder = if path.starts_with(modules) { path.parent() } else { program.parent() };
    let file = folder.and_then(|folder| path.strip_prefix(folder).ok()).unwrap_or(path);
    ProofStep {
        depth: step.depth,
        kind: kind.to_owned(),
        port: port.to_owned(),
        goal: step.goal,
        file: (step.line > 0).then(|| file.display().to_string()),
        line: (step.line > 0).then_some(step.line),
        position: step.fact.map(|StoredFact { index, n, .. }| Position { index, n }.to_string()),
        written: None,
        cut: step.is_cut,
    }
}

/// Leaves the goals that were asked, and below each the facts that it has found. A visitor can read all facts, but no
/// clause, and any other step may show a constant of one, as `Pin == 1234` does.
pub(super) fn hide_rules(steps: &mut Vec<Step>) {
    let mut seen = BTreeSet::new();
    steps.retain_mut(|step| {
        (step.line, step.depth) = (0, step.depth.min(1));
        if step.depth == 0 {
            seen.clear();
        }
        step.depth == 0
            || step.fact.as_ref().is_some_and(|it| it.is_as_stored && seen.insert((it.index, it.n)))
    });
}
