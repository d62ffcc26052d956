//! What a backup contains.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use synod_api::hex::fixed;
use synod_capability::RESTORED_BLOBS;
use synod_store::files::SUBJECT_KEYS;

/// The contents of one file of a backup. Its `pieces` are in this file, and what it has `kept` is in the one before.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Index {
    /// The id of the backup, in hexadecimal.
    pub id: String,
    /// The id of the backup that this one continues.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<String>,
    /// When it was taken (RFC 3339).
    pub made: String,
    /// The name of the node.
    pub node: String,
    /// The version of Synod that wrote it.
    pub synod: String,
    /// The space, if only one was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<String>,
    /// The spaces, by name.
    pub spaces: Vec<SpaceEntry>,
    /// The agents whose programs it has, by name.
    pub agents: Vec<String>,
    /// The files, by path.
    pub files: Vec<FileEntry>,
    /// What could not be backed up, for the user.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remarks: Vec<String>,
    /// What the remarks come to. Backups of 0.2.0 have only the remarks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gaps: Option<Gaps>,
}

/// What a backup may lack.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Gaps {
    /// Something that the node has, or should have.
    pub left_out: bool,
    /// What other members have of a space.
    pub no_leader: bool,
}

/// A space in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpaceEntry {
    /// Its name on the node.
    pub name: String,
    /// Its id, in hexadecimal.
    pub id: String,
    /// The last index that had been applied. Later commands in the log may never have been committed. `None` if the
    /// node did not run: then all of them belong to the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// The last entry of its log, by which backups of one node are compared if it did not run for one of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<u64>,
}

/// A file in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileEntry {
    /// The path below the data folder, with `/` between names.
    pub path: String,
    /// The length in bytes.
    pub len: u64,
    /// How much of it is in the backup before, in bytes: all that that one has of it, or nothing.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub kept: u64,
    /// The checksums by which the next backup finds that the file has only grown.
    pub ends: Ends,
    /// The rest of it: offsets of pieces in this file, and the lengths of their contents.
    pub pieces: Vec<(u64, u32)>,
}

/// CRC-32C of the first and of the last [`ENDS_BYTES`] of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Ends(pub u32, pub u32);

/// How much of a file's beginning and end is compared.
pub const ENDS_BYTES: u64 = 64 << 10;

/// What an earlier backup has of the files that only grow, or never change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Base {
    /// The id of that backup, in hexadecimal.
    pub id: String,
    /// The lengths and ends of files, by path.
    pub files: BTreeMap<String, (u64, Ends)>,
}

/// The words of a remark by which 0.2.0 writes and reads [`Gaps::left_out`].
pub const LEFT_OUT: &str = "is left out";
/// The same for [`Gaps::no_leader`].
pub const NO_LEADER: &str = "has no leader at the moment";

impl Index {
    fn gaps(&self) -> Gaps {
        let says = |words| self.remarks.iter().any(|remark| remark.contains(words));
        self.gaps.unwrap_or_else(|| Gaps { left_out: says(LEFT_OUT), no_leader: says(NO_LEADER) })
    }

    /// Whether a leader has confirmed each space, as far as the node ran.
    pub fn is_confirmed(&self) -> bool {
        !self.gaps().no_leader
    }

    /// Whether nothing was left out.
    pub fn is_whole(&self) -> bool {
        !self.gaps().left_out
    }

    /// Says what an earlier backup has and this one lacks, if there is anything. `left` are the ids of the spaces that
    /// the node has left, which it is meant to lack.
    pub fn lacks(&self, earlier: &Self, left: &[String]) -> Option<String> {
        let mut used = earlier.spaces.iter().filter(|space| space.index != Some(0));
        used.find_map(|SpaceEntry { name, id, index, entry }| {
            let Some(same) = self.spaces.iter().find(|space| space.id == *id) else {
                let has_name = self.spaces.iter().any(|space| space.name == *name);
                let has = if has_name { "another of that name" } else { "not" };
                let lacks = format!("the space {name}, and this one has {has}");
                return (!left.contains(id)).then_some(lacks);
            };
            if earlier.has_keys(name) && !self.has_keys(&same.name) {
                return Some(format!("the keys of the subjects of {name}, and this one has not"));
            }
            match (index, same.index) {
                (Some(then), Some(now)) => (now < *then)
                    .then(|| format!("{name} at index {then}, and this one only at index {now}")),
                // A node that does not run names no index, and may be far behind another.
                _ if self.node != earlier.node => Some(format!(
                    "{name} from the node {}, which may have more of it",
                    earlier.node
                )),
                _ => entry.zip(same.entry).filter(|(then, now)| now < then).map(|(then, now)| {
                    format!(
                        "{name} up to entry {then} of its log, and this one only up to entry {now}"
                    )
                }),
            }
        })
    }

    /// How many blobs it has.
    pub fn count_blobs(&self) -> usize {
        self.files.iter().filter(|file| blob_hash(&file.path).is_some()).count()
    }

    /// Notes that it is not whole.
    pub(crate) fn leave_out(&mut self, remark: String) {
        self.gaps.get_or_insert_default().left_out = true;
        self.remarks.push(remark);
    }

    fn has_keys(&self, space: &str) -> bool {
        let path = keys_path(space);
        self.files.iter().any(|file| file.path == path)
    }

    /// Returns what the next backup need not copy again.
    pub fn base(&self) -> Base {
        let kept = self.files.iter().filter(|file| only_grows(&file.path));
        let files = kept.map(|file| (file.path.clone(), (file.len, file.ends))).collect();
        Base { id: self.id.clone(), files }
    }
}

/// Returns the path of the file with the keys of a space's subjects.
pub fn keys_path(space: &str) -> String {
    format!("spaces/{space}/{SUBJECT_KEYS}")
}

/// Returns what the paths of a space's blobs begin with. Their hashes follow.
pub fn blobs_path(space: &str) -> String {
    format!("spaces/{space}/{RESTORED_BLOBS}/")
}

/// Returns the hash of a file that is a blob.
pub fn blob_hash(path: &str) -> Option<[u8; 32]> {
    match path.split('/').collect::<Vec<_>>()[..] {
        ["spaces", _, RESTORED_BLOBS, hash] => fixed(hash),
        _ => None,
    }
}

/// Whether a file is a segment of a log, a snapshot or a blob. Others can change anywhere.
pub fn only_grows(path: &str) -> bool {
    path.ends_with(".log") && path.contains("/log/")
        || path.ends_with(".snapshot")
        || blob_hash(path).is_some()
}

fn is_zero(n: &u64) -> bool {
    *n == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A backup of a node with spaces: their names, ids and indexes.
    fn of(node: &str, spaces: &[(&str, u8, Option<u64>)]) -> Index {
        let spaces = spaces.iter().map(|&(name, id, at)| SpaceEntry::new(name, [id; 32], at));
        let index = serde_json::json!({
            "id": "", "made": "", "node": node, "synod": "", "agents": [], "files": [],
            "spaces": spaces.collect::<Vec<_>>(),
        });
        serde_json::from_value(index).unwrap()
    }

    #[test]
    fn the_words_of_remarks_count_only_in_a_backup_that_does_not_name_its_gaps() {
        let old = Index { remarks: vec!["the agent a is left out".to_owned()], ..of("a", &[]) };
        assert!(!old.is_whole() && old.is_confirmed());
        let new = Index { gaps: Some(Gaps { left_out: false, no_leader: true }), ..old };
        assert!(new.is_whole() && !new.is_confirmed());
    }

    #[test]
    fn a_backup_lacks_the_spaces_and_commands_that_only_an_earlier_one_has() {
        let earlier = of("a", &[("bank", 1, Some(28)), ("local", 2, Some(0))]);
        for (node, space, lacks) in [
            ("a", ("bank", 1, Some(28)), ""),
            ("a", ("bank", 1, None), ""),
            ("b", ("renamed", 1, Some(29)), ""),
            ("b", ("bank", 1, Some(19)), "bank at index 28, and this one only at index 19"),
            ("b", ("bank", 1, None), "bank from the node a, which may have more of it"),
            ("a", ("bank", 3, Some(99)), "the space bank, and this one has another of that name"),
            ("a", ("local", 3, Some(0)), "the space bank, and this one has not"),
        ] {
            assert_eq!(of(node, &[space]).lacks(&earlier, &[]).unwrap_or_default(), lacks);
        }
        assert_eq!(of("a", &[]).lacks(&earlier, &[earlier.spaces[0].id.clone()]), None);
    }
}
