//! Flags that may be repeated, and whose values must not replace one another in silence.

use crate::Failure;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

/// Collects the `NAME=VALUE` pairs of a flag. The error does not quote the values, which may be secret.
pub fn by_name<T: PartialEq>(
    flag: &str,
    pairs: Vec<(String, T)>,
) -> Result<BTreeMap<String, T>, Failure> {
    let mut all = BTreeMap::new();
    for (name, value) in pairs {
        if all.get(&name).is_some_and(|known| *known != value) {
            return Err(Failure::error(format!("{flag} gives {name} two values: remove one")));
        }
        all.insert(name, value);
    }
    Ok(all)
}

/// Refuses two data folders. The parser takes `--data` before a verb and after it, and keeps only the last.
pub fn check_one_folder(args: &[OsString]) -> Result<(), Failure> {
    let mut args = args.iter().map(|arg| arg.as_bytes()).take_while(|arg| *arg != b"--");
    let mut first = None;
    while let Some(arg) = args.next() {
        let folder = if arg == b"--data" { args.next() } else { arg.strip_prefix(b"--data=") };
        if folder.is_some_and(|folder| *first.get_or_insert(folder) != folder) {
            return Err(Failure::error("--data names two folders: remove one"));
        }
    }
    Ok(())
}
