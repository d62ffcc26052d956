//! The steps of an engine, as clients get them.

use std::path::Path;
use synod_api::ProofStep;
use synod_core::kb::Position;
use synod_prolog::frame::{Port, Step, StepKind, StoredFact};

/// Converts a step of a program whose published modules are in the folder `modules`.
pub fn convert(step: Step, program: &Path, modules: &Path) -> ProofStep {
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
    let file = step.short_file(program, modules);
    ProofStep {
        depth: step.depth,
        kind: kind.to_owned(),
        port: port.to_owned(),
        goal: step.goal,
        file: (step.line > 0).then_some(file),
        line: (step.line > 0).then_some(step.line),
        position: step.fact.map(|StoredFact { index, n, .. }| Position { index, n }.to_string()),
        written: None,
        cut: step.is_cut,
    }
}
