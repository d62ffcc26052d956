//! `synod diff TIME1 TIME2`.

use super::log::{Source, past};
use super::space_arg::SpaceArg;
use clap::Args;
use synod_api::FactDiff;
use synod_cli::client::block_on;
use synod_cli::{Events, Failure, Global, Out, Verb, Verdict, encode};
use synod_store::past::{At, diff, filter};

/// The verb `diff`.
pub static DIFF: Verb = Verb {
    path: &["diff"],
    command: || Diff::augment_args(clap::Command::new("diff")),
    run: |given, global| block_on(Verb::parse::<Diff>(given)?.run(global)),
    examples: &[("diff", &["synod diff yesterday now", "synod diff 09:30 now 'account(_, _)'"])],
};

/// Show how the facts changed between two points in time
///
/// A point in time is a log index, or a time in UTC: 2025-01-31T09:30:00Z, 2025-01-31, 09:30, 2h ago, yesterday or now.
/// Prints one fact per line, marked with - if it existed only at TIME1, and with + if it existed only at TIME2. Exits
/// with 1 if nothing changed.
///
/// To see what caused a change, run `synod log show --fact PATTERN`. Works whether or not the node is running.
#[derive(Debug, Args)]
pub(crate) struct Diff {
    /// Log index or time to compare from
    #[arg(value_name = "TIME1", value_parser = moment)]
    from: String,
    /// Log index or time to compare to
    #[arg(value_name = "TIME2", value_parser = moment)]
    to: String,
    /// Show only facts that match this pattern, such as 'account(alice, _)' or NAME/ARITY
    #[arg(value_parser = |text: &str| filter::fact(text).map(|_| text.to_owned()))]
    pattern: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
}

/// Checks an index or a time, and makes a time that depends on the clock independent of it.
fn moment(text: &str) -> Result<String, String> {
    Ok(match text.parse()? {
        At::Index(index) => index.to_string(),
        At::Time(time) => synod_api::rfc3339::format(time),
    })
}

impl Diff {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (mut out, mut verdict) = (global.out(), Verdict::No);
        let source = Source::find(global, &self.space).await?;
        source.warn_of_keys(&self.space).await?;
        match source {
            Source::Node(client) => {
                let parts = [
                    Some(format!("from={}&to={}", encode(&self.from), encode(&self.to))),
                    self.pattern.as_deref().map(|fact| format!("fact={}", encode(fact))),
                    self.space.space.as_deref().map(|name| format!("space={}", encode(name))),
                ];
                let query = parts.into_iter().flatten().collect::<Vec<_>>().join("&");
                let path = format!("/v1/log/diff?{query}");
                let mut changes: Events<FactDiff> = client.get_events(&path).await?;
                while let Some(change) = changes.next().await? {
                    verdict = Verdict::Yes;
                    print(&mut out, &change)?;
                }
            }
            Source::Folder(folder) => {
                let at = |text: &str| text.parse::<At>().map_err(Failure::error);
                let goal = self.pattern.as_deref().map(filter::fact).transpose();
                let goal = goal.map_err(Failure::error)?;
                let changes = diff(&past(&folder)?, at(&self.from)?, at(&self.to)?, goal.as_ref());
                for change in changes.map_err(|e| Failure::error(e.to_string()))? {
                    verdict = Verdict::Yes;
                    print(&mut out, &change)?;
                }
            }
        }
        Ok(verdict)
    }
}

fn print(out: &mut Out, change: &FactDiff) -> Result<(), Failure> {
    let sign = if change.what == "assert" { '+' } else { '-' };
    out.either(change, format_args!("{sign}{}", change.term))
}
