//! A temporary file for what is read twice and may not fit into memory. It has no name, so nothing is left of it after a kill.

use std::fs::File;
use std::io::{self, BufWriter, Seek, Write};
use synod_cli::Failure;

pub(crate) struct Spool(BufWriter<File>);

impl Spool {
    pub(crate) fn new() -> Result<Self, Failure> {
        // `/tmp` is often in memory.
        let file = match std::env::var_os("TMPDIR") {
            Some(_) => tempfile::tempfile(),
            None => tempfile::tempfile_in("/var/tmp").or_else(|_| tempfile::tempfile()),
        };
        Ok(Self(BufWriter::with_capacity(256 << 10, file.map_err(failed)?)))
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.0.write_all(bytes).map_err(failed)
    }

    /// Returns the file at its beginning. All that this returns share one position.
    pub(crate) fn reread(&mut self) -> Result<File, Failure> {
        self.0.rewind().and_then(|()| self.0.get_ref().try_clone()).map_err(failed)
    }
}

pub(crate) fn failed(error: io::Error) -> Failure {
    Failure::error(format!("a temporary file: {error}; set TMPDIR to a folder with room"))
}
