//! Who may take part in a tunnel: all nodes, those of `--peer`, the members of `--space`, or those that are both.

use crate::bound::BoundSpace;
use crate::file::File;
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
    space: Option<BoundSpace>,
    host: Arc<dyn Host>,
}

impl Admitted {
    pub(super) fn new(
        request: &TunnelRequest,
        file: &File,
        me: PeerId,
        host: &Arc<dyn Host>,
    ) -> Result<Self, ErrorBody> {
        let named = request.peers.iter().map(|peer| peer_id(peer)).collect::<Result<_, _>>();
        let named = named.map_err(|e| error(Code::Address, e.to_string()))?;
        Ok(Self {
            me,
            named,
            space: file.space(&request.name, request.space.as_ref()),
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
        }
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
