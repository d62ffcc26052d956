//! The memory limit of this process's cgroup, as a container or a systemd unit has one.

use std::fs::read_to_string;
use std::path::Path;
use std::sync::LazyLock;

/// Version 1 of cgroups says "no limit" by a number just below 2^63.
const UNLIMITED: u64 = 1 << 62;

/// Returns the lowest limit of the cgroup and of those above it, in bytes.
pub fn memory_limit() -> Option<u64> {
    static LIMIT: LazyLock<Option<u64>> = LazyLock::new(|| {
        limit_in(Path::new("/sys/fs/cgroup"), &read_to_string("/proc/self/cgroup").ok()?)
    });
    *LIMIT
}

fn limit_in(root: &Path, own: &str) -> Option<u64> {
    let of_line = |line: &str| {
        let (controller, group) = line.split_once(':')?.1.split_once(":/")?;
        let file = if controller.is_empty() { "memory.max" } else { "memory.limit_in_bytes" };
        let read = |group: &Path| {
            read_to_string(root.join(controller).join(group).join(file))
                .ok()?
                .trim()
                .parse::<u64>()
                .ok()
        };
        Path::new(group).ancestors().filter_map(read).min()
    };
    own.lines().filter_map(of_line).min().filter(|limit| *limit < UNLIMITED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_above_a_group_counts_in_both_versions() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("a/b/memory.max", "max\n"),
            ("a/memory.max", "500\n"),
            ("memory/memory.limit_in_bytes", "700\n"),
            ("open/memory.limit_in_bytes", "9223372036854771712\n"),
        ] {
            std::fs::create_dir_all(root.path().join(file).parent().unwrap()).unwrap();
            std::fs::write(root.path().join(file), text).unwrap();
        }
        let found = ["0::/a/b\n", "3:cpu:/\n4:memory:/docker/x\n", "0::/\n", "4:open:/\n"]
            .map(|it| limit_in(root.path(), it));
        assert_eq!(found, [Some(500), Some(700), None, None]);
    }
}
