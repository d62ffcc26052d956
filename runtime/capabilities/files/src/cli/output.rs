//! Creating files below a folder that the user has chosen. No symbolic link below it is followed, and a file gets its
//! name when it is whole.

use rustix::fs::{self, AtFlags, Mode, OFlags};
use rustix::io::Errno;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;

/// A folder that is open.
#[derive(Debug)]
pub(super) struct Folder(OwnedFd);

const FOLDER: OFlags = OFlags::PATH.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

impl Folder {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self(fs::open(path, FOLDER, Mode::empty())?))
    }

    /// Creates and opens a folder in this one.
    pub(super) fn create(&self, name: &OsStr, may_exist: bool) -> io::Result<Self> {
        match fs::mkdirat(&self.0, name, Mode::from_raw_mode(0o777)) {
            Err(Errno::EXIST) if may_exist => {}
            made => made?,
        }
        match fs::openat(&self.0, name, FOLDER | OFlags::NOFOLLOW, Mode::empty()) {
            Err(Errno::NOTDIR | Errno::LOOP) => Err(io::Error::other(format!(
                "{name:?} is a file or a symbolic link: move it away"
            ))),
            opened => Ok(Self(opened?)),
        }
    }

    /// Opens the folder at a checked path below this one, and creates what is missing of it.
    pub(super) fn descend(&self, path: &str) -> io::Result<Self> {
        let mut names = path.split('/').filter(|name| !name.is_empty());
        names.try_fold(Self(self.0.try_clone()?), |at, name| at.create(OsStr::new(name), true))
    }

    /// The permissions that a file may have under a name: what it replaces stays as private as it was.
    fn allowed(&self, name: &OsStr) -> Mode {
        let old = fs::statat(&self.0, name, AtFlags::empty()).map_or(0o777, |old| old.st_mode);
        // Who may read it may run it.
        Mode::from_raw_mode(0o700 | old | ((old & 0o044) >> 2))
    }

    /// Begins a file that is to have a name in this folder.
    pub(super) fn draft<'a>(
        &'a self,
        target: &'a OsStr,
        is_executable: bool,
    ) -> io::Result<Draft<'a>> {
        let random = synod_store::folder::random().map_err(io::Error::other)?;
        let name = OsString::from(format!(".synod-{}", synod_api::hex::hex(&random[..8])));
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let mode =
            Mode::from_raw_mode(if is_executable { 0o777 } else { 0o666 }) & self.allowed(target);
        Ok(Draft {
            file: fs::openat(&self.0, &name, flags, mode)?.into(),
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
        let (at, name) = (&self.folder.0, self.target);
        if may_replace {
            return Ok(fs::renameat(at, &self.name, at, name)?);
        }
        synod_store::rename::without_replacing(at, self.name.as_ref(), name.as_ref())
    }
}

impl Drop for Draft<'_> {
    fn drop(&mut self) {
        // It is gone if it was renamed.
        let _ = fs::unlinkat(&self.folder.0, &self.name, AtFlags::empty());
    }
}
