//! Reads a place as engines write it: `at GOAL in lend/3 (desk.pl:13), from borrow/2 (desk.pl:9)`.

use super::text::masked;
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// Where something has failed.
pub(super) struct Place {
    /// As it was written.
    pub(super) text: String,
    /// The goal, or its `name/arity` if the values are kept back.
    pub(super) goal: Option<Term>,
    /// The clauses that have led to it, the innermost first.
    pub(super) frames: Vec<Frame>,
}

/// A clause. One that was asserted has the line 0.
pub(super) struct Frame {
    /// `name/arity`, or only the name.
    pub(super) predicate: String,
    pub(super) file: String,
    pub(super) line: usize,
}

impl Place {
    /// Returns the name and the arity of its goal.
    pub(super) fn called(&self) -> Option<(&str, usize)> {
        let mut goal = self.goal.as_ref()?;
        while goal.predicate() == Some((":", 2)) {
            goal = goal.parts().nth(1)?;
        }
        match (goal.predicate()?, goal.parts().next(), goal.parts().nth(1)) {
            (("/", 2), Some(Term::Atom(name)), Some(Term::Integer(arity))) => {
                Some((name, usize::try_from(*arity).ok()?))
            }
            (called, ..) => Some(called),
        }
    }
}

/// Returns a message without its place, and that place.
pub(super) fn split(message: &str) -> (String, Option<Place>) {
    match find(message) {
        Some((start, place)) => {
            let after = &message[start + 1 + place.text.len()..];
            (format!("{}{after}", &message[..start]), Some(place))
        }
        None => (message.to_owned(), None),
    }
}

/// Also returns where the space before the place is.
fn find(message: &str) -> Option<(usize, Place)> {
    let text = masked(message, false);
    let mut starts = text.match_indices(" in ").map(|(at, _)| at);
    let (within, (frames, end)) =
        starts.find_map(|at| Some((at, frames_from(message, at + " in ".len())?)))?;
    let goal = text[..within].rfind(" at ").and_then(|at| {
        let written = message.get(at + " at ".len()..within)?;
        let goal = goal_of(written)?;
        Some((at, goal))
    });
    let start = goal.as_ref().map_or(within, |it| it.0);
    let text = message[start + 1..end].to_owned();
    Some((start, Place { text, goal: goal.map(|it| it.1), frames }))
}

/// Of a goal that was cut short or has the program's operators, the name is all that can be read.
fn goal_of(written: &str) -> Option<Term> {
    let read = |text: &str| read_as_written(text, Dialect::Scryer).ok();
    let indicator = || {
        let (name, arity) = written.rsplit_once('/')?;
        Some(Term::structure("/", [Term::atom(name), Term::Integer(arity.parse().ok()?)]))
    };
    let is_one_word = written.ends_with('…') || !masked(written, false).contains(' ');
    let name = || is_one_word.then(|| Term::atom(written.split('(').next().unwrap_or_default()));
    read(written).or_else(indicator).or_else(name)
}

/// Reads the clauses that begin at an offset, and returns where they end. At least one must have a line.
fn frames_from(message: &str, mut at: usize) -> Option<(Vec<Frame>, usize)> {
    let mut frames = Vec::new();
    loop {
        let rest = &message[at..];
        let predicate = rest.split([' ', ',', ';']).next()?;
        let located = rest[predicate.len()..].strip_prefix(" (").and_then(|inside| {
            let mut ends = inside.match_indices(')').take(3).map(|(end, _)| &inside[..end]);
            ends.find_map(|whole| {
                let (file, line) = whole.rsplit_once(':')?;
                Some((file, line.parse().ok()?, whole.len() + " ()".len()))
            })
        });
        let (file, line, length) = located.unwrap_or_default();
        frames.push(Frame { predicate: predicate.to_owned(), file: file.to_owned(), line });
        at += predicate.len() + length;
        if !message[at..].starts_with(", from ") {
            return frames.iter().any(|it| it.line > 0).then_some((frames, at));
        }
        at += ", from ".len();
    }
}
