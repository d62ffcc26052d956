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

mod agenda;
mod agents;
mod answers;
mod chain;
mod conflicts;
mod corrections;
mod guards;
mod history;
mod image;
mod items;
mod key_versions;
mod levels;
mod membership;
mod outcome;
mod packing;
mod read;
mod records;
mod replacement;
mod reservations;
mod restore;
mod sessions;
mod snapshot;
#[cfg(test)]
mod tests;

use crate::agenda::Agenda;
pub use crate::change::{Change, Effect};
pub use crate::command::MAX_ADMITTED;
pub use crate::command::MAX_LETTERS;
use crate::command::{ClientNumber, Command, Op, Origin, RangeRead, Transaction, whole_name};
use crate::invariant;
use crate::kb::{FACT_OVERHEAD, Fact, Indicator, Kb, MAX_PREDICATES, Position};
use crate::subject::{Declared, FORGOTTEN};
pub use agents::{Agent, DeadLetter, MAX_AGENTS, MAX_LETTER_BYTES, Partitioning};
pub use answers::MAX_TOTAL_ANSWER_BYTES;
use bytes::Bytes;
pub use chain::{Chain, link, time_after};
pub use corrections::Corrections;
use key_versions::KeyVersions;
pub use key_versions::MAX_KEY_VERSIONS;
pub use membership::{MAX_TICKETS, Member, MemberRole, Membership, Recovery, Ticket};
use outcome::bound;
pub use outcome::{Outcome, Refusal};
pub use packing::TableStore;
pub use read::{Facts, Goal, MAX_SCANNED_FACTS, ReadError, Selection};
pub use reservations::{MAX_RESERVATIONS, Queued};
pub use restore::{Restore, RestoreError, Tables};
use sessions::Admission;
pub use sessions::{MAX_IDLE_COMMANDS, MAX_IN_FLIGHT, MAX_SESSIONS, Session};
pub use snapshot::SnapshotJob;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_term::shape;

/// The maximum number of modules in a space.
pub const MAX_MODULES: usize = 1024;
/// The maximum total size of the texts of all modules, in bytes.
pub const MAX_TOTAL_MODULE_BYTES: usize = 64 << 20;
/// The maximum number of keys that a [`Refusal::Conflict`] lists.
pub const MAX_CONFLICT_KEYS: usize = 64;

/// A published module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Module {
    /// Its Prolog text.
    pub text: String,
    /// The index at which it was published.
    pub index: u64,
    /// The index at which it was published before, or 0, as its command stated.
    pub(super) after: u64,
}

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
    index: u64,
    time: u64,
    chain: [u8; 32],
    kb: Kb,
    agenda: Agenda,
    /// The declarations for which the keys of the agenda are known to be sealed. It only saves a search.
    sealed_agenda: Declared,
    /// Computed from the facts of invariants when it is needed.
    guards: Option<guards::Guards>,
    key_versions: KeyVersions,
    sessions: sessions::Sessions,
    reservations: Vec<Queued>,
    agents: BTreeMap<String, Agent>,
    modules: BTreeMap<String, Module>,
    membership: Membership,
    /// For the key of each declared argument, the index from which on its versions are kept.
    declared_since: BTreeMap<u64, u64>,
    /// The snapshot in progress.
    snapshot: Option<SnapshotJob>,
    /// The predicate of the last asserted fact, which is often that of the next one.
    last_predicate: Option<Indicator>,
    /// Whether applied commands do not report their changes.
    skips_changes: bool,
    /// Where it packs its facts by itself, and the memory of those that it has asserted since.
    table_store: Option<Arc<dyn TableStore>>,
    asserted_bytes: usize,
}

impl Default for State {
    fn default() -> Self {
        Self {
            index: 0,
            time: 0,
            chain: [0; 32],
            // Calls read from replicas. This state is mostly written.
            kb: Kb::unindexed(),
            agenda: Agenda::default(),
            sealed_agenda: Declared::default(),
            guards: None,
            key_versions: KeyVersions::default(),
            sessions: sessions::Sessions::default(),
            reservations: Vec::new(),
            agents: BTreeMap::new(),
            modules: BTreeMap::new(),
            membership: Membership::default(),
            declared_since: BTreeMap::new(),
            snapshot: None,
            last_predicate: None,
            skips_changes: false,
            table_store: None,
            asserted_bytes: 0,
        }
    }
}

impl State {
    /// Creates the state before the first command. The chain starts with the space's id.
    pub fn new(space: [u8; 32]) -> Self {
        Self { chain: space, ..Self::default() }
    }

    /// The index of the last command applied.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// The time of the last command applied, in microseconds since 1970 (UTC).
    pub fn time(&self) -> u64 {
        self.time
    }

    /// The hash of the chain at [`State::index`].
    pub fn chain(&self) -> [u8; 32] {
        self.chain
    }

    /// The facts.
    pub fn kb(&self) -> &Kb {
        &self.kb
    }

    /// Returns only the facts, for a replica that was restored as a state.
    pub fn into_kb(self) -> Kb {
        self.kb
    }

    /// The agents, by name.
    pub fn agents(&self) -> &BTreeMap<String, Agent> {
        &self.agents
    }

    /// The published modules, by name.
    pub fn modules(&self) -> &BTreeMap<String, Module> {
        &self.modules
    }

    /// Returns a session, if it is open.
    pub fn session(&self, id: u64) -> Option<&Session> {
        self.sessions.get(id, self.index)
    }

    /// Returns the outcome of a session's transaction, if it was applied and its outcome is still kept.
    pub fn outcome(&self, session: u64, seq: u64) -> Option<&Outcome> {
        self.session(session)?.outcomes.get(&seq)
    }

    /// Returns the answer of a session's transaction, if it was committed and its answer is still kept.
    pub fn answer(&self, session: u64, seq: u64) -> Option<&Bytes> {
        let Outcome::Committed(index) = self.outcome(session, seq)? else { return None };
        self.sessions.answers.get((*index, session, seq))
    }

    /// Applies the next command. `time` is that of the leader.
    pub fn apply(&mut self, time: u64, bytes: &Bytes) -> Applied {
        self.index += 1;
        self.time = time_after(self.time, time, bytes);
        self.chain = link(&self.chain, self.index, self.time, bytes);
        self.finish(Command::decode(bytes).ok())
    }

    /// Sets whether applying commands omits their changes, and the digest of the facts, which is then only computed on
    /// request. This makes it faster to read through a log.
    pub fn skip_changes(&mut self, skips_changes: bool) {
        self.skips_changes = skips_changes;
        self.kb.defer_digest(skips_changes);
    }

    /// Like [`State::apply`], for a caller that has decoded the command and extended the chain to `place`. `None` if
    /// the command could not be decoded.
    pub fn apply_decoded(&mut self, place: &Chain, command: Option<Command>) -> Applied {
        (self.index, self.time, self.chain) = (place.index, place.time, place.hash);
        self.finish(command)
    }

    fn finish(&mut self, command: Option<Command>) -> Applied {
        let may_break = matches!(command, Some(Command::Exchange(_)));
        let (outcome, change) = match command {
            Some(command) if command.level() <= self.level() => self.execute(command),
            _ => (self.refused(Refusal::Malformed), None),
        };
        let is_break = may_break && outcome == Outcome::Committed(self.index);
        self.pack_if_due();
        Applied { index: self.index, time: self.time, outcome, change, is_break }
    }

    fn execute(&mut self, command: Command) -> (Outcome, Option<Change>) {
        match command {
            Command::OpenSession { label, nonce } => {
                (Outcome::Committed(self.sessions.open(self.index, label, nonce)), None)
            }
            Command::Transact(transaction) => self.transact(transaction),
            Command::Reserve(reservation) => (self.reserve(reservation), None),
            Command::Unreserve { id, seen } => (self.unreserve(id, seen), None),
            Command::Claim(claim) => (self.claim(claim), None),
            Command::Letter(letter) => (self.letter(letter), None),
            Command::Release { agent, epoch } => (self.release(&agent, epoch), None),
            Command::DropLetters { agent, positions } => {
                if let Some(agent) = self.agents.get_mut(&agent) {
                    positions.iter().for_each(|position| drop(agent.letters.remove(position)));
                }
                self.remove_passed_results(&agent);
                (Outcome::Committed(self.index), None)
            }
            Command::PublishModule { name, text, after } => (self.publish(name, text, after), None),
            Command::Admit(admit) => (self.admit(admit), None),
            Command::IssueTicket(issue) => (self.issue_ticket(&issue), None),
            Command::RevokeTickets { hashes, after } => (self.revoke_tickets(&hashes, after), None),
            Command::Configure(configure) => (self.configure(&configure), None),
            Command::Recover(recover) => (self.recover(&recover), None),
            Command::Checkpoint(checkpoint) => (self.record_checkpoint(checkpoint), None),
            Command::Rewind(rewind) => (self.rewind(&rewind), None),
            Command::Exchange(exchange) => (self.exchange(&exchange), None),
            Command::Raise { level, last_id } => (self.raise(level, last_id), None),
            Command::CorrectTime => (self.correct_time(), None),
        }
    }

    fn transact(&mut self, transaction: Transaction) -> (Outcome, Option<Change>) {
        match &transaction.origin {
            &Origin::Session { id, seq, acked } => {
                self.transact_once(&[ClientNumber { id, seq, acked }], &transaction)
            }
            Origin::Sessions(numbers) => self.transact_once(numbers, &transaction),
            Origin::Agent { name, epoch, seq, from, to, record: _, letter } => {
                if let Some(outcome) = self.check_agent(name, *epoch, *seq, *from, *to) {
                    return (outcome, None);
                }
                let (outcome, change) = match letter {
                    Some(letter) if !self.has_letter(name, *letter) => {
                        (self.refused(Refusal::NoLetter), None)
                    }
                    _ => self.validate_and_write(&transaction),
                };
                if let Some(agent) = self.agents.get_mut(name) {
                    if let Outcome::Committed(_) = outcome {
                        agent.cursor = *to;
                        letter.iter().for_each(|letter| drop(agent.letters.remove(letter)));
                    }
                    agent.last = Some((*seq, outcome.clone()));
                }
                self.remove_passed_results(name);
                (outcome, change)
            }
        }
    }

    /// Applies a transaction, unless it was applied before under these numbers.
    fn transact_once(
        &mut self,
        numbers: &[ClientNumber],
        transaction: &Transaction,
    ) -> (Outcome, Option<Change>) {
        let mut earlier = Vec::new();
        for &ClientNumber { id, seq, acked } in numbers {
            match self.sessions.admit(id, self.index, seq, acked) {
                None => return (self.refused(Refusal::NoSession), None),
                Some(Admission::OutOfWindow) => return (self.refused(Refusal::OutOfWindow), None),
                Some(Admission::Repeated(outcome)) => earlier.push(outcome),
                Some(Admission::New) => {}
            }
        }
        if let Some(first) = earlier.first() {
            let is_copy = earlier.len() == numbers.len() && earlier.iter().all(|of| of == first);
            // What some of them have done already cannot be told from what the others are to do.
            let outcome = if is_copy { first.clone() } else { self.refused(Refusal::OutOfWindow) };
            return (outcome, None);
        }
        let (outcome, change) = self.validate_and_write(transaction);
        // A conflict is not recorded, so that a rerun of the goal may use the same number. A late copy of this command
        // would conflict again, since key versions only increase and no retracted fact returns.
        if !matches!(outcome, Outcome::Refused(_, Refusal::Conflict(_) | Refusal::TooOld)) {
            for ClientNumber { id, seq, .. } in numbers {
                self.sessions.record(*id, *seq, &outcome);
            }
        }
        for (number, answer) in numbers.iter().zip(&transaction.on_commit.answers) {
            if matches!(outcome, Outcome::Committed(_)) && !answer.is_empty() {
                self.sessions.answers.keep((self.index, number.id, number.seq), answer.clone());
            }
        }
        (outcome, change)
    }

    fn has_letter(&self, agent: &str, letter: Position) -> bool {
        self.agents.get(agent).is_some_and(|agent| agent.letters.contains_key(&letter))
    }

    /// Checks the epoch, the number and the cursor of an agent's command. Returns the outcome if it is not to be
    /// applied, which may be the recorded one of an earlier copy.
    fn check_agent(
        &mut self,
        name: &str,
        epoch: u64,
        seq: u64,
        from: Position,
        to: Position,
    ) -> Option<Outcome> {
        let (index, may_skip) = (self.index, self.is_partitioned(name));
        let Some(agent) = self.agents.get_mut(name).filter(|agent| agent.is_held_in(epoch)) else {
            return Some(self.refused(Refusal::StaleEpoch));
        };
        match &agent.last {
            Some((last, outcome)) if *last == seq => return Some(outcome.clone()),
            Some((last, _)) if *last > seq => return Some(self.refused(Refusal::OutOfWindow)),
            _ => {}
        }
        // A cursor must not skip future commands.
        if (agent.cursor == from || may_skip && agent.cursor < from)
            && from <= to
            && to.index <= index
        {
            return None;
        }
        // Recorded, since the cursor may reach `from` later, and then a late copy must not commit.
        let outcome = Outcome::Refused(index, Refusal::StaleCursor);
        agent.last = Some((seq, outcome.clone()));
        Some(outcome)
    }

    fn validate_and_write(&mut self, transaction: &Transaction) -> (Outcome, Option<Change>) {
        if let Some(refusal) = self.validate(transaction) {
            return (self.refused(refusal), None);
        }
        if let Some(id) = transaction.on_commit.ends {
            self.unreserve(id, self.index);
        }
        if let Origin::Agent { name, letter: Some(letter), .. } = &transaction.origin {
            self.handle_dead_result(name, *letter);
        }
        let mut displaced = None;
        if self.skips_changes {
            for (n, op) in (0..).zip(&transaction.ops) {
                self.write(n, op, &mut displaced);
            }
            return (Outcome::Committed(self.index), None);
        }
        let by = match &transaction.origin {
            Origin::Agent { name, .. } => Some(whole_name(name).to_owned()),
            origin => {
                let session = origin.session().and_then(|id| self.session(id));
                session.map(|session| agenda::sender_of(&session.label, &transaction.ops))
            }
        };
        let mut effects = Vec::with_capacity(transaction.ops.len());
        for (n, op) in (0..).zip(&transaction.ops) {
            effects.extend(self.write(n, op, &mut displaced).map(|effect| (n, effect)));
            effects.extend(displaced.take().map(|note| (n, Effect::Noted { note })));
        }
        let is_by_agent = matches!(transaction.origin, Origin::Agent { .. });
        let change = Change {
            index: self.index,
            time: self.time,
            by: by.unwrap_or_default(),
            is_by_agent,
            effects,
        };
        (Outcome::Committed(self.index), (!change.effects.is_empty()).then_some(change))
    }

    /// Whether there is room for those of these predicates that are new. `max_len` is an upper bound of their number.
    fn has_room_for(&self, max_len: usize, predicates: impl Iterator<Item = Indicator>) -> bool {
        if self.kb.predicates().len() + max_len <= MAX_PREDICATES {
            return true;
        }
        let new = predicates.filter(|predicate| self.kb.predicate(predicate).is_none());
        let new: BTreeSet<_> = new.collect();
        self.kb.predicates().len() + new.len() <= MAX_PREDICATES
    }

    /// Carries out an operation. If a transaction retracts a fact twice, the second time has no effect. `displaced`
    /// receives a note if it replaces the schedule of another agent.
    fn write(&mut self, n: u32, op: &Op, displaced: &mut Option<Bytes>) -> Option<Effect> {
        let index = self.index;
        match op {
            Op::Emit { event } => Some(Effect::Emitted { event: Bytes::copy_from_slice(event) }),
            Op::Note { note } if RangeRead::is_one(note) => None,
            Op::Note { note } => {
                let timed = crate::agenda::with_due_time(note, self.time);
                let note = timed.map_or_else(|| Bytes::copy_from_slice(note), Bytes::from);
                *displaced = self.follow_note(Position { index, n }, &note);
                self.follow_record(Position { index, n }, &note);
                Some(Effect::Noted { note })
            }
            Op::Assert { end, fact } => {
                // Decoding has rejected facts that are neither atoms nor compounds.
                let predicate = self.predicate_of(fact)?;
                self.guards.take_if(|_| &*predicate.name == invariant::STORED);
                if &*predicate.name == FORGOTTEN {
                    // Any of them may tell of the subject.
                    self.sessions.answers = Default::default();
                }
                // A copy, since a slice would keep the whole log record in memory.
                let fact = Bytes::copy_from_slice(fact);
                self.asserted_bytes += FACT_OVERHEAD + fact.len();
                let reported = (!self.skips_changes).then(|| fact.clone());
                let new = Fact { id: Position { index, n }, bytes: fact };
                let raise = |key| self.key_versions.raise(key, index);
                let order = self.kb.assert_with_keys(&predicate, *end, new, raise);
                reported.map(|fact| Effect::Asserted { predicate, order, fact })
            }
            Op::Retract { predicate, order } => {
                let raise = |key| self.key_versions.raise(key, index);
                let fact = self.kb.retract_with_keys(predicate, *order, Some(raise))?;
                self.guards.take_if(|_| &*predicate.name == invariant::STORED);
                if let Some(job) = &mut self.snapshot {
                    job.keep(predicate, *order, &fact);
                }
                let predicate = predicate.clone();
                Some(Effect::Retracted { predicate, order: *order, fact: fact.bytes })
            }
        }
    }

    /// Returns the predicate of a fact, without a new copy of the name if it equals the last one.
    fn predicate_of(&mut self, fact: &[u8]) -> Option<Indicator> {
        let (name, arity) = shape::predicate(fact)?;
        let arity = u32::try_from(arity).ok()?;
        if let Some(last) = &self.last_predicate
            && (&*last.name, last.arity) == (name, arity)
        {
            return Some(last.clone());
        }
        let predicate = Indicator::new(name, arity);
        self.last_predicate = Some(predicate.clone());
        Some(predicate)
    }

    fn publish(&mut self, name: String, text: String, after: u64) -> Outcome {
        let index = self.index;
        if let Some(known) = self.modules.get(&name)
            && known.after == after
            && known.text == text
        {
            return Outcome::Committed(known.index);
        }
        if self.modules.get(&name).map_or(0, |known| known.index) != after {
            return self.refused(Refusal::StaleModule);
        }
        let others = self.modules.iter().filter(|(other, _)| **other != name);
        let (len, bytes) =
            others.fold((0, 0), |(len, bytes), (_, known)| (len + 1, bytes + known.text.len()));
        if len >= MAX_MODULES {
            return self.refused(Refusal::Full(bound::MODULES));
        }
        if bytes + text.len() > MAX_TOTAL_MODULE_BYTES {
            return self.refused(Refusal::Full(bound::MODULE_BYTES));
        }
        self.modules.insert(name, Module { text, index, after });
        Outcome::Committed(index)
    }

    fn refused(&self, why: Refusal) -> Outcome {
        Outcome::Refused(self.index, why)
    }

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
        self.key_versions.hash_into(&mut hasher);
        *hasher.update(&self.kb.digest().to_bytes()).finalize().as_bytes()
    }
}
