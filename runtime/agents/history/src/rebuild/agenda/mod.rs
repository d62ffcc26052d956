//! How the pending work of an agent differs from what its rebuild has held back (`synod_core::agenda::Held`).
//!
//! The exchange trades the schedules that differ, so the rebuild then holds those of the previous program, for the way back.
//! Activities call other systems, so they are only named.

mod compare;
mod entries;
mod writers;

use super::history::all_commands;
use super::letters::MAX_NAMED;
use compare::{Comparison, Mismatch};
use entries::Agendas;
use std::sync::Arc;
use synod_agenda::workflows::compared;
use synod_agent_core::agenda::{MAX_TAKEN, note};
use synod_api::json::text_of;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, FactsDifference, error, rfc3339};
use synod_context::agent::status::Status;
use synod_core::agenda::{self, Entry, Held, ONCE, Trade};
use synod_core::command::{Command, Draft, Op};
use synod_programs::definition::Definition;
use synod_space::{Space, commit_draft};
use synod_term::Term;

/// The most schedules that one swap removes and adds. They all have to fit into its command.
const MAX_TRADES: usize = 200_000;
/// Those of one note, which has to fit into a term.
const TRADES_PER_NOTE: usize = 50_000;
/// Entries whose work may be large are written so many at a time.
const REALIGNED_AT_ONCE: usize = 16;

/// What a swap does about pending work, and what it leaves.
#[derive(Default)]
pub(super) struct AgendaDifference {
    found: Comparison,
    /// Whether the rebuild is from a version that did not keep its agenda.
    is_unknown: bool,
}

/// Compares the agenda of an agent with that of its rebuild. With the rebuild's `status`, that waits a moment for both to have
/// handled the same events.
pub(super) async fn difference(
    space: &Space,
    rebuild: &Definition,
    status: Option<&Arc<Status>>,
) -> Result<AgendaDifference, ErrorBody> {
    let Some(of) = rebuild.options.rebuild.as_ref().filter(|of| of.holds_agenda) else {
        return Ok(AgendaDifference {
            is_unknown: space.uses_agenda() && has_had_work(space).await?,
            found: Comparison::default(),
        });
    };
    let agendas = Agendas::read(space, &of.agent, status).await?;
    let disputes = compare::disputes(&agendas, &of.agent);
    if disputes.is_empty() {
        return Ok(AgendaDifference::default());
    }
    let keys = disputes.iter().map(|it| it.key.clone()).collect();
    let writers = writers::find(space, &of.agent, keys).await?;
    Ok(AgendaDifference {
        found: compare::settle(disputes, &writers, agendas.schedules.len()),
        is_unknown: false,
    })
}

/// Whether a space has a schedule or an activity, or its log tells of one. The progress of a rebuild is in the agenda, too.
async fn has_had_work(space: &Space) -> Result<bool, ErrorBody> {
    let is_pending = space.read_state(|state| !state.agenda().summaries().is_empty());
    if is_pending.await.ok_or_else(stopping)? {
        return Ok(true);
    }
    let is_work = |op: &Op| matches!(op, Op::Note { note } if agenda::owner_in(note).is_some_and(|it| !agenda::is_held(it)));
    all_commands(space, false, move |is_found, _, command| {
        *is_found |= matches!(command, Command::Transact(it) if it.ops.iter().any(is_work));
    })
    .await
}

impl AgendaDifference {
    /// Returns the notes by which an exchange brings the schedules in line.
    pub(super) fn notes(&self) -> Result<Vec<Op>, ErrorBody> {
        let Comparison { removed, added, .. } = &self.found;
        let removed = removed.iter().map(|it| Trade { number: it.number, due: None });
        let added = added.iter().map(|(it, due)| Trade { number: it.number, due: *due });
        let trades: Vec<Trade> = removed.chain(added).collect();
        if trades.len() > MAX_TRADES {
            let text = format!(
                "nothing has changed, because the swap would remove and add {} schedules, and the \
                 limit is {MAX_TRADES}",
                trades.len()
            );
            return Err(error(Code::Refused, text));
        }
        Ok(trades.chunks(TRADES_PER_NOTE).filter_map(|some| note(&Trade::note(some))).collect())
    }

    /// Shows the schedules that a swap removes and adds, in the form of facts.
    pub(super) fn schedules(&self) -> Option<FactsDifference> {
        let Comparison { removed, added, .. } = &self.found;
        let shown = |sign: char, entry: &Entry, due: u64| match entry.rule == Term::atom(ONCE) {
            true => format!("{sign}{} at {}", text(&entry.key), rfc3339::format(due)),
            false => format!("{sign}{} by {}", text(&entry.key), text(&entry.rule)),
        };
        let new = added.iter().map(|(it, due)| shown('+', &it.entry, due.unwrap_or(it.entry.due)));
        let old = removed.iter().map(|it| shown('-', &it.entry, it.entry.due));
        let examples: Vec<String> = new.take(MAX_NAMED).chain(old.take(MAX_NAMED)).collect();
        let (removed, added) = (removed.len() as u64, added.len() as u64);
        (!examples.is_empty()).then(|| FactsDifference {
            predicate: "schedules".to_owned(),
            old: self.found.pending,
            new: self.found.pending + added - removed,
            removed,
            added,
            examples,
        })
    }

    /// Describes the pending work that a swap leaves at odds with the new facts.
    pub(super) fn unmatched(&self) -> Vec<String> {
        let kinds = [
            (
                Mismatch::NotStarted,
                "does not start these activities, which only the rebuild would have started",
            ),
            (
                Mismatch::NotWanted,
                "does not cancel these activities, which the rebuild has not started or has cancelled",
            ),
            (
                Mismatch::OtherWork,
                "does not change these activities, which the rebuild would have started with other work",
            ),
        ];
        let described = kinds.into_iter().filter_map(|(kind, what)| {
            let all: Vec<_> = self.found.activities.iter().filter(|it| it.0 == kind).collect();
            let more =
                (all.len() > MAX_NAMED).then(|| format!("and {} more", all.len() - MAX_NAMED));
            let named = all.iter().take(MAX_NAMED).map(|(_, entry)| text(&entry.key)).chain(more);
            let named: Vec<String> = named.collect();
            (!named.is_empty()).then(|| format!("the swap {what}: {}", named.join(", ")))
        });
        let unknown = "the swap leaves all schedules and activities as they are, since an earlier \
                       version of Synod began this rebuild and did not keep its own";
        described.chain(self.is_unknown.then(|| unknown.to_owned())).collect()
    }

    /// After a swap, has the rebuild hold the activities of the previous program. If that fails, `back` names them once more.
    pub(super) async fn realign(&self, space: &Space, agent: &str) {
        let owner = Held::Activities.owner(agent);
        let held = |(kind, entry): &(Mismatch, Entry)| {
            let removal = (*kind != Mismatch::NotWanted)
                .then(|| agenda::cancelled(&owner, entry.key.clone()));
            let addition = (*kind != Mismatch::NotStarted)
                .then(|| Entry { owner: owner.clone(), ..entry.clone() }.note());
            removal.into_iter().chain(addition).filter_map(|it| note(&it))
        };
        for some in self.found.activities.chunks(REALIGNED_AT_ONCE) {
            let ops = some.iter().flat_map(held).collect();
            let draft = Draft { version: 0, reads: Vec::new(), ops };
            if !matches!(super::written(commit_draft(space, &[], draft).await), Ok(true)) {
                return;
            }
        }
    }
}

/// Removes all that the rebuild of an agent has held back.
pub(super) async fn clear(space: &Space, agent: &str) -> Result<(), ErrorBody> {
    loop {
        let owners = Held::ALL.map(|it| it.owner(agent));
        let look = space.read_state(move |state| {
            let slots = owners.iter().flat_map(|owner| state.agenda().queues(owner).flatten());
            let taken = slots.filter_map(|(_, number)| note(&agenda::taken(*number)));
            taken.take(MAX_TAKEN).collect::<Vec<_>>()
        });
        let ops = look.await.ok_or_else(stopping)?;
        if ops.is_empty() {
            return Ok(());
        }
        super::written(
            commit_draft(space, &[], Draft { version: 0, reads: Vec::new(), ops }).await,
        )?;
    }
}

fn text(term: &Term) -> String {
    let term = term.encode().unwrap_or_default();
    compared::work(&term).unwrap_or_else(|| text_of(&term))
}
