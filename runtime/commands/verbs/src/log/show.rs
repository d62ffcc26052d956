//! `synod log show`.

use super::super::space_arg::SpaceArg;
use super::entries::Entries;
use super::source::{FilterArgs, Source, SpanArgs};
use super::style::Style;
use clap::Args;
use std::collections::VecDeque;
use synod_api::LogEntry;
use synod_cli::{Failure, Global, Out, Progress, Verdict};
use synod_store::past::{Filter, filter};

/// Print what has happened in a space, one line for each commit
///
/// Each line shows the time, the index, the writer and the changes: +fact was asserted, -fact was retracted, and !event
/// was emitted. The changes of a call are followed by its predicate and its caller: (in add/2 for user(ann)). Deployments,
/// activities and the steps of workflows are in brackets. --all and --json also show Synod's own bookkeeping.
/// Exits with 1 if no entry matches. Works whether or not the node is running.
#[derive(Debug, Args)]
pub(crate) struct Show {
    #[command(flatten)]
    space: SpaceArg,
    #[command(flatten)]
    filter: FilterArgs,
    /// Show only changes to facts that match this pattern, such as 'account(alice, _)'
    #[arg(long, value_name = "PATTERN",
          value_parser = |text: &str| filter::fact(text).map(|_| text.to_owned()))]
    fact: Option<String>,
    #[command(flatten)]
    span: SpanArgs,
    /// Show only the last N matching entries
    #[arg(short = 'n', long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    /// Print nothing; the exit status tells whether an entry matches
    #[arg(short, long)]
    quiet: bool,
}

impl Show {
    pub(super) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let span = self.span.span();
        let filter = Filter { fact: self.fact, ..self.filter.filter() };
        let mut printer = Printer {
            style: self.filter.style(&filter),
            out: global.out(),
            limit: self.limit,
            last: VecDeque::new(),
        };
        let mut verdict = Verdict::No;
        let mut progress = Progress::new("looking");
        let client = global.client()?;
        let space = self.space.for_agent(&client, filter.agent.as_deref()).await?;
        let source = Source::find(global, &space).await?;
        source.warn_of_keys(&space).await?;
        if !self.quiet {
            source.warn_of_span(&space, &span, "commands").await?;
        }
        let mut entries = Entries::open(source, &space, span, filter).await?;
        while let Some(entry) = entries.next().await? {
            verdict = Verdict::Yes;
            if self.quiet {
                return Ok(verdict);
            }
            progress.clear();
            let index = entry.index;
            printer.entry(entry)?;
            progress.at(index);
        }
        progress.clear();
        printer.finish()?;
        Ok(verdict)
    }
}

/// Prints entries as they come, or the last ones at the end.
struct Printer {
    style: Style,
    out: Out,
    limit: Option<u32>,
    last: VecDeque<LogEntry>,
}

impl Printer {
    fn entry(&mut self, entry: LogEntry) -> Result<(), Failure> {
        let Some(limit) = self.limit else { return self.style.print(&mut self.out, &entry) };
        if !self.out.is_json() && self.style.line(&entry).is_none() {
            return Ok(());
        }
        if self.last.len() >= limit as usize {
            self.last.pop_front();
        }
        self.last.push_back(entry);
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Failure> {
        self.last.drain(..).try_for_each(|entry| self.style.print(&mut self.out, &entry))
    }
}
