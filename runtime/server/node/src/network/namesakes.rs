//! Whether other nodes have a space of some name.
//!
//! A stream carries a [`Question`] as JSON, and then a [`Namesake`], or null if the node has no such space.

use crate::spaces::Spaces;
use crate::spaces::opening::check_name;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_api::hex::hex;
use synod_bridge::{Bridge, PeerId, Stream};
use synod_net::{Net, Service, Serving, receive_json, send_json};
use tokio::time::{sleep, timeout};

const STREAM: &str = "synod/namesake/1";
/// How long a peer may take to be connected.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// How long it may take to answer. That leaves time for two of its records in the directory.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Serialize, Deserialize)]
struct Question {
    space: String,
    /// The name of the node that asks.
    node: String,
}

/// A peer's space of the name that was asked for.
#[derive(Serialize, Deserialize)]
pub(crate) struct Namesake {
    /// The peer's name.
    pub(crate) node: String,
    /// The space's id, in hexadecimal.
    pub(crate) id: String,
    /// Whether the peer is known to be its only member.
    pub(crate) is_alone: bool,
    /// Whether a member has the name of the node that asks.
    has_asker: bool,
}

/// What the peers have said.
#[derive(Default)]
pub(crate) struct Survey {
    /// The spaces of peers that this node was told to connect with.
    of_chosen: Vec<Namesake>,
    /// Those of other peers, which may be anybody.
    of_others: Vec<Namesake>,
    /// Chosen peers that have spaces, and whose answer has not arrived.
    pub(crate) untold: Vec<String>,
    /// Whether a chosen peer was not heard.
    pub(crate) is_partial: bool,
}

impl Survey {
    /// Names are local, so a stranger's space counts only if this node seems to be in it.
    pub(crate) fn believed(&self) -> impl Iterator<Item = &Namesake> {
        self.of_chosen.iter().chain(self.of_others.iter().filter(|it| it.has_asker))
    }
}

enum Answer {
    Has(Namesake),
    Lacks,
    Untold(String),
}

/// Connects with the chosen peers, and asks them. With `discovery`, it also asks all others that are connected after that time.
pub(crate) async fn survey(net: &Net, space: &str, discovery: Option<Duration>) -> Survey {
    let Some(bridge) = net.bridge() else { return Survey::default() };
    let mut chosen = net.known_peers().await;
    chosen.retain(|known| known.wanted);
    let reached = chosen.iter().map(async |known| {
        if known.connected {
            return known.peer.clone();
        }
        let id = known.peer.as_ref().map(|id| format!("/p2p/{id}")).unwrap_or_default();
        let dials = known.addresses.iter().map(async |at| {
            timeout(DIAL_TIMEOUT, net.connect(&format!("{}{id}", at.address))).await.ok()?.ok()
        });
        join_all(dials).await.into_iter().flatten().next()
    });
    let (reached, ()) = tokio::join!(join_all(reached), sleep(discovery.unwrap_or_default()));
    let mut survey = Survey { is_partial: reached.contains(&None), ..Survey::default() };
    let chosen: BTreeSet<PeerId> =
        reached.iter().flatten().filter_map(|id| id.parse().ok()).collect();
    let mut peers = chosen.clone();
    if discovery.is_some() {
        peers.extend(bridge.connections().iter().map(|connection| connection.peer));
    }
    let answers = peers.iter().map(|peer| timeout(ANSWER_TIMEOUT, ask(net, bridge, *peer, space)));
    for (peer, answer) in peers.iter().zip(join_all(answers).await) {
        match (answer, chosen.contains(peer)) {
            (Ok(Answer::Has(found)), true) => survey.of_chosen.push(found),
            (Ok(Answer::Has(found)), false) => survey.of_others.push(found),
            (Ok(Answer::Untold(node)), true) => survey.untold.push(node),
            (Err(_), true) => survey.is_partial = true,
            _ => {}
        }
    }
    survey
}

async fn ask(net: &Net, bridge: &Bridge, peer: PeerId, space: &str) -> Answer {
    let question = Question { space: space.to_owned(), node: net.node().to_owned() };
    let asked = async {
        let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
        send_json(&mut stream, &question).await?;
        receive_json::<Option<Namesake>>(&mut stream).await
    };
    if let Ok(found) = asked.await {
        return found.map_or(Answer::Lacks, Answer::Has);
    }
    loop {
        match net.nodes().record_of(peer) {
            Some(record) if record.spaces.is_empty() => return Answer::Lacks,
            Some(record) => return Answer::Untold(record.node.clone()),
            None => sleep(POLL_INTERVAL).await,
        }
    }
}

/// Answers other nodes.
pub(super) struct Answering(pub(super) Weak<Spaces>);

impl Service for Answering {
    fn protocols(&self) -> &'static [&'static str] {
        &[STREAM]
    }

    fn serve(
        self: Arc<Self>,
        _: Arc<Net>,
        _: PeerId,
        _: &'static str,
        mut stream: Stream,
    ) -> Serving {
        Box::pin(async move {
            let question = receive_json(&mut stream).await?;
            let spaces = self.0.upgrade().ok_or_else(|| io::Error::other("the node has ended"))?;
            let found = namesake(&spaces, &question);
            send_json(&mut stream, &found).await
        })
    }
}

fn namesake(spaces: &Spaces, Question { space, node }: &Question) -> Option<Namesake> {
    check_name(space).ok()?;
    // By the folder, since the space may be closed, or not open yet.
    let (_, id) = spaces.folder.existing_space(space).ok()?;
    let membership = spaces.get(Some(space)).ok().map(|space| space.membership());
    let members = || membership.iter().flat_map(|it| it.members().values());
    Some(Namesake {
        node: spaces.folder.name.clone(),
        id: hex(&id),
        is_alone: members().map(|member| &member.node).eq([&spaces.folder.name]),
        has_asker: members().any(|member| member.node == *node),
    })
}
