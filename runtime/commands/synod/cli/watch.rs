//! Notices when a file of a program is saved, for `synod run --watch` and `synod dev`.

use rustix::fs::inotify::{CreateFlags, Reader, WatchFlags, add_watch, init};
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::Reloaded;
use synod_cli::{Failure, say};
use synod_programs::sources;
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio::time::{Instant, timeout_at};

/// A save is complete if nothing has been written for this time.
const QUIET_TIME: Duration = Duration::from_millis(100);
/// After this time the program is loaded, even if files are still being written.
const MAX_SAVE_TIME: Duration = Duration::from_secs(1);

type Find = fn(&Path) -> BTreeSet<PathBuf>;

/// The files of a program, watched by inotify(7).
#[derive(Debug)]
pub(crate) struct Watch {
    program: PathBuf,
    inotify: Arc<OwnedFd>,
    events: mpsc::Receiver<Result<(), Errno>>,
    /// Finds the files of the program.
    find: Find,
    /// Files that are watched beside those.
    further: Vec<PathBuf>,
    /// Whether a file that is gone counts as changed.
    reports_removals: bool,
    /// Whether an event has come since the last scan. So no save is lost if a wait is cancelled.
    is_due: bool,
    /// The contents of each file at the last scan.
    files: BTreeMap<PathBuf, blake3::Hash>,
}

impl Watch {
    /// Starts to watch the files of a program.
    pub(crate) fn new(program: &Path) -> Result<Self, Failure> {
        Self::of_project(program, sources::find, Vec::new())
            .map(|it| Self { reports_removals: false, ..it })
    }

    /// Starts to watch files that may come and go. All paths are absolute.
    pub(crate) fn of_project(
        program: &Path,
        find: Find,
        further: Vec<PathBuf>,
    ) -> Result<Self, Failure> {
        let fail = |error: Errno| watch_error(program, error.into());
        let inotify = Arc::new(init(CreateFlags::CLOEXEC).map_err(fail)?);
        // One event is enough: it leads to a scan of all files.
        let (sender, events) = mpsc::channel(1);
        let reader = Arc::clone(&inotify);
        // The thread runs until the process ends.
        std::thread::spawn(move || read(&reader, &sender));
        let (program, files) = (program.to_owned(), BTreeMap::new());
        let mut watch = Self {
            program,
            inotify,
            events,
            find,
            further,
            reports_removals: true,
            is_due: false,
            files,
        };
        watch.scan()?;
        Ok(watch)
    }

    /// Reloads the program whenever a file is saved, and reports it on stderr. Returns only errors.
    pub(crate) async fn reload_on_change<R>(&mut self, reload: impl Fn() -> R) -> Failure
    where
        R: Future<Output = Result<Reloaded, Failure>>,
    {
        loop {
            let changed = match self.changed().await {
                Ok(changed) => changed,
                Err(failure) => return failure,
            };
            let names = changed.join(", ");
            match reload().await {
                // Warnings are in the agent's log, which is shown too.
                Ok(Reloaded { epoch, .. }) => {
                    say(format_args!("[watch] {names} changed: reloaded, epoch {epoch}"));
                }
                Err(Failure::Error { line, details, .. }) => {
                    say(format_args!("[watch] {names} changed: {line}"));
                    details.iter().for_each(|detail| say(format_args!("{detail}")));
                }
                Err(failure) => return failure,
            }
        }
    }

    /// Waits until the contents of files change, and returns their names.
    pub(crate) async fn changed(&mut self) -> Result<Vec<String>, Failure> {
        loop {
            if !self.is_due {
                self.event().await?;
                self.is_due = true;
            }
            let deadline = Instant::now() + MAX_SAVE_TIME;
            // Editors write in several steps, and may replace the file.
            loop {
                let quiet = deadline.min(Instant::now() + QUIET_TIME);
                match timeout_at(quiet, self.event()).await {
                    Ok(event) => event?,
                    Err(_) => break,
                }
                if Instant::now() >= deadline {
                    break;
                }
            }
            let changed = self.scan()?;
            if !changed.is_empty() {
                return Ok(changed);
            }
        }
    }

    /// Waits for an event in the folders.
    async fn event(&mut self) -> Result<(), Failure> {
        match self.events.recv().await {
            Some(Ok(())) => Ok(()),
            Some(Err(error)) => Err(watch_error(&self.program, error.into())),
            None => Err(watch_error(&self.program, io::ErrorKind::UnexpectedEof.into())),
        }
    }

    /// Reads all files, and returns the names of those whose contents have changed.
    pub(crate) fn scan(&mut self) -> Result<Vec<String>, Failure> {
        self.is_due = false;
        let mut changed = Vec::new();
        for path in (self.find)(&self.program).iter().chain(&self.further) {
            self.watch_folder_of(path)?;
            // Editors write to the target of a link.
            path.canonicalize().map_or(Ok(()), |target| self.watch_folder_of(&target))?;
            let has_changed = match std::fs::read(path).map(|bytes| blake3::hash(&bytes)) {
                Ok(hash) => self.files.insert(path.clone(), hash) != Some(hash),
                Err(_) => self.reports_removals && self.files.remove(path).is_some(),
            };
            if has_changed {
                let name = path.file_name().unwrap_or(path.as_os_str());
                changed.push(name.to_string_lossy().into_owned());
            }
        }
        Ok(changed)
    }

    /// Watches the nearest folder above a file that exists. Each scan does so anew, since git may have replaced the folder.
    fn watch_folder_of(&self, file: &Path) -> Result<(), Failure> {
        let writes = WatchFlags::CLOSE_WRITE | WatchFlags::MOVED_TO | WatchFlags::CREATE;
        let removals = WatchFlags::DELETE | WatchFlags::MOVED_FROM | WatchFlags::MOVE_SELF;
        for folder in file.ancestors().skip(1) {
            match add_watch(&*self.inotify, folder, writes | removals | WatchFlags::ONLYDIR) {
                Ok(_) => break,
                // The program's text may name any path.
                Err(error) if error == Errno::NOENT || !file.exists() => {}
                Err(error) => return Err(watch_error(folder, error.into())),
            }
        }
        Ok(())
    }
}

/// Reports events until reading fails or the receiver is gone.
fn read(inotify: &OwnedFd, events: &mpsc::Sender<Result<(), Errno>>) {
    let mut buffer = [MaybeUninit::uninit(); 4096];
    let mut reader = Reader::new(inotify, &mut buffer);
    loop {
        let event = match reader.next() {
            Ok(_) => Ok(()),
            Err(Errno::INTR) => continue,
            Err(error) => Err(error),
        };
        let is_over = event.is_err();
        // If the channel is full, an event is already reported.
        if let (true, _) | (_, Err(TrySendError::Closed(_))) = (is_over, events.try_send(event)) {
            return;
        }
    }
}

fn watch_error(path: &Path, error: io::Error) -> Failure {
    let path = path.display();
    Failure::error(format!(
        "{path} cannot be watched: {error}; check its permissions, and `sysctl fs.inotify`"
    ))
}
