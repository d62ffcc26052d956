//! Information about this process and others.

use std::path::Path;

/// The path for starting this program again, as an engine or a monitor. The original path may be gone, or contain
/// another version. The kernel resolves this one in the new process, which still runs this program at that time.
pub fn this_program() -> &'static Path {
    Path::new("/proc/self/exe")
}

/// Gives freed memory back to the system. glibc keeps what lies between blocks that are in use.
pub fn release_memory() {
    #[cfg(target_env = "gnu")]
    // SAFETY: takes a number, and locks what it changes.
    unsafe {
        libc::malloc_trim(0)
    };
}

/// Has large blocks given back to the system when they are freed. By itself, glibc comes to keep up to 64 MiB for each
/// thread that has once needed them, which [`release_memory`] does not reach. To be called before threads are started.
pub fn keep_little_free_memory() {
    #[cfg(target_env = "gnu")]
    for (setting, bytes) in [(libc::M_MMAP_THRESHOLD, 2 << 20), (libc::M_TRIM_THRESHOLD, 4 << 20)] {
        // SAFETY: takes numbers.
        unsafe { libc::mallopt(setting, bytes) };
    }
}

/// The bit of SIGKILL in the signal sets of `/proc/PID/status`.
const KILLED: u64 = 1 << (libc::SIGKILL - 1);
/// The flag `PF_EXITING` (the kernel's `sched.h`) in `/proc/PID/stat`: the process is being removed.
const EXITING: u64 = 4;

/// Whether a process was killed and is about to end. Until the kernel has removed it, its locks are held, and its
/// sockets accept connections but never answer. Returns `false` for processes that are not visible, such as those in
/// other containers.
pub fn is_ending(pid: u32) -> bool {
    let read = |file: &str| std::fs::read_to_string(format!("/proc/{pid}/{file}"));
    let (Ok(stat), Ok(status)) = (read("stat"), read("status")) else { return false };
    is_exiting(&stat) || is_killed(&status)
}

/// Whether a process was stopped by a signal. Its sockets accept connections, but it does not answer.
pub fn is_stopped(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
}

fn is_exiting(stat: &str) -> bool {
    // The name is in parentheses and may contain anything. It is followed by the state, five numbers, and the flags.
    let mut fields = stat.rsplit_once(") ").map_or("", |(_, rest)| rest).split(' ');
    let has_ended = fields.next().is_none_or(|state| matches!(state, "Z" | "X" | ""));
    let flags = fields.nth(5).and_then(|flags| flags.parse::<u64>().ok()).unwrap_or(0);
    has_ended || flags & EXITING != 0
}

fn is_killed(status: &str) -> bool {
    let pending = |line: &str| {
        let set = line.strip_prefix("SigPnd:").or_else(|| line.strip_prefix("ShdPnd:"))?;
        u64::from_str_radix(set.trim(), 16).ok()
    };
    status.lines().filter_map(pending).any(|set| set & KILLED != 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::{Command, Stdio};

    #[test]
    fn who_was_killed_is_ending_and_nobody_else() {
        assert!(!is_ending(std::process::id()));
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        assert!(!is_ending(child.id()));
        child.kill().unwrap();
        // The process remains visible until `wait` is called.
        assert!(is_ending(child.id()));
        child.wait().unwrap();
        assert!(!is_ending(0), "what the kernel says of a process that this one cannot see");
    }

    #[test]
    fn a_large_block_that_is_freed_is_not_kept() {
        let resident = || {
            let pages = std::fs::read_to_string("/proc/self/statm").unwrap();
            pages.split(' ').nth(1).unwrap().parse::<usize>().unwrap() * 4096
        };
        keep_little_free_memory();
        let before = resident();
        // glibc learns from the first block to keep the second.
        for _ in 0..2 {
            drop(std::hint::black_box(vec![1_u8; 30 << 20]));
        }
        assert!(resident() < before + (15 << 20), "{before} bytes have become {}", resident());
    }

    #[test]
    fn what_the_kernel_says_is_read() {
        assert!(!is_exiting("7 (a) b) S 1 7 7 0 -1 4194560 1"));
        assert!(is_exiting("7 (a) b) D 1 7 7 0 -1 4194564 1"));
        assert!(is_exiting("7 (a) b) Z 1 7 7 0 -1 4194560 1"));
        assert!(is_killed("SigPnd:\t0000000000000000\nShdPnd:\t0000000000000100\n"));
        assert!(!is_killed("SigPnd:\t0000000000000000\nSigBlk:\t0000000000000100\n"));
    }
}
