//! Closing tunnels, so that what they have captured still reaches their spaces.
//!
//! The [`Closer`] undoes a tunnel in the order that loses nothing, and keeps what outlasts it. The caller takes the tunnel
//! out of the table first.

use super::Open;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use synod_udp_shim::network::Kept;
use tokio::task::{AbortHandle, spawn_blocking};
use tokio::time::sleep;

#[derive(Default)]
pub(super) struct Closer {
    /// Group memberships of removed tunnels, kept for applications that depend on them.
    kept: Arc<Mutex<Kept>>,
    /// Which datagrams the node's stop has kept from their spaces.
    lost_at_stop: Mutex<Vec<String>>,
}

impl Closer {
    pub(super) fn lost_at_stop(&self) -> Vec<String> {
        self.lost_at_stop.lock().clone()
    }

    /// Closes tunnels together with their ordering, and notes what is lost.
    pub(super) async fn close_at_stop(&self, open: Vec<Open>, drain_time: impl Fn() -> Duration) {
        let orderings: Vec<_> = open.iter().filter_map(|it| it.shared.ordering.clone()).collect();
        self.close(open).await;
        let lost = join_all(orderings.iter().map(async |ordering| {
            Some(format!("tunnel {}: {}", ordering.by.tunnel, ordering.finish(drain_time()).await?))
        }));
        let lost = lost.await;
        self.lost_at_stop.lock().extend(lost.into_iter().flatten());
    }

    /// Closes tunnels, apart from their ordering. Their changes to the kernel are undone first, so that nothing is
    /// redirected to closed sockets. Returns remarks for the user.
    pub(super) async fn close(&self, open: Vec<Open>) -> Vec<String> {
        for one in &open {
            one.shared.topic().unsubscribe().await;
        }
        let kept = Arc::clone(&self.kept);
        let undone = spawn_blocking(move || {
            let (mut kept, mut groups) = (kept.lock(), Vec::new());
            kept.prune();
            let undo = |Open { shared, network, lans, tasks, .. }: Open| {
                groups.extend(network.into_iter().flat_map(|network| network.close(&mut kept)));
                lans.inspect(|lans| lans.close());
                (shared, tasks)
            };
            (open.into_iter().map(undo).collect::<Vec<_>>(), groups)
        });
        let (undone, groups) = undone.await.unwrap_or_default();
        join_all(undone.iter().map(async |(shared, tasks)| {
            if let Some(ordering) = &shared.ordering {
                ordering.quiet().await;
            }
            shared.close();
            tasks.iter().for_each(AbortHandle::abort);
            // One that is at work could still capture a datagram, and holds its sockets.
            while !tasks.iter().all(AbortHandle::is_finished) {
                sleep(Duration::from_millis(1)).await;
            }
        }))
        .await;
        groups.into_iter().map(still_joined).collect()
    }
}

fn still_joined(group: Ipv4Addr) -> String {
    format!(
        "programs here have joined {group} on lo while the tunnel was there: they receive it as \
         long as this node runs, so restart them"
    )
}
