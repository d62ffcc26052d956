//! Finds the pending work whose clauses a new program lacks, and keeps the registry entry by which that work becomes dead
//! letters. [`synod_agent_core::agenda::in_flight`] has the rules.

use bytes::Bytes;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use synod_agenda::declared::leading_claims;
use synod_agent_core::agenda::declared::Declared;
use synod_agent_core::agenda::in_flight::{
    DroppedClause, Head, Work, dropped_key, limit_dropped, lost_heads, mark_if_pending,
};
use synod_agent_core::partitions::Router;
use synod_agent_core::{Unread, trigger_of};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, UnhandledWork, error};
use synod_context::AgentHandle;
use synod_context::change_reader::Reader;
use synod_core::agenda::{self, BY_DECLARATION, SCHEDULES, SENDER, author_by, owner_in, result_in};
use synod_core::apply::{Change, Effect, State};
use synod_core::command::{partition_name, whole_name};
use synod_core::kb::Position;
use synod_core::migration::is_same_agent;
use synod_core::registry::{Entry, Registry};
use synod_programs::Loaded;
use synod_programs::annotations::handlers_of;
use synod_programs::deployment::is_retired;
use synod_prolog::frame::Trigger;
use synod_space::Space;

/// Entries of the agenda that are taken from the state at a time.
const MAX_ENTRIES: usize = 4096;

/// Visits all entries of the agenda as they are stored. Returns the index of the space at the end.
pub async fn each_entry(
    space: &Space,
    mut visit: impl FnMut(&Bytes) + Send,
) -> Result<u64, ErrorBody> {
    let mut after = None;
    loop {
        let look = space.read_state(move |state| {
            let all = state.kb().predicate(&agenda::predicate()).into_iter();
            let next = all.flat_map(|it| it.facts_after(after)).take(MAX_ENTRIES);
            (next.map(|(number, it)| (number, it.bytes)).collect::<Vec<_>>(), state.index())
        });
        let (entries, index) = look.await.ok_or_else(stopping)?;
        entries.iter().for_each(|(_, stored)| visit(stored));
        if entries.len() < MAX_ENTRIES {
            return Ok(index);
        }
        after = entries.last().map(|it| it.0);
    }
}

/// Whether the space has ever had a schedule or an activity.
fn has_agenda(state: &State) -> bool {
    state.kb().predicate(&agenda::predicate()).is_some()
}

/// Returns the pending work that the agent's last program has clauses for, and this program has not.
pub(crate) async fn unhandled(
    space: &Space,
    agent: &str,
    loaded: &Loaded,
) -> Result<Vec<UnhandledWork>, ErrorBody> {
    let name = agent.to_owned();
    let look = space.read_state(move |state| {
        let (instance, claim) = *leading_claims(state).get(&*name).filter(|_| has_agenda(state))?;
        Some((instance.to_owned(), handlers_of(claim)))
    });
    let (instance, before) = look.await.flatten().unwrap_or_default();
    let lost = lost_heads(&before, &loaded.handlers);
    if lost.is_empty() {
        return Ok(Vec::new());
    }
    let mut counts = BTreeMap::<_, u64>::new();
    let mut count = |work: Work| {
        if work.is_unhandled(&lost, &loaded.handlers) {
            *counts.entry((work.kind, work.form())).or_default() += 1;
        }
    };
    let keys = space.subjects().is_used().then(|| space.subjects().get());
    let declared: Vec<_> =
        loaded.schedules.iter().filter_map(|it| Declared::read(agent, it)).collect();
    let entries = each_entry(space, |stored| {
        let is_for_agent =
            owner_in(stored).is_some_and(|it| it == SCHEDULES || is_same_agent(it, agent));
        let work =
            is_for_agent.then(|| Work::of_entry(&space.id(), stored, keys.as_ref())).flatten();
        // The schedules that the program no longer declares are removed with their clauses.
        let stays = |work: &Work| {
            author_by(stored, BY_DECLARATION) != Some(agent)
                || declared.iter().any(|it| it.is_of(&work.term))
        };
        work.filter(stays).into_iter().for_each(&mut count);
    });
    let end = entries.await?;
    each_waiting(space, &instance, end, count).await?;
    let all =
        counts.into_iter().map(|((kind, pattern), count)| UnhandledWork { kind, pattern, count });
    Ok(all.collect())
}

/// Visits the results and scheduled events up to an index that an agent has not handled yet.
async fn each_waiting(
    space: &Space,
    agent: &str,
    end: u64,
    mut visit: impl FnMut(Work) + Send,
) -> Result<(), ErrorBody> {
    let visit = |change: &Change, n, effect: &Effect| {
        let is_work = match effect {
            Effect::Noted { note } => result_in(note).is_some_and(|it| it.0 == agent),
            _ => change.by == SENDER,
        };
        let work = is_work.then(|| Work::of_trigger(&trigger_of(change, n, effect, false).0));
        work.flatten().into_iter().for_each(&mut visit);
    };
    each_unhandled(space, agent, end, visit).await
}

/// Whether the log has an event or a datagram for one of these heads that an agent has not handled yet.
pub async fn has_waiting_event(
    space: &Space,
    agent: &str,
    heads: &[Head],
) -> Result<bool, ErrorBody> {
    let mut is_found = false;
    if heads.iter().any(Head::takes_emitted) {
        let visit = |change: &Change, n: u32, effect: &Effect| {
            let trigger = (!is_found).then(|| trigger_of(change, n, effect, false).0);
            is_found |=
                trigger.is_some_and(|it| heads.iter().any(|head| head.matches_emitted(&it)));
        };
        each_unhandled(space, agent, space.feed().applied(), visit).await?;
    }
    Ok(is_found)
}

/// Visits the events and results that any agent has yet to handle, and the dead letters: each opened, with its index.
pub async fn each_waiting_term(
    space: &Space,
    mut visit: impl FnMut(u64, &[u8]) + Send,
) -> Result<(), ErrorBody> {
    let look = space.read_state(|state| {
        let all = state.agents().iter();
        let whole =
            all.filter(|(name, it)| whole_name(name) == *name && !is_retired(state, name, it));
        whole.map(|(name, _)| name.clone()).collect::<Vec<_>>()
    });
    for agent in look.await.ok_or_else(stopping)? {
        let visit = |change: &Change, _, effect: &Effect| {
            if let Effect::Emitted { event: term } | Effect::Noted { note: term } = effect {
                visit(change.index, term);
            }
        };
        each_unhandled(space, &agent, space.feed().applied(), visit).await?;
    }
    // Letters come last, since an event may become one meanwhile.
    let look = space.read_state(|state| {
        let letters = state.agents().values().flat_map(|it| it.letters.values());
        letters.map(|it| (it.index, it.event.clone())).collect::<Vec<_>>()
    });
    let subjects = space.subjects().get();
    for (index, event) in look.await.ok_or_else(stopping)? {
        subjects.open_event(&event).of(&event).inspect(|it| visit(index, it));
    }
    Ok(())
}

/// Visits the events and results up to an index that the cursors of an agent have not passed, each with its number in its change.
pub async fn each_unhandled(
    space: &Space,
    agent: &str,
    end: u64,
    mut visit: impl FnMut(&Change, u32, &Effect) + Send,
) -> Result<(), ErrorBody> {
    let name = agent.to_owned();
    let look = space.read_state(move |state| {
        let whole = state.agents().get(&name)?;
        let cursor = |n| Some(state.agents().get(&partition_name(&name, n))?.cursor);
        let cursors: Vec<_> = (0..=whole.partitioning.layout.count).filter_map(cursor).collect();
        Some((cursors, whole.partitioning.clone()))
    });
    let (cursors, partitioning) = look.await.flatten().ok_or_else(stopping)?;
    let mut after = cursors.iter().min().map_or(end, |it| it.index.saturating_sub(1));
    let (mut reader, router) = (Reader::default(), Router::new(partitioning));
    while after < end {
        let read = match reader.read(space, after, false).await {
            Ok(read) if read.to > after => read,
            Err(Unread::Gone(first)) if first > after + 1 => {
                after = first - 1;
                continue;
            }
            // Without the keys of subjects, this node cannot run the agent either.
            Ok(_) | Err(Unread::Gone(_) | Unread::Sealed) => break,
            Err(Unread::Failed(why)) => {
                let text =
                    format!("the events that {agent} has yet to handle cannot be read: {why}");
                return Err(error(Code::Damaged, text));
            }
        };
        for change in read.changes.iter().filter(|it| it.index <= end) {
            for (n, effect) in &change.effects {
                let at = Position { index: change.index, n: *n };
                let cursor = || cursors.get(router.route(change, *n, effect)? as usize);
                if effect.is_trigger() && cursor().is_some_and(|it| *it <= at) {
                    visit(change, *n, effect);
                }
            }
        }
        after = read.to;
    }
    Ok(())
}

/// A [`DroppedClause`] as the space's registry has it.
#[derive(Serialize, Deserialize)]
struct StoredClause {
    /// The encoded head, in hexadecimal.
    head: String,
    until: u64,
    origins: Option<BTreeSet<u64>>,
}

/// Returns the registry entry of an agent or instance.
fn registry_entry_of(state: &State, agent: &str) -> Entry {
    let key = dropped_key(agent);
    Registry::Deployments.entry(state.kb(), &key).unwrap_or(Entry { key, ..Entry::default() })
}

fn clauses_in(entry: &Entry) -> Vec<DroppedClause> {
    let read = |StoredClause { head, until, origins }| {
        let head = Head::read(&HEXLOWER.decode(head.as_bytes()).ok()?)?;
        Some(DroppedClause { head, until, origins })
    };
    let stored: Vec<StoredClause> = serde_json::from_str(&entry.text).unwrap_or_default();
    stored.into_iter().filter_map(read).collect()
}

fn text_of(clauses: Vec<DroppedClause>) -> String {
    let store = |DroppedClause { head, until, origins }| StoredClause {
        head: HEXLOWER.encode(head.encoded()),
        until,
        origins,
    };
    let stored: Vec<_> = clauses.into_iter().map(store).collect();
    serde_json::to_string(&stored).ok().filter(|_| !stored.is_empty()).unwrap_or_default()
}

/// Adds lost clauses to the registry entry of an agent or instance. Once a program with the heads `claimed` holds the agent,
/// the work that is pending for these clauses can only become less. Then it is noted, and clauses that no work needs are
/// removed. `has_events` says whether events wait for the lost clauses.
pub async fn note_dropped(
    space: &Space,
    agent: &str,
    (lost, has_events): (&[Head], bool),
    claimed: Option<&[Head]>,
) -> Result<(), ErrorBody> {
    loop {
        let name = agent.to_owned();
        let look = space.read_state(move |state| {
            let cursor = state.cursor_of(&name).unwrap_or_default().index;
            let entry = registry_entry_of(state, &name);
            (has_events || has_agenda(state) || !entry.text.is_empty()).then_some((entry, cursor))
        });
        let Some((entry, cursor)) = look.await.ok_or_else(stopping)? else { return Ok(()) };
        let mut clauses = clauses_in(&entry);
        clauses.retain(|it| lost.iter().all(|new| new.encoded() != it.head.encoded()));
        clauses.extend(lost.iter().cloned().map(DroppedClause::new));
        if let Some(heads) = claimed {
            clauses.retain(|it| it.is_needed(heads, cursor));
            find_work(space, agent, &mut clauses).await?;
        }
        limit_dropped(&mut clauses);
        let text = text_of(clauses);
        if text == entry.text
            || space.register(Registry::Deployments, vec![Entry { text, ..entry }]).await?
        {
            return Ok(());
        }
    }
}

/// Notes the pending work of the clauses that do not know theirs.
async fn find_work(
    space: &Space,
    agent: &str,
    clauses: &mut [DroppedClause],
) -> Result<(), ErrorBody> {
    let mut open: Vec<_> = clauses.iter_mut().filter(|it| it.origins.is_none()).collect();
    // Without the keys, sealed work would look as if it was forgotten.
    if open.is_empty() || space.subjects().lacks_keys() {
        return Ok(());
    }
    open.iter_mut().for_each(|it| it.origins = Some(BTreeSet::new()));
    let keys = space.subjects().is_used().then(|| space.subjects().get());
    let entries = each_entry(space, |stored| {
        if owner_in(stored).is_some_and(|it| it == SCHEDULES || it == agent)
            && let Some(work) = Work::of_entry(&space.id(), stored, keys.as_ref())
        {
            open.iter_mut().for_each(|it| it.add(&work));
        }
    });
    let until = entries.await?;
    open.iter_mut().for_each(|it| it.until = until);
    Ok(())
}

/// An agent's dropped clauses, as its task has read them from the registry. They change only with a claim.
#[derive(Default)]
pub struct DroppedClauses {
    clauses: Vec<DroppedClause>,
    read_in_epoch: Option<u64>,
}

impl DroppedClauses {
    /// Marks the triggers of a batch that become letters if no clause matches them. `agent` is the name in the space.
    pub async fn mark(&mut self, handle: &AgentHandle, agent: &str, triggers: &mut [Trigger]) {
        let is_work = |it: &Trigger| {
            matches!(
                it,
                Trigger::Event { .. } | Trigger::OrderedDatagram { .. } | Trigger::Activity { .. }
            )
        };
        if !triggers.iter().any(is_work) {
            return;
        }
        let epoch = handle.status.held().map(|(_, epoch)| epoch);
        if epoch.is_none() || epoch != self.read_in_epoch {
            let name = agent.to_owned();
            let entry = handle.space.read_state(move |state| registry_entry_of(state, &name)).await;
            *self = Self { clauses: clauses_in(&entry.unwrap_or_default()), read_in_epoch: epoch };
        }
        if !self.clauses.is_empty() {
            triggers.iter_mut().for_each(|it| mark_if_pending(&self.clauses, it));
        }
    }
}
