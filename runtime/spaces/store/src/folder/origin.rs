//! Tells the folder of a space from a copy of it.
//!
//! A file in the folder names its own inode and birth time, which no copy has, and the generation of the virtual machine,
//! which changes when that is started from a snapshot. The file is made anew whenever the space is opened or closed, so a
//! copy that is written back over the old files is recognised, too.

use super::{FolderError, sync};
use crate::files::{ORIGIN, SYNCED};
use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// Where QEMU shows the generation id, to root. Linux has no such file for other hypervisors.
const GENERATION_ID: &str = "/sys/firmware/qemu_fw_cfg/by_name/etc/vmgenid_guid/raw";
/// Stands for what the system does not tell.
const UNKNOWN: &str = "-";

/// Whether a space's folder is recognised as a copy.
pub fn is_copied(space: &Path) -> bool {
    let read = |name| {
        let path = space.join(name);
        Ok::<_, io::Error>((fs::read_to_string(&path)?, fs::metadata(&path)?))
    };
    match read(ORIGIN) {
        Ok((noted, file)) => differs(&noted, &describe(&file)),
        // Releases up to 0.2 note only an inode, at the end of another file.
        Err(e) if e.kind() == io::ErrorKind::NotFound => {
            let inode = |text: &str| text.split_whitespace().last()?.parse::<u64>().ok();
            let is_copied = read(SYNCED).is_ok_and(|(text, file)| inode(&text) != Some(file.ino()));
            if is_copied {
                // That file is replaced at the next write.
                drop(File::create(space.join(ORIGIN)));
            }
            is_copied
        }
        Err(_) => true,
    }
}

/// Records that a space's folder has all that its node has acknowledged.
pub fn mark_original(space: &Path) -> Result<(), FolderError> {
    let path = space.join(ORIGIN);
    let new = path.with_extension("new");
    let written = File::create(&new).and_then(|mut file| {
        let line = describe(&file.metadata()?).join(" ") + "\n";
        file.write_all(line.as_bytes())?;
        file.sync_data()?;
        fs::rename(&new, &path)
    });
    written.map_err(|e| FolderError::Io(path, e))?;
    sync(space)
}

fn describe(file: &Metadata) -> [String; 3] {
    let born = file.created().ok().and_then(|born| born.duration_since(UNIX_EPOCH).ok());
    let generation = fs::read(GENERATION_ID).ok().map(|id| blake3::hash(&id).to_string());
    [Some(file.ino().to_string()), born.map(|born| born.as_nanos().to_string()), generation]
        .map(|known| known.unwrap_or_else(|| UNKNOWN.to_owned()))
}

fn differs(noted: &str, found: &[String; 3]) -> bool {
    let noted: Vec<&str> = noted.split_whitespace().collect();
    let differ =
        |(noted, found): (&&str, &String)| noted != found && *noted != UNKNOWN && found != UNKNOWN;
    noted.len() < found.len() || noted.iter().zip(found).any(differ)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_recognised_elsewhere_and_in_the_place_of_the_original() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [original, copy] = [folders[0].path(), folders[1].path()];
        assert!(!is_copied(original), "it is new");
        mark_original(original).unwrap();
        fs::copy(original.join(ORIGIN), copy.join(ORIGIN)).unwrap();
        assert!(!is_copied(original) && is_copied(copy));
        mark_original(original).unwrap();
        fs::copy(copy.join(ORIGIN), original.join(ORIGIN)).unwrap();
        assert!(is_copied(original));
    }

    #[test]
    fn a_copy_of_an_earlier_release_stays_one() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(SYNCED), "01.log 70 0\n").unwrap();
        assert!(is_copied(folder.path()));
        fs::remove_file(folder.path().join(SYNCED)).unwrap();
        assert!(is_copied(folder.path()));
    }

    #[test]
    fn only_what_is_known_both_times_is_compared() {
        let found = ["7", "100", "abc"].map(str::to_owned);
        for (noted, is_copy) in [
            ("7 100 abc", false),
            ("7 - -", false),
            ("7 99 abc", true),
            ("7 100 abd", true),
            ("", true),
        ] {
            assert_eq!(differs(noted, &found), is_copy, "{noted}");
        }
    }
}
