//! `synod pending`: schedules, activities and workflows.

use super::space_arg::SpaceArg;
use super::workflow::lines;
use crate::page::Page;
use clap::Args;
use serde_json::json;
use synod_api::MAX_PENDING;
use synod_api::workflows::{MAX_LISTED, WorkflowStatus, Workflows, WorkflowsRequest};
use synod_api::{Code, PendingEntry, PendingKind, PendingRequest};
use synod_cli::client::block_on;
use synod_cli::{CallError, Failure, Global, Verb, Verdict, say};
use synod_term::text::{Dialect, read_named_as_written};

const NOT_CANCELLED: &str =
    "workflows are not cancelled by a pattern: use `synod workflow cancel KEY`";

/// The verb `pending`.
pub static PENDING: Verb = Verb {
    path: &["pending"],
    command: || Pending::augment_args(clap::Command::new("pending")),
    run: |given, global| block_on(Verb::parse::<Pending>(given)?.run(global)),
    examples: &[("pending", &["synod pending", "synod pending --cancel 'charge(17)'"])],
};

/// List pending activities, scheduled events and workflows
///
/// Activities are listed first, with their failed attempts and last error. When an activity is cancelled, its agent
/// receives on(activity(Key, error(cancelled))). Exits with 1 if nothing matches the pattern.
///
/// Workflows come last, each with its own activities and deadlines. --cancel leaves them alone: see `synod workflow`.
#[derive(Debug, Args)]
pub(crate) struct Pending {
    /// Select only items whose event or key unifies with this term, such as 'charge(_)'
    pattern: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
    /// Select only items of this kind
    #[arg(long, value_parser = ["activity", "schedule", "workflow"])]
    kind: Option<String>,
    /// Select only the activities and workflows of this agent
    #[arg(long, value_name = "AGENT")]
    of: Option<String>,
    /// Cancel all activities and schedules that match the pattern
    #[arg(long, requires = "pattern", conflicts_with = "limit")]
    cancel: bool,
    /// Emit the events of all schedules that match the pattern now; those that recur keep their times
    #[arg(long, requires = "pattern", conflicts_with_all = ["limit", "cancel", "kind", "of"])]
    run_now: bool,
    /// Maximum number of items to print [default: 1000 and 100 workflows at a terminal, otherwise all]
    #[arg(long, value_name = "N")]
    limit: Option<u64>,
}

impl Pending {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let Self { pattern, space, kind, of: agent, cancel, run_now, limit } = self;
        let read =
            pattern.as_deref().and_then(|text| read_named_as_written(text, Dialect::Scryer).ok());
        let mut names = read.iter().flat_map(|read| &read.variables).map(|(name, _)| name);
        if (cancel || run_now)
            && let Some(name) = names.find(|name| !name.starts_with('_'))
        {
            return Err(Failure::error(format!(
                "{name} is a variable, which matches anything: write _ if that is meant, and put a name into quotes"
            )));
        }
        // What is cancelled or run is only counted beyond a page.
        let page = if cancel || run_now { Page::First(limit) } else { Page::of(limit, global) };
        let of_workflows = WorkflowsRequest {
            space: space.space.clone(),
            agent: agent.clone(),
            pattern: pattern.clone(),
            status: WorkflowStatus::ALL
                .into_iter()
                .filter(|it| *it != WorkflowStatus::Ended)
                .collect(),
            limit: page.limit(MAX_LISTED).map(|it| it.min(MAX_LISTED)),
        };
        if kind.as_deref() == Some("workflow") {
            if cancel {
                return Err(Failure::error(NOT_CANCELLED));
            }
            let found = global.client()?.post("/v1/workflows", &of_workflows).await;
            let found = found.map_err(|e| e.in_text(pattern.as_deref().unwrap_or_default()))?;
            return Ok(if print_workflows(global, &found, page)? || pattern.is_none() {
                Verdict::Yes
            } else {
                Verdict::No
            });
        }
        let kind = kind
            .map(|it| if it == "activity" { PendingKind::Activity } else { PendingKind::Schedule });
        let request = PendingRequest {
            space: space.space,
            pattern,
            kind,
            agent,
            limit: page.limit(MAX_PENDING),
        };
        let path = match (cancel, run_now) {
            (true, _) => "/v1/pending/cancel",
            (_, true) => "/v1/pending/run",
            _ => "/v1/pending",
        };
        let found = global.client()?.post::<synod_api::Pending>(path, &request).await;
        let found = found.map_err(|e| e.in_text(request.pattern.as_deref().unwrap_or_default()))?;
        let mut out = global.out();
        for entry in &found.entries {
            out.either(entry, line(entry))?;
        }
        match (found.entries.len() as u64, found.total) {
            (_, total) if cancel => say(format_args!("synod: {total} cancelled")),
            (_, total) if run_now => {
                say(format_args!("synod: {total} run"));
                return Ok(if total > 0 { Verdict::Yes } else { Verdict::No });
            }
            (shown, total) if shown < total => page.tell_of_more(&format!("{shown} of {total}"))?,
            _ => {}
        }
        let mut is_found = found.total > 0;
        if kind.is_none() {
            let left =
                limit.map(|it| it.saturating_sub(found.entries.len() as u64).min(MAX_LISTED));
            let limit = if cancel { Some(0) } else { left.or(of_workflows.limit) };
            let request = WorkflowsRequest { limit, ..of_workflows };
            match global.client()?.post::<Workflows>("/v1/workflows", &request).await {
                Ok(found) if !cancel => is_found |= print_workflows(global, &found, page)?,
                Ok(found) if found.more => say(format_args!("synod: {NOT_CANCELLED}")),
                Ok(_) => {}
                // The agent has no workflows, or the node is from before them.
                Err(CallError::ErrorReply(why))
                    if matches!(why.code, Code::NotFound | Code::Forbidden) => {}
                Err(why) => return Err(why.into()),
            }
        }
        Ok(if is_found || request.pattern.is_none() { Verdict::Yes } else { Verdict::No })
    }
}

/// Returns whether there are any. In JSON they have the fields by which other lines are told apart.
fn print_workflows(global: &Global, found: &Workflows, page: Page) -> Result<bool, Failure> {
    let mut out = global.out();
    for it in &found.workflows {
        let mut object = json!(it);
        (object["kind"], object["term"]) = (json!("workflow"), json!(it.key));
        out.either(&object, lines::details(it))?;
    }
    lines::tell_of_more(found, page)?;
    Ok(found.more || !found.workflows.is_empty())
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
