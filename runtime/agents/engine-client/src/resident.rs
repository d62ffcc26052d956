//! The memory of processes.

/// Returns a process's resident memory in bytes, without the files that it shares.
pub fn resident(pid: u32) -> Option<u64> {
    let statm = std::fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
    let mut sizes = statm.split_whitespace().skip(1).flat_map(str::parse::<u64>);
    let pages = sizes.next()?.saturating_sub(sizes.next()?);
    Some(pages * rustix::param::page_size() as u64)
}
