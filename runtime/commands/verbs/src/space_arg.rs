//! The flag `--space`, and the default space of a verb.

use clap::Args;
use synod_api::{LogPlace, NodeRecord, SpaceInfo, Status, no_default, rfc3339};
use synod_cli::{Client, Failure, encode};
use synod_store::past::At;

/// The flag `--space`.
#[derive(Clone, Debug, Args)]
pub struct SpaceArg {
    /// Space to use [default: see `synod space default`]
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    pub space: Option<String>,
}

impl SpaceArg {
    /// Finds the space on the node.
    pub async fn find(&self, client: &Client) -> Result<SpaceInfo, Failure> {
        let status = status_of(client).await?;
        self.select(status)
    }

    /// Finds the space of a goal, by default that of the agent that solves it.
    pub(crate) async fn for_goal(
        self,
        client: &Client,
        agent: Option<&str>,
    ) -> Result<(Self, SpaceInfo), Failure> {
        let status = status_of(client).await?;
        if self.space.is_some() {
            return self.select(status).map(|space| (self, space));
        }
        let mut of_agent = agent_here(&status, agent).map(str::to_owned);
        if let (None, Some(agent)) = (&of_agent, agent) {
            // A token for one space may not ask, and need not.
            let nodes: Vec<NodeRecord> =
                client.get("/v1/peers/directory").await.unwrap_or_default();
            of_agent = agent_elsewhere(&status, &nodes, agent).map(str::to_owned);
        }
        // The default space stays implicit.
        let usual = status.default_space.as_str();
        let space = Self { space: of_agent.filter(|name| name != usual) };
        space.select(status).map(|info| (space, info))
    }

    /// Returns the space of an agent if none was named and the node runs.
    pub async fn for_agent(self, client: &Client, agent: Option<&str>) -> Result<Self, Failure> {
        if self.space.is_some() || agent.is_none() || !client.is_up().await? {
            return Ok(self);
        }
        self.for_goal(client, agent).await.map(|(space, _)| space)
    }

    /// Returns the index of the last command that `at` includes, or 0.
    pub async fn index_at(&self, client: &Client, at: At) -> Result<u64, Failure> {
        let at = match at {
            At::Index(index) => index.to_string(),
            At::Time(time) => {
                self.warn_of_time(client).await?;
                encode(&rfc3339::format(time))
            }
        };
        let path = match self.as_query().as_str() {
            "" => format!("/v1/log/place?at={at}"),
            query => format!("/v1/log/place{query}&at={at}"),
        };
        let LogPlace { index, .. } = client.get(&path).await?;
        Ok(index)
    }

    /// Returns the index that `--as-of` means.
    pub(crate) async fn as_of(
        &self,
        client: &Client,
        at: Option<At>,
    ) -> Result<Option<u64>, Failure> {
        Ok(match at {
            Some(At::Index(index)) => Some(index),
            Some(at @ At::Time(_)) => Some(self.index_at(client, at).await?),
            None => None,
        })
    }

    /// Says so if times do not lead to the commands that were made then.
    pub(crate) async fn warn_of_time(&self, client: &Client) -> Result<(), Failure> {
        if let Some(ahead_s) = self.find(client).await?.ahead_s {
            synod_cli::say(format_args!("synod: {}", synod_api::near::time(ahead_s)));
        }
        Ok(())
    }

    fn select(&self, status: Status) -> Result<SpaceInfo, Failure> {
        let wanted = self.space.as_deref().unwrap_or(status.default_space.as_str()).to_owned();
        let known = status.spaces.iter().map(|space| &*space.name).collect::<Vec<_>>().join(", ");
        status.spaces.into_iter().find(|space| space.name == wanted).ok_or_else(|| {
            let lacks = synod_api::lacks_space(&wanted, "");
            if let Some(why) = status.warnings.iter().find(|it| it.starts_with(&lacks)) {
                return Failure::error(why);
            }
            if self.space.is_none() {
                return Failure::error(no_default(&wanted));
            }
            Failure::error(format!("there is no space {wanted} on this node; there is: {known}"))
        })
    }

    /// Returns the query of a request's path, with the `?`.
    pub(crate) fn as_query(&self) -> String {
        self.space.as_deref().map_or_else(String::new, |name| format!("?space={}", encode(name)))
    }
}

/// Says so if a space that was just added is not the default, or has taken the place of a `local` with facts.
pub(crate) async fn remark_on_default(client: &Client, added: &str) {
    let Ok(status) = client.get::<Status>("/v1/status").await else { return };
    let (default, local) = (status.default_space.as_str(), synod_store::folder::LOCAL);
    if default != added {
        synod_cli::say(format_args!(
            "synod: the default space stays {default}: say --space {added}, or `synod space default {added}`"
        ));
    } else if status.spaces.iter().any(|space| space.name == local && space.facts > 0) {
        synod_cli::say(format_args!(
            "synod: the default space is now {added}, and the facts of {local} stay there: `synod space default {local}` goes back"
        ));
    }
}

/// Finds the space in which an agent runs, among all or the `named` one. None if this node or client cannot tell.
pub(crate) async fn space_running(
    client: &Client,
    agent: &str,
    named: Option<&str>,
) -> Option<SpaceInfo> {
    let mut status: Status = client.get("/v1/status").await.ok()?;
    status.agents.retain(|known| matches!(&*known.state, "running" | "waiting"));
    let name = match named.or_else(|| agent_here(&status, Some(agent))) {
        Some(name) => name,
        None => {
            let nodes: Vec<NodeRecord> = client.get("/v1/peers/directory").await.ok()?;
            agent_elsewhere(&status, &nodes, agent)?
        }
    };
    // An observer calls as a stranger, whose indexes do not count.
    status.spaces.iter().find(|space| space.name == name && space.role != "observer").cloned()
}

/// Returns the space of an agent on this node, without a name of the only one that has not ended.
fn agent_here<'a>(status: &'a Status, agent: Option<&str>) -> Option<&'a str> {
    let own = agent.and_then(|name| name.strip_suffix(&*status.node)?.strip_suffix('@'));
    let mut matches = status.agents.iter().filter(|known| match agent {
        Some(name) => known.name == name || own == Some(&known.name),
        None => matches!(&*known.state, "starting" | "running" | "standby" | "waiting"),
    });
    match (matches.next(), matches.next()) {
        (Some(agent), None) => Some(&agent.space),
        _ => None,
    }
}

/// Returns the local name of the space of an agent on another node.
fn agent_elsewhere<'a>(status: &'a Status, nodes: &[NodeRecord], agent: &str) -> Option<&'a str> {
    let mut found = nodes.iter().flat_map(|node| {
        let own = agent.strip_suffix(&*node.node).and_then(|name| name.strip_suffix('@'));
        let is_match = move |name: &str| name == agent || own == Some(name);
        node.agents.iter().filter(move |known| known.runs && is_match(&known.name))
    });
    found.find_map(|known| {
        let space = status.spaces.iter().find(|space| Some(&space.id) == known.space.as_ref());
        space.map(|space| &*space.name)
    })
}

/// One of several nodes catches up first, since the last command may have asked another.
async fn status_of(client: &Client) -> Result<Status, Failure> {
    Ok(client.get(if client.fails_over() { "/v1/status?fresh=true" } else { "/v1/status" }).await?)
}
