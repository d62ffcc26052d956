//! A cluster of real nodes, each with its own network namespace and clock, and the faults that happen to them.
//!
//! A test binary that includes it also needs `support` and `world`.

pub(crate) mod clock;
mod nemesis;
mod net;

use crate::world::{Node, SYNOD, TIMEOUT, World, ask, is_running, kill, wait_for};
use clock::Clocks;
pub(crate) use nemesis::Nemesis;
use net::Net;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The size of the last node's disk, which holds the log of a long run. It takes only the memory that is used.
const DISK_BYTES: u64 = 16 << 30;
/// A day in seconds.
const A_DAY: i64 = 24 * 3600;

/// A node, which may not be running.
pub(crate) struct Member {
    pub(crate) world: World,
    pub(crate) name: String,
    node: Mutex<Option<Node>>,
}

/// The nodes and their network.
pub(crate) struct Cluster {
    /// The name of their space.
    space: String,
    net: Net,
    pub(crate) members: Vec<Member>,
    clocks: Clocks,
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
    /// Returns nodes that do not run yet. The error says why the machine does not allow it.
    pub(crate) fn new(space: &str, count: usize) -> Result<Self, String> {
        if !rustix::process::geteuid().is_root() {
            return Err("only root may make network namespaces that stay".to_owned());
        }
        let net = Net::new(count)?;
        let clocks = Clocks::new();
        let clocks =
            clocks.ok_or("libfaketime is not installed: the clocks cannot be put wrong")?;
        let member = |n: usize| Member {
            world: World::new(),
            name: format!("n{n}"),
            node: Mutex::new(None),
        };
        let members = (0..count).map(member).collect();
        let cluster = Self { space: space.to_owned(), net, members, clocks };
        for (n, member) in cluster.members.iter().enumerate() {
            // The last node's clock is a day ahead from the beginning.
            let is_ahead = n + 1 == cluster.members.len();
            cluster.clocks.set(member.world.path(), if is_ahead { A_DAY } else { 0 });
        }
        let options = format!("size={DISK_BYTES},mode=0700");
        cluster.mount("mount", &["-t", "tmpfs", "-o", &options, "tmpfs"]);
        Ok(cluster)
    }

    /// Leaves the last node's disk so many bytes to be filled, or all that it had.
    fn limit_disk(&self, free: Option<u64>) {
        let disk = rustix::fs::statvfs(self.own_disk()).unwrap();
        let used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
        let size = free.map_or(DISK_BYTES, |free| used + free);
        self.mount("mount", &["-o", &format!("remount,size={size}")]);
    }

    /// Returns the last node's data folder, which is on a disk of its own.
    fn own_disk(&self) -> &Path {
        &self.members[self.members.len() - 1].world.data
    }

    fn mount(&self, program: &str, flags: &[&str]) {
        let folder = self.own_disk();
        std::fs::create_dir_all(folder).unwrap();
        let done = Command::new(program).args(flags).arg(folder).status();
        assert!(done.unwrap().success(), "{program} {}", folder.display());
    }

    fn lock(&self, n: usize) -> MutexGuard<'_, Option<Node>> {
        self.members[n].node.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a node if it does not run.
    pub(crate) fn start(&self, n: usize) {
        let mut node = self.lock(n);
        if node.as_ref().is_some_and(|node| is_running(node.pid())) {
            return;
        }
        let member = &self.members[n];
        let mut command = self.net.inside(n, SYNOD);
        command.args(["up", "--no-mdns", "--min-free", "16MiB", "--node", &member.name]);
        command.args(["--listen", &Net::address(n)]).env("SYNOD_DATA", &member.world.data);
        self.clocks.give(&mut command, member.world.path());
        command.stdin(Stdio::null());
        *node = Some(Node::start(command, &member.world.data));
    }

    pub(crate) fn kill(&self, n: usize) {
        if let Some(node) = self.lock(n).take() {
            node.kill();
        }
    }

    fn signal(&self, n: usize, signal: rustix::process::Signal) {
        if let Some(node) = &*self.lock(n) {
            kill(node.pid(), signal);
        }
    }

    /// Returns the engines of a node's agents.
    fn engines(&self, n: usize) -> Vec<u32> {
        self.lock(n).as_ref().map_or_else(Vec::new, |node| crate::world::children(node.pid()))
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

    /// Starts all nodes and makes them members of the space.
    pub(crate) fn share(&self) {
        (0..self.members.len()).for_each(|n| self.start(n));
        self.ask_ok(0, "/v1/spaces", &json!({ "name": self.space }));
        let ticket = self.ask_ok(0, "/v1/spaces/tickets", &json!({}))["ticket"].clone();
        for n in 1..self.members.len() {
            self.ask_ok(n, "/v1/spaces/join", &json!({ "ticket": ticket }));
        }
        let voters = self.members.len().min(3);
        wait_for("voters", || {
            let members = self.ask_ok(0, "/v1/spaces/members", &Value::Null);
            let all = members["members"].as_array().unwrap();
            all.iter().filter(|member| member["part"] == "voter").count() == voters
        });
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..self.members.len()).for_each(|n| drop(self.lock(n).take()));
        self.mount("umount", &["--lazy"]);
    }
}
