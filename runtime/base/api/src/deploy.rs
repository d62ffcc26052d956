//! Programs that are deployed to a space, and which version a node is to run.

use crate::{DeployPlan, EngineKind, Problem};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most versions that a history keeps.
const MAX_VERSIONS: usize = 100;

/// A request to deploy a program.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeployRequest {
    /// The name of its main file.
    pub main: String,
    /// The texts of all its files, by their paths from the folder of the main one.
    pub files: BTreeMap<String, String>,
    /// The engine, unless the program names one. The default is the one that the agent has, else `scryer`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub engine: Option<EngineKind>,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Who deploys it. The node's name is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Only return the plan, and change nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// With `dry_run`: also replay the events and calls of this last period on the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compare_ms: Option<u64>,
    /// The changes that are meant, although they would be refused as likely mistakes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub confirm: Vec<Hazard>,
}

/// A change that does harm unless it is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Hazard {
    /// The stored values of a column get another name.
    Rename,
    /// The agent loses its last export, so that all its predicates can be called.
    Open,
    /// A new agent does work that another one does already.
    Overlap,
    /// A predicate with facts gets another arity, and no migration converts them.
    Arity,
    /// A clause of `on/1` is never called, so that the events which it is meant for would be passed over.
    Handler,
}

impl Hazard {
    /// All of them.
    pub const ALL: [Self; 5] =
        [Self::Rename, Self::Open, Self::Overlap, Self::Arity, Self::Handler];

    /// The word by which it is confirmed.
    pub fn name(self) -> &'static str {
        match self {
            Self::Rename => "rename",
            Self::Open => "open",
            Self::Overlap => "overlap",
            Self::Arity => "arity",
            Self::Handler => "handler",
        }
    }
}

/// A request to deploy an earlier version again.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RollbackRequest {
    /// Its number. The default is the one that ran before the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// Who deploys it. The node's name is added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// Only return the plan, and change nothing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The changes that are meant, although they would be refused as likely mistakes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub confirm: Vec<Hazard>,
}

/// A version that the agent has switched to, or would switch to after a dry run.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Deployed {
    /// The space.
    pub space: String,
    /// Its number.
    pub version: u64,
    /// Whether the agent had another one before.
    pub is_new: bool,
    /// Warnings from loading the program, and those of the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Problem>,
    /// Whether this was a dry run, so that nothing has changed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// What the switch means for the space.
    #[serde(default)]
    pub plan: DeployPlan,
}

/// The history of a deployed agent, as its space stores it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Deployment {
    /// The oldest first.
    pub versions: Vec<Version>,
}

/// A version of a deployed program. With neither `index` nor `failed` it is pending.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Version {
    /// Its number, from 1.
    pub version: u64,
    /// The hash by which the space knows the program.
    pub hash: String,
    /// The name of its main file.
    pub main: String,
    /// Who has deployed it.
    pub author: String,
    /// When.
    pub at: String,
    /// The version that it repeats, if it is a rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeats: Option<u64>,
    /// Whether a rebuild has replaced the agent's facts together with its program.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub swap: bool,
    /// The index at which its deployment began. A new agent handles the events after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begun: Option<u64>,
    /// The index at which the agent has switched to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// Why it has not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<String>,
}

impl Deployment {
    /// The version that the agent has last switched to.
    pub fn current(&self) -> Option<&Version> {
        self.versions.iter().rfind(|it| it.index.is_some())
    }

    /// The version that it is to switch to.
    pub fn pending(&self) -> Option<&Version> {
        self.versions.last().filter(|it| it.index.is_none() && it.failed.is_none())
    }

    /// The version for a node. Only one that may claim the agent tries a pending one, so that standbys keep what works.
    pub fn target(&self, may_claim: bool) -> Option<&Version> {
        self.pending().filter(|_| may_claim).or_else(|| self.current())
    }

    /// The version to roll back to. Each further rollback goes further back, and not to the one that was given up.
    pub fn previous(&self) -> Option<&Version> {
        let now = self.current().map(|it| it.repeats.unwrap_or(it.version))?;
        self.versions.iter().rfind(|it| it.version < now && it.index.is_some())
    }

    /// The last version after this one that came with other facts. Earlier programs do not fit these.
    pub fn swap_after(&self, version: u64) -> Option<&Version> {
        self.versions.iter().rfind(|it| it.swap && it.version > version)
    }

    /// Ends the pending version if it has this hash: with the index of its claim, or with an error. Returns whether it did.
    pub fn settle(&mut self, hash: &str, end: Result<u64, String>) -> bool {
        let is_it = self.pending().is_some_and(|it| it.hash == hash);
        if let Some(last) = self.versions.last_mut().filter(|_| is_it) {
            (last.index, last.failed) = (end.clone().ok(), end.err());
        }
        is_it
    }

    /// Adds a pending version, unless the newest has its program and the facts stay. Returns its number. The version fails at
    /// once if it was checked against facts that a swap has replaced since.
    pub fn add(&mut self, mut new: Version) -> u64 {
        if let Some(same) = self.target(true).filter(|it| it.hash == new.hash && !new.swap) {
            return same.version;
        }
        if self.swap_after(0).is_some_and(|swap| new.begun.is_some() && swap.index > new.begun) {
            new.failed = Some("a rebuild has replaced the agent's facts meanwhile".to_owned());
        }
        let (last, hash) =
            self.versions.last().map(|it| (it.version, it.hash.clone())).unwrap_or_default();
        self.settle(
            &hash,
            Err(format!("version {} was deployed before the agent had switched", last + 1)),
        );
        self.versions.push(Version { version: last + 1, ..new });
        if self.versions.len() > MAX_VERSIONS {
            self.versions.remove(usize::from(self.current() == self.versions.first()));
        }
        last + 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deploy(to: &mut Deployment, hash: &str, repeats: Option<u64>, end: Result<u64, String>) {
        to.add(Version { hash: hash.into(), repeats, ..Version::default() });
        assert_eq!(
            (to.target(true).unwrap().hash.as_str(), to.target(false)),
            (hash, to.current())
        );
        assert!(!to.settle("other", end.clone()) && to.settle(hash, end));
    }

    #[test]
    fn rollbacks_go_further_back_and_pass_over_failures() {
        let mut it = Deployment::default();
        for (hash, end) in [("a", Ok(1)), ("b", Ok(2)), ("x", Err("no".into())), ("c", Ok(3))] {
            deploy(&mut it, hash, None, end);
        }
        assert_eq!(it.previous().unwrap().hash, "b");
        deploy(&mut it, "b", Some(2), Ok(4));
        assert_eq!(it.previous().unwrap().hash, "a");
        assert_eq!(it.add(Version { hash: "b".into(), ..Version::default() }), 5);
    }

    #[test]
    fn a_version_from_before_a_swap_does_not_follow_it() {
        let mut it = Deployment::default();
        deploy(&mut it, "a", None, Ok(1));
        assert_eq!(it.add(Version { hash: "a".into(), swap: true, ..Version::default() }), 2);
        assert!(it.settle("a", Ok(9)) && it.swap_after(1).is_some() && it.swap_after(2).is_none());
        for (begun, is_pending) in [(8, false), (9, true)] {
            it.add(Version { hash: "b".into(), begun: Some(begun), ..Version::default() });
            assert_eq!(it.pending().is_some(), is_pending);
        }
    }

    #[test]
    fn failures_do_not_displace_the_current_version() {
        let mut it = Deployment::default();
        deploy(&mut it, "a", None, Ok(1));
        (0..2 * MAX_VERSIONS).for_each(|_| deploy(&mut it, "x", None, Err("no".into())));
        assert_eq!((it.versions.len(), it.current().unwrap().version), (MAX_VERSIONS, 1));
    }
}
