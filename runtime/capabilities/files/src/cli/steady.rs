//! Reads a file for sharing, and fails if the copy could be a mix of two versions.

use std::fs::File;
use std::io::{self, Read, Take};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use synod_cli::say;

/// The bytes of a file, up to the size that was announced to the node.
pub(super) struct SteadyFile {
    rest: Take<File>,
    path: PathBuf,
    /// This may be older than the open file.
    size: u64,
    modified: SystemTime,
}

impl SteadyFile {
    pub(super) fn new(file: File, path: &Path, size: u64) -> io::Result<Self> {
        let modified = file.metadata()?.modified()?;
        Ok(Self { rest: file.take(size), path: path.to_owned(), size, modified })
    }

    /// A file that grows is taken for a log. That is no error, or one busy log would keep its whole folder from being shared.
    fn check(&self) -> io::Result<()> {
        let found = self.rest.get_ref().metadata()?;
        if found.len() > self.size {
            say(format_args!(
                "synod: {:?} has grown while it was read, so the copy has only its first {} bytes",
                self.path, self.size
            ));
        } else if found.modified()? != self.modified {
            return Err(io::Error::other(format!(
                "{:?} has changed while it was read: share it when nothing writes to it",
                self.path
            )));
        }
        Ok(())
    }
}

impl Read for SteadyFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.rest.read(buffer)? {
            0 if self.rest.limit() > 0 => {
                Err(io::Error::other("a file has shrunk while it was read"))
            }
            // The node publishes a file once it has all bytes, so an error has to replace the last ones.
            len @ 1.. if self.rest.limit() == 0 => self.check().map(|()| len),
            len => Ok(len),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::FileExt;

    /// Reads a file of four bytes, which gets a write at this offset halfway.
    fn copy_with_write_at(offset: u64) -> (Vec<u8>, io::Result<usize>) {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(b"abcd", 0).unwrap();
        file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let mut steady = SteadyFile::new(file.try_clone().unwrap(), Path::new("f"), 4).unwrap();
        let mut copy = vec![0; 2];
        steady.read_exact(&mut copy).unwrap();
        file.write_all_at(b"x", offset).unwrap();
        let result = steady.read_to_end(&mut copy);
        (copy, result)
    }

    #[test]
    fn an_overwritten_file_is_never_read_to_its_end() {
        let (copy, result) = copy_with_write_at(3);
        assert_eq!(copy, b"ab");
        assert!(result.unwrap_err().to_string().contains("has changed"));
    }

    #[test]
    fn a_growing_file_is_read_to_its_announced_size() {
        let (copy, result) = copy_with_write_at(4);
        assert_eq!((&*copy, result.unwrap()), (&b"abcd"[..], 2));
    }
}
