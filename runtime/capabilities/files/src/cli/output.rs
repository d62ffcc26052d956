//! Creating files below a folder that the user has chosen. No symbolic link below it is followed, and a file gets its
//! name when it is whole.

use crate::manifest::PrivateFolders;
use rustix::fs::{self, AtFlags, Mode, OFlags};
use rustix::io::Errno;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

/// A folder that is open.
#[derive(Debug)]
pub(super) struct Folder {
    fd: OwnedFd,
    /// Whether it stands for a private folder, but was there before and is open to others. Its mode is the user's, so
    /// what is created in it is private instead.
    is_exposed: bool,
}

const FOLDER: OFlags = OFlags::PATH.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

impl Folder {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self { fd: fs::open(path, FOLDER, Mode::empty())?, is_exposed: false })
    }

    /// The most permissions of something new in this folder.
    fn widest(&self, is_private: bool) -> Mode {
        Mode::from_raw_mode(if is_private || self.is_exposed { 0o700 } else { 0o777 })
    }

    /// Creates and opens a folder in this one.
    pub(super) fn create(
        &self,
        name: &OsStr,
        may_exist: bool,
        is_private: bool,
    ) -> io::Result<Self> {
        match fs::mkdirat(&self.fd, name, self.widest(is_private)) {
            Err(Errno::EXIST) if may_exist => {}
            made => made?,
        }
        match fs::openat(&self.fd, name, FOLDER | OFlags::NOFOLLOW, Mode::empty()) {
            Err(Errno::NOTDIR | Errno::LOOP) => Err(io::Error::other(format!(
                "{name:?} is a file or a symbolic link: move it away"
            ))),
            opened => {
                let fd = opened?;
                let is_open = fs::fstat(&fd)?.st_mode & 0o077 != 0;
                Ok(Self { fd, is_exposed: is_open && (is_private || self.is_exposed) })
            }
        }
    }

    /// Opens the folder at a checked path below this one, and creates what is missing of it.
    pub(super) fn descend(&self, path: &str, private: &PrivateFolders) -> io::Result<Self> {
        let mut at = Self { fd: self.fd.try_clone()?, is_exposed: self.is_exposed };
        let mut start = 0;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let end = start + name.len();
            at = at.create(OsStr::new(name), true, private.contains(&path[..end]))?;
            start = end + 1;
        }
        Ok(at)
    }

    /// The permissions that a file may have under a name: what it replaces stays as private as it was.
    fn allowed(&self, name: &OsStr) -> Mode {
        let old = fs::statat(&self.fd, name, AtFlags::empty()).map_or(0o777, |old| old.st_mode);
        // Who may read it may run it.
        Mode::from_raw_mode(0o700 | old | ((old & 0o044) >> 2))
    }

    /// Begins a file that is to have a name in this folder.
    pub(super) fn draft<'a>(
        &'a self,
        target: &'a OsStr,
        is_executable: bool,
        is_private: bool,
    ) -> io::Result<Draft<'a>> {
        let random = synod_store::folder::random().map_err(io::Error::other)?;
        let name = OsString::from(format!(".synod-{}", synod_api::hex::hex(&random[..8])));
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let mode = Mode::from_raw_mode(if is_executable { 0o777 } else { 0o666 })
            & self.widest(is_private)
            & self.allowed(target);
        Ok(Draft {
            file: fs::openat(&self.fd, &name, flags, mode)?.into(),
            folder: self,
            name,
            target,
        })
    }
}

/// A file that is being written. It is removed unless it is kept.
#[derive(Debug)]
pub(super) struct Draft<'a> {
    pub(super) file: File,
    folder: &'a Folder,
    name: OsString,
    target: &'a OsStr,
}

impl Draft<'_> {
    /// Gives it its name. A symbolic link of that name is replaced, and not what it points to.
    pub(super) fn keep(self, may_replace: bool) -> io::Result<()> {
        let (at, name) = (&self.folder.fd, self.target);
        if may_replace {
            return Ok(fs::renameat(at, &self.name, at, name)?);
        }
        synod_store::rename::without_replacing(at, self.name.as_ref(), name.as_ref())
    }
}

impl Drop for Draft<'_> {
    fn drop(&mut self) {
        // It is gone if it was renamed.
        let _ = fs::unlinkat(&self.folder.fd, &self.name, AtFlags::empty());
    }
}
