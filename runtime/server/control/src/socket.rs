//! The file of the control socket: created with mode 0600, and removed when the node stops.

use rustix::fs::{FileType, Mode, fchmod};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, socket_with};
use std::io;
use std::os::unix::net::UnixListener as StdListener;
use std::path::{Path, PathBuf};
use synod_api::{PathTooLong, socket_path};
use tokio::net::UnixListener;

/// Connections that wait in the kernel until they are accepted.
const BACKLOG: i32 = 256;

/// The reason why the control socket cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The path does not fit into a socket address.
    #[error(transparent)]
    PathTooLong(#[from] PathTooLong),
    /// A file that is no socket has its name.
    #[error("{} exists and is not a socket: move it elsewhere", .0.display())]
    InTheWay(PathBuf),
    /// A system call failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The socket.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
}

/// The socket's file, removed when dropped.
#[derive(Debug)]
pub(super) struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_file(&self.0)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!("{}: {error}", self.0.display());
        }
    }
}

/// Opens the control socket of a data folder.
pub(super) fn bind(data: &Path) -> Result<(UnixListener, SocketFile), BindError> {
    let path = socket_path(data)?;
    remove_stale(&path)?;
    match listen(&path) {
        Ok(listener) => Ok((listener, SocketFile(path))),
        Err(source) => Err(BindError::Io { path, source }),
    }
}

fn remove_stale(path: &Path) -> Result<(), BindError> {
    let io = |source| BindError::Io { path: path.to_owned(), source };
    match rustix::fs::lstat(path) {
        Err(rustix::io::Errno::NOENT) => Ok(()),
        Err(error) => Err(io(error.into())),
        Ok(stat) if FileType::from_raw_mode(stat.st_mode).is_socket() => {
            std::fs::remove_file(path).map_err(io)
        }
        Ok(_) => Err(BindError::InTheWay(path.to_owned())),
    }
}

fn listen(path: &Path) -> io::Result<UnixListener> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)?;
    // On Linux the file gets the mode that the socket has at `bind`, so other users can never open it.
    fchmod(&socket, Mode::RUSR | Mode::WUSR)?;
    rustix::net::bind(&socket, &SocketAddrUnix::new(path)?)?;
    rustix::net::listen(&socket, BACKLOG)?;
    UnixListener::from_std(StdListener::from(socket))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{FileTypeExt, PermissionsExt};
    use synod_api::SOCKET_NAME;

    #[tokio::test]
    async fn the_socket_is_private_and_removed_with_its_node() {
        let data = tempfile::tempdir().unwrap();
        let (_listener, file) = bind(data.path()).unwrap();
        let path = data.path().join(SOCKET_NAME);
        let meta = std::fs::metadata(&path).unwrap();
        assert!(meta.file_type().is_socket());
        assert_eq!(meta.permissions().mode() & 0o777, 0o600);
        drop(file);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn a_socket_left_behind_is_replaced() {
        let data = tempfile::tempdir().unwrap();
        let path = data.path().join(SOCKET_NAME);
        drop(StdListener::bind(&path).unwrap());
        assert!(StdListener::bind(&path).is_err());
        let (_listener, _file) = bind(data.path()).unwrap();
        std::os::unix::net::UnixStream::connect(&path).unwrap();
    }

    #[tokio::test]
    async fn other_files_are_not_replaced() {
        let data = tempfile::tempdir().unwrap();
        let path = data.path().join(SOCKET_NAME);
        std::fs::write(&path, "mine").unwrap();
        assert!(matches!(bind(data.path()), Err(BindError::InTheWay(_))));
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "mine");
    }

    #[tokio::test]
    async fn a_path_that_fits_no_address_is_refused() {
        let data = tempfile::tempdir().unwrap();
        let deep = data.path().join("d".repeat(120));
        std::fs::create_dir(&deep).unwrap();
        let error = bind(&deep).unwrap_err().to_string();
        assert!(error.contains("choose a shorter --data"), "{error}");
    }
}
