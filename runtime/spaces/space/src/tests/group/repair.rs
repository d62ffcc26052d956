//! Tests of states that are made again after the beginning of the log is gone.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_state_is_made_again_from_outlives_what_is_to_be_forgotten() {
    let (_cluster, [a, b, c]) = Cluster::three().await;
    forget_the_past(&[&a, &b, &c]).await;
    break_state(&b);
    // Snapshots of the wrong state do not replace the last right one.
    for nonce in 1..4 {
        write(&c, nonce, 5).await;
        snapshot(&b).await;
    }
    until("it to be found", || b.rebuild_reason().is_some()).await;
    assert!(!has_module(&b).await);
    agree(&[&a, &b, &c]).await;
    assert!(b.inner.shared.agreed() > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_that_the_own_log_does_not_lead_to_is_had_from_who_has_signed_it() {
    let (cluster, [a, b, c]) = Cluster::three().await;
    forget_the_past(&[&a, &b, &c]).await;
    break_state(&b);
    let folder = cluster.folders["b"].path().join("snapshots");
    for file in std::fs::read_dir(&folder).unwrap() {
        std::fs::remove_file(file.unwrap().path()).unwrap();
    }
    write(&c, 1, 60).await;
    until("it to be made right", || b.rebuild_reason().is_some()).await;
    assert!(!has_module(&b).await);
    let sent = cluster.network.snapshots.lock().clone();
    assert!(sent.iter().any(|(from, to)| *to == peer("b") && *from != peer("b")), "{sent:?}");
    write(&b, 2, 5).await;
    agree(&[&a, &b, &c]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_state_that_was_sent_on_is_found_and_had_from_others() {
    // No marks are taken while the wrong state spreads.
    let mut cluster = Cluster::new();
    cluster.mark_schedule = MarkSchedule { every: 10_000, idle: Some(Duration::from_secs(3)) };
    let (mut cluster, spaces) = Cluster::three_of(cluster).await;
    forget_the_past(&spaces.each_ref()).await;
    let wrong = spaces.iter().find(|space| space.leader().role == "leader").unwrap();
    break_state(wrong);
    write(wrong, 1, 5).await;
    snapshot(wrong).await;
    let fourth = cluster.join(wrong, "d").await;
    let until_there = Instant::now() + TIMEOUT;
    while !has_module(&fourth).await {
        assert!(Instant::now() < until_there, "the wrong state did not spread");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(fourth.rebuild_reason().is_none() && wrong.rebuild_reason().is_none());
    until("the first to be found", || wrong.rebuild_reason().is_some()).await;
    until("the other to be found", || fourth.rebuild_reason().is_some()).await;
    assert!(!has_module(&fourth).await && !has_module(wrong).await);
    write(&fourth, 2, 5).await;
    let all: Vec<&Space> = spaces.iter().chain([&fourth]).collect();
    agree(&all).await;
}
