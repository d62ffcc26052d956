//! Tells a space which facts and events of a program name subjects, before the program writes any of them.

pub mod keys;

use crate::subjects::keys::Holders;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::time::Duration;
use synod_agenda::sealing::seal_agenda;
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::invariant::exemption;
use synod_core::kb::{End, Fact, Indicator};
use synod_core::subject::{DECLARED, Declared, SealError};
use synod_core::transaction::Draft;
use synod_programs::alias::prefix;
use synod_programs::definition::Definition;
use synod_programs::{LoadError, Loaded};
use synod_prolog::frame;
use synod_remote::Peers;
use synod_space::{Committed, NotProposed, Space, commit_draft};
use synod_term::Term;
use tokio::time::sleep;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Facts that one command seals, at most, and their size in bytes.
const MAX_SEALED: usize = 4096;
const MAX_SEALED_BYTES: usize = 1 << 20;
/// How often this is tried while others write to the space.
const MAX_ATTEMPTS: usize = 50;

/// Whether [`declare_subjects`] would tell a space anything.
pub fn has_new(space: &Space, subjects: &[frame::Declaration]) -> bool {
    let declared = space.subjects().declared();
    subjects.iter().any(|of| !is_known(&declared, of))
}

fn is_known(declared: &Declared, of: &frame::Declaration) -> bool {
    let known = declared.arguments(&indicator(of)).unwrap_or_default();
    of.keys.iter().all(|argument| known.contains(argument))
}

/// Declares what names subjects, and seals the facts from before. Returns whether the space did not know it.
pub fn declare_subjects<'a>(
    peers: &'a Peers,
    space: &'a Space,
    subjects: &'a [frame::Declaration],
) -> BoxFuture<'a, Result<bool, LoadError>> {
    Box::pin(async move {
        let mut new = BTreeSet::new();
        for _ in 0..MAX_ATTEMPTS {
            let known = space.subjects().declared();
            let missing = subjects.iter().filter(|of| !is_known(&known, of));
            let facts = missing.clone().map(|of| Declared::fact(&indicator(of), &of.keys));
            let facts: Vec<Term> = facts.collect();
            if facts.is_empty() {
                // An earlier load may have been interrupted while it sealed them.
                if !new.is_empty() || !space.subjects().lacks_keys() {
                    for of in subjects.iter().map(indicator) {
                        seal_facts(space, &of, new.contains(&of)).await?;
                    }
                    seal_old_entries(
                        space,
                        subjects.iter().map(indicator).collect(),
                        !new.is_empty(),
                    )
                    .await?;
                }
                return Ok(!new.is_empty());
            }
            if !space.subjects().has_keys() {
                keys::create(peers, space, Holders::All).await.map_err(LoadError::NotClaimed)?;
            }
            if !space.subjects().has_keys() {
                // Another member has them.
                sleep(RETRY_INTERVAL).await;
                continue;
            }
            new.extend(missing.map(indicator));
            let (version, reads) = (space.feed().applied(), Vec::new());
            let encoded = facts.iter().filter_map(|fact| fact.encode().ok());
            let ops =
                encoded.map(|fact| Op::Assert { end: End::Last, fact: fact.into() }).collect();
            match commit_draft(space, &[], Draft { version, reads, ops }).await {
                Committed::At(index) => drop(space.wait_for_index(index).await),
                Committed::Refused(why) => return Err(LoadError::NotClaimed(why.message)),
                Committed::Conflict(_) | Committed::NotProposed(_) | Committed::Unknown(_) => {
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
        match space.subjects().awaits_keys() {
            true => Err(LoadError::NotClaimed(SealError::NoKeys.to_string())),
            false => Err(LoadError::NoQuorum),
        }
    })
}

/// Returns what names subjects in a program. The facts of a rebuild have other names, and must be sealed as its agent's are.
pub fn subjects_of(
    definition: &Definition,
    loaded: &Loaded,
    space: &Space,
) -> Vec<frame::Declaration> {
    let Some(of) = &definition.options.rebuild else { return loaded.subjects.clone() };
    let (prefix, declared) = (prefix(&of.agent), space.subjects().declared());
    let inherited = loaded.declared.iter().filter_map(|stored| {
        let Indicator { name, arity } = &stored.predicate;
        let keys = declared.arguments(&Indicator::new(name.strip_prefix(&*prefix)?, *arity))?;
        Some(frame::Declaration { name: name.to_string(), arity: *arity, keys: keys.to_vec() })
    });
    loaded.subjects.iter().cloned().chain(inherited).collect()
}

fn indicator(of: &frame::Declaration) -> Indicator {
    Indicator::new(&of.name, of.arity)
}

/// Seals the facts of a predicate that are older than its last declaration. Each is written anew, in the same order.
async fn seal_facts(space: &Space, of: &Indicator, is_new: bool) -> Result<(), LoadError> {
    let predicate = of.clone();
    let last = space.read_state(move |state| match is_new {
        // Writes that were under way may have followed the declaration.
        true => state.index(),
        false => declared_at(state, &predicate),
    });
    let last = last.await.ok_or(LoadError::NoQuorum)?;
    let mut max = MAX_SEALED;
    loop {
        let predicate = of.clone();
        let next = space.read_state(move |state| {
            (
                state.index(),
                exemption(state.kb(), state.index()),
                facts_until(state, &predicate, last, max),
            )
        });
        let (version, exemption, facts) = next.await.ok_or(LoadError::NoQuorum)?;
        if facts.is_empty() {
            return Ok(());
        }
        let count = facts.len();
        let ops = facts.into_iter().flat_map(|(order, stored)| {
            // What is sealed would stay as it is, without the key of a further subject.
            let fact = space.subjects().open_term(&stored).of(&stored).unwrap_or(stored);
            [Op::Retract { predicate: of.clone(), order }, Op::Assert { end: End::Last, fact }]
        });
        let draft = Draft { version, reads: Vec::new(), ops: ops.chain(exemption).collect() };
        match commit_draft(space, &[], draft).await {
            Committed::At(index) => {
                space.wait_for_index(index).await;
                max = MAX_SEALED.min(max * 2);
            }
            // Each argument grows by sealing.
            Committed::NotProposed(NotProposed::TooLarge) if count > 1 => max = count / 2,
            Committed::NotProposed(NotProposed::TooLarge) => {
                return Err(LoadError::NotClaimed(format!(
                    "the first fact of {of} is too large to be encrypted: retract it, and try \
                     again"
                )));
            }
            Committed::Refused(why) => return Err(LoadError::NotClaimed(why.message)),
            Committed::Conflict(_) | Committed::NotProposed(_) | Committed::Unknown(_) => {
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

/// Seals the schedules and activities that are older than the declarations.
async fn seal_old_entries(
    space: &Space,
    of: Vec<Indicator>,
    is_new: bool,
) -> Result<(), LoadError> {
    if of.is_empty() {
        return Ok(());
    }
    let last = space.read_state(move |state| match is_new {
        // A retry that was under way has moved its entry to the end.
        true => u64::MAX,
        false => of.iter().map(|it| declared_at(state, it)).max().unwrap_or(0),
    });
    let sealed = seal_agenda(space, last.await.ok_or(LoadError::NoQuorum)?).await;
    sealed.map_err(|why| LoadError::NotClaimed(why.message))
}

/// Returns the index of the last declaration of a predicate's subjects.
fn declared_at(state: &State, of: &Indicator) -> u64 {
    let declared = state.kb().predicate(&Indicator::new(DECLARED, 3));
    let facts = declared.into_iter().flat_map(|facts| facts.facts_after(None));
    let named = [Term::atom(&*of.name), Term::integer(of.arity)];
    let of_it = facts.filter(|(_, fact)| {
        matches!(Term::decode(&fact.bytes), Ok(Term::Compound(_, args)) if args.starts_with(&named))
    });
    of_it.map(|(_, fact)| fact.id.index).max().unwrap_or(0)
}

/// Returns the first facts of a predicate that were written up to an index, with their clause order, for one command.
fn facts_until(state: &State, of: &Indicator, last: u64, max: usize) -> Vec<(i64, Bytes)> {
    let facts = state.kb().predicate(of).into_iter().flat_map(|facts| facts.facts_after(None));
    // Later ones are at either end; those at the front have a negative order.
    let facts = facts.skip_while(|(order, fact)| *order < 0 && fact.id.index > last);
    let mut bytes = 0;
    let fits = |(_, fact): &(i64, Fact)| {
        bytes += fact.bytes.len();
        fact.id.index <= last && (bytes <= MAX_SEALED_BYTES || bytes == fact.bytes.len())
    };
    facts.take_while(fits).take(max).map(|(order, fact)| (order, fact.bytes)).collect()
}
