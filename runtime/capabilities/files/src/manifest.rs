//! The manifest of a folder: JSON that lists its files. A folder's hash is that of its manifest.

use crate::names::{check_path, printable};
use crate::pieces::MAX_FILE_BYTES;
use crate::types::{Hash, LeftOut};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const VERSION: u32 = 1;
/// The most files and empty folders in a folder.
pub const MAX_MEMBERS: usize = 65_536;
/// The largest manifest.
pub const MAX_MANIFEST_BYTES: u64 = 16 << 20;

/// A file of a folder, or an empty folder in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its path below the folder, with slashes.
    pub path: String,
    /// Its hash; none for a folder.
    pub hash: Option<Hash>,
    /// Its size.
    pub size: u64,
    /// Whether it may be run.
    pub executable: bool,
    /// Whether only its owner had access to a file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub private: bool,
}

/// The paths of the folders to which only their owner had access. That of the shared folder itself is empty.
pub(crate) type PrivateFolders = BTreeSet<String>;

#[derive(Serialize, Deserialize)]
struct Manifest {
    version: u32,
    members: Vec<Member>,
    /// Absent for a whole folder, whose hash is so the same in all releases.
    #[serde(default, skip_serializing_if = "LeftOut::is_empty")]
    left_out: LeftOut,
    /// A list of its own, since `members` names a folder only if that folder is empty.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    private_folders: PrivateFolders,
}

/// Returns the manifest of these members, which is the same in whichever order they come. It is not checked.
pub fn encode(members: Vec<Member>) -> Vec<u8> {
    encode_part(members, LeftOut::default(), PrivateFolders::new())
}

/// As [`encode`], for a folder that has more than these members, or private folders.
pub(crate) fn encode_part(
    mut members: Vec<Member>,
    left_out: LeftOut,
    private_folders: PrivateFolders,
) -> Vec<u8> {
    members.sort_by(|a, b| a.path.cmp(&b.path));
    // Strings and numbers always have a JSON form.
    serde_json::to_vec(&Manifest { version: VERSION, members, left_out, private_folders })
        .unwrap_or_default()
}

/// Reads a manifest. All its paths stay below the folder, and none is in the way of another.
pub fn decode(bytes: &[u8]) -> Result<Vec<Member>, String> {
    if bytes.len() as u64 > MAX_MANIFEST_BYTES {
        return Err("the list of its files has more than 16 MiB".to_owned());
    }
    let Ok(Manifest { version: VERSION, members, .. }) = serde_json::from_slice(bytes) else {
        return Err("the list of its files is malformed, or of a newer Synod".to_owned());
    };
    if members.len() > MAX_MEMBERS {
        return Err(format!("it has more than {MAX_MEMBERS} files"));
    }
    let mut paths = BTreeSet::new();
    for Member { path, size, hash, .. } in &members {
        check_path(path).map_err(|why| format!("{}: {why}", excerpt(path)))?;
        if *size > hash.map_or(0, |_| MAX_FILE_BYTES) {
            return Err(format!("{} is too large", excerpt(path)));
        }
        if !paths.insert(path.as_str()) {
            return Err(format!("{} is listed twice", excerpt(path)));
        }
    }
    for path in &paths {
        if path.match_indices('/').any(|(end, _)| paths.contains(&path[..end])) {
            return Err(format!("{} is below a file", excerpt(path)));
        }
    }
    Ok(members)
}

/// Reads what the sender of a manifest has left out, fit to be printed.
pub(crate) fn left_out(bytes: &[u8]) -> LeftOut {
    let mut shown = LeftOut::default();
    if let Ok(Manifest { left_out, .. }) = serde_json::from_slice(bytes) {
        left_out.paths.iter().for_each(|(path, why)| shown.add(&printable(path), &printable(why)));
        shown.count = shown.count.max(left_out.count);
    }
    shown
}

/// Reads which folders of a manifest are private. The paths are not checked, so they are only for look-ups.
pub(crate) fn private_folders(bytes: &[u8]) -> PrivateFolders {
    serde_json::from_slice(bytes).map(|it: Manifest| it.private_folders).unwrap_or_default()
}

/// The hashes of the files, each once, with their sizes.
pub(crate) fn contents(members: &[Member]) -> BTreeSet<(Hash, u64)> {
    members.iter().filter_map(|member| Some((member.hash?, member.size))).collect()
}

/// The beginning of a path, quoted and escaped.
fn excerpt(path: &str) -> String {
    format!("{:?}", path.chars().take(100).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn of(paths: &[&str]) -> Vec<u8> {
        let member = |path: &&str| Member {
            path: (*path).to_owned(),
            hash: Some(Hash::of(b"x")),
            size: 1,
            executable: false,
            private: false,
        };
        encode(paths.iter().map(member).collect())
    }

    #[test]
    fn a_folder_with_nothing_private_keeps_its_hash() {
        let text =
            r#"{"version":1,"members":[{"path":"a","hash":null,"size":0,"executable":false}]}"#;
        assert_eq!(encode(decode(text.as_bytes()).unwrap()), text.as_bytes());
    }

    #[test]
    fn paths_that_leave_or_collide_are_refused() {
        assert_eq!(of(&["b", "a/c"]), of(&["a/c", "b"]));
        assert_eq!(decode(&of(&["b", "a/c"])).unwrap().len(), 2);
        for (paths, why) in [
            (&["../x"][..], "reserved"),
            (&["/x"], "1 to 255"),
            (&["a", "a"], "twice"),
            (&["a", "a.b", "a/b"], "below a file"),
            (&["\x1b[2J"], "\\u{1b}"),
        ] {
            assert!(decode(&of(paths)).unwrap_err().contains(why), "{paths:?}");
        }
    }

    proptest! {
        #[test]
        fn a_damaged_manifest_is_refused_or_harmless(at in 0..200usize, byte in any::<u8>()) {
            let mut bytes = of(&["a/.b", "c"]);
            bytes[at] = byte;
            for member in decode(&bytes).unwrap_or_default() {
                prop_assert!(check_path(&member.path).is_ok());
            }
        }
    }
}
