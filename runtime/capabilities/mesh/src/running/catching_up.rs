//! A node that has missed changes of the shared key hears of them by the space's log, but only from a leader. Until there is
//! one, it asks the members for their keys.

use super::Running;
use crate::rotation::ask_later;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_bridge::PeerId;
use synod_net::Net;
use tokio::time::sleep;

/// How often to look for members that do not answer.
const INTERVAL: Duration = Duration::from_secs(1);
/// How often one of these is asked, if it is connected.
const SILENT_INTERVAL: Duration = Duration::from_secs(5);
/// How often the others are asked meanwhile. The silent one is most likely just away.
const OTHERS_INTERVAL: Duration = Duration::from_secs(60);

/// Asks for later keys whenever a member does not answer, until the network is closed.
pub(super) async fn catch_up(running: Weak<Running>, net: Arc<Net>) {
    let mut asked: BTreeMap<PeerId, Instant> = BTreeMap::new();
    loop {
        sleep(INTERVAL).await;
        let Some(this) = running.upgrade() else { return };
        let due = this.to_ask(&net, &mut asked);
        let (space, network) = (this.space, this.config.name.clone());
        let Some(known) = this.rotation.newest() else { continue };
        // A member may take long to answer, and the network is not kept from closing by that.
        drop(this);
        join_all(due.into_iter().map(|peer| {
            let (running, net, network) = (&running, &net, &network);
            async move {
                let later = ask_later(net, (space, network), peer, known).await;
                if let (Ok(later), Some(this)) = (later, running.upgrade())
                    && this.rotation.hear(peer, later)
                {
                    this.wanted.notify_one();
                }
            }
        }))
        .await;
    }
}

impl Running {
    /// Returns the members whose turn it is, and notes that they are asked.
    fn to_ask(&self, net: &Net, asked: &mut BTreeMap<PeerId, Instant>) -> Vec<PeerId> {
        let (members, stats) = (self.members(), self.worker.plane().stats());
        let is_silent = |key| !stats.get(key).is_some_and(|it| it.is_proven);
        let is_connected = |peer: &PeerId| net.is_connected(&peer.to_bytes());
        asked.retain(|peer, _| is_connected(peer));
        if !members.iter().any(|member| is_silent(&member.key)) {
            return Vec::new();
        }
        let due = members.iter().filter(|member| {
            let interval = if is_silent(&member.key) { SILENT_INTERVAL } else { OTHERS_INTERVAL };
            asked.get(&member.peer).is_none_or(|at| at.elapsed() >= interval)
        });
        let due: Vec<PeerId> = due.map(|member| member.peer).filter(is_connected).collect();
        asked.extend(due.iter().map(|peer| (*peer, Instant::now())));
        due
    }
}
