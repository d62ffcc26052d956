//! Snapshots that are damaged while their node runs.

use super::*;

/// Changes a byte near the end of the newest snapshot, where only a reader of the whole file finds it.
fn damage(space: &Space) -> Arc<Saved> {
    let saved = space.inner.snapshots.newest().unwrap();
    let mut bytes = std::fs::read(&saved.path).unwrap();
    let at = bytes.len() - 10;
    bytes[at] ^= 1;
    std::fs::write(&saved.path, bytes).unwrap();
    saved
}

fn is_intact(space: &Space) -> bool {
    let snapshots = &space.inner.snapshots;
    snapshots.verify(&snapshots.newest().unwrap()).is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_member_catches_up_although_all_snapshots_were_damaged() {
    let (mut cluster, [a, b, _]) = Cluster::three().await;
    cluster.stop("c");
    forget_the_past(&[&a, &b]).await;
    let _ = [&a, &b].map(damage);
    let c = cluster.start("c", 3, &[(1, "a"), (2, "b")]);
    let last = a.feed().applied();
    until("it to catch up", || {
        [&a, &b].iter().for_each(|space| space.sample(Instant::now()));
        c.feed().applied() >= last
    })
    .await;
    agree(&[&a, &b, &c]).await;
    let found = [&a, &b].map(|space| space.inner.snapshots.damage());
    assert!(found.iter().flatten().any(|(count, why)| *count == 1 && why.contains("damaged")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_is_replaced_in_time_for_the_next_start() {
    let mut cluster = Cluster::new();
    let a = cluster.found().await;
    forget_the_past(&[&a]).await;
    write(&a, 1, 3).await;
    let (damaged, facts) = (damage(&a), a.read_state(|state| state.kb().len()).await);
    a.sample(Instant::now() + Duration::from_secs(3600));
    until("a new snapshot", || is_intact(&a)).await;
    assert!(!damaged.path.exists());
    let info = a.info().await.unwrap();
    assert_eq!(info.damaged_snapshots, 1);
    assert!(info.near.iter().any(|warning| warning.contains("check this disk")), "{info:?}");
    // The limit of this test is not one that a start accepts.
    a.retention().set_own(Some(Retention::Everything)).unwrap();
    cluster.stop("a");
    let a = cluster.start("a", FOUNDER, &[]);
    assert_eq!(a.read_state(|state| state.kb().len()).await, facts);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn engines_and_observers_get_an_intact_snapshot() {
    let mut cluster = Cluster::new();
    let a = cluster.found().await;
    snapshot(&a).await;
    damage(&a);
    assert!(a.bases().base_snapshot().await.unwrap().is_some() && is_intact(&a));
    std::fs::remove_file(&a.inner.snapshots.newest().unwrap().path).unwrap();
    assert!(a.log_server().newest_snapshot().await.is_some() && is_intact(&a));
    assert_eq!(a.info().await.unwrap().damaged_snapshots, 2);
}
