//! Making a space of its own from one in a backup.
//!
//! The new space has another id, and so another chain. Its log has the same commands at the same indexes, except for the
//! checkpoints: the old voters signed them for the old space, so they are replaced by commands without an effect. At the
//! end, the node that restores the space becomes its only member, as by `synod space recover`.

use super::archive::Archive;
use super::disk::ArchiveDisk;
use super::error::ArchiveError;
use super::index::{SpaceEntry, blobs_path};
use bytes::Bytes;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use synod_api::hex::{fixed, hex};
use synod_capability::RESTORED_BLOBS;
use synod_core::apply::{Restore, RestoreError, State};
use synod_core::command::{Admit, Batch, Checkpoint, Command, Configure, IssueTicket, Recover};
use synod_core::level::TooNew;
use synod_core::log::disk::{Disk, DiskError};
use synod_core::log::{self, AppendError, HardState, Limits, Log, OpenError, Position};
use synod_core::log::{ReadError, SyncError};
use synod_core::order::{Entry, EntryKind, Members};
use synod_core::snapshot::{self, SnapshotError as FileError};
use synod_store::folder::{self, FolderError, MemberFile};
use synod_store::snapshots::{
    SNAPSHOT_BYTES, SnapshotError, Snapshots, decode_members, has_many_commands,
};
use synod_store::{FsDisk, files};

/// The log is synced after so many bytes.
const SYNC_BYTES: usize = 32 << 20;
/// About so many snapshots are taken of a log, for access to its past.
const SNAPSHOTS: u64 = 8;
/// The Raft id of a space's founder.
const FOUNDER: u64 = 1;
/// How long the ticket is valid by which the only member is admitted, in microseconds.
const TICKET_TIME: u64 = 60_000_000;

/// Why a space cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreSpaceError {
    /// The backup cannot be read.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// The caller has stopped it.
    #[error("the restore was interrupted, and its partial files were removed")]
    Interrupted,
    /// The log in the backup is damaged.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// An entry in the backup is damaged.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The log does not begin with the space, and the snapshot before it is missing.
    #[error("{}: the space {} has neither its whole log nor the snapshot before it", .0.display(), .1)]
    Incomplete(PathBuf, String),
    /// The backup ends before its index.
    #[error("{}: the log of {} ends at index {}, and the backup was taken at index {}", .0.display(), .1, .2, .3)]
    Short(PathBuf, String, u64, u64),
    /// A snapshot in the backup is damaged.
    #[error(transparent)]
    Snapshot(#[from] FileError),
    /// A snapshot in the backup is not understood.
    #[error("{}: {}", .0.display(), .1)]
    State(PathBuf, RestoreError),
    /// The space has a level that is not supported.
    #[error(transparent)]
    TooNew(#[from] TooNew),
    /// The new space cannot be written.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// A snapshot of the new space cannot be written.
    #[error(transparent)]
    Write(#[from] SnapshotError),
    /// The log of the new space does not take an entry.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// The log of the new space cannot be written.
    #[error(transparent)]
    Sync(#[from] SyncError),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl RestoreSpaceError {
    /// Whether the backup is at fault.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Archive(e) => e.is_damage(),
            Self::TooNew(_) | Self::State(_, RestoreError::TooNew(_)) => false,
            Self::Open(_)
            | Self::Read(_)
            | Self::Incomplete(..)
            | Self::Short(..)
            | Self::Snapshot(_)
            | Self::State(..) => true,
            Self::Interrupted
            | Self::Folder(_)
            | Self::Write(_)
            | Self::Append(_)
            | Self::Sync(_)
            | Self::Disk(_) => false,
        }
    }
}

/// The only member of a restored space.
#[derive(Clone, Debug)]
pub struct Founder {
    /// Its id in the network.
    pub peer: Bytes,
    /// Its node's name.
    pub node: String,
}

/// What is to be restored, and for whom.
pub struct RestoreSpace<'a> {
    /// The backup.
    pub archive: &'a Archive,
    /// The space in the backup.
    pub space: &'a SpaceEntry,
    /// The name of the new space.
    pub name: &'a str,
    /// The only member; `None` for the space `local`, which has no others.
    pub founder: Option<Founder>,
    /// Whether to begin with the newest snapshot, and to leave out the log before it.
    pub recent: bool,
    /// The time in microseconds since 1970 (UTC).
    pub now: u64,
    /// Called with the index that has been reached. Returns whether to go on.
    pub progress: &'a mut dyn FnMut(u64) -> bool,
}

/// A space that is being restored.
struct Restoring {
    state: State,
    members: Members,
    log: Log<FsDisk>,
    snapshots: Snapshots,
    last: Position,
    unsynced: usize,
    since_snapshot: u64,
    snapshot_index: u64,
}

impl RestoreSpace<'_> {
    /// Writes the new space to a folder that exists and is empty. What makes it a space of this node comes last. Returns
    /// its last index. Blocks.
    pub fn run(self, to: &Path) -> Result<u64, RestoreSpaceError> {
        let root = format!("spaces/{}", self.space.name);
        let source = ArchiveDisk::new(self.archive, &root);
        let old = fixed(&self.space.id).ok_or_else(|| self.incomplete())?;
        let (_, _, reader) = log::inspect(&source, Path::new("log"), Some(old))?;
        let id = folder::random_key()?;
        folder::write_imported(to, self.name, id)?;
        let mut restoring = self.begin(&source, old, id, reader.first_index(), to)?;
        let bytes: u64 = reader.files().iter().map(|file| file.bytes).sum();
        let interval = SNAPSHOT_BYTES.max(bytes / SNAPSHOTS);
        for entry in reader.entries(restoring.last.index + 1, u64::MAX)? {
            // What follows may never have been committed.
            if self.space.index.is_some_and(|index| restoring.state.index() >= index) {
                break;
            }
            restoring.add(entry?)?;
            if !(self.progress)(restoring.state.index()) {
                return Err(RestoreSpaceError::Interrupted);
            }
            let Restoring { state, since_snapshot, snapshot_index, .. } = &restoring;
            if *since_snapshot >= interval
                || has_many_commands(*snapshot_index, state.index(), || state.kb().snapshot_bytes())
            {
                restoring.snapshot()?;
            }
        }
        let index = restoring.state.index();
        if let Some(due) = self.space.index.filter(|due| *due > index) {
            let (path, name) = (self.archive.path().to_owned(), self.space.name.clone());
            return Err(RestoreSpaceError::Short(path, name, index, due));
        }
        let settings = files::SETTINGS.map(|name| (name, 0o644));
        for (name, mode) in settings.into_iter().chain([(files::SUBJECT_KEYS, 0o600)]) {
            if let Some(content) = self.archive.read(&format!("{root}/{name}"))? {
                let path = to.join(name);
                write_file(&path, &content, mode).map_err(|e| FolderError::Io(path, e))?;
            }
        }
        restore_blobs(self.archive, &self.space.name, to, || (self.progress)(index))?;
        folder::require_level(to, restoring.state.level())?;
        let member = restoring.take_over(&self)?;
        if let Some(member) = member {
            folder::write_json(&to.join(folder::MEMBER), &member)?;
        }
        Ok(index)
    }

    fn incomplete(&self) -> RestoreSpaceError {
        let (path, name) = (self.archive.path().to_owned(), self.space.name.clone());
        RestoreSpaceError::Incomplete(path, name)
    }

    /// Creates the log and the state before its first entry, whose index in the old log is `first` or later.
    fn begin(
        &self,
        source: &ArchiveDisk,
        old: [u8; 32],
        id: [u8; 32],
        first: u64,
        to: &Path,
    ) -> Result<Restoring, RestoreSpaceError> {
        let disk = FsDisk::new(to);
        let snapshots = Snapshots::read_only(disk.clone(), id);
        let founder = Members::of_voters([FOUNDER]);
        let (state, last, members) = match first > 1 || self.recent {
            false => (State::new(id), Position::default(), founder),
            true => match self.load(source, old, first)? {
                Some((state, at, members)) => (state, at, members.unwrap_or(founder)),
                None if first == 1 => (State::new(id), Position::default(), founder),
                None => return Err(self.incomplete()),
            },
        };
        let log = Log::create(disk.clone(), Path::new("log"), id, last, Limits::default())?;
        disk.create(Path::new(files::BEGUN))?;
        disk.sync_dir(Path::new(""))?;
        let (unsynced, since_snapshot, snapshot_index) = (0, 0, 0);
        let mut restoring = Restoring {
            state,
            members,
            log,
            snapshots,
            last,
            unsynced,
            since_snapshot,
            snapshot_index,
        };
        restoring.state.skip_changes(true);
        if last.index > 0 {
            restoring.snapshot()?;
        }
        Ok(restoring)
    }

    /// Loads a snapshot from which the log continues: the oldest one, or the newest if only recent commands are wanted.
    fn load(
        &self,
        source: &ArchiveDisk,
        old: [u8; 32],
        first: u64,
    ) -> Result<Option<(State, Position, Option<Members>)>, RestoreSpaceError> {
        let mut found = snapshot::list(source, Path::new("snapshots"))?;
        if !self.recent {
            found.reverse();
        }
        for (index, path) in found {
            let reader = snapshot::Reader::open(source, &path, Some(old))?;
            let at = reader.meta().at;
            // One that was taken after the backup's index contains commands that came later.
            if at.index + 1 < first || self.space.index.is_some_and(|last| index > last) {
                continue;
            }
            let members = decode_members(&reader.meta().members);
            let wrong = |why| RestoreSpaceError::State(self.archive.path().join(&path), why);
            let mut restore = Restore::whole();
            for chunk in reader {
                restore.item(&chunk?.items).map_err(wrong)?;
            }
            return Ok(Some((restore.finish().map_err(wrong)?, at, members)));
        }
        Ok(None)
    }
}

impl Restoring {
    fn add(&mut self, entry: log::Entry) -> Result<(), RestoreSpaceError> {
        let log::Entry { term, index, kind, data } = entry;
        let kind_of = EntryKind::from_number(u64::from(kind)).unwrap_or(EntryKind::Normal);
        let data = without_checkpoints(kind_of, data);
        if kind_of == EntryKind::ConfChange {
            self.members = self.members.after_change(&data);
        }
        // All replicas ignore an entry without a valid batch.
        if let Ok(batch) = Batch::decode(&Entry::batch(kind_of, &data)) {
            batch.check_supported()?;
            for command in &batch.commands {
                self.state.apply(batch.time, command);
            }
        }
        self.unsynced += data.len();
        self.since_snapshot += data.len() as u64;
        self.last = Position { term, index };
        self.log.append(&[log::Entry { term, index, kind, data }], None)?;
        if self.unsynced >= SYNC_BYTES {
            self.unsynced = 0;
            self.log.sync()?;
        }
        Ok(())
    }

    fn snapshot(&mut self) -> Result<(), RestoreSpaceError> {
        (self.since_snapshot, self.snapshot_index) = (0, self.state.index());
        self.log.sync()?;
        Ok(self.snapshots.write_with(&mut self.state, self.last, &self.members)?)
    }

    /// Appends the entry after which the restoring node is the only member, and closes the log.
    fn take_over(
        mut self,
        restore: &RestoreSpace<'_>,
    ) -> Result<Option<MemberFile>, RestoreSpaceError> {
        let (term, index) = (self.last.term + 1, self.last.index + 1);
        // Agents of nodes that are no members would wait for them.
        let held = self.state.agents().iter().filter(|(_, agent)| agent.holder.is_some());
        let release = held
            .map(|(name, agent)| Command::Release { agent: name.clone(), epoch: agent.epoch })
            .map(|command| command.encode());
        let mut commands: Vec<Bytes> = release.collect();
        let mut member = None;
        if let Some(founder) = &restore.founder {
            let (becomes, file) = self.membership(founder, restore)?;
            commands.extend(becomes);
            member = Some(file);
        }
        let id = member.as_ref().map_or(FOUNDER, |member| member.member);
        let batch = Batch { time: restore.now, tags: Vec::new(), commands }.encode();
        let entry = match &member {
            Some(_) => Entry::recovery(term, index, id, batch),
            None => Entry { term, index, kind: EntryKind::Normal, data: batch },
        };
        let kind = u8::try_from(entry.kind.number()).unwrap_or_default();
        self.add(log::Entry { term, index, kind, data: entry.data })?;
        let vote = if member.is_some() { id } else { 0 };
        self.log.append(&[], Some(HardState { term, vote, commit: index }))?;
        self.log.sync()?;
        self.snapshot()?;
        self.log.close()?;
        Ok(member)
    }

    /// The commands that remove all members and admit this node, and the node's own record of that.
    fn membership(
        &self,
        founder: &Founder,
        restore: &RestoreSpace<'_>,
    ) -> Result<(Vec<Bytes>, MemberFile), RestoreSpaceError> {
        let (membership, after) = (self.state.membership(), self.state.index());
        let dropped = membership.members().iter().map(|(&id, member)| (id, member.node.clone()));
        let (member, generation) = (membership.last_id() + 1, membership.generation() + 1);
        let (nonce, secret) = (folder::random()?, folder::random()?);
        let ticket = *blake3::hash(&secret).as_bytes();
        let until = restore.now.max(self.state.time()) + TICKET_TIME;
        let Founder { peer, node } = founder.clone();
        let space = &restore.space;
        let words = format!("restored from a backup of the space {} ({})", space.name, space.id);
        let removed = membership.members().keys().copied().collect();
        let commands = [
            Command::RevokeTickets { hashes: Vec::new(), after },
            Command::Configure(Configure { removed, ..Configure::default() }),
            Command::IssueTicket(IssueTicket {
                hash: ticket,
                until,
                uses: 1,
                is_restricted: false,
            }),
            Command::Admit(Admit {
                peer: peer.clone(),
                node: node.clone(),
                nonce,
                ticket: Some(ticket),
                after,
            }),
            Command::Recover(Recover {
                generation,
                voter: member,
                node,
                dropped: dropped.collect(),
                words,
            }),
        ];
        let file = MemberFile {
            member,
            nonce: hex(&nonce),
            key: hex(&folder::random_key()?),
            generation,
            contacts: [(member, hex(&peer))].into(),
            vouchers: Vec::new(),
        };
        Ok((commands.iter().map(Command::encode).collect(), file))
    }
}

/// Writes the blobs of a space into the folder of the new one, from where its node takes them into the store.
fn restore_blobs(
    archive: &Archive,
    space: &str,
    to: &Path,
    mut goes_on: impl FnMut() -> bool,
) -> Result<(), RestoreSpaceError> {
    let (below, to) = (blobs_path(space), to.join(RESTORED_BLOBS));
    let mut buffer = Vec::new();
    for (path, stored) in archive.files.iter() {
        let Some(hash) = path.strip_prefix(&below).and_then(fixed::<32>) else { continue };
        folder::make(&to)?;
        let path = to.join(hex(&hash));
        let io = |e| FolderError::Io(path.clone(), e);
        let mut file =
            OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path).map_err(io)?;
        for extent in &*stored.extents {
            let content = extent.read(&mut buffer)?;
            file.write_all(&buffer[content]).map_err(io)?;
            if !goes_on() {
                return Err(RestoreSpaceError::Interrupted);
            }
        }
        file.sync_all().map_err(io)?;
    }
    if to.is_dir() {
        folder::sync(&to)?;
    }
    Ok(())
}

/// Makes checkpoints in an entry's data invalid as commands. They keep their length and their indexes.
fn without_checkpoints(kind: EntryKind, data: Bytes) -> Bytes {
    let batch = Entry::batch(kind, &data);
    let mut places = Vec::new();
    let found = Batch::find(&batch, |range| {
        if Checkpoint::may_be_checkpoint(&batch[range.clone()]) {
            places.push(range.start);
        }
    });
    if found.is_err() || places.is_empty() {
        return data;
    }
    // The batch is a part of the data.
    let begins = batch.as_ptr() as usize - data.as_ptr() as usize;
    let mut changed = data.to_vec();
    for place in places {
        // The kind of the command, after the head of its array: a negative number is never one.
        changed[begins + place + 1] |= NEGATIVE;
    }
    changed.into()
}

/// The bit by which a small number in CBOR becomes a negative one (RFC 8949, 3.1).
const NEGATIVE: u8 = 0x20;

/// Writes a new file that has these permissions from the start.
fn write_file(path: &Path, content: &[u8], mode: u32) -> std::io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
    file.write_all(content)
}
