//! A thread that ends the process when what runs passes the time or memory limit, or when the node has gone. It also
//! sends answers that wait for others, and tells the node which member holds up a group. It sleeps while nothing runs.
//!
//! The machine cannot be interrupted safely: an interrupt is an exception, which a program can catch. The node replaces
//! an engine that has ended. Native code could stop this thread, so the sandbox's supervisor checks the limits, too.

use super::exit;
use super::link::Outgoing;
use super::output;
use crate::frame::{FromEngine, Limits};
use rustix::event::{PollFd, PollFlags};
use rustix::fs::{MemfdFlags, SealFlags};
use rustix::net::SendFlags;
use std::fs::File;
use std::io;
use std::mem::offset_of;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// The least time limit for booting the machine and loading the program. It is processor time, since many engines may
/// start together and wait for each other.
const MIN_LOAD_TIMEOUT: Duration = Duration::from_secs(15);
/// How much more wall-clock time than processor time a load may take.
const LOAD_WAIT: Duration = Duration::from_secs(20);
/// The time between two checks while something runs.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The share of the memory limit beyond which an engine asks to be renewed, in percent.
const RENEWAL_PERCENT: u64 = 75;

/// The machine's side of the watchdog.
#[derive(Debug)]
pub(super) struct Watchdog {
    shared: &'static Shared,
    /// The memory file that has it.
    file: File,
    thread: Thread,
    memory: Memory,
}

/// What both threads use. It is in memory that a forked child shares, since the child has no watchdog of its own.
#[derive(Debug)]
struct Shared {
    origin: Instant,
    /// When the current run started, in microseconds after the origin; 0 while nothing runs.
    started_at: AtomicU64,
    is_loading: AtomicBool,
    is_asleep: AtomicBool,
    /// The limits of the running goal, if they are lower; 0 for none.
    goal_micros: AtomicU64,
    goal_bytes: AtomicU64,
    /// The place of the running member in a group of several, counted from 1; 0 if there is none.
    member: AtomicU64,
    /// How long the others wait for that member at most; 0 for no limit.
    member_micros: AtomicU64,
    /// The forked child that runs instead of this process, or 0.
    child: AtomicI32,
    /// How often the time limit was started.
    runs: AtomicU64,
    /// How many processes are within [`Watchdog::fork`].
    forking: AtomicU64,
}

/// What another process sees of [`Shared`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Progress {
    runs: u64,
    is_loading: bool,
    pub(super) is_running: bool,
    pub(super) is_forking: bool,
    pub(super) goal_bytes: u64,
    pub(super) child: i32,
}

impl Progress {
    /// Reads [`Watchdog::progress_file`], whose bytes may be any.
    pub(super) fn read(file: &File) -> Self {
        fn field<const N: usize>(bytes: &[u8], offset: usize) -> [u8; N] {
            std::array::from_fn(|n| bytes[offset + n])
        }
        let mut bytes = [0; size_of::<Shared>()];
        // The file is in memory, and its size is sealed.
        drop(file.read_exact_at(&mut bytes, 0));
        let number = |offset| u64::from_ne_bytes(field(&bytes, offset));
        Self {
            runs: number(offset_of!(Shared, runs)),
            is_loading: bytes[offset_of!(Shared, is_loading)] != 0,
            is_running: number(offset_of!(Shared, started_at)) != 0,
            is_forking: number(offset_of!(Shared, forking)) != 0,
            goal_bytes: number(offset_of!(Shared, goal_bytes)),
            child: i32::from_ne_bytes(field(&bytes, offset_of!(Shared, child))),
        }
    }

    /// Returns the longest time that the watchdog gives to this run.
    pub(super) fn timeout(&self, limits: &Limits) -> Option<Duration> {
        let limit = Duration::from_millis(limits.time_ms);
        match self.is_loading {
            true => Some(limit.max(MIN_LOAD_TIMEOUT) + LOAD_WAIT),
            false => (!limit.is_zero()).then_some(limit),
        }
    }
}

/// Measures the memory of the process.
#[derive(Debug)]
struct Memory {
    statm: File,
    output: File,
    limit: u64,
    supervisor: Arc<OnceLock<UnixStream>>,
}

impl Watchdog {
    /// Starts the thread.
    pub(super) fn start(
        limits: &Limits,
        output: File,
        node: UnixStream,
        outgoing: Outgoing,
    ) -> io::Result<Self> {
        let memory = Memory {
            // Opened here because the sandbox may refuse it later.
            statm: File::open("/proc/self/statm")?,
            output,
            limit: limits.memory_bytes,
            supervisor: Arc::default(),
        };
        let other = Memory {
            statm: memory.statm.try_clone()?,
            output: memory.output.try_clone()?,
            limit: memory.limit,
            supervisor: Arc::clone(&memory.supervisor),
        };
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        let file = File::from(rustix::fs::memfd_create("synod-watchdog", flags)?);
        let shared = Shared::new(&file)?;
        let timeout = limits.time_ms.saturating_mul(1000);
        let thread = thread::Builder::new()
            .name("watchdog".into())
            .stack_size(256 << 10)
            .spawn(move || shared.watch(timeout, &other, &node, &outgoing))?;
        Ok(Self { shared, file, thread: thread.thread().clone(), memory })
    }

    /// Returns the file from which the supervisor reads the [`Progress`].
    pub(super) fn progress_file(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// Leaves it to the supervisor to measure forked children, which the sandbox hides.
    pub(super) fn set_supervisor(&self, socket: UnixStream) {
        self.memory.supervisor.get_or_init(|| socket);
    }

    /// Calls `fork(3)` so that the supervisor knows it from a call by the program.
    ///
    /// # Safety
    /// The child must need no lock that another thread holds.
    pub(super) unsafe fn fork(&self) -> libc::pid_t {
        self.shared.forking.fetch_add(1, Ordering::SeqCst);
        loop {
            // SAFETY: the caller's duty.
            match unsafe { libc::fork() } {
                0 => return 0,
                -1 if io::Error::last_os_error().kind() == io::ErrorKind::Interrupted => {}
                result => {
                    self.shared.forking.fetch_sub(1, Ordering::SeqCst);
                    return result;
                }
            }
        }
    }

    /// Starts the time limit anew.
    pub(super) fn start_timer(&self) {
        self.start_timer_after(0);
    }

    /// Starts the time limit, of which so many microseconds are used up.
    fn start_timer_after(&self, taken: u64) {
        let start = self.shared.elapsed_micros().saturating_sub(taken).max(1);
        self.shared.runs.fetch_add(1, Ordering::SeqCst);
        self.shared.started_at.store(start, Ordering::SeqCst);
        if self.shared.is_asleep.load(Ordering::SeqCst) {
            self.thread.unpark();
        }
    }

    /// Limits the time of the running goal in milliseconds; 0 ends the limit.
    pub(super) fn limit_time(&self, millis: u64) {
        self.shared.goal_micros.store(millis.saturating_mul(1000), Ordering::SeqCst);
    }

    /// Limits the memory of the process, in bytes, while a goal runs; 0 ends the limit.
    pub(super) fn limit_memory(&self, bytes: u64) {
        self.shared.goal_bytes.store(bytes, Ordering::SeqCst);
    }

    /// Notes which of several members runs, and after what time it costs the engine. The timer has to run already.
    pub(super) fn begin_member(&self, place: u32, longest: Option<Duration>) {
        let micros = longest.map_or(0, |it| u64::try_from(it.as_micros()).unwrap_or(u64::MAX));
        self.shared.member_micros.store(micros, Ordering::SeqCst);
        self.shared.member.store(u64::from(place) + 1, Ordering::SeqCst);
    }

    /// Ends the limits of the running goal.
    pub(super) fn end_member(&self) {
        self.shared.member.store(0, Ordering::SeqCst);
        self.limit_time(0);
        self.limit_memory(0);
    }

    /// Stops the time limit while the engine waits for its node.
    pub(super) fn stop_timer(&self) {
        self.shared.started_at.store(0, Ordering::SeqCst);
    }

    /// Returns the time until a handler or goal passes its limit, if it has one.
    pub(super) fn micros_left(&self, limits: &Limits) -> Option<u64> {
        let started_at = self.shared.started_at.load(Ordering::SeqCst);
        if started_at == 0 || self.shared.is_loading.load(Ordering::SeqCst) {
            return None;
        }
        let both =
            [limits.time_ms.saturating_mul(1000), self.shared.goal_micros.load(Ordering::SeqCst)];
        let limit = both.into_iter().filter(|limit| *limit > 0).min()?;
        Some(limit.saturating_sub(self.shared.elapsed_micros().saturating_sub(started_at)))
    }

    /// Waits for something, and has the time limit go on where it was.
    pub(super) fn without_timer<T>(&self, wait: impl FnOnce() -> T) -> T {
        let started_at = self.shared.started_at.swap(0, Ordering::SeqCst);
        let taken = self.shared.elapsed_micros().saturating_sub(started_at);
        let result = wait();
        if started_at != 0 {
            self.start_timer_after(taken);
        }
        result
    }

    /// Ends the longer time limit of the load.
    pub(super) fn end_load(&self) {
        // Before the flag, so that the thread never measures the load by the limit of a handler.
        self.start_timer();
        self.shared.is_loading.store(false, Ordering::SeqCst);
    }

    /// Sets the forked child whose memory counts from now on, or 0 for this process.
    pub(super) fn set_child(&self, child: i32) {
        self.shared.child.store(child, Ordering::SeqCst);
    }

    /// Returns the resident bytes if they exceed [`RENEWAL_PERCENT`] of the limit, and a fresh engine would be much smaller.
    pub(super) fn excess_memory(&self, fresh: &mut Option<u64>) -> Option<u64> {
        let (used, limit) = (self.memory.used(), self.memory.limit);
        let share = (limit / 100 * RENEWAL_PERCENT).max(fresh.get_or_insert(used).midpoint(limit));
        (limit > 0 && used > share).then_some(used)
    }
}

impl Shared {
    fn new(file: &File) -> io::Result<&'static Self> {
        file.set_len(size_of::<Self>() as u64)?;
        rustix::fs::fcntl_add_seals(file, SealFlags::GROW | SealFlags::SHRINK)?;
        let (access, kind, fd) =
            (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED, file.as_raw_fd());
        // SAFETY: the mapping is new, large enough and aligned to a page. It is written before anything else refers to
        // it, and lasts as long as the process.
        unsafe {
            let at = libc::mmap(std::ptr::null_mut(), size_of::<Self>(), access, kind, fd, 0);
            if at == libc::MAP_FAILED {
                return Err(io::Error::last_os_error());
            }
            let at = at.cast::<Self>();
            at.write(Self {
                origin: Instant::now(),
                started_at: AtomicU64::new(0),
                is_loading: AtomicBool::new(true),
                is_asleep: AtomicBool::new(false),
                goal_micros: AtomicU64::new(0),
                goal_bytes: AtomicU64::new(0),
                member: AtomicU64::new(0),
                member_micros: AtomicU64::new(0),
                child: AtomicI32::new(0),
                runs: AtomicU64::new(0),
                forking: AtomicU64::new(0),
            });
            Ok(&*at)
        }
    }

    fn elapsed_micros(&self) -> u64 {
        u64::try_from(self.origin.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Tells the node that the engine ends because of a member, unless that has ended meanwhile. Returns whether it has told.
    fn abandon(&self, outgoing: &Outgoing, member: u64, started_at: u64) -> bool {
        let is_running = || {
            self.member.load(Ordering::SeqCst) == member
                && self.started_at.load(Ordering::SeqCst) == started_at
        };
        member > 0
            && outgoing.send_last(&FromEngine::Abandoned { member: member as u32 - 1 }, is_running)
    }

    fn watch(&self, timeout: u64, memory: &Memory, node: &UnixStream, outgoing: &Outgoing) {
        let lower = |limit: u64, goal: &AtomicU64| match (limit, goal.load(Ordering::SeqCst)) {
            (limit, 0) => limit,
            (0, goal) => goal,
            (limit, goal) => limit.min(goal),
        };
        loop {
            // Read before `started_at`, which is set anew before these change.
            let member = self.member.load(Ordering::SeqCst);
            let is_loading = self.is_loading.load(Ordering::SeqCst);
            let started_at = self.started_at.load(Ordering::SeqCst);
            let child = self.child.load(Ordering::SeqCst);
            if started_at == 0 && child != 0 {
                // A child cannot wake this thread.
                thread::sleep(CHECK_INTERVAL);
                continue;
            }
            if started_at == 0 {
                self.is_asleep.store(true, Ordering::SeqCst);
                // Checked again: a run that has started in between may not have seen `is_asleep`.
                if self.started_at.load(Ordering::SeqCst) == 0 {
                    thread::park();
                }
                self.is_asleep.store(false, Ordering::SeqCst);
                continue;
            }
            outgoing.flush();
            let by_clock = self.elapsed_micros().saturating_sub(started_at);
            let taken = match is_loading {
                true => {
                    processor_micros().max(by_clock.saturating_sub(LOAD_WAIT.as_micros() as u64))
                }
                false => by_clock,
            };
            let timeout =
                if is_loading { timeout.max(MIN_LOAD_TIMEOUT.as_micros() as u64) } else { timeout };
            let timeout = lower(timeout, &self.goal_micros);
            if timeout > 0 && taken > timeout {
                self.abandon(outgoing, member, started_at);
                exit::fail(exit::TIME, "the time limit was exceeded");
            }
            let used = if child == 0 { memory.used() } else { memory.used_by(child) };
            let limit = lower(memory.limit, &self.goal_bytes);
            if limit > 0 && used > limit {
                self.abandon(outgoing, member, started_at);
                exit::fail(exit::MEMORY, "the memory limit was exceeded");
            }
            let longest = self.member_micros.load(Ordering::SeqCst);
            if longest > 0 && taken > longest && self.abandon(outgoing, member, started_at) {
                exit::success();
            }
            let mut fds = [PollFd::new(node, PollFlags::RDHUP)];
            let wait =
                rustix::event::Timespec { tv_sec: 0, tv_nsec: CHECK_INTERVAL.as_nanos() as _ };
            let is_gone = PollFlags::RDHUP | PollFlags::HUP | PollFlags::ERR;
            if rustix::event::poll(&mut fds, Some(&wait)).is_ok()
                && fds[0].revents().intersects(is_gone)
            {
                exit::success();
            }
        }
    }
}

/// Returns the processor time of this process in microseconds.
fn processor_micros() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    seconds * 1_000_000 + u64::try_from(time.tv_nsec).unwrap_or(0) / 1_000
}

impl Memory {
    /// Returns the resident bytes of this process and those of its pending output.
    fn used(&self) -> u64 {
        let mut text = [0; 128];
        let read = self.statm.read_at(&mut text, 0).unwrap_or(0);
        self.with_output(&text[..read])
    }

    /// Returns the same for a forked child, or has the supervisor check it.
    fn used_by(&self, child: i32) -> u64 {
        if let Some(supervisor) = self.supervisor.get() {
            // It fails if enough requests wait, or if the node has gone.
            let _ = rustix::net::send(supervisor, &[0], SendFlags::DONTWAIT | SendFlags::NOSIGNAL);
            return 0;
        }
        self.with_output(&std::fs::read(format!("/proc/{child}/statm")).unwrap_or_default())
    }

    fn with_output(&self, statm: &[u8]) -> u64 {
        own_bytes(statm) + output::length(&self.output)
    }
}

/// Returns the resident bytes in a `statm` file, without those of mapped files, such as the facts that engines share.
fn own_bytes(statm: &[u8]) -> u64 {
    let fields = statm.split(|byte| *byte == b' ').skip(1);
    let mut sizes = fields.filter_map(|field| std::str::from_utf8(field).ok()?.parse::<u64>().ok());
    let pages = sizes.next().unwrap_or(0).saturating_sub(sizes.next().unwrap_or(0));
    pages.saturating_mul(rustix::param::page_size() as u64)
}
