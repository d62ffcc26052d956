//! The spaces of a node, open and closed, and which of them a request is for.

pub(super) mod closed;
pub(super) mod confirmation;
mod default;
pub(super) mod gone;
mod growth;
pub(super) mod left_keys;
pub(super) mod local;
pub(super) mod losses;
pub(super) mod member_file;
pub(super) mod opening;

use closed::ClosedSpaces;
use confirmation::Confirmation;
use default::{Adding, DefaultSpace};
use growth::DiskHistory;
use opening::Opener;
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use synod_api::{Code, ErrorBody, SpaceInfo, error, implied_default, no_default};
use synod_core::log::disk::Disk;
use synod_core::retention::Retention;
use synod_net::Net;
use synod_space::{Space, Unavailable};
use synod_store::FsDisk;
use synod_store::folder::{Folder, LOCAL};
use synod_supervisor::Agents;
use synod_supervisor::placement;
use tokio::task::spawn_blocking;

/// The spaces in a node's data folder.
pub struct Spaces {
    pub(super) folder: Arc<Folder>,
    pub(super) opener: Opener,
    open: RwLock<BTreeMap<String, Space>>,
    disk: DiskHistory,
    pub(super) closed: ClosedSpaces,
    pub(super) default: DefaultSpace,
    /// The space of the node's cluster.
    expected: OnceLock<String>,
    /// Whether the node may serve that space. Set before any space is opened.
    pub(super) cluster: OnceLock<Arc<Confirmation>>,
    /// Held while `member.json` or `observer.json` of a space is written.
    pub(super) member_files: Mutex<()>,
    /// Held while a space is created, joined, imported or removed.
    pub(super) changes: tokio::sync::Mutex<()>,
}

impl Spaces {
    pub(crate) fn new(
        folder: Folder,
        min_free: u64,
        retention: Option<Retention>,
        busy_poll: Duration,
        election_timeout: Duration,
    ) -> Self {
        let folder = Arc::new(folder);
        Self {
            opener: Opener {
                folder: Arc::clone(&folder),
                min_free,
                retention,
                busy_poll,
                election_timeout,
            },
            disk: DiskHistory::new(),
            open: RwLock::default(),
            closed: ClosedSpaces::default(),
            default: DefaultSpace::of(&folder),
            expected: OnceLock::new(),
            cluster: OnceLock::new(),
            member_files: Mutex::default(),
            changes: Default::default(),
            folder,
        }
    }

    /// Returns the space of this name, or the default one.
    pub fn get(&self, name: Option<&str>) -> Result<Space, ErrorBody> {
        let wanted = match name {
            Some(name) => name,
            None => &self.default_name()?,
        };
        if let Some(space) = self.open.read().get(wanted) {
            return Ok(space.clone());
        }
        if let Some(closed) = self.closed.all().get(wanted) {
            return Err(closed.error(wanted));
        }
        let known = self.all().into_keys().collect::<Vec<_>>().join(", ");
        Err(match name {
            _ if self.expected.get().is_some_and(|it| it == wanted) => error(
                Code::Busy,
                format!(
                    "this replica has not joined the space {wanted} yet: `synod status` says why"
                ),
            ),
            Some(name) => {
                error(Code::NotFound, format!("this node has no space {name}; it has {known}"))
            }
            None => self.default.why_coming().map_or_else(
                || error(Code::NotFound, no_default(wanted)),
                |why| error(Code::Busy, why),
            ),
        })
    }

    /// Returns a space that can have other members. If the default is `local`, which cannot, the only other one is meant.
    pub fn shared(&self, name: Option<&str>) -> Result<Space, ErrorBody> {
        let space = match name.is_none() && self.default_name()? == LOCAL {
            true => self.get(Some(&self.implied_name()))?,
            false => self.get(name)?,
        };
        if space.name() == LOCAL {
            let text = "the space local cannot be shared with other nodes: create a shared space \
                with `synod space create NAME`";
            return Err(error(Code::Local, text));
        }
        Ok(space)
    }

    /// Returns the open spaces by name.
    pub fn all(&self) -> BTreeMap<String, Space> {
        self.open.read().clone()
    }

    /// Whether a space of this name is open.
    pub fn is_open(&self, name: &str) -> bool {
        self.all().contains_key(name)
    }

    /// Whether this handle is that of an open space.
    pub(super) fn has_opened(&self, space: &Space) -> bool {
        self.all().get(space.name()).is_some_and(|open| open.is(space))
    }

    /// Whether the node is rejoining a space, after which its agents resume.
    pub fn is_rejoining(&self, name: &str) -> bool {
        let is_rejoining = self.closed.all().get(name).is_some_and(|closed| closed.is_rejoining);
        // A running space stays open until the other members have admitted this node.
        let has_lost_data =
            |space: &Space| matches!(space.check_requests(), Err(Unavailable::Shortened(_)));
        is_rejoining || self.all().get(name).is_some_and(has_lost_data)
    }

    /// Returns the closed spaces for lists of spaces.
    pub(super) fn closed_infos(&self) -> Vec<SpaceInfo> {
        let open = self.all();
        let closed = self.closed.all().into_iter().filter(|(name, _)| !open.contains_key(name));
        let free = || FsDisk::new(self.folder.root()).free_space().unwrap_or(0);
        closed.map(|(name, closed)| closed.info(name, free(), self.opener.min_free)).collect()
    }

    /// The names of all spaces but `local`, open or closed.
    pub(super) fn shared_names(&self) -> BTreeSet<String> {
        let names = self.all().into_keys().chain(self.closed.all().into_keys());
        names.filter(|name| name != LOCAL).collect()
    }

    /// Where the folder of a space is, or would be.
    pub(super) fn path_of(&self, name: &str) -> PathBuf {
        self.folder.root().join("spaces").join(name)
    }

    pub(super) fn check_name_is_free(&self, name: &str) -> Result<(), ErrorBody> {
        if let Some(closed) = self.closed.all().get(name) {
            return Err(error(Code::Exists, closed.error(name).message));
        }
        if self.all().contains_key(name) || self.folder.has_space(name) {
            let text = format!("there is a space {name} on this node: choose another name");
            return Err(error(Code::Exists, text));
        }
        Ok(())
    }

    /// Fails if a name is taken, except by a space that is gone: what is joined or restored may take its place.
    pub(super) fn check_name_is_free_or_gone(&self, name: &str) -> Result<(), ErrorBody> {
        let is_there = self.is_open(name) || self.folder.has_space(name);
        if is_there { self.check_name_is_free(name) } else { Ok(()) }
    }

    pub(crate) fn insert(&self, space: Space) {
        if space.name() != LOCAL {
            self.mark_opened(space.name());
        }
        if let Some(confirmation) = self.confirmation_of(space.name()) {
            confirmation.begin(&space);
        }
        tokio::spawn(synod_agenda::fire_schedules(space.clone()));
        let mut spaces = self.open.write();
        spaces.insert(space.name().to_owned(), space);
    }

    /// Whether the node may serve a space, if that is the space of its cluster.
    pub(super) fn confirmation_of(&self, name: &str) -> Option<&Arc<Confirmation>> {
        self.cluster.get().filter(|it| it.is_of(name))
    }

    /// Records that this node has a space, so that the loss of its folder is noticed.
    fn mark_opened(&self, name: &str) {
        if let Err(e) = self.folder.opened().mark(name) {
            tracing::warn!(
                "cannot record that this node has the space {name}, so a loss of its folder may \
                 not be noticed: {e}"
            );
        }
    }

    pub(crate) fn forget(&self, name: &str) {
        self.open.write().remove(name);
    }

    /// Ends the agents of a space, takes it off the network, and closes it. Its folder stays.
    pub(super) async fn retire(&self, space: Space, agents: &Agents, net: &Net) {
        agents.end_agents_of(&space).await;
        net.remove_space(space.id());
        self.forget(space.name());
        drop(spawn_blocking(move || space.close()).await);
    }

    /// The name of the default space, which need not be there.
    pub(super) fn default_name(&self) -> Result<String, ErrorBody> {
        self.default.name(|| self.implied_name())
    }

    /// Makes a space the default.
    pub fn set_default(&self, name: &str) -> Result<(), ErrorBody> {
        self.get(Some(name))?;
        self.default.store(&self.folder, name)
    }

    /// Called before a space is created, joined, observed or restored.
    pub(super) fn begin_adding(
        &self,
        name: &str,
        agents: &Agents,
    ) -> Result<Adding<'_>, ErrorBody> {
        let has_agents = placement::spaces(agents).iter().any(|space| space == LOCAL)
            || agents.run_requests_of(LOCAL).iter().any(|run| !run.options.toplevel);
        if has_agents || !self.shared_names().is_empty() {
            self.default.keep(&self.folder, || self.implied_name())?;
        }
        Ok(self.default.announce(name))
    }

    /// Called for a space that will be added at some time. It is the default from now on, if it would be then.
    pub(super) fn anticipate(&self, name: &str, agents: &Agents) -> Result<(), ErrorBody> {
        drop(self.begin_adding(name, agents)?);
        self.expected.get_or_init(|| name.to_owned());
        self.default.keep(&self.folder, || name.to_owned())
    }

    /// Called before a space is left.
    pub(super) fn begin_leaving(&self, name: &str) -> Result<(), ErrorBody> {
        match self.shared_names().contains(name) {
            true => self.default.keep(&self.folder, || self.implied_name()),
            false => Ok(()),
        }
    }

    fn implied_name(&self) -> String {
        implied_default(self.shared_names().iter().map(String::as_str)).to_owned()
    }
}
