//! The files of a space's settings: a line with the value, and one with its checksum, since a flipped bit leaves a valid number.
//! People and d8bffd6 write the value alone.

use super::replace_file::replace_file;
use std::fmt::Display;
use std::io;
use std::path::Path;
use synod_core::log::disk::{Disk, DiskError, Why};
use synod_store::FsDisk;

/// Returns the value, `None` without the file, or why it cannot be read.
pub(super) fn read(path: &Path) -> Result<Option<String>, String> {
    match std::fs::read_to_string(path) {
        Ok(text) => value_of(&text).map(|value| Some(value.to_owned())),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e.to_string()),
    }
}

/// Stores a value. Blocks.
pub(super) fn write(disk: &FsDisk, name: &str, value: impl Display) -> Result<(), DiskError> {
    replace_file(disk, name, text_of(&value.to_string()).as_bytes())
}

/// Removes a value, if there is one. Blocks.
pub(super) fn remove(disk: &FsDisk, name: &str) -> Result<(), DiskError> {
    match disk.remove(Path::new(name)) {
        Err(e) if e.why != Why::NotFound => Err(e),
        _ => disk.sync_dir(Path::new("")),
    }
}

fn text_of(value: &str) -> String {
    format!("{value}\nchecksum {}\n", &blake3::hash(value.as_bytes()).to_hex()[..8])
}

fn value_of(text: &str) -> Result<&str, String> {
    match text.trim().split_once('\n') {
        None => Ok(text.trim()),
        Some((value, _)) if text == text_of(value) => Ok(value),
        Some(_) => Err("its checksum does not match (the checksum line is optional)".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::retention::Retention;

    #[test]
    fn no_flipped_bit_gives_another_retention_and_a_value_alone_is_read() {
        assert_eq!(value_of("30d\r\n"), Ok("30d"));
        let text = text_of("30d");
        assert_eq!(value_of(&text), Ok("30d"));
        for bit in 0..8 * text.len() {
            let mut damaged = text.clone().into_bytes();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let damaged = String::from_utf8_lossy(&damaged);
            let read = value_of(&damaged).ok().and_then(|value| value.parse::<Retention>().ok());
            assert_eq!(read, None, "bit {bit}");
        }
    }
}
