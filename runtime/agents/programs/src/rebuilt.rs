//! The fact that says which program an agent's facts were rebuilt by: `'$rebuilt:NAME'(Hash, Node, Epoch)`.
//!
//! It is written among the facts of the rebuild, so it takes the agent's place in the same step as they do. It is followed by
//! `'$rebuilt:NAME'(Hash, replaced, 0)` for each program that rebuilds have replaced, and by
//! `'$rebuilt:NAME'(Predicate, shared, 0)` for each predicate that the rebuild has left to other agents.

use super::alias::prefix;
use super::rebuilder;
use synod_api::REBUILD_SUFFIX;
use synod_api::hex::hex;
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, key};
use synod_term::{Term, shape};

const REPLACED: &str = "replaced";
const SHARED: &str = "shared";
/// The replaced programs that are remembered, at most.
const MAX_REPLACED: usize = 100;

/// How a rebuild came to take its agent's place.
#[derive(Debug, PartialEq, Eq)]
pub struct Rebuilt {
    /// The hash of its program, in hexadecimal digits.
    pub program: String,
    /// The node that ran it.
    pub node: String,
    /// Its last epoch, which no other rebuild has.
    pub epoch: u64,
}

/// Returns the predicate of an agent's fact.
pub fn predicate(agent: &str) -> Indicator {
    Indicator::new(&format!("$rebuilt:{agent}"), 3)
}

/// Returns the key that a swap reserves, and for which all commits of the agent's goals wait.
pub fn swap_key(agent: &str) -> u64 {
    key::whole(&predicate(agent)).0
}

/// Whether a swap has replaced a program of an agent, which has not had that program since.
pub fn is_replaced(state: &State, agent: &str, program: [u8; 32]) -> bool {
    state.agents().get(agent).is_none_or(|known| known.program != program)
        && listed(state, agent, REPLACED).contains(&hex(&program))
}

/// Returns an index at which an agent and its rebuild had both stopped for their last exchange.
pub fn stopped_at(state: &State, agent: &str) -> Option<u64> {
    let (_, fact) = state.kb().predicate(&predicate(agent))?.facts_after(None).next()?;
    Some(fact.id.index)
}

/// Returns the predicates that the last exchange of an agent has left to others.
pub fn shared(state: &State, agent: &str) -> Vec<String> {
    listed(state, agent, SHARED)
}

/// Returns the first arguments of the further facts of one kind.
fn listed(state: &State, agent: &str, kind: &str) -> Vec<String> {
    let facts = state.kb().predicate(&predicate(agent)).into_iter();
    let further = facts.flat_map(|it| it.facts_after(None)).skip(1);
    let atom = |fact: &[u8], n| Some(shape::predicate(shape::argument(fact, n)?)?.0.to_owned());
    let of_kind = further.filter(|(_, it)| atom(&it.bytes, 2).as_deref() == Some(kind));
    of_kind.filter_map(|(_, it)| atom(&it.bytes, 1)).collect()
}

impl Rebuilt {
    /// Returns the fact of an agent, if it was ever rebuilt.
    pub fn of(state: &State, agent: &str) -> Option<Self> {
        let (_, fact) = state.kb().predicate(&predicate(agent))?.facts_after(None).next()?;
        let Term::Compound(_, args) = Term::decode(&fact.bytes).ok()? else { return None };
        let [Term::Atom(program), Term::Atom(node), Term::Integer(epoch)] = args.as_slice() else {
            return None;
        };
        let epoch = u64::try_from(*epoch).ok()?;
        Some(Self { program: program.to_string(), node: node.to_string(), epoch })
    }

    /// Returns the operations that give the rebuild of an agent these facts, and no others.
    pub fn write(&self, state: &State, agent: &str, shared: &[String]) -> Option<Vec<Op>> {
        let name = prefix(agent) + &predicate(agent).name;
        let predicate = Indicator::new(&name, 3);
        let old = state.kb().predicate(&predicate).into_iter().flat_map(|of| of.facts_after(None));
        let retracts = old.map(|(order, _)| Op::Retract { predicate: predicate.clone(), order });
        let args = [Term::atom(&*self.program), Term::atom(&*self.node), Term::integer(self.epoch)];
        let mut replaced = vec![hex(&state.agents().get(agent)?.program)];
        replaced.extend(listed(state, agent, REPLACED));
        replaced.retain(|it| *it != self.program);
        let further = replaced.iter().take(MAX_REPLACED).map(|it| (it, REPLACED));
        let further = further.chain(shared.iter().map(|it| (it, SHARED)));
        let further =
            further.map(|(it, kind)| [Term::atom(&**it), Term::atom(kind), Term::Integer(0)]);
        let mut ops: Vec<Op> = retracts.collect();
        for args in [args].into_iter().chain(further) {
            let fact = Term::structure(&*name, args).encode().ok()?.into();
            ops.push(Op::Assert { end: End::Last, fact });
        }
        Some(ops)
    }
}

/// Whether a node's program is from before a rebuild, and so does not fit the agent's facts. The node that has swapped may
/// have edited the new program since, so there only a replaced one counts. A rebuild itself is outdated once another node has
/// cleared its facts.
pub fn is_outdated(state: &State, agent: &str, node: &str, program: [u8; 32]) -> bool {
    if let Some(of) = agent.strip_suffix(REBUILD_SUFFIX)
        && rebuilder::is_other(state, of, node)
    {
        return true;
    }
    let is_last = state.agents().get(agent).is_some_and(|known| known.program == program);
    let differs = |rebuilt: Rebuilt| rebuilt.node != node && rebuilt.program != hex(&program);
    !is_last
        && (Rebuilt::of(state, agent).is_some_and(differs) || is_replaced(state, agent, program))
}
