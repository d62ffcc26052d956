//! Writing a backup, item by item.

use super::format::{BackupId, Items, Kind, PIECE};
use super::index::{Base, Ends, FileEntry, Index, only_grows};
use super::source::{Source, SourceError, SourceFile};
use std::collections::VecDeque;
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
    /// The lock of a data folder whose node does not run.
    held: Option<Folder>,
}

impl Producer {
    /// Begins a backup that continues an earlier one as far as possible.
    pub fn new(source: Source, label: Label, base: Base) -> Self {
        let (items, header) = Items::begin(label.id, source.level);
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
                    let item = items.item(Kind::Piece, len as usize, |to| file.read(begins, to))?;
                    entry.pieces.push((offset, len as u32));
                    *copied += len;
                    return Ok(Some(item));
                }
                self.index.files.extend(self.current.take().map(|(_, entry, _)| entry));
            }
            match self.waiting.pop_front() {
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
