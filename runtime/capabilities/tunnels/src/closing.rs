//! Closing tunnels, so that what they have captured still reaches their spaces.

use super::{Open, Tunnels};
use futures_util::future::join_all;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, spawn_blocking};
use tokio::time::sleep;

impl Tunnels {
    /// Closes all tunnels. They are opened again at the next start.
    pub(super) async fn shut_down(&self) {
        let _changing = self.changing.lock().await;
        let running = std::mem::take(&mut *self.lock());
        if let Some(watch) = self.monitor_watch.get() {
            watch.abort();
        }
        let open: Vec<Open> = running.into_values().filter_map(|it| it.open.ok()).collect();
        let orderings: Vec<_> = open.iter().filter_map(|it| it.shared.ordering.clone()).collect();
        self.close(open).await;
        let lost = join_all(orderings.iter().map(async |ordering| {
            Some(format!(
                "tunnel {}: {}",
                ordering.by.tunnel,
                ordering.finish(self.drain_time()).await?
            ))
        }));
        let lost = lost.await;
        self.lost_at_stop.lock().extend(lost.into_iter().flatten());
    }

    pub(super) fn drain_time(&self) -> Duration {
        self.host.get().map(|it| it.drain_time()).unwrap_or_default()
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
