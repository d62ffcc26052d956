//! NATS JetStream as a rival: three servers, and a consumer in Node.js.

use super::{GROUP, NODES};
use crate::node::Folder;
use crate::report::Report;
use crate::rivals::{Process, free_ports, is_installed, node_runs, without};
use std::fmt::Display;
use std::process::{Command, Stdio};
use synod_cli::Failure;

const SCRIPT: &str = include_str!("jetstream.mjs");
const PACKAGES: &str =
    "for (const name of ['transport-node', 'jetstream', 'kv']) require(`@nats-io/${name}`)";

/// The servers and the consumer, killed when dropped.
pub(super) struct JetStream {
    _processes: Vec<Process>,
    /// The port of the group at which it takes datagrams.
    pub(super) port: u16,
}

impl JetStream {
    /// Starts it on loopback, and reports its version. Says so and returns `None` if it is not installed.
    pub(super) fn start(folder: &Folder, report: &mut Report) -> Result<Option<Self>, Failure> {
        if !(is_installed("nats-server") && node_runs(PACKAGES)) {
            let install = "install nats-server, Node.js and npm's @nats-io/transport-node, \
                           @nats-io/jetstream and @nats-io/kv, and set NODE_PATH=$(npm root -g)";
            without("JetStream", install);
            return Ok(None);
        }
        let ports = free_ports(2 * NODES).map_err(failed)?;
        let (clients, peers) = ports.split_at(NODES);
        let routes: Vec<_> = peers.iter().map(|port| format!("nats://127.0.0.1:{port}")).collect();
        let mut processes = Vec::new();
        for (n, (port, route)) in clients.iter().zip(&routes).enumerate() {
            let name = format!("nats{n}");
            let mut server = Command::new("nats-server");
            server.args(["--addr", "127.0.0.1", "--port", &port.to_string(), "--name", &name]);
            server.args(["--cluster_name", "bench", "--cluster", route]);
            server.args(["--routes", &routes.join(","), "--jetstream", "--store_dir"]);
            server.arg(folder.path().join(name)).stderr(Stdio::null());
            processes.push(Process::rival(&mut server)?);
        }
        let script = folder.path().join("jetstream.mjs");
        std::fs::write(&script, SCRIPT).map_err(failed)?;
        let mut node = Command::new("node");
        node.arg(script).args([format!("127.0.0.1:{}", clients[0]), GROUP.to_string()]);
        let mut consumer = Process::rival(node.stdout(Stdio::piped()))?;
        let line = consumer.first_line().map_err(failed)?;
        processes.push(consumer);
        let (port, version) = line.trim().split_once(' ').unwrap_or_default();
        let port = port.parse().map_err(|_| failed("the consumer did not start"))?;
        let about = format!(
            "NATS {version}, a stream and a bucket with {NODES} replicas, a consumer in Node.js; \
             it answers before it syncs, and handles at least once"
        );
        report.setting("rival", &about)?;
        Ok(Some(Self { _processes: processes, port }))
    }
}

fn failed(why: impl Display) -> Failure {
    Failure::error(format!("JetStream: {why}"))
}
