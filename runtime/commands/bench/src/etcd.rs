//! An etcd cluster on the same disk, for comparison in `bench cluster` and `bench read`. It is measured by gRPC
//! ([`grpc`]), as its clients use it.

mod grpc;

pub(crate) use grpc::{KEYS, Kv, VALUE_BYTES};

use super::node::Folder;
use super::report::Report;
use super::rivals::{Process, free_ports, without};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper_util::rt::TokioIo;
use std::fs::File;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use tokio::net::TcpStream;
use tokio::time::sleep;

/// How long the election of a leader may take.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// An etcd cluster, killed when dropped.
pub(crate) struct Etcd {
    _members: Vec<Process>,
    /// The client ports of the members.
    ports: Vec<u16>,
    /// The client port of the leader.
    leader: u16,
}

impl Etcd {
    /// Starts a cluster of `nodes` members, and reports its version. Says so and returns `None` if etcd is not installed.
    pub(crate) async fn start(
        folder: &Folder,
        nodes: usize,
        report: &mut Report,
    ) -> Result<Option<Self>, Failure> {
        let Ok(about) = Command::new("etcd").arg("--version").output() else {
            without("etcd", "install it (Debian's etcd-server) for the comparison");
            return Ok(None);
        };
        // Its first line is such as "etcd Version: 3.4.23".
        let about = String::from_utf8_lossy(&about.stdout);
        let version = about.lines().next().and_then(|line| line.split(' ').next_back());
        report.setting("rival", &format!("etcd {}", version.unwrap_or("?")))?;
        let ports = free_ports(2 * nodes).map_err(failed)?;
        let name = |n: usize| format!("m{n}");
        let peer = |n: usize| format!("http://127.0.0.1:{}", ports[n]);
        let client = |n: usize| format!("http://127.0.0.1:{}", ports[nodes + n]);
        let all: Vec<_> = (0..nodes).map(|n| format!("{}={}", name(n), peer(n))).collect();
        let mut members = Vec::new();
        for n in 0..nodes {
            let data = folder.path().join(format!("etcd{n}"));
            let log = File::create(folder.path().join(format!("etcd{n}.log"))).map_err(failed)?;
            let mut etcd = Command::new("etcd");
            etcd.args(["--name", &name(n), "--initial-cluster-state", "new"])
                .args(["--initial-cluster", &all.join(","), "--data-dir"])
                .arg(&data)
                .args(["--listen-peer-urls", &peer(n), "--initial-advertise-peer-urls", &peer(n)])
                .args(["--listen-client-urls", &client(n), "--advertise-client-urls", &client(n)])
                .stdout(Stdio::null())
                .stderr(log);
            members.push(Process::start(&mut etcd).map_err(failed)?);
        }
        let ports = ports.get(nodes..).unwrap_or_default().to_vec();
        Ok(Some(Self { leader: find_leader(&ports).await?, ports, _members: members }))
    }

    /// Opens a connection for writes to the leader.
    pub(crate) async fn puts(&self) -> Result<Kv, Failure> {
        Kv::connect(self.leader).await
    }

    /// Returns the port for reads of a client. The numbers `n` are distributed over the members.
    pub(crate) fn port(&self, n: usize) -> u16 {
        self.ports.get(n % self.ports.len().max(1)).copied().unwrap_or(self.leader)
    }
}

/// Asks a member for its status, by the JSON gateway.
async fn status(port: u16) -> Result<serde_json::Value, Failure> {
    let stream = TcpStream::connect(("127.0.0.1", port)).await.map_err(failed)?;
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(failed)?;
    tokio::spawn(connection);
    let request = Request::post("/v3/maintenance/status")
        .header(HOST, format!("127.0.0.1:{port}"))
        .header(CONTENT_TYPE, "application/json")
        .body(Full::<Bytes>::from("{}"))
        .map_err(failed)?;
    let answer = sender.send_request(request).await.map_err(failed)?;
    let bytes = answer.into_body().collect().await.map_err(failed)?.to_bytes();
    serde_json::from_slice(&bytes).map_err(failed)
}

/// Returns the client port of the leader.
async fn find_leader(ports: &[u16]) -> Result<u16, Failure> {
    let until = Instant::now() + READY_TIMEOUT;
    while Instant::now() < until {
        for &port in ports {
            let Ok(status) = status(port).await else { continue };
            let me = &status["header"]["member_id"];
            if me.is_string() && *me == status["leader"] {
                return Ok(port);
            }
        }
        sleep(Duration::from_millis(50)).await;
    }
    Err(Failure::error(
        "etcd has not elected a leader in time; its logs are removed with the bench's folder",
    ))
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::error(format!("etcd: {error}"))
}
