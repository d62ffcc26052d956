//! Decides what a sender is told, from the reports of agents and from where the others stand.

use std::collections::BTreeMap;
use synod_agent_core::filter::Filter;
use synod_agent_core::partitions::Router;
use synod_api::{EventReply, EventStatus, json};
use synod_core::apply::{Change, Effect};
use synod_core::kb::Position;
use synod_core::replies::{Ending, Report};
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// An event whose sender waits.
pub(super) struct Awaited {
    pub(super) event: Position,
    /// The index up to which its reports are read.
    pub(super) read_to: u64,
    /// Whether a reply is written for SWI-Prolog.
    pub(super) is_spelled: bool,
    term: Vec<u8>,
    agent: Option<String>,
    /// The first report of each agent, in the order of the log.
    heard: Vec<(String, Report)>,
}

/// Where an agent stands, or one instance of it.
#[derive(Default)]
pub(super) struct Handler {
    pub(super) name: String,
    /// An index before which it has handled nothing, since it was not there.
    pub(super) since: u64,
    pub(super) cursor: Position,
    /// The reasons of its letters.
    pub(super) letters: BTreeMap<Position, String>,
    /// It reports only the events that this takes.
    pub(super) filter: Filter,
    /// Why it handles nothing, if so.
    pub(super) halt: Option<&'static str>,
    /// Those of its partitions that are paused on this node.
    pub(super) paused: Option<(Router, Vec<u32>)>,
}

/// What can be said at the moment.
pub(super) enum Verdict {
    Final(EventReply),
    /// An agent that runs has not reached the event.
    Open(EventReply),
    /// Only agents that do not run have not reached it.
    Stuck(EventReply),
}

/// Returns the reports in a change, each with the index of its event.
pub(super) fn reports(change: &Change) -> impl Iterator<Item = (u64, &[u8])> {
    change.effects.iter().filter_map(|(_, effect)| match effect {
        Effect::Noted { note } if change.is_by_agent => {
            Some((Report::event_in(note)?.index, &**note))
        }
        _ => None,
    })
}

/// Returns the agent's name for that of an instance, `NAME@NODE`.
pub(super) fn agent_of(instance: &str) -> &str {
    instance.split_once('@').map_or(instance, |(name, _)| name)
}

pub(super) fn has_name(instance: &str, name: &str) -> bool {
    instance == name || agent_of(instance) == name
}

impl Awaited {
    pub(super) fn new(index: u64, term: &[u8], agent: Option<String>) -> Self {
        Self {
            event: Position { index, n: 0 },
            read_to: index,
            is_spelled: false,
            term: term.to_vec(),
            agent,
            heard: Vec::new(),
        }
    }

    pub(super) fn hear(&mut self, by: &str, note: &[u8]) {
        if Report::event_in(note) == Some(self.event) && self.waits_for(by) {
            self.heard.extend(Report::decode(note).map(|report| (by.to_owned(), report)));
        }
    }

    /// One instance speaks for its agent, since nobody releases that of a node that is gone.
    fn waits_for(&self, instance: &str) -> bool {
        self.agent.as_ref().is_none_or(|name| has_name(instance, name))
            && self.heard.iter().all(|(by, _)| agent_of(by) != agent_of(instance))
    }

    /// Returns the first reply or refusal. A failure waits for the other agents, since one that listens to all events often
    /// fails for those that are not its business.
    pub(super) fn answer(&self) -> Option<EventReply> {
        self.heard.iter().find_map(|(by, Report { ending, term, .. })| {
            let status = match ending {
                Ending::Replied => EventStatus::Replied,
                Ending::Refused => EventStatus::Refused,
                Ending::Failed | Ending::Handled | Ending::Skipped => return None,
            };
            Some(with_term(status, by, term, self.is_spelled))
        })
    }

    /// Judges an event without an [answer](Self::answer). Reports must be read up to the state that `handlers` are of.
    pub(super) fn verdict(&self, handlers: &[Handler]) -> Verdict {
        let counts = |it: &&Handler| {
            it.since < self.event.index
                && self.waits_for(&it.name)
                && (it.filter.takes_from(None, &self.term) || it.letters.contains_key(&self.event))
        };
        let (past, mut before): (Vec<_>, Vec<_>) = handlers
            .iter()
            .filter(counts)
            .partition(|it| it.cursor > self.event || it.letters.contains_key(&self.event));
        before.retain(|it| past.iter().all(|other| agent_of(&other.name) != agent_of(&it.name)));
        let about = |status, it: &Handler, text| {
            EventReply::remark(status, Some(&it.name), format!("{} {text}", it.name))
        };
        if let Some(it) = before.iter().find(|it| self.halt_of(it).is_none()) {
            return Verdict::Open(about(
                EventStatus::Pending,
                it,
                "has not handled the event in time",
            ));
        }
        if let Some(it) = before.first() {
            let mut reply = about(EventStatus::Pending, it, self.halt_of(it).unwrap_or_default());
            if let Some(other) = self.failure(&past).or_else(|| self.success()) {
                reply.text = format!(
                    "{} ({}; name that agent to wait only for its result)",
                    reply.text, other.text
                );
            }
            return Verdict::Stuck(reply);
        }
        let lost = past.first().map(|it| {
            about(
                EventStatus::Unknown,
                it,
                "is already past the event, and the result is not stored",
            )
        });
        let reply = self.failure(&past).or(lost).or_else(|| self.success());
        Verdict::Final(reply.unwrap_or_else(|| {
            let text = match &self.agent {
                Some(name) => format!("{name} has no clause for the event"),
                None if handlers.is_empty() => "the space has no agent".to_owned(),
                None => "no agent has a clause for the event".to_owned(),
            };
            EventReply::remark(EventStatus::Unhandled, self.agent.as_deref(), text)
        }))
    }

    fn halt_of(&self, handler: &Handler) -> Option<&'static str> {
        let paused = handler
            .paused
            .as_ref()
            .filter(|(router, all)| all.contains(&router.partition_of(&self.term)));
        handler.halt.or(paused.map(|_| "is paused"))
    }

    fn success(&self) -> Option<EventReply> {
        let (by, _) = self.heard.iter().find(|(_, it)| it.ending == Ending::Handled)?;
        Some(EventReply::remark(EventStatus::Handled, Some(by), format!("handled by {by}")))
    }

    fn failure(&self, past: &[&Handler]) -> Option<EventReply> {
        if let Some((by, why)) =
            past.iter().find_map(|it| Some((&it.name, it.letters.get(&self.event)?)))
        {
            let text = format!("the event is a dead letter of {by}: {why}");
            return Some(EventReply {
                letter: true,
                ..EventReply::remark(EventStatus::Failed, Some(by), text)
            });
        }
        let (by, report) = self.heard.iter().find(|(_, it)| it.ending == Ending::Failed)?;
        if let Some(name) = violated(&report.term) {
            return Some(with_term(EventStatus::Refused, by, &name, self.is_spelled));
        }
        let text = match &report.term {
            Term::String(why) if &**why != "failed" => {
                format!("the handler of {by} did not succeed: {why}")
            }
            _ => format!("the handler of {by} failed"),
        };
        Some(EventReply::remark(EventStatus::Failed, Some(by), text))
    }
}

fn with_term(status: EventStatus, by: &str, term: &Term, is_spelled: bool) -> EventReply {
    let text = if is_spelled { format!("{term:#}") } else { term.to_string() };
    EventReply { value: Some(json::of(term)), ..EventReply::remark(status, Some(by), text) }
}

/// Returns the name of an invariant in the written error of a handler that would have broken it.
fn violated(error: &Term) -> Option<Term> {
    let Term::String(text) = error else { return None };
    let ball = read_as_written(text, Dialect::Scryer).ok()?;
    let formal =
        ball.parts().next().filter(|it| it.predicate() == Some(("invariant_violated", 1)))?;
    formal.parts().next().cloned()
}
