//! What the files that verbs write may take the place of.

use std::io::Read;
use std::path::Path;

/// What a backup has in its header.
pub const BACKUP_MAGIC: &[u8; 12] = b"synod-backup";

/// Refuses what a file must not take the place of: a device, a pipe, a folder, or a file of a node. The error
/// says why; the verb adds how to name another path.
pub fn check_replaceable(path: &Path) -> Result<(), &'static str> {
    let folder = std::path::absolute(path).ok().and_then(|it| it.parent()?.canonicalize().ok());
    let folder = folder.unwrap_or_default();
    // `/dev/stdout` may be a link to an ordinary file.
    if folder == Path::new("/dev") || path.metadata().is_ok_and(|it| !it.is_file()) {
        return Err("this is not a regular file");
    }
    let is_space = |it: &Path| {
        it.parent().is_some_and(|all| all.ends_with("spaces")) && it.join("genesis.json").exists()
    };
    if folder.ancestors().any(is_space) {
        return Err("this is in the folder of a space, whose files are the node's");
    }
    let may_be_own = path.extension().is_some_and(|it| it == "json") || path.ends_with("version");
    if may_be_own && path.exists() && is_data_folder(&folder) {
        return Err("this is in the data folder of a node, and may be one of its own files");
    }
    Ok(())
}

/// Whether an ordinary file begins as a backup does.
pub fn is_backup(path: &Path) -> bool {
    let mut head = [0; 32];
    std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok()
        && head.contains(&0)
        && head.windows(BACKUP_MAGIC.len()).any(|part| part == BACKUP_MAGIC)
}

/// Whether a folder is the data folder of a node. It is known by its contents, since there are those of other nodes, and copies.
pub fn is_data_folder(folder: &Path) -> bool {
    ["node.json", "version", "spaces"].iter().all(|name| folder.join(name).exists())
}
