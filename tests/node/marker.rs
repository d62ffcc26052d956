//! Plants a marker in a space, and lets those outside record all that its nodes offer: no marker gets out, and no write in.
//!
//! The topics are those that the nodes announce, and the protocols those that they identify with or that the source names.
//! `SYNOD_BEFORE=BINARY` runs the nodes of another release.

use crate::group::{Place, SPACE, ticket};
use crate::hostile_peer::{bytes32, file};
use crate::nodes::spaces::wait_voters;
use crate::world::{SYNOD, TIMEOUT, wait_for};
use libp2p::core::{Transport, upgrade};
use libp2p::futures::StreamExt;
use libp2p::futures::future::join_all;
use libp2p::identity::Keypair;
use libp2p::swarm::{self, SwarmEvent};
use libp2p::{Swarm, gossipsub, noise, tcp, yamux};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_bridge::{Bridge, Config, Event, Identity, Lane, Multiaddr, PeerId};
use synod_core::apply::Chain;
use synod_core::command::Command;
use synod_core::group::observer::{GossipKey, Request, observers_key, proof};
use synod_core::group::{Frame, token};
use synod_net::framing::push_message;
use synod_net::ticket::Ticket;
use synod_sim::rng::Rng;
use tokio::runtime::Runtime;
use tokio::time::timeout;

const MARKER: &str = "marker_7f3a91";
/// What is written while the auditor may still read.
const EARLIER: &str = "earlier_5c20be";
/// What those outside try to write.
const INTRUDER: &str = "intruder_d41e08";
/// How long a stream may stay silent. Some protocols never end theirs.
const PATIENCE: Duration = Duration::from_secs(2);

/// The byte strings that a peer has received.
#[derive(Clone, Default)]
struct Tape(Arc<Mutex<Vec<Vec<u8>>>>);

impl Tape {
    fn record(&self, bytes: &[u8]) {
        self.0.lock().unwrap().push(bytes.to_vec());
    }

    fn all(&self) -> Vec<Vec<u8>> {
        self.0.lock().unwrap().clone()
    }

    /// Whether it has a text, in the clear or encrypted with one of the keys.
    fn has(&self, text: &str, keys: &[GossipKey]) -> bool {
        self.all().iter().any(|bytes| {
            let mut opened = keys.iter().filter_map(|key| key.open(bytes));
            contains(bytes, text) || opened.any(|it| contains(&it, text))
        })
    }
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|it| it == text.as_bytes())
}

fn framed(bytes: &[u8]) -> Vec<u8> {
    let mut message = Vec::new();
    push_message(&mut message, bytes).unwrap();
    message
}

fn framed_json(value: &Value) -> Vec<u8> {
    framed(value.to_string().as_bytes())
}

/// A stock libp2p peer that subscribes to every topic that its neighbours announce.
async fn listen_as_guest(addresses: Vec<Multiaddr>, topics: Tape, heard: Tape) {
    let key = Keypair::generate_ed25519();
    let transport = tcp::tokio::Transport::new(tcp::Config::default())
        .upgrade(upgrade::Version::V1)
        .authenticate(noise::Config::new(&key).unwrap())
        .multiplex(yamux::Config::default());
    let config = swarm::Config::with_tokio_executor().with_idle_connection_timeout(TIMEOUT);
    let id = key.public().to_peer_id();
    let signed = gossipsub::MessageAuthenticity::Signed(key);
    let gossip: gossipsub::Behaviour =
        gossipsub::Behaviour::new(signed, gossipsub::Config::default()).unwrap();
    let mut swarm = Swarm::new(transport.boxed(), gossip, id, config);
    addresses.into_iter().for_each(|address| swarm.dial(address).unwrap());
    loop {
        match swarm.select_next_some().await {
            SwarmEvent::Behaviour(gossipsub::Event::Subscribed { topic, .. }) => {
                topics.record(topic.as_str().as_bytes());
                drop(swarm.behaviour_mut().subscribe(&gossipsub::IdentTopic::new(topic.as_str())));
            }
            SwarmEvent::Behaviour(gossipsub::Event::Message { message, .. }) => {
                heard.record(&message.data);
            }
            _ => {}
        }
    }
}

/// Collects the string literals such as `"synod/join/1"`. Identify does not list the names of a node's own streams.
fn find_stream_names(folder: &Path, names: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            find_stream_names(&path, names);
        } else if path.extension().is_some_and(|it| it == "rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            let rests = text.split("\"synod/").skip(1).filter_map(|it| it.split('"').next());
            let is_name = |it: &&str| it.ends_with(|c: char| c.is_ascii_digit()) && it.len() < 40;
            names.extend(rests.filter(is_name).map(|rest| format!("synod/{rest}")));
        }
    }
}

/// What the removed nodes know.
struct Secrets {
    space: [u8; 32],
    members_key: [u8; 32],
    ticket: [u8; 16],
}

/// A peer that speaks the nodes' protocols, and records all that it gets.
struct Outsider {
    bridge: Bridge,
    targets: Vec<PeerId>,
    heard: Tape,
    _folder: tempfile::TempDir,
}

impl Outsider {
    async fn connect(identity: Identity, addresses: &[Multiaddr]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut config = Config::new(identity, folder.path().into());
        config.listen = vec!["/ip4/127.0.0.1/tcp/0".parse().unwrap()];
        config.mdns = false;
        let (bridge, mut events) = synod_bridge::start(config).unwrap();
        let heard = Tape::default();
        let tape = heard.clone();
        tokio::spawn(async move {
            while let Some(event) = events.recv().await {
                if let Event::Gossip { bytes, .. } | Event::Message { bytes, .. } = event {
                    tape.record(&bytes);
                }
            }
        });
        let mut targets = Vec::new();
        for address in addresses {
            targets.push(bridge.connect(address.clone()).await.unwrap());
        }
        Self { bridge, targets, heard, _folder: folder }
    }

    async fn subscribe(&self, announced: &Tape) {
        for topic in announced.all() {
            if let Some(topic) = String::from_utf8_lossy(&topic).strip_prefix("synod/topic/") {
                self.bridge.subscribe(topic).await.unwrap();
            }
        }
    }

    fn proofs(&self, secrets: &Secrets, to: PeerId) -> ([u8; 16], [u8; 16]) {
        let (from, to) = (self.bridge.id().to_bytes(), to.to_bytes());
        let key = &secrets.members_key;
        (token(key, 0, &from, &to), proof(&observers_key(key), &from, &to))
    }

    /// Sends a request on a stream of its own, and returns the answer.
    async fn ask(&self, to: PeerId, name: &str, request: &[u8]) -> Vec<u8> {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let mut answer = Vec::new();
        let exchange = async {
            let mut stream = self.bridge.open(to, name).await.ok()?;
            stream.write_all(request).await.ok()?;
            stream.shutdown().await.ok()?;
            stream.read_to_end(&mut answer).await.ok()
        };
        drop(timeout(PATIENCE, exchange).await);
        self.heard.record(&answer);
        answer
    }

    async fn ask_for_log(&self, secrets: &Secrets, to: PeerId) -> Vec<u8> {
        let request = whole_log(secrets).encode(&self.proofs(secrets, to).1);
        self.ask(to, "synod/observe/1", &framed(&request)).await
    }

    /// Asks all nodes for the keys of their announcements.
    async fn gossip_keys(&self, secrets: &Secrets) -> Vec<GossipKey> {
        let mut keys = Vec::new();
        for &to in &self.targets {
            let request = framed_json(&json!(hex(&self.proofs(secrets, to).1)));
            let answer = self.ask(to, "synod/heads/key/1", &request).await;
            let text = serde_json::from_slice::<String>(answer.get(4..).unwrap_or_default());
            keys.extend(text.ok().and_then(|text| fixed(&text)).map(GossipKey));
        }
        keys
    }

    /// Well-formed requests with each proof, and random bytes.
    fn requests(&self, secrets: &Secrets, to: PeerId) -> Vec<Vec<u8>> {
        let (of_member, of_observer) = self.proofs(secrets, to);
        let observing = [whole_log(secrets), Request::Snapshot, Request::Index];
        let mut all = Vec::from(observing.map(|it| framed(&it.encode(&of_observer))));
        let mut join = json!({
            "space": hex(&secrets.space), "secret": hex(&secrets.ticket), "node": INTRUDER,
            "nonce": hex(&[7; 16]), "level": u32::MAX,
        });
        all.push(framed_json(&join));
        join["again"] = json!({ "token": hex(&of_member) });
        all.extend([framed_json(&join), framed_json(&json!(hex(&of_observer)))]);
        for proof in [hex(&of_member), hex(&of_observer)] {
            let request =
                json!({"token": proof, "tokens": [proof], "gives": false, "is_survivor": false});
            all.push(framed_json(&request));
        }
        let mut random = Rng::new(1);
        all.push(framed(&(0..40).map(|_| random.number() as u8).collect::<Vec<_>>()));
        all
    }

    /// Sends each request on each stream, and proposes a command.
    async fn probe(&self, secrets: &Secrets, names: &BTreeSet<String>, to: PeerId) {
        let command = Command::OpenSession { label: INTRUDER.to_owned(), nonce: [7; 16] };
        let commands = vec![command.encode()];
        let propose = Frame::Propose { boot: 1, attempt: 1, first: 1, commands };
        for frame in [propose, Frame::WantState { first: 1 }] {
            let frame = frame.encode(&self.proofs(secrets, to).0);
            let _ = self.bridge.send(to, Lane::Normal, frame.to_vec());
        }
        let requests = self.requests(secrets, to);
        for name in names {
            for request in &requests {
                self.ask(to, name, request).await;
            }
        }
    }

    /// Sends the requests by each protocol that the nodes identify with. They may disconnect for that.
    async fn probe_identified(&self, secrets: &Secrets) {
        use libp2p::futures::{AsyncReadExt, AsyncWriteExt};
        let mut nodes = self.bridge.identified().await;
        nodes.retain(|it| self.targets.contains(&it.peer));
        assert!(!nodes.is_empty());
        let protocols = nodes.iter().flat_map(|it| it.protocols.iter().map(|name| (it.peer, name)));
        let probes = protocols.map(async |(to, protocol)| {
            let mut answer = Vec::new();
            let exchange = async {
                let mut stream = self.bridge.open_raw(to, protocol.clone()).await.ok()?;
                stream.write_all(&self.requests(secrets, to).concat()).await.ok()?;
                stream.close().await.ok()?;
                stream.read_to_end(&mut answer).await.ok()
            };
            drop(timeout(PATIENCE, exchange).await);
            self.heard.record(&answer);
        });
        join_all(probes).await;
    }
}

fn whole_log(secrets: &Secrets) -> Request {
    Request::Entries { before: 0, chain: Chain::of_space(secrets.space).hash }
}

fn started(name: &'static str) -> Place {
    let mut place = Place::new(name);
    place.binary = std::env::var("SYNOD_BEFORE").unwrap_or_else(|_| SYNOD.to_owned());
    place.start();
    place
}

fn log(place: &Place) -> String {
    place.world.run_ok(["log", "show", "--space", SPACE, "--json"])
}

#[test]
fn strangers_and_removed_nodes_get_no_marker_and_write_nothing() {
    let [alpha, beta, mut former, watcher, mut auditor] =
        ["alpha", "beta", "former", "watcher", "auditor"].map(started);
    alpha.node().post("/v1/spaces", &json!({ "name": SPACE }));
    let old = ticket(&alpha, json!({}));
    for (place, observe) in [(&beta, false), (&former, false), (&watcher, true), (&auditor, true)] {
        place.node().post("/v1/spaces/join", &json!({"ticket": old, "observe": observe}));
    }
    wait_voters(SPACE, 3, [alpha.node(), beta.node()]);
    let remove = |name: &str| {
        let path = format!("/v1/spaces/members/remove?space={SPACE}");
        alpha.node().ask("POST", &path, &json!({ "member": name })).unwrap()
    };
    assert_eq!(remove("former").0, 200);
    former.down();
    auditor.down();
    // The auditor knows one that was issued after that removal.
    let Ticket { space, secret, .. } = Ticket::parse(&ticket(&alpha, json!({}))).unwrap();
    let member = file(&former, &format!("spaces/{SPACE}/member.json"));
    let members_key = bytes32(member["key"].as_str().unwrap());
    let secrets = Secrets { space, members_key, ticket: secret };

    let runtime = Runtime::new().unwrap();
    let addresses = [&alpha, &beta, &watcher].map(|it| it.address().parse::<Multiaddr>().unwrap());
    let (topics, guest) = (Tape::default(), Tape::default());
    runtime.spawn(listen_as_guest(addresses.to_vec(), topics.clone(), guest.clone()));
    let own = |place: &Place| Identity::of_folder(&place.world.data).unwrap();
    let outsiders = [own(&auditor), own(&former), Identity::generate()]
        .map(|identity| runtime.block_on(Outsider::connect(identity, &addresses)));
    wait_for("the topic of the heads", || topics.has("synod/heads/", &[]));
    outsiders.iter().for_each(|it| runtime.block_on(it.subscribe(&topics)));

    // The means are sufficient: until its removal, the auditor reads along by gossip and by asking.
    let spy = &outsiders[0];
    let mut keys = Vec::new();
    wait_for("gossip that the auditor can read", || {
        keys = runtime.block_on(spy.gossip_keys(&secrets));
        alpha.try_broadcast(EARLIER);
        spy.heard.has(EARLIER, &keys)
    });
    wait_for("the log", || {
        contains(&runtime.block_on(spy.ask_for_log(&secrets, spy.targets[0])), EARLIER)
    });
    let removed = remove("auditor");

    alpha.world.run_ok(["import", &alpha.world.program("f.pl", &format!("fact({MARKER}).\n"))]);
    let module = json!({"name": "m", "text": format!("m({MARKER})."), "space": SPACE});
    alpha.node().post("/v1/modules", &module);
    let heads = || watcher.node().space(SPACE)["observed"]["heads"].as_u64().unwrap();
    let before = heads();
    wait_for("gossip that the other observer can read", || {
        alpha.try_broadcast(&format!("event({MARKER})"));
        heads() >= before + 5
    });
    wait_for("the marker at the other observer", || log(&watcher).contains(MARKER));

    let mut names = BTreeSet::new();
    find_stream_names(&Path::new(env!("CARGO_MANIFEST_DIR")).join("runtime"), &mut names);
    assert!(names.contains("synod/observe/1") && names.len() > 15, "{names:?}");
    runtime.block_on(async {
        for outsider in &outsiders {
            keys.extend(outsider.gossip_keys(&secrets).await);
        }
        let pairs = outsiders.iter().flat_map(|it| it.targets.iter().map(move |to| (it, *to)));
        join_all(pairs.map(|(outsider, to)| outsider.probe(&secrets, &names, to))).await;
        outsiders[2].probe_identified(&secrets).await;
    });

    let tapes = [&guest, &outsiders[0].heard, &outsiders[1].heard, &outsiders[2].heard];
    let who = ["a stock peer", "a removed observer", "a removed member", "a new identity"];
    let readers = who.iter().zip(tapes).filter(|(_, tape)| tape.has(MARKER, &keys));
    let readers: Vec<_> = readers.map(|(who, _)| who).collect();
    assert!(readers.is_empty(), "these have read the marker: {readers:?}");
    assert!(!guest.has(EARLIER, &[]) && !guest.all().is_empty());
    assert!(outsiders.iter().all(|it| it.heard.has("its ticket is not valid", &[])));
    assert_eq!(removed.0, 200, "{removed:?}");
    let members = alpha.members();
    let count = |kind: &str| members[kind].as_array().unwrap().len();
    assert_eq!((count("members"), count("observers")), (2, 1), "{members}");
    assert!(!log(&alpha).contains(INTRUDER));
}
