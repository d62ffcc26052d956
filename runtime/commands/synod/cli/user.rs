//! `--user NAME`: runs the node as another user.

use rustix::fs::{Access, AtFlags, CWD, accessat};
use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{
    CapabilitySet, CapabilitySets, capabilities, set_capabilities, set_keep_capabilities,
    set_thread_groups, set_thread_res_gid, set_thread_res_uid,
};
use std::ffi::CString;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, chown};
use std::path::Path;
use std::ptr;
use synod_cli::Failure;

/// Maximum size of an entry of the user database.
const MAX_ENTRY_BYTES: usize = 64 << 10;
/// Maximum number of a user's groups: `NGROUPS_MAX` of Linux.
const MAX_GROUPS: usize = 65_536;

/// A user of this host.
#[derive(Clone, Debug)]
pub(super) struct User {
    name: String,
    uid: u32,
    gid: u32,
    groups: Vec<u32>,
}

impl User {
    pub(super) fn find(name: &str) -> Result<Self, Failure> {
        let unknown =
            || Failure::error(format!("this host has no user {name}: `getent passwd` lists them"));
        let text = CString::new(name).map_err(|_| unknown())?;
        let found = look_up(&text).map_err(|error| {
            Failure::error(format!("the user {name} cannot be looked up: {error}"))
        })?;
        let (uid, gid, groups) = found.ok_or_else(unknown)?;
        Ok(Self { name: name.to_owned(), uid, gid, groups })
    }

    /// Whether this process runs as the user.
    fn is_current(&self) -> bool {
        geteuid().as_raw() == self.uid
    }

    /// Creates the data folder for the user if it does not exist. Fails if it belongs to another user.
    pub(super) fn prepare_folder(&self, data: &Path) -> Result<(), Failure> {
        let Self { name, uid, gid, .. } = self;
        let shown = data.display();
        let wrong = |error: io::Error| Failure::error(format!("{shown}: {error}"));
        if !self.is_current() && !geteuid().is_root() {
            let text =
                format!("--user {name} needs root: sudo synod up --user {name} --data {shown}");
            return Err(Failure::error(text));
        }
        if !data.exists() {
            // The user needs access to the folders above it.
            if let Some(above) = data.parent() {
                DirBuilder::new().recursive(true).mode(0o755).create(above).map_err(wrong)?;
            }
            DirBuilder::new().mode(0o700).create(data).map_err(wrong)?;
            chown(data, Some(*uid), Some(*gid)).map_err(wrong)?;
        }
        match data.metadata().map_err(wrong)?.uid() {
            owner if owner == *uid => Ok(()),
            owner => Err(Failure::error(format!(
                "{shown} belongs to uid {owner}, but the node is to run as {name}: chown -R \
                 {name} {shown}"
            ))),
        }
    }

    /// Makes the user the owner of a file.
    pub(super) fn own_file(&self, file: &Path) -> io::Result<()> {
        chown(file, Some(self.uid), Some(self.gid))
    }

    /// Makes this process, which must have only one thread, run as the user. It keeps some capabilities, to pass them
    /// to the monitor.
    pub(super) fn switch_to(&self, keep: CapabilitySet, executable: &Path) -> Result<(), Failure> {
        if !self.is_current() {
            self.change(keep).map_err(|error| {
                Failure::error(format!("cannot switch to the user {}: {error}", self.name))
            })?;
        }
        // Engines are processes of the same program.
        accessat(CWD, executable, Access::EXEC_OK, AtFlags::EACCESS).map_err(|error| {
            Failure::error(format!(
                "{} may not execute {}: {error}; install it where all users can execute it, such \
                 as /usr/local/bin",
                self.name,
                executable.display()
            ))
        })
    }

    fn change(&self, keep: CapabilitySet) -> io::Result<()> {
        let (uid, gid) = (Uid::from_raw(self.uid), Gid::from_raw(self.gid));
        let groups: Vec<Gid> = self.groups.iter().map(|group| Gid::from_raw(*group)).collect();
        set_keep_capabilities(true)?;
        set_thread_groups(&groups)?;
        set_thread_res_gid(gid, gid, gid)?;
        set_thread_res_uid(uid, uid, uid)?;
        set_keep_capabilities(false)?;
        let permitted = capabilities(None)?.permitted & keep;
        let inheritable = CapabilitySet::empty();
        Ok(set_capabilities(None, CapabilitySets { effective: permitted, permitted, inheritable })?)
    }
}

/// Returns the user id, group id and supplementary groups of a user, or `None` if there is no such user.
fn look_up(name: &CString) -> io::Result<Option<(u32, u32, Vec<u32>)>> {
    let mut buffer = vec![0; MAX_ENTRY_BYTES];
    let mut found = ptr::null_mut();
    // SAFETY: all bytes zero is a valid `passwd`.
    let mut entry: libc::passwd = unsafe { std::mem::zeroed() };
    // SAFETY: all pointers are valid during the call, and `len` is the size of the buffer.
    let status = unsafe {
        let (to, len) = (buffer.as_mut_ptr(), buffer.len());
        libc::getpwnam_r(name.as_ptr(), &raw mut entry, to, len, &raw mut found)
    };
    match (status, found.is_null()) {
        (0 | libc::ENOENT | libc::ESRCH, true) => return Ok(None),
        (0, false) => {}
        (error, _) => return Err(io::Error::from_raw_os_error(error)),
    }
    let (uid, gid) = (entry.pw_uid, entry.pw_gid);
    let mut groups = vec![0; MAX_GROUPS];
    let mut count = libc::c_int::try_from(groups.len()).map_err(io::Error::other)?;
    // SAFETY: `groups` has room for `count` groups, and the call sets `count` to the number written.
    let status =
        unsafe { libc::getgrouplist(name.as_ptr(), gid, groups.as_mut_ptr(), &raw mut count) };
    if status < 0 {
        return Err(io::Error::other("it is in too many groups"));
    }
    groups.truncate(usize::try_from(count).unwrap_or(0));
    Ok(Some((uid, gid, groups)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_or_not() {
        let root = User::find("root").unwrap();
        assert_eq!((root.uid, root.gid), (0, 0));
        assert!(root.groups.contains(&0));
        assert!(User::find("nobody-of-this-name").is_err());
        assert!(User::find("a\0b").is_err());
    }
}
