//! The seccomp filter.

use super::calls::{BY_LANDLOCK, FILES, FORK, OPEN, PROGRAMS, SOCKETS, SYSTEM};
use super::permissions::Permissions;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch,
};
use std::collections::BTreeMap;
use std::io;

/// Marks the actions to replace by a notification, which seccompiler does not offer.
const MARK: u16 = 0x5359;
/// The code of the BPF instruction that returns an action.
const RETURN: u16 = 0x06;

/// What the kernel does with a restricted call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Notifies the supervisor, which decides.
    Notify,
    /// Refuses the call.
    Refuse,
}

/// Returns the filter for some permissions. With landlock, and if the supervisor is notified, it also stops calls that
/// may be permitted, so that refused ones are logged. Older kernels cannot let a call continue that a filter has
/// stopped.
pub(super) fn program(
    permissions: &Permissions,
    has_landlock: bool,
    action: Action,
) -> io::Result<BpfProgram> {
    let notifies_all = has_landlock && action == Action::Notify;
    let mut calls: BTreeMap<i64, Vec<SeccompRule>> = BTreeMap::new();
    let mut stop = |all: &[i64]| calls.extend(all.iter().map(|call| (*call, Vec::new())));
    stop(PROGRAMS);
    stop(SYSTEM);
    if !permissions.net {
        stop(SOCKETS);
    }
    let is_read_only = permissions.writable.is_empty();
    for (call, _) in FILES {
        if notifies_all || is_read_only || !BY_LANDLOCK.contains(call) {
            stop(&[*call]);
        }
    }
    calls.insert(libc::SYS_clone, vec![not_a_fork()?]);
    for call in OPEN {
        let rules = if notifies_all { Vec::new() } else { writing(*call, is_read_only)? };
        calls.insert(*call, rules);
    }
    let arch = TargetArch::try_from(std::env::consts::ARCH).map_err(io::Error::other)?;
    let action = match action {
        Action::Notify => SeccompAction::Trace(u32::from(MARK)),
        Action::Refuse => SeccompAction::Errno(libc::EACCES as u32),
    };
    let filter = SeccompFilter::new(calls, SeccompAction::Allow, action, arch);
    let mut program: BpfProgram = filter.and_then(TryInto::try_into).map_err(io::Error::other)?;
    for instruction in program.iter_mut().filter(|instruction| instruction.code == RETURN) {
        if instruction.k == libc::SECCOMP_RET_TRACE | u32::from(MARK) {
            instruction.k = libc::SECCOMP_RET_USER_NOTIF;
        }
    }
    Ok(program)
}

/// Returns the rule that restricts `clone(2)` to forks.
fn not_a_fork() -> io::Result<SeccompRule> {
    let is_not = |flags: &i32| {
        SeccompCondition::new(0, SeccompCmpArgLen::Qword, SeccompCmpOp::Ne, *flags as u64)
    };
    let other: Result<_, _> = FORK.iter().map(is_not).collect();
    other.and_then(SeccompRule::new).map_err(io::Error::other)
}

/// Returns the rules that stop opening a file for writing: in `any_mode`, or, where landlock decides by folder, only
/// the truncation in read-only mode, which early versions of landlock do not see.
fn writing(call: i64, any_mode: bool) -> io::Result<Vec<SeccompRule>> {
    let flags = if call == libc::SYS_openat { 2 } else { 1 };
    let has = |mask: i32, value: i32| {
        let (mask, value) = (SeccompCmpOp::MaskedEq(mask as u64), value as u64);
        SeccompCondition::new(flags, SeccompCmpArgLen::Dword, mask, value)
            .and_then(|condition| SeccompRule::new(vec![condition]))
            .map_err(io::Error::other)
    };
    if !any_mode {
        return Ok(vec![has(libc::O_ACCMODE | libc::O_TRUNC, libc::O_RDONLY | libc::O_TRUNC)?]);
    }
    let writes = [libc::O_WRONLY, libc::O_RDWR, libc::O_CREAT, libc::O_TRUNC];
    writes.into_iter().map(|flag| has(flag, flag)).collect()
}
