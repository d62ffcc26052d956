//! Tests of snapshots on a real disk.

use super::*;

#[test]
fn a_snapshot_that_finds_the_disk_full_leaves_nothing_and_pauses_the_next() {
    let dir = tempfile::tempdir().unwrap();
    let snapshots = Snapshots::open(FsDisk::new(dir.path()), [7; 32]).unwrap();
    let (at, members) = (Position::default(), Bytes::new());
    let meta = Meta { space: [7; 32], index: 1, chain: [0; 32], at, members };
    drop(Writer::create(&snapshots.disk, folder(), &meta).unwrap());
    let full = DiskError { operation: "write", path: PathBuf::new(), why: Why::Full };
    snapshots.fail(&FileError::Disk(full).into());
    assert_eq!(snapshots.disk.list(folder()).unwrap(), [""; 0]);
    assert!(snapshots.pause.check(Instant::now(), 0).is_err());
}

#[test]
fn snapshots_are_read_while_others_remove_them() {
    let dir = tempfile::tempdir().unwrap();
    let snapshots = Snapshots::read_only(FsDisk::new(dir.path()), [7; 32]);
    let write_and_remove = || {
        let mut state = State::new([7; 32]);
        for _ in 0..100 {
            snapshots.write_now(&mut state, Position::default()).unwrap();
            snapshots.remove_before(u64::MAX).unwrap();
        }
    };
    std::thread::scope(|scope| {
        let writer = scope.spawn(write_and_remove);
        while !writer.is_finished() {
            snapshots.kept().unwrap();
            snapshots.load_before(|_| true).unwrap();
        }
    });
}
