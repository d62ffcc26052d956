//! Making a data folder from a backup, for a node of its own.

use super::archive::Archive;
use super::error::ArchiveError;
use super::source::{FOREGROUND, PROGRAM, SETTINGS};
use super::space::{Founder, RestoreSpace, RestoreSpaceError};
use super::tunnels;
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};
use synod_api::hex::hex;
use synod_bridge::{Identity, KeyError};
use synod_context::{DEPLOYED_FOLDER, MISSED_FILE};
use synod_store::folder::{self, Folder, FolderError, LOCAL, RESTORING};
use synod_store::json;

/// Which agents of a backup start with the restored node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Which {
    /// Detached agents with no access outside the node: no sockets, multicast groups or writable files
    #[default]
    Inside,
    /// All agents
    All,
    /// No agents
    None,
}

/// What is restored, and how.
pub struct RestoreNode<'a> {
    /// The backup.
    pub archive: &'a Archive,
    /// The data folder, which must not exist or be empty.
    pub data: &'a Path,
    /// The new node's name, by default that in the backup with four digits.
    pub name: Option<&'a str>,
    /// The agents that start with the node.
    pub agents: Which,
    /// Whether to leave out what the logs have before their newest snapshots.
    pub recent: bool,
    /// The time in microseconds since 1970 (UTC).
    pub now: u64,
    /// Called with the index that a space has reached. Returns whether to go on.
    pub progress: &'a mut dyn FnMut(u64) -> bool,
}

/// A restored node.
#[derive(Clone, Debug, Serialize)]
pub struct RestoredNode {
    /// Its name.
    pub node: String,
    /// Its data folder.
    pub data: String,
    /// The backup.
    pub from: String,
    /// When the backup was taken.
    pub made: String,
    /// Its spaces, with the last index of each that is from the backup.
    pub spaces: Vec<RestoredSpace>,
    /// The agents that start with it.
    pub agents: Vec<String>,
    /// The agents that are there, and do not start with it.
    pub held: Vec<String>,
    /// Its tunnels, which are switched off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tunnels: Vec<String>,
}

/// A space of a restored node.
#[derive(Clone, Debug, Serialize)]
pub struct RestoredSpace {
    /// Its name.
    pub name: String,
    /// The last index that is from the backup.
    pub index: u64,
}

/// Why a node cannot be restored. Nothing is left of the attempt.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The data folder is in use.
    #[error("{} has data already: a backup becomes a new node, in an empty folder; name another with --data", .0.display())]
    Occupied(PathBuf),
    /// The backup cannot be read.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// A space cannot be restored.
    #[error(transparent)]
    Space(#[from] RestoreSpaceError),
    /// The data folder cannot be written.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The node's identity cannot be created.
    #[error(transparent)]
    Identity(#[from] KeyError),
    /// The operating system reported an error.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
}

/// The folder in which a node is restored. It is inside of the data folder, which cannot be replaced if it is a mount
/// point or a link, or if its parent is another user's.
struct Aside<'a> {
    data: &'a Path,
    path: PathBuf,
    /// Whether the data folder was created for it.
    is_data_new: bool,
    /// Whether something may have been moved out of it. Until then, it is removed on drop.
    is_moving: bool,
}

impl RestoreNode<'_> {
    /// Restores the node. Blocks.
    pub fn run(self) -> Result<RestoredNode, RestoreError> {
        check_empty(self.data)?;
        let aside = Aside::within(self.data)?;
        let index = self.archive.index();
        let name = match self.name {
            Some(name) => name.to_owned(),
            None => {
                let suffix = format!("-{}", &hex(&folder::random()?)[..4]);
                let end = index.node.floor_char_boundary(folder::MAX_NAME_BYTES - suffix.len());
                format!("{}{suffix}", &index.node[..end])
            }
        };
        let held = Folder::open(&aside.path, Some(&name))?;
        let (mut spaces, mut ids) = (Vec::new(), BTreeMap::new());
        for space in &index.spaces {
            let founder = match &*space.name {
                LOCAL => None,
                _ => {
                    let peer = Identity::of_folder(&aside.path)?.id().to_bytes().into();
                    Some(Founder { peer, node: name.clone() })
                }
            };
            let name = checked(self.archive, &space.name)?;
            let to = aside.path.join("spaces").join(name);
            folder::make(&to)?;
            let (archive, name, recent, now) =
                (self.archive, space.name.as_str(), self.recent, self.now);
            let progress = &mut *self.progress;
            let restore = RestoreSpace { archive, space, name, founder, recent, now, progress };
            let index = restore.run(&to)?;
            ids.insert(space.id.clone(), hex(&folder::genesis_id(&to)?));
            spaces.push(RestoredSpace { name: space.name.clone(), index });
        }
        let (mut agents, mut idle) = (Vec::new(), Vec::new());
        for agent in &index.agents {
            let starts = self.agent(agent, &aside.path)?;
            if starts { &mut agents } else { &mut idle }.push(agent.clone());
        }
        for path in self.archive.below("agents/") {
            if let [_, agent, DEPLOYED_FOLDER, _] = path.split('/').collect::<Vec<_>>()[..]
                && !matches!(self.agents, Which::None)
                && !idle.iter().any(|it| it == agent)
            {
                folder::make(&aside.path.join(checked(self.archive, path)?))?;
                if !agents.iter().any(|it| it == agent) {
                    agents.push(agent.to_owned());
                }
            }
        }
        for setting in SETTINGS {
            let Some(content) = self.archive.read(setting)? else { continue };
            let path = aside.path.join(setting);
            folder::replace_file(&path, &content).map_err(|e| RestoreError::Io(path, e))?;
        }
        let tunnels = self.tunnels(&aside.path, &ids)?;
        json::check_data(&aside.path).map_err(FolderError::from)?;
        aside.move_up()?;
        drop(held);
        Ok(RestoredNode {
            node: name,
            data: self.data.display().to_string(),
            from: self.archive.path().display().to_string(),
            made: index.made.clone(),
            spaces,
            agents,
            held: idle,
            tunnels,
        })
    }

    /// Restores the tunnels, switched off, and returns their names. `ids` has the new id of each space.
    fn tunnels(
        &self,
        aside: &Path,
        ids: &BTreeMap<String, String>,
    ) -> Result<Vec<String>, RestoreError> {
        let Some(content) = self.archive.read(tunnels::FILE)? else { return Ok(Vec::new()) };
        let why = format!("{} cannot be read", tunnels::FILE);
        let wrong = ArchiveError::Index(self.archive.path().to_owned(), why);
        let mut file = tunnels::read(&content).ok_or(wrong)?;
        let names = tunnels::switch_off(&mut file, ids);
        folder::write_json(&aside.join(tunnels::FILE), &file)?;
        for path in self.archive.below(&format!("{}/", tunnels::ALIASES)) {
            folder::make(&aside.join(tunnels::ALIASES))?;
            let (to, content) =
                (aside.join(checked(self.archive, path)?), self.archive.read(path)?);
            folder::replace_file(&to, &content.unwrap_or_default())
                .map_err(|e| RestoreError::Io(to, e))?;
        }
        Ok(names)
    }

    /// Restores an agent's definition and program. Returns whether it starts with the node.
    fn agent(&self, agent: &str, aside: &Path) -> Result<bool, RestoreError> {
        let below = format!("agents/{agent}/");
        let program = format!("{below}{PROGRAM}/");
        for path in self.archive.below(&program) {
            let to = aside.join(checked(self.archive, path)?);
            folder::make(to.parent().unwrap_or(aside))?;
            let text = self.archive.read(path)?.unwrap_or_default();
            let written = fs::write(&to, text).and_then(|()| fs::File::open(&to)?.sync_all());
            written.map_err(|e| RestoreError::Io(to.clone(), e))?;
            folder::sync(to.parent().unwrap_or(aside))?;
        }
        let wrong = |why: String| ArchiveError::Index(self.archive.path().to_owned(), why);
        let definition = format!("{below}agent.json");
        let bytes = self.archive.read(&definition)?.unwrap_or_default();
        let mut value: Value =
            json::decode(&bytes).map_err(|e| wrong(format!("{definition}: {e}")))?;
        // Its `synod run` would be refused if it started with the node.
        let foreground = value.as_object_mut().and_then(|fields| fields.remove(FOREGROUND));
        let starts = match self.agents {
            Which::All => true,
            Which::None => false,
            Which::Inside => foreground.is_none() && !reaches_outside(&value["options"]),
        };
        let path = value["program"].as_str().unwrap_or_default();
        let path = checked(self.archive, &format!("{below}{path}"))?;
        value["program"] = self.data.join(path).to_string_lossy().into();
        let name = if starts { "agent.json" } else { HELD };
        let folder = aside.join(checked(self.archive, &below)?);
        folder::make(&folder)?;
        folder::write_json(&folder.join(name), &value)?;
        if let Some(count) = self.archive.read(&format!("{below}{MISSED_FILE}"))? {
            let to = folder.join(MISSED_FILE);
            folder::replace_file(&to, &count).map_err(|e| RestoreError::Io(to, e))?;
        }
        Ok(starts)
    }
}

/// The definition of an agent that does not start with the node.
const HELD: &str = "held.json";

/// Whether an agent has rights outside of its node.
fn reaches_outside(options: &Value) -> bool {
    let is_some = |name: &str| options[name].as_array().is_some_and(|all| !all.is_empty());
    let is_off = |name: &str| options[name].as_bool() == Some(false);
    is_off("sandbox")
        || options["allow_net"].as_bool() == Some(true)
        || is_some("allow_http")
        || is_some("allow_write")
        || is_some("multicast")
}

/// Returns a path from a backup, which must lead into the data folder.
fn checked(archive: &Archive, path: &str) -> Result<PathBuf, ArchiveError> {
    let plain = PathBuf::from(path);
    match plain.components().all(|part| matches!(part, Component::Normal(_))) {
        true => Ok(plain),
        false => {
            let why = format!("{path:?} leads out of the data folder");
            Err(ArchiveError::Index(archive.path().to_owned(), why))
        }
    }
}

fn check_empty(data: &Path) -> Result<(), RestoreError> {
    // The root of a new file system has `lost+found`.
    let is_data = |name: &OsStr| name != RESTORING && name != "lost+found";
    match names_in(data) {
        Ok(names) if names.iter().any(|name| is_data(name)) => {
            Err(RestoreError::Occupied(data.to_owned()))
        }
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(RestoreError::Io(data.to_owned(), e)),
        _ => Ok(()),
    }
}

fn names_in(folder: &Path) -> io::Result<Vec<OsString>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect()
}

impl<'a> Aside<'a> {
    /// Creates the folder. What a killed process has left there is removed.
    fn within(data: &'a Path) -> Result<Self, RestoreError> {
        let (path, is_data_new) = (data.join(RESTORING), !data.exists());
        if path.exists() {
            if let Err(e @ FolderError::Held { .. }) = Folder::open(&path, None) {
                return Err(e.into());
            }
            fs::remove_dir_all(&path).map_err(|e| RestoreError::Io(path.clone(), e))?;
        }
        folder::make(&path)?;
        Ok(Self { data, path, is_data_new, is_moving: false })
    }

    /// Moves its contents into the data folder. It is removed last, so that no node starts on a part of them.
    fn move_up(mut self) -> Result<(), RestoreError> {
        let data = self.data;
        let io = |e| RestoreError::Io(data.to_owned(), e);
        check_empty(data)?;
        folder::sync(data)?;
        self.is_moving = true;
        for name in names_in(&self.path).map_err(io)? {
            fs::rename(self.path.join(&name), data.join(&name)).map_err(io)?;
        }
        folder::sync(data)?;
        fs::remove_dir(&self.path).map_err(io)?;
        folder::sync(data)?;
        if let Some(parent) = data.parent().filter(|_| self.is_data_new) {
            folder::sync(parent)?;
        }
        Ok(())
    }
}

impl Drop for Aside<'_> {
    fn drop(&mut self) {
        if self.is_moving {
            return;
        }
        drop(fs::remove_dir_all(&self.path));
        if self.is_data_new {
            drop(fs::remove_dir(self.data));
        }
    }
}
