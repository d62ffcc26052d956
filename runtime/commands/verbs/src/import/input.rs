//! A reader that shows its progress.

use parking_lot::Mutex;
use std::fs::File;
use std::io::{self, IsTerminal, Read};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_cli::{Progress, bar, say};

/// How often a line of progress is printed where it cannot be overwritten.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// A file that shows how much of it has been read.
pub(super) struct Watched {
    file: File,
    label: &'static str,
    /// 0 for a pipe.
    len: u64,
    done: u64,
    begun: Instant,
    logged: Option<Instant>,
    progress: Weak<Mutex<Progress>>,
}

impl Watched {
    /// Dropping the second value clears the line and ends the file, also while another thread reads it.
    pub(super) fn new(file: File, label: &'static str) -> (Self, Arc<Mutex<Progress>>) {
        let (len, begun) = (file.metadata().map_or(0, |it| it.len()), Instant::now());
        let logged = (!io::stderr().is_terminal()).then_some(begun);
        let line = Arc::new(Mutex::new(Progress::new(label)));
        (Self { file, label, len, done: 0, begun, logged, progress: Arc::downgrade(&line) }, line)
    }

    fn line(&self) -> String {
        let share = self.done as f64 / self.len as f64;
        let left = self.begun.elapsed().as_secs_f64() * (1.0 - share) / share;
        match self.len {
            0 => format!("{} {} MB", self.label, self.done / 1_000_000),
            _ => format!("{} {}", self.label, bar(share, Some(left.ceil() as u64))),
        }
    }
}

impl Read for Watched {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(progress) = self.progress.upgrade() else { return Ok(0) };
        let len = self.file.read(buffer)?;
        self.done += len as u64;
        progress.lock().show(|| self.line());
        if self.logged.is_some_and(|at| at.elapsed() >= LOG_INTERVAL) {
            self.logged = Some(Instant::now());
            say(format_args!("synod: {}", self.line()));
        }
        Ok(len)
    }
}
