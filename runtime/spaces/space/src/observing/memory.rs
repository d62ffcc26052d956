//! The file with what an observer remembers about the heads that it has received.

use crate::replace_file::replace_file;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use synod_api::hex::{hex, unhex};
use synod_core::group::observer::Memory;
use synod_core::log::disk::DiskError;
use synod_store::FsDisk;

const FILE: &str = "heard.json";

/// The contents of the file: a [`Memory`], with peer ids in hexadecimal.
#[derive(Serialize, Deserialize)]
struct Contents {
    generation: u64,
    said: BTreeMap<String, u64>,
}

/// Reads the memory. It is empty if there is no file.
pub(in super::super) fn read(disk: &FsDisk) -> Memory {
    let path = disk.root().join(FILE);
    let contents: io::Result<Contents> =
        std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    match contents {
        Ok(Contents { generation, said }) => {
            let said =
                said.into_iter().filter_map(|(voter, time)| Some((unhex(&voter)?.into(), time)));
            Memory { generation, said: said.collect() }
        }
        Err(e) if e.kind() == io::ErrorKind::NotFound => Memory::default(),
        Err(e) => {
            tracing::warn!("{}: {e}; old messages of voters may be taken for new", path.display());
            Memory::default()
        }
    }
}

pub(super) fn write(disk: &FsDisk, memory: &Memory) -> Result<(), DiskError> {
    let said = memory.said.iter().map(|(voter, time)| (hex(voter), *time)).collect();
    let contents = Contents { generation: memory.generation, said };
    // Serializing numbers and strings cannot fail.
    replace_file(disk, FILE, &serde_json::to_vec(&contents).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_heard_is_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let disk = FsDisk::new(folder.path());
        assert_eq!(read(&disk), Memory::default());
        let said = [("one".into(), 5), ("two".into(), u64::MAX)].into();
        let memory = Memory { generation: 3, said };
        write(&disk, &memory).unwrap();
        assert_eq!(read(&disk), memory);
        std::fs::write(folder.path().join(FILE), "{").unwrap();
        assert_eq!(read(&disk), Memory::default());
    }
}
