//! Tests of access rights (`docs/concepts/security.md`): members of an agent's space, members of another one, observers, removed
//! nodes and strangers make the same requests.

use crate::group::Place;
use crate::hostile_peer::{Attacker, bytes32, file};
use crate::world::{Process, TIMEOUT, is_running, wait_for};
use serde_json::json;
use synod_bridge::Identity;
use synod_core::group::observer::{Request, proof};
use synod_core::group::token;
use synod_term::Term;
use synod_term::cbor::{Reader, Writer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const STORE: &str = "
:- use_module(library(synod)).
:- replicated(stock/2).
on(sent(From, Term)) :- assertz(stock(From, Term)).
stocked(F, X) :- stock(F, X).
";
const TELLER: &str = "
:- use_module(library(synod)).
tell(To, Term) :- send(To, Term).
";

fn run(place: &Place, name: &str, space: &str, text: &str) {
    let program = place.world.program(&format!("{name}.pl"), text);
    let options = json!({"max_time_ms": 60_000});
    let run = json!({"program": program, "name": name, "space": space, "options": options});
    place.node().post("/v1/run", &run);
}

fn join(place: &Place, ticket: &str, observe: bool) {
    let join = json!({"ticket": ticket, "observe": observe});
    place.node().post("/v1/spaces/join", &join);
}

fn started(name: &'static str) -> Place {
    let mut place = Place::new(name);
    place.start();
    place
}

/// Alpha, which has the spaces `shop` and `play`, and nodes with each kind of relation to `shop`.
struct Nodes {
    alpha: Place,
    member: Place,
    /// A member of `play`.
    other: Place,
    observer: Place,
    removed: Place,
    stranger: Place,
}

impl Nodes {
    /// Starts the nodes, with these agents and their spaces on alpha.
    fn new(agents: &[(&str, &str)]) -> Self {
        let alpha = started("alpha");
        for space in ["shop", "play"] {
            alpha.node().post("/v1/spaces", &json!({ "name": space }));
        }
        let (shop, play) = (alpha.node().ticket("shop"), alpha.node().ticket("play"));
        let removed = started("epsilon");
        join(&removed, &shop, false);
        let remove = json!({"member": "epsilon"});
        alpha.node().post("/v1/spaces/members/remove?space=shop", &remove);
        // The removal has revoked the first one.
        let shop = alpha.node().ticket("shop");
        let [member, other, observer, stranger] = ["beta", "gamma", "delta", "zeta"].map(started);
        // It is in both spaces, so that only the agent determines which one is meant.
        join(&member, &shop, false);
        join(&member, &play, false);
        join(&other, &play, false);
        join(&observer, &shop, true);
        stranger.world.run_ok(["peer", "connect", alpha.address()]);
        for (agent, space) in agents {
            run(&alpha, agent, space, STORE);
        }
        Self { alpha, member, other, observer, removed, stranger }
    }

    fn all_but_the_member(&self) -> [&Place; 4] {
        [&self.other, &self.observer, &self.removed, &self.stranger]
    }

    /// Returns what an agent of alpha has in stock.
    fn stock(&self, agent: &str) -> Vec<String> {
        self.alpha.node().query(agent, "stock(From, X)")
    }

    /// Returns how many calls and messages alpha has refused.
    fn refused(&self) -> u64 {
        let stats = self.alpha.node().get("/v1/peers/stats");
        let of = |what: &str| stats["refusals"][what].as_u64().unwrap_or(0);
        of("agents_call") + of("agents_message")
    }
}

fn wait_known(place: &Place, agent: &str) {
    let is_known = || place.node().get("/v1/peers/directory").to_string().contains(agent);
    wait_for("the directory", is_known);
}

#[test]
fn an_agent_is_reached_from_its_own_space_only() {
    let mut nodes = Nodes::new(&[("vault", "shop"), ("door", "play"), ("diary", "local")]);
    for place in [&nodes.member].into_iter().chain(nodes.all_but_the_member()) {
        for agent in ["vault", "diary"] {
            wait_known(place, agent);
        }
    }
    let member = &nodes.member.world;
    member.run_ok(["transact", "assertz(stock(beta, 1))", "--agent", "vault"]);
    assert_eq!(member.run_ok(["call", "vault", "stocked(F, X)"]), "F = beta, X = 1.\n");
    run(&nodes.member, "teller", "shop", TELLER);
    member.run_ok(["transact", "tell(vault, 2)", "--agent", "teller"]);
    let stocked = ["From = beta, X = 1", "From = teller, X = 2"];
    wait_for("what was sent", || nodes.stock("vault") == stocked);

    // A node outside of the agent's space gets an error that says who may call it.
    let mut refused: Vec<(&Place, &str)> =
        nodes.all_but_the_member().map(|place| (place, "vault")).into();
    refused.push((&nodes.member, "diary"));
    refused.push((&nodes.other, "diary"));
    let observer = &nodes.observer.world;
    wait_for("the observer to know the agent", || {
        observer.run(["call", "vault", "true"]).stderr.contains("only observes shop")
    });
    for (place, agent) in refused {
        let ran = place.world.run(["call", agent, "assertz(stock(mine, 1))"]);
        assert!(ran.code != 0 && ran.stdout.is_empty(), "{}: {ran:?}", place.name);
        if place.name == "epsilon" {
            // It may learn of its removal only now.
            assert!(ran.stderr.contains("member"), "{ran:?}");
            continue;
        }
        if place.name == "delta" {
            let is_told = ran.stderr.contains("run the goal on a member of shop");
            assert!(ran.code == 2 && is_told, "{ran:?}");
            continue;
        }
        let why = format!("no agent {agent} runs in a space that this node is a member of");
        assert!(ran.code == 1 && ran.stderr.contains(&why), "{ran:?}");
        assert!(ran.stderr.contains("alpha"), "{ran:?}");
    }

    // An agent that it may call does not lend it its own rights.
    let other = &nodes.other.world;
    other.run_ok(["transact", "assertz(stock(gamma, 1))", "--agent", "door"]);
    for agent in ["vault", "diary"] {
        let ran = other.run(["call", "door", &format!("{agent}::assertz(stock(gamma, 2))")]);
        let why = format!("existence_error(agent,{agent})");
        assert!(ran.code == 2 && ran.stderr.contains(&why), "{ran:?}");
        other.run_ok(["call", "door", &format!("send({agent}, 3)")]);
        let why = format!("nothing was sent to {agent}");
        let log = || nodes.alpha.node().log("door");
        wait_for("a word of it", || log().iter().any(|line| line.contains(&why)));
    }
    let own = nodes.alpha.node().query("door", "vault::stocked(beta, X)");
    assert_eq!(own, ["X = 1"], "this node's own go everywhere");

    // Peers that send requests in spite of this, with the keys that they know, are refused by alpha.
    let id = nodes.alpha.node().get("/v1/spaces/members?space=shop")["id"].clone();
    let knows =
        |place: &Place, path: &str| vec![bytes32(file(place, path)["key"].as_str().unwrap())];
    let id = bytes32(id.as_str().unwrap());
    let keys = [
        knows(&nodes.other, "spaces/play/member.json"),
        knows(&nodes.observer, "spaces/shop/observer.json"),
        knows(&nodes.removed, "spaces/shop/member.json"),
        vec![id],
    ];
    let codes = ["not_found", "refused", "refused", "refused"];
    nodes.other.down();
    nodes.observer.down();
    nodes.removed.down();
    nodes.stranger.down();
    for ((place, keys), code) in nodes.all_but_the_member().into_iter().zip(keys).zip(codes) {
        let identity = Identity::of_folder(&place.world.data).unwrap();
        let peer = Attacker::new(identity, std::slice::from_ref(&nodes.alpha));
        for agent in ["vault", "diary"] {
            let before = nodes.refused();
            assert_eq!(call(&peer, &keys, agent), code, "{} calls {agent}", place.name);
            send(&peer, &keys, agent);
            wait_for("both to be counted", || nodes.refused() >= before + 2);
        }
        // The space's id is no secret, but does not suffice to read it.
        let (from, to) = (peer.bridge.id().to_bytes(), peer.targets[0].to_bytes());
        let request = Request::Index.encode(&proof(&id, &from, &to));
        let request = [&u32::try_from(request.len()).unwrap().to_be_bytes(), &*request].concat();
        assert!(peer.stream("synod/observe/1", &request).is_empty(), "{} reads", place.name);
    }
    assert_eq!(nodes.stock("vault"), stocked);
    assert_eq!(nodes.stock("diary"), [""; 0]);
    assert_eq!(nodes.stock("door"), ["From = gamma, X = 1"]);
}

#[test]
fn what_else_a_node_gives_depends_on_who_asks() {
    let nodes = Nodes::new(&[("vault", "shop")]);
    let alpha = nodes.alpha.node();
    let outside = [(&nodes.other, "not_found"), (&nodes.stranger, "not_found")];
    let all =
        [(&nodes.observer, "observer"), (&nodes.removed, "removed")].into_iter().chain(outside);
    let writes = [
        ("/v1/broadcast", json!({"term": "x", "space": "shop"})),
        ("/v1/session", json!({"label": "me", "space": "shop"})),
        ("/v1/modules", json!({"name": "m", "text": "m(1).", "space": "shop"})),
    ];
    for (place, code) in all {
        for (path, body) in &writes {
            // A removed node learns this when it sends something.
            let mut answer = (0, json!(null));
            wait_for("an answer for good", || {
                answer = place.node().ask("POST", path, body).unwrap();
                answer.1["code"] == code
            });
            assert!(answer.0 >= 400, "{}: {answer:?}", place.name);
        }
    }
    assert_eq!(nodes.stock("vault"), [""; 0]);

    // New facts are visible to members and observers.
    alpha.post("/v1/transact", &json!({"agent": "vault", "goal": "assertz(stock(new, 1))"}));
    let read = |place: &Place| {
        let pattern = json!({"pattern": "stock(F, X)", "space": "shop", "local": true});
        place.node().ask("POST", "/v1/facts", &pattern).unwrap().1
    };
    for place in [&nodes.member, &nodes.observer] {
        wait_for("the fact", || read(place)["facts"][0]["text"] == "stock(new,1)");
    }
    assert_eq!(read(&nodes.removed)["facts"], json!([]), "it has what it had");
    for (place, code) in outside {
        assert_eq!(read(place)["code"], code, "{}", place.name);
    }

    // Gossip and the directory are open to the whole network.
    for place in nodes.all_but_the_member() {
        wait_known(place, "vault");
        for (from, to) in [(place, &nodes.alpha), (&nodes.alpha, place)] {
            let once = to.world.command(["subscribe", "news", "--count", "1"]);
            let once = Process::start(once, false);
            wait_for("gossip", || {
                from.world.run_ok(["publish", "news", "hello"]);
                !is_running(once.pid())
            });
        }
    }

    // With a ticket a node gets all rights of a member, and it loses them when it is removed.
    let stranger = &nodes.stranger.world;
    stranger.run_ok(["space", "join", &nodes.alpha.node().ticket("shop")]);
    wait_for("an answer", || {
        stranger.run(["call", "vault", "stocked(new, X)"]).stdout == "X = 1.\n"
    });
    let remove = json!({"member": "zeta"});
    // Its promotion may still be under way.
    wait_for("a free turn", || {
        alpha.ask("POST", "/v1/spaces/members/remove?space=shop", &remove).unwrap().0 == 200
    });
    let members = || alpha.get("/v1/spaces/members?space=shop")["members"].to_string();
    wait_for("the removal", || !members().contains("zeta"));
    let ran = stranger.run(["call", "vault", "stocked(new, X)"]);
    assert!(ran.code != 0 && ran.stdout.is_empty(), "{ran:?}");
}

fn tokens(peer: &Attacker, keys: &[[u8; 32]], w: &mut Writer) {
    let (from, to) = (peer.bridge.id().to_bytes(), peer.targets[0].to_bytes());
    w.array(keys.len());
    for key in keys {
        w.bytes(&token(key, 0, &from, &to));
    }
}

/// Returns a message after its length.
fn framed(w: Writer) -> Vec<u8> {
    let bytes = w.into_vec();
    [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), &*bytes].concat()
}

/// Calls a goal that writes. Returns the code of the refusal.
fn call(peer: &Attacker, keys: &[[u8; 32]], agent: &str) -> String {
    let mut w = Writer::new();
    w.array(12).uint(1);
    tokens(peer, keys, &mut w);
    w.text(agent).null().uint(1).text("assertz(stock(raw, 1))").uint(1).null();
    w.uint(0).null().null().uint(0);
    let question = framed(w);
    let exchange = async {
        let mut stream = peer.bridge.open(peer.targets[0], "synod/call/5").await.unwrap();
        assert_eq!(stream.read_u8().await.unwrap(), 1);
        stream.write_all(&question).await.unwrap();
        stream.flush().await.unwrap();
        let mut answer = vec![0; stream.read_u32().await.unwrap() as usize];
        stream.read_exact(&mut answer).await.unwrap();
        answer
    };
    let answer = peer.runtime.block_on(async { tokio::time::timeout(TIMEOUT, exchange).await });
    let answer = answer.unwrap();
    let mut r = Reader::new(&answer);
    assert_eq!((r.array().unwrap(), r.uint().unwrap()), (4, 5), "it was solved: {answer:?}");
    r.text().unwrap().to_owned()
}

/// Sends an agent a message.
fn send(peer: &Attacker, keys: &[[u8; 32]], agent: &str) {
    let mut w = Writer::new();
    w.array(2).uint(1);
    tokens(peer, keys, &mut w);
    let hello = framed(w);
    let mut w = Writer::new();
    w.array(4).uint(1).text(agent).text("raw").bytes(&Term::Integer(1).encode().unwrap());
    assert_eq!(peer.stream("synod/agent/2", &[hello, framed(w)].concat()), [1]);
}
