//! Tells a space which facts and events of a program name subjects, before the program writes any of them.

use super::alias::prefix;
use super::beginning::check_members;
use super::context::Context;
use super::definition::Definition;
use super::draft::{Committed, commit_draft};
use super::program::{LoadError, Loaded};
use std::time::Duration;
use synod_core::command::Op;
use synod_core::kb::{End, Fact, Indicator, key};
use synod_core::subject::{Declared, KEYS, KeyRing, SealError};
use synod_core::term::Term;
use synod_core::transaction::Draft;
use synod_prolog::frame::{self, SealedFacts};
use synod_space::{Space, SpaceSubjects};
use synod_store::folder::random_key;
use tokio::time::sleep;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Facts that one command seals, at most, and their size in bytes.
const MAX_SEALED: usize = 4096;
const MAX_SEALED_BYTES: usize = 1 << 20;
/// How often this is tried while others write to the space.
const MAX_ATTEMPTS: usize = 50;

impl Context {
    /// Declares what names subjects. Returns whether the space did not know it.
    pub(super) async fn declare_subjects(
        &self,
        space: &Space,
        subjects: &[frame::Declaration],
    ) -> Result<bool, LoadError> {
        let is_known = |declared: &Declared, of: &frame::Declaration| {
            let known = declared.arguments(&Indicator::new(&of.name, of.arity)).unwrap_or_default();
            of.keys.iter().all(|argument| known.contains(argument))
        };
        let mut is_new = false;
        for _ in 0..MAX_ATTEMPTS {
            let known = space.subjects().declared();
            let missing = subjects.iter().filter(|of| !is_known(&known, of));
            let facts =
                missing.map(|of| Declared::fact(&Indicator::new(&of.name, of.arity), &of.keys));
            let mut facts: Vec<Term> = facts.collect();
            if facts.is_empty() {
                if is_new {
                    seal_facts(space, subjects).await?;
                }
                return Ok(is_new);
            }
            if space.subjects().lacks_keys() {
                // Another member has them.
                sleep(RETRY_INTERVAL).await;
                continue;
            }
            is_new = true;
            let mut reads = Vec::new();
            let version = space.feed().applied();
            if !space.subjects().has_keys() {
                let keys = self.create_keys(space).await?;
                facts.push(Term::structure(KEYS, [Term::integer(keys.fingerprint())]));
                // Another node may do the same now. Then its keys count.
                reads.push(key::whole(&Indicator::new(KEYS, 1)).0);
            }
            let encoded = facts.iter().filter_map(|fact| fact.encode().ok());
            let ops =
                encoded.map(|fact| Op::Assert { end: End::Last, fact: fact.into() }).collect();
            match commit_draft(space, &[], Draft { version, reads, ops }).await {
                Committed::At(index) => drop(space.wait_for_index(index).await),
                Committed::Refused(why) => return Err(LoadError::NotClaimed(why)),
                Committed::Conflict(_) | Committed::NotProposed(_) | Committed::Unknown(_) => {
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
        match space.subjects().lacks_keys() {
            true => Err(LoadError::NotClaimed(SealError::NoKeys.to_string())),
            false => Err(LoadError::NoQuorum),
        }
    }

    /// Creates the keys of a space's subjects, and gives them to all members. Whoever would lack them could read nothing
    /// of what is sealed, and if all that have them were lost, nobody could.
    async fn create_keys(&self, space: &Space) -> Result<KeyRing, LoadError> {
        check_members(self, space).map_err(|e| LoadError::NotClaimed(e.message))?;
        let secret = random_key().map_err(|e| LoadError::NotClaimed(e.to_string()))?;
        let keys = KeyRing::new(secret);
        let installed = space.install_keys(keys.clone()).await;
        installed.map_err(|e| LoadError::NotClaimed(e.to_string()))?;
        if let Some(net) = self.net() {
            let missing = net.share_keys(space, &keys).await;
            if !missing.is_empty() {
                let text = format!(
                    "the keys of its subjects have to be on all members of the space {}, and {} have not taken them: start \
                     them, or remove them",
                    space.name(),
                    missing.join(", ")
                );
                return Err(LoadError::NotClaimed(text));
            }
        }
        Ok(keys)
    }
}

/// Returns what names subjects in a program. The facts of a rebuild have other names, and must be sealed as its agent's are.
pub(super) fn subjects_of(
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

/// Seals the facts that these predicates have already. Each is written anew, in the same order.
async fn seal_facts(space: &Space, subjects: &[frame::Declaration]) -> Result<(), LoadError> {
    for of in subjects {
        let of = Indicator::new(&of.name, of.arity);
        let predicate = of.clone();
        let end = space
            .read_state(move |state| state.kb().predicate(&predicate).map(|facts| facts.ends().1));
        let Some(end) = end.await.flatten() else { continue };
        loop {
            let predicate = of.clone();
            let next = space.read_state(move |state| {
                let facts = state.kb().predicate(&predicate);
                let facts = facts.into_iter().flat_map(|facts| facts.facts_after(None));
                let mut bytes = 0;
                let fits = |(order, fact): &(i64, &Fact)| {
                    bytes += fact.bytes.len();
                    *order < end && (bytes <= MAX_SEALED_BYTES || bytes == fact.bytes.len())
                };
                let ops = facts.take_while(fits).take(MAX_SEALED).flat_map(|(order, fact)| {
                    let (predicate, fact) = (predicate.clone(), fact.bytes.clone());
                    [Op::Retract { predicate, order }, Op::Assert { end: End::Last, fact }]
                });
                (state.index(), ops.collect::<Vec<_>>())
            });
            let (version, ops) = next.await.ok_or(LoadError::NoQuorum)?;
            if ops.is_empty() {
                break;
            }
            match commit_draft(space, &[], Draft { version, reads: Vec::new(), ops }).await {
                Committed::At(index) => drop(space.wait_for_index(index).await),
                Committed::Refused(why) => return Err(LoadError::NotClaimed(why)),
                Committed::Conflict(_) | Committed::NotProposed(_) | Committed::Unknown(_) => {
                    sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }
    Ok(())
}

/// Returns what an engine has to know of the sealed facts in a base.
pub(super) fn sealed_of(subjects: &SpaceSubjects) -> Option<SealedFacts> {
    if !subjects.is_used() {
        return None;
    }
    // Read first, so that no later change is missed.
    let changes = subjects.changes();
    Some(sealed_facts(&subjects.declared(), changes))
}

/// The same, of a state that does not change any more.
pub(crate) fn sealed_facts(declared: &Declared, changes: u64) -> SealedFacts {
    let predicate =
        |of: &Indicator| frame::Predicate { name: of.name.to_string(), arity: of.arity };
    let predicates = declared.all().map(|(of, _)| predicate(of)).collect();
    SealedFacts { predicates, changes }
}
