//! Tables that are damaged while their node runs.

use super::*;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use synod_core::kb::{End, Indicator};

/// Writes enough for a table: the facts `big(Text)` with the clause orders from 0 to 11.
async fn fill(space: &Space) {
    let session = write(space, 50, 0).await;
    let fact: Bytes =
        Term::structure("big", [Term::string("x".repeat(450_000))]).encode().unwrap().into();
    for seq in 1..=12 {
        let assert = Op::Assert { end: End::Last, fact: fact.clone() };
        committed(Some(transact(space, session, seq, vec![assert]).await));
    }
}

/// Waits for a table and changes its first fact, leaving its length and time as they are, so that only a reader finds the damage.
async fn damage(space: &Space) {
    let table = |state: &State| state.kb().tables().find_map(|table| table.file());
    let mut number = None;
    until("a table", || {
        number = space.peek_state(table);
        number.is_some()
    })
    .await;
    let name = synod_core::kb::Table::file_name(number.unwrap());
    let path = space.inner.shared.disk().root().join("tables").join(name);
    let (file, meta) = (File::options().write(true).open(&path), fs::metadata(&path).unwrap());
    let file = file.unwrap();
    file.write_all_at(b"y", 1000).unwrap();
    file.set_modified(meta.modified().unwrap()).unwrap();
}

/// Asserts a fact and retracts a big one, so that the damage is met in the middle of the command.
async fn retract(space: &Space, nonce: u8, order: i64) {
    let session = write(space, nonce, 0).await;
    let retract = Op::Retract { predicate: Indicator::new("big", 1), order };
    committed(Some(transact(space, session, 1, vec![fact(7), retract]).await));
}

async fn count(space: &Space) -> Option<usize> {
    space.read_state(|state| state.kb().len()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_reaches_neither_a_command_nor_a_snapshot_nor_a_reader() {
    let mut cluster = Cluster::new();
    let a = cluster.found().await;
    fill(&a).await;
    damage(&a).await;
    retract(&a, 1, 0).await;
    assert_eq!((count(&a).await, a.scrubber().damaged_tables()), (Some(12), 1));

    damage(&a).await;
    let is_right = |state: &State| {
        let mut facts = state.kb().predicates().flat_map(|(_, it)| it.facts_after(None));
        facts.all(|(_, fact)| !fact.bytes.contains(&b'y'))
    };
    assert_eq!((a.read_state(is_right).await, a.scrubber().damaged_tables()), (Some(true), 2));

    write(&a, 2, 1).await;
    damage(&a).await;
    snapshot(&a).await;
    assert_eq!(a.scrubber().damaged_tables(), 3);
    let newest = a.inner.snapshots.newest().unwrap();
    assert!(is_right(&a.inner.snapshots.load_received(&newest.path).unwrap().0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_whose_snapshots_are_gone_too_takes_the_state_of_another() {
    let (_cluster, [a, b, c]) = Cluster::three().await;
    fill(&a).await;
    forget_the_past(&[&a, &b, &c]).await;
    let before = count(&a).await;
    for file in fs::read_dir(b.inner.shared.disk().root().join("snapshots")).unwrap() {
        // Retention may be removing it, too.
        drop(fs::remove_file(file.unwrap().path()));
    }
    damage(&b).await;
    retract(&a, 1, 0).await;
    until("it to be rebuilt", || {
        b.scrubber().damaged_tables() == 1 && b.check_reads(Reading::Own).is_ok()
    })
    .await;
    b.scrubber().wait_for_rebuild().await;
    agree(&[&a, &b, &c]).await;
    assert_eq!(count(&b).await, before);
}
