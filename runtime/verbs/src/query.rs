//! `synod query GOAL`.

use super::answers;
use super::csv_out::{CsvArgs, variables};
use super::last_index::LastIndex;
use super::live;
use super::space_arg::SpaceArg;
use super::text_args::TextArgs;
use clap::Args;
use synod_api::{GoalRequest, LiveRequest};
use synod_cli::{Failure, Global, Verdict, units};
use synod_store::past::At;

/// Print the answers of a goal, solved in an agent's program on the facts of its space
#[derive(Debug, Args)]
#[command(after_help = "Prints X = 1. for each answer, true. if nothing is bound, and exits 0; \
                        prints false. and exits 1 if there is none. With --as-of, a time means the \
                        last command not after it; before the first there are no facts. What a goal writes to replicated predicates is kept, \
                        each write for itself: synod transact makes them one. With --live, a goal may write nothing.")]
pub(crate) struct Query {
    /// The goal, as at Prolog's toplevel
    goal: String,
    /// The agent in whose program it is solved [default: the only one]
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
    /// The maximum number of answers
    #[arg(long, env = "SYNOD_LIMIT", value_name = "N", hide_env = true,
          value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// On the facts as of this index, or this time: 2025-01-31T09:30:00Z, 09:30, 2h ago
    #[arg(long, env = "SYNOD_AS_OF", value_name = "INDEX|TIME", hide_env = true)]
    as_of: Option<At>,
    /// Let the goal neither write facts nor send anything
    #[arg(long, env = "SYNOD_READ_ONLY", hide_env = true, value_parser = units::switch())]
    read_only: bool,
    /// Go on: print + and an answer that has come since, - and one that has gone, until it is interrupted
    #[arg(long, env = "SYNOD_LIVE", hide_env = true, value_parser = units::switch(),
          conflicts_with_all = ["limit", "as_of", "csv"])]
    live: bool,
    #[command(flatten)]
    args: TextArgs,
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
            min_index: if as_of.is_some() { 0 } else { last_index.get() },
            as_of,
            read_only: self.read_only,
            bindings: self.args.into_bindings(),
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
        Ok(ended.verdict)
    }
}
