//! How the facts of a rebuild differ from those of its agent.

use super::events::meets_forgotten;
use super::moment::{self, Moment};
use super::predicates::pairs;
use bytes::Bytes;
use std::collections::{BTreeSet, HashMap};
use synod_agenda::workflows::compared;
use synod_api::json::text_of;
use synod_api::stopping;
use synod_api::{ErrorBody, FactsDifference};
use synod_context::AgentHandle;
use synod_core::apply::State;
use synod_core::kb::Indicator;
use synod_core::migration::MARKS;
use synod_core::subject::{FORGOTTEN, KeyRing, Opened};
use synod_programs::rebuilt;
use synod_space::Space;
use synod_term::shape;
use tokio::task::spawn_blocking;

/// Examples for each predicate, at most.
const MAX_EXAMPLES: usize = 10;

/// Facts by the hash of their arguments: how many more the rebuild has than the agent, and one of them.
type Balance = HashMap<[u8; 16], (i64, Vec<u8>)>;

/// What a rebuild would change.
pub(super) struct Difference {
    pub(super) predicates: Vec<FactsDifference>,
    /// The subjects of added facts that were forgotten once. Events that were not sealed bring them back.
    pub(super) revived: Vec<String>,
    /// The predicates that differ, if a subject of the agent was forgotten: its events may have added or removed facts, also another subject's.
    pub(super) recounted: Vec<String>,
    /// The predicates with the same facts in another order.
    pub(super) reordered: Vec<String>,
    /// Whether the facts differ while one of the two was a few events ahead.
    pub(super) is_apart: bool,
}

/// Returns the index at which a subject was forgotten last, if one was.
pub(super) fn last_forgotten(state: &State) -> Option<u64> {
    let facts = state.kb().predicate(&Indicator::new(FORGOTTEN, 1))?.facts_after(None);
    facts.map(|(_, fact)| fact.id.index).max()
}

/// Compares the facts of a rebuild with its agent's.
pub(super) async fn of(
    handle: &AgentHandle,
    rebuild: Option<&AgentHandle>,
    shared: Vec<String>,
) -> Result<Difference, ErrorBody> {
    let (space, agent) = (&handle.space, &*handle.definition.name);
    let has_forgotten = space.read_state(last_forgotten).await.ok_or_else(stopping)?.is_some();
    let pairs = pairs(space, agent, shared).await?.into_iter();
    let pairs = pairs
        .filter(|(known, _)| *known != rebuilt::predicate(agent) && !known.name.starts_with(MARKS));
    let pairs: Vec<[Indicator; 2]> = pairs.map(Into::into).collect();
    let (moment, space) = (moment::read(handle, rebuild, pairs.clone()).await?, space.clone());
    let predicates = pairs.concat();
    let compared = spawn_blocking(move || compare(&space, pairs, moment, has_forgotten)).await;
    let mut difference = compared.map_err(|_| stopping())?;
    if !difference.recounted.is_empty() && !meets_forgotten(handle, rebuild, predicates).await? {
        difference.recounted.clear();
    }
    Ok(difference)
}

fn compare(
    space: &Space,
    pairs: Vec<[Indicator; 2]>,
    moment: Moment,
    has_forgotten: bool,
) -> Difference {
    let (mut all, mut revived) = (Vec::new(), BTreeSet::new());
    let (mut recounted, mut reordered) = (Vec::new(), Vec::new());
    for ([known, stored], [old, new]) in pairs.into_iter().zip(moment.facts) {
        let mut balance = Balance::new();
        let is_of_workflows = compared::is_of_workflows(&known.name);
        let hash = |fact: &Bytes| match is_of_workflows {
            true => Some(blake3::hash(
                compared::fact("", &space.subjects().open_term(fact).of(fact)?)?.as_bytes(),
            )),
            false => Some(hash_of_arguments(fact)),
        };
        let (old, old_order) = add(&old, -1, hash, &mut balance);
        let (new, new_order) = add(&new, 1, hash, &mut balance);
        let subjects = space.subjects().get();
        let named = subjects.declared.arguments(&stored).unwrap_or_default();
        // In the order of their text, so that the same facts are always shown alike.
        let mut differing = BTreeSet::new();
        let (mut removed, mut added) = (0, 0);
        for (count, fact) in balance.into_values() {
            let (sign, total) = if count < 0 { ('-', &mut removed) } else { ('+', &mut added) };
            if count != 0 {
                *total += count.unsigned_abs();
                let fact = shape::renamed(&fact, &known.name).unwrap_or(fact);
                let fact = match space.subjects().open_term(&fact) {
                    Opened::As(opened) => opened.to_vec(),
                    Opened::Same | Opened::Forgotten => fact,
                };
                if count > 0 {
                    let about = named.iter().filter_map(|n| shape::argument(&fact, *n as usize));
                    revived
                        .extend(about.filter(|it| was_forgotten(&subjects.keys, it)).map(text_of));
                }
                let brief = is_of_workflows.then(|| compared::fact("", &fact)).flatten();
                differing.insert((brief.unwrap_or_else(|| text_of(&fact)), sign));
                if differing.len() > MAX_EXAMPLES {
                    differing.pop_last();
                }
            }
        }
        let examples = differing.into_iter().map(|(fact, sign)| format!("{sign}{fact}")).collect();
        let predicate = known.to_string();
        if has_forgotten && removed + added > 0 {
            recounted.push(predicate.clone());
        }
        // The steps of different workflows may come in any order.
        if removed + added == 0 && old_order != new_order && !is_of_workflows {
            reordered.push(predicate.clone());
        }
        all.push(FactsDifference { predicate, old, new, removed, added, examples });
    }
    let is_apart = moment.is_apart && all.iter().any(FactsDifference::differs);
    Difference {
        predicates: all,
        revived: revived.into_iter().collect(),
        recounted,
        reordered,
        is_apart,
    }
}

/// Whether a subject no longer has its first key, which is the one that a ring without keys names.
pub fn was_forgotten(keys: &KeyRing, subject: &[u8]) -> bool {
    keys.id_of(subject) != keys.only([]).id_of(subject)
}

/// Adds the facts of a predicate to the balance. Returns their number, and a hash of them in their order.
fn add(
    facts: &[Bytes],
    sign: i64,
    hash_of: impl Fn(&Bytes) -> Option<blake3::Hash>,
    balance: &mut Balance,
) -> (u64, blake3::Hash) {
    let mut order = blake3::Hasher::new();
    for fact in facts {
        let Some(whole) = hash_of(fact) else { continue };
        let mut hash = [0; 16];
        hash.copy_from_slice(&whole.as_bytes()[..16]);
        order.update(&hash);
        balance.entry(hash).or_insert_with(|| (0, fact.to_vec())).0 += sign;
    }
    (facts.len() as u64, order.finalize())
}

fn hash_of_arguments(fact: &[u8]) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for argument in shape::arguments(fact) {
        hasher.update(argument);
    }
    hasher.finalize()
}
