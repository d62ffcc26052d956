//! Chooses the form in which a space stores a program's invariants and key rule.
//!
//! They mean what they do in the program's Prolog only from the third feature level on. Until then a member may run Synod 0.3, so
//! they are stored as that version stores them, and all members give them that version's meaning.

use bytes::Bytes;
use synod_api::{Code, ErrorBody, error};
use synod_core::invariant::{Definition, is_in_dialect};
use synod_core::level::Level;
use synod_prolog::invariant::{legacy_invariant, legacy_key_rule, relation};
use synod_space::Space;

const CALLS_NEW: &str = "calls a predicate or a function that Synod 0.3 lacks";

/// Returns the facts for the invariants that an engine has reported.
pub async fn invariants_of(
    space: &Space,
    agent: &str,
    reported: &[Vec<u8>],
) -> Result<Vec<Bytes>, ErrorBody> {
    let (mut facts, keeps_dialects) =
        (Vec::new(), reported.is_empty() || has_dialects(space).await);
    for it in reported.iter().filter_map(|it| Definition::of(it)) {
        let what = match relation::of(&it) {
            Some(_) => format!("{} is declared with columns", it.label()),
            None => format!("the invariant {} {CALLS_NEW}", it.label()),
        };
        let stored = match keeps_dialects {
            true => it,
            false => legacy_invariant(&it).map_err(|_| too_new(space, &what, Level::THIRD))?,
        };
        facts.extend(stored.fact(agent).ok().filter(|fact| !facts.contains(fact)));
    }
    Ok(facts)
}

/// Returns the key rule with which an agent is to be claimed for a program. While the program stays the same, so does the rule:
/// a restart or a failover must not send an event to another partition.
pub async fn key_rule_of(
    space: &Space,
    agent: &str,
    program: [u8; 32],
    reported: Vec<u8>,
) -> Result<Bytes, ErrorBody> {
    if !is_in_dialect(&reported) {
        return Ok(reported.into());
    }
    let (legacy, name) = (legacy_key_rule(&reported).ok().map(Bytes::from), agent.to_owned());
    let keeps_dialects = has_dialects(space).await;
    let look = space.read_state(move |state| {
        let claimed = state.agents().get(&*name).filter(|it| it.program == program)?;
        Some(claimed.partitioning.layout.rule.clone())
    });
    let claimed = look.await.flatten();
    match legacy {
        Some(legacy) if !keeps_dialects || claimed.as_ref() == Some(&legacy) => Ok(legacy),
        _ if keeps_dialects => Ok(reported.into()),
        _ => Err(too_new(space, &format!("partition_key/2 {CALLS_NEW}"), Level::THIRD)),
    }
}

/// Whether the space can store invariants and key rules with their dialect.
pub async fn has_dialects(space: &Space) -> bool {
    space.levels().has_level(Level::THIRD).await
}

fn too_new(space: &Space, what: &str, needed: Level) -> ErrorBody {
    let how =
        space.levels().level_remark().unwrap_or_else(|| "see `synod space members`".to_owned());
    let text = format!("{what}, so it needs feature level {needed}: {how}");
    error(Code::Refused, text)
}
