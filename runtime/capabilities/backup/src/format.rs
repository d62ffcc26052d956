//! The items that a backup's file consists of, as bytes. The grammar is `backup.cddl`.

use std::ops::Range;

/// The version of the format. Version 1 has the same bytes, and only spaces of the first feature level.
pub const VERSION: u32 = 2;
/// The maximum length of a piece, in bytes.
pub const PIECE: usize = 1 << 20;
/// The maximum length of an index, in bytes.
pub const MAX_INDEX: usize = 1 << 30;
/// The length of the item at the end of the file.
pub const END_BYTES: u64 = (HEAD + 8 + TAIL) as u64;
/// The length of the item at the beginning.
pub const HEADER_BYTES: u64 = (TAG.len() + HEAD + 32 + TAIL) as u64;

/// The tag that marks a file as CBOR (RFC 8949, 3.4.6).
const TAG: [u8; 3] = [0xd9, 0xd9, 0xf7];
const MAGIC: &[u8; 12] = synod_cli::BACKUP_MAGIC;
/// The length of an item before its content: the heads of the array, the kind and the content.
pub const HEAD: usize = 1 + 1 + 5;
/// The length of an item after its content: the checksum.
pub const TAIL: usize = 1 + 4;

/// Identifies a backup.
pub type BackupId = [u8; 16];

/// The kind of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A part of a file.
    Piece,
    /// What the backup contains.
    Index,
    /// The end, with the offset of the index.
    End,
}

impl Kind {
    fn number(self) -> u8 {
        match self {
            Self::Piece => 1,
            Self::Index => 2,
            Self::End => 3,
        }
    }
}

/// Why the beginning of a file is not that of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HeaderFlaw {
    /// It is something else.
    Foreign,
    /// The format has another version.
    Version(u32),
    /// It is damaged, or not complete.
    Damaged,
}

/// Writes the items of a backup one by one.
#[derive(Debug)]
pub struct Items {
    id: BackupId,
    offset: u64,
}

impl Items {
    /// Begins a backup. Returns its header, too.
    pub fn begin(id: BackupId) -> (Self, Vec<u8>) {
        let mut content = MAGIC.to_vec();
        content.extend(VERSION.to_be_bytes());
        content.extend(id);
        let mut header = TAG.to_vec();
        push_head(&mut header, 0, content.len());
        header.extend(content);
        push_checksum(&mut header, &id, 0);
        let offset = header.len() as u64;
        (Self { id, offset }, header)
    }

    /// How many bytes the items have.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns an item whose content `fill` writes into a buffer of this length.
    pub fn item<E>(
        &mut self,
        kind: Kind,
        len: usize,
        fill: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<Vec<u8>, E> {
        let mut item = Vec::with_capacity(HEAD + len + TAIL);
        push_head(&mut item, kind.number(), len);
        item.resize(HEAD + len, 0);
        fill(&mut item[HEAD..])?;
        push_checksum(&mut item, &self.id, self.offset);
        self.offset += item.len() as u64;
        Ok(item)
    }

    /// Returns the index and the end.
    pub fn finish(mut self, index: &[u8]) -> Vec<u8> {
        let begins = self.offset;
        let copy = |from: &[u8], to: &mut [u8]| {
            to.copy_from_slice(from);
            Ok::<_, std::convert::Infallible>(())
        };
        let items = [(Kind::Index, index), (Kind::End, &begins.to_be_bytes())];
        items
            .into_iter()
            .flat_map(|(kind, content)| {
                let Ok(item) = self.item(kind, content.len(), |to| copy(content, to));
                item
            })
            .collect()
    }
}

fn push_head(to: &mut Vec<u8>, kind: u8, len: usize) {
    // Contents are bounded by `MAX_INDEX`.
    let len = u32::try_from(len).unwrap_or(u32::MAX);
    to.extend([0x83, kind, 0x5a]);
    to.extend(len.to_be_bytes());
}

fn push_checksum(item: &mut Vec<u8>, id: &BackupId, offset: u64) {
    let sum = checksum(id, offset, item);
    item.push(0x44);
    item.extend(sum.to_be_bytes());
}

fn checksum(id: &BackupId, offset: u64, item: &[u8]) -> u32 {
    let sum = crc32c::crc32c_append(crc32c::crc32c(id), &offset.to_be_bytes());
    crc32c::crc32c_append(sum, item)
}

/// Reads the first [`HEADER_BYTES`] of a file.
pub fn read_header(bytes: &[u8]) -> Result<BackupId, HeaderFlaw> {
    let begins = TAG.len() + HEAD;
    let known = bytes.len().min(begins + MAGIC.len());
    let mut due = TAG.to_vec();
    push_head(&mut due, 0, 32);
    due.extend(MAGIC);
    if bytes.is_empty() || bytes[..known] != due[..known] {
        return Err(HeaderFlaw::Foreign);
    }
    let Some(content) = bytes.get(begins..begins + 32) else { return Err(HeaderFlaw::Damaged) };
    let mut version = [0; 4];
    version.copy_from_slice(&content[MAGIC.len()..MAGIC.len() + 4]);
    let version = u32::from_be_bytes(version);
    let mut id = [0; 16];
    id.copy_from_slice(&content[MAGIC.len() + 4..]);
    if !is_sealed(bytes.get(..HEADER_BYTES as usize).unwrap_or_default(), &id, 0) {
        return Err(HeaderFlaw::Damaged);
    }
    if (1..=VERSION).contains(&version) { Ok(id) } else { Err(HeaderFlaw::Version(version)) }
}

/// Returns where the content of an item is. `None` if the item is damaged, or none of this kind that begins at `offset`
/// of this backup.
pub fn content(item: &[u8], kind: Kind, id: &BackupId, offset: u64) -> Option<Range<usize>> {
    let len = content_length(item, kind)?;
    let is_whole = item.len() == HEAD + len + TAIL && is_sealed(item, id, offset);
    is_whole.then(|| HEAD..HEAD + len)
}

/// Returns the length of an item's content from the item's first [`HEAD`] bytes.
pub fn content_length(head: &[u8], kind: Kind) -> Option<usize> {
    let [0x83, number, 0x5a, a, b, c, d] = *head.get(..HEAD)? else { return None };
    let len = u32::from_be_bytes([a, b, c, d]) as usize;
    (number == kind.number()).then_some(len)
}

/// Whether the checksum at the end of an item fits.
fn is_sealed(item: &[u8], id: &BackupId, offset: u64) -> bool {
    let Some((body, [0x44, a, b, c, d])) = item.split_last_chunk::<TAIL>() else { return false };
    checksum(id, offset, body) == u32::from_be_bytes([*a, *b, *c, *d])
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: BackupId = [7; 16];

    fn piece(items: &mut Items, content: &[u8]) -> Vec<u8> {
        let fill = |to: &mut [u8]| {
            to.copy_from_slice(content);
            Ok::<_, ()>(())
        };
        items.item(Kind::Piece, content.len(), fill).unwrap()
    }

    #[test]
    fn the_bytes_are_those_of_the_last_release_and_the_first_version_is_read() {
        let first: Option<[u8; 47]> =
            synod_api::hex::fixed(&include_str!("../golden/backup.hex")[..94]);
        assert_eq!(read_header(&first.unwrap()), Ok(ID));
        let (mut items, header) = Items::begin(ID);
        let mut all = header;
        all.extend(piece(&mut items, b"abc"));
        all.extend(items.finish(b"{}"));
        let hex: String = all.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, include_str!("../golden/backup-2.hex").trim_end());
        assert_eq!(all[..HEADER_BYTES as usize].len(), 47);
    }

    #[test]
    fn an_item_is_valid_in_its_place_only() {
        let (mut items, header) = Items::begin(ID);
        assert_eq!(read_header(&header), Ok(ID));
        let at = items.offset();
        let item = piece(&mut items, b"abc");
        assert_eq!(content(&item, Kind::Piece, &ID, at), Some(HEAD..HEAD + 3));
        assert_eq!(content(&item, Kind::Index, &ID, at), None);
        assert_eq!(content(&item, Kind::Piece, &[8; 16], at), None);
        assert_eq!(content(&item, Kind::Piece, &ID, at + 1), None);
        for byte in 0..item.len() {
            let mut damaged = item.clone();
            damaged[byte] ^= 1;
            assert_eq!(content(&damaged, Kind::Piece, &ID, at), None, "{byte}");
            assert_eq!(content(&item[..byte], Kind::Piece, &ID, at), None, "{byte}");
        }
    }

    #[test]
    fn a_header_tells_what_else_a_file_is() {
        let (_, header) = Items::begin(ID);
        assert_eq!(read_header(b""), Err(HeaderFlaw::Foreign));
        assert_eq!(
            read_header(b"PK\x03\x04 and so on, for more than a header"),
            Err(HeaderFlaw::Foreign)
        );
        for len in 1..header.len() {
            assert_eq!(read_header(&header[..len]), Err(HeaderFlaw::Damaged), "{len}");
        }
        let mut damaged = header.clone();
        damaged[40] ^= 1;
        assert_eq!(read_header(&damaged), Err(HeaderFlaw::Damaged));
        let mut later = header[..header.len() - TAIL].to_vec();
        later[TAG.len() + HEAD + MAGIC.len() + 3] = 9;
        push_checksum(&mut later, &ID, 0);
        assert_eq!(read_header(&later), Err(HeaderFlaw::Version(9)));
    }
}
