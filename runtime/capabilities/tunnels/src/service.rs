//! The tunnels' protocols between nodes.

use super::{Tunnels, agents, link, reachability, tcp, transport};
use std::sync::Arc;
use synod_bridge::{PeerId, Stream};
use synod_net::{Net, Record, Service, Serving};

impl Service for Tunnels {
    fn start(&self, net: &Arc<Net>) {
        self.net.get_or_init(|| Arc::downgrade(net));
    }

    fn protocols(&self) -> &'static [&'static str] {
        &[link::STREAM, reachability::STREAM, tcp::STREAM, agents::STREAM]
    }

    /// Frames are too many and too small to wake another thread for each of them.
    fn runs_on_bridge(&self, protocol: &str) -> bool {
        [link::STREAM, agents::STREAM].contains(&protocol)
    }

    fn serve(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        protocol: &'static str,
        stream: Stream,
    ) -> Serving {
        let node = net.node().to_owned();
        Box::pin(async move {
            match protocol {
                reachability::STREAM => reachability::serve(stream).await,
                agents::STREAM => {
                    self.agents.serve(&self.table, &self.host, &node, peer, stream).await
                }
                tcp::STREAM => tcp::serve(&self.table, peer, stream).await,
                _ => self.table.serve_frames(peer, stream, &self.is_resumed).await,
            }
        })
    }

    fn receive_gossip(
        &self,
        topic: &str,
        from: PeerId,
        bytes: &[u8],
    ) -> Option<Result<(), String>> {
        Some(self.table.receive_gossiped(from, transport::tunnel_of_topic(topic)?, bytes))
    }

    fn describe(&self, record: &mut Record) {
        record.tunnels = self.record_items();
    }

    fn record_changed(&self, before: Option<&Record>, now: &Record) {
        if before.map_or(&[][..], |before| &before.tunnels) != now.tunnels {
            self.opener.notify_peers_changed();
        }
    }
}
