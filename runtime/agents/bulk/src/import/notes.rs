//! What an import notes beside its facts, in a transaction of its own.

use crate::staging::batches;
use synod_api::{Code, ErrorBody, error, stopping};
use synod_core::command::{Draft, Op};
use synod_core::kb::Kb;
use synod_space::Space;

/// Commits the operations that `ops` computes from the present facts, unless there are none.
pub(super) async fn note(
    space: &Space,
    ops: impl Fn(&Kb) -> Vec<Op> + Clone + Send + 'static,
) -> Result<(), ErrorBody> {
    for _ in 0..batches::MAX_ATTEMPTS {
        let ops = ops.clone();
        let look = space.read_state(move |state| Draft {
            version: state.index(),
            reads: Vec::new(),
            ops: ops(state.kb()),
        });
        let draft = look.await.ok_or_else(stopping)?;
        if draft.ops.is_empty() || batches::commit(space, draft).await?.index()?.is_some() {
            return Ok(());
        }
    }
    Err(error(Code::Busy, "the import keeps conflicting with other writers: try again"))
}
