//! Notices changes of the predicates on which staged facts depend.
//!
//! Staging may take longer than the versions of keys reach back. So each command reads the watched predicates at a recent
//! index, at which they were still as in the beginning.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_core::command::{Draft, Op};
use synod_core::kb::{Indicator, Kb, Position, key};
use synod_space::Space;

/// What differs after a change of a predicate: the number of its facts, its counters, and the id of its first fact.
type Stamp = Option<(usize, (i64, i64), Position)>;

fn stamp(kb: &Kb, of: &Indicator) -> Stamp {
    let facts = kb.predicate(of)?;
    Some((facts.len(), facts.ends(), facts.facts_after(None).next()?.1.id))
}

/// Predicates that must stay as they are. By default there are none.
#[derive(Default)]
pub struct Watch(Arc<BTreeMap<Indicator, Stamp>>);

impl Watch {
    /// Watches predicates from an index on. The inner error is one that may have been written since.
    pub async fn since(
        space: &Space,
        watched: BTreeSet<Indicator>,
        index: u64,
    ) -> Result<Result<Self, Indicator>, ErrorBody> {
        let look = space.read_state_mut(move |state| {
            let stamps =
                watched.into_iter().map(|of| match state.may_be_written_after(&of, index) {
                    true => Err(of),
                    false => Ok((of.clone(), stamp(state.kb(), &of))),
                });
            stamps.collect::<Result<_, _>>().map(|stamps| Self(Arc::new(stamps)))
        });
        look.await.ok_or_else(stopping)
    }

    /// Returns the number of facts of a predicate, if it is watched.
    pub fn count(&self, of: &Indicator) -> Option<usize> {
        Some(self.0.get(of)?.map_or(0, |(len, ..)| len))
    }

    /// Fails if a predicate has changed.
    pub(crate) async fn confirm(&self, space: &Space) -> Result<(), ErrorBody> {
        self.draft(space, Vec::new()).await?.map(drop).map_err(disturbed)
    }

    /// Returns a draft that commits only while the predicates are unchanged. The inner error is one that has changed.
    pub(crate) async fn draft(
        &self,
        space: &Space,
        ops: Vec<Op>,
    ) -> Result<Result<Draft, Indicator>, ErrorBody> {
        let stamps = Arc::clone(&self.0);
        let look = space.read_state(move |state| {
            if let Some((of, _)) = stamps.iter().find(|(of, was)| stamp(state.kb(), of) != **was) {
                return Err(of.clone());
            }
            let reads: BTreeSet<u64> = stamps.keys().map(|of| key::whole(of).0).collect();
            Ok(Draft { version: state.index(), reads: reads.into_iter().collect(), ops })
        });
        look.await.ok_or_else(stopping)
    }
}

/// Returns the error for something that others have written in spite of a hold.
pub fn disturbed(what: impl std::fmt::Display) -> ErrorBody {
    let text = format!("other clients or agents keep writing {what}: stop them, and try again");
    error(Code::Busy, text)
}
