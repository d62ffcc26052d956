//! Answering the other members of a space.

use super::keeper::catch_up;
use super::wire::{Ask, MAX_LISTED, Reply, Request};
use crate::access::may_have;
use crate::files::Files;
use crate::names::printable;
use crate::types::{Audience, Hash, Offer};
use crate::wire::{MAX_REQUEST_BYTES, STEP_TIMEOUT, is_valid};
use std::io;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error, stopping};
use synod_bridge::{PeerId, Stream};
use synod_capability::wait_for_copies;
use synod_net::framing::read_message;
use synod_net::{Net, Place, send_json};
use tokio::time::timeout;

/// Serves a stream that a peer has opened.
pub(crate) async fn answer(
    files: Arc<Files>,
    net: Arc<Net>,
    peer: PeerId,
    mut stream: Stream,
) -> io::Result<()> {
    let request = timeout(STEP_TIMEOUT, read_message(&mut stream, MAX_REQUEST_BYTES)).await??;
    let reply = reply(&files, &net, peer, serde_json::from_slice(&request)?).await;
    send_json(&mut stream, &reply).await
}

async fn reply(
    files: &Arc<Files>,
    net: &Net,
    peer: PeerId,
    request: Request,
) -> Result<Reply, ErrorBody> {
    let Request { space: id, tokens, ask } = request;
    let is_member = may_have(net, peer, &tokens)(&Audience::Space(id));
    let space =
        net.spaces().into_iter().find(|it| is_member && it.id() == id.0 && !it.is_observed());
    let space =
        space.ok_or_else(|| error(Code::Refused, "it shares no such space with this node"))?;
    let host = files.host.get().ok_or_else(|| error(Code::Unreachable, "it is starting"))?;
    match ask {
        Ask::List(after) => {
            let listed = files.in_store(move |store| Ok(store.arrivals(id, after, MAX_LISTED)));
            listed.await.map(|(hashes, next)| Reply { hashes, next })
        }
        Ask::CatchUp => {
            let copying = catch_up(files, host, &space);
            wait_for_copies(space.name(), ask.patience(), copying).await.map(|()| Reply::default())
        }
        Ask::Keep { hash, size, index } => {
            let offer = Offer::of_blob(Hash(space.id()), hash, size);
            if !is_valid(&offer) {
                return Err(error(Code::TooLarge, "the blob exceeds the limit of 4 TiB"));
            }
            let node =
                net.nodes().node_of(peer).map_or_else(|| peer.to_string(), |it| printable(&it));
            let kept = async {
                files.blob_path(host, &space, hash, Some((Place { peer, node }, offer))).await?;
                // An index that the log never reaches would put the blob beyond every erasure.
                let mut applied = space.feed().follow();
                applied
                    .wait_for(|applied| *applied >= index)
                    .await
                    .map(drop)
                    .map_err(|_| stopping())?;
                files.renew_blob(&space, hash, index).await
            };
            let busy = |_| error(Code::Busy, "it is still fetching the blob");
            timeout(ask.patience(), kept).await.map_err(busy)?.map(|()| Reply::default())
        }
    }
}
