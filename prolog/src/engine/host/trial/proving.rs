//! Completes a proof after the run of its goal, in rounds: with the derivations of tabled goals, and the parts of other agents.

use super::{Host, Trial};
use crate::engine::exit;
use crate::engine::explain::copy;
use crate::engine::explain::proof::{Root, proof};
use crate::frame::{Finding, Port, ProofReader, Step, StepKind, Wanted};
use synod_term::Term;

impl Host {
    /// Returns the interpreter's next task, or ends the copy if the proof lacks nothing that can be found.
    pub(super) fn complete_proof(
        &mut self,
        trial: &mut Trial,
        root: Root,
        max_steps: usize,
        reader: &ProofReader,
    ) -> Term {
        if let Some(task) = trial.tables.task() {
            return task;
        }
        loop {
            // Told after each round, since the next may be too much.
            let mut found =
                proof(&trial.tree, &trial.tables, &self.explaining.parts, root, max_steps);
            if trial.tree.calls.is_empty() {
                found.steps.push(Step::new(StepKind::Builtin, Port::Exit, "true".into()));
            }
            trial.tell(&Finding::Proof { steps: found.steps, incomplete: found.incomplete });
            trial.tables.ask(found.needs);
            if let Some(task) = trial.tables.task() {
                return task;
            }
            let claims = self.explaining.parts.next_round(found.claims);
            if claims.is_empty() {
                exit::success();
            }
            let calls = claims.iter().map(|it| it.question()).collect();
            let wanted = Wanted::Proof { max_steps: max_steps as u32, reader: reader.clone() };
            let results = copy::talking(|| self.ask_agents(calls, wanted, 0));
            self.explaining.parts.add_proofs(claims, results);
        }
    }
}
