//! What a run tells the senders that wait for its events.

use crate::triggers::Item;
use bytes::Bytes;
use std::collections::BTreeMap;
use synod_core::command::{MAX_REASON_BYTES, Op};
use synod_core::kb::Position;
use synod_core::replies::{Ending, Report};
use synod_core::subject::Subjects;
use synod_engine_api::frame::{Failed, Trigger};
use synod_term::Term;
use synod_term::text::{Dialect, read_as_written};

/// How the handlers of a run have ended.
pub(crate) struct Endings<'a> {
    /// The number of the first item in its batch.
    pub(crate) first: u32,
    pub(crate) items: &'a [Item],
    pub(crate) failed: &'a [Failed],
    pub(crate) skipped: &'a [u32],
}

impl Endings<'_> {
    /// Leaves a run's writes with one report for each event whose sender waits, and none for the others. So a space at the first
    /// level, where nobody can wait, gets no note.
    pub(crate) fn report(&self, ops: &mut Vec<Op>, subjects: Option<&Subjects>) {
        let mut said = BTreeMap::new();
        ops.retain(|op| {
            let Op::Note { note } = op else { return true };
            Report::event_in(note).map(|event| said.insert(event, note.clone())).is_none()
        });
        for (n, item) in (self.first..)
            .zip(self.items)
            .filter(|(n, it)| it.trigger.is_awaited() && !self.is_letter(*n))
        {
            let (Trigger::Event { term, .. }, Some((event, _))) = (&item.trigger, item.position)
            else {
                continue;
            };
            let report = said.get(&event).and_then(|note| Report::decode(note));
            let report = report.unwrap_or_else(|| self.without_reply(n, event));
            ops.extend(sealed(report, term, subjects).map(|note| Op::Note { note }));
        }
    }

    /// Whether an item becomes a letter. That tells its sender, for as long as it is there.
    pub(crate) fn is_letter(&self, n: u32) -> bool {
        self.failed.binary_search_by_key(&n, |it| it.item).is_ok_and(|at| self.failed[at].is_letter)
    }

    fn without_reply(&self, n: u32, event: Position) -> Report {
        let (ending, term) = match self.failed.iter().find(|it| it.item == n) {
            Some(Failed { text, .. }) => {
                (Ending::Failed, Term::string(&text[..text.floor_char_boundary(MAX_REASON_BYTES)]))
            }
            None if self.skipped.contains(&n) => (Ending::Skipped, Term::EMPTY),
            None => (Ending::Handled, Term::EMPTY),
        };
        Report { event, ending, term }
    }
}

/// `None` if it cannot be sealed. The sender is then told that the result is unknown.
fn sealed(mut report: Report, event: &[u8], subjects: Option<&Subjects>) -> Option<Bytes> {
    if let Some(subjects) =
        subjects.filter(|_| !matches!(report.ending, Ending::Handled | Ending::Skipped))
    {
        let mut about = None;
        // An error is text by now, in which no subject would be found.
        if let (Ending::Failed, Term::String(text)) = (&report.ending, &report.term)
            && subjects.declared.all().any(|(of, _)| text.contains(&format!("{}(", of.name)))
        {
            let both = |ball| Term::structure("-", [Term::decode(event).ok()?, ball]).encode().ok();
            about = read_as_written(text, Dialect::Scryer).ok().and_then(both);
            if about.is_none() {
                report.term = Term::string("failed");
            }
        }
        report.term = subjects.seal_reply(report.term, about.as_deref().unwrap_or(event))?;
    }
    report.note().encode().ok().map(Bytes::from)
}
