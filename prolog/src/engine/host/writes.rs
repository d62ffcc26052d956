//! Writes of facts and effects: whether a run may have them, and when they are carried out.

use super::Host;
use crate::engine::facts::Facts;
use crate::engine::run::{Phase, Proposed, conflict};
use crate::frame::{Effect, FromEngine, Role, Run};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

impl Host {
    /// Writes facts in the running transaction, or in one of its own if none runs.
    pub(super) fn write_facts<T>(
        &mut self,
        write: impl FnOnce(&mut Facts) -> Result<T, Ball> + Clone,
    ) -> Result<T, Ball> {
        if self.facts.is_past() {
            return Err(errors::permission("modify", "past", Term::atom("as_of")));
        }
        if let Some(why) = self.visitor_refusal() {
            return Err(errors::permission("modify", "facts", Term::atom(why)));
        }
        match self.run.phase {
            Phase::Handler | Phase::Transaction => write(&mut self.facts),
            Phase::Loading => Err(errors::permission("modify", "facts", Term::atom("load"))),
            Phase::Engine => Err(errors::permission("modify", "facts", Term::atom("engine"))),
            Phase::Goal => loop {
                self.group.check_alone()?;
                let result = write.clone()(&mut self.facts)?;
                if self.facts.is_read_only() {
                    self.run.end_conflicts();
                    return Ok(result);
                }
                let proposed = self.propose_checked();
                self.facts.renew_view();
                match proposed {
                    Proposed::Committed => return Ok(result),
                    Proposed::Conflict | Proposed::Reserved => self.pull_if_behind(),
                    Proposed::ConflictTimeout(keys) => return Err(conflict(keys)),
                    Proposed::Unknown(ball) | Proposed::Refused(ball) => return Err(ball),
                }
            },
        }
    }

    /// Why a visitor must not write here: it could keep a write although the exported predicate fails later, or has read old
    /// facts; or it could undo one by a further goal, after it has seen the result.
    fn visitor_refusal(&self) -> Option<&'static str> {
        let why = match self.run.phase {
            Phase::Goal => "outside_transaction",
            Phase::Transaction if self.goals.combines => "combined_goals",
            Phase::Transaction | Phase::Handler | Phase::Loading | Phase::Engine => return None,
        };
        self.loading.access.keeps_whole_for(self.goals.caller.as_ref()).then_some(why)
    }

    pub(super) fn add_effect(&mut self, effect: Effect) -> Result<(), Ball> {
        let is_log = matches!(effect, Effect::Log { .. });
        if let Some(recorded) = &mut self.run.recorded {
            recorded.extend(effect.goal());
            self.run.test_agenda.follow(&effect);
            return Ok(());
        }
        match self.run.phase {
            Phase::Loading if !is_log => {
                return Err(errors::permission("perform", "effect", Term::atom("load")));
            }
            _ if !is_log && self.facts.is_past() => {
                return Err(errors::permission("modify", "past", Term::atom("as_of")));
            }
            // The agent's engine performs it.
            _ if self.is_preparing() => {}
            Phase::Engine if !is_log && self.is_partition() => {}
            _ if effect.is_of_agent() && self.is_partition() => {
                return Err(super::partitions::refusal(&effect));
            }
            _ if effect.is_of_agent()
                && (matches!(self.start.role, Role::Side { .. }) || self.is_past_call()) =>
            {
                return Err(errors::permission("perform", "effect", Term::atom("goal")));
            }
            // It is sent at the end of the round.
            Phase::Goal if is_log && self.group.is_shared() => self.run.add_effect(effect)?,
            Phase::Goal => {
                self.group.check_alone()?;
                self.goals.note_action(&self.link);
                self.link
                    .send(&FromEngine::Effects { run: Run::Transaction, effects: vec![effect] });
            }
            _ => self.run.add_effect(effect)?,
        }
        Ok(())
    }
}
