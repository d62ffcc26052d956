//! What the files that verbs write may take the place of.

use std::path::Path;

/// Refuses what a file must not take the place of: a device, a pipe, a folder, or what a space is stored in. The error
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
    Ok(())
}
