//! An agent's log: output and log lines of its program, and what happened to its engines. The last lines are in
//! memory, more in a file.

mod fallbacks;
pub mod insights;
mod lines;

use fallbacks::Fallbacks;
use insights::Insights;
pub(crate) use lines::Reader;
use lines::{KEPT_LINES, Lines};
use parking_lot::{Mutex, MutexGuard};
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use synod_api::LogLine;
use synod_api::clock::unix_micros;
use synod_api::hex::hex;
use synod_prolog::frame;
use synod_space::Space;
use synod_store::folder::replace_file;
use tokio::sync::watch;

/// Bytes of one line, at most. A longer one is split.
pub const MAX_LINE_BYTES: usize = 8192;
/// Bytes of the file, after which it is renamed to `log.1` and a new one begun.
pub(crate) const MAX_FILE_BYTES: u64 = 8 << 20;
/// Bytes at the end of the file that are read for its last lines.
const TAIL_BYTES: u64 = 1 << 20;

/// The file beside the log with the id of the space that its lines are from.
const SPACE_FILE: &str = "log-space";

/// The levels of lines.
const LEVELS: [&str; 6] = ["output", "stderr", "debug", "info", "warning", "error"];

/// Seals a text about the subjects of the events that are being handled.
pub type Seal = Box<dyn Fn(&str) -> String + Send>;

/// The log of one agent. What was written about subjects is sealed in memory, too: it ends when they are forgotten.
pub struct AgentLog {
    inner: Mutex<Inner>,
    /// The log that takes its lines, if it is a branch.
    trunk: Option<Arc<Self>>,
    /// Whether an engine has warned of the order of numbers since the program was changed.
    is_misordered: AtomicBool,
    /// What all its engines have reported since then.
    fallbacks: Mutex<Fallbacks>,
    insights: Mutex<Insights>,
}

struct Inner {
    kept: watch::Sender<Lines>,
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
    /// Opens the log for a run in a space. Lines from another space are put aside: who may read this one's may not see those.
    pub fn open_in(folder: &Path, space: &Space) -> Self {
        let (file, id) = (folder.join(SPACE_FILE), hex(&space.id()));
        let known = std::fs::read_to_string(&file).ok();
        if known.as_ref() != Some(&id) {
            if known.is_some() {
                for name in ["log", "log.1"] {
                    // There may be none.
                    drop(std::fs::rename(folder.join(name), folder.join(format!("{name}.other"))));
                }
            }
            // An agent starts on a full disk, too.
            drop(replace_file(&file, id.as_bytes()));
        }
        Self::open(folder)
    }

    /// Opens `folder/log` and reads its last lines. If the file cannot be written, lines are in memory only.
    pub fn open(folder: &Path) -> Self {
        let path = folder.join("log");
        let (kept, is_torn) = last_lines(&path);
        let mut file = open(&path);
        if is_torn && let Some(file) = &mut file {
            // The node died in the middle of a line. If the log cannot be written, the agent still runs.
            drop(file.write_all(b"\n"));
        }
        let written = file.as_ref().and_then(|f| f.metadata().ok()).map_or(0, |m| m.len());
        let kept = watch::Sender::new(Lines::of(kept));
        let partial = Vec::new();
        Self {
            inner: Mutex::new(Inner {
                kept,
                partial,
                path,
                file,
                written,
                seal: None,
                last_seal: None,
            }),
            trunk: None,
            is_misordered: AtomicBool::new(false),
            fallbacks: Mutex::default(),
            insights: Mutex::default(),
        }
    }

    /// Returns a way into this log for an engine that runs beside others, with its own seal and its own incomplete line.
    pub fn branch(self: &Arc<Self>) -> Self {
        let (partial, path, file, seal, last_seal) = Default::default();
        let kept = watch::Sender::new(Lines::of(Default::default()));
        let inner = Mutex::new(Inner { kept, partial, path, file, written: 0, seal, last_seal });
        let (is_misordered, fallbacks, insights) = Default::default();
        Self { inner, trunk: Some(Arc::clone(self)), is_misordered, fallbacks, insights }
    }

    /// Locks the counts of what has sent handlers and goals from the evaluator to Scryer.
    pub fn fallbacks(&self) -> MutexGuard<'_, Fallbacks> {
        self.trunk.as_deref().unwrap_or(self).fallbacks.lock()
    }

    /// Locks the figures of what its exports and handlers have cost.
    pub fn insights(&self) -> MutexGuard<'_, Insights> {
        self.trunk.as_deref().unwrap_or(self).insights.lock()
    }

    /// Notes whether the engine has warned of the order of the program's clauses.
    pub fn set_misordered(&self, is_so: bool) {
        self.trunk.as_deref().unwrap_or(self).is_misordered.store(is_so, Ordering::Relaxed);
    }

    /// Whether the engine has warned of that order.
    pub fn is_misordered(&self) -> bool {
        self.trunk.as_deref().unwrap_or(self).is_misordered.load(Ordering::Relaxed)
    }

    /// Has all that follows sealed, or no longer.
    pub fn set_seal(&self, seal: Option<Seal>) {
        let mut inner = self.lock();
        if let Some(before) = std::mem::replace(&mut inner.seal, seal) {
            inner.last_seal = Some(before);
        }
    }

    /// Adds each line of a text.
    pub fn line(&self, level: &str, text: &str) {
        let mut inner = self.lock();
        for text in text.lines() {
            self.add(&mut inner, level, text);
        }
    }

    /// Adds output of the program. An incomplete line waits for its end.
    pub fn output(&self, bytes: &[u8]) {
        let mut inner = self.lock();
        let mut all = std::mem::take(&mut inner.partial);
        all.extend_from_slice(bytes);
        let mut rest = all.as_slice();
        while let Some(end) = line_end(rest) {
            self.add(&mut inner, "output", &String::from_utf8_lossy(&rest[..end.len]));
            rest = &rest[end.next..];
        }
        inner.partial = rest.to_vec();
    }

    /// Adds an incomplete line, since the engine that printed it has ended.
    pub fn end_line(&self) {
        let mut inner = self.lock();
        if !inner.partial.is_empty() {
            let line = std::mem::take(&mut inner.partial);
            self.add(&mut inner, "output", &String::from_utf8_lossy(&line));
        }
    }

    /// Ends the streams of all readers, since the agent has ended.
    pub fn close(&self) {
        self.lock().kept.send_modify(Lines::close);
    }

    /// Returns a reader of the last `max` lines and, with `follows`, of those that are added later.
    pub fn read(&self, max: usize, follows: bool) -> Reader {
        Reader::new(self.lock().kept.subscribe(), max, follows)
    }

    fn add(&self, inner: &mut Inner, level: &str, text: &str) {
        let late = inner.last_seal.as_ref().filter(|_| level == "stderr");
        let text = match inner.seal.as_ref().or(late) {
            Some(seal) => seal(text),
            None => text.to_owned(),
        };
        let line = LogLine { time: unix_micros(), level: level.to_owned(), text, report: None };
        let mut trunk = self.trunk.as_ref().map(|it| it.lock());
        let inner = trunk.as_deref_mut().unwrap_or(inner);
        inner.write(&line);
        inner.kept.send_modify(|lines| lines.add(line));
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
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
    match bytes.iter().take(MAX_LINE_BYTES + 1).position(|&b| b == b'\n') {
        Some(len) => Some(LineEnd { len, next: len + 1 }),
        None => (bytes.len() > MAX_LINE_BYTES)
            .then_some(LineEnd { len: MAX_LINE_BYTES, next: MAX_LINE_BYTES }),
    }
}

/// Returns the last lines of a log, including those of the renamed file, and whether the last one is incomplete.
fn last_lines(path: &Path) -> (Vec<LogLine>, bool) {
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
        report: None,
    })
}

/// Returns the new name of a file that is full.
fn rotated(path: &Path) -> PathBuf {
    path.with_extension("1")
}

fn open(path: &Path) -> Option<File> {
    OpenOptions::new().create(true).append(true).open(path).ok()
}

/// Returns the word for a level in the log.
pub fn level_name(level: frame::Level) -> &'static str {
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
    use futures_util::FutureExt;

    fn next(reader: &mut Reader) -> Option<String> {
        tokio::task::unconstrained(reader.next()).now_or_never().unwrap().map(|line| line.text)
    }

    fn tail(log: &AgentLog, max: usize) -> Vec<String> {
        let mut reader = log.read(max, false);
        std::iter::from_fn(|| next(&mut reader)).collect()
    }

    #[test]
    fn a_burst_is_read_whole_by_who_follows_and_by_who_comes_just_after_it() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        let mut follower = log.read(0, true);
        let lines: Vec<String> = (0..20_000).map(|n| n.to_string()).collect();
        log.output((lines.join("\n") + "\n").as_bytes());
        log.close();
        assert_eq!(std::iter::from_fn(|| next(&mut follower)).collect::<Vec<_>>(), lines);
        assert_eq!(tail(&log, usize::MAX), lines);
    }

    #[test]
    fn lines_are_whole_whatever_the_pieces() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        for piece in ["hel", "lo\nwor", "ld\n", "no end"] {
            log.output(piece.as_bytes());
        }
        let texts = |log: &AgentLog| tail(log, 9);
        assert_eq!(texts(&log), ["hello", "world"]);
        log.end_line();
        assert_eq!(texts(&log), ["hello", "world", "no end"]);
        let file = std::fs::read_to_string(folder.path().join("log")).unwrap();
        assert_eq!(file.lines().count(), 3);
    }

    #[test]
    fn followers_see_the_end() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        let before = log.read(9, true);
        log.line("info", "last");
        log.close();
        for mut reader in [before, log.read(9, true)] {
            assert_eq!([next(&mut reader), next(&mut reader)], [Some("last".to_owned()), None]);
        }
    }

    #[test]
    fn the_last_lines_outlive_the_process_and_a_file_that_is_full() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        let texts = |log: &AgentLog| tail(log, 3);
        let mut later = log.read(1, true);
        let long = "x".repeat(MAX_LINE_BYTES);
        let lines = MAX_FILE_BYTES as usize / MAX_LINE_BYTES + 2;
        for n in 0..lines {
            log.line("info", &long);
            assert_eq!(next(&mut later).unwrap().len(), MAX_LINE_BYTES, "line {n} is followed");
        }
        log.line("warning", "the last");
        assert_eq!(next(&mut later).unwrap(), "the last");
        let size = |name: &str| folder.path().join(name).metadata().unwrap().len();
        assert!(size("log.1") >= MAX_FILE_BYTES && size("log") < MAX_FILE_BYTES);
        drop(log);
        // The process dies in the middle of a line.
        let mut file = OpenOptions::new().append(true).open(folder.path().join("log")).unwrap();
        file.write_all(b"17 info torn").unwrap();
        let log = AgentLog::open(folder.path());
        log.output(b"and on\n");
        assert_eq!(texts(&log), ["the last", "torn", "and on"]);
        assert!(tail(&log, usize::MAX).len() > 100, "those of the file before are there too");
        assert_eq!(texts(&AgentLog::open(folder.path())), ["the last", "torn", "and on"]);
    }

    #[test]
    fn a_line_without_end_is_broken() {
        let folder = tempfile::tempdir().unwrap();
        let log = AgentLog::open(folder.path());
        log.output(&vec![b'x'; 2 * MAX_LINE_BYTES + 1]);
        assert_eq!(tail(&log, 9).len(), 2);
    }
}
