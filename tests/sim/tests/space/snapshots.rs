//! Snapshots of simulated nodes.

use std::path::{Path, PathBuf};
use synod_core::apply::{Restore, State};
use synod_core::log;
use synod_core::log::disk::Disk as _;
use synod_core::order::{Members, Position, SnapshotMeta};
use synod_core::retention::KeptSnapshot;
use synod_core::snapshot::{self, Meta, Reader, SnapshotError, Writer};
use synod_sim::disk::SimDisk;
use synod_term::cbor;

pub(crate) const SPACE: [u8; 32] = [7; 32];
/// How many snapshots are kept.
const MAX_SNAPSHOTS: usize = 3;

/// A snapshot that is being written.
pub(crate) struct Writing {
    writer: Writer<SimDisk>,
    meta: SnapshotMeta,
}

pub(crate) fn folder() -> &'static Path {
    Path::new("snapshots")
}

impl Writing {
    pub(crate) fn begin(
        disk: &SimDisk,
        state: &mut State,
        position: Position,
        members: &Members,
    ) -> Result<Self, SnapshotError> {
        let mut w = cbor::Writer::new();
        members.encode_into(&mut w);
        let file = Meta {
            space: SPACE,
            index: state.begin_snapshot(),
            chain: state.chain(),
            at: log::Position { term: position.term, index: position.index },
            members: w.into_vec().into(),
        };
        let meta = SnapshotMeta { position, members: members.clone() };
        Ok(Self { writer: Writer::create(disk, folder(), &file)?, meta })
    }

    /// Writes an item. Returns the finished snapshot and its file as the inner `Err`.
    pub(crate) fn step(
        mut self,
        disk: &SimDisk,
        state: &mut State,
    ) -> Result<Result<Self, (SnapshotMeta, PathBuf)>, SnapshotError> {
        if let Some(item) = state.next_snapshot_item() {
            self.writer.chunk(0, &item)?;
            return Ok(Ok(self));
        }
        let file = self.writer.finish()?;
        snapshot::sweep(disk, folder(), MAX_SNAPSHOTS)?;
        Ok(Err((self.meta, file)))
    }
}

/// Loads a snapshot: the state, its position in Raft's log, and the members.
pub(crate) fn load(disk: &SimDisk, path: &Path) -> Result<(State, Position, Members), String> {
    let text = |e: SnapshotError| e.to_string();
    let reader = Reader::open(disk, path, Some(SPACE)).map_err(text)?;
    let meta = reader.meta().clone();
    let mut restore = Restore::whole();
    for chunk in reader {
        restore.item(&chunk.map_err(text)?.items).map_err(|e| e.to_string())?;
    }
    let state = restore.finish().map_err(|e| e.to_string())?;
    let position = Position { index: meta.at.index, term: meta.at.term };
    Ok((state, position, members_of(&meta).ok_or("no members")?))
}

fn members_of(meta: &Meta) -> Option<Members> {
    let mut r = cbor::Reader::new(&meta.members);
    Members::decode_from(&mut r).ok().filter(|_| r.is_at_end())
}

/// Stores a snapshot from another member, as in `runtime/spaces/space`.
pub(crate) fn receive(
    disk: &SimDisk,
    bytes: &[u8],
    number: u64,
) -> Result<(PathBuf, SnapshotMeta), String> {
    use synod_core::log::disk::File as _;
    let incoming = folder().join(format!("incoming-{number}"));
    let file = disk.create(&incoming).map_err(|e| e.to_string())?;
    if let Err(e) = file.write_at(0, bytes) {
        drop(disk.remove(&incoming));
        return Err(e.to_string());
    }
    let (path, meta) =
        snapshot::adopt(disk, folder(), &incoming, SPACE).map_err(|e| e.to_string())?;
    let position = Position { index: meta.at.index, term: meta.at.term };
    let members = members_of(&meta).ok_or("no members")?;
    Ok((path, SnapshotMeta { position, members }))
}

/// Returns the snapshots on a disk, newest first.
pub(crate) fn kept(disk: &SimDisk) -> Result<Vec<KeptSnapshot>, SnapshotError> {
    let mut kept = Vec::new();
    for (index, path) in snapshot::list(disk, folder())? {
        // The simulated retention does not depend on time.
        let raft_index = Reader::open(disk, &path, Some(SPACE))?.meta().at.index;
        kept.push(KeptSnapshot { index, raft_index, time: 0 });
    }
    Ok(kept)
}

/// Removes the snapshots of some indexes. Syncs the folder, since the node would start from a snapshot that reappears
/// after a power failure.
pub(crate) fn remove(disk: &SimDisk, is_it: impl Fn(u64) -> bool) -> Result<(), String> {
    for (index, path) in snapshot::list(disk, folder()).map_err(|e| e.to_string())? {
        if is_it(index) {
            disk.remove(&path).map_err(|e| e.to_string())?;
        }
    }
    disk.sync_dir(folder()).map_err(|e| e.to_string())
}
