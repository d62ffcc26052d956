//! A node's data folder: its lock, its version, and its contents.
//!
//! ```text
//! DATA/version        the version of the format
//! DATA/lock           locked by the node's process, whose id it contains
//! DATA/tunnels.json   the tunnels; DATA/network records their changes to the kernel (`tunnels`)
//! DATA/networks.json   the private networks, with the node's keys; DATA/network-keys has those that members share (`mesh`)
//! DATA/node.json      the node's name
//! DATA/access.json    who may connect: the file of the network's key, and the allowed peers
//! DATA/default-space.json   the space of requests that name none
//! DATA/control.sock   the control API
//! DATA/spaces/NAME/   genesis.json, member.json (or observer.json and heard.json), log/, snapshots/, tables/, as-of/
//! DATA/opened/NAME    an empty file for each space that the node has opened and not left
//! DATA/left/          spaces that the node has left, or whose logs were damaged: the newest 16, at most 8 GiB
//! DATA/joining/       folders of spaces in preparation, for joining a space or replacing a damaged one
//! DATA/node.restoring/   the contents of the folder while a backup is restored, which keeps nodes from starting
//! DATA/asked.json     the last request to join a space, until the node is admitted
//! DATA/copy.json      exists if the folder is a copy, which keeps the node out of the network
//! DATA/identity.json  the node's identity in the network; the address book and the ports are beside it
//! DATA/agents/NAME/   agent.json (if started with the node), log, modules/
//! DATA/cli/           the state of the command line: last indexes, the history of the toplevel
//! ```

mod access;
mod copies;
mod default_space;
mod joining;
mod last_index;
mod left;
mod left_keys;
mod member;
mod observers;
mod opened;
mod origin;
mod prepared;
#[cfg(test)]
mod tests;
mod version;

use crate::process::is_ending;
use crate::{files, json, rename};
pub use access::{ACCESS, Access};
pub use default_space::{DEFAULT_SPACE, stored_default};
pub use last_index::{LastIndexes, last_index_file, read_last_index};
pub use left::{LeftSpaces, how_to_read, left_ids};
pub use left_keys::Destroyed;
pub use member::{MemberFile, Voucher};
pub use observers::{ObserverFile, PlaceText};
pub use opened::{OpenedSpaces, is_in_space_names, opened_spaces};
pub use origin::{is_copied, mark_original};
pub use prepared::PreparedSpaces;
use rustix::fs::{FlockOperation, Mode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fmt::Display;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_core::datagrams::SESSION_PREFIX;
use synod_term::plain_text::decode;
use version::check_version;
pub use version::{FIRST_VERSION, VERSION, check_format_of, require_level};

/// The name of the space that every node has.
pub const LOCAL: &str = "local";
/// The folder with the records of a node's changes to the kernel.
pub const NETWORK: &str = "network";
/// The folder in which a restore prepares the contents of the data folder.
pub const RESTORING: &str = "node.restoring";

/// A data folder that this process has locked.
#[derive(Debug)]
pub struct Folder {
    root: PathBuf,
    /// The node's name.
    pub name: String,
    /// Holds the lock while it is open.
    _lock: File,
}

/// Why a data folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    /// Another process has locked it.
    #[error(
        "{} is held by {holder}: stop that node with `synod down --data {}`, or use another folder \
         with --data", .folder.display(), .folder.display()
    )]
    Held {
        /// The folder.
        folder: PathBuf,
        /// The process that has locked it.
        holder: String,
    },
    /// The version of its format is not supported.
    #[error("{} is of format {}, and this Synod knows {FIRST_VERSION} to {VERSION}: use the Synod that wrote it", .0.display(), .1)]
    OtherVersion(PathBuf, String),
    /// A later release has written a file in it.
    #[error(transparent)]
    Newer(#[from] json::Newer),
    /// A restore into it has not ended.
    #[error(
        "a backup is being restored into {}: wait for that; if it was interrupted, empty the folder and restore it \
         again", .0.display()
    )]
    Restoring(PathBuf),
    /// The node's name is invalid.
    #[error(
        "{0:?} is not a valid node name: use 1 to {MAX_NAME_BYTES} bytes, without control \
         characters, and do not begin with {SESSION_PREFIX}"
    )]
    Name(String),
    /// A file in it is damaged.
    #[error("{}: {}", .0.display(), .1)]
    Damaged(PathBuf, String),
    /// The operating system reported an error.
    #[error("{}: {}{}", .0.display(), .1, advice(.1))]
    Io(PathBuf, io::Error),
}

/// The time to wait for the lock of a node that was killed and has not quite ended.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between attempts.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// The maximum length of a node's name, in bytes.
pub const MAX_NAME_BYTES: usize = 128;

#[derive(Serialize, Deserialize)]
struct NodeFile {
    name: String,
}

/// The file in a space's folder that makes this node a member.
pub const MEMBER: &str = "member.json";
/// The folder in which folders of spaces are prepared.
const JOINING: &str = "joining";

/// Says that a name for the node is not used, since its data folder has another.
pub fn name_reminder(root: &Path, given: Option<&str>) -> Option<String> {
    let text = fs::read_to_string(root.join("node.json")).ok()?;
    let NodeFile { name } = serde_json::from_str(&text).ok()?;
    let given = given.filter(|given| *given != name)?;
    Some(format!("this node stays {name}: --node {given} names only the node of a new data folder"))
}

/// The name of a space, with the contents of a file in its folder.
pub type Found<T> = (String, Result<T, FolderError>);

/// The genesis of a space.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Genesis {
    /// Created here. The hash of this file is the space's id.
    Made { name: String, creator: String, nonce: String },
    /// Imported with a log. The chain of a space begins with its id, so the space is the one that was exported, and
    /// `imported` is its id, in hexadecimal.
    Imported { name: String, imported: String },
}

impl From<FolderError> for synod_api::ErrorBody {
    fn from(e: FolderError) -> Self {
        synod_api::error(synod_api::Code::Disk, e.to_string())
    }
}

impl Folder {
    /// Locks a data folder for this process, and creates it if necessary.
    pub fn open(root: &Path, name: Option<&str>) -> Result<Self, FolderError> {
        make(root)?;
        let root = root.canonicalize().map_err(|e| FolderError::Io(root.to_path_buf(), e))?;
        if root.join(RESTORING).exists() {
            return Err(FolderError::Restoring(root));
        }
        json::check_data(&root)?;
        let lock = lock(&root)?;
        check_version(&root)?;
        make(&root.join("spaces"))?;
        make(&root.join("agents"))?;
        rename::finish_exchanges(&root.join("spaces"))
            .map_err(|e| FolderError::Io(root.clone(), e))?;
        joining::finish_joining(&root)?;
        let path = root.join("node.json");
        let name = match fs::read(&path) {
            Ok(bytes) => {
                let remedy = r#"write {"name": "NAME"} into it, with the name that the node had"#;
                let damaged = |e: &dyn Display| damaged(&path, e, remedy);
                let text = decode(&bytes).map_err(|e| damaged(&e))?;
                let file: NodeFile = serde_json::from_str(&text).map_err(|e| damaged(&e))?;
                file.name
            }
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                let name = name.map_or_else(default_name, check_name)?;
                write_json(&path, &NodeFile { name: name.clone() })?;
                name
            }
            Err(e) => return Err(FolderError::Io(path, e)),
        };
        Ok(Self { root, name, _lock: lock })
    }

    /// The folder's absolute path.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The folders of spaces that were left or damaged.
    pub fn left(&self) -> LeftSpaces {
        LeftSpaces::of(&self.root)
    }

    /// The folders of spaces in preparation.
    pub fn prepared(&self) -> PreparedSpaces {
        PreparedSpaces::of(&self.root)
    }

    /// The names of the spaces that the node has opened and not left.
    pub fn opened(&self) -> OpenedSpaces {
        OpenedSpaces::of(&self.root)
    }

    /// The last index of each space that the command line has seen.
    pub fn last_indexes(&self) -> LastIndexes {
        LastIndexes::of(&self.root)
    }

    /// Whether the space of this name once existed here: the agents and clients of `local` leave traces.
    fn has_traces(&self, name: &str) -> bool {
        let traces = |folder: &str| fs::read_dir(self.root.join(folder)).into_iter().flatten();
        name == LOCAL && traces("agents").chain(traces("cli")).next().is_some()
    }

    /// The folder of the agents.
    pub fn agents(&self) -> PathBuf {
        self.root.join("agents")
    }

    /// The memberships of this node by name: all spaces that are neither `local` nor observed, even those whose file is
    /// gone.
    pub fn memberships(&self) -> Result<Vec<Found<MemberFile>>, FolderError> {
        let mut all = self.with(MEMBER)?;
        for folder in joining::without_membership(&self.root)? {
            let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let gone = FolderError::Damaged(folder.join(MEMBER), "it is gone".to_owned());
            all.push((name, Err(gone)));
        }
        Ok(all)
    }

    /// The membership of this node in a space.
    pub fn membership(&self, name: &str) -> Result<Option<MemberFile>, FolderError> {
        let found = self.memberships()?.into_iter().find(|(found, _)| found == name);
        found.map(|(_, member)| member).transpose()
    }

    /// Reads this file in the folders of all spaces that have it, ordered by name.
    fn with<T: DeserializeOwned>(&self, file: &str) -> Result<Vec<Found<T>>, FolderError> {
        let spaces = self.root.join("spaces");
        let io = |e| FolderError::Io(spaces.clone(), e);
        let mut all = Vec::new();
        for entry in fs::read_dir(&spaces).map_err(io)? {
            let folder = entry.map_err(io)?.path();
            let path = folder.join(file);
            let Some(name) = folder.file_name().and_then(|name| name.to_str()) else { continue };
            let read = match fs::read(&path) {
                Ok(bytes) => serde_json::from_slice(&bytes)
                    .map_err(|e| FolderError::Damaged(path, format!("it is damaged ({e})"))),
                Err(e) if e.kind() == io::ErrorKind::NotFound || !folder.is_dir() => continue,
                Err(e) => Err(FolderError::Io(path, e)),
            };
            all.push((name.to_owned(), read));
        }
        all.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(all)
    }

    /// The names of the spaces that have committed writes that the other members have lost, and were not put aside yet.
    pub fn with_other_history(&self) -> Vec<String> {
        let entries = fs::read_dir(self.root.join("spaces")).into_iter().flatten().flatten();
        let found = entries.filter(|entry| left::has_lost_writes(&entry.path()));
        found.filter_map(|entry| entry.file_name().into_string().ok()).collect()
    }

    /// Whether there is a space with this name.
    pub fn has_space(&self, name: &str) -> bool {
        self.root.join("spaces").join(name).exists()
    }

    /// Stores this node's membership in a space, as the last step of founding or joining it.
    pub fn become_member(&self, name: &str, member: &MemberFile) -> Result<(), FolderError> {
        let folder = self.root.join("spaces").join(name);
        make(&folder)?;
        write_json(&folder.join(MEMBER), member).map(drop)
    }

    /// Returns the folder and the id of a space that must be there.
    pub fn existing_space(&self, name: &str) -> Result<(PathBuf, [u8; 32]), FolderError> {
        let folder = self.root.join("spaces").join(name);
        genesis_id(&folder).map(|id| (folder, id))
    }

    /// Returns the folder and the id of a space, and creates both if necessary.
    pub fn space(&self, name: &str) -> Result<(PathBuf, [u8; 32]), FolderError> {
        let folder = self.root.join("spaces").join(name);
        let path = folder.join("genesis.json");
        let is_there = |name: &str| folder.join(name).exists();
        if !path.exists() && (is_there("begun") || is_there("log") || self.has_traces(name)) {
            let why = "it is gone, but this data folder contained the space: put it back, or start with \
                       another data folder";
            return Err(FolderError::Damaged(path, why.to_owned()));
        }
        self.make_space(name)
    }

    /// As [`Self::space`], also if there are traces of an earlier space of that name.
    pub fn make_space(&self, name: &str) -> Result<(PathBuf, [u8; 32]), FolderError> {
        let folder = self.root.join("spaces").join(name);
        let path = folder.join("genesis.json");
        make(&folder)?;
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                let nonce = hex(&random()?);
                let (name, creator) = (name.to_owned(), self.name.clone());
                write_json(&path, &Genesis::Made { name, creator, nonce })?
            }
            Err(e) => return Err(FolderError::Io(path, e)),
        };
        let id = id_of(&path, &bytes)?;
        Ok((folder, id))
    }
}

/// Reads the id of the space in a folder.
pub fn genesis_id(folder: &Path) -> Result<[u8; 32], FolderError> {
    let path = folder.join("genesis.json");
    let bytes = fs::read(&path).map_err(|e| FolderError::Io(path.clone(), e))?;
    id_of(&path, &bytes)
}

/// Whether a space has begun from a backup, an export or a copy of a folder. Its original may have come further.
///
/// A node that joins a space writes the same genesis as an import. A restored space with members has a generation instead.
pub fn is_from_copy(folder: &Path) -> bool {
    let genesis = fs::read(folder.join("genesis.json")).ok();
    let genesis = genesis.and_then(|it| serde_json::from_slice::<serde_json::Value>(&it).ok());
    let is_imported = genesis.is_some_and(|it| it.get("imported").is_some());
    is_imported && !joining::has_membership(folder) || folder.join(files::RESTORED).exists()
}

/// Writes the genesis of an imported space to an empty folder.
pub fn write_imported(folder: &Path, name: &str, id: [u8; 32]) -> Result<(), FolderError> {
    let genesis = Genesis::Imported { name: name.to_owned(), imported: hex(&id) };
    write_json(&folder.join("genesis.json"), &genesis).map(drop)
}

/// The id of a space: the hash of its genesis, or the id in it.
fn id_of(path: &Path, genesis: &[u8]) -> Result<[u8; 32], FolderError> {
    let remedy =
        "put it back from a copy of the data folder, or restore a backup (`synod restore`)";
    let damaged = |why: String| damaged(path, &why, remedy);
    match serde_json::from_slice(genesis) {
        Ok(Genesis::Made { .. }) => Ok(*blake3::hash(genesis).as_bytes()),
        Ok(Genesis::Imported { imported, .. }) => match blake3::Hash::from_hex(&imported) {
            Ok(id) => Ok(*id.as_bytes()),
            Err(_) => Err(damaged(format!("{imported} is not a space's id"))),
        },
        Err(e) => Err(damaged(e.to_string())),
    }
}

/// Returns 16 random bytes.
pub fn random() -> Result<[u8; 16], FolderError> {
    let mut bytes = [0; 16];
    let path = Path::new("/dev/urandom");
    File::open(path)
        .and_then(|mut file| file.read_exact(&mut bytes))
        .map_err(|e| FolderError::Io(path.to_path_buf(), e))?;
    Ok(bytes)
}

/// Returns 32 random bytes, for a key.
pub fn random_key() -> Result<[u8; 32], FolderError> {
    let mut key = [0; 32];
    let (first, second) = key.split_at_mut(16);
    first.copy_from_slice(&random()?);
    second.copy_from_slice(&random()?);
    Ok(key)
}

fn lock(root: &Path) -> Result<File, FolderError> {
    let path = root.join("lock");
    let io = |e| FolderError::Io(path.clone(), e);
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(&path)
        .map_err(io)?;
    let until = Instant::now() + LOCK_TIMEOUT;
    while let Err(e) = rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
        if e != rustix::io::Errno::WOULDBLOCK {
            return Err(io(e.into()));
        }
        let mut holder = String::new();
        // The contents of the file are only for the error message; the lock itself decides.
        drop(file.rewind().and_then(|()| file.read_to_string(&mut holder)));
        let pid = holder.trim().parse().ok();
        if pid.is_some_and(is_ending) && Instant::now() < until {
            std::thread::sleep(LOCK_RETRY_INTERVAL);
            continue;
        }
        let holder = pid.map_or("another process".to_owned(), |pid| format!("process {pid}"));
        return Err(FolderError::Held { folder: root.to_path_buf(), holder });
    }
    file.set_len(0).map_err(io)?;
    file.rewind().map_err(io)?;
    writeln!(file, "{}", std::process::id()).map_err(io)?;
    Ok(file)
}

/// Swaps two folders by [`rename::exchange`].
pub fn exchange(prepared: &Path, place: &Path) -> Result<(), FolderError> {
    rename::exchange(prepared, place).map_err(|e| FolderError::Io(place.to_path_buf(), e))
}

/// Creates a folder and its parents, for this user only.
pub fn make(folder: &Path) -> Result<(), FolderError> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(folder)
        .map_err(|e| FolderError::Io(folder.to_path_buf(), e))
}

/// Writes a value as JSON with its version to a file, atomically, and returns its bytes.
pub fn write_json(path: &Path, value: &impl Serialize) -> Result<Vec<u8>, FolderError> {
    write_encoded(path, json::encode(value))
}

/// As [`write_json`], by [`json::encode_bare`].
pub fn write_bare_json(path: &Path, value: &impl Serialize) -> Result<(), FolderError> {
    write_encoded(path, json::encode_bare(value)).map(drop)
}

fn write_encoded(path: &Path, bytes: serde_json::Result<Vec<u8>>) -> Result<Vec<u8>, FolderError> {
    let bytes = bytes.map_err(|e| FolderError::Damaged(path.to_path_buf(), e.to_string()))?;
    write_new(path, &bytes)?;
    Ok(bytes)
}

fn write_new(path: &Path, bytes: &[u8]) -> Result<(), FolderError> {
    replace_file(path, bytes).map_err(|e| FolderError::Io(path.to_path_buf(), e))
}

/// Writes a file atomically, for this user only.
pub fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let aside = path.with_extension("new");
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&aside)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&aside, path)?;
    sync_folder(path.parent().unwrap_or(Path::new("/")))
}

/// Waits until the names in a folder are on the disk.
pub fn sync(folder: &Path) -> Result<(), FolderError> {
    sync_folder(folder).map_err(|e| FolderError::Io(folder.to_path_buf(), e))
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    let folder = rustix::fs::open(folder, rustix::fs::OFlags::DIRECTORY, Mode::empty())?;
    Ok(rustix::fs::fsync(folder)?)
}

/// A node's events carry its name, which must not look like the label of a tunnel's session.
fn check_name(name: &str) -> Result<String, FolderError> {
    let is_long = name.is_empty() || name.len() > MAX_NAME_BYTES;
    match is_long || name.contains(char::is_control) || name.starts_with(SESSION_PREFIX) {
        true => Err(FolderError::Name(name.to_owned())),
        false => Ok(name.to_owned()),
    }
}

/// The host's name and four digits, because nodes of a space need different names and several may run on one host.
fn default_name() -> Result<String, FolderError> {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let host = if host.is_empty() { "node" } else { &host };
    let digits = hex(&random()?);
    Ok(format!("{host}-{}", digits.get(..4).unwrap_or_default()))
}

fn damaged(path: &Path, why: &dyn Display, remedy: &str) -> FolderError {
    FolderError::Damaged(path.to_path_buf(), format!("it is damaged ({why}): {remedy}"))
}

fn advice(e: &io::Error) -> &'static str {
    match e.kind() {
        io::ErrorKind::PermissionDenied => ": give this user access to it, or use --data",
        io::ErrorKind::StorageFull => ": make room",
        io::ErrorKind::ReadOnlyFilesystem => ": it is on a read-only file system; use --data",
        _ => "",
    }
}

/// Removes a file if it is there.
pub fn remove(file: &Path) -> Result<(), FolderError> {
    match fs::remove_file(file) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(FolderError::Io(file.to_owned(), e)),
        _ => Ok(()),
    }
}
