//! Atomic replacement of the small files in a space's folder.

use std::path::Path;
use synod_core::log::disk::{Disk, DiskError, File as _};
use synod_store::FsDisk;

/// Writes a file under another name, syncs it, and renames it. After a crash, either the old or the new contents are
/// there.
pub(super) fn replace_file(disk: &FsDisk, name: &str, bytes: &[u8]) -> Result<(), DiskError> {
    let new = Path::new(name).with_extension("new");
    let file = disk.create(&new)?;
    file.write_at(0, bytes)?;
    file.sync_data()?;
    drop(file);
    disk.rename(&new, Path::new(name))?;
    disk.sync_dir(Path::new(""))
}
