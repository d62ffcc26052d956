//! The machine, described in one line, and the memory and processor time of processes.

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::system::uname;
use std::path::Path;
use std::time::Duration;
use synod_cli::Failure;

/// Describes the processors, memory, kernel, the folder's file system and the load.
pub(crate) fn describe(folder: &Path) -> String {
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let model = read("/proc/cpuinfo").and_then(|text| {
        let line = text.lines().find(|line| line.starts_with("model name"))?;
        Some(line.split_once(':')?.1.trim().to_owned())
    });
    let kernel = uname();
    let load = read("/proc/loadavg").unwrap_or_default();
    let load = load.split_whitespace().next().unwrap_or("?");
    format!(
        "{cores} cores ({}), {} GiB, {} {}, {}; load before: {load}",
        model.as_deref().unwrap_or("unknown"),
        memory() >> 30,
        kernel.sysname().to_string_lossy(),
        kernel.release().to_string_lossy(),
        file_system(folder).as_deref().unwrap_or("unknown file system"),
    )
}

/// Returns the bytes of the machine's memory.
pub(crate) fn memory() -> u64 {
    read("/proc/meminfo").and_then(|text| field(&text, "MemTotal:")).unwrap_or(0) << 10
}

/// Returns the type of the file system that a folder is on: that of the longest mount point in its path.
fn file_system(folder: &Path) -> Option<String> {
    let folder = folder.canonicalize().ok()?;
    let mounts = read("/proc/self/mounts")?;
    let mount = |line: &str| {
        let mut fields = line.split(' ').skip(1);
        Some((fields.next()?.to_owned(), fields.next()?.to_owned()))
    };
    let holding = mounts.lines().filter_map(mount).filter(|(point, _)| folder.starts_with(point));
    holding.max_by_key(|(point, _)| point.len()).map(|(_, kind)| kind)
}

/// Returns the seconds since 1970.
pub(crate) fn now() -> f64 {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs_f64()
}

/// Returns the resident memory of a process in bytes.
pub fn resident(pid: u32) -> Option<u64> {
    let statm = read(&format!("/proc/{pid}/statm"))?;
    let pages: u64 = statm.split_whitespace().nth(1)?.parse().ok()?;
    Some(pages * page_size() as u64)
}

/// Returns these processes and their children, such as nodes and their engines.
pub(crate) fn with_children(of: &[u32]) -> Vec<u32> {
    let all = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = all.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let parent = |pid: u32| {
        let stat = read(&format!("/proc/{pid}/stat"))?;
        stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
    };
    pids.filter(|pid| of.contains(pid) || parent(*pid).is_some_and(|of_pid| of.contains(&of_pid)))
        .collect()
}

/// Returns the user and system time of a process (proc(5)).
pub fn processor_time(pid: u32) -> Option<Duration> {
    user_and_system_time(pid, 11)
}

/// Returns the processor time of these processes and all their descendants, also of those that have ended.
pub(crate) fn family_time(of: &[u32]) -> Duration {
    // A node's engines are copied from a template, and may be copied again for a goal.
    let family = with_children(&with_children(&with_children(of)));
    let of_ended = |pid| user_and_system_time(pid, 13);
    family.into_iter().flat_map(|pid| [exact_time(pid), of_ended(pid)]).flatten().sum()
}

/// As [`processor_time`], which is rounded to hundredths of a second.
fn exact_time(pid: u32) -> Option<Duration> {
    let (pid, mut clock) = (pid.try_into().ok()?, 0);
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: both functions only write to the variable that they are given.
    let is_read = unsafe {
        libc::clock_getcpuclockid(pid, &raw mut clock) == 0
            && libc::clock_gettime(clock, &raw mut time) == 0
    };
    is_read.then(|| Duration::new(time.tv_sec as u64, time.tv_nsec as u32))
}

/// Returns the sum of two times in `/proc/PID/stat`, the first of which is so many fields behind the state.
fn user_and_system_time(pid: u32, field: usize) -> Option<Duration> {
    let stat = read(&format!("/proc/{pid}/stat"))?;
    // The name in parentheses may contain any character.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = |field: usize| fields.get(field)?.parse::<u64>().ok();
    let ticks = ticks(field)? + ticks(field + 1)?;
    Some(Duration::from_secs_f64(ticks as f64 / clock_ticks_per_second() as f64))
}

fn field(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find(|line| line.starts_with(name))?;
    line.split_whitespace().nth(1)?.parse().ok()
}

fn read(path: &str) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

/// Has this process open as many files as its user may: each page takes one.
pub fn allow_files() -> Result<(), Failure> {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit })
        .map_err(|e| Failure::error(format!("the limit of open files: {e}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_memory_and_processor_time() {
        let me = std::process::id();
        assert!(resident(me).unwrap() > 100_000);
        let before = processor_time(me).unwrap();
        while processor_time(me).unwrap() == before {
            std::hint::black_box((0..100_000u64).sum::<u64>());
        }
    }

    #[test]
    fn a_child_belongs_to_its_parent() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let both = with_children(&[std::process::id()]);
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(both.contains(&child.id()) && both.contains(&std::process::id()));
        assert!(!both.contains(&1));
    }

    #[test]
    fn a_folder_is_on_a_file_system() {
        assert_eq!(file_system(Path::new("/proc")).as_deref(), Some("proc"));
    }
}
