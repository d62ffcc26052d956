//! The commands of a log as entries, from a node or from a folder.

use super::super::space_arg::SpaceArg;
use super::source::{Source, past, path, with_warnings};
use synod_api::LogEntry;
use synod_cli::{Client, Events, Failure, Progress};
use synod_store::past::{FactChanges, Filter, Span, Told, filter};

/// A stream of entries.
pub(super) enum Entries {
    Node(Box<Client>, Events<LogEntry>),
    Folder(Box<Told>),
    /// The changes of facts in a folder, which the rest of the filter has yet to admit.
    Facts(Box<FactChanges>, Filter),
}

impl Entries {
    /// Opens the log of a space.
    pub(super) async fn open(
        source: Source,
        space: &SpaceArg,
        span: Span,
        filter: Filter,
    ) -> Result<Self, Failure> {
        let folder = match source {
            Source::Node(client) => {
                return match client.get_events(&path(space, &span, &filter, false)).await {
                    Ok(events) => Ok(Self::Node(Box::new(client), events)),
                    Err(error) => Err(with_warnings(&client, error).await),
                };
            }
            Source::Folder(folder) => past(&folder)?,
        };
        if let Some(fact) = &filter.fact {
            let goal = filter::fact(fact).map_err(Failure::error)?;
            let mut progress = Progress::new("indexing");
            let changes = FactChanges::open(&folder, span, &goal, |index| progress.at(index));
            return Ok(Self::Facts(Box::new(changes.map_err(Failure::of)?), filter));
        }
        Ok(Self::Folder(Box::new(Told::open(&folder, span, filter).map_err(Failure::of)?)))
    }

    /// Returns the next entry, or `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<LogEntry>, Failure> {
        match self {
            Self::Node(client, events) => match events.next().await {
                Ok(entry) => Ok(entry),
                Err(error) => Err(with_warnings(client, error).await),
            },
            Self::Folder(told) => {
                let next = told.next_entry().map_err(Failure::of)?;
                if next.is_none() {
                    told.check_begun().map_err(Failure::of)?;
                }
                Ok(next)
            }
            Self::Facts(changes, filter) => loop {
                match changes.next_entry().map_err(Failure::of)? {
                    Some(entry) if !filter.admits(&entry) => {}
                    next => return Ok(next.map(|entry| filter.cut(entry))),
                }
            },
        }
    }
}
