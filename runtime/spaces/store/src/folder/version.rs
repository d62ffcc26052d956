//! The version of a data folder. It rises with the feature levels of its spaces, so that older builds refuse it.

use super::{FolderError, damaged, write_new};
use parking_lot::Mutex;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::{fs, io};
use synod_core::level::Level;

/// The version of a folder whose spaces are all of the first level.
pub const FIRST_VERSION: u32 = 4;
/// The highest version that this build opens.
pub const VERSION: u32 = Level::SUPPORTED.folder_version(FIRST_VERSION);

const FILE: &str = "version";

/// The data folder of a space whose folder is `DATA/spaces/NAME`. Folders in other places have no version.
fn root_of(space: &Path) -> Option<&Path> {
    space.parent()?.parent().filter(|root| root.join(FILE).exists())
}

/// Checks the format of the data folder of a space.
pub fn check_format_of(space: &Path) -> Result<(), FolderError> {
    let space = fs::canonicalize(space).map_err(|e| FolderError::Io(space.to_path_buf(), e))?;
    crate::json::check_folder(&space)?;
    root_of(&space).map_or(Ok(()), |root| check_version(root).map(drop))
}

/// Makes builds below a level refuse the data folder of a space.
pub fn require_level(space: &Path, level: Level) -> Result<(), FolderError> {
    // Each space has its own threads.
    static WRITING: Mutex<()> = Mutex::new(());
    let _alone = WRITING.lock();
    let version = level.folder_version(FIRST_VERSION);
    match root_of(space) {
        Some(root) if check_version(root)? < version => {
            write(root, version).or_else(|e| overwrite(root, version).map_err(|_| e))
        }
        _ => Ok(()),
    }
}

/// Returns the version of a data folder, and gives one to a new folder.
pub(super) fn check_version(root: &Path) -> Result<u32, FolderError> {
    let path = root.join(FILE);
    match fs::read_to_string(&path) {
        Ok(text) => match text.trim().parse::<u32>() {
            Ok(version @ FIRST_VERSION..=VERSION) => Ok(version),
            Ok(_) => Err(FolderError::OtherVersion(root.to_path_buf(), text.trim().to_owned())),
            Err(_) => {
                let remedy =
                    format!("if this Synod has run on the folder, write {VERSION} into it");
                Err(damaged(&path, &"it does not hold a version", &remedy))
            }
        },
        Err(e) if e.kind() == io::ErrorKind::NotFound => {
            write(root, FIRST_VERSION).map(|()| FIRST_VERSION)
        }
        Err(e) => Err(FolderError::Io(path, e)),
    }
}

fn write(root: &Path, version: u32) -> Result<(), FolderError> {
    write_new(&root.join(FILE), format!("{version}\n").as_bytes())
}

/// A full disk has no room for a new file, while the log still has some. A write within one sector is atomic, too.
fn overwrite(root: &Path, version: u32) -> io::Result<()> {
    let file = fs::File::options().write(true).open(root.join(FILE))?;
    file.write_all_at(format!("{version}\n").as_bytes(), 0)?;
    file.sync_data()
}
