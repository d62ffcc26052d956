//! `synod query GOAL`.

use super::answers;
use super::csv_out::{CsvArgs, variables};
use super::last_index::LastIndex;
use super::live;
use super::space_arg::SpaceArg;
use super::text_args::TextArgs;
use super::user_args::UserArgs;
use clap::Args;
use synod_api::{GoalRequest, LiveRequest};
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verb, Verdict};
use synod_store::past::At;

/// The verb `query`.
pub static QUERY: Verb = Verb {
    path: &["query"],
    command: || Query::augment_args(clap::Command::new("query")),
    run: |given, global| block_on(Verb::parse::<Query>(given)?.run(global)),
    examples: &[(
        "query",
        &["synod query 'account(alice, X)'", "synod query --limit 5 'account(Name, X)'"],
    )],
};

/// Solve a goal in an agent's program, and print the answers
///
/// The goal sees the facts of the agent's space. Each answer is printed like `X = 1.`, or as `true.` if it binds no
/// variable. If there is no answer, the command prints `false.` and exits with 1.
///
/// A goal that writes is one transaction: if it fails or throws, nothing is written. `synod transact` takes only the first
/// answer, and is safe to repeat.
#[derive(Debug, Args)]
pub(crate) struct Query {
    /// Prolog goal, as you would type it at the toplevel
    goal: String,
    /// Agent whose program solves the goal [default: the only agent]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
    /// Maximum number of answers to print
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Query the facts as of this log index or time, such as 2025-01-31T09:30:00Z, 09:30 or 2h ago
    ///
    /// A time selects the last log entry at or before that time. Before the first entry there are no facts.
    #[arg(long, value_name = "INDEX|TIME")]
    as_of: Option<At>,
    /// Forbid the goal to write facts or send anything
    #[arg(long)]
    read_only: bool,
    /// Keep running, and print each new answer with + and each removed answer with -
    ///
    /// Runs until you press Ctrl-C. The goal must not write.
    #[arg(long, conflicts_with_all = ["limit", "as_of", "csv"])]
    live: bool,
    #[command(flatten)]
    args: TextArgs,
    #[command(flatten)]
    user: UserArgs,
    #[command(flatten)]
    table: CsvArgs,
}

impl Query {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        if self.live {
            let request = LiveRequest {
                goal: self.goal,
                agent: self.agent,
                space: self.space.space,
                bindings: self.args.into_bindings(),
                act_as: self.user.into_request(),
                visitor: None,
            };
            return live::follow(global, &client, &request).await;
        }
        let (space, info) = self.space.for_goal(&client, self.agent.as_deref()).await?;
        let mut last_index = LastIndex::load(global, &info);
        let as_of = space.as_of(&client, self.as_of).await?;
        let sheet = self.table.sheet(global, &client, &space, || variables(&self.goal)).await?;
        let request = GoalRequest {
            terms: sheet.is_some(),
            goal: self.goal,
            agent: self.agent,
            space: space.space,
            limit: self.limit,
            seen_index: if as_of.is_some() { 0 } else { last_index.get() },
            as_of,
            read_only: self.read_only,
            bindings: self.args.into_bindings(),
            act_as: self.user.into_request(),
            ..GoalRequest::default()
        };
        let may_miss = request.agent.is_some() && as_of.is_none();
        let events = answers::ask(&client, "/v1/query", &request, may_miss).await;
        let ended = match sheet {
            Some(sheet) => answers::print_table(global, &request.goal, events?, sheet).await?,
            None => answers::print_all(global, &request.goal, events).await?,
        };
        if as_of.is_none() {
            last_index.update_by_read(ended.index, ended.is_stale);
        }
        if ended.verdict == Verdict::No {
            super::no_answer::explain(global, &client, &request).await;
        }
        Ok(ended.verdict)
    }
}
