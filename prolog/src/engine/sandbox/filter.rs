//! Rules about system calls as a seccomp filter.

use libc::{
    BPF_ABS, BPF_ALU, BPF_AND, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET, seccomp_data,
    sock_filter,
};
use std::io;
use std::mem::offset_of;
use std::os::fd::{FromRawFd, OwnedFd};

/// The calling convention of this program (`AUDIT_ARCH_*`: 64 bits, little-endian). In another, numbers mean other calls.
const ARCH: u32 = 0xc000_0000 | MACHINE as u32;
#[cfg(target_arch = "x86_64")]
const MACHINE: u16 = libc::EM_X86_64;
#[cfg(target_arch = "aarch64")]
const MACHINE: u16 = libc::EM_AARCH64;
/// The first of the calls since Linux 5.1. Libraries try them, and use older ones if the kernel seems to lack them.
const FIRST_RECENT: u32 = libc::SYS_pidfd_send_signal as u32;

/// What the kernel does with a call.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Allow,
    /// Fails it with this error, without a line in the log.
    Fail(i32),
    /// Has the supervisor decide, or fails it if nobody listens.
    Stop,
}

/// A condition on 32 bits of an argument.
#[derive(Clone, Copy, Debug)]
pub(super) struct Test {
    word: usize,
    mask: i32,
    value: i32,
}

/// Some bits of an argument have this value.
pub(super) fn bits(argument: usize, mask: i32, value: i32) -> Test {
    Test { word: 2 * argument, mask, value }
}

/// An argument of type `int` has this value.
pub(super) fn is(argument: usize, value: i32) -> Test {
    bits(argument, !0, value)
}

pub(super) fn is_null(argument: usize) -> [Test; 2] {
    [0, 1].map(|half| Test { word: 2 * argument + half, mask: !0, value: 0 })
}

/// The first rule that fits a call decides. Without one, the call is stopped.
#[derive(Debug, Default)]
pub(super) struct Rules(Vec<(Vec<i64>, Vec<Test>, Action)>);

impl Rules {
    pub(super) fn add(&mut self, calls: &[i64], tests: &[Test], action: Action) {
        self.0.push((calls.to_vec(), tests.to_vec(), action));
    }

    fn program(&self, listens: bool) -> Result<Vec<sock_filter>, std::num::TryFromIntError> {
        let step = |code: u32, k, jt, jf| sock_filter { code: code as u16, jt, jf, k };
        let load = |offset: usize| step(BPF_LD | BPF_ABS, offset as u32, 0, 0);
        let equals = |value, then, or| step(BPF_JMP | BPF_JEQ, value, then, or);
        let end = |action| {
            let code = match action {
                Action::Allow => libc::SECCOMP_RET_ALLOW,
                Action::Fail(error) => libc::SECCOMP_RET_ERRNO | error as u32,
                Action::Stop if listens => libc::SECCOMP_RET_USER_NOTIF,
                Action::Stop => libc::SECCOMP_RET_ERRNO | libc::EACCES as u32,
            };
            step(BPF_RET, code, 0, 0)
        };
        let (number, unknown) =
            (load(offset_of!(seccomp_data, nr)), end(Action::Fail(libc::ENOSYS)));
        let mut program = vec![load(offset_of!(seccomp_data, arch)), equals(ARCH, 1, 0), unknown];
        for (calls, tests, action) in self.0.iter().filter(|(calls, ..)| !calls.is_empty()) {
            // A jump is the number of instructions to skip.
            let to_next_rule = |tests_left: usize| u8::try_from(3 * tests_left + 1);
            program.push(number);
            for (left, call) in (0..calls.len()).rev().zip(calls) {
                let or = if left == 0 { to_next_rule(tests.len())? } else { 0 };
                program.push(equals(*call as u32, left.try_into()?, or));
            }
            for (left, test) in (0..tests.len()).rev().zip(tests) {
                program.extend([
                    load(offset_of!(seccomp_data, args) + 4 * test.word),
                    step(BPF_ALU | BPF_AND, test.mask as u32, 0, 0),
                    equals(test.value as u32, 0, to_next_rule(left)?),
                ]);
            }
            program.push(end(*action));
        }
        program.extend([
            number,
            step(BPF_JMP | BPF_JGE, FIRST_RECENT, 0, 1),
            unknown,
            end(Action::Stop),
        ]);
        Ok(program)
    }
}

/// Installs rules on all threads. If somebody `listens`, returns the descriptor that tells of stopped calls.
pub(super) fn install(rules: &Rules, listens: bool) -> io::Result<Option<OwnedFd>> {
    let mut program = rules.program(listens).map_err(io::Error::other)?;
    let len = u16::try_from(program.len()).map_err(io::Error::other)?;
    let filter = libc::sock_fprog { len, filter: program.as_mut_ptr() };
    let mut flags = libc::SECCOMP_FILTER_FLAG_TSYNC;
    if listens {
        flags |= libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_TSYNC_ESRCH;
    }
    rustix::thread::set_no_new_privs(true)?;
    let set = libc::SECCOMP_SET_MODE_FILTER;
    // SAFETY: the filter has `len` instructions, which the kernel copies and checks.
    match unsafe { libc::syscall(libc::SYS_seccomp, set, flags, &raw const filter) } {
        -1 => Err(io::Error::last_os_error()),
        // SAFETY: the kernel has returned a new descriptor, which nothing else owns.
        fd if listens => Ok(Some(unsafe { OwnedFd::from_raw_fd(fd as i32) })),
        0 => Ok(None),
        thread => Err(io::Error::other(format!("thread {thread} cannot be restricted"))),
    }
}

/// Fails if the kernel installs no filters on all threads.
pub(super) fn probe() -> io::Result<()> {
    let (set, flags) = (libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_TSYNC);
    // SAFETY: the kernel checks the pointer. It comes as far as to refuse it only if it knows the mode and the flag.
    unsafe { libc::syscall(libc::SYS_seccomp, set, flags, std::ptr::null::<libc::sock_fprog>()) };
    let error = io::Error::last_os_error();
    if error.raw_os_error() == Some(libc::EFAULT) { Ok(()) } else { Err(error) }
}
