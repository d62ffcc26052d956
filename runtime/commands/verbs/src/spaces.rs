//! `synod space create|ticket|join|leave|list|default|members|promote|remove|transfer|voters|retain|correct-time|recover`.

use super::create::Create;
use super::members::show;
use super::quorum::{confirm, needed_without};
use super::recover::Recover;
use super::space_arg::{SpaceArg, remark_on_default};
use clap::{Args, Subcommand};
use serde_json::Value;
use synod_api::{
    AgentBehind, JoinSpace, LeftSpace, ListedSpace, LogPlace, MemberInfo, MemberRequest, Members,
    OwnRetention, RetainRequest, Retained, SpaceInfo, TicketInfo, TicketRequest, VotersRequest,
    rfc3339,
};
use synod_cli::client::block_on;
use synod_cli::{Client, Failure, Global, Table, Verb, Verdict, encode, say, units};
use synod_core::retention::{Retention, Setting};
use synod_store::folder::LOCAL;

/// What the retention of one member means for the others.
const OF_A_LEADER: &str = "while this node leads, this also decides what lagging members get, \
    whatever they or other members keep: a snapshot replaces deleted commands, and their agents \
    get on(gap(From, To))";

/// The verb `space`.
pub static SPACE: Verb = Verb {
    path: &["space"],
    command: || Space::augment_subcommands(Verb::with_subcommands("space")),
    run: |given, global| block_on(Verb::parse::<Space>(given)?.run(global)),
    examples: &[
        ("space create", &["synod space create bank"]),
        (
            "space ticket",
            &["synod space ticket bank", "synod space ticket bank --uses 2 --valid 1h"],
        ),
        (
            "space join",
            &["synod space join synod-ticket:...", "synod space join synod-ticket:... --observe"],
        ),
        ("space leave", &["synod space leave bank"]),
        ("space list", &["synod space list"]),
        ("space default", &["synod space default", "synod space default staging"]),
        ("space members", &["synod space members bank"]),
        ("space promote", &["synod space promote delta"]),
        ("space remove", &["synod space remove gamma"]),
        ("space transfer", &["synod space transfer beta"]),
        ("space correct-time", &["synod space correct-time bank"]),
        ("space voters", &["synod space voters home 1", "synod space voters bank 5"]),
        (
            "space retain",
            &[
                "synod space retain bank 30d --all-members",
                "synod space retain bank 64MiB",
                "synod space retain bank everything",
            ],
        ),
        (
            "space recover",
            &[
                "synod space recover bank",
                "synod space recover bank --understood 'recover bank and lose what others have'",
            ],
        ),
    ],
};

/// Create, join and manage spaces that several nodes share
#[derive(Debug, Subcommand)]
pub(crate) enum Space {
    /// Create a space, with this node as its first voter
    ///
    /// With --from, the space gets the facts, the log and the agents' positions from a backup. It has its own id and
    /// members, so it never connects to the original space. Start its agents on this node yourself.
    ///
    /// On a replica of a new cluster, this creates the cluster's space, once all listed replicas answer.
    Create(Create),
    /// Print a ticket that lets other nodes join a space
    Ticket(Ticket),
    /// Join a space with a ticket
    Join(Join),
    /// Leave a space: this node stops voting and replicating, and sets its copy of the data aside
    Leave(Leave),
    /// List this node's spaces
    List,
    /// Show or set the default space, for commands and requests that name no space
    Default {
        /// Space to make the default
        name: Option<String>,
    },
    /// Show a space's voters, learners and observers with their lag, and its leader, term and index
    Members(MembersOf),
    /// Promote a learner to a voter
    Promote(Member),
    /// Remove a member or an observer permanently, and revoke all tickets
    Remove(Removal),
    /// Transfer the leadership to a voter
    Transfer(Member),
    /// Set the number of voters
    ///
    /// While this node is the leader, it promotes learners until this many members vote (3 by default). If more members
    /// vote, this node takes over the leadership and demotes voters to learners, starting with those that are offline.
    ///
    /// With 1 voter, a write needs no other member. But nothing can be written while this node is down, and only its
    /// disk is certain to have all acknowledged writes.
    Voters(Voters),
    /// Set how much of a space's log this node or all members keep
    ///
    /// Older entries are deleted permanently, and `synod log` and `:as_of` can no longer reach them. An agent that has
    /// not handled them receives on(gap(From, To)) instead. The facts are kept, and so are the entries that the two
    /// newest snapshots need.
    ///
    /// A node follows its own setting, else the one for all members, else its --retain flag, else it keeps everything.
    Retain(Retain),
    /// Reset the time of a space's log to the present, after a clock was wrong
    CorrectTime {
        /// Name of the space
        name: String,
    },
    /// Make this node the only member of a space that has permanently lost most of its voters
    ///
    /// Writes that only the lost voters had are gone. The command asks you to confirm this loss.
    Recover(Recover),
}

/// The arguments of `ticket`.
#[derive(Debug, Args)]
pub(crate) struct Ticket {
    /// Name of the space [default: see `synod space default`]
    name: Option<String>,
    /// Number of members and observers that may join with the ticket [default: 100]
    #[arg(long, value_name = "N")]
    uses: Option<u32>,
    /// Lifetime of the ticket, with a unit, such as 30m, 12h or 7d [default: 24h]
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds_with_unit)]
    valid: Option<u64>,
    /// Admit nodes that can read and write data, but never deploy, vote or change the membership
    #[arg(long)]
    restricted: bool,
    /// Revoke all valid tickets instead of printing a new one
    #[arg(long, conflicts_with_all = ["uses", "valid", "restricted"])]
    revoke: bool,
}

/// The arguments of `join`.
#[derive(Debug, Args)]
pub(crate) struct Join {
    /// Ticket, as printed by `synod space ticket` on a member
    ticket: String,
    /// Join as an observer, which replicates the facts and the log but cannot write or vote
    #[arg(long)]
    observe: bool,
    /// Name for the space on this node [default: its name on the member]
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,
}

/// The arguments of `leave`.
#[derive(Debug, Args)]
pub(crate) struct Leave {
    /// Name of the space
    name: String,
    /// Leave without asking, even if the space then loses its quorum
    #[arg(short, long)]
    yes: bool,
}

/// The arguments of `remove`.
#[derive(Debug, Args)]
pub(crate) struct Removal {
    #[command(flatten)]
    member: Member,
    /// Remove it without asking, even if the space then loses its quorum
    #[arg(short, long)]
    yes: bool,
}

/// The arguments of `voters`.
#[derive(Debug, Args)]
pub(crate) struct Voters {
    /// Name of the space
    name: String,
    /// Number of voters, from 1 to 7
    voters: usize,
}

/// The arguments of `retain`.
#[derive(Debug, Args)]
pub(crate) struct Retain {
    /// Name of the space
    name: String,
    /// How much to keep: `everything`, a size such as 64MiB, or an age such as 30d; `default` removes the setting
    retain: Setting,
    /// Store the setting in the space, so that all present and future members follow it
    #[arg(long)]
    all_members: bool,
}

/// The arguments of `members`.
#[derive(Debug, Args)]
pub(crate) struct MembersOf {
    /// Name of the space [default: see `synod space default`]
    name: Option<String>,
    #[command(flatten)]
    space: SpaceArg,
}

/// A member of a space.
#[derive(Debug, Args)]
pub(crate) struct Member {
    /// Id or node name of the member
    member: String,
    #[command(flatten)]
    space: SpaceArg,
}

impl Space {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        match self {
            Self::Create(create) => create.run(&client, global).await,
            Self::Ticket(ticket) => ticket.run(&client, global).await,
            Self::Join(Join { ticket, observe, name }) => {
                let join = JoinSpace { ticket, name, observe };
                let members: Members = client.post("/v1/spaces/join", &join).await?;
                if !observe && members.members.len() == 2 {
                    say(format_args!(
                        "synod: if this node is often away, keep it from voting: run `synod space \
                         voters {} 1` on the first node, if you have not yet. With two voters, \
                         writes need both; of three, any one may fail",
                        members.space
                    ));
                }
                remark_on_default(&client, &members.space).await;
                show(&members, global)
            }
            Self::Leave(Leave { name, yes }) => leave(&client, &name, yes, global).await,
            Self::Default { name } => default(&client, name, global).await,
            Self::List => list(&client, global).await,
            Self::Members(MembersOf { name, space }) => {
                let space = SpaceArg { space: name.or(space.space) };
                let path = format!("/v1/spaces/members{}", space.as_query());
                show(&client.get(&path).await?, global)
            }
            Self::Promote(member) => member.change(&client, "promote", global).await,
            Self::Remove(Removal { member, yes }) => member.remove(&client, yes, global).await,
            Self::Transfer(member) => member.change(&client, "transfer", global).await,
            Self::Voters(Voters { name, voters }) => {
                let path = format!("/v1/spaces/{}/voters", encode(&name));
                show(&client.post(&path, &VotersRequest { voters, odd: false }).await?, global)
            }
            Self::Retain(retain) => set_retention(&client, retain, global).await,
            Self::CorrectTime { name } => correct_time(&client, &name, global).await,
            Self::Recover(recover) => recover.run(&client, global).await,
        }
    }
}

impl Ticket {
    async fn run(self, client: &Client, global: &Global) -> Result<Verdict, Failure> {
        let query = SpaceArg { space: self.name }.as_query();
        if self.revoke {
            let path = format!("/v1/spaces/tickets/revoke{query}");
            let _: Value = client.post(&path, &Value::Null).await?;
            return Ok(Verdict::Yes);
        }
        let path = format!("/v1/spaces/tickets{query}");
        let seconds = self.valid.map(|millis| millis.div_ceil(1_000));
        let request = TicketRequest { uses: self.uses, seconds, restricted: self.restricted };
        let ticket: TicketInfo = client.post(&path, &request).await?;
        let mut out = global.out();
        if out.is_json() {
            out.json(&ticket)?;
        } else {
            out.line(&ticket.ticket)?;
            let TicketInfo { space, uses, until, .. } = &ticket;
            let nodes =
                if *uses == 1 { "one node".to_owned() } else { format!("up to {uses} nodes") };
            say(format_args!("{nodes} can join {space} with it, until {until}"));
        }
        Ok(Verdict::Yes)
    }
}

impl Member {
    async fn remove(self, client: &Client, yes: bool, global: &Global) -> Result<Verdict, Failure> {
        let is_meant = |member: &MemberInfo| match self.member.parse::<u64>() {
            Ok(id) => member.id == id,
            Err(_) => member.node == self.member,
        };
        if !yes && let Some(away) = needed_without(client, &self.space.as_query(), is_meant).await {
            confirm(&away)?;
        }
        self.change(client, "remove", global).await
    }

    async fn change(
        self,
        client: &Client,
        action: &str,
        global: &Global,
    ) -> Result<Verdict, Failure> {
        let path = format!("/v1/spaces/members/{action}{}", self.space.as_query());
        let members = client.post(&path, &MemberRequest { member: self.member }).await?;
        show(&members, global)
    }
}

async fn leave(
    client: &Client,
    name: &str,
    yes: bool,
    global: &Global,
) -> Result<Verdict, Failure> {
    let query = SpaceArg { space: Some(name.to_owned()) }.as_query();
    let away = needed_without(client, &query, |member| member.is_here).await;
    if !yes && let Some(away) = &away {
        confirm(away)?;
    }
    let path = format!("/v1/spaces/{}/leave", encode(name));
    let left: LeftSpace = client.post(&path, &Value::Null).await?;
    if let Some(away) = away {
        say(format_args!(
            "synod: nothing can be written without {away}: bring them back, or if they are lost for good, see \
             `synod space recover`"
        ));
    }
    remark_on_networks(client, name).await;
    if left.aside.is_empty() {
        global.answer(&left, format_args!("left {name}; this node had nothing of it any more"))
    } else {
        global.answer(
            &left,
            format_args!("left {name}; what this node had of it is in {}", left.aside),
        )
    }
}

/// Names the private networks of a space that was left. A node may be built without them, and then has no such route.
async fn remark_on_networks(client: &Client, space: &str) {
    let networks: Vec<Value> = client.get("/v1/networks").await.unwrap_or_default();
    let of_space = networks.iter().filter(|network| network["space"] == space);
    for name in of_space.filter_map(|network| network["name"].as_str()) {
        say(format_args!(
            "synod: the network {name} keeps its device, and reaches no member until this node joins {space} again: \
             `synod net rm {name}` removes it"
        ));
    }
}

async fn set_retention(
    client: &Client,
    Retain { name, retain, all_members }: Retain,
    global: &Global,
) -> Result<Verdict, Failure> {
    let path = format!("/v1/spaces/{}/retain", encode(&name));
    let request = RetainRequest { retain: retain.to_string(), all_members };
    let kept: Retained = client.post(&path, &request).await?;
    let mut out = global.out();
    if out.is_json() {
        out.json(&kept)?;
    } else {
        out.line(match (all_members, retain.0) {
            (false, _) => format!("this node keeps {} of {}", kept.retain, kept.space),
            (true, Some(_)) => format!("members keep {} of {}", kept.retain, kept.space),
            (true, None) => format!("{} has no retention for all members", kept.space),
        })?;
        for OwnRetention { node, retain } in &kept.overridden {
            let line = format!(
                "but {node} keeps {retain} by its own setting: remove that with `synod space retain \
                 {name} default` on {node}"
            );
            let line = out.highlighted(&line);
            out.line(line)?;
        }
        for AgentBehind { agent, lag } in &kept.behind {
            let line = format!(
                "{agent} has not handled the last {lag} commands: unless it runs or stands by on this node, it misses those \
                 that are deleted before it does, and gets on(gap(From, To))"
            );
            let line = out.highlighted(&line);
            out.line(line)?;
        }
        if retain.0.is_some_and(|it| it != Retention::Everything) && !all_members && name != LOCAL {
            say(format_args!("synod: {OF_A_LEADER}"));
        }
    }
    Ok(Verdict::Yes)
}

async fn correct_time(client: &Client, name: &str, global: &Global) -> Result<Verdict, Failure> {
    let path = format!("/v1/spaces/{}/correct-time", encode(name));
    let place: LogPlace = client.post(&path, &Value::Null).await?;
    let (index, time) = (place.index, rfc3339::format(place.micros));
    global.answer(&place, format_args!("the time of {name} is {time} at index {index}"))
}

async fn default(
    client: &Client,
    name: Option<String>,
    global: &Global,
) -> Result<Verdict, Failure> {
    if let Some(name) = name {
        let path = format!("/v1/spaces/{}/default", encode(&name));
        let _: Value = client.post(&path, &Value::Null).await?;
    }
    let SpaceInfo { name, .. } = SpaceArg { space: None }.find(client).await?;
    global.answer(&serde_json::json!({ "space": name }), &name)
}

async fn list(client: &Client, global: &Global) -> Result<Verdict, Failure> {
    let spaces: Vec<ListedSpace> = client.get("/v1/spaces").await?;
    let mut table = Table::new(["SPACE", "ROLE", "TERM", "INDEX", "FACTS", "KEEPS", "ID"]);
    for ListedSpace { info: space, .. } in &spaces {
        let id = space.id.get(..16).unwrap_or(&space.id).to_owned();
        let [term, index, facts] = [space.term, space.index, space.facts].map(|n| n.to_string());
        let (name, role, keeps) = (&space.name, &space.role, &space.retain);
        table.row([name.clone(), role.clone(), term, index, facts, keeps.clone(), id]);
    }
    table.answer(&spaces, &mut global.out())
}
