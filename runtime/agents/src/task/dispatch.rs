//! Selects the triggers that an agent's engine handles next, and decides what becomes of them if the engine dies.

use super::Task;
use crate::agent::triggers::has_event_from;
use crate::agent::triggers::{Filter, Item, Scan};
use crate::letters::letter_content;
use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Command, Letter, MAX_REASON_BYTES, Record, Transaction};
use synod_core::kb::Position;
use synod_core::subject::KeyId;
use synod_prolog::frame::{Run, Trigger};
use synod_space::{Ended, NotProposed, Unavailable};
use synod_store::past::PastError;
use tokio::time::Instant;

/// Triggers of one batch, at most.
const MAX_BATCH: usize = 256;
/// While other triggers wait, one batch in so many may be a letter.
const BATCHES_PER_RETRY: u64 = 4;
/// Deaths of engines on one trigger, after which it becomes a letter.
const MAX_DEATHS: u32 = 3;
/// How many commands the cursor of an idle agent may be behind.
pub(crate) const MAX_CURSOR_LAG: u64 = 8192;
/// For how long it may be behind, if there may be events after it, for which retention would wait.
const MAX_CURSOR_AGE: Duration = Duration::from_secs(60);

impl Task {
    /// Returns the engine's next batch, or `None` if nothing waits.
    pub(super) async fn next_batch(&mut self, is_new: &mut bool) -> Option<Vec<Item>> {
        if self.scan.is_outdated(&self.space) {
            self.read_again();
        }
        if let Some(count) = self.handle.mailbox.dropped_to_tell() {
            let text = "timers, messages or datagrams have been dropped, since too many waited";
            self.log("warning", &format!("{count} {text}"));
        }
        if std::mem::take(is_new) && !self.skips_engine {
            return Some(vec![Item::unpositioned(Trigger::Engine)]);
        }
        if !self.is_started {
            return Some(vec![Item::unpositioned(Trigger::Start)]);
        }
        if self.status().begins_with_letters() {
            if let Some(letter) = self.next_retry().await {
                return Some(vec![letter]);
            }
            self.note_files().await;
            self.status().set_begins_with_letters(false);
        }
        if let Some(suspect) = self.suspects.pop_front() {
            return Some(vec![suspect]);
        }
        // Other triggers are handled between letters, which have waited already.
        if self.batches % BATCHES_PER_RETRY == 1
            && let Some(letter) = self.next_retry().await
        {
            return Some(vec![letter]);
        }
        // Triggers with and without a position take turns, so that neither kind starves.
        let unpositioned = |triggers: Vec<Trigger>| -> Vec<Item> {
            triggers.into_iter().map(Item::unpositioned).collect()
        };
        if self.batches.is_multiple_of(2) && !self.handle.mailbox.is_empty() {
            return Some(unpositioned(self.handle.mailbox.take(MAX_BATCH)));
        }
        match self.take_from_log().await {
            Ok(items) => {
                let warnings = self.scan.take_warnings();
                warnings.iter().for_each(|warning| self.log("warning", warning));
                let first = items.first().and_then(|item| item.position);
                let next = first.map_or(self.scan.next(), |(at, _)| at);
                let handled = next.index.saturating_sub(1);
                self.status().set_handled_index(handled);
                self.queue_timers(handled);
                if !items.is_empty() {
                    return Some(items);
                }
            }
            Err(PastError::Gone { first }) => {
                let from = self.cursor.index;
                self.scan = Scan::new(&self.agent, Position { index: first, n: 0 });
                let gap = Trigger::Gap { from, to: first.saturating_sub(1) };
                let after = Position { index: first, n: 0 };
                return Some(vec![Item::positioned(gap, self.cursor, after)]);
            }
            Err(e) => self.log("error", &format!("events cannot be read: {e}")),
        }
        let triggers = self.handle.mailbox.take(MAX_BATCH);
        if triggers.is_empty() {
            if let Some(letter) = self.next_retry().await {
                return Some(vec![letter]);
            }
            self.move_cursor().await;
            return None;
        }
        Some(unpositioned(triggers))
    }

    /// Moves the due timers to the mailbox, unless they wait for more than the index that is handled.
    fn queue_timers(&mut self, handled: u64) {
        if let Some(until) = self.due.take(handled) {
            for term in self.timers.due(until, Instant::now()) {
                self.handle.mailbox.put_timer(&term);
            }
        }
    }

    /// The same while the engine works, if nothing of the log waits. So they keep their place among messages.
    pub(super) fn queue_timers_early(&mut self) {
        let may_wait = !self.watches.is_empty()
            || has_event_from(&self.space, self.cursor)
            || self.space.subjects().has_unread_from(self.cursor.index);
        self.queue_timers(if may_wait { 0 } else { u64::MAX });
    }

    /// Whether the program may handle anything of the log. If not, its timers need no quorum.
    pub(super) fn follows_log(&self) -> bool {
        let has_events = self.claimed.events.as_ref().is_none_or(|events| !events.is_empty());
        has_events || self.claimed.datagrams || !self.watches.is_empty()
    }

    /// Returns the next triggers of the log. There are none while the agent would pass over what is sealed: without the keys,
    /// that looks as if it was forgotten.
    async fn take_from_log(&mut self) -> Result<Vec<Item>, PastError> {
        let (subjects, from) = (Arc::clone(self.space.subjects()), self.scan.next());
        let lacked = subjects.lacks_keys();
        let facts = self.claimed.declared.iter().map(|of| &of.predicate);
        if subjects.check_readable(facts).is_err() || subjects.has_unread_from(from.index) {
            return Ok(Vec::new());
        }
        let filter = Filter { watches: &self.watches, datagrams: self.claimed.datagrams };
        let items = self.scan.take(&self.space, filter, MAX_BATCH).await?;
        if subjects.has_unread_from(from.index) || lacked && !subjects.lacks_keys() {
            self.log(
                "warning",
                "it waits at sealed events, until this node has the keys of the space's subjects",
            );
            self.scan.return_to(from);
            return Ok(Vec::new());
        }
        Ok(items)
    }

    /// Has all that waits read from the log again: an event about a forgotten subject would bring it back.
    fn read_again(&mut self) {
        let (unpositioned, positioned): (VecDeque<Item>, VecDeque<Item>) =
            self.suspects.drain(..).partition(|item| item.position.is_none());
        self.suspects = unpositioned;
        self.scan.put_back(positioned.into_iter());
        self.scan.rewind(&self.space);
    }

    /// Drops items that were taken and are not handled yet. The engine leaves the rest of a batch that has one of them.
    pub(super) fn drop_taken(&mut self, is_it: impl Fn(&Item) -> bool) {
        self.suspects.retain(|item| !is_it(item));
        if let Some(batch) = &mut self.batch {
            let rest = batch.items.split_off(batch.done.min(batch.items.len()));
            batch.items.extend(rest.into_iter().filter(|item| !is_it(item)));
        }
    }

    /// Selects anew what was read ahead, since the last handler has changed the watches.
    pub(super) fn select_again(&mut self) {
        let first = self.batch.as_ref().and_then(|batch| batch.items.first());
        let suspect = self.suspects.iter().find_map(|item| item.position);
        // A trigger without a position comes after all that was passed over.
        let from = match first.is_some_and(|item| item.position.is_some()) {
            true => self.cursor,
            false => suspect.map_or(self.scan.next(), |(at, _)| at),
        };
        self.drop_taken(Item::is_selected);
        let filter = Filter { watches: &self.watches, datagrams: self.claimed.datagrams };
        self.scan.select_again(from, filter);
    }

    /// Whether the engine's batch may be about a subject that was forgotten after it was read.
    pub(super) fn has_forgotten_subject(&self) -> bool {
        let is_destroyed = |id: &KeyId| self.space.subjects().keys_of([*id]).is_missing();
        let batch = self.batch.as_ref().filter(|_| self.scan.is_outdated(&self.space));
        batch.is_some_and(|batch| {
            batch.about.as_ref().is_none_or(|ids| ids.iter().any(is_destroyed))
        })
    }

    /// Moves an idle agent's cursor if it is far behind or has been for long, so that little is read again at the next
    /// start, and retention need not wait.
    pub(super) async fn move_cursor(&mut self) {
        let (to, now) = (self.scan.next(), Instant::now());
        let is_old = self.cursor_due.take_if(|due| *due <= now).is_some();
        if !self.is_started || to <= self.cursor {
            return;
        }
        // Without a quorum the commit would keep the agent from its messages.
        let has_leader = || self.space.leader().leader.is_some();
        // A new member's log begins at a snapshot. To its standby, an older cursor would look like a gap.
        let has_new_members = self.space.is_log_cut()
            && (self.cursor.index..to.index).contains(&self.space.membership().changed_at());
        let is_due = match is_old {
            _ if has_new_members && has_leader() => true,
            true => has_leader() && has_event_from(&self.space, self.cursor),
            false => {
                self.cursor_due.get_or_insert(now + MAX_CURSOR_AGE);
                to.index - self.cursor.index >= MAX_CURSOR_LAG
            }
        };
        if !is_due {
            return;
        }
        let origin = self.origin(to, Record::default(), None);
        let empty = Transaction::new(origin, 0, Vec::new(), Vec::new());
        let ended = self.commit(&Command::Transact(empty)).await;
        if let Some(Ended::Applied(Outcome::Committed(_))) = ended {
            self.cursor = to;
        }
    }

    /// Handles the death of an engine in the middle of a batch, of which nothing was committed. Any item may be the
    /// cause, so they are sent one at a time from now on. The error is why the agent is to pause.
    pub(super) async fn after_death(&mut self, why: &str) -> Result<(), String> {
        let Some(batch) = self.batch.take() else { return Ok(()) };
        if self.fail_retry(&format!("the engine {why} once more")) {
            return Ok(());
        }
        let was_alone = batch.items.len() == 1;
        let mut left: VecDeque<Item> = batch.items.into_iter().skip(batch.done).collect();
        // If there were several, the cause is not known yet.
        if was_alone && let Some(mut item) = left.pop_front() {
            item.deaths += 1;
            self.after_death_on(item, why).await?;
        }
        left.append(&mut self.suspects);
        self.suspects = left;
        Ok(())
    }

    async fn after_death_on(&mut self, mut item: Item, why: &str) -> Result<(), String> {
        // Every engine is sent these again.
        let own_deaths = match item.trigger {
            Trigger::Engine => Some(&mut self.engine_deaths),
            Trigger::Start => Some(&mut self.start_deaths),
            _ => None,
        };
        let is_own = own_deaths.is_some();
        if let Some(deaths) = own_deaths {
            *deaths += 1;
            item.deaths = *deaths;
        }
        if item.position.is_none() && !is_own {
            let text = "what the engine died on has no position and is not handed out again";
            self.log("error", text);
            return Ok(());
        }
        let mut result = Ok(false);
        if item.deaths >= MAX_DEATHS {
            let why = format!("three engines died on it; the last one {why}");
            result = self.write_letter(&item, &why).await;
        }
        if !is_own && result != Ok(true) {
            self.suspects.push_front(item);
        }
        result.map(drop)
    }

    /// Gives up a trigger: it becomes a letter. Returns false if it has to stay, since the next commit would move the
    /// cursor over it. The error is why the agent is to pause instead.
    async fn write_letter(&mut self, item: &Item, why: &str) -> Result<bool, String> {
        self.skips_engine |= matches!(item.trigger, Trigger::Engine);
        let Some(event) = letter_content(&item.trigger) else {
            self.log("error", "on(engine) killed three engines and is passed over");
            return Ok(true);
        };
        let to = item.position.map_or(self.cursor, |(_, to)| to);
        let displaced = self.displaced_letters(&event, to).await?;
        self.is_started |= matches!(item.trigger, Trigger::Start);
        let letter = self.letter(event, why, to);
        match self.commit(&letter).await {
            Some(Ended::Applied(Outcome::Committed(_))) => {
                self.cursor = to;
                // The delay before the next engine does not grow over a series of such events.
                self.has_progressed = true;
                self.status().add_handled(0, 1);
                self.log_letter(why, &displaced);
                Ok(true)
            }
            // The next commit is refused, too, and ends the epoch.
            Some(
                Ended::Applied(Outcome::Refused(
                    _,
                    Refusal::StaleEpoch | Refusal::StaleCursor | Refusal::OutOfWindow,
                ))
                | Ended::NotProposed(NotProposed::Unavailable(Unavailable::Removed(_))),
            ) => Ok(true),
            _ => {
                self.log("error", &format!("an event waits, for its letter is not written: {why}"));
                Ok(false)
            }
        }
    }

    /// Returns the epoch's next command, which makes an event a letter and moves the cursor to `to`.
    pub(super) fn letter(&mut self, event: Bytes, why: &str, to: Position) -> Command {
        self.seq += 1;
        let reason = why[..why.floor_char_boundary(MAX_REASON_BYTES)].to_owned();
        let (agent, epoch, seq, from) = (self.agent.clone(), self.epoch, self.seq, self.cursor);
        Command::Letter(Letter { agent, epoch, seq, from, to, event, reason })
    }

    /// Logs that an event has become a letter, and which letters were dropped for it.
    pub(super) fn log_letter(&self, why: &str, displaced: &[Position]) {
        self.log("error", &format!("an event is put aside as a letter: {why}"));
        if !displaced.is_empty() {
            self.status().doubts().dropped_letters += displaced.len() as u64;
            let positions: Vec<String> = displaced.iter().map(Position::to_string).collect();
            let text = "the letters are at their limit, and the oldest are dropped";
            self.log("warning", &format!("{text}: {}", positions.join(", ")));
        }
        let name = &self.definition.name;
        tracing::info!("agent {name}: an event is put aside: synod agent letters {name}");
    }

    /// Returns the event of a run that becomes a letter, as the letter keeps it, and the reason. `None` if there is none.
    pub(super) fn set_aside(&self, run: &Run) -> Option<(Bytes, String)> {
        let (Run::Batch { batch, failed, .. }, Some(current)) = (run, &self.batch) else {
            return None;
        };
        let failure = failed.iter().find(|failure| failure.is_letter)?;
        let item = current.items.get(failure.item as usize)?;
        let event = letter_content(&item.trigger).filter(|_| *batch == current.number)?;
        let why = match self.claimed.letters {
            true => "its handler did not succeed",
            false => "it cannot be handled, even by itself",
        };
        Some((event, format!("{why}: {}", failure.text)))
    }

    /// Puts the items that the engine has not handled back to where they came from.
    pub(super) fn put_back(&mut self) {
        self.requeue_retry();
        if let Some(batch) = self.batch.take() {
            let (unpositioned, positioned): (Vec<Item>, Vec<Item>) =
                batch.items.into_iter().skip(batch.done).partition(|i| i.position.is_none());
            let is_still_due = |trigger: &Trigger| {
                !matches!(trigger, Trigger::Start | Trigger::Engine | Trigger::Recorded { .. })
            };
            let triggers = unpositioned.into_iter().map(|item| item.trigger);
            self.handle.mailbox.put_back(triggers.filter(is_still_due));
            self.put_back_positioned(positioned);
        }
    }

    /// Puts items with a position back to the front of those that are still to be sent.
    pub(super) fn put_back_positioned(&mut self, positioned: Vec<Item>) {
        if self.suspects.is_empty() {
            self.scan.put_back(positioned.into_iter());
        } else {
            // The items are suspects, which are sent one at a time.
            positioned.into_iter().rev().for_each(|item| self.suspects.push_front(item));
        }
    }
}
