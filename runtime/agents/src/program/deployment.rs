//! The deployment of an agent in its space.
//!
//! A new version is pending until the agent is claimed with it. That claim is the switch; the entry only notes it afterwards.

use super::versions;
use crate::stopping;
use synod_api::hex::hex;
use synod_api::{Code, Deployment, ErrorBody, Version, error};
use synod_core::apply::{Agent, State};
use synod_core::registry::{Entry, Registry};
use synod_space::Space;

/// What a space says of an agent's versions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    pub(crate) deployment: Deployment,
    /// The member that runs the agent.
    pub(crate) holder: Option<String>,
    /// Whether the entry has yet to note a switch.
    pub(crate) is_unsettled: bool,
    entry: Entry,
}

impl Seen {
    pub(crate) fn of(state: &State, agent: &str) -> Self {
        let Some(entry) = Registry::Deployments.entry(state.kb(), agent) else {
            return Self::default();
        };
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
        Self { deployment, holder, is_unsettled, entry }
    }

    pub(crate) async fn read(space: &Space, agent: &str) -> Result<Self, ErrorBody> {
        let agent = agent.to_owned();
        let mut seen =
            space.read_state(move |state| Self::of(state, &agent)).await.ok_or_else(stopping)?;
        seen.holder.take_if(|_| space.is_alone());
        Ok(seen)
    }

    /// The version that a node is to have.
    pub(crate) fn target(&self, node: &str) -> Option<&Version> {
        self.deployment.target(self.holder.as_ref().is_none_or(|it| it == node))
    }

    /// The number of the newest version that has a program.
    pub(crate) fn version_of(&self, program: &[u8; 32]) -> Option<u64> {
        let mut versions = self.deployment.versions.iter();
        versions.rfind(|it| it.failed.is_none() && it.hash == hex(program)).map(|it| it.version)
    }
}

/// Changes a deployment. One without versions is removed.
pub(crate) async fn update<T>(
    space: &Space,
    agent: &str,
    change: impl Fn(&mut Deployment) -> T,
) -> Result<T, ErrorBody> {
    loop {
        let Seen { mut deployment, entry, .. } = Seen::read(space, agent).await?;
        let mut dropped: Vec<String> =
            deployment.versions.iter().map(|it| it.hash.clone()).collect();
        let result = change(&mut deployment);
        let text = match deployment.versions.is_empty() {
            true => String::new(),
            false => serde_json::to_string(&deployment)
                .map_err(|e| error(Code::Internal, e.to_string()))?,
        };
        let new = Entry { key: agent.to_owned(), index: entry.index, text };
        if new.text == entry.text || space.register(Registry::Deployments, vec![new]).await? {
            dropped.retain(|hash| deployment.versions.iter().all(|it| it.hash != *hash));
            if !dropped.is_empty() {
                versions::remove(space, dropped.iter().map(|it| text_name(agent, it)).collect())
                    .await;
            }
            return Ok(result);
        }
    }
}

/// Gives up the pending version if it has this hash, unless the error may pass.
pub(crate) async fn give_up(space: &Space, agent: &str, hash: &str, node: &str, why: &ErrorBody) {
    if matches!(why.code, Code::Program | Code::Refused | Code::Engine | Code::Name) {
        let text = format!("on {node}: {:.2000}", why.message);
        // If this fails, the version is tried again.
        drop(update(space, agent, |it| it.settle(hash, Err(text.clone()))).await);
    }
}

/// The name under which the versions of modules have a program's text. No module can have it.
pub(crate) fn text_name(agent: &str, hash: &str) -> String {
    format!("deployed:{agent}:{hash}")
}

/// Notes that an agent is meant to run nowhere. The log keeps it for good, and would otherwise have others wait for it.
pub(crate) async fn retire(space: &Space, agent: &str) -> Result<(), ErrorBody> {
    let key = retired_key(agent);
    let look = space.read_state(move |state| {
        Registry::Deployments.entry(state.kb(), &key).unwrap_or(Entry {
            key,
            index: 0,
            text: "retired".to_owned(),
        })
    });
    space.register(Registry::Deployments, vec![look.await.ok_or_else(stopping)?]).await.map(drop)
}

/// Whether an agent or instance has no holder, and was not claimed since its deployment was removed.
pub(crate) fn is_retired(state: &State, name: &str, agent: &Agent) -> bool {
    let entry = || Registry::Deployments.entry(state.kb(), &retired_key(name.split('@').next()?));
    agent.holder.is_none() && entry().is_some_and(|it| it.index > agent.epoch)
}

/// No agent has such a name.
fn retired_key(agent: &str) -> String {
    format!("{agent}/retired")
}
