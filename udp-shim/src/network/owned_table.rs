//! A table of nftables that does not outlive this process, and that nobody else can change. It belongs to a program of
//! nftables (`flags owner`), which ends when its input does.

use crate::privileges::{NEEDED, spawn_with};
use std::io::{self, BufRead, BufReader, PipeReader, Write};
use std::process::{Child, Command, Stdio};

/// A command that changes nothing, and how its output begins. That follows all that earlier ones have said.
const ECHO: (&str, &str) = ("describe udp length", "payload expression");

/// It is gone when this is dropped.
#[derive(Debug)]
pub(super) struct OwnedTable {
    program: Child,
    output: BufReader<PipeReader>,
}

impl OwnedTable {
    /// Creates an empty table, given as its family and its name.
    pub(super) fn create(table: &str) -> io::Result<Self> {
        let (reader, writer) = io::pipe()?;
        let mut nft = Command::new("nft");
        nft.arg("-i").stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer);
        let program = spawn_with(NEEDED, &mut nft)
            .map_err(|e| io::Error::new(e.kind(), format!("nft, of the package nftables: {e}")))?;
        // Otherwise its output would never end.
        drop(nft);
        let mut owned = Self { program, output: BufReader::new(reader) };
        owned.apply(&[format!("add table {table} {{ flags owner; }}")])?;
        Ok(owned)
    }

    /// Carries out all commands at once, or none.
    pub(super) fn apply(&mut self, commands: &[String]) -> io::Result<()> {
        let Self { program, output } = self;
        let input = program.stdin.as_mut().ok_or(io::ErrorKind::BrokenPipe)?;
        let text = format!("{}\n{}\n", commands.join("; "), ECHO.0);
        // An error repeats the commands, which may fill the pipe before all are written.
        std::thread::scope(|scope| {
            scope.spawn(move || input.write_all(text.as_bytes()));
            let mut error = None;
            for line in output.lines() {
                let line = line?;
                if line.contains(ECHO.1) {
                    return error
                        .map_or(Ok(()), |line| Err(io::Error::other(format!("nft: {line}"))));
                }
                if line.contains("Error") {
                    error.get_or_insert(line);
                }
            }
            Err(io::Error::other(format!("nft has ended. {}", error.unwrap_or_default())))
        })
    }
}

impl Drop for OwnedTable {
    fn drop(&mut self) {
        // This closes its input first.
        drop(self.program.wait());
    }
}
