//! `synod pending`: schedules and activities.

use super::space_arg::SpaceArg;
use clap::Args;
use synod_api::{PendingEntry, PendingKind, PendingRequest};
use synod_cli::{Failure, Global, Verdict, say, units};
use synod_term::text::{Dialect, read_named_as_written};

/// List or cancel pending activities and scheduled events
///
/// Activities are listed first, with their failed attempts and last error. When an activity is cancelled, its agent
/// receives on(activity(Key, error(cancelled))). Exits with 1 if nothing matches the pattern.
#[derive(Debug, Args)]
pub(crate) struct Pending {
    /// Select only items whose event or key unifies with this term, such as 'charge(_)'
    pattern: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
    /// Select only items of this kind
    #[arg(long, env = "SYNOD_KIND", hide_env = true, value_parser = ["activity", "schedule"])]
    kind: Option<String>,
    /// Select only the activities of this agent
    #[arg(long, env = "SYNOD_OF", value_name = "AGENT", hide_env = true)]
    of: Option<String>,
    /// Cancel all items that match the pattern
    #[arg(long, env = "SYNOD_CANCEL", hide_env = true, requires = "pattern", conflicts_with = "limit",
          value_parser = units::switch())]
    cancel: bool,
    /// Maximum number of items to print [default: 1000]
    #[arg(long, env = "SYNOD_LIMIT", value_name = "N", hide_env = true)]
    limit: Option<u64>,
}

impl Pending {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let Self { pattern, space, kind, of: agent, cancel, limit } = self;
        let read =
            pattern.as_deref().and_then(|text| read_named_as_written(text, Dialect::Scryer).ok());
        let mut names = read.iter().flat_map(|read| &read.variables).map(|(name, _)| name);
        if cancel && let Some(name) = names.find(|name| !name.starts_with('_')) {
            return Err(Failure::error(format!(
                "{name} is a variable, which matches anything: write _ if that is meant, and put a name into quotes"
            )));
        }
        let kind = kind
            .map(|it| if it == "activity" { PendingKind::Activity } else { PendingKind::Schedule });
        let request = PendingRequest { space: space.space, pattern, kind, agent, limit };
        let path = if cancel { "/v1/pending/cancel" } else { "/v1/pending" };
        let found = global.client()?.post::<synod_api::Pending>(path, &request).await;
        let found = found.map_err(|e| e.in_text(request.pattern.as_deref().unwrap_or_default()))?;
        let mut out = global.out();
        for entry in &found.entries {
            out.either(entry, line(entry))?;
        }
        match (found.entries.len() as u64, found.total) {
            (_, total) if cancel => say(format_args!("synod: {total} cancelled")),
            (shown, total) if shown < total => {
                say(format_args!("synod: these are {shown} of {total}: give a pattern, or --limit"))
            }
            _ => {}
        }
        Ok(if found.total == 0 && request.pattern.is_some() { Verdict::No } else { Verdict::Yes })
    }
}

fn line(entry: &PendingEntry) -> String {
    let PendingEntry { term, due, repeats, agent, attempts, last_error, .. } = entry;
    let kind = agent.as_ref().map_or("schedule".to_owned(), |it| format!("activity of {it}"));
    let failed =
        attempts.zip(last_error.as_ref()).map(|(n, why)| format!("attempt {n} failed: {why}"));
    let ended = entry.result_at.as_ref().map(|at| format!("its result at {at} is not handled yet"));
    let parts = [&kind, term, ended.as_deref().or(due.as_deref()).unwrap_or("now")];
    parts
        .into_iter()
        .chain(repeats.as_deref())
        .chain(failed.as_deref())
        .collect::<Vec<_>>()
        .join("  ")
}
