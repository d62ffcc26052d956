//! The deadlines of workflows, as a commit has set them.
//!
//! A rebuild gets each deadline and each signal where the log has it. So a wait ends as it did then, whatever time the new
//! program gives it, and the rebuild has to say that.

use std::collections::BTreeSet;
use synod_core::agenda::{Entry, has_schedules, owner_in, workflow_in};
use synod_core::apply::{Change, Effect};
use synod_core::command::Op;
use synod_term::{shape, spelling};

/// The event of each deadline in normal form, with its time.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Deadlines(BTreeSet<(Vec<u8>, u64)>);

impl Deadlines {
    pub(super) fn of(change: Option<&Change>) -> Self {
        let effects = change.into_iter().flat_map(|it| &it.effects);
        let deadline = |(_, effect): &(u32, Effect)| match effect {
            Effect::Noted { note } => deadline_in(note),
            _ => None,
        };
        Self(effects.filter_map(deadline).collect())
    }

    /// Whether an operation gives one of these deadlines another time.
    pub(crate) fn is_moved_by(all: &[&Self], op: &Op) -> bool {
        let Op::Note { note } = op else { return false };
        let Some(new) = deadline_in(note) else { return false };
        let times = (new.0.clone(), 0)..=(new.0.clone(), u64::MAX);
        all.iter().any(|it| it.0.range(times.clone()).next().is_some())
            && !all.iter().any(|it| it.0.contains(&new))
    }
}

fn deadline_in(note: &[u8]) -> Option<(Vec<u8>, u64)> {
    owner_in(note).filter(|owner| has_schedules(owner))?;
    let event = shape::argument(note, 2)?;
    // The expiry of a finished workflow ends no wait.
    workflow_in(event).filter(|[_, _, what]| shape::predicate(what) != Some(("expire", 0)))?;
    Some((spelling::normal(event).into_owned(), Entry::decode(note)?.due))
}
