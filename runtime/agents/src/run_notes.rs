//! Seals the notes of runs before their command is proposed. That takes what the command does not have: the facts that it
//! retracts, and the triggers of its handlers.

use crate::context::Context;
use crate::keys::provide_for_users;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::command::{Command, Op, Origin};
use synod_core::kb::Position;
use synod_core::level::Level;
use synod_core::runs::{RunNote, Work, encode_fitted};
use synod_core::subject::{Circumstances, KeyId};
use synod_prolog::frame::{Trigger, trigger_term};
use synod_space::Space;

type Keys = BTreeSet<KeyId>;

/// Seals the notes of goals, or drops them if the space has none yet. `destroyed` is the number of keys that were destroyed
/// before the goals began.
pub(crate) async fn seal_goals(
    context: &Context,
    space: &Space,
    ops: &mut Vec<Op>,
    destroyed: u64,
) {
    if space.level() < Level::THIRD {
        return ops.retain(|op| RunNote::in_op(op).is_none());
    }
    let has_users = ops.iter().filter_map(RunNote::in_op).any(|note| RunNote::is_of_user(note));
    if has_users && !space.subjects().has_keys() {
        Box::pin(provide_for_users(context, space)).await;
    }
    if has_users || space.subjects().is_used() && has_records(ops) {
        seal(space, ops, destroyed, |_| Keys::new()).await;
    }
}

/// The subjects in the triggers that an engine is handling.
#[derive(Default)]
pub(crate) struct BatchSubjects {
    destroyed: u64,
    /// Empty unless one of them names a subject.
    triggers: Vec<Trigger>,
    all: Keys,
}

impl BatchSubjects {
    /// Notes a batch that names these subjects.
    pub(crate) fn of(space: &Space, triggers: &[Trigger], all: &Keys) -> Self {
        let triggers = if all.is_empty() { Vec::new() } else { triggers.to_vec() };
        Self { destroyed: space.subjects().destroyed(), triggers, all: all.clone() }
    }

    /// Seals the notes of handlers in an encoded command.
    pub(crate) async fn seal(&self, space: &Space, command: Bytes) -> Bytes {
        let decoded = space.subjects().is_used().then(|| Command::decode(&command));
        let Some(Ok(Command::Transact(mut transaction))) = decoded else { return command };
        let Origin::Agent { record, .. } = &transaction.origin else { return command };
        if !has_records(&transaction.ops) {
            return command;
        }
        let subjects = space.subjects().get();
        let place = |it: &Trigger| it.position().map(|at| Position { index: at.index, n: at.n });
        let placed: BTreeMap<_, _> = self.triggers.iter().map(|it| (place(it), it)).collect();
        let of_trigger = |work: &Work| {
            let term = match work {
                Work::At(at) => placed.get(&Some(*at)).copied().and_then(trigger_term),
                Work::Nth(n) => record.triggers.get(*n as usize).map(|term| term.to_vec()),
                Work::Call(_) | Work::Goal(_) => None,
            };
            // Any other key is that of a subject that was forgotten meanwhile.
            let own = term.map(|it| subjects.touched_by(&it)).filter(|it| it.is_subset(&self.all));
            own.unwrap_or_else(|| self.all.clone())
        };
        seal(space, &mut transaction.ops, self.destroyed, of_trigger).await;
        encode_fitted(Command::Transact(transaction))
    }
}

fn has_records(ops: &[Op]) -> bool {
    let mut runs = ops.iter().filter_map(|op| RunNote::decode(RunNote::in_op(op)?));
    runs.any(|run| run.has_record())
}

async fn seal(space: &Space, ops: &mut [Op], destroyed: u64, of_trigger: impl Fn(&Work) -> Keys) {
    let retracted = &retracted(space, ops).await;
    // In this order, so that no key is destroyed unnoticed.
    let subjects = space.subjects().in_force();
    let is_overtaken = space.subjects().destroyed() != destroyed;
    subjects.seal_runs(ops, &Circumstances { retracted, of_trigger: &of_trigger, is_overtaken });
}

/// Returns the retracted facts that name subjects, by the numbers of their operations.
async fn retracted(space: &Space, ops: &mut [Op]) -> BTreeMap<usize, Bytes> {
    let subjects = space.subjects().get();
    let wanted = ops.iter().enumerate().filter_map(|(n, op)| {
        let Op::Retract { predicate, order } = op else { return None };
        subjects.declared.arguments(predicate).map(|_| (n, predicate.clone(), *order))
    });
    let wanted: Vec<_> = wanted.collect();
    if wanted.is_empty() {
        return BTreeMap::new();
    }
    let look = space.read_state(move |state| {
        let fact = |(n, of, order)| Some((n, state.kb().predicate(&of)?.fact(order)?.bytes));
        wanted.into_iter().map(fact).collect::<Option<_>>()
    });
    // A command that retracts what is gone will conflict, but stays in the log, with records about an unknown subject.
    look.await.flatten().unwrap_or_else(|| {
        RunNote::drop_records(ops);
        BTreeMap::new()
    })
}
