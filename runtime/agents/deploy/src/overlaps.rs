//! Finds the agents that handle the same events as a new one, as when `shop_v2.pl` is deployed beside `shop.pl`.

use std::collections::BTreeSet;
use synod_agenda::declared::leading_claims;
use synod_agent_core::agenda::in_flight::Head;
use synod_core::apply::{Agent, State};
use synod_engines::load::beginning::written_facts;
use synod_programs::Loaded;
use synod_programs::annotations::handlers_of;
use synod_programs::deployment::Seen;

/// Another agent with clauses for the same triggers.
pub(super) struct Overlap {
    /// What both would do.
    pub(super) text: String,
    /// Whether the same work would be done twice. Otherwise two agents may well have their own use for one event.
    pub(super) is_double: bool,
}

/// Looks among the running or deployed agents, if this one runs nowhere yet.
pub(super) fn find(state: &State, agent: &str, loaded: &Loaded) -> Vec<Overlap> {
    let mut claims = leading_claims(state);
    claims.retain(|name, (_, claim)| {
        claim.holder.is_some() || Seen::of(state, name).deployment.current().is_some()
    });
    if claims.contains_key(agent) {
        return Vec::new();
    }
    claims.into_iter().filter_map(|(other, (_, claim))| with(agent, loaded, other, claim)).collect()
}

fn with(agent: &str, loaded: &Loaded, other: &str, claim: &Agent) -> Option<Overlap> {
    let (own, theirs) = (&loaded.handlers, handlers_of(claim));
    let shared = own.iter().flat_map(|own| theirs.iter().filter_map(|it| own.shared_events(it)));
    let shared = Vec::from_iter(shared.collect::<BTreeSet<_>>()).join(", ");
    let is_declared = |of: &_| claim.declared.iter().any(|it| it.predicate == *of);
    let (what, is_double) = match written_facts(loaded).into_iter().find(is_declared) {
        _ if claim.program == loaded.program && !own.is_empty() => {
            ("has the same program, so both would do all its work".to_owned(), true)
        }
        _ if shared.is_empty() => return None,
        Some(of) => (format!("also handles {shared}, so both may write {of} for one event"), true),
        None => (
            format!("also handles {shared}, so both will handle each such event"),
            !loaded.outward.is_empty() && events(&theirs).is_subset(&events(own)),
        ),
    };
    let text = format!(
        "{agent} is a new agent, and {other} {what}. To replace the program of {other}, deploy \
         with `--agent {other}`"
    );
    Some(Overlap { text, is_double })
}

fn events(heads: &[Head]) -> BTreeSet<&[u8]> {
    heads.iter().filter(|it| it.is_event()).map(Head::encoded).collect()
}
