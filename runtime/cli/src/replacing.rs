//! What the files that verbs write may take the place of.

use std::path::Path;

/// Refuses what a file must not take the place of: a device, a pipe, a folder, or a file of a node. The error
/// says why; the verb adds how to name another path.
pub fn check_replaceable(path: &Path) -> Result<(), &'static str> {
    let folder = std::path::absolute(path).ok().and_then(|it| it.parent()?.canonicalize().ok());
    let folder = folder.unwrap_or_default();
    // `/dev/stdout` may be a link to an ordinary file.
    if folder == Path::new("/dev") || path.metadata().is_ok_and(|it| !it.is_file()) {
        return Err("this is no ordinary file");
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

/// Whether a folder is the data folder of a node. It is known by its contents, since there are those of other nodes, and copies.
pub fn is_data_folder(folder: &Path) -> bool {
    ["node.json", "version", "spaces"].iter().all(|name| folder.join(name).exists())
}
