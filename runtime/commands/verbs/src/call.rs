//! `synod call AGENT GOAL`.

use super::answers;
use super::last_index::LastIndex;
use super::space_arg::space_running;
use super::text_args::TextArgs;
use clap::Args;
use synod_api::GoalRequest;
use synod_cli::client::block_on;
use synod_cli::{Failure, Global, Verb, Verdict};

/// The verb `call`.
pub static CALL: Verb = Verb {
    path: &["call"],
    command: || Call::augment_args(clap::Command::new("call")),
    run: |given, global| block_on(Verb::parse::<Call>(given)?.run(global)),
    examples: &[(
        "call",
        &["synod call bank 'account(alice, X)'", "synod call clock@beta 'now(T)'"],
    )],
};

/// Call an agent on any node, and print the answers
///
/// The agent solves the goal on the node where it runs. Answers are printed as they arrive, and Ctrl-C also cancels the
/// goal on that node. This node must be a member of the agent's space.
///
/// Exits with 1 if the goal has no answer, or if the agent does not exist.
#[derive(Debug, Args)]
pub(crate) struct Call {
    /// Name of the agent, or NAME@NODE for the agent on a specific node
    agent: String,
    /// Prolog goal, as you would type it at the toplevel
    goal: String,
    /// Space that the agent runs in
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
    /// Maximum number of answers to print
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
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
            seen_index: last_index.as_ref().map_or(0, LastIndex::get),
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
