//! An entry of the log in the words of the program: who has sent or called what, and which facts have changed.

use crate::report::in_words;
use crate::{Deployment, LogEffect, LogEntry};
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// The most characters of one term.
const MAX_CHARS: usize = 200;
/// The most calls that are named for the effects that are left out.
const MAX_CALLS: usize = 3;
/// The kinds of commands besides transactions that change what a program sees or does.
const TOLD_KINDS: [&str; 6] = ["letter", "drop_letters", "module", "rewind", "exchange", "recover"];

impl LogEntry {
    /// The length of a line that people can take in.
    pub const SHORT: usize = 300;

    /// Returns what has happened, without the time, the index and the writer. `None` if the entry is only bookkeeping.
    /// No further term is named after `max_chars`.
    pub fn in_words(&self, max_chars: usize) -> Option<String> {
        if self.refused.is_some() || self.first.is_some() {
            return None;
        }
        if self.kind != "transaction" {
            // The text of a deployed program is stored as a module.
            let is_told = TOLD_KINDS.contains(&&*self.kind) && !self.by.starts_with("deployed:");
            let what = self.what.as_deref().unwrap_or_default();
            let what = in_words(what.split("; place: ").next().unwrap_or_default());
            return is_told.then(|| format!("{} {what}", self.kind.replace('_', " ")));
        }
        let shown = self.effects.iter().filter_map(|it| Some((it.n, word_for(it)?)));
        let mut shown = merged(shown);
        shown.extend(self.notes.iter().filter_map(|it| Some((u32::MAX, word_for_note(it)?))));
        let mut length = 0;
        let fitting = shown.iter().take_while(|(_, word)| {
            let has_room = length < max_chars;
            length += word.chars().count();
            has_room
        });
        let left_out = shown.split_off(fitting.count());
        shown.extend(left_out.first().map(|it| (it.0, format!("… and {} more", left_out.len()))));
        let count = shown.len();
        let mut words = self.with_calls(shown);
        words.dedup_by(|it, before| it.starts_with("(in ") && it == before);
        words.truncate(2 * count + MAX_CALLS);
        (!words.is_empty())
            .then(|| words.into_iter().chain(self.occasion()).collect::<Vec<_>>().join(" "))
    }
}

fn short(text: &str) -> String {
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

fn word_for(effect: &LogEffect) -> Option<String> {
    let functor = effect.functor.as_deref().unwrap_or_default();
    let is_own = ["'$", "'workflow:", "'rebuild:"].iter().any(|it| functor.starts_with(it));
    match &effect.told {
        Some(told) if is_own => Some(short(told)),
        None if is_own => None,
        told => Some(format!("{}{}", effect.sign(), short(told.as_ref().unwrap_or(&effect.term)))),
    }
}

/// Joins what is said of one workflow, as in `[workflow r(1): wakes at the signal go, ends with ok]`.
fn merged(words: impl Iterator<Item = (u32, String)>) -> Vec<(u32, String)> {
    let mut all: Vec<(u32, String)> = Vec::new();
    // The beginning of the last word about a workflow, and its place.
    let mut open: Option<(String, usize)> = None;
    for (n, word) in words {
        match (word.split_once(": ").filter(|_| word.starts_with("workflow ")), &open) {
            (Some((of, what)), Some((same, at))) if of == same => {
                let joined = &mut all[*at].1;
                joined.insert_str(joined.len() - 1, &format!(", {what}"));
            }
            (Some((of, _)), _) => {
                open = Some((of.to_owned(), all.len()));
                all.push((n, format!("[{word}]")));
            }
            (None, _) => all.push((n, word)),
        }
    }
    all
}

fn word_for_note(note: &str) -> Option<String> {
    let is_told =
        ["'$planned'(", "'$result'(", "'$synod_deployed'("].iter().any(|it| note.starts_with(it));
    let term = is_told.then(|| read_as_written(note, Dialect::Scryer).ok())??;
    let Term::Compound(name, arguments) = &term else { return None };
    let text = |term: &Term| short(&term.to_string());
    let word = match (&**name, &arguments[..]) {
        // The steps of the workflow tell of its waits.
        (_, [_, key, ..]) if key.predicate() == Some(("$workflow", 3)) => return None,
        ("$planned", [owner, event, ..]) if *owner == Term::atom("") => {
            format!("schedules {}", text(event))
        }
        ("$planned", [_, key, ..]) => format!("starts the activity {}", text(key)),
        ("$result", [_, key, result]) => format!("activity {}: {}", text(key), text(result)),
        (_, [Term::Atom(agent), _, Term::Atom(record)]) => deployment(agent, record)?,
        _ => return None,
    };
    Some(format!("[{word}]"))
}

/// A deployment is noted when it is asked for, and again when it has taken over. Only a failure needs a second line.
fn deployment(agent: &str, record: &str) -> Option<String> {
    let Deployment { versions, .. } = serde_json::from_str(record).ok()?;
    let last = versions.into_iter().max_by_key(|it| it.version).filter(|it| it.index.is_none())?;
    let (number, author) = (last.version, last.author);
    Some(match (last.failed, last.repeats) {
        (Some(why), _) => format!("version {number} of {agent} has failed: {}", short(&why)),
        (_, Some(old)) => {
            format!("{author} rolls {agent} back to version {old}, as version {number}")
        }
        _ => format!("{author} deploys {} as version {number} of {agent}", last.main),
    })
}
