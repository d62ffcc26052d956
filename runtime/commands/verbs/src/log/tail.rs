//! `synod log tail`.

use super::super::space_arg::SpaceArg;
use super::source::{FilterArgs, path};
use clap::Args;
use synod_api::LogEntry;
use synod_cli::{Events, Failure, Global, Signals, Verdict, say};
use synod_store::past::Span;

/// Print new log entries as they arrive, until Ctrl-C
///
/// To resume after index I without missing an entry, use --from I+1.
#[derive(Debug, Args)]
pub(crate) struct Tail {
    #[command(flatten)]
    space: SpaceArg,
    #[command(flatten)]
    filter: FilterArgs,
    /// Start at this log index [default: the next entry]
    #[arg(long, value_name = "INDEX")]
    from: Option<u64>,
}

impl Tail {
    pub(super) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let mut signals = Signals::new()?;
        let client = global.client()?;
        let span = Span { from: self.from, ..Span::default() };
        let filter = self.filter.filter();
        let space = self.space.for_agent(&client, filter.agent.as_deref()).await?;
        if let Some(from) = self.from {
            let last = space.find(&client).await?.index;
            if from > last + 1 {
                say(format_args!(
                    "synod: the log ends at index {last} here, so nothing comes before it has reached {from}; after a restore, \
                     later indexes are those of other commands"
                ));
            }
        }
        let path = path(&space, &span, &filter, true);
        let mut out = global.out();
        let follow = async {
            let mut events: Events<LogEntry> = client.get_events(&path).await?;
            while let Some(entry) = events.next().await? {
                self.filter.style(&filter).print(&mut out, &entry)?;
            }
            Err(Failure::error(
                "the connection to the node was lost; see whether the node still runs: synod \
                 status",
            ))
        };
        tokio::select! {
            ended = follow => ended,
            () = signals.next() => Ok(Verdict::Yes),
        }
    }
}
