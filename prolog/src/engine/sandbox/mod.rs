//! The sandbox: a program starts no other program, opens no socket, writes no file, and reads only its own folder.
//!
//! Scryer has no sandbox (any program can call `shell/1` or the machine's system calls), so the kernel provides it:
//! seccomp for what the numbers of a system call show, landlock for paths. Both restrict the machine's thread, which
//! starts no other, as soon as its streams are open.
//!
//! What is refused fails with `EACCES`. The [supervisor], a thread without restrictions, names it on standard error,
//! which is the agent's log. Where the kernel cannot notify the supervisor, it refuses the same calls.

mod calls;
mod filter;
mod permissions;
mod supervisor;

use crate::engine::diagnostics::warn;
use crate::frame::Start;
use landlock::{
    ABI, Access, AccessFs, CompatLevel, Compatible, Ruleset, RulesetAttr, RulesetCreatedAttr,
    RulesetStatus, path_beneath_rules,
};
use permissions::Permissions;
use rustix::process::{Resource, Rlimit, setrlimit};
use std::io;
use std::path::{Path, PathBuf};
use supervisor::Supervisor;

/// The most open files, the engine's own included.
const MAX_FILES: u64 = 256;
/// What every program may read: time zones, and devices without contents.
const READABLE: [&str; 5] =
    ["/dev/null", "/dev/zero", "/dev/urandom", "/etc/localtime", "/usr/share/zoneinfo"];

/// Restricts the calling thread as `start` says.
pub(super) fn enter(start: &Start) -> io::Result<()> {
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?;
    if !start.sandbox.on {
        return Ok(());
    }
    setrlimit(Resource::Nofile, Rlimit { current: Some(MAX_FILES), maximum: Some(MAX_FILES) })?;
    let permissions = Permissions {
        readable: readable(start),
        writable: start.sandbox.write.iter().map(PathBuf::from).collect(),
        net: start.sandbox.net,
    };
    // Started first, because threads inherit restrictions.
    let supervisor = Supervisor::start(permissions.clone())?;
    let has_landlock = restrict_paths(&permissions)?;
    if !has_landlock {
        if !permissions.writable.is_empty() {
            let text = "writing in some folders only needs landlock, which this kernel lacks";
            return Err(io::Error::other(text));
        }
        warn(format_args!("this kernel has no landlock: reading of files is not restricted"));
    }
    supervisor.restrict_calls(&permissions, has_landlock)
}

fn readable(start: &Start) -> Vec<PathBuf> {
    let parent = |path: &str| Path::new(path).parent().map(Path::to_path_buf);
    let mut readable: Vec<PathBuf> = READABLE.iter().map(PathBuf::from).collect();
    readable.extend(parent(&start.program));
    readable.extend(start.base.as_deref().and_then(parent));
    readable.push(PathBuf::from(&start.modules));
    readable.extend(start.sandbox.read.iter().map(PathBuf::from));
    readable.extend(start.swi.iter().map(|swi| PathBuf::from(&swi.home)));
    readable
}

/// Restricts paths by landlock. Returns whether the kernel has it.
fn restrict_paths(permissions: &Permissions) -> io::Result<bool> {
    let abi = ABI::V3;
    let restricted = || {
        Ruleset::default()
            .set_compatibility(CompatLevel::BestEffort)
            .handle_access(AccessFs::from_all(abi))?
            .create()?
            .add_rules(path_beneath_rules(&permissions.readable, AccessFs::from_read(abi)))?
            .add_rules(path_beneath_rules(&permissions.writable, AccessFs::from_all(abi)))?
            .restrict_self()
    };
    let status = restricted().map_err(io::Error::other)?;
    Ok(status.ruleset != RulesetStatus::NotEnforced)
}
