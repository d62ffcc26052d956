//! Puts the invariants of programs into their space, once its facts are known to keep them, and takes them out again.

use crate::dialects::invariants_of;
use crate::draft::{Committed, commit_draft};
use crate::stopping;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use synod_api::{Code, ErrorBody, InvariantInfo, error};
use synod_core::command::{Draft, Exchange, MAX_RESERVED_KEYS, Op, Wanted};
use synod_core::invariant::{Definition, declares, is_of, owner, predicate, stored};
use synod_core::kb::{End, Fact, Indicator, Kb, Predicate, catch_damage, key};
use synod_core::level::Level;
use synod_prolog::invariant::{Checker, as_written, legacy_invariant};
use synod_space::{NotProposed, Reserved, Space, proposal_error, unknown_outcome};
use synod_term::{Term, shape};
use tokio::time::{sleep, timeout};

/// The most violations of an invariant that are listed.
const MAX_LISTED: usize = 20;
/// How often the facts are checked while others write them.
pub(crate) const MAX_ATTEMPTS: usize = 20;
/// How long a space that has just got its members may take to raise its level.
const LEVEL_TIMEOUT: Duration = Duration::from_secs(5);
const LEVEL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the invariants of a space.
pub async fn list(space: &Space) -> Result<Vec<InvariantInfo>, ErrorBody> {
    Ok(all(space).await?.0.values().filter_map(info).collect())
}

/// Drops the invariants of an agent that runs nowhere, or of its instances that do not run, and returns them.
pub async fn drop_all(space: &Space, agent: &str) -> Result<Vec<InvariantInfo>, ErrorBody> {
    catch_up(space).await?;
    let name = agent.to_owned();
    let look = space.read_state(move |state| {
        let owners = stored(state.kb())
            .filter(|(_, it)| is_of(&it.bytes, &name))
            .map(|(_, it)| owner(&it.bytes).to_owned());
        let holder = |owner: &str| state.agents().get(owner)?.holder.clone();
        owners.map(|it| (it.clone(), holder(&it))).collect::<BTreeMap<_, _>>()
    });
    let (holders, mut dropped) = (look.await.ok_or_else(stopping)?, Vec::new());
    for (owner, _) in holders.iter().filter(|(_, holder)| holder.is_none()) {
        dropped.extend(remove(space, owner, |_| true).await?.iter().filter_map(info));
    }
    match holders.values().flatten().next() {
        _ if !dropped.is_empty() => Ok(dropped),
        Some(node) => Err(error(
            Code::Refused,
            format!("{agent} runs on node {node}: stop it, or reload it without the invariant"),
        )),
        None => Err(error(
            Code::NotFound,
            format!("{agent} has no invariants in the space {}", space.name()),
        )),
    }
}

fn info(fact: &Bytes) -> Option<InvariantInfo> {
    let it = Definition::of(fact)?;
    let parts = match as_written(&it) {
        Ok((_, [name, goal, _])) => [name, goal],
        Err(_) => [it.name, it.goal],
    };
    let text = Term::structure("invariant", parts).to_string();
    let guards = it.predicates.iter().map(Indicator::to_string).collect();
    Some(InvariantInfo { agent: owner(fact).to_owned(), text, guards })
}

/// Returns the facts of all invariants of a space by their clause order, and the index of that state.
async fn all(space: &Space) -> Result<(BTreeMap<i64, Bytes>, u64), ErrorBody> {
    let look = space.read_state(|state| {
        (stored(state.kb()).map(|(order, it)| (order, it.bytes.clone())).collect(), state.index())
    });
    look.await.ok_or_else(stopping)
}

/// Declares those of an agent's invariants that the space lacks, and returns them.
pub(crate) async fn add(
    space: &Space,
    agent: &str,
    facts: &[Bytes],
) -> Result<Vec<Bytes>, ErrorBody> {
    let mut check = Check::new(space);
    for _ in 0..MAX_ATTEMPTS {
        let (known, _) = all(space).await?;
        let mut new = facts.to_vec();
        new.retain(|fact| !known.values().any(|it| it == fact));
        if new.is_empty() {
            return Ok(new);
        }
        // What another agent or instance has declared binds already.
        let mut unchecked = new.clone();
        unchecked
            .retain(|fact| !known.values().any(|it| Definition::of(it) == Definition::of(fact)));
        let Some(mut draft) = check.run(&known, &unchecked, &BTreeMap::new()).await? else {
            continue;
        };
        draft.ops = asserts(&new);
        if write(space, agent, draft).await? {
            return Ok(new);
        }
    }
    Err(busy())
}

/// Checks the facts against invariants that an engine has reported, and changes nothing.
pub(crate) async fn rehearse(space: &Space, reported: &[Vec<u8>]) -> Result<(), ErrorBody> {
    let own = invariants_of(space, "", reported).await?;
    for _ in 0..MAX_ATTEMPTS {
        let (known, _) = all(space).await?;
        let mut new = own.clone();
        new.retain(|fact| !known.values().any(|it| Definition::of(it) == Definition::of(fact)));
        let (mut check, places) = (Check::within_reservation(space), BTreeMap::new());
        if new.is_empty() || check.run(&known, &new, &places).await?.is_some() {
            return Ok(());
        }
    }
    Err(busy())
}

/// Drops some invariants of an agent, and returns them.
pub(crate) async fn remove(
    space: &Space,
    agent: &str,
    is_meant: impl Fn(&Bytes) -> bool,
) -> Result<Vec<Bytes>, ErrorBody> {
    for _ in 0..MAX_ATTEMPTS {
        let (mut facts, version) = all(space).await?;
        facts.retain(|_, fact| owner(fact) == agent && is_meant(fact));
        let ops =
            facts.keys().map(|&order| Op::Retract { predicate: predicate(), order }).collect();
        if facts.is_empty()
            || write(space, agent, Draft { version, reads: Vec::new(), ops }).await?
        {
            return Ok(facts.into_values().collect());
        }
    }
    Err(busy())
}

pub(crate) async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    let index = space.read_index().await;
    space.wait_for_index(index.ok_or_else(|| proposal_error(&NotProposed::NoQuorum))?).await;
    Ok(())
}

/// Waits until this node has the newest state, and the space the level that a feature needs.
pub(crate) async fn second_level(space: &Space, feature: &str) -> Result<(), ErrorBody> {
    catch_up(space).await?;
    let raised = timeout(LEVEL_TIMEOUT, async {
        while space.level() < Level::SECOND {
            sleep(LEVEL_INTERVAL).await;
        }
    });
    let text = format!(
        "{feature} need feature level 2: upgrade all members of the space, see `synod space members`"
    );
    raised.await.map_err(|_| error(Code::Refused, text))
}

fn asserts(facts: &[Bytes]) -> Vec<Op> {
    facts.iter().map(|fact| Op::Assert { end: End::Last, fact: fact.clone() }).collect()
}

/// Returns false after a conflict.
async fn write(space: &Space, agent: &str, mut draft: Draft) -> Result<bool, ErrorBody> {
    draft.ops.push(declares(agent));
    match commit_draft(space, &[], draft).await {
        Committed::At(index) => {
            space.wait_for_index(index).await;
            Ok(true)
        }
        Committed::Conflict(_) => Ok(false),
        Committed::Refused(why) => Err(why),
        Committed::NotProposed(why) => Err(proposal_error(&why)),
        Committed::Unknown(_) => Err(unknown_outcome()),
    }
}

pub(crate) fn busy() -> ErrorBody {
    let text = "the facts keep changing before their invariants can be checked: stop the raw proposals \
         that write them, and try again";
    error(Code::Busy, text)
}

/// Checks all facts against invariants. From its second run on, writers wait until it is dropped.
pub(crate) struct Check<'a> {
    space: &'a Space,
    reserved: Option<Reserved>,
    reserves: bool,
}

impl<'a> Check<'a> {
    pub(crate) fn new(space: &'a Space) -> Self {
        Self { space, reserved: None, reserves: true }
    }

    /// For a caller with a reservation. A second one would wait for the writers that wait for the first.
    pub(crate) fn within_reservation(space: &'a Space) -> Self {
        Self { reserves: false, ..Self::new(space) }
    }

    /// Checks the facts as they are after an exchange, which gives the agent these invariants. `None` if none is concerned.
    pub(crate) async fn of_exchange(
        &mut self,
        exchange: &Exchange,
        own: &[Bytes],
    ) -> Result<Option<Draft>, ErrorBody> {
        let places: BTreeMap<_, _> = exchange.predicates.iter().cloned().collect();
        let is_concerned = |it: Definition| it.predicates.iter().any(|of| places.contains_key(of));
        for _ in 0..MAX_ATTEMPTS {
            let (known, _) = all(self.space).await?;
            let (old, mut new): (Vec<_>, Vec<_>) =
                known.values().cloned().partition(|it| exchange.replaces(owner(it)));
            new.retain(|it| Definition::of(it).is_some_and(is_concerned));
            new.extend_from_slice(own);
            if old.is_empty() && new.is_empty() {
                return Ok(None);
            }
            if let Some(draft) = self.run(&known, &new, &places).await? {
                return Ok(Some(Draft { ops: asserts(own), ..draft }));
            }
        }
        Err(busy())
    }

    /// Returns what it has read; `None` if the space has other invariants than the known ones by now. `places` are the
    /// predicates whose facts are taken from others.
    async fn run(
        &mut self,
        known: &BTreeMap<i64, Bytes>,
        invariants: &[Bytes],
        places: &BTreeMap<Indicator, Indicator>,
    ) -> Result<Option<Draft>, ErrorBody> {
        let space = self.space;
        let invariants: Vec<_> = invariants.iter().filter_map(|it| Definition::of(it)).collect();
        let read = invariants.iter().flat_map(|it| it.predicates.clone()).chain([predicate()]);
        let read: BTreeMap<_, _> =
            read.map(|of| (places.get(&of).unwrap_or(&of).clone(), of)).collect();
        let reads: BTreeSet<u64> = read.keys().map(|of| key::whole(of).0).collect();
        self.wait_for_turn(&reads).await?;
        if space.subjects().check_readable(read.keys()).is_err() {
            return Err(error(Code::Busy, synod_core::subject::SealError::NoKeys.to_string()));
        }
        let look = space.read_state(move |state| {
            let facts = read.into_iter().filter_map(|(place, of)| {
                Some((of, (state.kb().predicate(&place)?.clone(), place)))
            });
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
        let in_force = known.values().filter(|_| places.is_empty()).cloned().collect::<Vec<_>>();
        let check =
            move || catch_damage(|| check(&invariants, &in_force, &mut opened(&space, facts)));
        let checked = tokio::task::spawn_blocking(check).await.map_err(|_| stopping())?;
        // The next attempt gets the rebuilt facts.
        let Ok(checked) = checked else { return Ok(None) };
        checked?;
        Ok(Some(Draft { version, reads: reads.into_iter().collect(), ops: Vec::new() }))
    }

    async fn wait_for_turn(&mut self, reads: &BTreeSet<u64>) -> Result<(), ErrorBody> {
        let space = self.space;
        if let Some(reserved) = &self.reserved {
            let reads = reads.iter().copied().take(MAX_RESERVED_KEYS).collect();
            reserved.wait_for_turn(&Wanted { reads, ..Wanted::default() }).await;
        }
        second_level(space, "invariants").await?;
        if self.reserves {
            self.reserved = self.reserved.take().or_else(|| space.reservation());
        }
        Ok(())
    }
}

/// Returns stored predicates, each with its name in the space, as a program sees them.
fn opened(space: &Space, facts: BTreeMap<Indicator, (Predicate, Indicator)>) -> Kb {
    let mut kb = Kb::replica();
    for (of, (facts, place)) in facts {
        if place == of && space.subjects().declared().arguments(&of).is_none() {
            kb.share(&of, facts);
            continue;
        }
        let open = |(order, Fact { id, bytes }): (i64, Fact)| {
            let mut bytes = space.subjects().open_term(&bytes).of(&bytes)?;
            if shape::predicate(&bytes)?.0 != &*of.name {
                bytes = shape::renamed(&bytes, &of.name)?.into();
            }
            Some((order, Fact { id, bytes }))
        };
        kb.insert_all(&of, facts.facts_after(None).filter_map(open).collect());
    }
    kb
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
    let text = format!("{}; correct the facts or the invariant", faults.join("; "));
    if faults.is_empty() { Ok(()) } else { Err(error(Code::Refused, text)) }
}

fn fault_of(invariant: &Definition, kb: &mut Kb) -> Option<String> {
    let (label, checker) = (invariant.label(), Checker::new(invariant));
    match checker.and_then(|it| it.violations(kb, MAX_LISTED + 1).map_err(|e| e.to_string())) {
        Ok(found) if found.is_empty() => None,
        Ok(found) => {
            let listed = found.iter().take(MAX_LISTED).map(|it| format!("{:.200}", it.to_string()));
            let more = (found.len() > MAX_LISTED).then(|| "and more".to_owned());
            let listed = listed.chain(more).collect::<Vec<_>>().join(", ");
            Some(format!("the facts break the invariant {label}: {listed}"))
        }
        Err(why) => Some(format!("the invariant {label} cannot be checked: {why:.1000}")),
    }
}
