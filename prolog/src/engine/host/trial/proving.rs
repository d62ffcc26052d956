//! Completes a proof after the run of its goal, in rounds: with the derivations of tabled goals, and the parts of other agents.

use super::Trial;
use crate::engine::exit;
use crate::engine::explain::copy;
use crate::engine::explain::proof::{Root, proof};
use crate::engine::host::{Host, calls};
use crate::frame::{Finding, Port, ProofReader, Step, StepKind, Wanted};
use synod_term::Term;

impl Trial {
    /// Returns the interpreter's next task, or ends the copy if the proof lacks nothing that can be found.
    pub(super) fn complete_proof(
        &mut self,
        host: &mut Host,
        root: Root,
        max_steps: usize,
        reader: &ProofReader,
    ) -> Term {
        if let Some(task) = self.tables.task() {
            return task;
        }
        loop {
            // Told after each round, since the next may be too much.
            let mut found = proof(&self.tree, &self.tables, &host.proof_parts, root, max_steps);
            if self.tree.calls.is_empty() {
                found.steps.push(Step::new(StepKind::Builtin, Port::Exit, "true".into()));
            }
            self.tell(&Finding::Proof { steps: found.steps, incomplete: found.incomplete });
            self.tables.ask(found.needs);
            if let Some(task) = self.tables.task() {
                return task;
            }
            let claims = host.proof_parts.next_round(found.claims);
            if claims.is_empty() {
                exit::success();
            }
            let calls = claims.iter().map(|it| it.question()).collect();
            let wanted = Wanted::Proof { max_steps: max_steps as u32, reader: reader.clone() };
            let results = copy::talking(|| {
                calls::ask_agents(
                    &host.facts,
                    &mut host.link,
                    &mut host.taking,
                    &host.goals.secrets,
                    calls,
                    wanted,
                    0,
                )
            });
            host.proof_parts.add_proofs(claims, results);
        }
    }
}
