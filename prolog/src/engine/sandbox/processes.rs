//! What `/proc` says of processes. Of one that has ended it says nothing, which counts as zero.

use std::time::Duration;

/// Returns the names in a folder that are numbers.
pub(super) fn numbers_in(folder: &str) -> impl Iterator<Item = i32> + use<> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn threads(process: i32) -> impl Iterator<Item = i32> {
    numbers_in(&format!("/proc/{process}/task"))
}

/// Returns the threads of this process by the ids that it knows. `/proc` may be that of an outer PID namespace.
pub(super) fn own_threads() -> Vec<i32> {
    let inner = |thread| {
        let text = read(thread, "status");
        text.lines().find(|line| line.starts_with("NSpid:"))?.rsplit('\t').next()?.parse().ok()
    };
    numbers_in("/proc/self/task").map(|thread| inner(thread).unwrap_or(thread)).collect()
}

/// Whether `/proc` is that of this process's PID namespace.
pub(super) fn has_own_ids() -> bool {
    std::fs::read_link("/proc/self").is_ok_and(|id| id.ends_with(std::process::id().to_string()))
}

/// The name of a thread, which some files have, need not be UTF-8.
fn read(id: i32, file: &str) -> String {
    let bytes = std::fs::read(format!("/proc/{id}/{file}")).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the sum of some fields of a thread's status.
pub(super) fn status(thread: i32, names: &[&str]) -> u64 {
    let text = read(thread, "status");
    let fields = text.lines().filter_map(|line| line.split_once(':'));
    let named = fields.filter(|(name, _)| names.contains(name));
    named.filter_map(|(_, value)| value.split_whitespace().next()?.parse::<u64>().ok()).sum()
}

pub(super) fn is_child(process: i32, parent: i32) -> bool {
    status(process, &["PPid"]) == parent as u64
}

/// Returns the children of a process, theirs, and so on.
pub(super) fn forks(process: i32) -> Vec<i32> {
    let lists: String =
        threads(process).map(|it| read(process, &format!("task/{it}/children"))).collect();
    let children = lists.split_whitespace().flat_map(str::parse);
    children.flat_map(|child| [child].into_iter().chain(forks(child))).collect()
}

/// Returns the resident bytes, with the page tables and without mapped files. The first thread shows none if it has ended.
pub(super) fn memory(process: i32) -> u64 {
    let mut sizes = threads(process).map(|thread| status(thread, &["RssAnon", "VmPTE"]));
    sizes.find(|size| *size > 0).unwrap_or(0) << 10
}

/// Returns the processor time of all threads of a process but one.
pub(super) fn time_beside(process: i32, thread: i32) -> Option<Duration> {
    let ticks = |file: &str| -> Option<u64> {
        let text = read(process, file);
        let fields = text.rsplit(')').next().unwrap_or_default().split_whitespace();
        fields.skip(11).take(2).flat_map(str::parse::<u64>).reduce(|a, b| a + b)
    };
    let ticks = ticks("stat")?.saturating_sub(ticks(&format!("task/{thread}/stat"))?);
    Some(Duration::from_millis(ticks * 1000 / rustix::param::clock_ticks_per_second()))
}
