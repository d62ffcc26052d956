//! Puts the invariants of programs into their space, once its facts are known to keep them, and takes them out again.

use crate::staging::check::{self, MAX_ATTEMPTS, asserts, busy, in_force};
use crate::staging::{Hold, batches};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, InvariantInfo, error};
use synod_core::command::{Draft, Op};
use synod_core::invariant::{Definition, declares, is_of, owner, predicate, stored};
use synod_core::kb::Indicator;
use synod_programs::dialects::invariants_of;
use synod_prolog::invariant::{as_written, relation};
use synod_space::Space;
use synod_space::newest::catch_up;
use synod_term::Term;

/// Returns the invariants of a space.
pub async fn list(space: &Space) -> Result<Vec<InvariantInfo>, ErrorBody> {
    Ok(in_force(space).await?.0.values().filter_map(info).collect())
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
    let text = match (relation::of(&it), as_written(&it)) {
        (Some(declared), _) => format!("replicated({declared})"),
        (None, Ok((_, [name, goal, _]))) => Term::structure("invariant", [name, goal]).to_string(),
        (None, Err(_)) => Term::structure("invariant", [it.name, it.goal]).to_string(),
    };
    let guards = it.predicates.iter().map(Indicator::to_string).collect();
    Some(InvariantInfo { agent: owner(fact).to_owned(), text, guards })
}

/// Declares those of an agent's invariants that the space lacks, and returns them.
pub fn add<'a>(
    space: &'a Space,
    agent: &'a str,
    facts: &'a [Bytes],
) -> BoxFuture<'a, Result<Vec<Bytes>, ErrorBody>> {
    Box::pin(async move {
        let mut hold = Hold::new(space);
        for _ in 0..MAX_ATTEMPTS {
            let (known, _) = in_force(space).await?;
            let mut new = facts.to_vec();
            new.retain(|fact| !known.values().any(|it| it == fact));
            if new.is_empty() {
                return Ok(new);
            }
            // What another agent or instance has declared binds already.
            let mut unchecked = new.clone();
            unchecked.retain(|fact| {
                !known.values().any(|it| Definition::of(it) == Definition::of(fact))
            });
            let Some(mut draft) = check::all_facts(space, &known, &unchecked, &[]).await? else {
                continue;
            };
            draft.ops = asserts(&new);
            if write(space, agent, draft.clone()).await? {
                return Ok(new);
            }
            hold.try_extend(draft.reads).await;
        }
        Err(busy())
    })
}

/// Checks the facts against invariants that an engine has reported, and changes nothing.
pub fn rehearse<'a>(
    space: &'a Space,
    reported: &'a [Vec<u8>],
) -> BoxFuture<'a, Result<(), ErrorBody>> {
    Box::pin(async move {
        let own = invariants_of("", reported);
        for _ in 0..MAX_ATTEMPTS {
            let (known, _) = in_force(space).await?;
            let mut new = own.clone();
            new.retain(|fact| !known.values().any(|it| Definition::of(it) == Definition::of(fact)));
            if new.is_empty() || check::all_facts(space, &known, &new, &[]).await?.is_some() {
                return Ok(());
            }
        }
        Err(busy())
    })
}

/// Drops some invariants of an agent, and returns them.
pub async fn remove(
    space: &Space,
    agent: &str,
    is_meant: impl Fn(&Bytes) -> bool,
) -> Result<Vec<Bytes>, ErrorBody> {
    for _ in 0..MAX_ATTEMPTS {
        let (mut facts, version) = in_force(space).await?;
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

/// Returns false after a conflict.
async fn write(space: &Space, agent: &str, mut draft: Draft) -> Result<bool, ErrorBody> {
    draft.ops.push(declares(agent));
    Ok(batches::commit(space, draft).await?.index()?.is_some())
}
