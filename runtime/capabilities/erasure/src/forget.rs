//! Forgetting a subject: its facts are retracted, and the command that says so has each node destroy the key.

use super::blobs::Blobs;
use super::letters::Letters;
use super::pending::Settlement;
use super::presence::{has_private, is_forgotten_in_log, is_present};
use super::unsealed::{Plain, is_blank_before, is_of_erasure};
use super::users;
use bytes::Bytes;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_api::{Code, ErrorBody, ForgetRequest, Forgotten, Unsealed, error, stopping};
use synod_capability::{Host, read_text};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::invariant::exemption;
use synod_core::kb::{End, Indicator};
use synod_core::subject::{DECLARED, KeyId, Subjects, TIED, Tie, forgotten};
use synod_core::transaction::Draft;
use synod_history::was_forgotten;
use synod_programs::is_of_rebuild;
use synod_space::{Committed, Reading, Space, commit_draft, proposal_error};
use synod_supervisor::agents_behind;
use synod_term::{Term, shape, spelling};
use tokio::task::spawn_blocking;

/// Facts that one command retracts, at most.
const MAX_RETRACTED: usize = 50_000;
/// How often this is tried while others write the same facts.
const MAX_ATTEMPTS: usize = 100;

/// Forgets a subject in a space. Afterwards this node has destroyed the key, and the others do so as soon as they have come
/// to this place of the log. With `force`, that is done although this node knows nothing of the subject.
pub(crate) async fn forget(
    host: &dyn Host,
    space: &Space,
    request: &ForgetRequest,
) -> Result<Forgotten, ErrorBody> {
    let (text, force) = (&*request.subject, request.force);
    if space.voters().check_unrestricted().is_err() {
        let text = "nothing was forgotten, since this node has joined with a restricted ticket: run `synod forget` on \
                    a voter";
        return Err(error(Code::Refused, text));
    }
    // A node that is behind may lack facts and declarations, or take a key that is destroyed already for the subject's.
    space.check_reads(Reading::Newest).map_err(|why| why.body())?;
    if space.read_index().await.is_none() {
        let text = "nothing was forgotten, since no leader has answered in time: `synod space members` shows who is \
                    connected";
        return Err(error(Code::NoQuorum, text));
    }
    let subjects = space.subjects().get();
    if space.subjects().awaits_keys() {
        return Err(error(
            Code::NoQuorum,
            "this node does not have the keys of the space's subjects yet: retry when another \
             member is connected",
        ));
    }
    let subject = read_subject(text, space, &subjects).await?;
    if !subject.is_data() {
        return Err(error(
            Code::BadRequest,
            "a subject may have no variables: forget subjects one at a time",
        ));
    }
    let subject = subject_of(subject, space, &subjects).await?;
    let name = users::name_in(&subject).unwrap_or_else(|| text.to_owned());
    let user = users::find(space, &subjects.keys, &name, force).await?;
    let has_subjects = !subjects.declared.is_empty();
    if has_subjects && !force {
        check_type(&subject, space, &subjects).await?;
    } else if !has_subjects && user.is_none() {
        let text = format!(
            "the space {} seals nothing about {subject}: no user of that name has written to it, and a program has to say \
             which arguments name subjects, as in `:- replicated(person/3+subject(1))`",
            space.name()
        );
        return Err(error(Code::NotFound, text));
    }
    let (id, sealed) =
        subjects.subject(&subject).map_err(|e| error(Code::BadRequest, e.to_string()))?;
    let traces = Traces::new(&subject, &sealed, &subjects)?;
    let plain = Plain { term: subject, bytes: traces.plain.clone() };
    let sealed = Plain { term: sealed, bytes: traces.sealed.clone() };
    let is_sealed =
        has_subjects && (is_present(space, &sealed).await? || has_private(space, id).await?);
    let is_known = is_sealed
        || user.as_ref().is_some_and(|it| it.is_known)
        || has_subjects
            && (was_forgotten(&subjects.keys, &plain.bytes) || is_present(space, &plain).await?);
    if !is_known && !force {
        return Err(unknown(&plain.term, space));
    }
    let mut settlement =
        (has_subjects && !request.abandon).then(|| Settlement::new(host, space, id));
    // Before anything is erased, since this may refuse.
    if let Some(settlement) = &mut settlement {
        settlement.settle().await?;
    }
    let as_subject = has_subjects.then_some((&plain.bytes, is_sealed));
    let as_user = user.as_ref().map(|it| (&it.subject, it.calls > 0));
    let (mut ids, mut spent) = (Vec::new(), Vec::new());
    for (subject, is_written) in as_subject.into_iter().chain(as_user) {
        match !force && !is_written && is_forgotten_in_log(space, &subjects.keys, subject).await? {
            true => spent.push(subjects.keys.first_id_of(subject)),
            false => ids.push(subjects.keys.id_of(subject)),
        }
    }
    let (mut facts, behind) = (BTreeMap::new(), agents_behind(space).await);
    let mut blobs = Blobs::new(Arc::clone(&subjects), sealed.clone());
    blobs.erase_in_log(space).await?;
    let index = traces.retract(space, &ids, settlement.as_mut(), &mut facts, &mut blobs).await?;
    // What was written meanwhile is sealed by the key that is destroyed now.
    traces.retract(space, &[], None, &mut facts, &mut blobs).await?;
    let keys = Arc::clone(space.subjects());
    let flushed = spawn_blocking(move || keys.flush()).await.map_err(|_| stopping())?;
    flushed
        .map_err(|e| error(Code::Disk, format!("the subject's key is still on the disk: {e}")))?;
    host.destroy_left_keys(space.clone()).await?;
    // They have members and facts of their own, so forgetting there is a decision of its own.
    let with_key = host.spaces().into_iter().filter(|it| {
        let keys = it.subjects().keys_of(ids.iter().chain(&spent).copied());
        !keys.is_missing() && keys.fingerprint() == subjects.keys.fingerprint()
    });
    let other_spaces = with_key.map(|it| it.name().to_owned()).collect();
    blobs.erase_in_log(space).await?;
    let (left, subject) = (space.subjects().get(), plain.clone());
    let found = space.read_state(move |state| Letters::find(state, &left, &subject)).await;
    let found = found.ok_or_else(stopping)?;
    let letters = found.drop_from(space).await?;
    let unsealed = search_log(space, plain.clone()).await?;
    let mut envelopes = search_log(space, sealed).await?;
    let is_declared =
        |functor: &str| subjects.declared.all().any(|(of, _)| of.to_string() == functor);
    envelopes.retain(|found| found.kind == "event" && !is_declared(&found.functor));
    let described =
        space.read_state(move |state| (sealed_since(state), traces.others(state, &plain))).await;
    let (sealed_since, others) = described.ok_or_else(stopping)?;
    let sealed_since = if is_first(space, sealed_since).await { 1 } else { sealed_since };
    Ok(Forgotten {
        index,
        facts,
        letters,
        workflows: settlement.map_or(0, |it| it.count_cancelled()),
        blobs: blobs.count_unnamed(space).await?,
        calls: user.map_or(0, |user| user.calls),
        sealed_since,
        others,
        unsealed,
        envelopes,
        other_letters: found.others,
        behind,
        other_spaces,
    })
}

fn unknown(subject: &Term, space: &Space) -> ErrorBody {
    let text = format!(
        "nothing was forgotten: neither the facts of the space {} nor this node's log have {subject}. Write the subject as it \
         stands in the argument that `+subject(N)` declares. If only backups or other members' logs still have it, add --force",
        space.name()
    );
    error(Code::NotFound, text)
}

/// Reads a subject. The name of a user needs no quotes, though `Ann` or `auth0|7` is no atom to Prolog.
async fn read_subject(text: &str, space: &Space, subjects: &Subjects) -> Result<Term, ErrorBody> {
    let read = read_text(text, true).map(Term::normalized).map_err(|why| why.0);
    let is_literal = |term: &Term| users::name_in(term).is_some_and(|it| it == text);
    // A user may have any name, also one that reads as somebody else.
    let is_quoted = text.contains(['\'', '"', '(']) && read.is_ok();
    if is_quoted
        || read.as_ref().is_ok_and(is_literal)
        || !users::find(space, &subjects.keys, text, false).await?.is_some_and(|it| it.is_known)
    {
        return read;
    }
    match read {
        Ok(term) if term.is_data() && is_subject(&term, space, subjects).await? => Ok(term),
        _ => Ok(Term::atom(text)),
    }
}

/// Whether it is certain that nothing was written before an index.
async fn is_first(space: &Space, index: u64) -> bool {
    let Ok(past) = space.past().await else { return false };
    matches!(spawn_blocking(move || is_blank_before(&past, index)).await, Ok(Ok(true)))
}

/// Returns where the log has a subject as it is given.
async fn search_log(space: &Space, subject: Plain) -> Result<Vec<Unsealed>, ErrorBody> {
    let past = space.past().await.map_err(|e| e.body())?;
    let found = spawn_blocking(move || subject.search(&past)).await.map_err(|_| stopping())?;
    found.map_err(|e| {
        error(
            Code::Disk,
            format!("the subject is forgotten, but the log was not searched for it: {e}"),
        )
    })
}

/// Returns the subject that is meant: `person(erika)` is erika if the space has a predicate `person` that names subjects.
/// Forgetting cannot be undone, so that reading is not taken where the term has another one.
async fn subject_of(
    given: Term,
    space: &Space,
    subjects: &Arc<Subjects>,
) -> Result<Term, ErrorBody> {
    let Term::Compound(name, args) = &given else { return Ok(given) };
    let named: Vec<_> = subjects.declared.all().filter(|(of, _)| *of.name == **name).collect();
    if named.is_empty() || is_subject(&given, space, subjects).await? {
        return Ok(given);
    }
    let [inner] = args.as_slice() else {
        let text = "nothing was forgotten: that is a whole fact or event. Name the subject alone, as it stands in the \
                    argument that `+subject(N)` declares";
        return Err(error(Code::BadRequest, text));
    };
    for (of, _) in named.into_iter().filter(|(_, arguments)| !arguments.contains(&1)) {
        if is_first_argument(inner, of, space, subjects).await? {
            let text = format!(
                "nothing was forgotten: a fact of {of} has this as its first argument, which is not its subject. Name the \
                 subject alone, as it stands in the argument that `+subject(N)` declares; to remove one fact, retract it"
            );
            return Err(error(Code::BadRequest, text));
        }
    }
    Ok(inner.clone())
}

/// Refuses a term that is no subject if one of another type with the same characters is: a shell takes quotes away, and
/// the request would count as done.
async fn check_type(given: &Term, space: &Space, subjects: &Subjects) -> Result<(), ErrorBody> {
    let text = match given {
        Term::Atom(text) | Term::String(text) => text.to_string(),
        Term::Integer(number) => number.to_string(),
        _ => return Ok(()),
    };
    if is_subject(given, space, subjects).await? {
        return Ok(());
    }
    let number = text.parse().ok().map(Term::Integer);
    let alike = [Term::atom(&*text), Term::string(&*text)].into_iter().chain(number);
    for other in alike.filter(|other| other != given) {
        if is_subject(&other, space, subjects).await? {
            let text = format!(
                "nothing was forgotten: {given} is not a subject, but {other} is. Use that form, \
                 and protect its quotes from the shell"
            );
            return Err(error(Code::NotFound, text));
        }
    }
    Ok(())
}

/// Whether a term is a subject in the facts or in the log, or was one until it was forgotten.
async fn is_subject(term: &Term, space: &Space, subjects: &Subjects) -> Result<bool, ErrorBody> {
    let (_, sealed) = subjects.subject(term).map_err(|e| error(Code::BadRequest, e.to_string()))?;
    let traces = Traces::new(term, &sealed, subjects)?;
    if was_forgotten(&subjects.keys, &traces.plain) {
        return Ok(true);
    }
    let in_log = Plain { term: sealed, bytes: traces.sealed.clone() };
    let facts = space.read_state(move |state| traces.find(state)).await.ok_or_else(stopping)?;
    if !facts.is_empty() {
        return Ok(true);
    }
    let past = space.past().await.map_err(|e| e.body())?;
    let found = spawn_blocking(move || in_log.search(&past)).await.map_err(|_| stopping())?;
    found.map(|found| !found.is_empty()).map_err(|e| {
        error(Code::Disk, format!("nothing was forgotten: name the subject alone, since the log cannot be searched: {e}"))
    })
}

/// Whether a fact of a sealed predicate has a term as its first argument.
async fn is_first_argument(
    term: &Term,
    of: &Indicator,
    space: &Space,
    subjects: &Arc<Subjects>,
) -> Result<bool, ErrorBody> {
    let wanted = term.encode().map_err(|e| error(Code::BadRequest, e.to_string()))?;
    let (of, subjects) = (of.clone(), Arc::clone(subjects));
    let look = space.read_state(move |state| {
        let facts = state.kb().predicate(&of).into_iter().flat_map(|of| of.facts_after(None));
        facts.map(|(_, fact)| fact.bytes.clone()).collect::<Vec<_>>()
    });
    let facts = look.await.ok_or_else(stopping)?;
    // Opening takes too long for the thread that applies commands.
    let found = spawn_blocking(move || {
        let firsts = facts.iter().filter_map(|it| Some(it.slice_ref(shape::argument(it, 1)?)));
        firsts
            .filter_map(|first| subjects.open(&first).of(&first))
            .any(|first| *spelling::normal(&first) == *wanted)
    });
    found.await.map_err(|_| stopping())
}

/// A fact of a subject.
struct Found {
    predicate: Indicator,
    order: i64,
    /// The index at which it was written.
    index: u64,
    bytes: Bytes,
}

/// How a subject stands in facts.
#[derive(Clone)]
struct Traces {
    sealed: Vec<u8>,
    /// As it was written before the space sealed it.
    plain: Vec<u8>,
    predicates: Vec<(Indicator, Vec<u32>)>,
    /// As its ties name it.
    first_key: KeyId,
}

impl Traces {
    fn new(subject: &Term, sealed: &Term, subjects: &Subjects) -> Result<Self, ErrorBody> {
        let encoded =
            |term: &Term| term.encode().map_err(|e| error(Code::BadRequest, e.to_string()));
        let predicates = subjects.declared.all().map(|(of, args)| (of.clone(), args.to_vec()));
        let (sealed, plain) = (encoded(sealed)?, encoded(subject)?);
        let first_key = subjects.keys.first_id_of(&plain);
        Ok(Self { sealed, plain, predicates: predicates.collect(), first_key })
    }

    /// Retracts all facts of the subject, and has these keys destroyed, and those of the answers that are tied to it. Returns the last index.
    async fn retract(
        &self,
        space: &Space,
        destroy: &[KeyId],
        mut settlement: Option<&mut Settlement<'_>>,
        retracted: &mut BTreeMap<String, u64>,
        blobs: &mut Blobs,
    ) -> Result<u64, ErrorBody> {
        for _ in 0..MAX_ATTEMPTS {
            let settled = match &mut settlement {
                Some(settlement) => Some(settlement.settle().await?),
                None => None,
            };
            let traces = self.clone();
            let found = space
                .read_state(move |state| {
                    (state.index(), traces.find(state), exemption(state.kb(), state.index()))
                })
                .await;
            let (version, found, exemption) = found.ok_or_else(stopping)?;
            let is_last = found.len() < MAX_RETRACTED;
            let written = found.iter().map(|it| (it.index, it.bytes.clone())).collect();
            blobs.erase_in_facts(space, written).await?;
            let retract =
                |it: &Found| Op::Retract { predicate: it.predicate.clone(), order: it.order };
            let mut ops: Vec<Op> = found.iter().map(retract).collect();
            let subjects = space.subjects().get();
            let ties = found.iter().filter_map(|it| Tie::decode(&it.bytes));
            let answers = ties.map(|it| subjects.keys.id_of_answer(it.answer));
            let ids: BTreeSet<_> =
                answers.chain(destroy.iter().copied().filter(|_| is_last)).collect();
            for id in ids {
                let fact = forgotten(id).encode();
                let fact = fact.map_err(|e| error(Code::Internal, e.to_string()))?.into();
                ops.push(Op::Assert { end: End::Last, fact });
            }
            if ops.is_empty() {
                return Ok(version);
            }
            ops.extend(exemption);
            let (version, reads) =
                settled.map_or((version, Vec::new()), |it| (it.version, it.reads));
            let draft = Draft { version, reads, ops };
            match commit_draft(space, &[], draft).await {
                Committed::At(index) => {
                    for Found { predicate, .. } in
                        found.iter().filter(|it| &*it.predicate.name != TIED)
                    {
                        *retracted.entry(predicate.to_string()).or_default() += 1;
                    }
                    // The next look must see this.
                    space.wait_for_index(index).await;
                    if is_last {
                        return Ok(index);
                    }
                }
                // Somebody else has retracted one of them, or has added work.
                Committed::Conflict(_) => {}
                Committed::Refused(why) => return Err(why),
                Committed::NotProposed(why) => return Err(proposal_error(&why)),
                Committed::Unknown(id) => {
                    let text = "it is not known whether the subject is forgotten: run `synod \
                         forget` again";
                    return Err(ErrorBody { id: Some(id), ..error(Code::Unknown, text) });
                }
            }
        }
        Err(error(
            Code::Busy,
            "concurrent writes about the subject keep conflicting: stop the writers, and run \
             `synod forget` again",
        ))
    }

    fn find(&self, state: &State) -> Vec<Found> {
        let mut found = Vec::new();
        let ties = (Indicator::new(TIED, 2), Vec::new());
        for (predicate, arguments) in self.predicates.iter().chain([&ties]) {
            let facts =
                state.kb().predicate(predicate).into_iter().flat_map(|of| of.facts_after(None));
            let of_subject = facts.filter(|(_, fact)| {
                if *predicate == ties.0 {
                    return Tie::decode(&fact.bytes).is_some_and(|it| it.subject == self.first_key);
                }
                arguments.iter().any(|n| {
                    argument_alone(&fact.bytes, *n as usize)
                        .is_some_and(|arg| *arg == *self.sealed || *arg == *self.plain)
                })
            });
            let left = MAX_RETRACTED - found.len();
            found.extend(of_subject.take(left).map(|(order, fact)| Found {
                predicate: predicate.clone(),
                order,
                index: fact.id.index,
                bytes: fact.bytes,
            }));
        }
        found
    }

    /// Returns the predicates that name no subjects and have this one in a fact.
    fn others(&self, state: &State, subject: &Plain) -> Vec<String> {
        let declared: BTreeSet<&Indicator> = self.predicates.iter().map(|(of, _)| of).collect();
        let others = state.kb().predicates().filter(|(of, _)| !declared.contains(of));
        let others = others.filter(|(of, _)| !is_of_erasure(&of.name));
        let with_subject = others.filter(|(_, facts)| {
            let mut facts = facts.facts_after(None);
            facts.any(|(_, fact)| subject.is_in(&fact.bytes))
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

/// Returns an argument in normal form, with its variables numbered as if it stood alone.
fn argument_alone(fact: &[u8], n: usize) -> Option<Cow<'_, [u8]>> {
    let argument = shape::argument(fact, n)?;
    if shape::is_ground(argument) {
        return Some(spelling::normal(argument));
    }
    Some(Term::decode(fact).ok()?.parts().nth(n - 1)?.encode().ok()?.into())
}
