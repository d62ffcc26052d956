//! Who may take part in a tunnel: the nodes that have its [key](crate::key); those of `--peer`, the members of `--space`, or
//! those that are both; or with `--open` all nodes.

use crate::bound::BoundSpace;
use crate::file::File;
use crate::key::{Key, Proof};
use crate::types::TunnelRequest;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;
use synod_capability::Host;
use synod_net::{Net, peer_id};

pub(super) struct Admitted {
    me: PeerId,
    /// Empty for all.
    named: BTreeSet<PeerId>,
    space: Option<BoundSpace>,
    key: Option<Key>,
    /// The peers that have proven the key. A record may expire while the tunnel goes on by UDP.
    proven: Mutex<BTreeSet<PeerId>>,
    net: Weak<Net>,
    host: Arc<dyn Host>,
}

impl Admitted {
    pub(super) fn new(
        request: &TunnelRequest,
        file: &File,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
    ) -> Result<Self, ErrorBody> {
        let named = request.peers.iter().map(|peer| peer_id(peer)).collect::<Result<_, _>>();
        let named = named.map_err(|e| error(Code::Address, e.to_string()))?;
        Ok(Self {
            me: net.me(),
            named,
            space: file.space(&request.name, request.space.as_ref()),
            key: request.key.as_ref().map(|key| Key::read(&request.name, key)).transpose()?,
            proven: Mutex::default(),
            net: Arc::downgrade(net),
            host: Arc::clone(host),
        })
    }

    /// Returns what says whether a peer may take part now.
    pub(super) fn now(&self) -> impl Fn(PeerId) -> bool {
        let space = self.space.as_ref().map(|bound| self.space(bound).ok());
        move |peer| {
            let is_member = |space: &Option<synod_space::Space>| {
                space.as_ref().is_some_and(|space| space.admits(&peer.to_bytes()))
            };
            (self.named.is_empty() || self.named.contains(&peer))
                && space.as_ref().is_none_or(is_member)
                && self.is_proven(peer)
        }
    }

    pub(super) fn has_key(&self) -> bool {
        self.key.is_some()
    }

    /// This node's proof of the key.
    pub(super) fn proof(&self) -> Option<Proof> {
        self.key.as_ref().map(|key| key.proof(self.me))
    }

    /// Checks a proof that a peer offers, and remembers the peer if it holds.
    pub(super) fn prove(&self, peer: PeerId, proof: Option<Proof>) -> bool {
        let holds = self.key.as_ref().zip(proof).is_some_and(|(key, it)| key.proof(peer) == it);
        if holds {
            self.proven.lock().insert(peer);
        }
        holds
    }

    /// Whether a peer has the key, or needs none.
    pub(super) fn is_proven(&self, peer: PeerId) -> bool {
        let Some(key) = &self.key else { return true };
        let is_known = self.proven.lock().contains(&peer);
        let offered = || key.offered(&self.net.upgrade()?.nodes().record_of(peer)?.tunnels);
        is_known || self.prove(peer, offered())
    }

    /// Why nobody may take part, if that is so.
    pub(super) fn trouble(&self) -> Option<ErrorBody> {
        let space = self.space.as_ref()?;
        let (name, why) = (&space.name, self.space(space).err()?);
        Some(error(why.code, format!("--space {name}: {}", why.message)))
    }

    /// A node that is no member itself would never hear that another one is removed.
    fn space(&self, bound: &BoundSpace) -> Result<synod_space::Space, ErrorBody> {
        let space = self.host.shared_space(Some(bound.find(&*self.host)?.name()))?;
        match space.admits(&self.me.to_bytes()) {
            true => Ok(space),
            false => Err(error(
                Code::Removed,
                "this node is not a member of that space, so the tunnel exchanges nothing",
            )),
        }
    }
}
