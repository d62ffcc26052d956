//! Answers other replicas, and admits them.

use super::Cluster;
use super::wire::{Answer, Question, STREAM};
use crate::members::changing::change_member;
use crate::members::{Roster, tickets};
use crate::spaces::Spaces;
use std::io;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, TicketRequest, error};
use synod_bridge::{PeerId, Stream};
use synod_core::group::forming::Standing;
use synod_net::{Net, Service, Serving, receive_json, send_json};

const TICKET_SECONDS: u64 = 120;
const NOT_ADMITTING: &str =
    "it waits to hear that no listed replica has another space: `synod status` there says more";

impl Service for Cluster {
    fn protocols(&self) -> &'static [&'static str] {
        &[STREAM]
    }

    fn serve(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        _: &'static str,
        mut stream: Stream,
    ) -> Serving {
        Box::pin(async move {
            let Question { proof, joiner } = receive_json(&mut stream).await?;
            if self.key.proof(peer, net.me()) != proof {
                return send_json(&mut stream, &None::<Answer>).await;
            }
            let (spaces, name) =
                (self.spaces.upgrade().ok_or(io::ErrorKind::NetworkDown)?, &self.config.space);
            let (mut space, founder) = match *self.standing.lock() {
                Standing::Has(id) => (Some(id), None),
                Standing::Lacks(founder) => (None, founder.map(|it| it.to_string())),
            };
            // By the folder, since the space may be closed.
            if spaces.folder.has_space(name) {
                space = Some(spaces.folder.existing_space(name).map_err(io::Error::other)?.1);
            }
            let (proof, node) = (self.key.proof(net.me(), peer).into(), net.node().to_owned());
            let ticket = match joiner {
                Some(_) if !self.admits(&spaces, &net) => Some(Err(NOT_ADMITTING.to_owned())),
                Some(joiner) => {
                    Some(admit(&spaces, name, net, (peer, &joiner)).await.map_err(|e| e.message))
                }
                None => None,
            };
            let (terms, is_asked) = (self.config.terms(), self.is_asked());
            let answer = Answer { proof, node, terms, space, founder, is_asked, ticket };
            send_json(&mut stream, &answer).await
        })
    }
}

/// Removes the member that a replica was before it lost its data, and returns a ticket for it.
async fn admit(
    spaces: &Spaces,
    name: &str,
    net: Arc<Net>,
    (peer, node): (PeerId, &str),
) -> Result<String, ErrorBody> {
    let roster = Roster { spaces, space: spaces.shared(Some(name))?, net };
    // A founder is a member only by its first command.
    let has_quorum = roster.space.quorum_index().await.is_some();
    if roster.space.membership().last_id() == 0 {
        return Err(error(Code::NoQuorum, "the cluster is still forming: try again"));
    }
    if !has_quorum {
        let why = "the space has no quorum; if most voters are lost for good, `synod space recover` it there";
        return Err(error(Code::NoQuorum, why));
    }
    let membership = roster.space.membership();
    for (id, old) in
        membership.members().iter().filter(|(_, it)| it.node == node && it.peer != peer.to_bytes())
    {
        if node == roster.net.node() || roster.net.is_connected(&old.peer) {
            let why = format!(
                "a member named {node} is still connected: each replica needs a --node of its own"
            );
            return Err(error(Code::Exists, why));
        }
        change_member(&roster, "remove", &id.to_string()).await?;
        tracing::warn!(
            "{name}: {node} is back without its data, and takes the place of member {id}"
        );
    }
    Ok(tickets::issue(
        &roster,
        TicketRequest { uses: Some(1), seconds: Some(TICKET_SECONDS), restricted: false },
    )
    .await?
    .ticket)
}
