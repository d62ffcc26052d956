//! Descriptions of commands for people and programs. A command does not contain the fact that it retracts, so the state
//! before it is needed.

use super::calls::calls_in;
use super::filter::written;
use super::opener::Opener;
use super::words;
use bytes::Bytes;
use std::sync::Arc;
use synod_api::{LogEffect, LogEntry, rfc3339};
use synod_core::agenda::WORKFLOW_FACTS;
use synod_core::apply::{Applied, Effect, Outcome, State};
use synod_core::causes;
use synod_core::command::{Command, LetterNote, Mode, Origin, split_name};
use synod_core::kb::Indicator;
use synod_core::runs::RunNote;
use synod_core::subject::Subjects;
use synod_term::shape;

/// Applies commands and describes them.
#[derive(Debug)]
pub struct Describer {
    state: State,
    opener: Opener,
    /// How many effects of each command are described. There can be very many.
    most_effects: usize,
}

impl Describer {
    /// Starts from a state.
    pub(super) fn new(state: State, opener: Opener) -> Self {
        Self { state, opener, most_effects: usize::MAX }
    }

    /// Describes only so many effects of each command.
    pub(super) fn with_effects(self, most_effects: usize) -> Self {
        Self { most_effects, ..self }
    }

    /// Opens terms with these keys from now on.
    pub(super) fn open_with(&mut self, subjects: Arc<Subjects>) {
        self.opener = Opener::of(subjects);
    }

    /// The state after the commands so far.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// Applies the next command without describing it.
    pub fn skip(&mut self, stamp: u64, command: &Bytes) {
        self.state.apply(stamp, command);
    }

    /// Applies the next command, and describes it.
    pub fn describe(&mut self, stamp: u64, bytes: &Bytes) -> LogEntry {
        let command = Command::decode(bytes);
        let session = match &command {
            Ok(Command::Transact(transaction)) => {
                let session = transaction.origin.session().and_then(|id| self.state.session(id));
                session.map(|session| session.label.clone())
            }
            _ => None,
        };
        let applied = self.state.apply(stamp, bytes);
        self.opener.is_spelled = synod_core::spellings::are_wanted(self.state.kb());
        let mut entry = common_entry(&applied, session.as_deref(), &self.opener, self.most_effects);
        match command {
            Ok(command) => describe_command(&mut entry, command, session, &self.opener),
            Err(_) => "malformed".clone_into(&mut entry.kind),
        }
        entry
    }
}

/// The parts of an entry that are common to all commands. `session` is the label of its session.
fn common_entry(
    applied: &Applied,
    session: Option<&str>,
    opener: &Opener,
    most_effects: usize,
) -> LogEntry {
    let mut entry = LogEntry {
        index: applied.index,
        time: rfc3339::format(applied.time),
        micros: applied.time,
        ..LogEntry::default()
    };
    match &applied.outcome {
        Outcome::Refused(_, why) => entry.refused = Some(why.to_string()),
        // A repeated command has the index of the first one.
        Outcome::Committed(index) if *index < applied.index => entry.first = Some(*index),
        Outcome::Committed(_) => {}
    }
    let effects = applied.change.iter().flat_map(|change| &change.effects);
    for (n, effect) in effects {
        let (what, functor, term) = match effect {
            Effect::Noted { note } if RunNote::is_one(note) || causes::is_one(note) => continue,
            Effect::Noted { note } => {
                let has_room = entry.notes.len() < most_effects;
                entry.notes.extend(has_room.then(|| opener.shown(note)));
                continue;
            }
            _ if entry.effects.len() >= most_effects => continue,
            Effect::Asserted { predicate, fact, .. } => ("assert", Some(predicate.clone()), fact),
            Effect::Retracted { predicate, fact, .. } => ("retract", Some(predicate.clone()), fact),
            Effect::Emitted { event } => {
                let functor = shape::predicate(event).and_then(|(name, arity)| {
                    Some(Indicator::new(name, u32::try_from(arity).ok()?))
                });
                ("emit", functor, event)
            }
        };
        let (told, carries) = match (what, &functor) {
            ("emit", _) => session.and_then(|it| words::datagram(it, term)).unzip(),
            ("assert", Some(of)) if of.name.starts_with(WORKFLOW_FACTS) => {
                (opener.open(term).and_then(|it| words::workflow(&it)), None)
            }
            _ => (None, None),
        };
        let functor = functor.map(|functor| written(&functor));
        entry.effects.push(LogEffect {
            n: *n,
            what: what.to_owned(),
            functor,
            term: opener.shown(term),
            told,
            carries: carries.flatten(),
        });
    }
    entry
}

fn describe_letter(trigger: &Bytes, reason: String, opener: &Opener) -> String {
    let (trigger, reason) = (opener.shown(trigger), opener.reason(reason));
    format!("{trigger} could not be handled: {}", reason.replace('\n', "; "))
}

/// Adds what a command itself tells. `session` is the label of its session.
pub(super) fn describe_command(
    entry: &mut LogEntry,
    command: Command,
    session: Option<String>,
    opener: &Opener,
) {
    match command {
        Command::OpenSession { label, .. } => {
            "session".clone_into(&mut entry.kind);
            // A session that was opened before has its old number, which is not the index of an equal command.
            entry.first = None;
            entry.by = label;
        }
        Command::Transact(transaction) => {
            "transaction".clone_into(&mut entry.kind);
            let id = transaction.origin.session().unwrap_or_default();
            match transaction.origin {
                Origin::Session { .. } | Origin::Sessions(_) => {
                    entry.by = session.unwrap_or_else(|| format!("session {id}"));
                    if entry.refused.is_none() && entry.first.is_none() {
                        entry.calls = calls_in(&transaction.ops, opener);
                    }
                }
                Origin::Agent { name, from, to, record, letter, .. } => {
                    if to > from {
                        entry.handled = Some(format!("{from}-{to}"));
                    }
                    let handled = letter.map(|at| format!("handles the letter at {at}"));
                    let added = LetterNote::all_in(&transaction.ops, entry.index)
                        .map(|(_, it)| describe_letter(&it.event, it.reason, opener));
                    let told: Vec<String> = handled.into_iter().chain(added).collect();
                    if letter.is_none() && !told.is_empty() && entry.effects.is_empty() {
                        "letter".clone_into(&mut entry.kind);
                    }
                    entry.what = (!told.is_empty()).then(|| told.join("; "));
                    entry.triggers =
                        record.triggers.iter().map(|term| opener.shown(term)).collect();
                    entry.sent = record.sent.iter().map(|term| opener.shown(term)).collect();
                    of_agent(entry, name);
                }
            }
        }
        Command::Claim(claim) => {
            "claim".clone_into(&mut entry.kind);
            let mode = if claim.mode == Mode::Each { "each" } else { "one" };
            let node = &claim.node;
            // A claim returns the epoch, which is not the index of an equal command.
            entry.first = None;
            entry.what = Some(match claim.layout.count {
                0 => format!("held by {node}, mode {mode}"),
                count => format!("held by {node}, {count} partitions"),
            });
            of_agent(entry, claim.agent);
        }
        Command::Letter(letter) => {
            "letter".clone_into(&mut entry.kind);
            entry.what = Some(describe_letter(&letter.event, letter.reason, opener));
            of_agent(entry, letter.agent);
        }
        Command::Release { agent, epoch } => {
            "release".clone_into(&mut entry.kind);
            entry.what = Some(format!("ends epoch {epoch}"));
            of_agent(entry, agent);
        }
        Command::DropLetters { agent, positions } => {
            "drop_letters".clone_into(&mut entry.kind);
            let positions: Vec<_> = positions.iter().map(ToString::to_string).collect();
            entry.what = Some(positions.join(" "));
            of_agent(entry, agent);
        }
        Command::PublishModule { name, text, after: _ } => {
            "module".clone_into(&mut entry.kind);
            entry.what = Some(format!("{} bytes", text.len()));
            entry.by = name;
        }
        Command::Admit(admit) => {
            "admit".clone_into(&mut entry.kind);
            entry.by = admit.node;
        }
        Command::IssueTicket(ticket) => {
            "ticket".clone_into(&mut entry.kind);
            let until = rfc3339::format(ticket.until);
            let how = if ticket.is_restricted { ", restricted" } else { "" };
            entry.what = Some(format!("admits {} until {until}{how}", ticket.uses));
        }
        Command::RevokeTickets { hashes, after: _ } => {
            "revoke_tickets".clone_into(&mut entry.kind);
            let which = if hashes.is_empty() { "all".to_owned() } else { hashes.len().to_string() };
            entry.what = Some(which);
        }
        Command::Configure(configure) => {
            "members".clone_into(&mut entry.kind);
            entry.by = configure.by.clone().unwrap_or_default();
            let sets = [
                ("voters", &configure.voters),
                ("learners", &configure.learners),
                ("removed", &configure.removed),
            ];
            let named = sets.iter().filter(|(_, ids)| !ids.is_empty()).map(|(what, ids)| {
                let ids: Vec<_> = ids.iter().map(u64::to_string).collect();
                format!("{what} {}", ids.join(" "))
            });
            entry.what = Some(named.collect::<Vec<_>>().join(", "));
        }
        Command::Checkpoint(checkpoint) => {
            "checkpoint".clone_into(&mut entry.kind);
            let signers =
                checkpoint.signatures.iter().map(|signature| signature.member.to_string());
            let signers: Vec<_> = signers.collect();
            let (index, signers) = (checkpoint.mark.index, signers.join(" "));
            entry.what = Some(format!("index {index}, signed by {signers}"));
        }
        Command::Reserve(reservation) => {
            "reserve".clone_into(&mut entry.kind);
            let what = reservation.wanted.lock.map_or("a transaction", |_| "once_outside/2");
            entry.what = Some(format!("{:016x}, a turn for {what}", reservation.id));
            entry.by = reservation.node;
        }
        Command::Unreserve { id, .. } => {
            "unreserve".clone_into(&mut entry.kind);
            entry.what = Some(format!("{id:016x}"));
        }
        Command::Rewind(rewind) => {
            "rewind".clone_into(&mut entry.kind);
            entry.what = Some(format!("handles the events from {} on again", rewind.to));
            of_agent(entry, rewind.agent);
        }
        Command::Exchange(exchange) => {
            "exchange".clone_into(&mut entry.kind);
            let predicates = exchange.predicates.iter().map(|(predicate, _)| written(predicate));
            let predicates: Vec<_> = predicates.collect();
            let (with, predicates) = (&exchange.with.0, predicates.join(" "));
            entry.what = Some(match exchange.is_migration() {
                true if exchange.is_import() => format!("replaces {predicates}"),
                true if predicates.is_empty() => "migrates no facts".to_owned(),
                true => format!("migrates {predicates}"),
                false => format!("takes the place of {with}, with {predicates}"),
            });
            of_agent(entry, exchange.agent.0);
        }
        Command::Raise { level, .. } => {
            "level".clone_into(&mut entry.kind);
            entry.what = Some(level.to_string());
        }
        Command::CorrectTime => "correct_time".clone_into(&mut entry.kind),
        Command::Recover(recover) => {
            "recover".clone_into(&mut entry.kind);
            let generation = recover.generation;
            let dropped: Vec<_> = recover.dropped.values().map(String::as_str).collect();
            let without = if dropped.is_empty() { "nobody".to_owned() } else { dropped.join(", ") };
            entry.what =
                Some(format!("generation {generation}, without {without}: {}", recover.words));
            entry.by = recover.node;
        }
    }
}

fn of_agent(entry: &mut LogEntry, agent: String) {
    let (whole, partition) = split_name(&agent);
    if partition > 0 {
        entry.what = entry.what.take().map(|what| format!("partition {partition}: {what}"));
    }
    (entry.by, entry.agent) = (whole.to_owned(), Some(whole.to_owned()));
}
