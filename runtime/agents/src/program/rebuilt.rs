//! The fact that says which program an agent's facts were rebuilt by: `'$rebuilt:NAME'(Hash, Node, Epoch)`.
//!
//! It is written among the facts of the rebuild, so it takes the agent's place in the same step as they do.

use super::alias::prefix;
use super::rebuilder;
use synod_api::REBUILD_SUFFIX;
use synod_api::hex::hex;
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator};
use synod_term::Term;

/// How a rebuild came to take its agent's place.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Rebuilt {
    /// The hash of its program, in hexadecimal digits.
    pub(crate) program: String,
    /// The node that ran it.
    pub(crate) node: String,
    /// Its last epoch, which no other rebuild has.
    pub(crate) epoch: u64,
}

/// Returns the predicate of an agent's fact.
pub(crate) fn predicate(agent: &str) -> Indicator {
    Indicator::new(&format!("$rebuilt:{agent}"), 3)
}

/// Returns an index at which an agent and its rebuild had both stopped for their last exchange.
pub(crate) fn stopped_at(state: &State, agent: &str) -> Option<u64> {
    let (_, fact) = state.kb().predicate(&predicate(agent))?.facts_after(None).next()?;
    Some(fact.id.index)
}

impl Rebuilt {
    /// Returns the fact of an agent, if it was ever rebuilt.
    pub(crate) fn of(state: &State, agent: &str) -> Option<Self> {
        let (_, fact) = state.kb().predicate(&predicate(agent))?.facts_after(None).next()?;
        let Term::Compound(_, args) = Term::decode(&fact.bytes).ok()? else { return None };
        let [Term::Atom(program), Term::Atom(node), Term::Integer(epoch)] = args.as_slice() else {
            return None;
        };
        let epoch = u64::try_from(*epoch).ok()?;
        Some(Self { program: program.to_string(), node: node.to_string(), epoch })
    }

    /// Returns the operations that make this the only such fact of an agent's rebuild.
    pub(crate) fn write(&self, state: &State, agent: &str) -> Option<Vec<Op>> {
        let name = prefix(agent) + &predicate(agent).name;
        let predicate = Indicator::new(&name, 3);
        let old = state.kb().predicate(&predicate).into_iter().flat_map(|of| of.facts_after(None));
        let retracts = old.map(|(order, _)| Op::Retract { predicate: predicate.clone(), order });
        let args = [Term::atom(&*self.program), Term::atom(&*self.node), Term::integer(self.epoch)];
        let fact = Term::structure(&*name, args).encode().ok()?.into();
        Some(retracts.chain([Op::Assert { end: End::Last, fact }]).collect())
    }
}

/// Whether a node's program is from before a rebuild on another node, and so does not fit the agent's facts. For a
/// rebuild itself, that is so once another node has cleared its facts.
pub(crate) fn is_outdated(state: &State, agent: &str, node: &str, program: [u8; 32]) -> bool {
    if let Some(of) = agent.strip_suffix(REBUILD_SUFFIX)
        && rebuilder::is_other(state, of, node)
    {
        return true;
    }
    let is_last = state.agents().get(agent).is_some_and(|known| known.program == program);
    let differs = |rebuilt: Rebuilt| rebuilt.node != node && rebuilt.program != hex(&program);
    !is_last && Rebuilt::of(state, agent).is_some_and(differs)
}
