//! Commits the [notes] that say what a space's facts mean.

use synod_api::{ErrorBody, stopping};
use synod_core::command::{Draft, Op};
use synod_core::kb::Kb;
use synod_core::migration::Migration;
use synod_json::Relation;
use synod_programs::{Loaded, notes};
use synod_space::{Committed, Space, commit_draft, proposal_error, unknown_outcome};

/// Notes the columns that an agent is about to drop for a program with these declarations and due migrations.
pub async fn dropped_columns(
    space: &Space,
    agent: &str,
    kept: Vec<Relation>,
    due: Vec<Migration>,
) -> Result<(), ErrorBody> {
    let agent = agent.to_owned();
    write(space, move |kb| notes::of_dropped_columns(kb, &agent, &kept, &due)).await
}

/// Notes the rules of a program's applied migrations. Those of earlier releases count as unchanged until then.
pub async fn rules(space: &Space, loaded: &Loaded) -> Result<(), ErrorBody> {
    let (migrations, rules) = (loaded.migrations.clone(), loaded.rules.clone());
    write(space, move |kb| notes::of_rules(kb, &migrations, &rules)).await
}

async fn write(
    space: &Space,
    ops: impl FnOnce(&Kb) -> Vec<Op> + Clone + Send + 'static,
) -> Result<(), ErrorBody> {
    let look = space.read_state(|state| Draft {
        version: state.index(),
        reads: Vec::new(),
        ops: ops(state.kb()),
    });
    let draft = look.await.ok_or_else(stopping)?;
    if draft.ops.is_empty() {
        return Ok(());
    }
    match commit_draft(space, &[], draft).await {
        // After a conflict, another node has replaced the same note.
        Committed::At(_) | Committed::Conflict(_) => Ok(()),
        Committed::NotProposed(why) => Err(proposal_error(&why)),
        Committed::Refused(why) => Err(why),
        Committed::Unknown(_) => Err(unknown_outcome()),
    }
}
