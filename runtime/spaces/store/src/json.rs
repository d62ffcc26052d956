//! The version of the JSON files in a data folder.
//!
//! It is the field `version` of the outermost object. A file without one is of version 1, as is a list. All files are
//! checked before a folder is used: many readers take what they cannot parse for damage, and replace it.

use serde::Serialize;
use serde::de::{DeserializeOwned, Error};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The version that is written, and the highest that is read.
pub const VERSION: u64 = 1;
const FIELD: &str = "version";

/// The folders of a data folder that have such files. Others have the files of users, such as those of programs.
const FOLDERS: [&str; 5] = ["", "files", "files/entries", "network-keys", "tunnel-aliases"];
/// Those with a folder for each space or agent, which has such files.
const PARENTS: [&str; 3] = ["spaces", "joining", "agents"];

/// A file that a later release has written.
#[derive(Debug, thiserror::Error)]
#[error("{}: {}", .0.display(), too_new(*.1))]
pub struct Newer(PathBuf, u64);

fn too_new(version: u64) -> String {
    format!(
        "it is of version {version}, and this Synod reads up to {VERSION}: use the Synod that wrote it, or a newer one"
    )
}

/// Returns the contents of a file with this value.
pub fn encode(value: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut value = serde_json::to_value(value)?;
    if let Value::Object(fields) = &mut value {
        fields.insert(FIELD.to_owned(), VERSION.into());
    }
    encode_bare(&value)
}

/// As [`encode`], with version 1 implied. This is for files in which 0.2.0 accepts no further field, so that a node can
/// go back to that release during an upgrade.
pub fn encode_bare(value: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut bytes = serde_json::to_vec_pretty(value)?;
    bytes.push(b'\n');
    Ok(bytes)
}

/// Reads the contents of a file, whose type need not know of versions.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<T> {
    match split(bytes)? {
        (..=VERSION, value) => serde_json::from_value(value),
        (version, _) => Err(Error::custom(too_new(version))),
    }
}

fn split(bytes: &[u8]) -> serde_json::Result<(u64, Value)> {
    let text = synod_term::plain_text::decode(bytes).map_err(Error::custom)?;
    let mut value: Value = serde_json::from_str(&text)?;
    let version = value.as_object_mut().and_then(|fields| fields.remove(FIELD));
    Ok((version.map_or(Ok(1), serde_json::from_value)?, value))
}

/// Fails if a file of a data folder has a higher version.
pub fn check_data(root: &Path) -> Result<(), Newer> {
    let below = PARENTS.iter().flat_map(|parent| paths_in(&root.join(parent)));
    FOLDERS.iter().map(|name| root.join(name)).chain(below).try_for_each(|it| check_folder(&it))
}

/// Does the same for the files in one folder. Damage is left to their readers, which know the remedy.
pub fn check_folder(folder: &Path) -> Result<(), Newer> {
    let is_json =
        |path: &PathBuf| path.extension().is_some_and(|it| it == "json") && path.is_file();
    for path in paths_in(folder).filter(is_json) {
        if let Ok(Ok((version, _))) = fs::read(&path).map(|bytes| split(&bytes))
            && version > VERSION
        {
            return Err(Newer(path, version));
        }
    }
    Ok(())
}

/// The entries of a folder, as far as it can be read.
pub fn paths_in(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Reads a file whatever its version. One that is not there stands for the default.
pub fn read_or_default<T: DeserializeOwned + Default>(path: &Path) -> io::Result<T> {
    match fs::read(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        bytes => Ok(serde_json::from_slice(&bytes?)?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_missing_version_is_the_first_and_a_higher_one_is_named() {
        let map = BTreeMap::from([(7u64, "a".to_owned())]);
        for bytes in [encode(&map), encode_bare(&map)] {
            assert_eq!(decode::<BTreeMap<u64, String>>(&bytes.unwrap()).unwrap(), map);
        }
        assert_eq!(decode::<Vec<u8>>(&encode(&[1]).unwrap()).unwrap(), [1]);
        let why = decode::<Vec<u8>>(br#"{"version": 2}"#).unwrap_err().to_string();
        assert!(why.contains("of version 2"), "{why}");
    }
}
