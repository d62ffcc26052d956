//! The path of the control socket.

use std::path::{Path, PathBuf};

/// The name of the control socket in the data folder.
pub const SOCKET_NAME: &str = "control.sock";
/// The maximum length of a Unix socket's path, in bytes: that of `sun_path` without the terminating NUL (unix(7)).
const MAX_PATH_BYTES: usize = 107;

/// The path of the control socket is too long.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} has {} bytes, but the limit for a socket path is {MAX_PATH_BYTES}: choose a shorter --data",
    .0.display(), .0.as_os_str().len()
)]
pub struct PathTooLong(PathBuf);

/// Returns the path of the control socket in a data folder.
pub fn socket_path(data: &Path) -> Result<PathBuf, PathTooLong> {
    let path = data.join(SOCKET_NAME);
    if path.as_os_str().len() > MAX_PATH_BYTES {
        return Err(PathTooLong(path));
    }
    Ok(path)
}
