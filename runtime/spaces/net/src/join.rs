//! Joining a space: a node with a ticket asks a member to have it admitted.
//!
//! The stream carries one request and one reply, both as JSON. The node is a member once the log admits it, which takes
//! an open ticket with the hash of the request's secret. A node that only wants to observe the space sends the same
//! request on a stream of another protocol, and is put on the space's roll.

use super::bans::is_barred;
use super::ticket::Ticket;
use super::{Net, peer_address, roll};
use crate::framing::{receive_json, send_json};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};
use synod_api::hex::{fixed, hex, unhex};
use synod_api::{Code, error};
use synod_bridge::{Bridge, PeerId, Stream};
use synod_core::apply::{MemberRole, Membership, Outcome, Refusal};
use synod_core::command::{Admit, Command, MAX_NAME_BYTES};
use synod_core::group::Place;
use synod_core::group::observer::{Anchor, Roll, observers_key};
use synod_core::level::Level;
use synod_space::{Ended, Space};
use synod_store::folder::{PlaceText, Voucher};
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

/// The stream's protocol, for members.
pub(super) const STREAM: &str = "synod/join/1";
/// The same, for observers.
pub(super) const OBSERVER_STREAM: &str = "synod/join/observer/1";
/// How long to wait for a connection if no address of the ticket works.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a request is repeated that gets no reply.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a member that is asked waits for the election of a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(4);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct JoinRequest {
    pub(super) space: String,
    pub(super) secret: String,
    pub(super) node: String,
    pub(super) nonce: String,
    /// The highest feature level that the sender supports. Releases up to 0.2 do not say.
    #[serde(default)]
    pub(super) level: Option<u32>,
    /// Takes the place of the secret if the sender is a member that has lost its log.
    #[serde(rename = "again", default, skip_serializing_if = "Option::is_none")]
    pub(super) proof: Option<MemberProof>,
}

/// The proof that the sender is a member.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct MemberProof {
    /// The token of frames from the sender to the receiver.
    pub(super) token: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Reply<W> {
    Welcome(W),
    #[serde(rename = "no")]
    Rejected {
        why: String,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Welcome {
    member: u64,
    generation: u64,
    key: String,
    /// Members' ids in the network, by Raft id.
    members: BTreeMap<u64, String>,
    /// Releases up to 0.5.0 give none.
    #[serde(default)]
    vouchers: Vec<Voucher>,
}

#[derive(Debug, Serialize, Deserialize)]
struct ObserverWelcome {
    generation: u64,
    key: String,
    /// The log position at which these are the voters.
    at: PlaceText,
    /// The voters' ids in the network.
    voters: Vec<String>,
}

/// The result of [`follow`].
#[derive(Debug)]
pub struct Followed {
    /// How often the space was recovered.
    pub generation: u64,
    /// The observers' key.
    pub key: [u8; 32],
    /// A log position with the voters there, whose signatures the observer trusts at first.
    pub anchor: Anchor,
}

/// The result of [`join`].
#[derive(Debug)]
pub struct Joined {
    /// The node's Raft id.
    pub member: u64,
    /// How often the space was recovered.
    pub generation: u64,
    /// The members' key.
    pub key: [u8; 32],
    /// The members' ids in the network, by Raft id.
    pub members: BTreeMap<u64, Bytes>,
    /// What proves the admission to members that are behind.
    pub vouchers: Vec<Voucher>,
}

/// Why a node could not join.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The ticket is of another network.
    #[error("{0}")]
    Network(&'static str),
    /// The ticket's member cannot be reached.
    #[error(
        "no member of the space {space} can be reached: {why}; is it running, and may this machine connect \
         to it? `--peer ADDRESS` names another address of it. If it is behind NAT, give both nodes an introducer as \
         `--peer`"
    )]
    Unreachable {
        /// The space's name.
        space: String,
        /// What was tried.
        why: String,
    },
    /// The member has rejected the request.
    #[error("the space has not admitted this node: {0}")]
    Rejected(String),
    /// The member's reply is invalid.
    #[error("the member's answer cannot be used: {0}")]
    Reply(String),
}

/// Joins a space as a member.
pub fn join<'a>(
    net: &'a Net,
    ticket: &'a Ticket,
    node: &'a str,
    nonce: [u8; 16],
) -> BoxFuture<'a, Result<Joined, JoinError>> {
    Box::pin(async move { joined(request(net, ticket, node, nonce, STREAM).await?) })
}

/// Joins a space as an observer.
pub async fn follow(net: &Net, ticket: &Ticket, node: &str) -> Result<Followed, JoinError> {
    let welcome: ObserverWelcome = request(net, ticket, node, [0; 16], OBSERVER_STREAM).await?;
    let wrong = || JoinError::Reply("it has no key, no place or no voters".to_owned());
    let key = fixed(&welcome.key).ok_or_else(wrong)?;
    let bytes = |text: &String| Some(Bytes::from(unhex(text)?));
    let voters = welcome.voters.iter().map(bytes).collect::<Option<BTreeSet<_>>>();
    let voters = voters.filter(|voters| !voters.is_empty()).ok_or_else(wrong)?;
    let place = welcome.at.read().ok_or_else(wrong)?;
    let generation = welcome.generation;
    Ok(Followed { generation, key, anchor: Anchor { place, voters } })
}

/// Sends a request to the ticket's member until it replies.
async fn request<W: DeserializeOwned>(
    net: &Net,
    ticket: &Ticket,
    node: &str,
    nonce: [u8; 16],
    stream: &str,
) -> Result<W, JoinError> {
    check_network(net, ticket)?;
    let unreachable = |why: String| JoinError::Unreachable { space: ticket.name.clone(), why };
    let peer = PeerId::from_bytes(&ticket.peer).map_err(|e| JoinError::Reply(e.to_string()))?;
    let bridge = net.bridge().ok_or_else(|| unreachable("the network is down".to_owned()))?;
    let request = JoinRequest {
        space: hex(&ticket.space),
        secret: hex(&ticket.secret),
        node: node.to_owned(),
        nonce: hex(&nonce),
        level: Some(Level::SUPPORTED.0),
        proof: None,
    };
    let until = Instant::now() + REQUEST_TIMEOUT;
    let reply = loop {
        connect(bridge, peer, ticket).await.map_err(unreachable)?;
        // If both nodes connect at the same time, one connection is closed, and what was sent on it is lost. The nonce
        // makes repeated requests admit the node once.
        match send_request(bridge, peer, &request, stream).await {
            Ok(reply) => break reply,
            Err(e) if Instant::now() >= until => return Err(unreachable(e.to_string())),
            Err(e) => tracing::debug!("the request to join is sent again: {e}"),
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    };
    match reply {
        Reply::Rejected { why } => Err(JoinError::Rejected(why)),
        Reply::Welcome(welcome) => Ok(welcome),
    }
}

/// Decodes the reply to a node that was admitted.
pub(super) fn joined(welcome: Welcome) -> Result<Joined, JoinError> {
    let wrong = || JoinError::Reply("it has no key or no members".to_owned());
    let key = fixed(&welcome.key).ok_or_else(wrong)?;
    let bytes = |(id, text): (u64, String)| Some((id, unhex(&text)?.into()));
    let members = welcome.members.into_iter().map(bytes).collect::<Option<_>>();
    let Welcome { member, generation, vouchers, .. } = welcome;
    Ok(Joined { member, generation, key, members: members.ok_or_else(wrong)?, vouchers })
}

fn check_network(net: &Net, ticket: &Ticket) -> Result<(), JoinError> {
    match (&net.network, &ticket.network) {
        (ours, theirs) if ours == theirs => Ok(()),
        (None, Some(_)) => Err(JoinError::Network(
            "the ticket is for a private network: start this node with its key, by --private \
             KEYFILE",
        )),
        (Some(_), None) => Err(JoinError::Network(
            "the ticket is for a network without a key, and this node was started with --private: \
             to join, start it with --open, which lets any peer connect",
        )),
        _ => Err(JoinError::Network(
            "the ticket is for another private network: start this node with that network's key, \
             by --private KEYFILE",
        )),
    }
}

pub(super) async fn send_request<W: DeserializeOwned>(
    bridge: &Bridge,
    peer: PeerId,
    request: &JoinRequest,
    stream: &str,
) -> io::Result<Reply<W>> {
    let mut stream = bridge.open(peer, stream).await.map_err(io::Error::other)?;
    send_json(&mut stream, request).await?;
    receive_json(&mut stream).await
}

/// Connects to a ticket's member at any of its addresses.
async fn connect(bridge: &Bridge, peer: PeerId, ticket: &Ticket) -> Result<(), String> {
    if bridge.free(peer, synod_bridge::Lane::Urgent).is_some() {
        return Ok(());
    }
    let addresses = ticket.addresses.iter().filter_map(|text| peer_address(text, peer).ok());
    let addresses: Vec<_> = addresses.collect();
    if addresses.is_empty() {
        return Err(format!("{peer} has no address in the ticket"));
    }
    let Err(why) = bridge.reach(peer, addresses.clone()).await else {
        // The address book keeps it for the node's next start.
        let dialed = bridge.connections().into_iter().find(|it| it.peer == peer && !it.inbound);
        if let Some(address) = dialed.map(|it| it.address).or(addresses.into_iter().next()) {
            drop(bridge.add(address).await);
        }
        return Ok(());
    };
    // mDNS may find the peer, or the peer may connect to this node.
    let found = timeout(DISCOVERY_TIMEOUT, bridge.wait_connected(peer)).await;
    let hosts: BTreeSet<_> = addresses.iter().filter_map(synod_bridge::ip).collect();
    let hosts = hosts.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    found.map_err(|_| format!("at {hosts}: {why}"))
}

/// Answers a node that wants to join.
pub(super) async fn serve(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let request: JoinRequest = receive_json(&mut stream).await?;
    let admitted = tokio::select! {
        biased;
        // A member that has gone may come back with its log, and must not lose its vote then.
        _ = stream.read_u8(), if request.proof.is_some() => return Ok(()),
        admitted = admit(net, peer, &request) => admitted,
    };
    let reply = match admitted {
        Ok(welcome) => Reply::Welcome(welcome),
        Err(why) => {
            tracing::warn!("{peer} ({}) was not admitted: {why}", request.node);
            Reply::Rejected { why }
        }
    };
    send_json(&mut stream, &reply).await
}

/// Answers a node that wants to observe.
pub(super) async fn serve_observer(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let request: JoinRequest = receive_json(&mut stream).await?;
    let reply = match admit_observer(net, peer, &request).await {
        Ok(welcome) => {
            tracing::info!("{peer} ({}) observes a space", request.node);
            Reply::Welcome(welcome)
        }
        Err(why) => {
            tracing::warn!("{peer} ({}) was not admitted as an observer: {why}", request.node);
            Reply::Rejected { why }
        }
    };
    send_json(&mut stream, &reply).await
}

async fn admit_observer(
    net: &Net,
    peer: PeerId,
    request: &JoinRequest,
) -> Result<ObserverWelcome, String> {
    let malformed = || "the join request is malformed".to_owned();
    let id: [u8; 32] = fixed(&request.space).ok_or_else(malformed)?;
    let secret: [u8; 16] = fixed(&request.secret).ok_or_else(malformed)?;
    let ticket = *blake3::hash(&secret).as_bytes();
    let Some((space, key)) = net.routes.find(&id) else { return Err(NO_TICKET.to_owned()) };
    check_name(&request.node)?;
    let (peer, (_, membership)) = (Bytes::from(peer.to_bytes()), newest_membership(&space).await?);
    // One that is on the roll repeats its request. Its ticket may have been valid once only.
    let is_new = |roll: &Roll| !roll.observers().contains_key(&peer);
    if is_new(&space.roll()) {
        check_ticket(&space, &membership, &space.roll(), &peer, &ticket)?;
        check_level(&space, request.level)?;
        if membership.of_peer(&peer).is_some() {
            return Err(STILL_MEMBER.to_owned());
        }
        let admit = |roll: &Roll| {
            let membership = space.membership();
            if !is_new(roll) {
                return Ok(Vec::new());
            }
            check_ticket(&space, &membership, roll, &peer, &ticket)
                .map_err(|why| error(Code::Join, why))?;
            Ok(roll.admit((&peer, &request.node), &ticket, &membership))
        };
        roll::change(&space, admit).await.map_err(|e| e.message)?;
        // Unlike a member's admission, the change does not fail if the ticket was revoked on its way.
        if !space.membership().tickets().contains_key(&ticket) {
            let dropped = roll::drop_observers(&space, std::slice::from_ref(&peer)).await;
            return Err(dropped.map_or_else(|e| e.message, |()| NO_TICKET.to_owned()));
        }
    }
    let (place, membership) = space.place_and_members().await.ok_or(CLOSING)?;
    let voters = membership.members().values().filter(|member| member.part == MemberRole::Voter);
    Ok(ObserverWelcome {
        generation: membership.generation(),
        key: hex(&observers_key(&key)),
        at: PlaceText::of(&place),
        voters: voters.map(|member| hex(&member.peer)).collect(),
    })
}

fn check_name(node: &str) -> Result<(), String> {
    if node.is_empty() || node.len() > MAX_NAME_BYTES {
        return Err(format!("a node's name has 1 to {MAX_NAME_BYTES} bytes"));
    }
    Ok(())
}

/// Checks that a ticket admits a peer. The membership counts only the uses of members, and the roll those of observers.
fn check_ticket(
    space: &Space,
    membership: &Membership,
    roll: &Roll,
    peer: &[u8],
    hash: &[u8; 32],
) -> Result<(), &'static str> {
    let ticket = membership.tickets().get(hash);
    let ticket = ticket.filter(|it| it.until >= space.time() && it.uses > roll.uses_of(hash));
    if is_barred(membership, peer, ticket.ok_or(NO_TICKET)?) { Err(BARRED) } else { Ok(()) }
}

/// Returns the members and tickets with all that has happened on other members, such as a revocation or a removal.
async fn newest_membership(space: &Space) -> Result<(Place, Membership), &'static str> {
    let until = Instant::now() + ELECTION_TIMEOUT;
    while space.quorum_index().await.is_none() {
        if Instant::now() >= until {
            return Err(NO_QUORUM);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    space.place_and_members().await.ok_or(CLOSING)
}

/// A node that was removed while it was away does not know that, and has no quorum for good.
const NO_QUORUM: &str = "no quorum of the space can be reached from here: try again, or, if the node that printed the ticket \
                         was removed since, ask a member for another (synod space ticket)";
const CLOSING: &str = "the space is being closed here: try again";
const STILL_MEMBER: &str =
    "it is still a member of the space: remove it first (synod space remove)";
const BARRED: &str = "it was removed from the space after its ticket was issued: ask for a new one (synod space ticket)";
/// The reply to an invalid ticket. It is the same for an unknown space, so that it does not reveal which spaces exist.
const NO_TICKET: &str = "its ticket is not valid (unknown, expired, revoked or used; removing a node revokes \
     all tickets): ask for another (synod space ticket)";

async fn admit(net: &Net, peer: PeerId, request: &JoinRequest) -> Result<Welcome, String> {
    let malformed = || "the join request is malformed".to_owned();
    let id: [u8; 32] = fixed(&request.space).ok_or_else(malformed)?;
    let nonce: [u8; 16] = fixed(&request.nonce).ok_or_else(malformed)?;
    check_name(&request.node)?;
    if let Some(proof) = &request.proof {
        let token = fixed(&proof.token).ok_or_else(malformed)?;
        return readmit(net, peer, (id, token), (&request.node, nonce), request.level).await;
    }
    let secret: [u8; 16] = fixed(&request.secret).ok_or_else(malformed)?;
    let Some((space, key)) = net.routes.find(&id) else { return Err(NO_TICKET.to_owned()) };
    let ticket = *blake3::hash(&secret).as_bytes();
    let (peer, membership) = (Bytes::from(peer.to_bytes()), space.membership());
    if membership.joined(&peer, &nonce).is_some() {
        // The request is repeated, since the reply was lost. The ticket may have been valid once only.
        return welcome(net, &space, key, &peer, &nonce);
    }
    let open = membership.tickets().get(&ticket).filter(|it| it.until >= space.time());
    open.ok_or(NO_TICKET)?;
    let (_, membership) = newest_membership(&space).await?;
    // A copy of this request may have used the ticket up meanwhile.
    if membership.joined(&peer, &nonce).is_none() {
        check_ticket(&space, &membership, &space.roll(), &peer, &ticket)?;
    }
    let (node, after) = (request.node.clone(), space.feed().applied());
    let admit = Admit { peer: peer.clone(), node, nonce, ticket: Some(ticket), after };
    commit(&space, admit, request.level).await?;
    welcome(net, &space, key, &peer, &nonce)
}

/// Admits a member that has lost its log, under a new Raft id.
async fn readmit(
    net: &Net,
    peer: PeerId,
    (id, token): ([u8; 32], [u8; 16]),
    (node, nonce): (&str, [u8; 16]),
    level: Option<u32>,
) -> Result<Welcome, String> {
    let no_member = "the space is not open there either, or this node is no member of it any more and has to leave it \
                     (synod space leave) before it joins by a new ticket";
    let no_leader = "the space is open there, and has no leader";
    let space = net.routes.space_of(peer, &token).filter(|space| space.id() == id);
    let space = space.ok_or(no_member)?;
    let (_, key) = net.routes.find(&id).ok_or(no_member)?;
    let (peer, membership) = (Bytes::from(peer.to_bytes()), space.membership());
    if membership.joined(&peer, &nonce).is_none() {
        // Without a leader, a node that has restarted may not have applied the admission yet.
        let unknown = if space.leaderless_for().is_some() { no_leader } else { no_member };
        membership.of_peer(&peer).filter(|(_, m)| m.node == node).ok_or(unknown)?;
        // A proposal would wait for a quorum, and could not be taken back if the node's repaired log makes one.
        newest_membership(&space)
            .await
            .map_err(|_| "no quorum of the other voters can be reached")?;
        let (node, after) = (node.to_owned(), space.feed().applied());
        let admit = Admit { peer: peer.clone(), node, nonce, ticket: None, after };
        commit(&space, admit, level).await?;
    }
    welcome(net, &space, key, &peer, &nonce)
}

fn check_level(space: &Space, supported: Option<u32>) -> Result<(), String> {
    let (level, supported) = (space.level(), supported.map_or(Level::FIRST, Level));
    if supported < level {
        return Err(format!(
            "the space has feature level {level}, and the node supports {supported}: upgrade its Synod"
        ));
    }
    Ok(())
}

async fn commit(space: &Space, mut admit: Admit, supported: Option<u32>) -> Result<(), String> {
    loop {
        check_level(space, supported)?;
        match space.commit(&Command::Admit(admit.clone())).await {
            Some(Ended::Applied(Outcome::Committed(_))) => return Ok(()),
            // The level has risen meanwhile.
            Some(Ended::Applied(Outcome::Refused(at, Refusal::TooOld))) => admit.after = at,
            Some(Ended::Applied(Outcome::Refused(_, why))) => return Err(why.to_string()),
            Some(Ended::NotProposed(why)) => return Err(why.to_string()),
            None => return Err("the space has not answered in time: try again".to_owned()),
        }
    }
}

fn welcome(
    net: &Net,
    space: &Space,
    key: [u8; 32],
    peer: &[u8],
    nonce: &[u8; 16],
) -> Result<Welcome, String> {
    let membership = space.membership();
    let joined = membership.joined(peer, nonce);
    let (member, _) =
        joined.ok_or("it was removed right after it was admitted: ask for another ticket")?;
    let members = membership.members().iter().map(|(&id, m)| (id, hex(&m.peer))).collect();
    let vouchers = net.vouchers.issue(&space.id(), member, peer);
    Ok(Welcome { member, generation: membership.generation(), key: hex(&key), members, vouchers })
}
