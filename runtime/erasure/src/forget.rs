//! Forgetting a subject: its facts are retracted, and the command that says so has each node destroy the key.

use super::letters::Letters;
use super::unsealed::Plain;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_agents::{Committed, commit_draft, is_of_rebuild};
use synod_api::{ErrorBody, Forgotten, Unsealed, error};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator};
use synod_core::subject::{DECLARED, Declared, KeyId, Subjects, forgotten};
use synod_core::term::{Term, shape};
use synod_core::transaction::Draft;
use synod_space::{Space, proposal_error};
use tokio::task::spawn_blocking;

/// Facts that one command retracts, at most.
const MAX_RETRACTED: usize = 50_000;
/// How often this is tried while others write the same facts.
const MAX_ATTEMPTS: usize = 100;

/// Forgets a subject in a space. Afterwards this node has destroyed the key, and the others do so as soon as they have come
/// to this place of the log.
pub(crate) async fn forget(space: &Space, subject: Term) -> Result<Forgotten, ErrorBody> {
    let subjects = space.subjects().get();
    if subjects.declared.is_empty() {
        let text = format!(
            "the space {} seals nothing: a program has to say which arguments name subjects, as in \
             `:- replicated(person/3+subject(1))`",
            space.name()
        );
        return Err(error("not_found", text));
    }
    let subject = subject_of(subject, &subjects.declared);
    if !subject.is_ground() {
        return Err(error("bad_request", "a subject has no variables: forget one after another"));
    }
    if !space.subjects().has_keys() {
        return Err(error(
            "no_quorum",
            "this node does not have the keys of the space's subjects yet",
        ));
    }
    let (id, sealed) =
        subjects.subject(&subject).map_err(|e| error("bad_request", e.to_string()))?;
    let traces = Traces::new(&subject, &sealed, &subjects)?;
    let mut facts = BTreeMap::new();
    // Facts that are written meanwhile are sealed by the same key until it is destroyed.
    traces.retract(space, None, &mut facts).await?;
    let index = traces.retract(space, Some(id), &mut facts).await?;
    traces.retract(space, None, &mut facts).await?;
    let keys = Arc::clone(space.subjects());
    let flushed = spawn_blocking(move || keys.flush()).await.map_err(|_| stopping())?;
    flushed.map_err(|e| error("disk", format!("the subject's key is still on the disk: {e}")))?;
    let plain = Plain { term: subject, bytes: traces.plain.clone() };
    let (left, subject) = (space.subjects().get(), plain.clone());
    let found = space.read_state(move |state| Letters::find(state, &left, &subject)).await;
    let found = found.ok_or_else(stopping)?;
    let letters = found.drop_from(space).await?;
    let unsealed = search_log(space, plain).await?;
    let described =
        space.read_state(move |state| (sealed_since(state), traces.others(state))).await;
    let (sealed_since, others) = described.ok_or_else(stopping)?;
    Ok(Forgotten {
        index,
        facts,
        letters,
        sealed_since,
        others,
        unsealed,
        other_letters: found.others,
    })
}

/// Returns where the log has a subject in clear text.
async fn search_log(space: &Space, subject: Plain) -> Result<Vec<Unsealed>, ErrorBody> {
    let past = space.past().await.map_err(|e| e.body())?;
    let found = spawn_blocking(move || subject.search(&past)).await.map_err(|_| stopping())?;
    found.map_err(|e| {
        error("disk", format!("the subject is forgotten, but the log was not searched for it: {e}"))
    })
}

/// Returns the subject that is meant: `person(erika)` is erika if the space has a predicate `person` that names subjects.
fn subject_of(given: Term, declared: &Declared) -> Term {
    match given {
        Term::Compound(name, mut args)
            if args.len() == 1 && declared.all().any(|(of, _)| *of.name == *name) =>
        {
            args.pop().unwrap_or(Term::EMPTY)
        }
        given => given,
    }
}

/// How a subject stands in facts.
#[derive(Clone)]
struct Traces {
    sealed: Vec<u8>,
    /// As it was written before the space sealed it.
    plain: Vec<u8>,
    predicates: Vec<(Indicator, Vec<u32>)>,
}

impl Traces {
    fn new(subject: &Term, sealed: &Term, subjects: &Subjects) -> Result<Self, ErrorBody> {
        let encoded = |term: &Term| term.encode().map_err(|e| error("bad_request", e.to_string()));
        let predicates = subjects.declared.all().map(|(of, args)| (of.clone(), args.to_vec()));
        let (sealed, plain) = (encoded(sealed)?, encoded(subject)?);
        Ok(Self { sealed, plain, predicates: predicates.collect() })
    }

    /// Retracts all facts of the subject, and has the key destroyed if it is given. Returns the last index.
    async fn retract(
        &self,
        space: &Space,
        destroy: Option<KeyId>,
        retracted: &mut BTreeMap<String, u64>,
    ) -> Result<u64, ErrorBody> {
        let mut last = 0;
        for _ in 0..MAX_ATTEMPTS {
            let traces = self.clone();
            let found = space.read_state(move |state| (state.index(), traces.find(state))).await;
            let (version, found) = found.ok_or_else(stopping)?;
            let is_last = found.len() < MAX_RETRACTED;
            let mut ops: Vec<Op> = found
                .iter()
                .map(|(predicate, order)| Op::Retract {
                    predicate: predicate.clone(),
                    order: *order,
                })
                .collect();
            if let Some(id) = destroy.filter(|_| is_last) {
                let fact = forgotten(id).encode();
                let fact = fact.map_err(|e| error("internal", e.to_string()))?.into();
                ops.push(Op::Assert { end: End::Last, fact });
            }
            if ops.is_empty() {
                return Ok(last);
            }
            let draft = Draft { version, reads: Vec::new(), ops };
            match commit_draft(space, &[], draft).await {
                Committed::At(index) => {
                    last = index;
                    for (predicate, _) in found {
                        *retracted.entry(predicate.to_string()).or_default() += 1;
                    }
                    // The next look must see this.
                    space.wait_for_index(index).await;
                    if is_last {
                        return Ok(last);
                    }
                }
                // Somebody else has retracted one of them.
                Committed::Conflict(_) => {}
                Committed::Refused(why) => return Err(error("refused", why)),
                Committed::NotProposed(why) => return Err(proposal_error(&why)),
                Committed::Unknown(id) => {
                    let text = "it is not known whether the subject is forgotten: do it again";
                    return Err(ErrorBody { id: Some(id), ..error("unknown", text) });
                }
            }
        }
        Err(error(
            "busy",
            "others write about the subject all the time: stop them, and do it again",
        ))
    }

    fn find(&self, state: &State) -> Vec<(Indicator, i64)> {
        let mut found = Vec::new();
        for (predicate, arguments) in &self.predicates {
            let facts =
                state.kb().predicate(predicate).into_iter().flat_map(|of| of.facts_after(None));
            let of_subject = facts.filter(|(_, fact)| {
                arguments.iter().any(|n| {
                    let argument = shape::argument(&fact.bytes, *n as usize);
                    argument.is_some_and(|arg| arg == self.sealed || arg == self.plain)
                })
            });
            let left = MAX_RETRACTED - found.len();
            found.extend(of_subject.take(left).map(|(order, _)| (predicate.clone(), order)));
        }
        found
    }

    /// Returns the predicates that name no subjects and have an argument that is this one.
    fn others(&self, state: &State) -> Vec<String> {
        let declared: BTreeSet<&Indicator> = self.predicates.iter().map(|(of, _)| of).collect();
        let others = state.kb().predicates().filter(|(of, _)| !declared.contains(of));
        let with_subject = others.filter(|(_, facts)| {
            let mut facts = facts.facts_after(None);
            facts.any(|(_, fact)| shape::arguments(&fact.bytes).any(|arg| arg == self.plain))
        });
        with_subject.map(|(of, _)| of.to_string()).collect()
    }
}

/// Returns the index since when the space seals what it says of subjects.
fn sealed_since(state: &State) -> u64 {
    let declared = state.kb().predicate(&Indicator::new(DECLARED, 3));
    let facts = declared.into_iter().flat_map(|facts| facts.facts_after(None));
    // A rebuild's facts are sealed from its beginning.
    let facts = facts.filter(|(_, fact)| {
        let name = shape::argument(&fact.bytes, 1).map(Term::decode);
        !matches!(name, Some(Ok(Term::Atom(name))) if is_of_rebuild(&name))
    });
    facts.map(|(_, fact)| fact.id.index).max().unwrap_or(0)
}

fn stopping() -> ErrorBody {
    error("stopping", "the node is going down: ask again when it is up")
}
