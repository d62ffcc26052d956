//! How much of a log's entries people are shown.

use synod_api::LogEntry;
use synod_cli::{Failure, Out};

#[derive(Clone, Copy, Debug)]
pub(super) enum Style {
    /// What has happened in the program's words.
    Words,
    /// The same without leaving out terms, and the whole entry if it has nothing in such words: a filter has asked for it.
    Asked,
    Whole,
}

impl Style {
    pub(super) fn line(self, entry: &LogEntry) -> Option<String> {
        let LogEntry { time, index, by, .. } = entry;
        let words = |max_chars| Some(format!("{time} {index} {by} {}", entry.in_words(max_chars)?));
        match self {
            Self::Words => words(LogEntry::SHORT),
            Self::Asked if entry.kind == "transaction" => {
                words(usize::MAX).or_else(|| Some(entry.line()))
            }
            Self::Asked | Self::Whole => Some(entry.line()),
        }
    }

    pub(super) fn print(self, out: &mut Out, entry: &LogEntry) -> Result<(), Failure> {
        if out.is_json() {
            out.json(entry)
        } else {
            self.line(entry).map_or(Ok(()), |it| out.line(it))
        }
    }
}
