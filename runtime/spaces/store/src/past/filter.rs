//! Selection of commands in a log.

use super::{At, FactGoal, PastError};
use serde::{Deserialize, Serialize};
use synod_api::clock::unix_micros;
use synod_api::{CallFilter, LogCall, LogEffect, LogEntry, moment};
use synod_core::apply::{Chain, Corrections};
use synod_core::kb::Indicator;
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// A range of commands. Both ends are included, and may be an index or a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Span {
    /// The first index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// The last index.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<u64>,
    /// The earliest time, in microseconds since 1970 (UTC).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// The latest time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// Where the log's time was set back. The history that is read fills this in.
    #[serde(skip)]
    pub corrections: Corrections,
}

impl Span {
    /// A point before the span, from which to read.
    pub fn point_before(&self) -> At {
        match (self.from, self.since) {
            (Some(from), _) => At::Index(from.saturating_sub(1)),
            (None, Some(since)) => At::Time(since.saturating_sub(1)),
            (None, None) => At::Index(0),
        }
    }

    /// Whether the span includes a command at this place.
    pub fn holds(&self, place: &Chain) -> bool {
        self.from.is_none_or(|from| place.index >= from)
            && self.since.is_none_or(|since| self.corrections.time_of(place) >= since)
            && !self.ends_before(place)
    }

    /// Fails if all of the span is removed from a log that begins after this place.
    pub(super) fn check_reaches(&self, base: &Chain) -> Result<(), PastError> {
        let is_gone = self.to.is_some_and(|to| to <= base.index) || self.ends_before(base);
        if is_gone { Err(PastError::Gone { first: base.index + 1 }) } else { Ok(()) }
    }

    /// Whether the span ends before this place.
    pub fn ends_before(&self, place: &Chain) -> bool {
        self.to.is_some_and(|to| place.index > to)
            || self.until.is_some_and(|t| self.corrections.time_of(place) > t)
    }
}

/// Conditions on commands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filter {
    /// The agent whose command it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// The predicate or functor, `name/arity`, of one of its effects or of a term in a datagram, or a predicate that it exchanges.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub functor: Option<String>,
    /// A goal that a changed fact matches, as text. Its entries are those of
    /// [`FactChanges`](super::FactChanges).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fact: Option<String>,
    /// How many effects of each command are told.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effects: Option<usize>,
    /// The calls whose writes are told.
    #[serde(default, skip_serializing_if = "CallFilter::is_empty")]
    pub calls: CallFilter,
    /// Whether the recorded inputs of calls are told, which only administrators may see.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inputs: bool,
    /// Whether entries get their summaries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub summary: bool,
}

impl Filter {
    /// How many effects of each command have to be described, since they are told or looked at.
    pub(super) fn described(&self) -> usize {
        let is_searched = self.functor.is_some() || !self.calls.is_empty();
        if is_searched { usize::MAX } else { self.effects.unwrap_or(usize::MAX) }
    }

    /// Returns an entry without the effects that are not told.
    pub fn cut(&self, mut entry: LogEntry) -> LogEntry {
        if !self.calls.is_empty() {
            let all = entry.calls.len();
            entry.calls.retain(|call| self.calls.admits(call));
            if entry.calls.len() < all {
                entry.effects.retain(|effect| entry.calls.iter().any(|call| call.has(effect.n)));
                // Notes have no numbers by which those of other calls could be told apart.
                entry.notes.clear();
            }
        }
        if !self.inputs {
            entry.calls.iter_mut().for_each(|call| call.input = None);
        }
        entry.calls.truncate(self.effects.unwrap_or(usize::MAX));
        entry.effects.truncate(self.effects.unwrap_or(usize::MAX));
        entry.notes.truncate(self.effects.unwrap_or(usize::MAX));
        entry.summary = self.summary.then(|| entry.in_words(LogEntry::SHORT)).flatten();
        entry
    }

    /// Whether an entry matches.
    pub fn admits(&self, entry: &LogEntry) -> bool {
        let is_by = |agent: &String| entry.agent.as_ref() == Some(agent);
        let is_of = |functor: &String| {
            let has = |it: &LogEffect| {
                [&it.functor, &it.carries].iter().any(|of| of.as_ref() == Some(functor))
            };
            entry.effects.iter().any(has) || is_exchange_of(entry, functor)
        };
        let is_wanted = |call: &LogCall| {
            let mut own = entry.effects.iter().filter(|effect| call.has(effect.n));
            self.calls.admits(call)
                && (self.functor.is_none() || own.any(|it| it.functor == self.functor))
        };
        self.agent.as_ref().is_none_or(is_by)
            && self.functor.as_ref().is_none_or(is_of)
            && (self.calls.is_empty() || entry.calls.iter().any(is_wanted))
    }
}

/// Normalises `name/arity` for comparison: the name as Prolog writes it.
pub fn functor(text: &str) -> Result<String, String> {
    let wrong = || format!("`{text}` is not a functor: write NAME/ARITY, as in account/2");
    let Ok(Term::Compound(slash, args)) = text::read(text, Dialect::Scryer) else {
        return Err(wrong());
    };
    match (&*slash, &args[..]) {
        ("/", [Term::Atom(name), Term::Integer(arity)]) => {
            let arity = u32::try_from(*arity).map_err(|_| wrong())?;
            Ok(written(&Indicator::new(name, arity)))
        }
        _ => Err(wrong()),
    }
}

/// Parses a goal whose facts are looked for: `account(alice,_)` or `account/2`.
pub fn fact(text: &str) -> Result<FactGoal, String> {
    let goal = text::read_as_written(text, Dialect::Scryer);
    let goal = goal.map_err(|e| format!("column {}: syntax error: {}", e.column, e.what))?;
    FactGoal::new(goal).map_err(|e| e.to_string())
}

/// An indicator as Prolog writes it.
pub(super) fn written(indicator: &Indicator) -> String {
    format!("{}/{}", Term::atom(&*indicator.name), indicator.arity)
}

/// Parses a time, which may depend on the clock: `2h ago`.
pub fn time(text: &str) -> Result<u64, String> {
    moment::parse(text, unix_micros())
        .ok_or_else(|| format!("not a valid time: write it like {}", moment::EXAMPLES))
}

/// Whether an entry is an exchange of this predicate. It has no effects, and names its predicates in `what`.
fn is_exchange_of(entry: &LogEntry, functor: &str) -> bool {
    let names = |what: &String| format!("{what} ").contains(&format!(" {functor} "));
    entry.kind == "exchange" && entry.refused.is_none() && entry.what.as_ref().is_some_and(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_holds_what_is_within_all_its_ends() {
        let place = |index, time| Chain { index, time, hash: [0; 32] };
        let span = Span {
            from: Some(3),
            to: Some(7),
            since: Some(20),
            until: Some(60),
            ..Span::default()
        };
        let held: Vec<u64> = (1..=9).filter(|n| span.holds(&place(*n, 10 * n))).collect();
        assert_eq!(held, [3, 4, 5, 6]);
        assert!(!span.ends_before(&place(6, 60)) && span.ends_before(&place(6, 61)));
        assert!(Span::default().holds(&place(1, 0)));
    }

    #[test]
    fn functors_are_compared_as_prolog_writes_them() {
        assert_eq!(functor("account/2").unwrap(), "account/2");
        assert_eq!(functor("'my job'/3").unwrap(), "'my job'/3");
        assert_eq!(functor("'account'/2").unwrap(), "account/2");
        for wrong in ["account", "X/2", "a/b", "a/ -1", "a/2/3", "", "a(("] {
            assert!(functor(wrong).unwrap_err().contains("NAME/ARITY"), "{wrong}");
        }
    }
}
