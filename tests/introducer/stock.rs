//! The introducer with the rendezvous client of rust-libp2p, whose peers are guests.

use super::{address_of, json_of, split};
use crate::world::{Node, TIMEOUT, World, wait_for};
use libp2p::core::{Transport, upgrade};
use libp2p::futures::future::join_all;
use libp2p::futures::{AsyncReadExt, AsyncWriteExt, StreamExt};
use libp2p::identity::Keypair;
use libp2p::swarm::{self, SwarmEvent};
use libp2p::{Multiaddr, PeerId, StreamProtocol, Swarm, noise, tcp, yamux};
use libp2p_rendezvous::client::{Behaviour, Event};
use libp2p_rendezvous::{Cookie, ErrorCode, Namespace};
use synod_bridge::raw::{Host, Key};
use tokio::time::timeout;

/// Where the clients say that they are. Nobody dials it: no node reads their namespaces.
const AT: &str = "/ip4/127.0.0.1/tcp/1";

fn introducer() -> (World, Node, String) {
    let hub = World::on_loopback();
    let node = hub.up(&["--introducer"]);
    let at = address_of(&hub);
    (hub, node, at)
}

fn name(text: &str) -> Namespace {
    Namespace::new(text.to_owned()).unwrap()
}

struct Client {
    swarm: Swarm<Behaviour>,
    introducer: PeerId,
}

impl Client {
    async fn connect(at: &str) -> Self {
        let key = Keypair::generate_ed25519();
        let transport = tcp::tokio::Transport::new(tcp::Config::default())
            .upgrade(upgrade::Version::V1)
            .authenticate(noise::Config::new(&key).unwrap())
            .multiplex(yamux::Config::default());
        let config = swarm::Config::with_tokio_executor().with_idle_connection_timeout(TIMEOUT);
        let id = key.public().to_peer_id();
        let mut swarm = Swarm::new(transport.boxed(), Behaviour::new(key), id, config);
        swarm.add_external_address(AT.parse().unwrap());
        swarm.dial(at.parse::<Multiaddr>().unwrap()).unwrap();
        loop {
            match swarm.select_next_some().await {
                SwarmEvent::ConnectionEstablished { peer_id, .. } => {
                    return Self { swarm, introducer: peer_id };
                }
                SwarmEvent::OutgoingConnectionError { error, .. } => panic!("{error}"),
                _ => {}
            }
        }
    }

    fn id(&self) -> PeerId {
        *self.swarm.local_peer_id()
    }

    async fn answer(&mut self) -> Event {
        loop {
            match timeout(TIMEOUT, self.swarm.select_next_some()).await.unwrap() {
                SwarmEvent::Behaviour(Event::Expired { .. }) => {}
                SwarmEvent::Behaviour(event) => return event,
                _ => {}
            }
        }
    }

    /// Registers under all names at once. Returns the answers in any order.
    async fn register_all(
        &mut self,
        names: &[String],
        ttl: Option<u64>,
    ) -> Vec<Result<u64, ErrorCode>> {
        for text in names {
            self.swarm.behaviour_mut().register(name(text), self.introducer, ttl).unwrap();
        }
        let mut answers = Vec::new();
        while answers.len() < names.len() {
            answers.push(match self.answer().await {
                Event::Registered { ttl, .. } => Ok(ttl),
                Event::RegisterFailed { error, .. } => Err(error),
                other => panic!("{other:?}"),
            });
        }
        answers
    }

    async fn register(&mut self, name: &str, ttl: Option<u64>) -> Result<u64, ErrorCode> {
        self.register_all(&[name.to_owned()], ttl).await[0]
    }

    async fn discover(
        &mut self,
        namespace: Option<&str>,
        cookie: Option<Cookie>,
        limit: Option<u64>,
    ) -> Result<(Vec<PeerId>, Cookie), ErrorCode> {
        self.swarm.behaviour_mut().discover(namespace.map(name), cookie, limit, self.introducer);
        match self.answer().await {
            Event::Discovered { registrations, cookie, .. } => {
                assert!(registrations.iter().all(|it| it.record.addresses()[0].to_string() == AT));
                Ok((registrations.iter().map(|it| it.record.peer_id()).collect(), cookie))
            }
            Event::DiscoverFailed { error, .. } => Err(error),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn stock_clients_register_discover_and_leave_and_a_kill_forgets_nobody() {
    const CHAT: &str = "чат/聊天";
    let (hub, node, at) = introducer();
    let (mut one, mut two) = (Client::connect(&at).await, Client::connect(&at).await);
    assert_eq!(one.register(CHAT, None).await, Ok(7200));
    assert_eq!(two.register("other", Some(9000)).await, Ok(9000));
    assert_eq!(two.register("a\u{1b}[2J", None).await, Err(ErrorCode::InvalidNamespace));
    assert_eq!(two.register(CHAT, Some(u64::MAX)).await, Err(ErrorCode::InvalidTtl));
    let (found, cookie) = two.discover(Some(CHAT), None, None).await.unwrap();
    assert_eq!(found, [one.id()]);
    let foreign = two.discover(Some("other"), Some(cookie.clone()), None).await;
    assert_eq!(foreign.unwrap_err(), ErrorCode::InvalidCookie);
    assert_eq!(two.register(CHAT, None).await, Ok(7200));

    node.kill();
    let node = hub.up(&["--introducer"]);
    let mut three = Client::connect(&address_of(&hub)).await;
    assert_eq!(three.discover(Some(CHAT), Some(cookie), None).await.unwrap().0, [two.id()]);
    let (page, cookie) = three.discover(None, None, Some(2)).await.unwrap();
    assert_eq!(page, [one.id(), two.id()]);
    assert_eq!(three.discover(None, Some(cookie), Some(2)).await.unwrap().0, [two.id()]);
    let listed = json_of(&hub, &["peer", "registered", "--namespace", CHAT, "--limit", "1"]);
    assert_eq!((listed.len(), &listed[0]["peer"]), (1, &two.id().to_string().into()));
    assert!(hub.run_ok(["peer", "registered"]).contains(CHAT));

    three.register("left", None).await.unwrap();
    three.register("brief", Some(1)).await.unwrap();
    three.swarm.behaviour_mut().unregister(name("left"), three.introducer);
    let gone = async { while three.discover(None, None, None).await.unwrap().0.len() > 3 {} };
    timeout(TIMEOUT, gone).await.unwrap();
    wait_for("the rows to go", || node.get("/v1/peers/registered")["count"] == 3);
}

#[tokio::test]
async fn a_peer_and_a_network_get_their_share_and_no_more() {
    let (hub, node, at) = introducer();
    let names: Vec<String> = (0..1000).map(|n| format!("name {n}")).collect();
    let (mut greedy, mut modest) = (Client::connect(&at).await, Client::connect(&at).await);
    let mut answers = Vec::new();
    for some in names.chunks(50) {
        answers.extend(greedy.register_all(some, None).await);
    }
    assert_eq!(answers.iter().filter(|answer| answer.is_ok()).count(), 32);
    assert!(
        hub.metrics().contains("refusals_total{reason=\"peer_full\"} 968"),
        "{}",
        hub.metrics()
    );
    assert_eq!(modest.register("chat", None).await, Ok(7200));

    for _ in 0..8 {
        let one = async |_| Client::connect(&at).await.register_all(&names[..32], None).await;
        join_all((0..4).map(one)).await;
    }
    assert_eq!(node.get("/v1/peers/registered?limit=0")["count"], 1024);
    assert!(hub.metrics().contains("refusals_total{reason=\"network_full\"} 33"));
    assert_eq!(modest.register("chat", None).await, Ok(7200));
    assert_eq!(modest.discover(Some("chat"), None, None).await.unwrap().0, [modest.id()]);

    let world = World::on_loopback();
    let refused = world.up(&["--peer", &at]);
    let is_told = || refused.get("/v1/status").to_string().contains("a network may have 1024");
    wait_for("a node to say why it is not registered", is_told);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn what_is_no_request_ends_its_stream_and_nothing_else() {
    let (hub, _node, at) = introducer();
    let (place, peer) = split(&at);
    let (host, _streams) = Host::start(&Key::generate(), &[], [].into()).unwrap();
    host.connect(peer.parse().unwrap(), vec![place.parse().unwrap()]).await.unwrap();
    let (huge, endless, no_protobuf, answer) =
        ([255, 255, 127], [255; 5], [2, 255, 255], [2, 8, 1]);
    for bytes in [&huge[..], &endless, &no_protobuf, &answer] {
        let protocol = StreamProtocol::new("/rendezvous/1.0.0");
        let mut stream = host.open(peer.parse().unwrap(), protocol).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        stream.flush().await.unwrap();
        assert_eq!(timeout(TIMEOUT, stream.read(&mut [0])).await.unwrap().unwrap_or(0), 0);
    }
    wait_for("the count", || hub.metrics().contains("refusals_total{reason=\"garbage\"} 4"));
    assert_eq!(Client::connect(&at).await.register("chat", None).await, Ok(7200));
}
