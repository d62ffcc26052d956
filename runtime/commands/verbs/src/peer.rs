//! `synod peer`, and those of its verbs that have no file of their own.

use super::{peer_listen, peer_log};
use clap::{Args, Subcommand};
use serde_json::json;
use std::path::{Path, PathBuf};
use synod_api::{
    AddressRequest, ConnectionInfo, GuestInfo, KnownPeer, MeInfo, NodeRecord, PeerAnswer,
    PeerRequest, PeerStats,
};
use synod_bridge::{IDENTITY_FILE, Identity, PrivateKey};
use synod_cli::client::block_on;
use synod_cli::{
    CallError, Client, Failure, Global, Table, Verb, Verdict, say,
    table::{bytes, seconds},
};

/// The verb `peer`.
pub static PEER: Verb = Verb {
    path: &["peer"],
    command: || Peer::augment_subcommands(Verb::with_subcommands("peer")),
    run: |given, global| block_on(Verb::parse::<Peer>(given)?.run(global)),
    examples: &[
        ("peer id", &["synod peer id"]),
        ("peer own", &["synod peer own"]),
        (
            "peer listen",
            &[
                "synod peer listen ws",
                "synod peer listen /ip4/0.0.0.0/tcp/4002/ws",
                "synod peer listen --stop /ip4/0.0.0.0/tcp/4002/ws",
            ],
        ),
        ("peer servers", &["synod peer servers"]),
        ("peer log", &["synod peer log", "synod peer log --no-follow --json"]),
        ("peer known", &["synod peer known"]),
        ("peer connections", &["synod peer connections"]),
        ("peer nodes", &["synod peer nodes"]),
        (
            "peer connect",
            &[
                "synod peer connect alpha:4001",
                "synod peer connect ws://192.0.2.1:4002",
                "synod peer connect /ip4/192.0.2.1/tcp/4001",
            ],
        ),
        (
            "peer disconnect",
            &["synod peer disconnect beta", "synod peer disconnect 192.0.2.7:4001"],
        ),
        ("peer add", &["synod peer add /ip4/192.0.2.1/tcp/4001"]),
        ("peer rm", &["synod peer rm /ip4/192.0.2.1/tcp/4001"]),
        ("peer stats", &["synod peer stats"]),
        (
            "peer files",
            &["synod peer files --out site", "synod peer files --out site --host p2p.example.org"],
        ),
        ("peer key", &["synod peer key network.key"]),
    ],
};

/// Manage this node's connections and address book
#[derive(Debug, Subcommand)]
pub(crate) enum Peer {
    /// Print this node's peer id; works whether or not the node is running
    Id,
    /// Print this node's addresses for use with --peer, and the addresses at which peers see it
    Own,
    Listen(peer_listen::Listen),
    /// List the listeners: the requested address, who requested it, and the actual addresses
    Servers,
    Log(peer_log::Log),
    /// List the address book: peers, their addresses, and how often dialing succeeded
    Known,
    /// List the open connections
    Connections,
    /// List the known nodes and their agents
    Nodes,
    /// Connect to the peer at an address
    Connect(Address),
    /// Disconnect from a peer, and do not dial it again for a minute
    Disconnect(PeerArg),
    /// Add the peer at an address, and stay connected to it
    Add(Address),
    /// Remove a peer or one address from the address book
    Rm(PeerArg),
    /// Print counters for messages, gossip and refusals
    Stats,
    /// Create a shared key file for `synod up --private`
    Key(Key),
    Files(super::peer_files::Files),
}

/// An address.
#[derive(Debug, Args)]
pub(crate) struct Address {
    /// Address such as `alpha:4001`, `ws://alpha:4002`, `wss://alpha` or /ip4/192.0.2.1/tcp/4001; append /p2p/ID if you
    /// know the peer's id
    address: String,
}

/// A peer.
#[derive(Debug, Args)]
pub(crate) struct PeerArg {
    /// Peer id, node name, or an address as for `synod peer connect`
    peer: String,
}

/// The arguments of `key`.
#[derive(Debug, Args)]
pub(crate) struct Key {
    /// File to create; an existing file is not overwritten
    file: PathBuf,
}

impl Peer {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::Id => id(&client, global).await,
            Self::Own => peer_listen::own(&client, global).await,
            Self::Listen(listen) => listen.run(&client, global).await,
            Self::Servers => peer_listen::servers(&client, global).await,
            Self::Log(log) => log.run(&client, global).await,
            Self::Known => known(&client, global).await,
            Self::Connections => connections(&client, global).await,
            Self::Nodes => nodes(&client, global).await,
            Self::Connect(Address { address }) => {
                change(&client, "connect", &AddressRequest { address }, global).await
            }
            Self::Disconnect(PeerArg { peer }) => {
                change(&client, "disconnect", &PeerRequest { peer }, global).await
            }
            Self::Add(Address { address }) => {
                change(&client, "add", &AddressRequest { address }, global).await
            }
            Self::Rm(PeerArg { peer }) => {
                change(&client, "remove", &PeerRequest { peer }, global).await
            }
            Self::Stats => stats(&client, global).await,
            Self::Key(Key { file }) => key(&file, global),
            Self::Files(files) => files.run(&client, global).await,
        }
    }
}

/// Prints the node's id, which is read from the data folder if the node does not run.
async fn id(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    if client.is_up().await? {
        let me: MeInfo = client.get("/v1/peers/id").await?;
        return global.answer(&me, &me.peer);
    }
    let data = &global.data()?;
    let file = data.join(IDENTITY_FILE);
    if !file.exists() {
        say(format_args!(
            "synod: {} is not there yet: the node gets its identity when it first takes part in a \
             network (synod up --listen /ip4/0.0.0.0/tcp/4001)",
            file.display()
        ));
        return Ok(Verdict::No);
    }
    let identity = Identity::of_folder(data).map_err(|e| Failure::error(e.to_string()))?;
    global.answer(&json!({ "peer": identity.id().to_string() }), identity.id())
}

async fn known(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let known: Vec<KnownPeer> = client.get("/v1/peers/known").await?;
    let mut table = Table::new(["PEER", "NODE", "STATE", "REACHED", "FAILED", "ADDRESS"]);
    for known in &known {
        let state = match (known.connected, known.wanted) {
            (true, _) => "connected",
            (false, true) => "wanted",
            (false, false) => "known",
        };
        let peer = known.peer.clone().unwrap_or_else(|| "-".to_owned());
        let node = known.node.clone().unwrap_or_else(|| "-".to_owned());
        let mut row = |reached: String, failed: String, address: &str| {
            let row =
                [peer.clone(), node.clone(), state.to_owned(), reached, failed, address.to_owned()];
            table.highlighted_row(known.wanted && !known.connected, row);
        };
        if known.addresses.is_empty() {
            row("-".to_owned(), "-".to_owned(), "-");
        }
        for address in &known.addresses {
            row(address.successes.to_string(), address.failures.to_string(), &address.address);
        }
    }
    table.answer(&known, &mut global.out())
}

async fn connections(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let connections: Vec<ConnectionInfo> = client.get("/v1/peers/connections").await?;
    let mut out = global.out();
    if out.is_json() {
        connections.iter().try_for_each(|connection| out.json(connection))?;
        return Ok(Verdict::Yes);
    }
    let mut table =
        Table::new(["PEER", "NODE", "WAY", "FOR", "ROUND TRIP", "IN", "OUT", "ADDRESS"]);
    for connection in &connections {
        let rtt = connection.rtt_us.map(|us| format!("{:.1} ms", us as f64 / 1000.0));
        let counted =
            |count| if connection.guest.is_some() { "-".to_owned() } else { bytes(count) };
        let name = match &connection.guest {
            Some(GuestInfo { program: Some(program), .. }) => format!("guest: {program}"),
            Some(_) => "guest".to_owned(),
            None => connection.node.clone().unwrap_or_else(|| "-".to_owned()),
        };
        table.row([
            connection.peer.clone(),
            name,
            if connection.inbound { "in" } else { "out" }.to_owned(),
            seconds(connection.seconds),
            rtt.unwrap_or_else(|| "-".to_owned()),
            counted(connection.bytes_in),
            counted(connection.bytes_out),
            connection.address.clone(),
        ]);
    }
    table.print(&mut out)?;
    for ConnectionInfo { peer, guest, .. } in &connections {
        if let Some(GuestInfo { problem: Some(problem), .. }) = guest {
            out.line(format_args!("{peer}: {problem}"))?;
        }
    }
    Ok(Verdict::Yes)
}

async fn nodes(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let nodes: Vec<NodeRecord> = client.get("/v1/peers/directory").await?;
    let mut table = Table::new(["NODE", "SPACES", "AGENTS", "CLOCK", "PEER"]);
    for node in &nodes {
        let agent = |agent: &synod_api::RecordedAgent| match agent.runs {
            true => agent.name.clone(),
            false => format!("{} (standby)", agent.name),
        };
        let agents: Vec<String> = node.agents.iter().map(agent).collect();
        table.row([
            node.node.clone(),
            node.spaces.len().to_string(),
            if agents.is_empty() { "-".to_owned() } else { agents.join(", ") },
            format!("{:+.1} s", node.clock_ahead_ms as f64 / 1000.0),
            node.peer.clone(),
        ]);
    }
    table.answer(&nodes, &mut global.out())
}

async fn change(
    client: &Client,
    action: &str,
    request: &impl serde::Serialize,
    global: &Global,
) -> Result<Verdict, Failure> {
    let reply: PeerAnswer =
        client.post(&format!("/v1/peers/{action}"), request).await.map_err(CallError::or_no)?;
    let mut out = global.out();
    if out.is_json() {
        out.json(&reply)?;
    } else if let Some(peer) = &reply.peer {
        out.line(peer)?;
    }
    Ok(Verdict::Yes)
}

async fn stats(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let stats: PeerStats = client.get("/v1/peers/stats").await?;
    let mut table = Table::new(["COUNTED", "N"]);
    for (name, n) in &stats.counters {
        table.row([name.replace('_', " "), n.to_string()]);
    }
    for (reason, n) in &stats.refusals {
        table.row([format!("refused: {}", reason.replace('_', " ")), n.to_string()]);
    }
    table.answer(&[stats], &mut global.out())
}

fn key(file: &Path, global: &Global) -> Result<Verdict, Failure> {
    let key = PrivateKey::generate();
    key.write(file).map_err(|e| Failure::error(format!("no key was made: {e}")))?;
    let value = json!({ "file": file.to_string_lossy(), "fingerprint": key.fingerprint() });
    global.answer(&value, format_args!("{}  fingerprint {}", file.display(), key.fingerprint()))
}
