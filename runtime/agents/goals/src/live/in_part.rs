//! Has a live goal solved without the passes that no write has touched, where the node can vouch for these.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use synod_agent_core::goals::KeptPasses;
use synod_context::AgentHandle;
use synod_prolog::frame::{Answer, KnownPasses, Passes};

/// What answers depend on beside facts: the agent, its program, and the subjects that are forgotten.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Ground(u64, u64, Option<[u8; 32]>, u64);

impl Ground {
    pub(super) fn of(agent: &AgentHandle) -> Self {
        let (engines, destroyed) = (&agent.side_engines, agent.space.subjects().destroyed());
        Self(engines.id, engines.replacements.load(SeqCst), engines.program(), destroyed)
    }
}

/// The passes of a goal.
pub(super) struct InPart {
    passes: KeptPasses<Answer>,
    /// As it was before the whole goal was last solved.
    ground: Ground,
}

impl InPart {
    pub(super) fn new(told: Passes, answers: &Arc<[Answer]>, ground: Ground) -> Option<Self> {
        Some(Self { passes: KeptPasses::new(told, Arc::clone(answers))?, ground })
    }

    pub(super) fn answers(&self) -> Arc<[Answer]> {
        Arc::clone(self.passes.answers())
    }

    /// See [`KeptPasses::known`].
    pub(super) fn known(&self, written: &[u64], ground: Ground) -> Option<KnownPasses> {
        self.passes.known(written).filter(|_| ground == self.ground)
    }

    /// See [`KeptPasses::join`].
    pub(super) fn join(
        self,
        told: Passes,
        fresh: &[Answer],
        since: &[u64],
        ground: Ground,
    ) -> Option<Self> {
        let passes = self.passes.join(told, fresh, since)?;
        (ground == self.ground).then_some(Self { passes, ground })
    }
}
