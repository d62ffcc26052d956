//! A group of nodes on loopback that share a space.

use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::net::TcpListener;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::{Duration, Instant};

/// How long a failover may take.
pub(crate) const MAX_FAILOVER_TIME: Duration = Duration::from_secs(2);
/// The name of the space.
pub(crate) const SPACE: &str = "shared";

/// A node of the group with its data folder, name and port. It may not be running.
pub(crate) struct Place {
    pub(crate) world: World,
    pub(crate) name: &'static str,
    address: String,
    _reservation: UnixDatagram,
    running: Option<Node>,
}

/// Returns a port that stays free while its node is down, and the socket whose name keeps other tests from it. The
/// kernel hands out no port below 32768 by itself.
fn reserve_port() -> (u16, UnixDatagram) {
    const FIRST: u16 = 22_000;
    // A test begins elsewhere than the one before, whose nodes may still be ending.
    let offset = (std::process::id() % 1_000 * 8) as u16;
    let reserve = |port: u16| {
        let name = SocketAddr::from_abstract_name(format!("synod-test-port-{port}")).unwrap();
        let reservation = UnixDatagram::bind_addr(&name).ok()?;
        TcpListener::bind(("127.0.0.1", port)).ok().map(|_| (port, reservation))
    };
    (FIRST + offset..32_768).find_map(reserve).unwrap()
}

impl Place {
    pub(crate) fn new(name: &'static str) -> Self {
        let (port, _reservation) = reserve_port();
        let address = format!("/ip4/127.0.0.1/tcp/{port}");
        Self { world: World::on_loopback(), name, address, _reservation, running: None }
    }

    /// Returns the node's flags.
    pub(crate) fn flags(&self) -> [&str; 7] {
        // One node starts no programs for others.
        let accept = if self.name == "alpha" { "none" } else { "members" };
        ["--node", self.name, "--no-mdns", "--listen", &self.address, "--accept", accept]
    }

    /// Returns the address on which the node listens.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    pub(crate) fn start(&mut self) -> &Node {
        let node = self.world.up(&self.flags());
        self.running.insert(node)
    }

    /// Starts the node by `synod run`.
    pub(crate) fn start_with(&mut self, run: &[&str]) {
        let mut command = self.world.command(["run"]);
        command.args(run).args(self.flags());
        self.running = Some(Node::run_with(command, &self.world.data));
    }

    pub(crate) fn node(&self) -> &Node {
        self.running.as_ref().unwrap()
    }

    pub(crate) fn node_mut(&mut self) -> &mut Node {
        self.running.as_mut().unwrap()
    }

    pub(crate) fn kill(&mut self) {
        self.running.take().unwrap().kill();
    }

    pub(crate) fn down(&mut self) {
        self.running.take().unwrap().down();
    }

    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(crate) fn members(&self) -> Value {
        self.node().get("/v1/spaces/members?space=shared")
    }

    /// Joins with a ticket. Returns the answer.
    pub(crate) fn join(&self, ticket: &str) -> (u16, Value) {
        self.node().ask("POST", "/v1/spaces/join", &json!({ "ticket": ticket })).unwrap()
    }

    /// Returns a member's role by its name.
    pub(crate) fn part(&self, name: &str) -> Option<String> {
        let members = self.members();
        let found = members["members"].as_array()?.iter().find(|member| member["node"] == name)?;
        found["part"].as_str().map(str::to_owned)
    }

    pub(crate) fn try_broadcast(&self, term: &str) -> (u16, Value) {
        self.node().ask("POST", "/v1/broadcast", &json!({ "term": term })).unwrap()
    }

    /// Runs a program now, and again whenever the node starts.
    pub(crate) fn run(&self, name: &str, program: &str) -> (u16, Value) {
        let path = self.world.program(&format!("{name}.pl"), program);
        let options = json!({"max_time_ms": 60_000});
        let run = json!({"program": path, "name": name, "keep": true, "options": options});
        self.node().ask("POST", "/v1/run", &run).unwrap()
    }
}

/// The nodes. The first one has founded the space.
pub(crate) struct Group {
    pub(crate) places: Vec<Place>,
}

impl Group {
    /// A space of three voters.
    pub(crate) fn of_three() -> Self {
        let mut places = ["alpha", "beta", "gamma"].map(Place::new);
        places[0].start().post("/v1/spaces", &json!({ "name": SPACE }));
        let ticket = ticket(&places[0], json!({}));
        for place in &mut places[1..] {
            place.start();
            let (status, answer) = place.join(&ticket);
            assert_eq!(status, 200, "{answer}");
        }
        let group = Self { places: places.into() };
        group.wait_voters(3);
        group
    }

    /// The same, with a program that all nodes run.
    pub(crate) fn of_three_with(name: &str, program: &str) -> Self {
        let group = Self::of_three();
        for place in &group.places {
            let (status, answer) = place.run(name, program);
            assert_eq!(status, 200, "{answer}");
        }
        group
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Place> {
        self.places.iter().filter(|place| place.is_running())
    }

    /// Waits until every running node knows this many voters and a leader.
    pub(crate) fn wait_voters(&self, count: usize) {
        wait_for("voters", || {
            self.running().all(|place| {
                let members = place.members();
                let all = members["members"].as_array().unwrap();
                let voters = all.iter().filter(|member| member["part"] == "voter").count();
                voters == count && members["leader"].is_u64()
            })
        });
    }

    /// Waits until all three nodes vote and have applied the same.
    pub(crate) fn wait_whole(&self) {
        self.wait_voters(3);
        self.wait_agree();
    }

    /// Returns a node that does not lead.
    pub(crate) fn follower(&self) -> usize {
        (0..3).find(|n| *n != self.leader()).unwrap()
    }

    /// Returns the leader.
    pub(crate) fn leader(&self) -> usize {
        let mut found = None;
        wait_for("a leader", || {
            found = self
                .places
                .iter()
                .position(|place| place.is_running() && place.members()["role"] == "leader");
            found.is_some()
        });
        found.unwrap()
    }

    /// Returns the node that runs an agent.
    pub(crate) fn holder(&self, agent: &str) -> usize {
        let mut found = None;
        wait_for("a holder", || {
            found = self.places.iter().position(|place| {
                place.is_running() && place.node().agent_if_any(agent)["state"] == "running"
            });
            found.is_some()
        });
        found.unwrap()
    }

    /// Waits until all running nodes have applied the same, and compares their chains.
    pub(crate) fn wait_agree(&self) {
        let index = |place: &Place| place.members()["index"].as_u64().unwrap();
        let mut agreed = 0;
        wait_for("the nodes to have applied the same", || {
            let mut all = self.running().map(index);
            agreed = all.next().unwrap();
            all.all(|other| other == agreed)
        });
        let path = format!("/v1/log/place?space={SPACE}&at={agreed}");
        let chains: Vec<Value> = self.running().map(|at| at.node().get(&path)).collect();
        assert!(chains.iter().all(|chain| *chain == chains[0]), "{chains:?}");
    }
}

/// Returns a ticket of the space.
pub(crate) fn ticket(place: &Place, request: Value) -> String {
    let made = place.node().post("/v1/spaces/tickets?space=shared", &request);
    made["ticket"].as_str().unwrap().to_owned()
}

/// Waits for a condition. Returns the time since `since`.
pub(crate) fn time_until(since: Instant, what: &str, is_so: impl FnMut() -> bool) -> Duration {
    wait_for(what, is_so);
    since.elapsed()
}
