//! A cluster of real nodes, each with its own network namespace and clock, for tests whose threads use and fail them.

use super::clock::Clocks;
use super::group::Place;
use super::sites::{Sites, or_skip};
use super::spaces::{share, wait_voters};
use super::volume::Volume;
use super::world::{Node, TIMEOUT, ask, children, is_running, kill};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The size of the last node's disk, which holds the log of a long run.
const DISK_BYTES: u64 = 16 << 30;
/// A day in seconds.
const A_DAY: i64 = 24 * 3600;

/// The nodes and their network.
pub(crate) struct Cluster {
    /// Apart from their places, so that clients read those while a node starts.
    nodes: Vec<Mutex<Option<Node>>>,
    /// That of the last node.
    pub(super) disk: Volume,
    pub(crate) members: Vec<Place>,
    pub(super) space: String,
    pub(super) sites: Sites,
    pub(super) clocks: Clocks,
}

/// A client's session on one node.
#[derive(Default)]
pub(crate) struct Session {
    id: Option<u64>,
    seq: u64,
}

impl Session {
    /// Returns the number of the next request as its member `once`. Opens a session if there is none.
    pub(crate) fn next(&mut self, cluster: &Cluster, node: usize, label: &str) -> Option<Value> {
        if self.id.is_none() {
            let (status, answer) =
                cluster.ask(node, "/v1/session", &json!({ "label": label })).ok()?;
            *self = Self { id: answer["session"].as_u64().filter(|_| status == 200), seq: 0 };
        }
        let session = self.id?;
        self.seq += 1;
        Some(json!({"session": session, "seq": self.seq, "acked": self.seq - 1}))
    }
}

impl Cluster {
    /// Starts nodes that are members of a space, or skips the test.
    pub(crate) fn new(test: &str, space: &str, count: usize) -> Option<Self> {
        let sites = or_skip(test, || {
            let sites = Sites::lan(count)?;
            // Packets are lost by this queue, which not every kernel has.
            sites.hosts[0].try_sh(
                "tc qdisc add dev eth root handle 1: htb default 1; tc qdisc del dev eth root",
            )?;
            Ok(sites)
        })?;
        let (clocks, members) = (Clocks::new(test)?, sites.places());
        for (n, member) in members.iter().enumerate() {
            // The last node's clock is a day ahead from the beginning.
            clocks.set(member.world.path(), if n + 1 == count { A_DAY } else { 0 });
        }
        let disk = Volume::new(&members[count - 1].world.data, DISK_BYTES);
        let nodes = (0..count).map(|_| Mutex::default()).collect();
        let cluster = Self { nodes, disk, members, space: space.to_owned(), sites, clocks };
        (0..count).for_each(|n| cluster.start(n));
        let locked: Vec<_> = (0..count).map(|n| cluster.lock(n)).collect();
        let running = || locked.iter().filter_map(|node| node.as_ref());
        share(space, running());
        wait_voters(space, count.min(3), running());
        drop(locked);
        Some(cluster)
    }

    fn lock(&self, n: usize) -> MutexGuard<'_, Option<Node>> {
        self.nodes[n].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a node if it does not run.
    pub(crate) fn start(&self, n: usize) {
        let mut node = self.lock(n);
        if node.as_ref().is_some_and(|node| is_running(node.pid())) {
            return;
        }
        let member = &self.members[n];
        let mut command = member.up();
        self.clocks.give(command.args(["--min-free", "16MiB"]), member.world.path());
        *node = Some(Node::start(command, &member.world.data));
    }

    pub(crate) fn kill(&self, n: usize) {
        if let Some(node) = self.lock(n).take() {
            node.kill();
        }
    }

    pub(super) fn signal(&self, n: usize, signal: rustix::process::Signal) {
        if let Some(node) = &*self.lock(n) {
            kill(node.pid(), signal);
        }
    }

    /// Returns the engines of a node's agents.
    pub(super) fn engines(&self, n: usize) -> Vec<u32> {
        self.lock(n).as_ref().map_or_else(Vec::new, |node| children(node.pid()))
    }

    /// Sends a GET request if there is no body, else a POST request.
    pub(crate) fn ask(&self, n: usize, path: &str, body: &Value) -> std::io::Result<(u16, Value)> {
        let method = if body.is_null() { "GET" } else { "POST" };
        ask(&self.members[n].world.data, method, path, body)
    }

    /// Sends a request that must succeed.
    pub(crate) fn ask_ok(&self, n: usize, path: &str, body: &Value) -> Value {
        let (status, answer) = self.ask(n, path, body).unwrap();
        assert_eq!(status, 200, "n{n} {path} {body}: {answer}");
        answer
    }

    /// Returns the space's index on a node.
    pub(crate) fn index(&self, n: usize) -> u64 {
        self.ask_ok(n, "/v1/spaces/members", &Value::Null)["index"].as_u64().unwrap()
    }

    /// Returns all commands of the space's log on a node.
    pub(crate) fn log(&self, n: usize) -> Vec<Value> {
        // As a stream, since one command can be too large for an array.
        let path = format!("/v1/log?from=1&to={}", self.index(n));
        let mut socket =
            UnixStream::connect(self.members[n].world.data.join("control.sock")).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        // The body of this version has no chunks.
        write!(socket, "GET {path} HTTP/1.0\r\nHost: synod\r\n\r\n").unwrap();
        let mut lines = BufReader::new(socket).lines().map(Result::unwrap);
        let status = lines.next().unwrap();
        assert!(status.contains(" 200 "), "n{n} {path}: {status}");
        let command =
            |line: String| Some(serde_json::from_str(line.strip_prefix("data:")?).unwrap());
        lines.filter_map(command).collect()
    }
}
