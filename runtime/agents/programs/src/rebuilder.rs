//! The fact that says which node has last begun or dropped a rebuild of an agent: `'$rebuilder:NAME'(Node)`.
//!
//! The facts of a rebuild are the space's, and its program is one node's. Once another node has cleared them, that program
//! would go on from the middle of the history, or on the facts of another program.

use synod_api::{Code, ErrorBody, REBUILD_SUFFIX, error, stopping};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator};
use synod_space::Space;
use synod_term::Term;

fn predicate(agent: &str) -> Indicator {
    Indicator::new(&format!("$rebuilder:{agent}"), 1)
}

fn fact(agent: &str, node: &str) -> Term {
    Term::structure(&*predicate(agent).name, [Term::atom(node)])
}

/// Whether another node than `node` has last cleared the facts of an agent's rebuild.
pub fn is_other(state: &State, agent: &str, node: &str) -> bool {
    let Some(facts) = state.kb().predicate(&predicate(agent)) else { return false };
    let own = fact(agent, node).encode().unwrap_or_default();
    facts.facts_after(None).any(|(_, known)| known.bytes[..] != own[..])
}

/// Returns the index at which a node has last said that it clears the facts of an agent's rebuild.
pub fn written_at(state: &State, agent: &str) -> Option<u64> {
    Some(state.kb().predicate(&predicate(agent))?.facts_after(None).next()?.1.id.index)
}

/// Returns the operations that name `node`, or `None` if there is nobody to tell.
pub fn write(state: &State, agent: &str, node: &str) -> Option<Vec<Op>> {
    if state.membership().members().len() < 2 && written_at(state, agent).is_none() {
        return None;
    }
    let predicate = predicate(agent);
    let old = state.kb().predicate(&predicate).into_iter().flat_map(|of| of.facts_after(None));
    let retracts = old.map(|(order, _)| Op::Retract { predicate: predicate.clone(), order });
    let fact = fact(agent, node).encode().ok()?.into();
    Some(retracts.chain([Op::Assert { end: End::Last, fact }]).collect())
}

/// Says why the rebuild of this node is of no use.
pub fn overtaken(agent: &str) -> String {
    format!(
        "another node has started or dropped a rebuild of {agent}, so this node's rebuild has \
         lost its facts: discard it with `synod rebuild drop {agent}`"
    )
}

/// Returns an error if another member runs a rebuild of the agent.
pub async fn check_no_other_rebuild(
    here: &str,
    space: &Space,
    name: &str,
) -> Result<(), ErrorBody> {
    match holder_of_rebuild(space, name).await? {
        Some((node, _)) if node != here => {
            let text = format!(
                "{name} is being rebuilt on node {node}: run `synod rebuild diff`, `accept` or \
                 `drop` on that node"
            );
            Err(error(Code::Refused, text))
        }
        _ => Ok(()),
    }
}

/// Returns the member that holds an agent's rebuild, and since which epoch, if the space has several.
pub async fn holder_of_rebuild(
    space: &Space,
    name: &str,
) -> Result<Option<(String, u64)>, ErrorBody> {
    if space.membership().members().len() < 2 {
        return Ok(None);
    }
    // Another node may just have begun or dropped it. Without a quorum, the writes that follow fail.
    let _ = space.read_index().await;
    let rebuild = format!("{name}{REBUILD_SUFFIX}");
    let look = space.read_state(move |state| {
        let known = state.agents().get(&rebuild)?;
        let holder = known.holder.clone()?;
        let is_member = state.membership().members().values().any(|it| it.node == holder);
        is_member.then_some((holder, known.epoch))
    });
    look.await.ok_or_else(stopping)
}
