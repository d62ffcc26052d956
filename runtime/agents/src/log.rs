//! An agent's log: output and log lines of its program, and what happened to its engines. The last lines are in
//! memory, more in a file.

use std::collections::VecDeque;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use synod_api::LogLine;
use synod_api::clock::unix_micros;
use synod_prolog::frame;
use tokio::sync::broadcast;

/// Lines that are kept in memory.
pub(super) const KEPT_LINES: usize = 4096;
/// Bytes of one line, at most. A longer one is split.
pub(super) const MAX_LINE_BYTES: usize = 8192;
/// Bytes of the file, after which it is renamed to `log.1` and a new one begun.
pub(super) const MAX_FILE_BYTES: u64 = 8 << 20;
/// Bytes at the end of the file that are read for its last lines.
const TAIL_BYTES: u64 = 1 << 20;
/// Lines that a reader may be behind before it misses some.
const MAX_READER_LAG: usize = 1024;

/// The levels of lines.
const LEVELS: [&str; 6] = ["output", "stderr", "debug", "info", "warning", "error"];

/// Seals a text about the subjects of the events that are being handled.
pub(crate) type Seal = Box<dyn Fn(&str) -> String + Send>;

/// The log of one agent. What was written about subjects is sealed in memory, too: it ends when they are forgotten.
pub(crate) struct AgentLog {
    inner: Mutex<Inner>,
    /// Whether an engine has warned of the order of numbers since the program was changed.
    is_misordered: AtomicBool,
}

struct Inner {
    /// Sends new lines to readers; `None` once the agent has ended.
    readers: Option<broadcast::Sender<LogLine>>,
    kept: VecDeque<LogLine>,
    /// Output whose line is not complete.
    partial: Vec<u8>,
    path: PathBuf,
    file: Option<File>,
    written: u64,
    /// Set while events about subjects are handled.
    seal: Option<Seal>,
    /// The last one. What a program prints to `stderr` may arrive late.
    last_seal: Option<Seal>,
}

impl AgentLog {
    /// Opens `folder/log` and reads its last lines. If the file cannot be written, lines are in memory only.
    pub(super) fn open(folder: &Path) -> Self {
        let path = folder.join("log");
        let (kept, is_torn) = last_lines(&path);
        let mut file = open(&path);
        if is_torn && let Some(file) = &mut file {
            // The node died in the middle of a line. If the log cannot be written, the agent still runs.
            drop(file.write_all(b"\n"));
        }
        let written = file.as_ref().and_then(|f| f.metadata().ok()).map_or(0, |m| m.len());
        let readers = Some(broadcast::Sender::new(MAX_READER_LAG));
        let partial = Vec::new();
        Self {
            inner: Mutex::new(Inner {
                readers,
                kept,
                partial,
                path,
                file,
                written,
                seal: None,
                last_seal: None,
            }),
            is_misordered: AtomicBool::new(false),
        }
    }

    pub(super) fn set_misordered(&self, is_so: bool) {
        self.is_misordered.store(is_so, Ordering::Relaxed);
    }

    pub(super) fn is_misordered(&self) -> bool {
        self.is_misordered.load(Ordering::Relaxed)
    }

    /// Has all that follows sealed, or no longer.
    pub(super) fn set_seal(&self, seal: Option<Seal>) {
        let mut inner = self.lock();
        if let Some(before) = std::mem::replace(&mut inner.seal, seal) {
            inner.last_seal = Some(before);
        }
    }

    /// Adds each line of a text.
    pub(super) fn line(&self, level: &str, text: &str) {
        let mut inner = self.lock();
        for text in text.lines() {
            self.add(&mut inner, level, text);
        }
    }

    /// Adds output of the program. An incomplete line waits for its end.
    pub(super) fn output(&self, bytes: &[u8]) {
        let mut inner = self.lock();
        inner.partial.extend_from_slice(bytes);
        while let Some(end) = line_end(&inner.partial) {
            let rest = inner.partial.split_off(end.next);
            let mut line = std::mem::replace(&mut inner.partial, rest);
            line.truncate(end.len);
            self.add(&mut inner, "output", &String::from_utf8_lossy(&line));
        }
    }

    /// Adds an incomplete line, since the engine that printed it has ended.
    pub(super) fn end_line(&self) {
        let mut inner = self.lock();
        if !inner.partial.is_empty() {
            let line = std::mem::take(&mut inner.partial);
            self.add(&mut inner, "output", &String::from_utf8_lossy(&line));
        }
    }

    /// Ends the streams of all readers, since the agent has ended.
    pub(super) fn close(&self) {
        self.lock().readers = None;
    }

    /// Returns the last `max` lines, and a receiver of those that are added later.
    pub(super) fn tail(&self, max: usize) -> (Vec<LogLine>, broadcast::Receiver<LogLine>) {
        let inner = self.lock();
        let skip = inner.kept.len().saturating_sub(max);
        let later = match &inner.readers {
            Some(readers) => readers.subscribe(),
            None => broadcast::Sender::new(1).subscribe(),
        };
        (inner.kept.iter().skip(skip).cloned().collect(), later)
    }

    fn add(&self, inner: &mut Inner, level: &str, text: &str) {
        let late = inner.last_seal.as_ref().filter(|_| level == "stderr");
        let text = match inner.seal.as_ref().or(late) {
            Some(seal) => seal(text),
            None => text.to_owned(),
        };
        let line = LogLine { time: unix_micros(), level: level.to_owned(), text };
        inner.write(&line);
        inner.kept.push_back(line.clone());
        if inner.kept.len() > KEPT_LINES {
            inner.kept.pop_front();
        }
        if let Some(readers) = &inner.readers {
            // There may be no readers.
            drop(readers.send(line));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    fn write(&mut self, line: &LogLine) {
        if self.written >= MAX_FILE_BYTES
            && std::fs::rename(&self.path, rotated(&self.path)).is_ok()
        {
            self.file = open(&self.path);
            self.written = 0;
        }
        let Some(file) = &mut self.file else { return };
        let text = format!("{} {} {}\n", line.time, line.level, line.text);
        // A log that cannot be written (the disk is full) must not stop the agent.
        if file.write_all(text.as_bytes()).is_ok() {
            self.written += text.len() as u64;
        }
    }
}

struct LineEnd {
    len: usize,
    next: usize,
}

fn line_end(bytes: &[u8]) -> Option<LineEnd> {
    match bytes.iter().position(|&b| b == b'\n') {
        Some(len) if len <= MAX_LINE_BYTES => Some(LineEnd { len, next: len + 1 }),
        _ => (bytes.len() > MAX_LINE_BYTES)
            .then_some(LineEnd { len: MAX_LINE_BYTES, next: MAX_LINE_BYTES }),
    }
}

/// Returns the last lines of a log, including those of the renamed file, and whether the last one is incomplete.
fn last_lines(path: &Path) -> (VecDeque<LogLine>, bool) {
    let mut bytes = Vec::new();
    for path in [rotated(path), path.to_owned()] {
        // A missing file has no lines.
        drop(read_end(&path, &mut bytes));
    }
    let is_torn = bytes.last().is_some_and(|&last| last != b'\n');
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<LogLine> = text.lines().filter_map(parse_line).collect();
    let skip = lines.len().saturating_sub(KEPT_LINES);
    (lines.into_iter().skip(skip).collect(), is_torn)
}

fn read_end(path: &Path, into: &mut Vec<u8>) -> std::io::Result<()> {
    let mut file = File::open(path)?;
    let len = file.metadata()?.len();
    file.seek(SeekFrom::Start(len.saturating_sub(TAIL_BYTES)))?;
    file.take(TAIL_BYTES).read_to_end(into)?;
    Ok(())
}

/// Parses a line of the file. Returns `None` if its beginning is cut off.
fn parse_line(line: &str) -> Option<LogLine> {
    let mut parts = line.splitn(3, ' ');
    let (time, level) = (parts.next()?.parse().ok()?, parts.next()?.to_owned());
    LEVELS.contains(&&*level).then(|| LogLine {
        time,
        level,
        text: parts.next().unwrap_or_default().to_owned(),
    })
}

/// Returns the new name of a file that is full.
fn rotated(path: &Path) -> PathBuf {
    path.with_extension("1")
}

fn open(path: &Path) -> Option<File> {
    OpenOptions::new().create(true).append(true).open(path).ok()
}

pub(crate) fn level_name(level: frame::Level) -> &'static str {
    match level {
        frame::Level::Debug => "debug",
        frame::Level::Info => "info",
        frame::Level::Warning => "warning",
        frame::Level::Error => "error",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_whole_whatever_the_pieces() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        for piece in ["hel", "lo\nwor", "ld\n", "no end"] {
            log.output(piece.as_bytes());
        }
        let texts = |log: &AgentLog| log.tail(9).0.into_iter().map(|l| l.text).collect::<Vec<_>>();
        assert_eq!(texts(&log), ["hello", "world"]);
        log.end_line();
        assert_eq!(texts(&log), ["hello", "world", "no end"]);
        let file = std::fs::read_to_string(folder.path().join("log")).unwrap();
        assert_eq!(file.lines().count(), 3);
    }

    #[tokio::test]
    async fn followers_see_the_end() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        let (_, mut later) = log.tail(9);
        log.line("info", "last");
        log.close();
        assert_eq!(later.recv().await.unwrap().text, "last");
        assert!(later.recv().await.is_err());
        let (kept, mut later) = log.tail(9);
        assert_eq!(kept.len(), 1);
        assert!(later.recv().await.is_err());
    }

    #[test]
    fn the_last_lines_outlive_the_process_and_a_file_that_is_full() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        let texts = |log: &AgentLog| log.tail(3).0.into_iter().map(|l| l.text).collect::<Vec<_>>();
        let (_, mut later) = log.tail(1);
        let long = "x".repeat(MAX_LINE_BYTES);
        let lines = MAX_FILE_BYTES as usize / MAX_LINE_BYTES + 2;
        for n in 0..lines {
            log.line("info", &long);
            assert_eq!(
                later.try_recv().unwrap().text.len(),
                MAX_LINE_BYTES,
                "line {n} is followed"
            );
        }
        log.line("warning", "the last");
        assert_eq!(later.try_recv().unwrap().text, "the last");
        let size = |name: &str| folder.path().join(name).metadata().unwrap().len();
        assert!(size("log.1") >= MAX_FILE_BYTES && size("log") < MAX_FILE_BYTES);
        drop(log);
        // The process dies in the middle of a line.
        let mut file = OpenOptions::new().append(true).open(folder.path().join("log")).unwrap();
        file.write_all(b"17 info torn").unwrap();
        let log = AgentLog::open(folder.path());
        log.output(b"and on\n");
        assert_eq!(texts(&log), ["the last", "torn", "and on"]);
        assert!(log.tail(usize::MAX).0.len() > 100, "those of the file before are there too");
        assert_eq!(texts(&AgentLog::open(folder.path())), ["the last", "torn", "and on"]);
    }

    #[test]
    fn a_line_without_end_is_broken() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        log.output(&vec![b'x'; 2 * MAX_LINE_BYTES + 1]);
        assert_eq!(log.tail(9).0.len(), 2);
    }
}
