//! `synod space create`.

use super::members::show;
use super::space_arg::remark_on_default;
use crate::last_index::LastIndex;
use clap::Args;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use synod_api::{CreateSpace, JoinSpace, Members, TicketInfo, TicketRequest};
use synod_cli::{Client, Failure, Global, Verdict, say};

/// How long the nodes may take until all of them vote.
const VOTERS_TIMEOUT: Duration = Duration::from_secs(30);
/// The interval at which the members are looked at.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long the ticket for the other nodes is valid, in seconds.
const TICKET_SECONDS: u64 = 300;

/// The arguments of `create`.
#[derive(Debug, Args)]
pub(crate) struct Create {
    /// Name of the new space
    name: String,
    /// Restore the space from a file written by `synod backup`, or from a folder of such files
    #[arg(long, value_name = "BACKUP")]
    from: Option<PathBuf>,
    /// Space to restore from the backup [default: the space of the same name, or the only one besides local]
    #[arg(long, value_name = "NAME")]
    space: Option<String>,
    /// Skip the backup's log entries before its newest snapshot; faster for long logs
    #[arg(long)]
    recent: bool,
    /// Also join the node of this data folder to the space, and start that node if needed; may be repeated
    #[arg(long, value_name = "DIR", value_delimiter = ',')]
    with: Vec<PathBuf>,
    /// Create the space even if a peer has a space of the same name
    #[arg(long)]
    separate: bool,
}

impl Create {
    pub(super) async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let Self { name, from, space, recent, with, separate } = self;
        let others = with.iter().map(|data| absolute(data)).collect::<Result<Vec<_>, _>>()?;
        if !others.is_empty() {
            start(&global.data()?).await?;
        }
        let mut members: Members = match from {
            None => client.post("/v1/spaces", &CreateSpace { name, separate }).await?,
            Some(from) => {
                let from = absolute(&from)?;
                let request = json!({"name": name, "from": from, "space": space, "recent": recent});
                let members: Members = client.post("/v1/spaces/restore", &request).await?;
                // Queries then wait for the handlers of the backup's events.
                LastIndex::of_id(global, &members.id).update(members.index);
                members
            }
        };
        if !others.is_empty() {
            members = share(client, &members.space, &others).await?;
        }
        remark_on_default(client, &members.space).await;
        show(&members, global)
    }
}

/// Has the nodes of other data folders join a space, and waits until all of them vote.
async fn share(client: &Client, space: &str, others: &[PathBuf]) -> Result<Members, Failure> {
    let query = format!("?space={}", synod_cli::encode(space));
    let uses = u32::try_from(others.len()).ok();
    let request = TicketRequest { uses, seconds: Some(TICKET_SECONDS), restricted: false };
    let path = format!("/v1/spaces/tickets{query}");
    let TicketInfo { ticket, .. } = client.post(&path, &request).await?;
    for data in others {
        start(data).await?;
        let join = JoinSpace { ticket: ticket.clone(), name: None, observe: false };
        let joined: Result<Members, _> = Client::new(data).post("/v1/spaces/join", &join).await;
        joined.map_err(|e| Failure::from(e).at(&data.display().to_string()))?;
    }
    let begun = Instant::now();
    loop {
        let members: Members = client.get(&format!("/v1/spaces/members{query}")).await?;
        let voters = members.members.iter().filter(|member| member.part == "voter").count();
        if voters > others.len() {
            return Ok(members);
        }
        if begun.elapsed() > VOTERS_TIMEOUT {
            say(format_args!(
                "synod: not all of the nodes are voters yet: see synod space members {space}"
            ));
            return Ok(members);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Starts the node of a data folder in the background, unless it runs. It finds no others by itself.
async fn start(data: &Path) -> Result<(), Failure> {
    if Client::new(data).is_up().await? {
        return Ok(());
    }
    let program = std::env::current_exe().map_err(|e| {
        Failure::error(format!("cannot find the path of the synod executable: {e}"))
    })?;
    let mut up = Command::new(&program);
    up.args(["up", "--detach", "--no-mdns", "--data"]).arg(data).env_remove("SYNOD_JSON");
    if std::env::var_os("SYNOD_LISTEN").is_none() {
        up.args(["--listen", "/ip4/127.0.0.1/tcp/0"]);
    }
    let ended = up.stdin(Stdio::null()).stdout(Stdio::null()).status();
    let ended = ended.map_err(|e| Failure::error(format!("{}: {e}", program.display())))?;
    // The node has said why.
    if ended.success() { Ok(()) } else { Err(Failure::Reported) }
}

fn absolute(path: &Path) -> Result<PathBuf, Failure> {
    std::path::absolute(path).map_err(|e| Failure::error(format!("{}: {e}", path.display())))
}
