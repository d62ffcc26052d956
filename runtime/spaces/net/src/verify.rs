//! Verification of a space's files: the records of its log, the commands in them, and that the snapshots belong to the
//! same history; and its tables of facts. Nothing is written, and no node has to run.

use crate::signature::is_signed_by;
use serde::Serialize;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use synod_api::hex::hex;
use synod_core::apply::Chain;
use synod_core::command::Batch;
use synod_core::export::{Forged, Signed, SignedPart};
use synod_core::log::disk::DiskError;
use synod_core::log::{self, OpenError, ReadError};
use synod_core::snapshot;
use synod_space::{SyncedEnd, closed_index};
use synod_store::folder::{FolderError, check_format_of, genesis_id};
use synod_store::images::{UnusableFile, verify_tables};
use synod_store::past::{StreamError, batch_of, kb};
use synod_store::snapshots::Snapshots;
use synod_store::{FsDisk, SnapshotError};

/// The result of [`verify`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verified {
    /// The space's name, which is that of its folder.
    pub space: String,
    /// The space's id, in hexadecimal.
    pub id: String,
    /// The number of entries in Raft's log.
    pub entries: u64,
    /// The index of the last command.
    pub commands: u64,
    /// The chain at that index, in hexadecimal.
    pub chain: String,
    /// The indexes of the snapshots that are intact and match the chain.
    pub snapshots: Vec<u64>,
    /// How far voters have signed the log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signed: Option<SignedBy>,
    /// Whether the log was closed cleanly, so that its end is verified, too.
    pub closed: bool,
    /// An incomplete write at the end, left by a crash. It was never acknowledged, and the next start removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub torn: Option<String>,
}

/// Why a space's files are not valid.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    /// The folder holds no space.
    #[error("{}: {}", .0.display(), .1)]
    NoSpace(PathBuf, String),
    /// The data folder is of another format.
    #[error(transparent)]
    Format(FolderError),
    /// The log is damaged, incomplete, or of another version or space.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// The log goes on at a level that is not supported.
    #[error(transparent)]
    TooNew(#[from] synod_core::level::TooNew),
    /// An entry cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// Reading from the disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A snapshot is damaged.
    #[error(transparent)]
    Snapshot(#[from] snapshot::SnapshotError),
    /// A table of facts or an image is damaged or missing.
    #[error("{0}; no data is lost: check this disk, and restart the node, which rebuilds the file")]
    Table(#[from] UnusableFile),
    /// An entry is intact, and its data is not a batch of commands.
    #[error(
        "entry {entry} (index {index}) is not a batch of commands: {why}; `synod log export --to N` saves what is \
         before it"
    )]
    Entry {
        /// Raft's index.
        entry: u64,
        /// The index of the first command that cannot be read.
        index: u64,
        /// The error of the decoder.
        why: synod_term::cbor::Error,
    },
    /// A signature in the log is not valid.
    #[error("{0}: the log was changed by somebody without the voters' keys")]
    Forged(#[from] Forged),
    /// The state in a snapshot cannot be read.
    #[error(transparent)]
    State(#[from] SnapshotError),
    /// The log does not begin with the first entry, and no snapshot replaces what is missing.
    #[error(
        "{} begins with entry {first}, and no snapshot leads there: put the space's snapshots back, if there is a \
         copy", folder.display()
    )]
    Headless {
        /// The log's folder.
        folder: PathBuf,
        /// Its first entry.
        first: u64,
    },
    /// The log is shorter than when it was closed.
    #[error(
        "{} ends at entry {last} (index {index}), but had reached entry {closed} when it was \
         closed cleanly: what was acknowledged in between is lost; put the log back, if there is \
         a copy", folder.display()
    )]
    Short {
        /// The log's folder.
        folder: PathBuf,
        /// The last entry.
        last: u64,
        /// The index of the last command.
        index: u64,
        /// The last entry when the log was closed.
        closed: u64,
    },
    /// A snapshot's chain differs from the log's.
    #[error(
        "{} is of another history: its chain is not the log's at index {index}; move it away, and it is made again",
        file.display()
    )]
    Chain {
        /// The snapshot.
        file: PathBuf,
        /// Its index.
        index: u64,
    },
    /// The log ends before what had been synced.
    #[error("{}: {why}; start the node, which fetches the space from the other members", folder.display())]
    EndLost {
        /// The space's folder.
        folder: PathBuf,
        /// How far it had come.
        why: String,
    },
    /// A snapshot's index is beyond the end of the log.
    #[error(
        "{} is of index {index}, and the log ends at index {last}: put back the log that this \
         snapshot was taken from",
        file.display()
    )]
    Ahead {
        /// The snapshot.
        file: PathBuf,
        /// Its index.
        index: u64,
        /// The last index of the log.
        last: u64,
    },
}

/// Verifies the space in `folder`.
pub fn verify(folder: &Path) -> Result<Verified, VerifyError> {
    let verified = verify_log(folder, Path::new("log"), &SyncedEnd::read(folder))?;
    verify_tables(folder)?;
    Ok(verified)
}

/// Verifies the space in `folder` with the log in its folder `dir`.
pub(crate) fn verify_log(
    folder: &Path,
    dir: &Path,
    synced: &SyncedEnd,
) -> Result<Verified, VerifyError> {
    check_format_of(folder).map_err(VerifyError::Format)?;
    let no_space = |why: String| VerifyError::NoSpace(folder.to_path_buf(), why);
    let id = genesis_id(folder).map_err(|e| no_space(e.to_string()))?;
    let name = folder.file_name().map_or_else(String::new, |n| n.to_string_lossy().into_owned());
    let disk = FsDisk::new(folder);
    let mut snapshots = BTreeMap::new();
    for (index, path) in snapshot::list(&disk, Path::new("snapshots"))? {
        let meta = snapshot::Reader::open(&disk, &path, Some(id))?.check()?;
        snapshots.insert(index, (path, meta.chain));
    }
    let (recovered, _, reader) = log::inspect(&disk, dir, Some(id))?;
    let (at, mut place) = beginning(folder, &disk, id, recovered.first_index)?;
    let (mut entries, mut last, mut proven) = (0, recovered.last.index, Vec::new());
    proven.extend(snapshots.contains_key(&place.index).then_some(place.index));
    let mut signed = Signed::behind(id, &place);
    for entry in reader.entries(recovered.first_index, u64::MAX)? {
        let entry = entry?;
        (entries, last) = (entries + 1, entry.index);
        let data = batch_of(&entry);
        if data.is_empty() {
            continue;
        }
        let index = place.index + 1;
        let batch = Batch::decode(&data);
        let batch = batch.map_err(|why| VerifyError::Entry { entry: entry.index, index, why })?;
        batch.check_supported()?;
        if entry.index <= at {
            // The first snapshot includes these commands.
            continue;
        }
        for command in &batch.commands {
            place.follow(batch.time, command);
            signed.follow(&place, command, is_signed_by)?;
            if let Some((path, chain)) = snapshots.get(&place.index) {
                if *chain != place.hash {
                    return Err(VerifyError::Chain { file: path.clone(), index: place.index });
                }
                proven.push(place.index);
            }
        }
    }
    let closed = closed_index(folder);
    if last < closed {
        let (folder, index) = (folder.join("log"), place.index);
        return Err(VerifyError::Short { folder, last, index, closed });
    }
    if let Some(why) = synced.lost_by(&reader) {
        return Err(VerifyError::EndLost { folder: folder.to_path_buf(), why });
    }
    if let Some((&index, (path, _))) = snapshots.range(place.index + 1..).next() {
        return Err(VerifyError::Ahead { file: path.clone(), index, last: place.index });
    }
    Ok(Verified {
        space: name,
        id: hex(&id),
        entries,
        commands: place.index,
        chain: hex(&place.hash),
        snapshots: proven,
        signed: signed.end().cloned().map(SignedBy::from),
        closed: recovered.clean,
        torn: recovered.cut.map(|cut| cut.to_string()),
    })
}

/// Where the verification of a log begins whose first entry is `first`: the last entry before that place, and the chain
/// there. They are those of the oldest usable snapshot, unless the log is complete.
fn beginning(
    folder: &Path,
    disk: &FsDisk,
    id: [u8; 32],
    first: u64,
) -> Result<(u64, Chain), VerifyError> {
    if first <= 1 {
        return Ok((0, Chain::of_space(id)));
    }
    let places = Snapshots::read_only(disk.clone(), id).places()?;
    let oldest = places.iter().rev().find(|place| place.at.index + 1 >= first);
    let oldest =
        oldest.ok_or_else(|| VerifyError::Headless { folder: folder.join("log"), first })?;
    Ok((oldest.at.index, oldest.chain))
}

/// The result of [`verify_export`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct VerifiedExport {
    /// The space's name on the node that exported it.
    pub space: String,
    /// The space's id, in hexadecimal.
    pub id: String,
    /// The first index.
    pub first: u64,
    /// The last index.
    pub last: u64,
    /// The chain at the last index, in hexadecimal.
    pub chain: String,
    /// How far voters have signed it. Without signatures, anybody can have made a consistent export.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signed: Option<SignedBy>,
    /// Why its signatures are not valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forged: Option<String>,
}

/// How far voters have signed a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SignedBy {
    /// The last index with a signed chain.
    pub index: u64,
    /// The space's generation at that index.
    pub generation: u64,
    /// The signers' node names, or their ids in the network if the log does not hold the names.
    pub by: Vec<String>,
    /// Whether the log shows that they were a majority of the voters.
    pub are_voters: bool,
}

impl From<SignedPart> for SignedBy {
    fn from(end: SignedPart) -> Self {
        let SignedPart { index, generation, by, are_voters } = end;
        let peer = |peer: &[u8]| {
            synod_bridge::PeerId::from_bytes(peer)
                .map_or_else(|_| hex(peer), |peer| peer.to_string())
        };
        let by = by.into_iter().map(|signer| signer.node.unwrap_or_else(|| peer(&signer.peer)));
        Self { index, generation, by: by.collect(), are_voters }
    }
}

/// Verifies an export, which is read as a stream. `progress` is called with the index at intervals.
pub fn verify_export(
    source: impl Read + Send,
    progress: impl FnMut(u64),
) -> Result<VerifiedExport, StreamError> {
    let kb::Followed { header, end, signed } = kb::verify(source, is_signed_by, progress)?;
    let (signed, forged) = match signed {
        Ok(signed) => (signed.map(SignedBy::from), None),
        Err(forged) => (None, Some(forged.to_string())),
    };
    Ok(VerifiedExport {
        space: header.name,
        id: hex(&header.space),
        first: header.first,
        last: end.index,
        chain: hex(&end.chain),
        signed,
        forged,
    })
}
