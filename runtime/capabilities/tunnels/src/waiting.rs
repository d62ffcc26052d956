//! Tunnels that only `mirror` can capture, of a node that has started before the host's network. They have no fallback,
//! and are opened when a card is up.

use super::Tunnels;
use super::request::check;
use crate::types::TunnelRequest;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use synod_capability::Host;
use synod_net::Net;
use synod_udp_shim::network::{Mode, UPKEEP_INTERVAL, cards_for};

const NO_CARD: &str = "only `mirror` can capture it, and no network interface is up with an \
    address: the tunnel opens as soon as one is";

impl Tunnels {
    /// Has a tunnel that could not be opened wait for a card, if one may help. Other captures are not tried again: `join`
    /// would take the port of a program that restarts.
    pub(super) fn open_later(self: &Arc<Self>, net: &Arc<Net>, host: &Arc<dyn Host>, name: &str) {
        let Some(request) = self.table.closed(name).filter(takes_mirror) else { return };
        if cards(&request).is_empty() {
            self.table.set_open(name, Err(NO_CARD.to_owned()));
        }
        tokio::spawn(Arc::clone(self).wait(Arc::clone(net), Arc::clone(host), request.name));
    }

    /// Tries once for each set of cards, since each attempt changes the host's rules and routes for a moment.
    async fn wait(self: Arc<Self>, net: Arc<Net>, host: Arc<dyn Host>, name: String) {
        let (mut last, mut tried) = (BTreeSet::new(), BTreeSet::new());
        loop {
            tokio::time::sleep(UPKEEP_INTERVAL).await;
            let _changing = self.changing.lock().await;
            let Some(request) = self.table.closed(&name) else { return };
            let now = cards(&request);
            // The default route, which chooses the card, comes a moment after the address.
            let is_settled = std::mem::replace(&mut last, now.clone()) == now;
            if !is_settled || now.is_empty() || now == tried {
                continue;
            }
            tried = now;
            let open =
                async { self.opener.open(&net, &host, &request, &self.store.read()?, None).await };
            let open = open.await.map_err(|e| e.message);
            match &open {
                Ok(_) => {
                    tracing::info!("tunnel {name}: opened, now that a network interface is up")
                }
                Err(why) => tracing::error!("tunnel {name}: {why}"),
            }
            self.table.set_open(&name, open);
            net.announce();
        }
    }
}

fn takes_mirror(request: &TunnelRequest) -> bool {
    request.capture.as_deref() == Some(Mode::Mirror.name())
        || (request.lans.is_empty()
            && check(request).is_ok_and(|groups| groups.destinations().is_err()))
}

/// The names of the cards that can serve a tunnel.
fn cards(request: &TunnelRequest) -> BTreeSet<String> {
    let broadcast = request.broadcast.then_some(Ipv4Addr::BROADCAST.into());
    cards_for(&request.groups.iter().copied().chain(broadcast).collect::<Vec<_>>())
}
