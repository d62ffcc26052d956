//! `synod up`.

use super::agent_options::OptionArgs;
use super::foreground::{self, Foreground, NodeArgs};
use super::{detach, monitor};
use clap::Args;
use serde_json::json;
use std::path::Path;
use synod_api::SOCKET_NAME;
use synod_api::Status;
use synod_cli::{CallError, Client, Failure, Global, Out, Verb, Verdict, client};
use tracing::level_filters::LevelFilter;

/// The verb `up`.
pub(super) static UP: Verb = Verb {
    path: &["up"],
    command: || Up::augment_args(clap::Command::new("up")),
    run: |given, global| Verb::parse::<Up>(given)?.run(global),
    examples: &[("up", &["synod up --detach --node alpha"])],
};

/// Start a node and its agents
///
/// Starts the node of the data folder, with the agents that were left on it by `synod run --detach` or `synod deploy`.
///
/// The permissions and limits are for all deployed agents. An agent of `synod run` has those of that command.
#[derive(Debug, Args)]
pub(crate) struct Up {
    /// Run the node in the background, and return once it is ready; it logs to DATA/node.log
    #[arg(long)]
    detach: bool,
    #[command(flatten)]
    options: OptionArgs,
    #[command(flatten)]
    node: NodeArgs,
    /// Set in the background process
    #[arg(long, hide = true)]
    in_background: bool,
}

impl Up {
    pub(crate) fn run(mut self, global: &Global) -> Result<Verdict, Failure> {
        let data = global.data()?;
        if !self.in_background {
            let is_replica = self.node.cluster.cluster.is_some();
            self.node.deployed_options = Some(self.options.options(is_replica)?);
        }
        if self.detach && !self.in_background {
            refuse_if_up(&data)?;
            let user = monitor::prepare_user(global, &data, &self.node)?;
            detach::start(&data, &self.node, user.as_ref(), global.verbosity())?;
            print_ready(&mut global.out(), &data)?;
            return Ok(Verdict::Yes);
        }
        if self.in_background {
            detach::leave_terminal()?;
        }
        let monitor = monitor::separate_privileges(global, &data, &self.node)?;
        foreground::block_on(global, LevelFilter::INFO, self.node.log_json, async {
            let mut foreground = Foreground::start(&data, self.node, monitor).await?;
            // The process that waits for this line may be gone.
            drop(print_ready(&mut global.out(), &data));
            foreground.stop_requested().await;
            foreground.stop().await?;
            Ok(Verdict::Yes)
        })
    }
}

/// Fails if a node runs on the folder. Otherwise only the log of the new process would say so.
fn refuse_if_up(data: &Path) -> Result<(), Failure> {
    client::block_on(async {
        let client = Client::new(data);
        if client.is_up().await? {
            let Status { node, pid, .. } = match client.get("/v1/status").await {
                // The node has ended meanwhile.
                Err(CallError::NoReply(_) | CallError::NoNode(_)) => return Ok(()),
                status => status?,
            };
            let data = data.display();
            return Err(Failure::error(format!(
                "node {node} (process {pid}) runs on {data} already; stop it with: \
                 synod down --data {data}"
            )));
        }
        Ok(())
    })
}

fn print_ready(out: &mut Out, data: &Path) -> Result<(), Failure> {
    let socket = data.join(SOCKET_NAME);
    if out.is_json() {
        return out.json(&json!({ "listening": socket }));
    }
    out.line(format_args!("listening on {}", socket.display()))
}
