//! Tests of linearizable reads that share their requests.

use super::*;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Waker};
use tokio::time::timeout;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_of_many_reads_sees_what_was_acknowledged_before_it() {
    const OVER: u64 = u64::MAX;
    let (_cluster, [a, b, _]) = Cluster::three().await;
    let acknowledged = Arc::new(AtomicU64::new(0));
    let read = |space: Space, acknowledged: Arc<AtomicU64>| async move {
        while let before = acknowledged.load(Ordering::SeqCst)
            && before != OVER
        {
            let index = space.read_index().await.unwrap();
            assert!(before <= index && index <= space.feed().applied(), "{before} {index}");
        }
    };
    let readers: Vec<_> =
        (0..8).map(|_| tokio::spawn(read(b.clone(), Arc::clone(&acknowledged)))).collect();
    let id = session(&a).await;
    for seq in 1..=100 {
        let index = committed(a.commit(&transaction(id, seq, vec![event(1)])).await);
        acknowledged.store(index, Ordering::SeqCst);
    }
    acknowledged.store(OVER, Ordering::SeqCst);
    for reader in readers {
        reader.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_that_is_not_polled_or_whose_runtime_ends_holds_up_no_other() {
    let (_cluster, [_, b, _]) = Cluster::three().await;
    let mut context = Context::from_waker(Waker::noop());
    let other = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let (mut orphan, left) = (pin!(b.read_index()), pin!(b.read_index()));
    {
        let _within = other.enter();
        assert!(orphan.as_mut().poll(&mut context).is_pending());
    }
    other.shutdown_background();
    assert_eq!(timeout(TIMEOUT, orphan).await, Ok(None));
    let _ = left.poll(&mut context);
    assert!(timeout(TIMEOUT, b.read_index()).await.unwrap().is_some());
}
