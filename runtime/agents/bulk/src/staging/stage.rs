//! The names under which facts wait for an exchange.

use super::batches::{self, MAX_FACTS};
use super::watch::{Watch, disturbed};
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_core::command::Op;
use synod_core::kb::{Indicator, Kb};
use synod_core::migration::STAGED;
use synod_programs::alias::prefix;
use synod_prolog::frame::Declaration;
use synod_space::Space;

/// A predicate by the name that programs know, and by its name on a stage.
pub type Pair = (Indicator, Indicator);

/// The predicates whose names begin with one prefix.
#[derive(Clone)]
pub struct Stage(String);

impl Stage {
    /// Returns the stage of an agent's rebuild, which lasts until the rebuild is dropped.
    pub fn of_rebuild(agent: &str) -> Self {
        Self(prefix(agent))
    }

    /// Returns the [scratch stage](super::scratch).
    pub fn scratch() -> Self {
        Self(STAGED.to_owned())
    }

    /// Returns the name here of the facts that programs know by a name.
    pub fn name(&self, known: &str) -> String {
        format!("{}{known}", self.0)
    }

    /// Returns a predicate together with the name under which its facts are staged.
    pub fn pair(&self, known: &Indicator) -> Pair {
        (known.clone(), Indicator::new(&self.name(&known.name), known.arity))
    }

    /// Returns the name that programs know, if a predicate is on this stage.
    pub fn known(&self, staged: &Indicator) -> Option<Indicator> {
        Some(Indicator::new(staged.name.strip_prefix(&*self.0)?, staged.arity))
    }

    /// Returns the declarations by which facts are sealed here as they are in their place. Without these, `forget` would
    /// miss them.
    pub fn subjects(&self, space: &Space, known: &[Indicator]) -> Vec<Declaration> {
        let declared = space.subjects().declared();
        let sealed = known.iter().filter_map(|of| {
            let keys = declared.arguments(of)?.to_vec();
            Some(Declaration { name: self.name(&of.name), arity: of.arity, keys })
        });
        sealed.collect()
    }

    /// Removes all its facts, unless a watched predicate changes.
    pub async fn clear(&self, space: &Space, watch: &Watch) -> Result<(), ErrorBody> {
        loop {
            // The version is older than the retractions, so they conflict with an exchange in between.
            let mut draft = watch.draft(space, Vec::new()).await?.map_err(disturbed)?;
            draft.ops = self.next_retractions(space).await?;
            if draft.ops.is_empty() {
                return Ok(());
            }
            batches::commit(space, draft).await?.index()?;
        }
    }

    pub(super) async fn next_retractions(&self, space: &Space) -> Result<Vec<Op>, ErrorBody> {
        let prefix = self.0.clone();
        space.read_state(move |state| retractions(state.kb(), &prefix)).await.ok_or_else(stopping)
    }
}

/// Returns the retractions of the first facts whose names have a prefix.
pub(super) fn retractions(kb: &Kb, prefix: &str) -> Vec<Op> {
    let all = kb.predicates().filter(|(of, _)| of.name.starts_with(prefix));
    let ops = all.flat_map(|(of, facts)| {
        facts.facts_after(None).map(|(order, _)| Op::Retract { predicate: of.clone(), order })
    });
    ops.take(MAX_FACTS).collect()
}
