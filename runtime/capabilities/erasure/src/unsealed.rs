//! Where a subject stands in clear text: in what was written before it was declared, or is not declared at all.

use bytes::Bytes;
use std::collections::BTreeMap;
use synod_api::Unsealed;
use synod_core::blobs::ERASED;
use synod_core::command::{Command, KeptAnswer, LetterNote, Op, Origin};
use synod_core::kb::Indicator;
use synod_core::subject::{DECLARED, Declared, FORGOTTEN, KEYS, TIED};
use synod_store::past::{At, Past, PastError};
use synod_term::{Term, shape, spelling};

/// A subject as it is written if nothing seals it.
#[derive(Clone)]
pub(crate) struct Plain {
    pub(crate) term: Term,
    pub(crate) bytes: Vec<u8>,
}

impl Plain {
    /// The open tags of dicts have other numbers in each term.
    fn is(&self, part: &Term) -> bool {
        *part == self.term
            || part.functor() == self.term.functor()
                && !shape::is_ground(&self.bytes)
                && part.encode().is_ok_and(|it| it == self.bytes)
    }

    /// Whether it is an encoded term, or a part of it.
    pub(crate) fn is_in(&self, term: &[u8]) -> bool {
        self.has_part(term, |part| self.is(part))
    }

    /// Whether an encoded term, or a part of it, has it in an argument that is declared as a subject.
    pub(crate) fn is_named_in(&self, term: &[u8], declared: &Declared) -> bool {
        self.has_part(term, |part| {
            let Term::Compound(name, args) = part else { return false };
            let named = declared.arguments(&Indicator::new(name, args.len() as u32));
            named
                .unwrap_or_default()
                .iter()
                .any(|n| args.get(*n as usize - 1).is_some_and(|it| self.is(it)))
        })
    }

    /// Whether a text that was written of a term has it, and not as a part of a longer name.
    fn is_written_in(&self, text: &str) -> bool {
        let mut forms = vec![self.term.to_string()];
        if let Term::String(name) = &self.term {
            forms.push(
                Term::List(name.chars().map(|c| Term::atom(c.to_string())).collect()).to_string(),
            );
        }
        let is_name = |c: char| c.is_alphanumeric() || c == '_';
        forms.iter().flat_map(|form| text.match_indices(form)).any(|(at, written)| {
            !text[..at].ends_with(is_name) && !text[at + written.len()..].starts_with(is_name)
        })
    }

    /// Whether what the handler of a letter has thrown has it. A sealed reason has no space.
    pub(crate) fn is_in_reason(&self, reason: &str) -> bool {
        let thrown = reason.split_once(": ");
        thrown.is_some_and(|(_, thrown)| self.is_written_in(thrown))
    }

    fn has_part(&self, term: &[u8], is_wanted: impl Fn(&Term) -> bool) -> bool {
        let term = self.may_be_in(term).then(|| Term::decode(term).ok()).flatten();
        let mut pending: Vec<&Term> = term.iter().collect();
        while let Some(part) = pending.pop() {
            if is_wanted(part) {
                return true;
            }
            pending.extend(part.parts());
        }
        false
    }

    /// A cheap test: a ground term has the same bytes wherever it stands, unless it is spelled.
    fn may_be_in(&self, bytes: &[u8]) -> bool {
        let is_at = |part: &[u8]| part.last() == self.bytes.last() && part == self.bytes;
        bytes.windows(self.bytes.len()).any(is_at)
            || spelling::is_spelled(bytes)
            || !shape::is_ground(&self.bytes)
    }

    /// Returns the parts of an encoded term that have it as an argument.
    pub(crate) fn parents_in(&self, term: &[u8]) -> Vec<Bytes> {
        let term = Term::decode(term).ok();
        let (mut pending, mut parents) = (Vec::from_iter(&term), Vec::new());
        while let Some(part) = pending.pop() {
            match part.parts().any(|it| self.is(it)) {
                true => parents.extend(part.encode().map(Bytes::from)),
                false => pending.extend(part.parts()),
            }
        }
        parents
    }

    /// Passes each term that has it to a function, with its index and kind: of the log that is kept after an index. Returns
    /// the last index of the log. Blocks.
    pub(crate) fn each_in_log(
        &self,
        past: &Past,
        mut after: u64,
        mut with: impl FnMut(u64, &'static str, &Bytes),
    ) -> Result<u64, PastError> {
        loop {
            match self.each_after(past, after, &mut with) {
                Err(PastError::Gone { first }) if first > after + 1 => after = first - 1,
                end => return end,
            }
        }
    }

    fn each_after(
        &self,
        past: &Past,
        after: u64,
        with: &mut impl FnMut(u64, &'static str, &Bytes),
    ) -> Result<u64, PastError> {
        let (place, mut commands) = past.place_before(At::Index(after))?;
        let mut index = place.index;
        while let Some((_, command)) = commands.next_command()? {
            index += 1;
            // The spellings of kept answers are hidden in byte strings.
            let is_hidden = Command::may_keep_answers(&command) || Command::is_compressed(&command);
            if !is_hidden && !self.may_be_in(&command) {
                continue;
            }
            for (kind, term) in terms_of(&command).iter().filter(|(_, term)| self.is_in(term)) {
                with(index, kind, term);
            }
        }
        Ok(index)
    }

    /// Searches all of the log that is kept. Blocks.
    pub(crate) fn search(&self, past: &Past) -> Result<Vec<Unsealed>, PastError> {
        let mut found = BTreeMap::new();
        self.each_in_log(past, 0, |index, kind, term| {
            let functor = match shape::predicate(term) {
                Some((name, _)) if is_of_erasure(name) => return,
                Some((name, arity)) => Indicator::new(name, arity as u32).to_string(),
                None => "_".to_owned(),
            };
            let (count, _, last) = found.entry((kind, functor)).or_insert((0, index, index));
            (*count, *last) = (*count + 1, index);
        })?;
        let unsealed = |((kind, functor), (count, first, last)): ((&str, _), _)| Unsealed {
            kind: kind.to_owned(),
            functor,
            count,
            first,
            last,
        };
        Ok(found.into_iter().map(unsealed).collect())
    }
}

/// Whether the facts of a name are those by which the space keeps and forgets its subjects.
pub(crate) fn is_of_erasure(name: &str) -> bool {
    matches!(name, DECLARED | ERASED | FORGOTTEN | KEYS | TIED)
}

/// Whether the log has no term of a program or client before an index. An error if it is not whole. Blocks.
pub(crate) fn is_blank_before(past: &Past, index: u64) -> Result<bool, PastError> {
    let (_, mut commands) = past.place_before(At::Index(0))?;
    let is_own = |term: &Bytes| shape::predicate(term).is_some_and(|it| is_of_erasure(it.0));
    for _ in 1..index {
        let Some((_, command)) = commands.next_command()? else { return Ok(false) };
        if !terms_of(&command).iter().all(|(_, term)| is_own(term)) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns what a trigger says: of an event, only the term.
pub(crate) fn content(trigger: &[u8]) -> &[u8] {
    let is_event = shape::predicate(trigger) == Some(("event", 3));
    shape::argument(trigger, 3).filter(|_| is_event).unwrap_or(trigger)
}

/// Returns the terms that a command stores, each with its kind.
fn terms_of(command: &Bytes) -> Vec<(&'static str, Bytes)> {
    match Command::decode(command) {
        Ok(Command::Transact(transaction)) => {
            let written = transaction.ops.into_iter().filter_map(|op| match op {
                Op::Assert { fact, .. } => Some(("fact", fact)),
                Op::Emit { event } => Some(("event", event)),
                Op::Note { note } => Some(match LetterNote::decode(&note) {
                    Some(letter) => ("letter", Bytes::copy_from_slice(content(&letter.event))),
                    None => ("record", note),
                }),
                Op::Retract { .. } => None,
            });
            let recorded = match transaction.origin {
                Origin::Agent { record, .. } => [record.triggers, record.sent].concat(),
                Origin::Session { .. } | Origin::Sessions(_) => Vec::new(),
            };
            let answers = transaction.on_commit.answers.iter();
            let values = answers.flat_map(|it| KeptAnswer::decode(it)).flat_map(|it| it.bindings);
            let answered = values.filter_map(|(_, _, term)| Some(("answer", term?.into())));
            written
                .chain(answered)
                .chain(recorded.into_iter().map(|term| ("record", term)))
                .collect()
        }
        Ok(Command::Letter(letter)) => {
            vec![("letter", Bytes::copy_from_slice(content(&letter.event)))]
        }
        _ => Vec::new(),
    }
}
