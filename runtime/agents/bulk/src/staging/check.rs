//! Checks all facts against invariants: as the facts are, or as an exchange would leave them.

use super::replica;
use super::stage::Pair;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, error};
use synod_core::command::{Draft, Exchange, Op};
use synod_core::invariant::{Definition, owner, predicate, stored};
use synod_core::kb::{End, Indicator, Kb, catch_damage, key};
use synod_prolog::invariant::{Checker, legacy_invariant, relation};
use synod_space::Space;
use synod_space::newest::catch_up;

/// The most violations of an invariant that are listed.
const MAX_LISTED: usize = 20;
/// How often the facts are checked while others write them.
pub(crate) const MAX_ATTEMPTS: usize = 20;

/// Returns the facts of all invariants of a space by their clause order, and the index of that state.
pub(crate) async fn in_force(space: &Space) -> Result<(BTreeMap<i64, Bytes>, u64), ErrorBody> {
    let look = space.read_state(|state| {
        (stored(state.kb()).map(|(order, it)| (order, it.bytes.clone())).collect(), state.index())
    });
    look.await.ok_or_else(stopping)
}

/// Returns the operations that add invariants.
pub(crate) fn asserts(facts: &[Bytes]) -> Vec<Op> {
    facts.iter().map(|fact| Op::Assert { end: End::Last, fact: fact.clone() }).collect()
}

pub(crate) fn busy() -> ErrorBody {
    let text = "the facts keep changing before their invariants can be checked: stop the raw proposals \
         that write them, and try again";
    error(Code::Busy, text)
}

/// Checks the facts as they are after an exchange, which gives the agent the invariants `own`. Returns what the exchange has
/// to read and write for that; `None` if no invariant is concerned.
pub async fn of_exchange(
    space: &Space,
    exchange: &Exchange,
    own: &[Bytes],
) -> Result<Option<Draft>, ErrorBody> {
    let pairs = &exchange.predicates;
    let is_concerned = |it: Definition| pairs.iter().any(|(of, _)| it.predicates.contains(of));
    for _ in 0..MAX_ATTEMPTS {
        let (known, _) = in_force(space).await?;
        let (old, mut new): (Vec<_>, Vec<_>) =
            known.values().cloned().partition(|it| exchange.replaces(owner(it)));
        new.retain(|it| Definition::of(it).is_some_and(is_concerned));
        new.extend_from_slice(own);
        if old.is_empty() && new.is_empty() {
            return Ok(None);
        }
        if let Some(draft) = all_facts(space, &known, &new, pairs).await? {
            return Ok(Some(Draft { ops: asserts(own), ..draft }));
        }
    }
    Err(busy())
}

/// Returns what it has read; `None` if the space has other invariants than the known ones by now. `staged` are the
/// predicates whose facts are taken from a stage.
pub(crate) async fn all_facts(
    space: &Space,
    known: &BTreeMap<i64, Bytes>,
    invariants: &[Bytes],
    staged: &[Pair],
) -> Result<Option<Draft>, ErrorBody> {
    let invariants: Vec<_> = invariants.iter().filter_map(|it| Definition::of(it)).collect();
    let place =
        |of: &Indicator| staged.iter().find(|it| it.0 == *of).map_or(of, |it| &it.1).clone();
    let read = invariants.iter().flat_map(|it| it.predicates.clone()).chain([predicate()]);
    let read: BTreeMap<_, _> = read.map(|of| (place(&of), of)).collect();
    let reads: BTreeSet<u64> = read.keys().map(|of| key::whole(of).0).collect();
    catch_up(space).await?;
    if space.subjects().check_readable(read.keys()).is_err() {
        return Err(error(Code::Busy, synod_core::subject::SealError::NoKeys.to_string()));
    }
    let look = space.read_state(move |state| {
        let facts = read
            .into_iter()
            .filter_map(|(place, of)| Some((of, (state.kb().predicate(&place)?.clone(), place))));
        (facts.collect::<BTreeMap<_, _>>(), state.index())
    });
    let (facts, version) = look.await.ok_or_else(stopping)?;
    let is_current = catch_damage(|| {
        let stored = facts.get(&predicate()).into_iter().flat_map(|it| it.0.facts_after(None));
        stored.map(|(order, _)| order).eq(known.keys().copied())
    });
    if is_current != Ok(true) {
        return Ok(None);
    }
    let space = space.clone();
    let in_force = known.values().filter(|_| staged.is_empty()).cloned().collect::<Vec<_>>();
    let check = move || {
        let mut kb = Kb::replica();
        for (of, (facts, place)) in facts {
            replica::add(&mut kb, &space, &of, &place, facts);
        }
        check(&invariants, &in_force, &mut kb)
    };
    let checked =
        tokio::task::spawn_blocking(|| catch_damage(check)).await.map_err(|_| stopping())?;
    // The next attempt gets the rebuilt facts.
    let Ok(checked) = checked else { return Ok(None) };
    checked?;
    Ok(Some(Draft { version, reads: reads.into_iter().collect(), ops: Vec::new() }))
}

/// `in_force` are the invariants that these very facts have passed.
fn check(invariants: &[Definition], in_force: &[Bytes], kb: &mut Kb) -> Result<(), ErrorBody> {
    let mut faults = Vec::new();
    for it in invariants {
        let Some(fault) = fault_of(it, kb) else { continue };
        let legacy = legacy_invariant(it).ok();
        let is_legacy = |fact: &Bytes| {
            legacy.as_ref().is_some_and(|it| it.fact(owner(fact)).is_ok_and(|it| it == *fact))
        };
        // An upgrade must not keep an agent from starting. Its invariant binds all later writes.
        match in_force.iter().any(is_legacy) {
            true => {
                tracing::warn!("{fault}; an earlier Synod has accepted these facts: correct them")
            }
            false => faults.push(fault),
        }
    }
    let text = format!("{}; correct the facts, or what the program declares", faults.join("; "));
    if faults.is_empty() { Ok(()) } else { Err(error(Code::Refused, text)) }
}

fn fault_of(invariant: &Definition, kb: &mut Kb) -> Option<String> {
    let (label, checker) = (invariant.label(), Checker::new(invariant));
    match checker.and_then(|it| it.violations(kb, MAX_LISTED + 1).map_err(|e| e.to_string())) {
        Ok(found) if found.is_empty() => None,
        Ok(found) => {
            let is_of_columns = relation::of(invariant).is_some();
            let told = |it| {
                if is_of_columns {
                    synod_api::report::violation(it)
                } else {
                    format!("{:.200}", it.to_string())
                }
            };
            let listed = found.iter().take(MAX_LISTED).map(told);
            let more = (found.len() > MAX_LISTED).then(|| "and more".to_owned());
            let (kind, separator) =
                if is_of_columns { ("declaration of", "; ") } else { ("invariant", ", ") };
            let listed = listed.chain(more).collect::<Vec<_>>().join(separator);
            Some(format!("the facts break the {kind} {label}: {listed}"))
        }
        Err(why) => Some(format!("the invariant {label} cannot be checked: {why:.1000}")),
    }
}
