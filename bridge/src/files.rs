//! The files `peers.json` and `address-book.json` in a data folder.

use crate::book::Book;
use crate::{Error, parse_address};
use encoding_rs::UTF_8;
use libp2p::Multiaddr;
use serde::{Deserialize, Deserializer, de};
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;

/// The file in which the user names the first peers.
pub const SEEDS_FILE: &str = "peers.json";
/// The file in which the node keeps its address book.
pub const BOOK_FILE: &str = "address-book.json";
const BOOK_VERSION: u64 = 1;

/// The contents of [`SEEDS_FILE`].
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Seeds {
    /// The version of the file, which whoever holds the data folder checks.
    #[serde(default, rename = "version")]
    _version: u64,
    /// Nodes to connect with.
    #[serde(deserialize_with = "addresses")]
    pub(crate) peers: Vec<Multiaddr>,
    /// Relays through which peers reach this node if they cannot dial it.
    #[serde(deserialize_with = "addresses")]
    pub(crate) signallers: Vec<Multiaddr>,
}

fn addresses<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Multiaddr>, D::Error> {
    let texts = Vec::<String>::deserialize(from)?;
    texts.iter().map(|text| parse_address(text).map_err(de::Error::custom)).collect()
}

/// Reads [`SEEDS_FILE`], and creates an empty one if there is none.
pub(crate) fn read_seeds(folder: &Path) -> Result<Seeds, Error> {
    let path = folder.join(SEEDS_FILE);
    let failed = |why: String| Error::File { path: path.clone(), why };
    match fs::read(&path).map(|bytes| UTF_8.decode(&bytes).0.into_owned()) {
        // So a power cut leaves the file, if it comes soon after the first start.
        Ok(text) if text.trim_matches('\0').trim().is_empty() => Ok(Seeds::default()),
        Ok(text) => serde_json::from_str(&text).map_err(|error| {
            failed(format!("{error}: expected {{\"peers\": [], \"signallers\": []}}"))
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let text = "{\"peers\": [], \"signallers\": []}\n";
            fs::write(&path, text).map_err(|error| failed(error.to_string()))?;
            Ok(Seeds::default())
        }
        Err(error) => Err(failed(error.to_string())),
    }
}

/// Reads the address book. A damaged one is renamed and replaced by an empty one, because the node can learn the
/// addresses again.
pub(crate) fn read_book(folder: &Path) -> Result<Book, Error> {
    let path = folder.join(BOOK_FILE);
    let failed = |error: io::Error| Error::File { path: path.clone(), why: error.to_string() };
    let text = match fs::read(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Book::default()),
        Err(error) => return Err(failed(error)),
    };
    match serde_json::from_slice(&text) {
        Ok(book) => Ok(book),
        Err(error) => {
            let damaged = path.with_extension("json.damaged");
            tracing::warn!(
                "{}: {error}; renamed to {}, starting with an empty address book",
                path.display(),
                damaged.display()
            );
            fs::rename(&path, damaged).map_err(failed)?;
            Ok(Book::default())
        }
    }
}

/// Replaces the address book atomically.
pub(crate) fn write_book(folder: &Path, book: &Book) -> io::Result<()> {
    let path = folder.join(BOOK_FILE);
    let new = path.with_extension("json.new");
    let mut file = fs::File::create(&new)?;
    let mut stored = serde_json::to_value(book)?;
    stored["version"] = BOOK_VERSION.into();
    file.write_all(&serde_json::to_vec_pretty(&stored)?)?;
    file.sync_all()?;
    fs::rename(new, path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use libp2p::PeerId;

    #[test]
    fn a_book_survives_and_a_damaged_one_is_put_aside() {
        let folder = tempfile::tempdir().unwrap();
        let mut book = read_book(folder.path()).unwrap();
        book.learn(PeerId::random(), &"/ip4/10.0.0.1/tcp/1".parse().unwrap());
        write_book(folder.path(), &book).unwrap();
        assert_eq!(read_book(folder.path()).unwrap(), book);
        fs::write(folder.path().join(BOOK_FILE), "{").unwrap();
        assert_eq!(read_book(folder.path()).unwrap(), Book::default());
        assert!(folder.path().join("address-book.json.damaged").exists());
    }

    #[test]
    fn seeds_are_read_and_an_empty_form_is_left() {
        let folder = tempfile::tempdir().unwrap();
        assert!(read_seeds(folder.path()).unwrap().peers.is_empty());
        let file = folder.path().join(SEEDS_FILE);
        assert_eq!(fs::read_to_string(&file).unwrap(), "{\"peers\": [], \"signallers\": []}\n");
        fs::write(&file, "\u{feff}{\"peers\": [\"/ip4/10.0.0.1/tcp/1\"], \"signallers\": []}\r\n")
            .unwrap();
        assert_eq!(read_seeds(folder.path()).unwrap().peers.len(), 1);
        for unwritten in ["", "\0\0\0"] {
            fs::write(&file, unwritten).unwrap();
            assert!(read_seeds(folder.path()).unwrap().peers.is_empty());
        }
        fs::write(&file, "{\"peers\": [\"nonsense\"]}").unwrap();
        let error = read_seeds(folder.path()).unwrap_err().to_string();
        assert!(error.contains("peers.json"), "{error}");
    }
}
