//! `synod call AGENT GOAL`.

use super::answers;
use super::last_index::LastIndex;
use super::space_arg::space_running;
use super::text_args::TextArgs;
use clap::Args;
use synod_api::GoalRequest;
use synod_cli::{Failure, Global, Verdict};

/// Print the answers of a goal, solved by an agent on the node where it runs, whichever that is
#[derive(Debug, Args)]
#[command(
    after_help = "Answers come one by one; Ctrl-C ends the goal there. Only agents of spaces that \
                        this node is a member of answer. Exit 1 if there is no answer, or no such agent."
)]
pub(crate) struct Call {
    /// The agent; NAME@NODE for that of one node
    agent: String,
    /// The goal, as at Prolog's toplevel
    goal: String,
    /// The space that the agent is in
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
    /// The maximum number of answers
    #[arg(long, env = "SYNOD_LIMIT", value_name = "N", hide_env = true,
          value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    #[command(flatten)]
    args: TextArgs,
}

impl Call {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let space = space_running(&client, &self.agent, self.space.as_deref()).await;
        let last_index = space.as_ref().map(|space| LastIndex::load(global, space));
        let request = GoalRequest {
            goal: self.goal,
            agent: Some(self.agent),
            space: self.space.or(space.map(|space| space.name)),
            limit: self.limit,
            min_index: last_index.as_ref().map_or(0, LastIndex::get),
            bindings: self.args.into_bindings(),
            ..GoalRequest::default()
        };
        let events = answers::ask(&client, "/v1/call", &request, true).await;
        let ended = answers::print_all(global, &request.goal, events).await?;
        if let Some(mut last_index) = last_index {
            last_index.update_by_read(ended.index, ended.is_stale);
        }
        Ok(ended.verdict)
    }
}
