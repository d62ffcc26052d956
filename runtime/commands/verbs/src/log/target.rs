//! The file that a verb writes, or stdout.

use std::fs::File;
use std::io::{self, Stdout};
use std::path::{Path, PathBuf};
use synod_cli::{Failure, check_replaceable, is_backup};
use synod_store::past::spool::Spool;

/// The output: stdout, or a temporary file that is renamed when it is complete. Writing happens in a separate thread,
/// while the next chunk is read and hashed.
pub(super) struct Target {
    sink: Sink,
    written: u64,
}

enum Sink {
    Stdout(Spool<Stdout>),
    File { file: Spool<File>, temporary: Temporary, path: PathBuf },
}

/// The path of a temporary file, which is removed on drop if it has not been renamed.
struct Temporary(PathBuf);

impl Target {
    /// Creates the temporary file.
    pub(super) fn open(path: &Path) -> Result<Self, Failure> {
        let sink = if path == Path::new("-") {
            Sink::Stdout(Spool::start(io::stdout())?)
        } else {
            let spares_backup = |()| if is_backup(path) { Err("this is a backup") } else { Ok(()) };
            check_replaceable(path).and_then(spares_backup).map_err(|why| {
                Failure::error(format!(
                    "{}: {why}: name another file, or `-` for stdout",
                    path.display()
                ))
            })?;
            let mut name = path.as_os_str().to_owned();
            name.push(format!(".{}.part", std::process::id()));
            let name = PathBuf::from(name);
            let file = File::create(&name).map_err(|e| Failure::in_file(&name, e))?;
            let temporary = Temporary(name);
            let file = Spool::start(file).map_err(|e| Failure::in_file(path, e))?;
            Sink::File { file, temporary, path: path.to_owned() }
        };
        Ok(Self { sink, written: 0 })
    }

    /// Writes a chunk, perhaps later.
    pub(super) fn write(&mut self, chunk: Vec<u8>) -> Result<(), Failure> {
        self.written += chunk.len() as u64;
        match &mut self.sink {
            Sink::Stdout(stdout) => Ok(stdout.write(chunk)?),
            Sink::File { file, path, .. } => {
                file.write(chunk).map_err(|e| Failure::in_file(path, e))
            }
        }
    }

    /// Returns an empty buffer for a chunk.
    pub(super) fn spare(&self) -> Vec<u8> {
        match &self.sink {
            Sink::Stdout(stdout) => stdout.spare(),
            Sink::File { file, .. } => file.spare(),
        }
    }

    /// Completes the output and returns its size.
    pub(super) fn finish(self) -> Result<u64, Failure> {
        match self.sink {
            Sink::Stdout(stdout) => {
                stdout.finish()?;
            }
            Sink::File { file, temporary, path } => {
                let synced = file.finish().and_then(|file| file.sync_all());
                let renamed = synced.and_then(|()| std::fs::rename(&temporary.0, &path));
                renamed.map_err(|e| Failure::in_file(&path, e))?;
            }
        }
        Ok(self.written)
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        // Fails if the file has been renamed.
        drop(std::fs::remove_file(&self.0));
    }
}
