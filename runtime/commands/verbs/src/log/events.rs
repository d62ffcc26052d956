//! `synod log export --events`: the events of one space or of several as a table.

use super::super::rows::{EventRow, Format, RowWriter, Template};
use super::super::space_arg::SpaceArg;
use super::entries::Entries;
use super::{source, target::Target};
use clap::Args;
use serde::Serialize;
use std::collections::VecDeque;
use std::path::Path;
use synod_cli::{Failure, Global, Progress, Verdict, table::bytes};
use synod_store::past::export::PIECE;
use synod_store::past::{Filter, Span};

/// Flags that make an export a table.
#[derive(Clone, Debug, Args)]
pub(super) struct EventArgs {
    /// Export only the events, one per line
    #[arg(long)]
    #[arg(help_heading = "Events as a table")]
    events: bool,
    /// Format of the table [default: csv if FILE ends in .csv, otherwise jsonl]
    #[arg(
        long,
        value_enum,
        hide_possible_values = true,
        value_name = "jsonl|csv",
        requires = "events"
    )]
    #[arg(help_heading = "Events as a table")]
    format: Option<Format>,
    /// Export only events that match this template, one column per variable: 'deposit(Name, Amount)'
    #[arg(long, value_name = "TEMPLATE", value_parser = Template::parse, requires = "events")]
    #[arg(help_heading = "Events as a table")]
    term: Option<Template>,
    /// Also export the events of this space, merged by time; may be repeated
    #[arg(long = "with", value_name = "SPACE", requires = "events")]
    #[arg(help_heading = "Events as a table")]
    others: Vec<String>,
}

/// The result, as printed.
#[derive(Debug, Serialize)]
struct Exported {
    file: String,
    events: u64,
    bytes: u64,
}

impl EventArgs {
    pub(super) fn are_wanted(&self) -> bool {
        self.events
    }

    pub(super) async fn export(
        self,
        global: &Global,
        file: &Path,
        space: SpaceArg,
        span: Span,
    ) -> Result<Verdict, Failure> {
        let is_csv = file.extension().is_some_and(|of| of.eq_ignore_ascii_case("csv"));
        let by_name = if is_csv { Format::Csv } else { Format::Jsonl };
        let functor = self.term.as_ref().and_then(Template::functor);
        let filter = Filter { functor, ..Filter::default() };
        let others = self.others.into_iter().map(|name| SpaceArg { space: Some(name) });
        let mut merged = Merged::default();
        for space in std::iter::once(space).chain(others) {
            merged.add(Source::open(global, &space, span.clone(), filter.clone()).await?)?;
        }
        let mut target = Target::open(file)?;
        let mut progress = Progress::new("exporting");
        let mut writer =
            RowWriter::new(self.format.unwrap_or(by_name), self.term).map_err(Failure::of)?;
        let mut events = 0;
        while let Some(row) = merged.next().await? {
            events += u64::from(writer.add(&row).map_err(Failure::of)?);
            progress.at(row.index);
            if writer.len() >= PIECE {
                target.write(writer.take(target.spare()))?;
            }
        }
        target.write(writer.take(Vec::new()))?;
        let written = target.finish()?;
        progress.clear();
        if file == Path::new("-") {
            return Ok(Verdict::Yes);
        }
        let exported = Exported { file: file.display().to_string(), events, bytes: written };
        let Exported { file, events, bytes: size } = &exported;
        global.answer(&exported, format_args!("{file}: {events} events, {}", bytes(*size)))
    }
}

/// The events of a space.
struct Source {
    space: String,
    entries: Entries,
    /// Those of the command that was read last.
    rows: VecDeque<EventRow>,
}

impl Source {
    async fn open(
        global: &Global,
        space: &SpaceArg,
        span: Span,
        filter: Filter,
    ) -> Result<Self, Failure> {
        let source = source::Source::find(global, space).await?;
        let name = source.name(space).await?;
        if let Some(why) = source.lack_of_keys(space).await? {
            return Err(Failure::error(why));
        }
        source.warn_of_span(space, &span, "events").await?;
        let entries = Entries::open(source, space, span, filter).await?;
        Ok(Self { space: name, entries, rows: VecDeque::new() })
    }

    /// Reads on until there is an event. Returns whether there is one.
    async fn fill(&mut self) -> Result<bool, Failure> {
        while self.rows.is_empty() {
            let Some(entry) = self.entries.next().await? else { return Ok(false) };
            self.rows = EventRow::of(&self.space, &entry).map_err(Failure::error)?.into();
        }
        Ok(true)
    }
}

/// The events of several spaces by time. Those of one space keep their order.
#[derive(Default)]
struct Merged(Vec<Source>);

impl Merged {
    fn add(&mut self, source: Source) -> Result<(), Failure> {
        if self.0.iter().any(|known| known.space == source.space) {
            let why = format!("--with {}: this space is exported already", source.space);
            return Err(Failure::error(why));
        }
        self.0.push(source);
        Ok(())
    }

    async fn next(&mut self) -> Result<Option<EventRow>, Failure> {
        let mut next: Option<(usize, u64)> = None;
        for (nth, source) in self.0.iter_mut().enumerate() {
            if source.fill().await?
                && let Some(row) = source.rows.front()
                && next.is_none_or(|(_, time)| row.micros < time)
            {
                next = Some((nth, row.micros));
            }
        }
        Ok(next.and_then(|(nth, _)| self.0[nth].rows.pop_front()))
    }
}
