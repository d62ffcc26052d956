//! Compares a recorded run of an agent with that of the changed program.

use std::collections::BTreeMap;
use synod_agenda::workflows::compared;
use synod_api::LineMark;
use synod_api::json::text_of;
use synod_core::agenda::{Entry, has_private_work, is_bookkeeping, time_in, workflow_in};
use synod_core::apply::Effect;
use synod_core::causes;
use synod_core::command::Op;
use synod_core::command::RangeRead;
use synod_core::invariant::checked_in;
use synod_core::kb::{End, Kb, Position};
use synod_core::replies::{Ending, Report};
use synod_core::runs::RunNote;
use synod_core::subject::Subjects;
use synod_prolog::frame::{PastWrite, Trigger, What};
use synod_prolog::trigger_term;
use synod_term::{Term, shape};

/// Something that a run wrote, emitted or sent, as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Line(String);

/// The changed program's run.
#[derive(Debug, Default)]
pub(super) struct NewRun {
    pub(super) lines: Vec<Line>,
    pub(super) sent: Vec<Line>,
    /// The last reply or refusal for each event.
    replies: BTreeMap<Position, Line>,
    pub(super) notes: Vec<String>,
    /// What it has asked for beyond its record.
    pub(super) unrecorded: Vec<String>,
}

impl NewRun {
    /// Adds an operation of a draft. `kb` has the facts that it retracts.
    pub(super) fn add(&mut self, op: &Op, kb: &Kb) {
        let line = Line::of_op(op, kb);
        match if let Op::Note { note } = op { Report::event_in(note) } else { None } {
            Some(event) => self.replies.extend(line.map(|line| (event, line))),
            None => self.lines.extend(line),
        }
    }

    /// Adds the replies that the recorded run can be compared in: the log has only those that a sender has waited for.
    pub(super) fn with_replies(mut self, recorded: &[(u32, Effect)]) -> Self {
        self.lines.extend(recorded.iter().filter_map(|(_, effect)| match effect {
            Effect::Noted { note } => self.replies.remove(&Report::event_in(note)?),
            _ => None,
        }));
        self
    }

    pub(super) fn died(why: &str) -> Self {
        Self {
            notes: vec![format!("the engine {why}: nothing would have been written")],
            ..Self::default()
        }
    }
}

impl Line {
    pub(super) fn of(effect: &Effect) -> Option<Self> {
        Some(match effect {
            Effect::Noted { note } => return Self::of_note(note),
            Effect::Asserted { order, fact, .. } if *order < 0 => Self(goal("asserta", fact)?),
            Effect::Asserted { fact, .. } => Self(goal("assertz", fact)?),
            Effect::Retracted { fact, .. } => Self(goal("retract", fact)?),
            Effect::Emitted { event } => Self(goal("broadcast", event)?),
        })
    }

    pub(super) fn of_write(PastWrite { what, fact }: &PastWrite) -> Option<Self> {
        let text = match what {
            What::Asserta => goal("asserta", fact),
            What::Assertz => goal("assertz", fact),
            What::Retract => goal("retract", fact),
        };
        text.map(Self)
    }

    /// Returns a line for a note, unless it only serves the replay.
    fn of_note(note: &[u8]) -> Option<Self> {
        if let Some(Report { ending, term, .. }) = Report::decode(note) {
            return match ending {
                Ending::Replied => Some(Self(Term::structure("reply", [term]).to_string())),
                Ending::Refused => Some(Self(Term::structure("refuse", [term]).to_string())),
                Ending::Failed | Ending::Handled | Ending::Skipped => None,
            };
        }
        // The progress of an entry is Synod's own, and differs between its versions.
        if let Some(entry) = Entry::decode(note) {
            let asked = Entry { progress: Term::EMPTY, ..entry }.note();
            return Some(Self(text(&asked.encode().ok()?)));
        }
        let own = [RangeRead::is_one, is_bookkeeping, RunNote::is_one, causes::is_one];
        let is_own = own.iter().any(|is_one| is_one(note));
        (time_in(note).or(checked_in(note)).is_none() && !is_own).then(|| Self(text(note)))
    }

    /// Returns a line for an operation of a draft. `kb` has the facts that it retracts.
    pub(super) fn of_op(op: &Op, kb: &Kb) -> Option<Self> {
        Some(match op {
            Op::Note { note } => return Self::of_note(note),
            Op::Assert { end: End::First, fact } => Self(goal("asserta", fact)?),
            Op::Assert { end: End::Last, fact } => Self(goal("assertz", fact)?),
            Op::Emit { event } => Self(goal("broadcast", event)?),
            Op::Retract { predicate, order } => {
                let fact = kb.predicate(predicate).and_then(|it| it.fact(*order));
                Self(match fact {
                    Some(fact) => goal("retract", &fact.bytes)?,
                    None => format!(
                        "retract({}/{}) of a fact that no longer exists",
                        predicate.name, predicate.arity
                    ),
                })
            }
        })
    }

    /// Returns a line for an encoded `publish(Topic, Term)`, `send(Agent, Term)` or `udp_send(Scope, Term)`.
    pub(super) fn sent(term: &[u8]) -> Self {
        Self(text_of(term))
    }
}

/// Opens the private work of activities, since the engine of a replay seals none.
pub(super) fn with_work_opened(
    effects: &[(u32, Effect)],
    subjects: Option<&Subjects>,
) -> Vec<(u32, Effect)> {
    let opened = |effect: &Effect| {
        let Effect::Noted { note } = effect else { return None };
        let entry = has_private_work(note).then(|| Entry::decode(note))??;
        let work = subjects?.keys.open_private(&entry.work)?;
        Some(Effect::Noted { note: Entry { work, ..entry }.note().encode().ok()?.into() })
    };
    effects.iter().map(|(n, it)| (*n, opened(it).unwrap_or_else(|| it.clone()))).collect()
}

/// Returns the lines of both runs, each with its [`LineMark`].
pub(super) fn marked(was: &[Line], would: &[Line]) -> Vec<(LineMark, String)> {
    // The order in which a step writes the facts of its workflow means nothing, and differs between versions.
    let in_order = |lines: &[Line]| {
        let mut lines = lines.to_vec();
        lines.sort_by_cached_key(|it| it.0.starts_with("workflow ").then(|| it.0.clone()));
        lines
    };
    diff(&in_order(was), &in_order(would))
        .into_iter()
        .map(|(line_mark, line)| (line_mark, line.0))
        .collect()
}

/// Size of the matrix from which the longest common subsequence is read, at most. It is the product of both lengths.
const MAX_MATRIX: usize = 1 << 22;

/// Merges two lists of lines by their longest common subsequence, between a common head and tail.
fn diff(was: &[Line], would: &[Line]) -> Vec<(LineMark, Line)> {
    let head = was.iter().zip(would).take_while(|(a, b)| a == b).count();
    let rest = was.len().min(would.len()) - head;
    let tail = was.iter().rev().zip(would.iter().rev()).take(rest).take_while(|(a, b)| a == b);
    let tail = tail.count();
    let (a, b) = (&was[head..was.len() - tail], &would[head..would.len() - tail]);
    let same = |line: &Line| (LineMark::Same, line.clone());
    let mut lines: Vec<(LineMark, Line)> = was[..head].iter().map(same).collect();
    if a.len() * b.len() > MAX_MATRIX {
        lines.extend(a.iter().map(|line| (LineMark::Was, line.clone())));
        lines.extend(b.iter().map(|line| (LineMark::Would, line.clone())));
    } else {
        lines.extend(by_matrix(a, b));
    }
    lines.extend(was[was.len() - tail..].iter().map(same));
    lines
}

fn by_matrix(a: &[Line], b: &[Line]) -> Vec<(LineMark, Line)> {
    let width = b.len() + 1;
    // Lengths of the longest common subsequences of `a[i..]` and `b[j..]`.
    let mut common = vec![0u32; (a.len() + 1) * width];
    for i in (0..a.len()).rev() {
        for j in (0..b.len()).rev() {
            common[i * width + j] = match a[i] == b[j] {
                true => common[(i + 1) * width + j + 1] + 1,
                false => common[(i + 1) * width + j].max(common[i * width + j + 1]),
            };
        }
    }
    let (mut i, mut j, mut lines) = (0, 0, Vec::new());
    while i < a.len() || j < b.len() {
        if i < a.len() && j < b.len() && a[i] == b[j] {
            lines.push((LineMark::Same, a[i].clone()));
            (i, j) = (i + 1, j + 1);
        } else if j == b.len()
            || (i < a.len() && common[(i + 1) * width + j] >= common[i * width + j + 1])
        {
            lines.push((LineMark::Was, a[i].clone()));
            i += 1;
        } else {
            lines.push((LineMark::Would, b[j].clone()));
            j += 1;
        }
    }
    lines
}

/// Returns the argument of `on/1` as text, or `call(Goal,Caller)`.
pub(super) fn trigger_text(trigger: &Trigger) -> String {
    if let Trigger::PastCall { goal, caller, .. } = trigger {
        return format!("call({},{})", text_of(goal), text_of(caller));
    }
    let term = trigger_term(trigger);
    term.map_or_else(|| "a trigger that is too large".to_owned(), |term| text(&term))
}

fn text(term: &[u8]) -> String {
    compared::work(term).unwrap_or_else(|| text_of(term))
}

fn goal(name: &str, term: &[u8]) -> Option<String> {
    let is_of_workflows = shape::predicate(term).is_some_and(|it| compared::is_of_workflows(it.0));
    match name {
        "broadcast" if workflow_in(term).is_some() => Some(text(term)),
        "retract" if is_of_workflows => compared::fact("no longer ", term),
        "asserta" | "assertz" if is_of_workflows => compared::fact("", term),
        _ => Some(format!("{name}({})", text_of(term))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(texts: &[&str]) -> Vec<Line> {
        texts.iter().map(|text| Line((*text).to_owned())).collect()
    }

    fn shown(was: &[&str], would: &[&str]) -> String {
        let marked = diff(&lines(was), &lines(would));
        let sign = |line_mark| match line_mark {
            LineMark::Same => ' ',
            LineMark::Was => '-',
            LineMark::Would => '+',
        };
        marked.iter().map(|(m, Line(text))| format!("{}{text}", sign(*m))).collect()
    }

    #[test]
    fn what_both_have_stands_once_and_in_order() {
        assert_eq!(shown(&["a", "b", "c"], &["a", "b", "c"]), " a b c");
        assert_eq!(shown(&["a", "b", "c"], &["a", "c"]), " a-b c");
        assert_eq!(shown(&["a", "c"], &["a", "b", "c"]), " a+b c");
        assert_eq!(shown(&["a", "b"], &["b", "a"]), "-a b+a");
        assert_eq!(shown(&[], &["x"]), "+x");
        assert_eq!(shown(&["x", "x"], &["x"]), " x-x");
        assert_eq!(shown(&["a", "x", "b", "y", "c"], &["a", "b", "z", "c"]), " a-x b-y+z c");
    }
}
