//! The [signals](crate::signal) of peers.

use super::Shared;
use crate::signal::{Kind, Signal};
use crate::udp::Udp;
use std::time::Instant;
use synod_bridge::PeerId;
use synod_net::Place;

/// The last signal of a peer.
pub(super) struct Heard {
    pub(super) place: Place,
    pub(super) at: Instant,
    is_box: bool,
}

impl Shared {
    pub(crate) fn with_udp(self, udp: Option<Udp>) -> Self {
        Self { udp, ..self }
    }

    /// Handles a signal of a peer that may take part.
    pub(crate) fn receive_signal(&self, from: &Place, Signal { kind, is_box, .. }: Signal<'_>) {
        let Some(udp) = &self.udp else { return };
        let mut state = self.lock();
        state.heard.insert(from.peer, Heard { place: from.clone(), at: Instant::now(), is_box });
        // Without a link, the peer is provisional at best, and gets no answer.
        let Some(link) = state.links.values().find(|link| link.place.peer == from.peer) else {
            return;
        };
        match kind {
            Kind::Question => udp.signal(from.peer, Kind::Answer),
            Kind::Answer => link.note_answer(),
            Kind::Marked => link.note_marked(),
        }
        state.inbound.insert(from.peer);
    }

    /// Tells a peer that its stream has been read up to its marker.
    pub(crate) fn confirm_marker(&self, peer: PeerId) {
        if let Some(udp) = &self.udp {
            udp.signal(peer, Kind::Marked);
        }
    }

    /// Whether a peer's signals say that it is a box. `None` if it has sent none lately.
    pub(crate) fn signals_box(&self, peer: PeerId) -> Option<bool> {
        self.lock().heard.get(&peer).map(|heard| heard.is_box)
    }
}
