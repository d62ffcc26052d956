//! *Apply*: the state machine that computes a space's state from its log. It is deterministic, so the same commands
//! lead to the same state on each replica. It runs no Prolog, and cannot fail.
//!
//! ```text
//! state(i) = apply(state(i−1), time, command(i))
//! chain(i) = BLAKE3(chain(i−1) ‖ i ‖ time ‖ command(i))
//! ```
//!
//! A transaction is applied if its origin is valid (a new number of a session, or the current epoch and cursor of an
//! agent), and if no key that it read was written after the version at which it was read. Otherwise it is refused. A
//! refused command has an index and is part of the chain, too.
//!
//! [`State`] is made of parts, each with its own data and rules. It hands a command to the part that it concerns. Transactions
//! (`transact.rs`) and exchanges (`history.rs`) concern several.

mod agenda;
mod agents;
mod answers;
mod chain;
mod conflicts;
mod corrections;
mod fact_store;
mod guards;
mod history;
mod image;
mod items;
mod key_versions;
mod membership;
mod modules;
mod outcome;
mod packing;
mod queries;
mod read;
mod records;
mod replacement;
mod reservations;
mod restore;
mod rules;
mod sessions;
mod snapshot;
#[cfg(test)]
mod tests;
mod tickets;
mod transact;

pub use crate::change::{Change, Effect};
pub use crate::command::MAX_ADMITTED;
pub use crate::command::MAX_LETTERS;
use crate::command::{Command, Letter};
use crate::kb::{Packing, Table};
use agenda::AgendaKeeper;
pub use agents::{Agent, DeadLetter, MAX_AGENTS, MAX_LETTER_BYTES, Partitioning};
use agents::{Agents, CursorMove};
pub use answers::MAX_TOTAL_ANSWER_BYTES;
use bytes::Bytes;
pub use chain::{Chain, link, time_after};
use conflicts::Conflicts;
pub use conflicts::MAX_CONFLICT_KEYS;
pub use corrections::Corrections;
use fact_store::FactStore;
use guards::Guards;
pub use key_versions::MAX_KEY_VERSIONS;
pub use membership::{Member, MemberRole, Membership, Recovery};
use modules::Modules;
pub use modules::{MAX_MODULES, MAX_TOTAL_MODULE_BYTES, Module};
pub use outcome::{Outcome, Refusal};
pub use packing::TableStore;
pub use read::{Facts, Goal, MAX_SCANNED_FACTS, ReadError, Selection};
use reservations::Reservations;
pub use reservations::{MAX_RESERVATIONS, Queued};
pub use restore::{Restore, RestoreError, Tables};
use sessions::Sessions;
pub use sessions::{MAX_IDLE_COMMANDS, MAX_IN_FLIGHT, MAX_SESSIONS, Session};
pub use snapshot::SnapshotJob;
use std::sync::Arc;
pub use tickets::{MAX_TICKETS, Ticket};

/// The result of applying a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// The command's index.
    pub index: u64,
    /// The time in microseconds since 1970 (UTC), from the leader's clock. Only a correction decreases it.
    pub time: u64,
    /// The outcome.
    pub outcome: Outcome,
    /// The change, if it is a transaction that wrote facts or emitted events.
    pub change: Option<Change>,
    /// Whether facts have taken each other's place. Replicas cannot follow that by changes, and begin anew.
    pub is_break: bool,
}

/// The state of a space.
#[derive(Clone, Debug)]
pub struct State {
    /// The chain up to the last command applied.
    place: Chain,
    facts: FactStore,
    conflicts: Conflicts,
    guards: Guards,
    agenda: AgendaKeeper,
    sessions: Sessions,
    reservations: Reservations,
    agents: Agents,
    modules: Modules,
    membership: Membership,
    /// Whether applied commands do not report their changes.
    skips_changes: bool,
}

impl Default for State {
    fn default() -> Self {
        Self::new([0; 32])
    }
}

impl State {
    /// Creates the state before the first command. The chain starts with the space's id.
    pub fn new(space: [u8; 32]) -> Self {
        Self {
            place: Chain::of_space(space),
            facts: FactStore::default(),
            conflicts: Conflicts::default(),
            guards: Guards::default(),
            agenda: AgendaKeeper::default(),
            sessions: Sessions::default(),
            reservations: Reservations::default(),
            agents: Agents::default(),
            modules: Modules::default(),
            membership: Membership::default(),
            skips_changes: false,
        }
    }

    /// Applies the next command. `time` is that of the leader.
    pub fn apply(&mut self, time: u64, bytes: &Bytes) -> Applied {
        self.place.follow(time, bytes);
        self.finish(Command::decode(bytes).ok())
    }

    /// As [`Self::apply`], but the exchange of an import has a change, too. No replica can follow that change, since the
    /// facts that stay have other clause orders afterwards.
    pub fn apply_with_replacements(&mut self, stamp: u64, command: &Bytes) -> Applied {
        let mut applied = self.apply(stamp, command);
        if applied.is_break && !self.skips_changes {
            applied.change = replacement::change_of(self.kb(), &applied, command);
        }
        applied
    }

    /// Sets whether applying commands omits their changes, and the digest of the facts, which is then only computed on
    /// request. This makes it faster to read through a log.
    pub fn skip_changes(&mut self, skips_changes: bool) {
        self.skips_changes = skips_changes;
        self.facts.defer_digest(skips_changes);
    }

    /// Like [`State::apply`], for a caller that has decoded the command and extended the chain to `place`. `None` if
    /// the command could not be decoded.
    pub fn apply_decoded(&mut self, place: &Chain, command: Option<Command>) -> Applied {
        self.place = *place;
        self.finish(command)
    }

    fn finish(&mut self, command: Option<Command>) -> Applied {
        let may_break = matches!(command, Some(Command::Exchange(_)));
        let (outcome, change) = match command {
            Some(command) if command.level() <= self.level() => self.execute(command),
            _ => (self.refused(Refusal::Malformed), None),
        };
        let is_break = may_break && outcome == self.committed();
        let Chain { index, time, .. } = self.place;
        self.facts.pack_if_due(index);
        Applied { index, time, outcome, change, is_break }
    }

    fn execute(&mut self, command: Command) -> (Outcome, Option<Change>) {
        let Chain { index, time, .. } = self.place;
        let outcome = match command {
            Command::OpenSession { label, nonce } => {
                Outcome::Committed(self.sessions.open(index, label, nonce))
            }
            Command::Transact(transaction) => return self.transact(&transaction),
            Command::Reserve(reservation) => self.reservations.reserve(reservation, index),
            Command::Unreserve { id, seen } => {
                self.reservations.unreserve(id, seen);
                self.committed()
            }
            Command::Claim(claim) => self.agents.claim(claim, index, |declared| {
                self.facts.declare(declared, |key| self.conflicts.declare(key, index))
            }),
            Command::Letter(letter) => self.letter(letter),
            Command::Release { agent, epoch } => self.agents.release(&agent, epoch, index),
            Command::DropLetters { agent, positions } => {
                self.agents.drop_letters(&agent, &positions);
                self.agenda.remove_passed_results(&mut self.facts, &self.agents, &agent);
                self.committed()
            }
            Command::PublishModule { name, text, after } => {
                self.modules.publish(name, text, after, index)
            }
            Command::Admit(admit) => self.membership.admit(admit, index, time),
            Command::IssueTicket(issue) => self.membership.issue_ticket(&issue, index, time),
            Command::RevokeTickets { hashes, after } => {
                self.membership.revoke_tickets(&hashes, after, index)
            }
            Command::Configure(configure) => self.membership.configure(&configure, index),
            Command::Recover(recover) => self.membership.recover(&recover, index, time),
            Command::Checkpoint(checkpoint) => self.membership.record_checkpoint(checkpoint, index),
            Command::Rewind(rewind) => self.agents.rewind(&rewind, index),
            Command::Exchange(exchange) => self.exchange(&exchange),
            Command::Raise { level, last_id } => self.membership.raise(level, last_id, index),
            Command::CorrectTime => self.membership.correct_time(index, time),
        };
        (outcome, None)
    }

    fn letter(&mut self, letter: Letter) -> Outcome {
        let Letter { agent, epoch, seq, from, to, event, reason, time } = letter;
        let (command, index) = (CursorMove { agent: &agent, epoch, seq, from, to }, self.index());
        if let Some(outcome) = self.agents.check(&command, index) {
            return outcome;
        }
        let (letter, level) = (DeadLetter { event, reason, index, time }, self.level());
        let outcome = self.agents.add_letter(&command, letter, level);
        self.agents.settle(&command, None, &outcome);
        self.agenda.remove_passed_results(&mut self.facts, &self.agents, &agent);
        outcome
    }

    fn committed(&self) -> Outcome {
        Outcome::Committed(self.index())
    }

    fn refused(&self, why: Refusal) -> Outcome {
        Outcome::Refused(self.index(), why)
    }
}

/// Digests, snapshots and tables.
impl State {
    /// Returns the digest of the whole state. It is equal on all replicas at an index, whether they applied the log or
    /// restored a snapshot.
    pub fn digest(&self) -> [u8; 32] {
        self.digest_with(&items::encode(self))
    }

    /// As [`State::digest`], with the result of [`items::encode`].
    fn digest_with(&self, items: &[Bytes]) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        for item in items {
            hasher.update(item);
        }
        self.conflicts.key_versions().hash_into(&mut hasher);
        *hasher.update(&self.kb().digest().to_bytes()).finalize().as_bytes()
    }

    /// Begins a snapshot of the current state, and returns its index. This ends a snapshot in progress.
    pub fn begin_snapshot(&mut self) -> u64 {
        self.facts.set_snapshot(Some(SnapshotJob::new(self)));
        self.index()
    }

    /// Returns the next item of the snapshot in progress, or `None` if there is none or it is complete.
    pub fn next_snapshot_item(&mut self) -> Option<Bytes> {
        self.facts.next_snapshot_item()
    }

    /// Ends the snapshot in progress.
    pub fn abandon_snapshot(&mut self) {
        self.facts.set_snapshot(None);
    }

    /// Returns the items of an image: of the whole state, or of what engines need. `None` if a table has no file.
    pub fn image(&self, is_whole: bool) -> Option<Vec<Bytes>> {
        image::encode(self, is_whole)
    }

    /// Has applying a command write tables now and then, which blocks.
    pub fn pack_into(&mut self, store: Arc<dyn TableStore>) {
        self.facts.pack_into(store);
    }

    /// Writes the tables that are due, as far as its store takes them.
    pub fn pack(&mut self) {
        self.facts.pack(self.index());
    }

    /// See [`Kb::adopt`](crate::kb::Kb::adopt).
    pub fn adopt(&mut self, packing: &Packing, table: Arc<Table>) {
        self.facts.adopt(packing, table);
    }
}
