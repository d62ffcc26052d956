//! `synod group`.

use crate::routes::{GroupInfo, Join, MemberInfo, Named};
use clap::{Args, Subcommand};
use serde_json::Value;
use synod_cli::client::block_on;
use synod_cli::{Client, Failure, Global, Out, Signals, Table, Verb, Verdict, encode};

pub(crate) const GROUP: Verb = Verb {
    path: &["group"],
    command: || Group::augment_subcommands(Verb::with_subcommands("group").visible_alias("subnet")),
    run: |given, global| block_on(run(Verb::parse(given)?, global)),
    examples: &[
        ("group join", &["synod group join chat --address tcp://10.1.2.3:4000"]),
        ("group part", &["synod group part chat"]),
        ("group list", &["synod group list"]),
        ("group search", &["synod group search chat"]),
        ("group watch", &["synod group watch chat"]),
    ],
};

/// Join named groups, and find their members
///
/// A group lets nodes find each other by name, whether or not they share a space.
#[derive(Debug, Subcommand)]
enum Group {
    /// Join a group, or change this node's address in it; the membership survives restarts
    Join {
        #[command(flatten)]
        name: Name,
        /// Address at which other members reach your program; any text
        #[arg(long, value_name = "TEXT")]
        address: Option<String>,
    },
    /// Leave a group
    #[command(alias = "leave")]
    Part(Name),
    /// List the groups on the network, and show which ones this node has joined
    List,
    /// List the members of a group, nearest first
    Search(Name),
    /// Print the members of a group, and then each join and departure
    Watch(Name),
}

#[derive(Debug, Args)]
struct Name {
    /// Name of the group
    group: String,
}

async fn run(verb: Group, global: &Global) -> Result<Verdict, Failure> {
    let (client, mut out) = (global.client()?, global.out());
    let changed = match verb {
        Group::Join { name: Name { group }, address } => {
            let join = Join { group, address: address.unwrap_or_default() };
            client.post::<Value>("/v1/groups/join", &join).await
        }
        Group::Part(Name { group }) => client.post("/v1/groups/part", &Named { group }).await,
        Group::List => return list(&client, &mut out).await,
        Group::Search(Name { group }) => return search(&client, &group, &mut out).await,
        Group::Watch(Name { group }) => return watch(&client, &group, &mut out).await,
    };
    changed.map(|_| Verdict::Yes).map_err(|error| error.or_no())
}

async fn list(client: &Client, out: &mut Out) -> Result<Verdict, Failure> {
    let all: Vec<GroupInfo> = client.get("/v1/groups").await?;
    let mut table = Table::new(["GROUP", "MEMBERS", "JOINED", "ADDRESS"]);
    for GroupInfo { group, members, joined, address } in &all {
        table.row([
            group.clone(),
            members.to_string(),
            if *joined { "yes" } else { "no" }.to_owned(),
            or_dash(address),
        ]);
    }
    table.answer(&all, out)
}

async fn search(client: &Client, group: &str, out: &mut Out) -> Result<Verdict, Failure> {
    let all: Vec<MemberInfo> =
        client.get(&format!("/v1/groups/members?group={}", encode(group))).await?;
    if all.is_empty() {
        let why = format!("nobody is in {group}; `synod group list` shows the existing groups");
        return Err(Failure::No(why));
    }
    let mut table = Table::new(["NODE", "ADDRESS", "ROUND TRIP", "PEER"]);
    for MemberInfo { node, peer, address, rtt_us, .. } in &all {
        let trip = match rtt_us {
            Some(0) => "this node".to_owned(),
            Some(us) => format!("{:.1} ms", *us as f64 / 1000.0),
            None => "-".to_owned(),
        };
        table.row([node.clone(), or_dash(address), trip, peer.clone()]);
    }
    table.answer(&all, out)
}

async fn watch(client: &Client, group: &str, out: &mut Out) -> Result<Verdict, Failure> {
    let mut signals = Signals::new()?;
    let path = format!("/v1/groups/watch?group={}", encode(group));
    let mut changes = client.get_events::<MemberInfo>(&path).await?;
    loop {
        let change = tokio::select! {
            change = changes.next() => change?,
            () = signals.next() => return Ok(Verdict::Yes),
            () = Out::closed() => return Err(Failure::PipeClosed),
        };
        let change = change.ok_or_else(|| Failure::error("the node has stopped"))?;
        let MemberInfo { event, node, address, .. } = &change;
        let line = format!("{:6} {node} {address}", event.as_deref().unwrap_or_default());
        out.either(&change, line.trim_end())?;
    }
}

fn or_dash(address: &str) -> String {
    if address.is_empty() { "-" } else { address }.to_owned()
}
