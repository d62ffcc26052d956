//! Who may take part in a tunnel: all nodes, those of `--peer`, the members of `--space`, or those that are both.

use crate::types::TunnelRequest;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::PeerId;
use synod_capability::Host;
use synod_net::peer_id;

pub(super) struct Admitted {
    me: PeerId,
    /// Empty for all.
    named: BTreeSet<PeerId>,
    space: Option<String>,
    host: Arc<dyn Host>,
}

impl Admitted {
    pub(super) fn new(
        request: &TunnelRequest,
        me: PeerId,
        host: &Arc<dyn Host>,
    ) -> Result<Self, ErrorBody> {
        let named = request.peers.iter().map(|peer| peer_id(peer)).collect::<Result<_, _>>();
        let named = named.map_err(|e| error(Code::Address, e.to_string()))?;
        Ok(Self { me, named, space: request.space.clone(), host: Arc::clone(host) })
    }

    /// Returns what says whether a peer may take part now.
    pub(super) fn now(&self) -> impl Fn(PeerId) -> bool {
        let space = self.space.as_ref().map(|name| self.space(name).ok());
        move |peer| {
            let is_member = |space: &Option<synod_space::Space>| {
                space.as_ref().is_some_and(|space| space.admits(&peer.to_bytes()))
            };
            (self.named.is_empty() || self.named.contains(&peer))
                && space.as_ref().is_none_or(is_member)
        }
    }

    /// Why nobody may take part, if that is so.
    pub(super) fn trouble(&self) -> Option<ErrorBody> {
        let name = self.space.as_ref()?;
        let why = self.space(name).err()?;
        Some(error(why.code, format!("--space {name}: {}", why.message)))
    }

    /// A node that is no member itself would never hear that another one is removed.
    fn space(&self, name: &str) -> Result<synod_space::Space, ErrorBody> {
        let space = self.host.shared_space(Some(name))?;
        match space.admits(&self.me.to_bytes()) {
            true => Ok(space),
            false => Err(error(
                Code::Removed,
                "this node is not a member of that space, so the tunnel exchanges nothing",
            )),
        }
    }
}
