//! Renames that take a flag of renameat2(2), also on file systems that know none, such as NFS and sshfs.

use crate::json::paths_in;
use rustix::fs::{AtFlags, CWD, RenameFlags, linkat, renameat, renameat_with, statat, unlinkat};
use rustix::io::Errno;
use std::os::fd::AsFd;
use std::path::Path;
use std::{fs, io};

/// The extension of a folder that is about to take the place of its namesake. No space has a dot in its name.
const INCOMING: &str = "incoming";

fn is_unsupported(e: Errno) -> bool {
    matches!(e, Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP | Errno::PERM)
}

/// Renames a file, and fails with [`io::ErrorKind::AlreadyExists`] if the name is taken. Both paths are relative to `at`.
pub fn without_replacing(at: impl AsFd, from: &Path, to: &Path) -> io::Result<()> {
    match renameat_with(&at, from, &at, to, RenameFlags::NOREPLACE) {
        Err(e) if is_unsupported(e) => {}
        renamed => return Ok(renamed?),
    }
    match linkat(&at, from, &at, to, AtFlags::empty()) {
        Err(e) if is_unsupported(e) => {}
        linked => return Ok(linked.and_then(|()| unlinkat(&at, from, AtFlags::empty()))?),
    }
    // Without hard links, no single step both checks and renames.
    match statat(&at, to, AtFlags::SYMLINK_NOFOLLOW) {
        Err(Errno::NOENT) => Ok(renameat(&at, from, &at, to)?),
        Err(e) => Err(e.into()),
        Ok(_) => Err(Errno::EXIST.into()),
    }
}

/// Swaps a prepared folder with that of a space, or with one inside it. After a crash, `place` has one of the two, whole,
/// by the time that the data folder is opened.
pub fn exchange(prepared: &Path, place: &Path) -> io::Result<()> {
    match renameat_with(CWD, prepared, CWD, place, RenameFlags::EXCHANGE) {
        Err(e) if is_unsupported(e) => {}
        exchanged => return Ok(exchanged?),
    }
    let incoming = place.with_extension(INCOMING);
    let steps = [(prepared, &*incoming), (place, prepared), (&*incoming, place)];
    for (done, (from, to)) in steps.iter().enumerate() {
        if let Err(e) = fs::rename(from, to) {
            steps[..done].iter().rev().try_for_each(|(from, to)| fs::rename(to, from))?;
            return Err(e);
        }
    }
    Ok(())
}

/// Completes or gives up the exchanges that a crash has interrupted in the folder of all spaces.
pub(crate) fn finish_exchanges(spaces: &Path) -> io::Result<()> {
    let all = paths_in(spaces).flat_map(|space| paths_in(&space).chain([space]));
    for incoming in all.filter(|path| path.extension().is_some_and(|it| it == INCOMING)) {
        let place = incoming.with_extension("");
        match place.try_exists()? {
            true => fs::remove_dir_all(&incoming)?,
            false => fs::rename(&incoming, &place)?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupted_exchange_leaves_one_of_the_two() {
        let spaces = tempfile::tempdir().unwrap();
        let at = |path| spaces.path().join(path);
        for path in ["a/old", "a.incoming/new", "b/log.incoming/new"] {
            fs::create_dir_all(at(path)).unwrap();
        }
        finish_exchanges(spaces.path()).unwrap();
        assert!(at("a/old").exists() && !at("a.incoming").exists() && at("b/log/new").exists());
    }
}
