//! Which activities of an agent begin an attempt, and what follows one.

use super::note;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use synod_api::json::text_of;
use synod_core::agenda::{self, Entry, Errand};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::subject::{KeyId, OWN_KEY, Subjects, private_keys};
use synod_engine_api::activity::{MAX_REQUESTS, Policy, Progress};
use synod_term::{Term, shape};

/// The most bytes that are kept of the error of an attempt.
const MAX_ERROR_BYTES: usize = 400;
/// The longest pause that the other system can ask for.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(86_400);

/// After a conflict that may be with its own earlier attempt, a request is repeated so often, with a pause that doubles. That
/// makes two minutes, and providers give up a request sooner.
const CONFLICT_REPEATS: u64 = 9;
const FIRST_CONFLICT_PAUSE: Duration = Duration::from_millis(250);

/// When an entry is due, and its number. Each retry has another.
pub type Slot = (u64, i64);

/// What is to be done about the activities of an agent.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Due {
    /// Those that begin an attempt, as they are stored.
    pub begin: Vec<(Slot, Bytes)>,
    /// The attempts that are committed or cancelled.
    pub gone: Vec<Slot>,
    /// When the next retry is due.
    pub next: Option<u64>,
}

/// Compares the agenda with the attempts that this node has begun.
pub fn due_activities(state: &State, agent: &str, now: u64, begun: &BTreeSet<Slot>) -> Due {
    let (mut due, mut gone) = (Due::default(), begun.clone());
    let conditions = state.agenda().errands(agent, Errand::Until);
    let queues: Vec<_> = state
        .agenda()
        .ready_queues(agent)
        // These take no room among the attempts, and may wait for ever.
        .filter(|queue| conditions.is_none_or(|it| !std::ptr::eq(it, *queue)))
        .map(|queue| {
            (queue, queue.intersection(begun).filter(|slot| gone.remove(slot)).count() as u64)
        })
        .collect();
    let mut room = MAX_REQUESTS.saturating_sub((begun.len() - gone.len()) as u64);
    for (queue, mut running) in queues {
        let (first_retry, later) = ((1, i64::MIN), (now.max(1), i64::MAX));
        // Retries come first, or a backlog would keep them waiting for as long as it lasts.
        let ready = queue.range(first_retry..later).chain(queue.range(..first_retry));
        for slot in ready.filter(|slot| !begun.contains(slot)) {
            let Some(stored) = &state.planned(slot.1) else { continue };
            let policy = Entry::decode(stored).and_then(|it| Policy::read(&it.rule));
            if room == 0 || policy.is_some_and(|it| running >= it.concurrency) {
                break;
            }
            (room, running) = (room - 1, running + 1);
            due.begin.push((*slot, stored.clone()));
        }
        due.next = due.next.into_iter().chain(queue.range(later..).next().map(|it| it.0)).min();
    }
    Due { gone: gone.into_iter().collect(), ..due }
}

/// Returns the numbers of the activities whose first attempt an earlier holder of the agent may have begun.
pub fn may_have_begun(state: &State, agent: &str) -> BTreeSet<i64> {
    let mut found = BTreeSet::new();
    for queue in state.agenda().ready_queues(agent) {
        for (before, (_, number)) in (0..MAX_REQUESTS).zip(queue.range(..(1, i64::MIN))) {
            let policy =
                state.planned(*number).and_then(|it| Policy::read(&Entry::decode(&it)?.rule));
            if policy.is_some_and(|it| before >= it.concurrency) {
                break;
            }
            found.insert(*number);
        }
    }
    found
}

/// Why an attempt has not succeeded.
#[derive(Debug)]
pub struct Failed {
    /// What the agent is told if it was the last.
    pub why: Term,
    /// The least pause before another, if one may do better.
    pub retry_after: Option<Duration>,
}

impl Failed {
    /// Returns a failure that may pass.
    pub fn transient(why: Term) -> Self {
        Self { why, retry_after: Some(Duration::ZERO) }
    }

    /// Returns one that ends the activity.
    pub fn permanent(why: Term) -> Self {
        Self { why, retry_after: None }
    }

    /// Returns what ends an activity that its workflow has withdrawn before the first attempt.
    pub fn not_begun() -> Self {
        Self::permanent(Term::atom("$not_begun"))
    }

    /// Returns the kind of the reason, and the status of a response, without any value.
    pub fn outline(&self) -> String {
        match (self.why.predicate(), self.why.parts().next()) {
            (Some(("response", 3)), Some(Term::Integer(status))) => format!("status {status}"),
            (Some(("error", 2)), Some(formal)) => {
                formal.functor().map_or("error", |it| it.0).into()
            }
            (Some((name @ ("timeout" | "failed"), 0)), _) => name.to_owned(),
            (_, _) => self.why.functor().filter(|it| it.1 > 0).map_or("error", |it| it.0).into(),
        }
    }

    /// Returns the reason for people.
    pub fn text(&self) -> String {
        let mut text = self.why.encode().map_or_else(|e| e.to_string(), |why| text_of(&why));
        if text.len() > MAX_ERROR_BYTES {
            text.truncate(text.floor_char_boundary(MAX_ERROR_BYTES));
            text.push('…');
        }
        text
    }
}

/// A pending activity, opened.
#[derive(Debug)]
pub struct Activity {
    /// Its agent, key and work.
    pub entry: Entry,
    /// Its options.
    pub policy: Policy,
    /// Whether it is about a subject, or follows from a secret input.
    pub is_sealed: bool,
    /// Its work as it is stored, and the keys that have sealed it, if that is private.
    private: Option<(Term, BTreeSet<KeyId>)>,
    number: i64,
    stored: Bytes,
    progress: Progress,
    /// What it was opened with. With later keys, a subject that is forgotten meanwhile would come back.
    keys: Option<Arc<Subjects>>,
}

impl Activity {
    /// Returns the number of its entry in the agenda.
    pub fn number(&self) -> i64 {
        self.number
    }

    /// Opens an entry. The error ends one about a subject that is forgotten.
    pub fn open(number: i64, stored: &Bytes, keys: Option<Arc<Subjects>>) -> Result<Self, Vec<Op>> {
        let opened = keys.as_ref().map_or(Some(stored.clone()), |it| it.open(stored).of(stored));
        let read = opened.and_then(|opened| {
            let mut entry = Entry::decode(&opened)?;
            let mut private = None;
            if let Some(ids) = private_keys(&entry.work) {
                let work = keys.as_ref()?.keys.open_private(&entry.work)?;
                private = Some((std::mem::replace(&mut entry.work, work), ids));
            }
            let (policy, progress) = (Policy::read(&entry.rule)?, Progress::read(&entry.progress)?);
            let (is_sealed, stored) = (opened != stored || private.is_some(), stored.clone());
            Some(Self { entry, policy, is_sealed, private, number, stored, progress, keys })
        });
        read.ok_or_else(|| {
            // Its agent can read this if only the work was about that subject.
            let why = Term::structure("error", [Term::atom("forgotten")]);
            let result = Entry::decode(stored).map(|it| agenda::result(&it.owner, it.key, why));
            [agenda::taken(number)].iter().chain(&result).filter_map(note).collect()
        })
    }

    /// Returns what all its attempts share, on any node. It follows from the trigger and not from the commit, so it stays the same
    /// if that trigger is handled again in a restored backup.
    pub fn id(&self) -> u128 {
        let Entry { owner, key, work, .. } = &self.entry;
        let mut hasher = blake3::Hasher::new();
        for part in [&Term::atom(&**owner), key, work, &self.progress.cause] {
            hasher.update(&part.encode().unwrap_or_default());
        }
        u128::from_be_bytes(hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default())
    }

    /// Whether it follows from a call with a secret input.
    pub fn is_secret(&self) -> bool {
        self.private.as_ref().is_some_and(|(_, ids)| ids.contains(&OWN_KEY))
    }

    /// Returns the errand that it is, if it is one.
    pub fn errand(&self) -> Option<Errand> {
        Errand::of(shape::argument(&self.stored, 2)?)
    }

    /// For an [`Errand::Withdraw`]: returns the activity that is to be withdrawn, unless an attempt of that has ended.
    pub fn to_withdraw(&self, state: &State) -> Option<(Slot, Bytes)> {
        let mut key = self.entry.key.clone();
        *key.parts_mut().nth(2)? = self.entry.work.clone();
        let key = key.encode().ok()?;
        let sealed =
            self.keys.as_ref().and_then(|it| it.seal_event(&key, &mut BTreeSet::new()).ok()?);
        let number =
            state.agenda().number_of(&self.entry.owner, sealed.as_deref().unwrap_or(&key))?;
        let stored = state.planned(number).filter(|it| agenda::ended_in(it).is_none())?;
        (Entry::decode(&stored)?.due == 0).then_some(((0, number), stored))
    }

    /// Whether an attempt has failed.
    pub fn has_failed(&self) -> bool {
        self.progress.failed > 0
    }

    /// Returns the pauses after which a request that has got a bare 409 is sent again, if an earlier attempt may still run at
    /// the server.
    pub fn conflict_pauses(&self) -> impl Iterator<Item = Duration> + use<> {
        let left = self.policy.retries.saturating_sub(self.progress.failed);
        let repeats = if self.policy.retry_on.is_none() { left.min(CONFLICT_REPEATS) } else { 0 };
        (0..repeats).map(|n| FIRST_CONFLICT_PAUSE * (1 << n))
    }

    /// Returns what is committed after an attempt: the result, or the next attempt.
    pub fn end(&self, outcome: Result<Term, Failed>, now: u64) -> Vec<Op> {
        let (has_succeeded, value) = match outcome {
            Ok(value) => (true, value),
            Err(failed) => match self.retry(&failed, now) {
                Some(retry) => return retry,
                None => (false, failed.why),
            },
        };
        let first = agenda::ended(self.number, has_succeeded);
        let value = match self.private.as_ref().zip(self.keys.as_ref()) {
            Some(((_, ids), keys)) => {
                value.encode().ok().and_then(|it| keys.keys.seal_private(&it, ids))
            }
            None => Some(value),
        };
        let result =
            value.and_then(|it| self.result(if has_succeeded { "ok" } else { "error" }, it));
        let result = result.or_else(|| self.result("error", Term::atom("too_large")));
        [note(&first), result, note(&agenda::origin(self.origin()))].into_iter().flatten().collect()
    }

    /// Returns what cancels it, and tells its agent.
    pub fn cancel(&self) -> Vec<Op> {
        let result = self.result("error", Term::atom("cancelled"));
        note(&agenda::taken(self.number)).into_iter().chain(result).collect()
    }

    /// Returns the origin of what its goal starts and broadcasts.
    pub fn origin_of_work(&self) -> u64 {
        agenda::derive_origin(&[&self.origin().to_be_bytes()])
    }

    /// Returns the origin of the activity's result. The key is hashed as stored: a hash of the decrypted key would reveal a
    /// forgotten subject.
    pub(super) fn origin(&self) -> u64 {
        let key = shape::argument(&self.stored, 2).unwrap_or_default();
        let cause = self.progress.cause.encode().unwrap_or_default();
        let sibling = self.policy.sibling.to_be_bytes();
        let parts = [self.entry.owner.as_bytes(), key, &cause, &sibling];
        agenda::derive_origin(&parts[..if self.policy.sibling > 0 { 4 } else { 3 }])
    }

    fn result(&self, name: &str, value: Term) -> Option<Op> {
        let Entry { owner, key, .. } = &self.entry;
        let result = agenda::result(owner, key.clone(), Term::structure(name, [value]));
        Some(Op::Note { note: self.sealed(&result)? })
    }

    fn retry(&self, failure: &Failed, now: u64) -> Option<Vec<Op>> {
        let (Progress { cause, failed, .. }, (first, max)) = (&self.progress, self.policy.backoff);
        let asked = failure.retry_after.filter(|_| *failed < self.policy.retries)?;
        let pause = first.saturating_mul(1 << failed.min(&63)).min(max);
        // Activities that have failed together part, since their ids differ.
        let jitter = self.id().rotate_left((failed % 128) as u32 * 13) as u64 % (pause / 2 + 1);
        let due = now + (pause - jitter).max(asked.min(MAX_RETRY_AFTER).as_micros() as u64);
        let (work, error) = match &self.private {
            Some((work, _)) => (work.clone(), failure.outline()),
            None => (self.entry.work.clone(), failure.text()),
        };
        let progress = Progress { cause: cause.clone(), failed: failed + 1, error };
        let next = Entry { due, work, progress: progress.term(), ..self.entry.clone() };
        let next = self.sealed(&next.note())?;
        // The key and the work differ if a subject in them was declared meanwhile.
        let is_kept = |n: usize| shape::argument(&next, n) == shape::argument(&self.stored, n);
        if is_kept(2) && is_kept(5) {
            let progress = Term::decode(shape::argument(&next, 6)?).ok()?;
            return Some(vec![note(&agenda::retried(self.number, due, progress))?]);
        }
        Some(vec![note(&agenda::taken(self.number))?, Op::Note { note: next }])
    }

    fn sealed(&self, note: &Term) -> Option<Bytes> {
        let plain = Bytes::from(note.encode().ok()?);
        let sealed = self.keys.as_ref().map(|keys| keys.seal_note(&plain, &mut BTreeSet::new()));
        Some(sealed.transpose().ok()?.flatten().unwrap_or(plain))
    }
}
