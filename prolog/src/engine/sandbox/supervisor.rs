//! The supervisor of an engine: a thread of the process that has started it, where no program reaches it.

use super::channel::Greeting;
use super::decision::Judge;
use super::limits::Usage;
use super::memory_files::MemoryFiles;
use super::permissions::Permissions;
use super::stopped::Call;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, Resource, Rlimit, WaitId, WaitIdOptions, getrlimit, setrlimit, waitid};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Once, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

const STACK_BYTES: usize = 256 << 10;
/// The time between two checks of an engine with native code. Others are checked when their watchdog asks.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// In this time a refusal is named once, and at most [`MAX_NAMED`] are.
const NAMING_INTERVAL: Duration = Duration::from_secs(60);
const MAX_NAMED: usize = 100;
/// The command of `fcntl(2)`, for which the crate has no name.
const F_SETSIG: i32 = 10;

/// The thread, which ends with its engine.
#[derive(Debug, Default)]
pub(crate) struct Supervisor {
    verdict: Arc<OnceLock<i32>>,
}

impl Supervisor {
    /// Starts the thread for a child that leads a process group, and sends it the socket for [`super::prepare`].
    pub(crate) fn start(&self, pid: i32, engine: &UnixStream) -> io::Result<()> {
        static MORE_FILES: Once = Once::new();
        // Each supervisor holds some. If the limit stays, it only lasts for fewer engines.
        MORE_FILES.call_once(|| {
            let limit = getrlimit(Resource::Nofile);
            let _ = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
        });
        let (ours, theirs) = UnixStream::pair()?;
        match crate::passing::send(engine, &[theirs.as_fd()]) {
            // Its status says why it has ended.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
            sent => sent?,
        }
        let verdict = Arc::clone(&self.verdict);
        let thread = thread::Builder::new().name("supervisor".into()).stack_size(STACK_BYTES);
        thread.spawn(move || {
            if let Some(engine) = Greeting::receive(&ours)
                && let Err(error) = supervise(pid, &engine, &ours, &verdict)
            {
                log(&engine.log, &format!("the supervisor of the sandbox has failed: {error}"));
            }
        })?;
        Ok(())
    }

    /// Returns the exit status of the limit at which it has killed the engine.
    pub(crate) fn verdict(&self) -> Option<i32> {
        self.verdict.get().copied()
    }
}

fn supervise(
    pid: i32,
    engine: &Greeting,
    mut socket: &UnixStream,
    verdict: &OnceLock<i32>,
) -> io::Result<()> {
    let judge = Judge { pid, engine, permissions: Permissions::of(&engine.start) };
    let is_native = judge.permissions.is_native;
    let _lifeline = is_native.then(|| lifeline(pid)).transpose()?;
    if socket.write_all(&[0]).is_err() {
        return Ok(());
    }
    let (mut usage, mut checked_at) = (Usage::new(pid, engine), Instant::now());
    let (mut named, mut named_since) = (BTreeSet::new(), Instant::now());
    let mut files = MemoryFiles::default();
    let mut fds = vec![PollFd::new(socket, PollFlags::IN)];
    fds.extend(engine.listener.iter().map(|listener| PollFd::new(listener, PollFlags::IN)));
    loop {
        let wait = Timespec::try_from(CHECK_INTERVAL.saturating_sub(checked_at.elapsed())).ok();
        retry_on_intr(|| poll(&mut fds, wait.as_ref().filter(|_| is_native)))?;
        let is_asked = !fds[0].revents().is_empty();
        let read = || rustix::io::read(socket, &mut [0; 256]);
        if fds.iter().any(|fd| fd.revents().contains(PollFlags::HUP))
            || is_asked && retry_on_intr(read).unwrap_or(0) == 0
        {
            return Ok(());
        }
        if let Some(listener) = &engine.listener
            && fds[1].revents().contains(PollFlags::IN)
            && let Some(call) = Call::receive(listener)
        {
            let (answer, refused) = judge.decide(&call, &mut files);
            if named_since.elapsed() > NAMING_INTERVAL {
                (named, named_since) = (BTreeSet::new(), Instant::now());
            }
            if let Some(what) =
                refused.filter(|it| named.len() < MAX_NAMED && named.insert(it.clone()))
            {
                log(&engine.log, &format!("the sandbox refused {what}"));
            }
            call.answer(listener, answer);
        }
        if is_asked || is_native && checked_at.elapsed() >= CHECK_INTERVAL {
            let excess = usage.excess(&mut files);
            if has_ended(pid) {
                return Ok(());
            }
            if let Some((status, why)) = excess {
                verdict.get_or_init(|| status);
                log(&engine.log, why);
                // SAFETY: takes numbers only.
                unsafe { libc::kill(-pid, libc::SIGKILL) };
                return Ok(());
            }
            checked_at = Instant::now();
        }
    }
}

/// An error is ignored, as for the engine's own lines.
fn log(mut file: &File, line: &str) {
    drop(file.write_all(format!("engine: {line}\n").as_bytes()));
}

fn has_ended(pid: i32) -> bool {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    Pid::from_raw(pid).is_none_or(|pid| !matches!(waitid(WaitId::Pid(pid), options), Ok(None)))
}

/// Returns a pipe whose closing kills a process group, which nothing in the sandbox can leave. The kernel sends the signal,
/// so it comes even if this process is killed.
fn lifeline(group: i32) -> io::Result<[OwnedFd; 2]> {
    let ends: [OwnedFd; 2] = rustix::pipe::pipe_with(rustix::pipe::PipeFlags::CLOEXEC)?.into();
    let settings =
        [(libc::F_SETOWN, -group), (F_SETSIG, libc::SIGKILL), (libc::F_SETFL, libc::O_ASYNC)];
    // The end that is closed first tells the other.
    for end in &ends {
        for (command, value) in settings {
            // SAFETY: these commands take numbers only.
            if unsafe { libc::fcntl(end.as_raw_fd(), command, value) } != 0 {
                return Err(io::Error::last_os_error());
            }
        }
    }
    Ok(ends)
}
