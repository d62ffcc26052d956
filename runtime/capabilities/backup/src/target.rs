//! Where a backup is written: a file, or the next one in a folder. It gets its name once it is whole and on the disk, so
//! that what was there before stays if anything fails. One that lacks something gets another name.

use super::archive::{Archive, SUFFIX, Volume, files, folder_of};
use super::error::ArchiveError;
use super::format::{self, BackupId, END_BYTES, HEAD, HEADER_BYTES, Kind, MAX_INDEX, PIECE, TAIL};
use super::index::Base;
use super::part_file::Part;
use rustix::fs::CWD;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use synod_cli::check_replaceable;
use synod_store::past::spool::Spool;
use synod_store::rename;

/// What is added to the name of a backup that is not whole. Such a file is none of a folder's backups.
const INCOMPLETE: &str = ".incomplete";

/// Why a backup was not written. What was there before is as it was.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// An earlier backup cannot be read.
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    /// The newest backup in the folder cannot be continued.
    #[error("{0}; or start a full backup in the same folder with --full")]
    Continue(ArchiveError),
    /// No file may be written there.
    #[error("{}: {}: choose another name", .0.display(), .1)]
    Unfit(PathBuf, &'static str),
    /// There is a file that is no backup.
    #[error("{} exists and is not a backup: choose another name", .0.display())]
    Occupied(PathBuf),
    /// The folder has backups of something else.
    #[error("{} has backups of {}: choose another folder, one for each node or space", .0.display(), .1)]
    OtherSubject(PathBuf, String),
    /// Another process has written the next backup of the folder.
    #[error("{} was written meanwhile by another `synod backup`: try again", .0.display())]
    Raced(PathBuf),
    /// The disk is full.
    #[error("{}: the disk is full: make room, or choose another disk; earlier backups are as they were", .0.display())]
    Full(PathBuf),
    /// The operating system reported an error.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
    /// What arrived is not a backup.
    #[error("the received backup is damaged at byte {0}, and was discarded: try again")]
    Damaged(u64),
    /// The node's own files are damaged, or something was left out. There may be no better backup, so it is kept.
    #[error(
        "the backup is incomplete: it is kept as {}, and earlier backups are as they were",
        .0.display()
    )]
    Incomplete(PathBuf),
    /// The backup whose place it would take has more, as when the data folder was lost or the node is cut off.
    #[error(
        "{earlier} has {lacks}: this backup is kept as {aside}, and earlier backups are as they \
         were. To replace them anyway, and lose what only they have: mv {aside} {path}"
    )]
    Behind {
        /// The earlier backup.
        earlier: PathBuf,
        /// What it has more.
        lacks: String,
        /// Where the new one is.
        aside: PathBuf,
        /// Where it would have been.
        path: PathBuf,
    },
    /// It ended too early.
    #[error(
        "the node stopped sending, and the partial backup was discarded: check that the node \
         still runs, and try again"
    )]
    Ended,
}

/// A backup that is being written.
#[derive(Debug)]
pub struct Target {
    path: PathBuf,
    /// Whether it is the next one in a folder, which replaces nothing.
    is_next: bool,
    part: Part,
    spool: Option<Spool<File>>,
    items: Incoming,
}

/// The items of a backup as they arrive.
#[derive(Debug, Default)]
struct Incoming {
    id: Option<BackupId>,
    /// Where the current item begins.
    offset: u64,
    item: Vec<u8>,
    is_over: bool,
}

impl Target {
    /// Prepares to write to a file, or to a folder if there is one or if the path ends with `/`. Returns what need not
    /// be copied again. `subject` says what is backed up.
    pub fn open(
        path: &Path,
        is_full: bool,
        subject: impl Fn(&Volume) -> Result<(), String>,
    ) -> Result<(Self, Base), TargetError> {
        if path == Path::new("-") {
            let why = "a backup is read again to check it, so it cannot go to stdout";
            return Err(TargetError::Unfit(path.to_owned(), why));
        }
        let is_folder = path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/");
        let (file, base) = match is_folder {
            true => next_in(path, is_full, subject)?,
            false => {
                // This comes first, since opening a pipe would wait for a writer.
                check_replaceable(path).map_err(|why| TargetError::Unfit(path.to_owned(), why))?;
                check_is_backup(path)?;
                check_is_last(path)?;
                (path.to_owned(), Base::default())
            }
        };
        let (part, opened) = Part::beside(&file).map_err(|e| io_error(&file, e))?;
        let spool = Spool::start(opened).map_err(|e| io_error(&file, e))?;
        let (spool, items) = (Some(spool), Incoming::default());
        Ok((Self { path: file, is_next: is_folder, part, spool, items }, base))
    }

    /// Takes the next bytes. Each item is checked before it is written.
    pub fn push(&mut self, mut bytes: &[u8]) -> Result<(), TargetError> {
        while !bytes.is_empty() {
            let Incoming { id, offset, item, is_over } = &mut self.items;
            let damaged = TargetError::Damaged(*offset);
            if *is_over {
                return Err(damaged);
            }
            let Some(due) = length(id.is_some(), item) else { return Err(damaged) };
            let len = (due - item.len()).min(bytes.len());
            item.extend_from_slice(&bytes[..len]);
            bytes = &bytes[len..];
            if length(id.is_some(), item) != Some(item.len()) {
                continue;
            }
            match id {
                None => *id = Some(format::read_header(item).map_err(|_| damaged)?),
                Some(id) => {
                    let kinds = [Kind::Piece, Kind::Index, Kind::End];
                    let kind = kinds
                        .into_iter()
                        .find(|kind| format::content(item, *kind, id, *offset).is_some());
                    *is_over = kind.ok_or(damaged)? == Kind::End;
                }
            }
            *offset += item.len() as u64;
            let Some(spool) = &mut self.spool else { return Err(TargetError::Ended) };
            let item = std::mem::replace(item, spool.spare());
            spool.write(item).map_err(|e| io_error(&self.path, e))?;
        }
        Ok(())
    }

    /// Gives the backup its name, once all of it is on the disk. `left` are the ids of the spaces that the node has left.
    pub fn finish(mut self, left: &[String]) -> Result<Volume, TargetError> {
        if !self.items.is_over {
            return Err(TargetError::Ended);
        }
        let io = |e| io_error(&self.path, e);
        let spool = self.spool.take().ok_or(TargetError::Ended)?;
        spool.finish().and_then(|file| file.sync_all()).map_err(io)?;
        let archive = Archive::open(self.part.path()).map_err(|e| match e {
            ArchiveError::Missing(_) => TargetError::Continue(e),
            e => e.into(),
        })?;
        if !archive.index().is_whole() || archive.check_logs(true).is_err() {
            return Err(TargetError::Incomplete(self.put_aside().map_err(io)?));
        }
        if let Some(earlier) = self.earlier()?
            && let Some(lacks) = archive.index().lacks(&earlier.index, left)
        {
            let (aside, path) = (self.put_aside().map_err(io)?, self.path.clone());
            return Err(TargetError::Behind { earlier: earlier.path, lacks, aside, path });
        }
        // NFS keeps a name for a file that is removed while it is open.
        drop(archive);
        if self.is_next {
            match rename::without_replacing(CWD, self.part.path(), &self.path) {
                Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {
                    return Err(TargetError::Raced(self.path.clone()));
                }
                renamed => renamed.map_err(io)?,
            }
        } else {
            fs::rename(self.part.path(), &self.path).map_err(io)?;
        }
        File::open(folder_of(&self.path)).and_then(|f| f.sync_all()).map_err(io)?;
        Ok(Volume::open(&self.path)?)
    }

    /// Returns the backup whose place this one takes: the file, or the newest readable one of the folder.
    fn earlier(&self) -> Result<Option<Volume>, ArchiveError> {
        let paths =
            if self.is_next { files(folder_of(&self.path))? } else { vec![self.path.clone()] };
        Ok(paths.iter().rev().find_map(|path| Volume::open(path).ok()))
    }

    /// Keeps the backup under a name by which it takes the place of no other, and returns that.
    fn put_aside(&self) -> io::Result<PathBuf> {
        let mut aside = self.path.clone().into_os_string();
        aside.push(INCOMPLETE);
        fs::rename(self.part.path(), &aside)?;
        File::open(folder_of(&self.path))?.sync_all()?;
        Ok(aside.into())
    }
}

/// Returns an incomplete backup that was made after a file, and was to replace it or to follow it in its folder.
pub(crate) fn incomplete_after(file: &Path, is_of_folder: bool) -> Option<PathBuf> {
    let age = |path: &Path| path.metadata().and_then(|it| it.modified()).ok();
    let stem = file.file_name()?.to_str()?;
    let beside = fs::read_dir(folder_of(file)).ok()?.flatten().filter(|entry| {
        let name = entry.file_name();
        let meant = name.to_str().and_then(|name| name.strip_suffix(INCOMPLETE));
        meant.is_some_and(|meant| is_of_folder || meant == stem)
    });
    beside.map(|entry| entry.path()).filter(|path| age(path) > age(file)).max()
}

/// Returns how long an item is, or how much of it is needed to know that. `None` if it is no item.
fn length(has_header: bool, item: &[u8]) -> Option<usize> {
    if !has_header {
        return Some(HEADER_BYTES as usize);
    }
    if item.len() < HEAD {
        return Some(HEAD);
    }
    let bounds = [(Kind::Piece, PIECE), (Kind::Index, MAX_INDEX), (Kind::End, END_BYTES as usize)];
    let mut lengths = bounds
        .into_iter()
        .filter_map(|(kind, most)| format::content_length(item, kind).filter(|len| *len <= most));
    lengths.next().map(|len| HEAD + len + TAIL)
}

/// Returns the path of the next backup in a folder, and what the newest one has.
fn next_in(
    folder: &Path,
    is_full: bool,
    subject: impl Fn(&Volume) -> Result<(), String>,
) -> Result<(PathBuf, Base), TargetError> {
    let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    made.map_err(|e| io_error(folder, e))?;
    let newest = files(folder)?.pop();
    let stem = newest.as_deref().and_then(Path::file_stem).and_then(|stem| stem.to_str());
    let number = stem.and_then(|stem| stem.parse::<u64>().ok()).unwrap_or(0) + 1;
    let next = folder.join(numbered(number));
    let Some(newest) = newest else { return Ok((next, Base::default())) };
    let volume = match Volume::open(&newest) {
        Err(_) if is_full => return Ok((next, Base::default())),
        volume => volume.map_err(TargetError::Continue)?,
    };
    let other = |what| TargetError::OtherSubject(folder.to_owned(), what);
    subject(&volume).map_err(other)?;
    let base = if is_full { Base::default() } else { volume.index.base() };
    Ok((next, base))
}

/// Fails if there is a file that is no backup.
fn check_is_backup(path: &Path) -> Result<(), TargetError> {
    match Volume::open(path) {
        Err(ArchiveError::Foreign(_)) => Err(TargetError::Occupied(path.to_owned())),
        Err(ArchiveError::Io(_, e)) if e.kind() != io::ErrorKind::NotFound => {
            Err(io_error(path, e))
        }
        // A damaged backup may be replaced.
        _ => Ok(()),
    }
}

/// Fails for a backup of a folder that the next one builds on.
fn check_is_last(path: &Path) -> Result<(), TargetError> {
    let number = path.file_stem().and_then(|stem| stem.to_str()?.parse::<u64>().ok());
    let named = |number: u64| path.with_file_name(numbered(number));
    let is_needed =
        |n: u64| named(n) == path && path.exists() && named(n.saturating_add(1)).exists();
    if number.is_some_and(is_needed) {
        let why = "later backups may need it: name its folder, or a file elsewhere";
        return Err(TargetError::Unfit(path.to_owned(), why));
    }
    Ok(())
}

fn numbered(number: u64) -> String {
    format!("{number:06}{SUFFIX}")
}

fn io_error(path: &Path, e: io::Error) -> TargetError {
    match e.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            TargetError::Full(path.to_owned())
        }
        _ => TargetError::Io(path.to_owned(), e),
    }
}
