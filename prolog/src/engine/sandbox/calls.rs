//! The system calls that the sandbox permits.

use super::filter::Action::{Allow, Fail, Stop};
use super::filter::{Rules, bits, is, is_null};
use super::permissions::Permissions;
use libc::*;

/// Calls that concern only the process and what it has open, or ask about a file without reading it.
#[rustfmt::skip]
const HARMLESS: &[i64] = &[
    SYS_read, SYS_write, SYS_recvfrom, SYS_sendto, SYS_futex, SYS_readv, SYS_writev, SYS_pread64, SYS_pwrite64,
    SYS_preadv, SYS_pwritev, SYS_lseek, SYS_close, SYS_dup, SYS_dup3, SYS_pipe2, SYS_eventfd2, SYS_ftruncate, SYS_fsync,
    SYS_fdatasync, SYS_flock, SYS_copy_file_range, SYS_getdents64,
    SYS_recvmsg, SYS_sendmsg, SYS_recvmmsg, SYS_sendmmsg, SYS_shutdown, SYS_getsockname, SYS_getpeername, SYS_getsockopt,
    SYS_ppoll, SYS_pselect6, SYS_epoll_create1, SYS_epoll_ctl, SYS_epoll_pwait,
    SYS_fstat, SYS_newfstatat, SYS_statx, SYS_statfs, SYS_fstatfs, SYS_faccessat, SYS_faccessat2, SYS_readlinkat,
    SYS_getcwd, SYS_chdir, SYS_fchdir, SYS_umask,
    SYS_brk, SYS_munmap, SYS_mremap, SYS_mprotect, SYS_msync, SYS_membarrier,
    SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_rt_sigpending, SYS_rt_sigsuspend, SYS_rt_sigtimedwait,
    SYS_sigaltstack, SYS_restart_syscall,
    SYS_clock_gettime, SYS_clock_getres, SYS_clock_nanosleep, SYS_nanosleep, SYS_gettimeofday, SYS_times, SYS_getrusage,
    SYS_getitimer, SYS_setitimer, SYS_timerfd_create, SYS_timerfd_settime, SYS_timerfd_gettime,
    SYS_getpid, SYS_getppid, SYS_gettid, SYS_getpgid, SYS_getuid, SYS_geteuid, SYS_getgid, SYS_getegid, SYS_getgroups,
    SYS_getresuid, SYS_getresgid, SYS_getpriority, SYS_getrandom, SYS_getcpu, SYS_uname, SYS_sysinfo,
    SYS_sched_yield, SYS_sched_getaffinity, SYS_sched_getparam, SYS_sched_getscheduler, SYS_sched_get_priority_min,
    SYS_sched_get_priority_max, SYS_set_robust_list, SYS_set_tid_address, SYS_rseq,
    SYS_wait4, SYS_waitid, SYS_exit, SYS_exit_group,
];

/// Older forms of these.
#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
const OLDER: &[i64] = &[
    SYS_poll, SYS_select, SYS_epoll_create, SYS_epoll_wait, SYS_dup2, SYS_pipe, SYS_stat, SYS_lstat, SYS_access,
    SYS_readlink, SYS_getdents, SYS_time, SYS_alarm, SYS_pause, SYS_getpgrp, SYS_getrlimit, SYS_fadvise64, SYS_sendfile,
];
/// `sendfile` and `fadvise64`, for which the crate has no names here.
#[cfg(target_arch = "aarch64")]
const OLDER: &[i64] = &[71, 223];

/// Calls that open a file, each with the argument that is its path. The flags follow it.
pub(super) const OPEN: &[(i64, usize)] = &[
    (SYS_openat, 1),
    #[cfg(target_arch = "x86_64")]
    (SYS_open, 0),
];
/// The flags with which they write.
pub(super) const WRITING: i32 = O_ACCMODE | O_CREAT | O_TRUNC;

/// Calls that change folders, which landlock decides. Each has the arguments that are paths, and whether the argument
/// before each is the folder to which it is relative.
pub(super) const CHANGES: &[(i64, &[usize], bool)] = &[
    (SYS_unlinkat, &[1], true),
    (SYS_renameat, &[1, 3], true),
    (SYS_renameat2, &[1, 3], true),
    (SYS_mkdirat, &[1], true),
    (SYS_linkat, &[1, 3], true),
    (SYS_symlinkat, &[2], true),
    #[cfg(target_arch = "x86_64")]
    (SYS_unlink, &[0], false),
    #[cfg(target_arch = "x86_64")]
    (SYS_rename, &[0, 1], false),
    #[cfg(target_arch = "x86_64")]
    (SYS_mkdir, &[0], false),
    #[cfg(target_arch = "x86_64")]
    (SYS_rmdir, &[0], false),
    #[cfg(target_arch = "x86_64")]
    (SYS_link, &[0, 1], false),
    #[cfg(target_arch = "x86_64")]
    (SYS_symlink, &[1], false),
    #[cfg(target_arch = "x86_64")]
    (SYS_creat, &[0], false),
];

/// The flags that the C library passes to `clone(2)` for `fork(3)`.
pub(super) const FORK: i32 = SIGCHLD | CLONE_CHILD_SETTID | CLONE_CHILD_CLEARTID;
/// Those for a thread.
#[rustfmt::skip]
pub(super) const THREAD: i32 = CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD | CLONE_SYSVSEM
    | CLONE_SETTLS | CLONE_PARENT_SETTID | CLONE_CHILD_CLEARTID;

/// Returns the rules for this process.
pub(super) fn rules(permissions: &Permissions, has_landlock: bool, listens: bool) -> Rules {
    let mut rules = Rules::default();
    rules.add(&[HARMLESS, OLDER].concat(), &[], Allow);
    process(&mut rules, permissions.is_native);
    descriptors(&mut rules);
    sockets(&mut rules, permissions.net);
    files(&mut rules, has_landlock, listens && permissions.names_paths());
    if !permissions.is_native && !permissions.writable.is_empty() {
        // Copying a file needs it, also where the supervisor cannot make the call.
        rules.add(&[SYS_fchmod], &[], Allow);
    }
    rules
}

fn process(rules: &mut Rules, is_native: bool) {
    // Shared memory and memory files can hold pages that do not count as resident.
    let shared = MAP_SHARED | MAP_ANONYMOUS;
    rules.add(&[SYS_mmap], &[bits(3, shared, shared)], Stop);
    rules.add(&[SYS_mmap], &[], Allow);
    if !is_native {
        rules.add(&[SYS_memfd_create], &[], Allow);
        rules.add(&[SYS_clone], &[is(0, FORK)], Allow);
        // As other C libraries fork.
        rules.add(&[SYS_clone], &[is(0, SIGCHLD)], Allow);
        #[cfg(target_arch = "x86_64")]
        rules.add(&[SYS_fork], &[], Allow);
    }
    // Higher numbers include advice that takes memory out of service.
    rules.add(&[SYS_madvise], &[bits(2, !31, 0)], Allow);
    rules.add(&[SYS_kill, SYS_tgkill], &[is(0, std::process::id().cast_signed())], Allow);
    rules.add(&[SYS_prlimit64], &is_null(2), Allow);
    // A further filter can only refuse more, if it has no listener.
    rules.add(&[SYS_seccomp], &[is(0, SECCOMP_SET_MODE_FILTER as i32), is(1, 0)], Allow);
    for option in [PR_SET_NO_NEW_PRIVS, PR_SET_NAME, PR_GET_NAME, PR_SET_PDEATHSIG] {
        rules.add(&[SYS_prctl], &[is(0, option)], Allow);
    }
    rules.add(&[SYS_madvise, SYS_prctl], &[], Fail(EINVAL));
}

/// Other requests can type into a terminal, change the attributes of a file, or have signals sent to another process.
fn descriptors(rules: &mut Rules) {
    for request in [TCGETS, TIOCGWINSZ, FIONREAD, FIONBIO, FIOCLEX] {
        rules.add(&[SYS_ioctl], &[is(1, request as i32)], Allow);
    }
    rules.add(&[SYS_ioctl], &[], Fail(ENOTTY));
    for command in [F_DUPFD, F_DUPFD_CLOEXEC, F_GETFD, F_SETFD, F_GETFL, F_GETLK, F_SETLK, F_SETLKW]
    {
        rules.add(&[SYS_fcntl], &[is(1, command)], Allow);
    }
    rules.add(&[SYS_fcntl], &[is(1, F_SETFL), bits(2, O_ASYNC, 0)], Allow);
}

fn sockets(rules: &mut Rules, net: bool) {
    let kind = |kind| bits(1, !(SOCK_CLOEXEC | SOCK_NONBLOCK), kind);
    // Whoever listens on a Unix socket, as the node does, takes its user's processes for that user. The C library tries
    // both families by itself.
    for family in [AF_UNIX, AF_NETLINK] {
        rules.add(&[SYS_socket], &[is(0, family)], Fail(EACCES));
    }
    if !net {
        // library(uuid) looks for a hardware address.
        return rules.add(&[SYS_socket], &[kind(SOCK_DGRAM)], Fail(EACCES));
    }
    for family in [AF_INET, AF_INET6] {
        rules.add(&[SYS_socket], &[is(0, family), kind(SOCK_STREAM)], Allow);
        rules.add(&[SYS_socket], &[is(0, family), kind(SOCK_DGRAM)], Allow);
    }
    // Unlike a pair for datagrams, this one cannot be turned to another address.
    rules.add(&[SYS_socketpair], &[is(0, AF_UNIX), kind(SOCK_STREAM)], Allow);
    let uses = [SYS_bind, SYS_connect, SYS_listen, SYS_accept, SYS_accept4, SYS_setsockopt];
    rules.add(&uses, &[], Allow);
}

fn files(rules: &mut Rules, has_landlock: bool, names_paths: bool) {
    for &(call, path) in OPEN {
        // Early versions of landlock do not see the first, and none sees the second.
        rules.add(
            &[call],
            &[bits(path + 1, O_ACCMODE | O_TRUNC, O_RDONLY | O_TRUNC)],
            Fail(EACCES),
        );
        rules.add(&[call], &[bits(path + 1, O_ACCMODE, O_ACCMODE)], Fail(EACCES));
        if !has_landlock {
            rules.add(&[call], &[bits(path + 1, WRITING, 0)], Allow);
        }
    }
    if has_landlock && !names_paths {
        let calls = OPEN.iter().map(|it| it.0).chain(CHANGES.iter().map(|it| it.0));
        rules.add(&calls.collect::<Vec<_>>(), &[], Allow);
    }
}
