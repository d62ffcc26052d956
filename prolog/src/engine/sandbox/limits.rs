//! The limits of an engine, checked from outside: for threads that run while its watchdog sleeps, for its forks, and in
//! case that the watchdog was stopped.

use super::channel::Greeting;
use super::memory_files::MemoryFiles;
use super::processes;
use crate::engine::watchdog::Progress;
use crate::engine::{exit, output};
use std::time::{Duration, Instant};

/// How long the watchdog has to end a run by itself.
const GRACE: Duration = Duration::from_secs(2);

/// What was seen of an engine.
pub(super) struct Usage<'a> {
    pid: i32,
    engine: &'a Greeting,
    progress: Progress,
    /// When that progress was first seen, and the processor time of the program's threads then.
    since: (Instant, Duration),
}

impl<'a> Usage<'a> {
    pub(super) fn new(pid: i32, engine: &'a Greeting) -> Self {
        Self { pid, engine, progress: Progress::default(), since: (Instant::now(), Duration::ZERO) }
    }

    /// A fork that explains a goal ends itself at the memory limit, and the engine goes on. This is for one that does not.
    fn limit_other_forks(&self, of_goal: Option<i32>, files: &mut MemoryFiles) {
        let limit = self.engine.start.limits.memory_bytes;
        let is_far_over = |used: u64| limit > 0 && used / 5 > limit / 4;
        let forks = processes::forks(self.pid);
        if forks.is_empty() || is_far_over(files.bytes()) {
            *files = MemoryFiles::default();
        }
        for fork in forks {
            if Some(fork) != of_goal && is_far_over(processes::memory(fork)) {
                // SAFETY: takes numbers only.
                unsafe { libc::kill(fork, libc::SIGKILL) };
            }
        }
    }

    /// Returns the exit status and the reason if a limit is passed.
    pub(super) fn excess(&mut self, files: &mut MemoryFiles) -> Option<(i32, &'static str)> {
        let (pid, limits) = (self.pid, &self.engine.start.limits);
        // Taken first, in case that this thread is held up.
        let taken = self.since.0.elapsed();
        let progress = Progress::read(&self.engine.progress);
        let child = Some(progress.child).filter(|it| *it > 0 && processes::is_child(*it, pid));
        if self.engine.start.swi.is_some() {
            self.limit_other_forks(child, files);
        }

        // A fork shares most of its pages, so it is measured by itself.
        let printed = output::length(&self.engine.output);
        let passes = |used: u64, limit: u64| limit > 0 && used + printed > limit;
        let forked = child.map_or(0, processes::memory);
        if passes(forked.max(processes::memory(pid)), limits.memory_bytes)
            || child.is_some() && passes(forked, progress.goal_bytes)
        {
            return Some((exit::MEMORY, "the memory limit was exceeded"));
        }

        // Between runs the machine's thread works for the node. If `/proc` cannot be read, the next check decides.
        let threads = processes::time_beside(pid, self.engine.machine)?
            + child.map_or(Some(Duration::ZERO), |child| processes::time_beside(child, child))?;
        if progress != self.progress {
            (self.progress, self.since) = (progress, (Instant::now(), threads));
            return None;
        }
        let timeout = progress.timeout(limits)?;
        if progress.is_running {
            return (taken > timeout + GRACE)
                .then_some((exit::TIME, "the time limit was exceeded"));
        }
        // Threads that only wait take a little, too.
        let is_over = threads.saturating_sub(self.since.1) > timeout + taken / 20;
        is_over.then_some((
            exit::TIME,
            "the time limit was exceeded by a thread that was left running",
        ))
    }
}
