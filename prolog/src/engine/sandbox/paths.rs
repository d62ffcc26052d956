//! Landlock, for all threads of the process.

use super::permissions::Permissions;
use super::processes::own_threads;
use landlock::{
    ABI, Access, AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr, RulesetCreatedAttr,
    path_beneath_rules,
};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::atomic::{AtomicI32, Ordering::SeqCst};
use std::time::Duration;

/// The argument of [`restrict_thread`].
static RULESET: AtomicI32 = AtomicI32::new(-1);
/// Its result: 0, the number of an error, or [`PENDING`].
static RESULT: AtomicI32 = AtomicI32::new(PENDING);
const PENDING: i32 = -1;

/// Returns a warning for the operator if this kernel cannot restrict paths.
pub fn landlock_warning() -> Option<&'static str> {
    let ruleset = Ruleset::default().handle_access(AccessFs::Execute).and_then(Ruleset::create);
    let has_landlock = ruleset.is_ok_and(|it| Option::<OwnedFd>::from(it).is_some());
    (!has_landlock).then_some(
        "this kernel has no Landlock, so an agent can read every file that the node can, its keys and secrets too: \
         run only programs that you trust, or use Linux 5.13 or later with landlock in its lsm= list",
    )
}

/// Restricts paths. Returns whether the kernel can. No thread may be started meanwhile.
pub(super) fn restrict(permissions: &Permissions) -> io::Result<bool> {
    let abi = ABI::V3;
    let ruleset = || {
        Ruleset::default()
            .set_compatibility(CompatLevel::BestEffort)
            .handle_access(AccessFs::from_all(abi))?
            .create()?
            .add_rules(path_beneath_rules(&permissions.readable, AccessFs::from_read(abi)))?
            .add_rules(path_beneath_rules(&permissions.writable, AccessFs::from_all(abi)))
    };
    let ruleset: Option<OwnedFd> = ruleset().map_err(io::Error::other)?.into();
    let Some(ruleset) = ruleset else { return Ok(false) };
    RULESET.store(ruleset.as_raw_fd(), SeqCst);
    let threads = own_threads();
    if !threads.contains(&rustix::thread::gettid().as_raw_pid()) {
        return Err(io::Error::other("/proc does not list the threads of this process"));
    }
    // On most kernels a thread can restrict only itself, so each does that in the handler of a signal.
    let signal = libc::SIGRTMAX();
    // SAFETY: the handler makes system calls and uses atomics only.
    let before =
        unsafe { libc::signal(signal, restrict_thread as *const () as libc::sighandler_t) };
    threads.into_iter().try_for_each(|thread| have_handled(thread, signal))?;
    // SAFETY: this was the signal's action.
    unsafe { libc::signal(signal, before) };
    Ok(true)
}

fn have_handled(thread: i32, signal: i32) -> io::Result<()> {
    // SAFETY: takes numbers only.
    let send = |signal: i32| match unsafe {
        libc::syscall(libc::SYS_tgkill, libc::getpid(), thread, signal)
    } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    };
    RESULT.store(PENDING, SeqCst);
    let mut sent = send(signal);
    // The time limit of the load bounds this wait.
    while sent.is_ok() && RESULT.load(SeqCst) == PENDING {
        std::thread::sleep(Duration::from_micros(50));
        sent = send(0);
    }
    match (sent, RESULT.load(SeqCst)) {
        (Err(error), _) if error.raw_os_error() != Some(libc::ESRCH) => Err(error),
        (Err(_), _) | (Ok(()), 0) => Ok(()),
        (Ok(()), error) => Err(io::Error::from_raw_os_error(error)),
    }
}

extern "C" fn restrict_thread(_: i32) {
    // SAFETY: these calls take numbers only, and the thread's `errno` is always there.
    let result = unsafe {
        let is_done = libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
            && libc::syscall(libc::SYS_landlock_restrict_self, RULESET.load(SeqCst), 0) == 0;
        if is_done { 0 } else { *libc::__errno_location() }
    };
    RESULT.store(result, SeqCst);
}
