//! A backup is refused, or each of its files has the length that the index says, and can be read if the check passes.
//!
//! The input is a backup's file. It is also up to two indexes with a NUL between them, around which a backup and its
//! continuation are written, so that the checksums fit.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::path::Path;

#[path = "../../runtime/capabilities/backup/src"]
#[allow(dead_code)]
mod backup {
    pub mod archive;
    pub mod error;
    pub mod format;
    pub mod index;
}

use backup::archive::Archive;
use backup::format::{Items, Kind};

fuzz_target!(|bytes: &[u8]| {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("given");
    std::fs::write(&path, bytes).expect("room");
    check(&path);

    for (nth, index) in (0..2).zip(bytes.split(|byte| *byte == 0)) {
        let (mut items, mut file) = Items::begin([nth; 16]);
        file.extend(items.item(Kind::Piece, 3, |_| Ok::<_, ()>(())).expect("a piece"));
        file.extend(items.finish(index));
        std::fs::write(folder.path().join(format!("{nth}.synod")), file).expect("room");
    }
    check(folder.path());
});

fn check(path: &Path) {
    let Ok(archive) = Archive::open(path) else { return };
    let is_whole = archive.volumes.iter().all(|volume| volume.check(drop).is_ok());
    for (path, stored) in archive.files.iter() {
        match archive.read(path) {
            Ok(bytes) => assert_eq!(bytes.map(|bytes| bytes.len() as u64), Some(stored.len)),
            Err(_) => assert!(!is_whole),
        }
    }
}
