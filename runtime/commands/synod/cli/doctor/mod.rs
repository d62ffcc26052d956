//! `synod doctor`: checks what a node needs, and says how to correct what is wrong.
//!
//! This file does the I/O. [`findings`] evaluates the results.

mod findings;

use crate::capabilities::CAPABILITIES;
use clap::Args;
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::net::{TcpListener, UdpSocket};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use synod_api::clock::unix_micros;
use synod_api::{Finding, KnownPeer, LogEntry, NodeRecord, PeerAnswer, Status};
use synod_bridge::IDENTITY_FILE;
use synod_cli::client::block_on;
use synod_cli::{CallError, Client, Failure, Global, Out, Verb, Verdict, encode, units};
use synod_store::images::verify_tables;

/// Number of writes that are timed.
const SYNCS: usize = 50;
/// The file that is written to test the disk.
const PROBE: &str = "doctor.probe";
/// After this time no further writes are timed.
const MAX_SYNC_TIME: Duration = Duration::from_secs(5);
/// Maximum number of peers that are dialed.
const MAX_PEERS: usize = 16;
const PEER_TIMEOUT: Duration = Duration::from_secs(5);

/// The verb `doctor`.
pub(super) static DOCTOR: Verb = Verb {
    path: &["doctor"],
    command: || Doctor::augment_args(clap::Command::new("doctor")),
    run: |given, global| block_on(Verb::parse::<Doctor>(given)?.run(global)),
    examples: &[("doctor", &["synod doctor", "synod doctor --fix-network"])],
};

/// Check this node's setup, and suggest fixes
///
/// Checks the data folder, its disk and tables of facts, the clock, the network and the system's limits, and prints ok,
/// warn or bad for each. Exits with 1 if any check is bad.
///
/// The node may be running or stopped. If it is running, the command also dials each known peer, and compares the
/// peers' clocks with this host's.
#[derive(Debug, Args)]
pub(crate) struct Doctor {
    /// Only remove the routes, rules and tracked flows that a killed node left in the kernel
    #[arg(long)]
    fix_network: bool,
}

impl Doctor {
    pub(crate) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let data = global.data()?;
        let client = Client::new(&data);
        let mut out = global.out().for_verdict();
        if self.fix_network {
            return fix_network(&data, &client, &mut out).await;
        }
        let mut is_ok = true;
        let mut report = |out: &mut Out, finding: Finding| {
            is_ok &= finding.state != findings::BAD;
            print(out, &finding)
        };
        report(&mut out, folder(&data))?;
        report(&mut out, identity(&data))?;
        let is_up = client.is_up().await?;
        if data.is_dir() {
            report(&mut out, disk(&data))?;
            let min_free = match is_up {
                true => min_free(&client).await?,
                false => std::env::var("SYNOD_MIN_FREE").ok().and_then(|it| units::bytes(&it).ok()),
            };
            report(&mut out, free(&data, min_free))?;
        }
        for finding in damaged_tables(&data) {
            report(&mut out, finding)?;
        }
        report(&mut out, open_files())?;
        if !is_up {
            // For a running node, those of the node are reported instead.
            report(&mut out, privileges())?;
        }
        report(&mut out, ports())?;
        report(&mut out, findings::engines(synod_prolog::installation::find()))?;
        for finding in CAPABILITIES.iter().flat_map(|one| (one.checks.host)(&data, is_up)) {
            report(&mut out, finding)?;
        }
        if is_up {
            report(&mut out, clock_of_log(&client).await?)?;
            for finding in node_findings(&client).await? {
                report(&mut out, finding)?;
            }
        } else {
            // A running node has this among its warnings.
            if let Some(warning) = synod_prolog::landlock_warning() {
                report(&mut out, findings::warning(false, warning))?;
            }
            report(&mut out, findings::no_node(&data.display().to_string()))?;
        }
        Ok(if is_ok { Verdict::Yes } else { Verdict::No })
    }
}

/// Removes what killed nodes have left in the kernel. A running node does that itself, unless its monitor has ended.
async fn fix_network(data: &Path, client: &Client, out: &mut Out) -> Result<Verdict, Failure> {
    if client.is_up().await? {
        let status: Status = client.check("/v1/status").await?;
        if status.monitor.is_none_or(|monitor| monitor.ended.is_none()) {
            let text = "the node is running, and removes its own network settings when it stops: \
                `synod down`";
            return Err(Failure::error(text));
        }
    }
    let mut found: Vec<Finding> =
        CAPABILITIES.iter().flat_map(|capability| (capability.checks.repair)(data)).collect();
    if found.is_empty() {
        found.push(findings::nothing_left());
    }
    let is_ok = found.iter().all(|finding| finding.state != findings::BAD);
    found.iter().try_for_each(|finding| print(out, finding))?;
    Ok(if is_ok { Verdict::Yes } else { Verdict::No })
}

fn print(out: &mut Out, finding: &Finding) -> Result<(), Failure> {
    if out.is_json() {
        return out.json(finding);
    }
    let Finding { what, state, found, mend } = finding;
    let mend = mend.as_ref().map(|mend| format!("; {mend}")).unwrap_or_default();
    let line = format!("{state:<4} {what}: {found}{mend}");
    let line = if state == findings::OK { line } else { out.highlighted(&line) };
    out.line(line)
}

fn folder(data: &Path) -> Finding {
    let shown = data.display().to_string();
    match std::fs::metadata(data) {
        Ok(meta) => {
            let probe = data.join(PROBE);
            let written = File::create(&probe);
            drop(std::fs::remove_file(&probe));
            findings::folder(&shown, meta.is_dir(), meta.mode() & 0o7777, written.err())
        }
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => findings::no_folder(&shown),
        Err(e) => findings::folder(&shown, true, 0o700, Some(e)),
    }
}

fn identity(data: &Path) -> Finding {
    let path = data.join(IDENTITY_FILE);
    let shown = path.display().to_string();
    if !path.exists() {
        return findings::no_identity(&shown);
    }
    // Without the file, `of_folder` would create an identity.
    let read = synod_bridge::Identity::of_folder(data);
    findings::identity(read.map(|identity| identity.id().to_string()).map_err(|e| e.to_string()))
}

/// Removes the file when it is dropped, however the measurement ended.
struct Probe(PathBuf);

impl Drop for Probe {
    fn drop(&mut self) {
        drop(std::fs::remove_file(&self.0));
    }
}

fn disk(data: &Path) -> Finding {
    let probe = Probe(data.join(PROBE));
    let timed = || -> std::io::Result<Vec<Duration>> {
        let mut file = OpenOptions::new().create(true).truncate(true).write(true).open(&probe.0)?;
        let (mut times, started) = (Vec::new(), Instant::now());
        while times.len() < SYNCS && started.elapsed() < MAX_SYNC_TIME {
            let from = Instant::now();
            file.write_all(&[0; 512])?;
            file.sync_data()?;
            times.push(from.elapsed());
        }
        times.sort();
        Ok(times)
    };
    findings::disk(timed().map_err(|e| e.to_string()))
}

/// Returns the `--min-free` of a running node.
async fn min_free(client: &Client) -> Result<Option<u64>, Failure> {
    let status: Status = client.check("/v1/status").await?;
    Ok(status.spaces.first().map(|space| space.min_free_bytes))
}

fn free(data: &Path, min_free: Option<u64>) -> Finding {
    let stat = rustix::fs::statvfs(data);
    findings::free(
        stat.map(|stat| stat.f_bavail.saturating_mul(stat.f_frsize)).map_err(|e| e.to_string()),
        min_free,
    )
}

/// Reads the tables of facts of all spaces.
fn damaged_tables(data: &Path) -> impl Iterator<Item = Finding> {
    let spaces = std::fs::read_dir(data.join("spaces")).into_iter().flatten().flatten();
    let damaged = spaces.filter_map(|space| verify_tables(&space.path()).err());
    damaged.map(|file| findings::damaged_table(file.to_string()))
}

fn open_files() -> Finding {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    findings::open_files(limit.current, limit.maximum)
}

/// Checks the effective capabilities of this process (`CapEff` in proc(5)).
fn privileges() -> Finding {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let bits = effective.and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok());
    findings::privileges(bits.unwrap_or(0))
}

fn ports() -> Finding {
    let tcp = TcpListener::bind(("0.0.0.0", 0)).map(drop).map_err(|e| e.to_string());
    let udp = UdpSocket::bind(("0.0.0.0", 0)).map(drop).map_err(|e| e.to_string());
    findings::ports(tcp.err(), udp.err())
}

async fn clock_of_log(client: &Client) -> Result<Finding, Failure> {
    let status: Status = client.check("/v1/status").await?;
    let mut last = 0;
    for space in status.spaces.iter().filter(|space| space.index > 0) {
        let name = encode(&space.name);
        let path = format!("/v1/log?space={name}&from={0}&to={0}", space.index);
        let entries: Vec<LogEntry> = client.get(&path).await.unwrap_or_default();
        last = last.max(entries.iter().map(|entry| entry.micros).max().unwrap_or(0));
    }
    Ok(findings::clock(unix_micros(), last))
}

/// Checks a running node.
async fn node_findings(client: &Client) -> Result<Vec<Finding>, Failure> {
    let status: Status = client.check("/v1/status").await?;
    let mut found = vec![findings::node_privileges(status.monitor.as_ref())];
    found.extend(findings::spaces(&status.spaces));
    found
        .extend(status.warnings.iter().map(|it| findings::warning(status.losses.contains(it), it)));
    if status.net.is_none() {
        found.push(findings::no_network());
        return Ok(found);
    }
    for capability in CAPABILITIES {
        found.extend((capability.checks.node)(client).await?);
    }
    let nodes: Vec<NodeRecord> = client.get("/v1/peers/directory").await?;
    found.extend(nodes.iter().map(|node| findings::clock_of(&node.node, node.clock_ahead_ms)));
    let known: Vec<KnownPeer> = client.get("/v1/peers/known").await?;
    let reach = async |peer: &KnownPeer| {
        findings::peer(peer, if peer.connected { Ok(()) } else { dial(client, peer).await })
    };
    found.extend(join_all(known.iter().take(MAX_PEERS).map(reach)).await);
    if known.len() > MAX_PEERS {
        found.push(findings::more_peers(known.len() - MAX_PEERS));
    }
    Ok(found)
}

/// Dials a peer at all its addresses at once, until one succeeds. Returns why none did.
async fn dial(client: &Client, peer: &KnownPeer) -> Result<(), String> {
    let at = async |known: &str| {
        let address = peer.peer.as_ref().map_or(known.to_owned(), |id| format!("{known}/p2p/{id}"));
        let request = synod_api::AddressRequest { address };
        let dialed = client.post::<PeerAnswer>("/v1/peers/connect", &request);
        match tokio::time::timeout(PEER_TIMEOUT, dialed).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(CallError::ErrorReply(error))) => Err(error.message),
            Ok(Err(_)) => Err("the node does not answer".to_owned()),
            Err(_) => Err(format!("{known}: no answer")),
        }
    };
    let mut dials: FuturesUnordered<_> = peer.addresses.iter().map(|it| at(&it.address)).collect();
    let mut whys = Vec::new();
    while let Some(dialed) = dials.next().await {
        let Err(why) = dialed else { return Ok(()) };
        whys.push(why);
    }
    Err(if whys.is_empty() { "no address of it is known".to_owned() } else { whys.join("; ") })
}
