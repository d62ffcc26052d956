//! Which snapshots are kept, so that the past can be read anywhere and the disk does not fill up.

use super::{SnapshotError, folder};
use crate::FsDisk;
use synod_core::log::disk::{Disk, File, Why};
use synod_core::snapshot;

/// The maximum number of snapshots. Older ones are for queries about the past. If there are too many, those are removed that
/// leave the smallest gaps, so that the others remain spread evenly over the log.
const MAX_SNAPSHOTS: usize = 64;
/// The maximum size of all snapshots but the newest two, in bytes.
const MAX_SNAPSHOT_BYTES: u64 = 2 << 30;

/// So many small commands take about as long to replay as a small state takes to load.
const MIN_COMMANDS: u64 = 100_000;
/// Few commands are smaller. Snapshots by number then write no more bytes of facts than the log has.
const COMMAND_BYTES: usize = 32;

/// Whether a snapshot is due by the number of commands since the `last` one, however small they are: replay takes time for
/// each. It is not, if the snapshots that are kept would be further apart.
pub fn has_many_commands(last: u64, index: u64, facts_bytes: impl FnOnce() -> usize) -> bool {
    let commands = index.saturating_sub(last);
    commands >= MIN_COMMANDS.max(index / MAX_SNAPSHOTS as u64)
        && commands >= (facts_bytes() / COMMAND_BYTES) as u64
}

/// Removes superfluous and unfinished snapshots.
pub(super) fn remove_superfluous(disk: &FsDisk) -> Result<(), SnapshotError> {
    let mut kept = Vec::new();
    for (index, path) in snapshot::list(disk, folder())? {
        match disk.open_read(&path) {
            Err(e) if e.why == Why::NotFound => {}
            file => kept.push((index, file?.len()?, path)),
        }
    }
    let sizes: Vec<(u64, u64)> = kept.iter().map(|(index, bytes, _)| (*index, *bytes)).collect();
    for place in superfluous(&sizes, MAX_SNAPSHOTS, MAX_SNAPSHOT_BYTES) {
        snapshot::remove(disk, &kept[place].2)?;
    }
    snapshot::sweep(disk, folder(), MAX_SNAPSHOTS)?;
    Ok(())
}

/// Returns the positions of the snapshots to remove, given their indexes and sizes from newest to oldest. The newest
/// two are always kept, because one of them may be damaged. Of the others, the one with the closest neighbours is
/// removed first.
fn superfluous(kept: &[(u64, u64)], most: usize, most_bytes: u64) -> Vec<usize> {
    let mut left: Vec<usize> = (0..kept.len()).collect();
    let mut gone = Vec::new();
    loop {
        let bytes: u64 = left.iter().map(|&place| kept[place].1).sum();
        if left.len() <= 2 || left.len() <= most && bytes <= most_bytes {
            return gone;
        }
        // The oldest snapshot's predecessor is the beginning of the log.
        let index = |n: usize| left.get(n).map_or(0, |&place| kept[place].0);
        let closest = (2..left.len()).min_by_key(|&n| index(n - 1) - index(n + 1));
        let Some(closest) = closest else { return gone };
        gone.push(left.remove(closest));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_commands_lead_to_few_snapshots_in_a_long_log_or_beside_many_facts() {
        let count = |commands: u64, facts_bytes| {
            let mut last = 0;
            let is_taken = |index: &u64| {
                has_many_commands(last, *index, || facts_bytes).then(|| last = *index).is_some()
            };
            (0..=commands).step_by(10_000).filter(is_taken).count()
        };
        assert_eq!(count(1_000_000, 1 << 20), 10);
        assert_eq!(count(1_000_000, 100 << 20), 0);
        assert!(count(1_000_000_000, 1 << 20) < 400);
    }

    #[test]
    fn what_is_kept_is_spread_evenly_and_bounded() {
        let mut kept: Vec<(u64, u64)> = Vec::new();
        for n in 1..=1000u64 {
            kept.insert(0, (n * 10, 1));
            let gone = superfluous(&kept, 8, u64::MAX);
            let indexes: Vec<u64> = gone.iter().map(|&place| kept[place].0).collect();
            kept.retain(|(index, _)| !indexes.contains(index));
            assert!(kept.len() <= 8 && kept[0].0 == n * 10);
        }
        let mut gaps: Vec<u64> = kept.windows(2).map(|two| two[0].0 - two[1].0).collect();
        gaps.push(kept.last().unwrap().0);
        assert!(gaps.iter().all(|gap| *gap <= 10_000 / 2), "{gaps:?}");
    }

    #[test]
    fn bytes_are_bounded_but_for_the_newest_two() {
        let kept: Vec<(u64, u64)> = (1..=10).rev().map(|n| (n, 100)).collect();
        assert_eq!(superfluous(&kept, 64, 1000), Vec::<usize>::new());
        assert_eq!(superfluous(&kept, 64, 450).len(), 6);
        let gone = superfluous(&kept, 64, 0);
        assert!(gone.len() == 8 && !gone.contains(&0) && !gone.contains(&1));
    }
}
