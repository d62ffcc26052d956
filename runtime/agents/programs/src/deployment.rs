//! The deployment record of an agent in its space: its deployed versions, the last one of a removed deployment, where it
//! is placed, and when a version was last deployed a second time.
//!
//! These are four entries of a registry, since to any release an entry under the agent's own name means that it is deployed.
//!
//! A new version is pending until the agent is claimed with it. That claim is the switch; the entry only notes it afterwards.

use super::versions;
use std::collections::BTreeMap;
use synod_agent_core::placement::Record as DeploymentRecord;
use synod_api::hex::hex;
use synod_api::stopping;
use synod_api::{AgentOptions, Code, Deployment, ErrorBody, Version, error};
use synod_core::apply::{Agent, State};
use synod_core::registry::{Entry, Registry};
use synod_space::Space;

/// What the keys of an agent's other entries end with. No agent has such a name.
const RETIRED: &str = "/retired";
const PLACED: &str = "/placed";
const REPEATED: &str = "/repeated";

/// What a space says of an agent's versions and places.
#[derive(Clone, Debug, Default)]
pub struct Seen {
    /// The versions that were deployed.
    pub deployment: Deployment,
    /// The member that runs the agent.
    pub holder: Option<String>,
    /// Whether the entry has yet to note a switch.
    pub(crate) is_unsettled: bool,
    /// The members on which it is placed, each with its options there.
    pub placed: BTreeMap<String, AgentOptions>,
    removed: Option<Removed>,
    /// The index at which a deployment has last brought no new version.
    repeated: u64,
    entry: Entry,
}

/// The last version of a deployment that was removed.
#[derive(Clone, Debug)]
struct Removed {
    version: Version,
    /// The nodes whose instances have had another program since.
    except_on: Vec<String>,
}

impl Seen {
    /// Reads the deployment record of an agent from a state.
    pub fn of(state: &State, agent: &str) -> Self {
        let entry = entry_of(state, agent.to_owned());
        let mut deployment: Deployment = serde_json::from_str(&entry.text).unwrap_or_default();
        let mut claims =
            state.agents().iter().filter(|(name, _)| name.split('@').next() == Some(agent));
        // An instance that is gone may have had the program long ago.
        let is_unsettled = deployment.pending().is_some()
            && claims.any(|(name, it)| {
                (name == agent
                    || it.holder.is_some()
                        && (it.epoch > entry.index || deployment.current().is_none()))
                    && deployment.settle(&hex(&it.program), Ok(it.epoch.max(entry.index)))
            });
        let is_member =
            |node: &String| state.membership().members().values().any(|it| it.node == *node);
        let holder = state.agents().get(agent).and_then(|it| it.holder.clone()).filter(is_member);
        let placed = entry_of(state, format!("{agent}{PLACED}")).text;
        let placed = serde_json::from_str(&placed).unwrap_or_default();
        let removed = Removed::of(state, agent);
        let repeated = entry_of(state, format!("{agent}{REPEATED}")).index;
        Self { deployment, holder, is_unsettled, placed, removed, repeated, entry }
    }

    /// The index at which its versions have last changed, or were deployed again.
    pub fn changed_at(&self) -> u64 {
        self.entry.index.max(self.repeated)
    }

    /// Returns what changes each time that somebody deploys the agent.
    pub fn last_request(&self) -> (Option<(u64, Option<u64>)>, u64) {
        (self.deployment.versions.last().map(|it| (it.version, it.begun)), self.repeated)
    }

    /// Returns the deployment record as a node reads it.
    pub fn deployment_record(&self, node: &str) -> DeploymentRecord<'_> {
        let removed = self.removed.as_ref().filter(|it| it.except_on.iter().all(|on| on != node));
        DeploymentRecord {
            deployment: &self.deployment,
            removed: removed.map(|it| &it.version),
            holder: self.holder.as_deref(),
            is_unsettled: self.is_unsettled,
            is_placed: self.placed.contains_key(node),
        }
    }

    /// Reads the deployment record of an agent as this node has applied it.
    pub async fn read(space: &Space, agent: &str) -> Result<Self, ErrorBody> {
        let agent = agent.to_owned();
        let mut seen =
            space.read_state(move |state| Self::of(state, &agent)).await.ok_or_else(stopping)?;
        seen.holder.take_if(|_| space.is_alone());
        Ok(seen)
    }

    /// The number of the newest version that has a program.
    pub fn version_of(&self, program: &[u8; 32]) -> Option<u64> {
        let mut versions = self.deployment.versions.iter();
        versions.rfind(|it| it.failed.is_none() && it.hash == hex(program)).map(|it| it.version)
    }
}

impl Removed {
    /// `None` once the agent has had another program.
    fn of(state: &State, agent: &str) -> Option<Self> {
        let entry = Registry::Deployments.entry(state.kb(), &format!("{agent}{RETIRED}"))?;
        // Release 0.3.0 has noted no version.
        let version: Version = serde_json::from_str(&entry.text).ok()?;
        let mut except_on = Vec::new();
        for (name, claim) in state.agents() {
            if claim.epoch > entry.index && hex(&claim.program) != version.hash {
                match name.split_once('@') {
                    None if name == agent => return None,
                    Some((of, node)) if of == agent => except_on.push(node.to_owned()),
                    _ => {}
                }
            }
        }
        Some(Self { version, except_on })
    }
}

/// Returns an entry, which has no text if there is none.
fn entry_of(state: &State, key: String) -> Entry {
    Registry::Deployments.entry(state.kb(), &key).unwrap_or(Entry { key, ..Entry::default() })
}

async fn read_entry(space: &Space, key: String) -> Result<Entry, ErrorBody> {
    space.read_state(move |state| entry_of(state, key)).await.ok_or_else(stopping)
}

fn json(value: &impl serde::Serialize) -> Result<String, ErrorBody> {
    serde_json::to_string(value).map_err(|e| error(Code::Internal, e.to_string()))
}

/// Returns the agent that an entry deploys or places. For any other entry, that is no valid name.
pub fn agent_of(key: &str) -> &str {
    key.strip_suffix(PLACED).unwrap_or(key)
}

/// Notes that an agent is placed on a node with these options, or without any that it no longer is.
pub async fn place(
    space: &Space,
    agent: &str,
    node: &str,
    options: Option<AgentOptions>,
) -> Result<(), ErrorBody> {
    let entry = read_entry(space, format!("{agent}{PLACED}")).await?;
    let mut placed: BTreeMap<String, AgentOptions> =
        serde_json::from_str(&entry.text).unwrap_or_default();
    match options {
        Some(options) => placed.insert(node.to_owned(), options),
        None => placed.remove(node),
    };
    let text = if placed.is_empty() { String::new() } else { json(&placed)? };
    // After a conflict, the node finds that the entry is not as it should be.
    space.register(Registry::Deployments, vec![Entry { text, ..entry }]).await.map(drop)
}

/// Changes a deployment. One without versions is removed.
pub async fn update<T>(
    space: &Space,
    agent: &str,
    change: impl Fn(&mut Deployment) -> T,
) -> Result<T, ErrorBody> {
    loop {
        let Seen { mut deployment, entry, .. } = Seen::read(space, agent).await?;
        let mut dropped: Vec<String> =
            deployment.versions.iter().map(|it| it.hash.clone()).collect();
        let last = deployment.current().cloned();
        let result = change(&mut deployment);
        let is_removed = deployment.versions.is_empty();
        let text = if is_removed { String::new() } else { json(&deployment)? };
        let is_same = text == entry.text;
        let mut changes = vec![Entry { text, ..entry }];
        // In the same command, so that no node goes back to its own file in between.
        if let Some(last) = last.filter(|_| is_removed) {
            let retired = read_entry(space, format!("{agent}{RETIRED}")).await?;
            changes.push(Entry { text: json(&last)?, ..retired });
        }
        if is_same || space.register(Registry::Deployments, changes).await? {
            dropped.retain(|hash| deployment.versions.iter().all(|it| it.hash != *hash));
            if !dropped.is_empty() {
                versions::remove(space, dropped.iter().map(|it| text_name(agent, it)).collect())
                    .await;
            }
            return Ok(result);
        }
    }
}

/// Notes that the newest version was deployed once more, for the nodes on which the agent is stopped.
pub async fn repeat(space: &Space, agent: &str) -> Result<(), ErrorBody> {
    let entry = read_entry(space, format!("{agent}{REPEATED}")).await?;
    let text = space.feed().applied().to_string();
    // After a conflict, another deployment has done the same.
    space.register(Registry::Deployments, vec![Entry { text, ..entry }]).await.map(drop)
}

/// Gives up the pending version if it has this hash, unless the error may pass.
pub async fn give_up(space: &Space, agent: &str, hash: &str, node: &str, why: &ErrorBody) {
    if matches!(why.code, Code::Program | Code::Refused | Code::Engine | Code::Name) {
        let text = format!("on {node}: {:.2000}", why.message);
        // If this fails, the version is tried again.
        drop(update(space, agent, |it| it.settle(hash, Err(text.clone()))).await);
    }
}

/// The name under which the versions of modules have a program's text. No module can have it.
pub fn text_name(agent: &str, hash: &str) -> String {
    format!("deployed:{agent}:{hash}")
}

/// Notes that an agent is meant to run nowhere. The log keeps it for good, and would otherwise have others wait for it.
pub async fn retire(space: &Space, agent: &str) -> Result<(), ErrorBody> {
    let mut entry = read_entry(space, format!("{agent}{RETIRED}")).await?;
    if entry.text.is_empty() {
        "retired".clone_into(&mut entry.text);
    }
    space.register(Registry::Deployments, vec![entry]).await.map(drop)
}

/// Whether an agent or instance has no holder, and was not claimed since its deployment was removed.
pub fn is_retired(state: &State, name: &str, agent: &Agent) -> bool {
    let key = || format!("{}{RETIRED}", name.split('@').next().unwrap_or(name));
    agent.holder.is_none() && entry_of(state, key()).index > agent.epoch
}
