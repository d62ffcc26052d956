//! `synod repl` where no node runs: one is started for toplevels, and ends with the last of them.

use super::detach;
use super::foreground::NodeArgs;
use clap::{Args, Command, FromArgMatches};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;
use synod_api::{AgentInfo, Status};
use synod_cli::{Client, Failure, Global, Verb, Verdict, client, lock, say};
use synod_verbs::{down, repl};

/// How long another toplevel's node may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The verb `repl`, which starts a node if it needs one.
pub(super) static REPL: Verb = Verb {
    run: |given, global| {
        let toplevel = || (repl::REPL.run)(given, global);
        if global.is_remote() { toplevel() } else { with_node(global, toplevel) }
    },
    ..repl::REPL
};

/// Runs `toplevel` with a node on the data folder.
fn with_node(
    global: &Global,
    toplevel: impl FnOnce() -> Result<Verdict, Failure>,
) -> Result<Verdict, Failure> {
    let data = global.data()?;
    let client = Client::new(&data);
    // Waits for a toplevel that is ending the node.
    let users = Toplevels::join(&data);
    let starting = lock::lock(&data.join("toplevels.start")).ok();
    if !client::block_on(client.is_up())? {
        start(&data, &client, global)?;
    }
    drop(starting);
    let ended = toplevel();
    let marked = std::fs::read_to_string(mark(&data)).unwrap_or_default();
    if !marked.is_empty() && users.as_ref().is_some_and(Toplevels::is_last) {
        match client::block_on(running_agents(&client, &marked)).ok().flatten() {
            Some(0) => {
                client::block_on(down::stop(&client))?;
                drop(std::fs::remove_file(mark(&data)));
            }
            Some(_) => say(format_args!(
                "synod: the node that was started for the toplevel keeps running, because agents \
                 run on it: stop it with `synod down`"
            )),
            None => {}
        }
    }
    ended
}

/// The toplevels of a data folder: each holds a shared lock on one file. It is not in the folder `cli`, whose files are
/// taken for traces of a node that has run.
struct Toplevels(File);

impl Toplevels {
    /// `None` in a folder that is another user's: its node was not started for toplevels.
    fn join(data: &Path) -> Option<Self> {
        let file = lock::open(&data.join("toplevels.lock")).ok()?;
        file.lock_shared().ok()?;
        Some(Self(file))
    }

    /// Whether no other is left. No other starts then until this is dropped.
    fn is_last(&self) -> bool {
        self.0.try_lock().is_ok()
    }
}

/// The file with the process id of a node that was started for toplevels.
fn mark(data: &Path) -> PathBuf {
    data.join("cli").join("node-of-toplevels")
}

fn start(data: &Path, client: &Client, global: &Global) -> Result<(), Failure> {
    // As `synod up` would be started, by the same environment.
    let args = NodeArgs::augment_args(Command::new("up")).get_matches_from(["up"]);
    let args = NodeArgs::from_arg_matches(&args).map_err(|e| Failure::error(e.to_string()))?;
    match detach::start(data, &args, None, global.verbosity()) {
        Ok(_) => {
            let pid = client::block_on(process_id(client))?;
            let mark = mark(data);
            let marked = mark.parent().map_or(Ok(()), std::fs::create_dir_all);
            let marked = marked.and_then(|()| std::fs::write(&mark, pid));
            marked.map_err(|e| Failure::error(format!("{}: {e}", mark.display())))
        }
        // Somebody may be starting one by `synod up`.
        Err(failure) => client::block_on(async {
            let up = async {
                while !client.is_up().await.unwrap_or(false) {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            };
            tokio::time::timeout(START_TIMEOUT, up).await.map_err(|_| failure)
        }),
    }
}

async fn process_id(client: &Client) -> Result<String, Failure> {
    let status: Status = client.get("/v1/status").await?;
    Ok(status.pid.to_string())
}

/// Returns how many agents run, also those of other toplevels, if it is this node that runs.
async fn running_agents(client: &Client, pid: &str) -> Result<Option<usize>, Failure> {
    if process_id(client).await? != pid {
        return Ok(None);
    }
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
    Ok(Some(agents.iter().filter(|agent| !matches!(&*agent.state, "stopped" | "failed")).count()))
}
