//! Writing a backup, item by item.

use super::format::{BackupId, Items, Kind, PIECE};
use super::index::{Base, Ends, FileEntry, Index, LEFT_OUT, blob_hash, only_grows};
use super::source::{Source, SourceError, SourceFile};
use std::collections::VecDeque;
use std::io::ErrorKind;
use synod_api::hex::hex;
use synod_store::folder::Folder;

/// Who is backed up, and when.
#[derive(Clone, Debug)]
pub struct Label {
    /// The id of the new backup.
    pub id: BackupId,
    /// The time (RFC 3339).
    pub made: String,
    /// The node's name.
    pub node: String,
    /// The space, if only one was asked for.
    pub only: Option<String>,
}

/// A backup that is being written.
#[derive(Debug)]
pub struct Producer {
    /// `None` after the end.
    items: Option<Items>,
    header: Option<Vec<u8>>,
    base: Base,
    index: Index,
    waiting: VecDeque<SourceFile>,
    /// The file that is being copied, its entry, and how much of it is done.
    current: Option<(SourceFile, FileEntry, u64)>,
    /// The hash of that part, if it is a blob.
    hasher: Option<blake3::Hasher>,
    /// The lock of a data folder whose node does not run.
    held: Option<Folder>,
}

impl Producer {
    /// Begins a backup that continues an earlier one as far as possible.
    pub fn new(source: Source, label: Label, base: Base) -> Self {
        let (items, header) = Items::begin(label.id);
        let index = Index {
            id: hex(&label.id),
            previous: None,
            made: label.made,
            node: label.node,
            synod: env!("CARGO_PKG_VERSION").to_owned(),
            only: label.only,
            spaces: source.spaces,
            agents: source.agents,
            files: Vec::new(),
            remarks: source.remarks,
            gaps: Some(source.gaps),
        };
        let waiting = source.files.into();
        Self {
            items: Some(items),
            header: Some(header),
            base,
            index,
            waiting,
            current: None,
            hasher: None,
            held: None,
        }
    }

    /// Holds the lock of the data folder until the end.
    pub fn holding(mut self, folder: Option<Folder>) -> Self {
        self.held = folder;
        self
    }

    /// Returns the next bytes of the backup; `None` after the end. Blocks.
    pub fn next_item(&mut self) -> Result<Option<Vec<u8>>, SourceError> {
        if let Some(header) = self.header.take() {
            return Ok(Some(header));
        }
        while let Some(items) = &mut self.items {
            if let Some((file, entry, copied)) = &mut self.current {
                let left = file.len - *copied;
                if left > 0 {
                    let len = left.min(PIECE as u64);
                    let (offset, begins) = (items.offset(), *copied);
                    let item = items.item(Kind::Piece, len as usize, |to| {
                        file.read(begins, to)?;
                        self.hasher.as_mut().map(|hasher| hasher.update(to));
                        Ok::<_, SourceError>(())
                    });
                    let item = match item {
                        Err(e) if self.hasher.take().is_some() => {
                            self.index.leave_out(lacks_blob(&entry.path, e));
                            self.current = None;
                            continue;
                        }
                        item => item?,
                    };
                    entry.pieces.push((offset, len as u32));
                    *copied += len;
                    return Ok(Some(item));
                }
                let found = self.hasher.take().map(|hasher| *hasher.finalize().as_bytes());
                match found == blob_hash(&entry.path) {
                    true => self.index.files.extend(self.current.take().map(|(_, entry, _)| entry)),
                    false => {
                        self.index.leave_out(lacks_blob(&entry.path, "it is damaged on this node"));
                        self.current = None;
                    }
                }
            }
            match self.waiting.pop_front() {
                Some(file) if blob_hash(&file.path).is_some() => self.begin_blob(file),
                Some(file) => self.begin(file)?,
                None => break,
            }
        }
        let Some(items) = self.items.take() else { return Ok(None) };
        self.held = None;
        let index = serde_json::to_vec(&self.index).unwrap_or_default();
        Ok(Some(items.finish(&index)))
    }

    fn begin(&mut self, file: SourceFile) -> Result<(), SourceError> {
        let kept = self.kept(&file)?;
        if kept > 0 {
            self.index.previous = Some(self.base.id.clone());
        }
        let (path, len, ends) = (file.path.clone(), file.len, file.ends(file.len)?);
        let entry = FileEntry { path, len, kept, ends, pieces: Vec::new() };
        self.current = Some((file, entry, kept));
        Ok(())
    }

    /// A blob never changes, so it is read only once. One that cannot be read does not keep the rest from being saved.
    fn begin_blob(&mut self, mut file: SourceFile) {
        let (path, pieces) = (file.path.clone(), Vec::new());
        if let Some(&(len, ends)) = self.base.files.get(&path) {
            self.index.previous = Some(self.base.id.clone());
            return self.index.files.push(FileEntry { path, len, kept: len, ends, pieces });
        }
        let ends = match file.open_now() {
            // No fact has named it for the whole retention, or its subject was forgotten.
            Err(e) if e.kind() == ErrorKind::NotFound => return,
            Err(e) => Err(e.to_string()),
            Ok(()) => file.ends(file.len).map_err(|e| e.to_string()),
        };
        match ends {
            Ok(ends) => {
                let entry = FileEntry { path, len: file.len, kept: 0, ends, pieces };
                (self.current, self.hasher) = (Some((file, entry, 0)), Some(blake3::Hasher::new()));
            }
            Err(why) => self.index.leave_out(lacks_blob(&path, why)),
        }
    }

    /// How much of a file the earlier backup has, in bytes.
    fn kept(&self, file: &SourceFile) -> Result<u64, SourceError> {
        let known = self.base.files.get(&file.path).filter(|_| only_grows(&file.path));
        match known {
            Some(&(len, ends)) if len <= file.len => {
                let is_same = |found: Ends| found == ends;
                Ok(if is_same(file.ends(len)?) { len } else { 0 })
            }
            _ => Ok(0),
        }
    }
}

fn lacks_blob(path: &str, why: impl std::fmt::Display) -> String {
    let hash = path.rsplit('/').next().unwrap_or(path);
    format!(
        "the blob {hash} {LEFT_OUT}: {why}. `synod file get` of that hash fetches it again from another member, and \
         `synod file rm --force` gives it up"
    )
}
