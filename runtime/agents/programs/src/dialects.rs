//! The forms in which a space stores a program's invariants and key rule.

use bytes::Bytes;
use synod_core::invariant::{Definition, is_in_dialect};
use synod_prolog::invariant::legacy_key_rule;
use synod_space::Space;

/// Returns the facts for the invariants that an engine has reported.
pub fn invariants_of(agent: &str, reported: &[Vec<u8>]) -> Vec<Bytes> {
    let mut facts = Vec::new();
    for it in reported.iter().filter_map(|it| Definition::of(it)) {
        facts.extend(it.fact(agent).ok().filter(|fact| !facts.contains(fact)));
    }
    facts
}

/// Returns the key rule with which an agent is to be claimed for a program. While the program stays the same, so does the rule:
/// a restart or a failover must not send an event to another partition.
pub async fn key_rule_of(
    space: &Space,
    agent: &str,
    program: [u8; 32],
    reported: Vec<u8>,
) -> Bytes {
    if !is_in_dialect(&reported) {
        return reported.into();
    }
    let (legacy, name) = (legacy_key_rule(&reported).ok().map(Bytes::from), agent.to_owned());
    let look = space.read_state(move |state| {
        let claimed = state.agents().get(&*name).filter(|it| it.program == program)?;
        Some(claimed.partitioning.layout.rule.clone())
    });
    let claimed = look.await.flatten();
    // Version 0.3.0 has stored the rule without its dialect.
    claimed.filter(|it| legacy.as_ref() == Some(it)).unwrap_or_else(|| reported.into())
}
