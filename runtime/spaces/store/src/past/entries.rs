//! A space's history as entries for people and programs.

use super::{At, Commands, Describer, Filter, Past, PastError, Span, next_place};
use std::sync::Arc;
use synod_api::LogEntry;
use synod_core::subject::Subjects;

/// The commands of a span that match a filter.
#[derive(Debug)]
pub struct Told {
    describer: Describer,
    commands: Commands,
    span: Span,
    filter: Filter,
    is_over: bool,
}

impl Told {
    /// Opens the history at the beginning of the span. The state before it is kept in memory.
    pub fn open(past: &Past, span: Span, filter: Filter) -> Result<Self, PastError> {
        let span = past.corrected(span);
        let base = match past.state_before(span.point_before()) {
            // Without a specified beginning, the history begins with the first available command.
            Err(PastError::Gone { first }) if span.from.is_none() && span.since.is_none() => {
                let base = past.state_before(At::Index(first - 1))?;
                span.check_reaches(&base.0.place()).map(|()| base)
            }
            base => base,
        };
        let (state, commands) = base?;
        let describer = Describer::new(state, past.opener()).with_effects(filter.described());
        Ok(Self { describer, commands, span, filter, is_over: false })
    }

    /// The index of the last command that was examined.
    pub fn index(&self) -> u64 {
        self.describer.state().index()
    }

    /// Whether the span has ended.
    pub fn is_over(&self) -> bool {
        self.is_over
    }

    /// The next entry; `None` if there are no more at the moment. Blocks.
    pub fn next_entry(&mut self) -> Result<Option<LogEntry>, PastError> {
        while !self.is_over {
            let Some((stamp, command)) = self.commands.next_command()? else { return Ok(None) };
            let next = next_place(self.describer.state(), stamp, &command);
            if self.span.ends_before(&next) {
                self.is_over = true;
            } else if self.span.holds(&next) {
                let entry = self.describer.describe(stamp, &command);
                if self.filter.admits(&entry) {
                    return Ok(Some(self.filter.cut(entry)));
                }
            } else {
                self.describer.skip(stamp, &command);
            }
        }
        Ok(None)
    }

    /// Continues with the commands that have been added since.
    pub fn renew(&mut self, past: &Past) -> Result<(), PastError> {
        self.commands.renew(past)
    }

    /// Has terms told with these keys, since subjects come and are forgotten while a log is followed.
    pub fn open_with(&mut self, subjects: Arc<Subjects>) {
        self.describer.open_with(subjects);
    }

    /// Returns an error if the span begins after the last command.
    pub fn check_begun(&self) -> Result<(), PastError> {
        match self.span.point_before() {
            At::Index(asked) if asked > 0 && asked >= self.index() => {
                Err(PastError::Ahead { asked: asked + 1, last: self.index() })
            }
            _ => Ok(()),
        }
    }
}
