//! The memberships of this node, in `DATA/groups.json`.

use crate::record::{MAX_GROUPS, Memberships, check};
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;
use synod_api::{Code, ErrorBody, error};
use synod_store::folder::write_json;

pub(crate) const FILE: &str = "groups.json";

#[derive(Serialize, Deserialize)]
struct Kept {
    groups: Memberships,
}

/// Reads the file, which may not be there. Blocks.
pub(crate) fn read(file: &Path) -> Result<Memberships, ErrorBody> {
    let broken = |why: &dyn std::fmt::Display| {
        error(
            Code::Damaged,
            format!(
                "{}: {why}; if you remove this file, the node has to join its groups again",
                file.display()
            ),
        )
    };
    let text = match std::fs::read_to_string(file) {
        Ok(text) => text,
        Err(e) if e.kind() == ErrorKind::NotFound => return Ok(Memberships::new()),
        Err(e) => return Err(broken(&e)),
    };
    let Kept { groups } = synod_store::json::decode(text.as_bytes()).map_err(|e| broken(&e))?;
    if groups.len() > MAX_GROUPS {
        return Err(broken(&format!("it has more than {MAX_GROUPS} groups")));
    }
    groups.iter().try_for_each(|(group, address)| check(group, address)).map_err(|e| broken(&e))?;
    Ok(groups)
}

/// Replaces the file. Blocks.
pub(crate) fn write(file: &Path, groups: Memberships) -> Result<(), ErrorBody> {
    let written = write_json(file, &Kept { groups });
    written.map(drop).map_err(|e| error(Code::Disk, e.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_version_is_read_and_a_later_one_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(FILE);
        assert!(read(&file).unwrap().is_empty());
        std::fs::write(&file, r#"{"version": 1, "groups": {"chat": "tcp://a:1"}}"#).unwrap();
        assert_eq!(read(&file).unwrap()["chat"], "tcp://a:1");
        std::fs::write(&file, r#"{"version": 2, "groups": {}}"#).unwrap();
        assert!(read(&file).unwrap_err().message.contains("groups.json: it is of version 2"));
    }
}
