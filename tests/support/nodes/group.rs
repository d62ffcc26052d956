//! Nodes with a name and an address, and a group of them on loopback that share a space.

use super::namespace::Namespace;
use super::spaces::{share, wait_voters};
use super::world::{Node, SYNOD, World, wait_for};
use serde_json::{Value, json};
use std::net::TcpListener;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

/// How long a failover may take.
pub(crate) const MAX_FAILOVER_TIME: Duration = Duration::from_secs(2);
/// The name of the space.
pub(crate) const SPACE: &str = "shared";

/// A node with its data folder, name and address. It may not be running.
pub(crate) struct Place {
    /// First, so that the node ends while its folder and its network are there.
    running: Option<Node>,
    pub(crate) world: World,
    pub(crate) name: &'static str,
    address: String,
    /// Further flags of `synod up`.
    pub(crate) options: Vec<String>,
    pub(crate) binary: String,
    pub(crate) host: Option<Arc<Namespace>>,
    _reservation: Option<UnixDatagram>,
}

/// Returns a port that stays free while its node is down, and the socket whose name keeps other tests from it. The
/// kernel hands out no port below 32768 by itself.
fn reserve_port() -> (u16, UnixDatagram) {
    const FIRST: u16 = 22_000;
    static RESERVED: AtomicU32 = AtomicU32::new(0);
    // A test begins elsewhere than the one before, whose nodes may still be ending.
    let offset =
        ((std::process::id() * 8 + RESERVED.fetch_add(1, Ordering::Relaxed)) % 8_000) as u16;
    let reserve = |port: u16| {
        let name = SocketAddr::from_abstract_name(format!("synod-test-port-{port}")).unwrap();
        let reservation = UnixDatagram::bind_addr(&name).ok()?;
        TcpListener::bind(("127.0.0.1", port)).ok().map(|_| (port, reservation))
    };
    (FIRST + offset..32_768).find_map(reserve).unwrap()
}

impl Place {
    /// A place on loopback.
    pub(crate) fn new(name: &'static str) -> Self {
        let (port, reservation) = reserve_port();
        // One node starts no programs for others.
        let accept = if name == "alpha" { "none" } else { "members" };
        Self {
            world: World::on_loopback(),
            options: vec!["--accept".to_owned(), accept.to_owned()],
            _reservation: Some(reservation),
            ..Self::at(name, &format!("/ip4/127.0.0.1/tcp/{port}"), None)
        }
    }

    /// A place at an address of a simulated host, or of the namespace in which the test runs.
    pub(crate) fn at(name: &str, address: &str, host: Option<Arc<Namespace>>) -> Self {
        Self {
            running: None,
            world: World::new(),
            name: name.to_owned().leak(),
            address: address.to_owned(),
            options: Vec::new(),
            binary: SYNOD.to_owned(),
            host,
            _reservation: None,
        }
    }

    /// Returns the node's flags.
    pub(crate) fn flags(&self) -> Vec<&str> {
        let own = ["--node", self.name, "--no-mdns", "--listen", &self.address];
        own.into_iter().chain(self.options.iter().map(String::as_str)).collect()
    }

    /// Returns the address on which the node listens.
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Sets the address for the next start.
    pub(crate) fn listen(&mut self, address: &str) {
        address.clone_into(&mut self.address);
    }

    /// Returns the command that starts the node.
    pub(crate) fn up(&self) -> Command {
        let mut command = match &self.host {
            Some(host) => {
                self.world.command_of("ip", ["netns", "exec", &host.name, &self.binary, "up"])
            }
            None => self.world.command_of(&self.binary, ["up"]),
        };
        command.args(self.flags());
        command
    }

    pub(crate) fn start(&mut self) -> &Node {
        self.start_by(self.up(), Node::start)
    }

    /// Starts the node by `synod run`.
    pub(crate) fn start_with(&mut self, run: &[&str]) {
        let mut command = self.world.command(["run"]);
        command.args(run).args(self.flags());
        self.start_by(command, Node::run_with);
    }

    /// Starts the node by any command, with one of the constructors of `Node`.
    pub(crate) fn start_by(
        &mut self,
        mut command: Command,
        start: fn(Command, &Path) -> Node,
    ) -> &Node {
        command.env("SYNOD_DATA", &self.world.data);
        self.running.insert(start(command, &self.world.data))
    }

    pub(crate) fn node(&self) -> &Node {
        self.running.as_ref().unwrap()
    }

    pub(crate) fn node_mut(&mut self) -> &mut Node {
        self.running.as_mut().unwrap()
    }

    /// Takes the node out, to end it.
    pub(crate) fn take(&mut self) -> Node {
        self.running.take().unwrap()
    }

    pub(crate) fn kill(&mut self) {
        self.take().kill();
    }

    pub(crate) fn down(&mut self) {
        self.take().down();
    }

    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    pub(crate) fn members(&self) -> Value {
        self.node().members(SPACE)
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
        share(SPACE, places.iter_mut().map(Place::start));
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
        wait_voters(SPACE, count, self.running().map(Place::node));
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
