//! A forked copy of the engine that can have no effects. The kernel ends it at the first system call that could have one.
//! However it ends, the engine only reads what it has found.

use crate::engine::exit;
use crate::engine::watchdog::Watchdog;
use crate::frame::{Finding, Frame};
use rustix::fs::{FileType, MemfdFlags, OFlags};
use rustix::process::{Resource, Signal};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch,
};
use std::collections::BTreeMap;
use std::io::{self, BufReader, PipeWriter};
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

/// The descriptors that are looked at. Higher ones cannot be used.
const MAX_DESCRIPTORS: RawFd = 1024;
/// The time between two checks of the limits.
const CHECK_INTERVAL: libc::timeval = libc::timeval { tv_sec: 0, tv_usec: 20_000 };

/// Calls that change nothing outside of the process.
#[rustfmt::skip]
const HARMLESS: &[i64] = {
    use libc::*;
    &[
        SYS_brk, SYS_mmap, SYS_munmap, SYS_mremap, SYS_mprotect, SYS_madvise, SYS_memfd_create, SYS_close, SYS_fcntl,
        SYS_pread64, SYS_fstat, SYS_newfstatat, SYS_statx, SYS_faccessat, SYS_faccessat2, SYS_readlinkat, SYS_getcwd,
        SYS_clock_gettime, SYS_clock_getres, SYS_gettimeofday, SYS_times, SYS_getrusage, SYS_sysinfo, SYS_uname, SYS_getrandom,
        SYS_nanosleep, SYS_clock_nanosleep, SYS_ppoll, SYS_futex, SYS_sched_yield, SYS_sched_getaffinity,
        SYS_getpid, SYS_gettid, SYS_getuid, SYS_geteuid, SYS_getgid, SYS_getegid, SYS_set_robust_list, SYS_rseq, SYS_prctl,
        SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_sigaltstack, SYS_restart_syscall, SYS_exit, SYS_exit_group,
        #[cfg(target_arch = "x86_64")] SYS_access,
        #[cfg(target_arch = "x86_64")] SYS_readlink,
        #[cfg(target_arch = "x86_64")] SYS_poll,
        #[cfg(target_arch = "x86_64")] SYS_stat,
        #[cfg(target_arch = "x86_64")] SYS_lstat,
    ]
};
/// Calls that do so unless their descriptor is also the engine's.
#[rustfmt::skip]
const ON_OWN_FILES: &[i64] = {
    use libc::*;
    &[SYS_read, SYS_write, SYS_writev, SYS_lseek, SYS_ftruncate, SYS_getdents64, SYS_sendto, SYS_recvfrom]
};
/// Calls whose arguments a filter cannot judge. Their callers do without them.
const MISSING: &[i64] = &[libc::SYS_clone3, libc::SYS_ioctl];

/// The limits, for the signal's handler: the end by [`now`], and resident bytes.
static DEADLINE: AtomicU64 = AtomicU64::new(0);
/// The latest to which the end can be moved.
static LATEST: AtomicU64 = AtomicU64::new(0);
static MAX_BYTES: AtomicU64 = AtomicU64::new(0);
static IS_TALKING: AtomicBool = AtomicBool::new(false);

/// The process in which [`fork`] returns.
pub(crate) enum Forked {
    /// The copy, with the way for its findings.
    Copy(PipeWriter),
    /// The engine, after the copy's end.
    Engine(ExitStatus),
}

/// Makes a copy that ends after some time, or at so many bytes (0: no limit). It may use the descriptors in `shared`.
pub(in crate::engine) fn fork(
    watchdog: &Watchdog,
    time: Duration,
    bytes: u64,
    shared: &[RawFd],
    mut found: impl FnMut(Finding),
) -> io::Result<Forked> {
    let (reader, writer) = io::pipe()?;
    // SAFETY: as for the forks of goals.
    match unsafe { watchdog.fork() } {
        -1 => Err(io::Error::last_os_error()),
        0 => {
            drop(reader);
            LATEST.store(now() + time.as_millis() as u64, SeqCst);
            limit_time(time);
            MAX_BYTES.store(bytes, SeqCst);
            let usable = [shared, &[writer.as_raw_fd()]].concat();
            // The timer would interrupt the calls that wait for the supervisor.
            match part_files(&usable)
                .and_then(|others| watch_limits().and_then(|()| restrict(&others)))
            {
                Ok(()) => Ok(Forked::Copy(writer)),
                Err(_) => exit::with(exit::SETUP),
            }
        }
        child => {
            drop(writer);
            let mut reader = BufReader::new(reader);
            while let Ok(Some(finding)) = Finding::read_from(&mut reader) {
                found(finding);
            }
            drop(reader);
            Ok(Forked::Engine(ExitStatus::from_raw(crate::engine::fork::wait(child))))
        }
    }
}

/// Gives this copy so much time from now on, within that of [`fork`].
pub(crate) fn limit_time(time: Duration) {
    DEADLINE.store((now() + time.as_millis() as u64).min(LATEST.load(SeqCst)), SeqCst);
}

/// Talks with the node. The copy must not end meanwhile, or the engine would get the reply.
pub(crate) fn talking<T>(talk: impl FnOnce() -> T) -> T {
    IS_TALKING.store(true, SeqCst);
    let result = talk();
    IS_TALKING.store(false, SeqCst);
    check_limits(0);
    result
}

/// Returns monotonic milliseconds.
fn now() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    time.tv_sec as u64 * 1000 + time.tv_nsec as u64 / 1_000_000
}

extern "C" fn check_limits(_: libc::c_int) {
    if IS_TALKING.load(SeqCst) {
        return;
    }
    if now() > DEADLINE.load(SeqCst) {
        exit::with(exit::TIME);
    }
    // SAFETY: zeros are a valid value, which a plain system call fills.
    let kilobytes = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_SELF, &raw mut usage);
        usage.ru_maxrss as u64
    };
    if (1..kilobytes << 10).contains(&MAX_BYTES.load(SeqCst)) {
        exit::with(exit::MEMORY);
    }
}

/// The copy checks its own limits, since the watchdog would end the engine.
fn watch_limits() -> io::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    let timer = libc::itimerval { it_interval: CHECK_INTERVAL, it_value: CHECK_INTERVAL };
    // SAFETY: the handler only reads atomics and makes system calls. The pointers are to local values.
    let result = unsafe {
        let mut none: libc::sigset_t = std::mem::zeroed();
        libc::sigemptyset(&raw mut none);
        libc::sigprocmask(libc::SIG_SETMASK, &raw const none, std::ptr::null_mut());
        libc::signal(libc::SIGALRM, check_limits as *const () as libc::sighandler_t);
        libc::syscall(libc::SYS_setitimer, libc::ITIMER_REAL, &raw const timer, 0_usize)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Leads output into files of the copy's own. Returns the other descriptors: even a read would move the engine's offset.
fn part_files(usable: &[RawFd]) -> io::Result<Vec<RawFd>> {
    let sink = || rustix::fs::memfd_create("synod-sink", MemfdFlags::CLOEXEC);
    let (output, rest) = (sink()?, sink()?);
    rustix::fs::fcntl_setfl(&output, OFlags::APPEND)?;
    let stdout = rustix::fs::fstat(rustix::stdio::stdout())?;
    let own = [output.as_raw_fd(), rest.as_raw_fd()];
    let most = rustix::process::getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let all = 1..most.min(MAX_DESCRIPTORS as u64) as RawFd;
    let mut others = Vec::new();
    for number in all.filter(|it| !usable.contains(it) && !own.contains(it)) {
        // SAFETY: no other thread opens or closes anything, and a number that is not open gives an error.
        let fd = unsafe { BorrowedFd::borrow_raw(number) };
        let Ok(stat) = rustix::fs::fstat(fd) else { continue };
        let mode = rustix::fs::fcntl_getfl(fd)? & OFlags::ACCMODE;
        let is_in_memory = FileType::from_raw_mode(stat.st_mode).is_file() && stat.st_nlink == 0;
        let sink = if (stat.st_dev, stat.st_ino) == (stdout.st_dev, stdout.st_ino) {
            &output
        } else if number == 2 || mode == OFlags::WRONLY || mode == OFlags::RDWR && is_in_memory {
            &rest
        } else {
            others.push(number);
            continue;
        };
        // SAFETY: the number stays open for its owner.
        if unsafe { libc::dup2(sink.as_raw_fd(), number) } < 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(others)
}

fn restrict(of_engine: &[RawFd]) -> io::Result<()> {
    use SeccompCmpOp::{Eq, Lt, MaskedEq, Ne};
    let rule = |conditions: &[(u8, SeccompCmpOp, i32)]| {
        let each = conditions.iter().map(|(argument, op, value)| {
            SeccompCondition::new(*argument, SeccompCmpArgLen::Dword, op.clone(), *value as u64)
        });
        each.collect::<Result<_, _>>()
            .and_then(SeccompRule::new)
            .map(|it| vec![it])
            .map_err(io::Error::other)
    };
    let apply = |calls, otherwise, matching| {
        let arch = TargetArch::try_from(std::env::consts::ARCH).map_err(io::Error::other)?;
        let filter = SeccompFilter::new(calls, otherwise, matching, arch);
        let program: BpfProgram = filter.and_then(TryInto::try_into).map_err(io::Error::other)?;
        seccompiler::apply_filter(&program).map_err(io::Error::other)
    };
    let mut calls: BTreeMap<_, _> = MISSING.iter().map(|call| (*call, Vec::new())).collect();
    apply(calls.clone(), SeccompAction::Allow, SeccompAction::Errno(libc::ENOSYS as u32))?;
    calls.extend(HARMLESS.iter().map(|call| (*call, Vec::new())));
    let is_own: Vec<_> =
        of_engine.iter().map(|fd| (0, Ne, *fd)).chain([(0, Lt, MAX_DESCRIPTORS)]).collect();
    for call in ON_OWN_FILES {
        calls.insert(*call, rule(&is_own)?);
    }
    let writing = (libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC) as u64;
    calls.insert(libc::SYS_openat, rule(&[(2, MaskedEq(writing), 0)])?);
    #[cfg(target_arch = "x86_64")]
    calls.insert(libc::SYS_open, rule(&[(1, MaskedEq(writing), 0)])?);
    calls.insert(
        libc::SYS_clone,
        rule(&[(0, MaskedEq(libc::CLONE_THREAD as u64), libc::CLONE_THREAD)])?,
    );
    calls.insert(libc::SYS_tgkill, rule(&[(0, Eq, std::process::id().cast_signed())])?);
    calls.insert(libc::SYS_prlimit64, rule(&[(0, Eq, 0)])?);
    apply(calls, SeccompAction::KillProcess, SeccompAction::Allow)
}
