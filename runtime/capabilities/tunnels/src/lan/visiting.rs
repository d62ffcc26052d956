//! The part of a host without `--lan` in reaching the devices behind boxes. The boxes tell it transit addresses, and the
//! private network has routes to these while somebody holds its lease.

use super::state::box_item;
use crate::running::Shared;
use std::sync::Arc;
use std::time::Duration;
use synod_capability::Host;

const INTERVAL: Duration = Duration::from_millis(200);

/// Holds the lease from the time that the tunnel has a box among its peers, until the tunnel is closed.
pub(crate) async fn visit(shared: Arc<Shared>, host: Arc<dyn Host>, space: Option<String>) {
    let item = box_item(shared.name());
    let is_box = |peer| match shared.net().and_then(|net| net.nodes().record_of(peer)) {
        Some(record) => record.tunnels.contains(&item),
        None => shared.signals_box(peer) == Some(true),
    };
    while !shared.peers().iter().any(|peer| is_box(peer.place.peer)) {
        tokio::time::sleep(INTERVAL).await;
    }
    let mut _network;
    loop {
        _network = host.private_network(space.as_deref());
        tokio::time::sleep(INTERVAL).await;
    }
}
