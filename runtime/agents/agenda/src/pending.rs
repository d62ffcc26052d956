//! Lists and cancels pending schedules and activities, and runs schedules early, for clients. Those of workflows are left alone: a workflow would wait for
//! a cancelled schedule for ever.

use super::writer::Writer;
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_agent_core::agenda::{Activity, fire, note};
use synod_api::json::text_of;
use synod_api::report::{self, NO_SOURCES};
use synod_api::stopping;
use synod_api::{
    Code, ErrorBody, MAX_PENDING, Pending, PendingEntry, PendingKind, PendingRequest, error,
    rfc3339,
};
use synod_core::agenda::{self, Entry, ONCE, SCHEDULES};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::kb::Pattern;
use synod_core::subject::{OWN_KEY, SealError, private_keys};
use synod_prolog::activity::Progress;
use synod_space::{Reading, Space, Unavailable};
use synod_term::Term;
use tokio::sync::Semaphore;

/// How many entries are returned unless the client says.
const LISTED: u64 = 1000;
/// How often in a row a cancellation may lose against what is carried out.
const MAX_CONFLICTS: usize = 20;
/// The most bytes that are shown of an activity's work.
const MAX_WORK_BYTES: usize = 1000;

/// A search holds a reference to every entry.
pub(crate) static SEARCHES: Semaphore = Semaphore::const_new(4);

/// Returns the entries whose keys match: activities, and then schedules, each by the time at which they are due.
pub async fn list(
    space: &Space,
    request: PendingRequest,
    pattern: Option<Term>,
) -> Result<Pending, ErrorBody> {
    let limit = limit_of(&request)?;
    let (found, total) = find(space, request, pattern, limit).await?;
    described(space, found, limit, total).await
}

/// Cancels all of them, and returns the first. The agent of an activity gets `error(cancelled)`.
pub async fn cancel(
    space: &Space,
    request: PendingRequest,
    pattern: Term,
) -> Result<Pending, ErrorBody> {
    let limit = limit_of(&request)?;
    space.check_writes().map_err(|why| why.body())?;
    let (found, _) = find(space, request, Some(pattern), 0).await?;
    super::declared::check_cancellable(space, &found).await?;
    let (mut writer, mut rest, mut cancelled, mut conflicts) =
        (Writer::default(), &found[..], Vec::new(), 0);
    while !rest.is_empty() {
        let (some, others) = rest.split_at(writer.max.min(rest.len()));
        let some = some.to_vec();
        let look = space.read_state(move |state| {
            some.iter().filter_map(|it| current(state, it)).collect::<Vec<_>>()
        });
        let entries = look.await.ok_or_else(stopping)?;
        let ops = entries.iter().flat_map(|(number, stored)| {
            match Activity::open(*number, stored, space.subjects().to_open(stored)) {
                // Its agent has got a result already.
                _ if agenda::ended_in(stored).is_some() => {
                    Vec::from_iter(note(&agenda::taken(*number)))
                }
                Ok(activity) => activity.cancel(),
                Err(ended) if Entry::decode(stored).is_some_and(|it| it.owner != SCHEDULES) => {
                    ended
                }
                // The log names the event, so that a rebuild does not bring the schedule back.
                Err(_) => {
                    let named =
                        Entry::decode(stored).map(|it| agenda::cancelled(SCHEDULES, it.key));
                    [agenda::taken(*number)].iter().chain(&named).filter_map(note).collect()
                }
            }
        });
        if entries.is_empty() || writer.commit(space, space.node_session(), ops.collect()).await {
            cancelled.extend(entries.into_iter().map(|(_, stored)| stored));
            (rest, conflicts) = (others, 0);
        } else if conflicts == MAX_CONFLICTS || space.leaderless_for().is_some() {
            let text = format!(
                "only {} of {} cancellations were confirmed: try again",
                cancelled.len(),
                found.len()
            );
            return Err(error(Code::Busy, text));
        } else {
            conflicts += 1;
        }
    }
    let total = cancelled.len();
    described(space, cancelled, limit, total).await
}

/// Emits the events of the matching schedules at once, and returns these. One that recurs keeps its times.
pub async fn run_now(
    space: &Space,
    request: PendingRequest,
    pattern: Term,
) -> Result<Pending, ErrorBody> {
    let (limit, mut writer) = (limit_of(&request)?, Writer::default());
    space.check_writes().map_err(|why| why.body())?;
    let request = PendingRequest { kind: Some(PendingKind::Schedule), ..request };
    let (found, total) = find(space, request, Some(pattern), 0).await?;
    if total > writer.max {
        let text = format!(
            "{total} schedules match, and at most {} can run at once: narrow the pattern",
            writer.max
        );
        return Err(error(Code::BadRequest, text));
    }
    let look = space.read_state(move |state| {
        found.iter().filter_map(|it| current(state, it)).collect::<Vec<_>>()
    });
    let entries = look.await.ok_or_else(stopping)?;
    let keys = space.subjects().has_keys().then(|| space.subjects().get());
    let mut events = BTreeSet::new();
    let ops = entries.iter().flat_map(|entry| {
        let mut ops = fire(&space.id(), vec![entry.clone()], space.time(), keys.as_deref());
        let recurs = Entry::decode(&entry.1).is_some_and(|it| it.rule != Term::atom(ONCE));
        if let Some(event) = ops.iter().position(|op| recurs && matches!(op, Op::Emit { .. })) {
            // Several agents may have this schedule.
            if matches!(&ops[event], Op::Emit { event } if !events.insert(event.clone())) {
                return Vec::new();
            }
            // Only a transaction that takes an entry has the sender `schedule`, so it is taken and put back. The origin is left
            // to the occurrence that is due then, whose requests are other ones.
            ops.truncate(event + 1);
            ops.push(Op::Note { note: entry.1.clone() });
        }
        ops
    });
    let ops: Vec<_> = ops.collect();
    // It is not tried again, since a recurring schedule would then run twice if the first try was committed after all.
    if !ops.is_empty() && !writer.commit(space, space.schedule_session(), ops).await {
        let text = "the run was not confirmed: see in `synod log show` whether it has happened, and try again if not";
        return Err(error(Code::Refused, text));
    }
    let total = entries.len();
    described(space, entries.into_iter().map(|(_, stored)| stored).collect(), limit, total).await
}

/// Returns an entry as it is now: a retry or another occurrence has another number.
fn current(state: &State, stored: &[u8]) -> Option<(i64, Bytes)> {
    let number = state.agenda().number_like(stored)?;
    Some((number, state.planned(number)?))
}

fn limit_of(request: &PendingRequest) -> Result<usize, ErrorBody> {
    match request.limit.unwrap_or(LISTED) {
        limit @ ..=MAX_PENDING => Ok(limit as usize),
        _ => Err(error(
            Code::BadRequest,
            format!("the limit must be at most {MAX_PENDING}: narrow the list with a pattern"),
        )),
    }
}

/// Returns entries as they are stored, and how many match. Without a pattern, some beyond `limit` are left out.
async fn find(
    space: &Space,
    request: PendingRequest,
    pattern: Option<Term>,
    limit: usize,
) -> Result<(Vec<Bytes>, usize), ErrorBody> {
    catch_up(space).await?;
    if space.subjects().lacks_keys() {
        return Err(Unavailable::NoKeys(SealError::NoKeys.to_string()).body());
    }
    let _turn = SEARCHES.acquire().await;
    let of_each = if pattern.is_some() { usize::MAX } else { limit };
    let look = space.read_state(move |state| {
        let (mut found, mut total) = (Vec::new(), 0);
        for (owner, summary) in state.agenda().summaries() {
            let is_agent =
                |agent: &String| owner == *agent || owner.split('@').next() == Some(agent);
            let kind = kind_of(&owner);
            if request.agent.as_ref().is_none_or(is_agent)
                && request.kind.is_none_or(|it| it == kind)
            {
                let slots = state.agenda().plain(&owner, of_each).into_iter();
                found.extend(slots.filter_map(|it| Some((kind, it, state.planned(it.1)?))));
                total += summary.plain;
            }
        }
        (found, total)
    });
    let ((mut found, mut total), space) = (look.await.ok_or_else(stopping)?, space.clone());
    let matched = tokio::task::spawn_blocking(move || {
        if let Some(pattern) = pattern.map(|it| Pattern::exact(Term::structure("key", [it]))) {
            let key = |stored| Term::structure("key", [opened(&space, stored)?.key]).encode().ok();
            found = found
                .iter()
                .filter(|(.., it)| key(it).is_some_and(|key| pattern.matches(&key)))
                .cloned()
                .collect();
            total = found.len();
        }
        found.sort_unstable();
        (found.into_iter().map(|(.., stored)| stored).collect(), total)
    });
    matched.await.map_err(|_| stopping())
}

/// Waits until this node has all that was committed before.
pub(crate) async fn catch_up(space: &Space) -> Result<(), ErrorBody> {
    space.check_reads(Reading::Newest).map_err(|why| why.body())?;
    let newest = space.read_index().await;
    let no_quorum = || {
        error(
            Code::NoQuorum,
            "this node cannot reach a quorum: try another member, or see `synod space members`",
        )
    };
    if !space.wait_for_index(newest.ok_or_else(no_quorum)?).await {
        return Err(no_quorum());
    }
    Ok(())
}

fn kind_of(owner: &str) -> PendingKind {
    if owner == SCHEDULES { PendingKind::Schedule } else { PendingKind::Activity }
}

/// Returns an entry, with `forgotten` for its key if it is about such a subject.
fn opened(space: &Space, stored: &Bytes) -> Option<Entry> {
    match space.subjects().open_term(stored).of(stored) {
        Some(opened) => {
            Entry::decode(&opened).map(|it| Entry { work: shown(space, it.work), ..it })
        }
        None => Some(Entry {
            key: Term::atom("forgotten"),
            work: Term::EMPTY,
            ..Entry::decode(stored)?
        }),
    }
}

/// Returns the work of an activity, unless it follows from a secret input.
fn shown(space: &Space, work: Term) -> Term {
    match private_keys(&work) {
        None => work,
        Some(ids) if ids.contains(&OWN_KEY) => Term::atom("secret"),
        Some(ids) => space.subjects().keys_of(ids).open_private(&work).unwrap_or(Term::EMPTY),
    }
}

async fn described(
    space: &Space,
    found: Vec<Bytes>,
    limit: usize,
    total: usize,
) -> Result<Pending, ErrorBody> {
    let space = space.clone();
    let entries = move || {
        let described = |it: &Bytes| Some(describe(opened(&space, it)?, it));
        found.iter().take(limit).filter_map(described).collect()
    };
    let entries = tokio::task::spawn_blocking(entries).await.map_err(|_| stopping())?;
    Ok(Pending { entries, total: total as u64 })
}

fn describe(Entry { owner, key, due, rule, work, progress }: Entry, stored: &[u8]) -> PendingEntry {
    let text = |term: &Term| text_of(&term.encode().unwrap_or_default());
    let (kind, progress, mut work) = (kind_of(&owner), Progress::read(&progress), text(&work));
    if work.len() > MAX_WORK_BYTES {
        work.replace_range(work.floor_char_boundary(MAX_WORK_BYTES).., "…");
    }
    let is_activity = kind == PendingKind::Activity;
    PendingEntry {
        kind,
        term: text(&key),
        due: (!is_activity || due > 0).then(|| rfc3339::format(due)),
        repeats: (!is_activity && rule != Term::atom(ONCE)).then(|| text(&rule)),
        agent: is_activity.then_some(owner),
        set_by: agenda::author_in(stored).map(str::to_owned),
        result_at: agenda::ended_in(stored).map(|it| it.at.to_string()),
        work: is_activity.then_some(work),
        attempts: progress.as_ref().map(|it| it.failed),
        report: progress.as_ref().and_then(|it| report::of(&it.error, NO_SOURCES)),
        last_error: progress.map(|it| it.error).filter(|it| !it.is_empty()),
    }
}
