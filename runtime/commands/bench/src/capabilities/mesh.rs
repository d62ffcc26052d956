//! `synod bench net`: a private network between hosts, compared with `wireguard-go` in the same run.

use crate::rivals::without;
use crate::{BenchNode, Folder, Hosts, Process, Report, is_installed, processor_time};
use clap::Args;
use serde_json::{Value, json};
use std::ffi::OsStr;
use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};
use synod_cli::client::Client;
use synod_cli::{Failure, units};
use synod_mesh::{NetworkInfo, NetworkRequest, ReachRequest, Reached};
use tokio::time::sleep;

const BUFFER_BYTES: usize = 256 << 10;
const PINGS: usize = 2000;
/// How long the nodes may take to reach each other.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// The addresses of the rival's ends.
const RIVALS: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 99, 0, 1), Ipv4Addr::new(10, 99, 0, 2)];

/// Measure a private network (needs root)
///
/// Measures TCP throughput, its CPU time, and round trips, both directly and through a relay. Compares with
/// wireguard-go if it is installed. The hosts are network namespaces, which the benchmark creates and then removes.
#[derive(Debug, Args)]
pub(crate) struct Net {
    /// How long to send each stream
    #[arg(long, value_name = "TIME", default_value = "3s", value_parser = units::milliseconds)]
    time: u64,
}

/// What was measured on one path.
struct Figures {
    /// Bytes a second.
    rate: f64,
    /// Microseconds of a round trip (p50).
    ping: f64,
    /// Seconds of processor time for a gigabyte, of the processes that carry.
    processor: f64,
}

impl Net {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let hosts = Hosts::create(3)?;
        let floor = self.measure(&hosts, Hosts::address(1), &[])?;
        tell(report, "floor: the segment itself", &floor)?;
        let rival = self.rival(&hosts)?;
        match &rival {
            Some(rival) => tell(report, "rival: wireguard-go", rival)?,
            None => without("wireguard-go", "install it with wireguard-tools for the comparison"),
        }
        let (nodes, join) = start(&hosts, folder).await?;
        report.figure("from `net add` on the second host to the first answer", join, "ms")?;
        let address = address_of(&nodes[1].client).await?;
        let pids = [nodes[0].pid(), nodes[1].pid()];
        let ours = self.measure(&hosts, address, &pids)?;
        tell(report, "direct", &ours)?;
        if let Some(rival) = rival {
            report.figure("  TCP, of wireguard-go's", ours.rate / rival.rate, "times")?;
            report.figure("  processor time, of its", ours.processor / rival.processor, "times")?;
            report.figure("  round trip, of its", ours.ping / rival.ping, "times")?;
        }
        // Nothing of the two hosts reaches the other any more.
        for (from, to) in [(0, 1), (1, 0)] {
            hosts.change(from, &format!("route add blackhole {}/32", Hosts::address(to)))?;
        }
        let relayed = |reached: &Reached| reached.relay.is_some();
        wait_reached(&nodes[0].client, &address.to_string(), relayed).await?;
        let by_relay = self.measure(&hosts, address, &pids)?;
        tell(report, "by a relay", &by_relay)?;
        report.figure("  TCP, of the direct path's", by_relay.rate / ours.rate, "times")?;
        for node in nodes {
            node.stop().await?;
        }
        Ok(())
    }

    fn measure(&self, hosts: &Hosts, to: Ipv4Addr, pids: &[u32]) -> Result<Figures, Failure> {
        let used = || -> Duration { pids.iter().filter_map(|pid| processor_time(*pid)).sum() };
        let ping = ping(hosts, to)?;
        let before = used();
        let (bytes, time) = stream(hosts, to, Duration::from_millis(self.time))?;
        let processor = (used() - before).as_secs_f64() / (bytes as f64 / 1e9);
        Ok(Figures { rate: bytes as f64 / time.as_secs_f64(), ping, processor })
    }

    fn rival(&self, hosts: &Hosts) -> Result<Option<Figures>, Failure> {
        let Some(processes) = start_rival(hosts)? else { return Ok(None) };
        let measured = self.measure(hosts, RIVALS[1], &[processes[0].0.id(), processes[1].0.id()]);
        drop(processes);
        for n in 0..RIVALS.len() {
            // A killed one leaves its socket.
            drop(std::fs::remove_file(format!("/var/run/wireguard/{}.sock", rival(n))));
        }
        measured.map(Some)
    }
}

fn tell(report: &mut Report, name: &str, figures: &Figures) -> Result<(), Failure> {
    report.figure(&format!("{name}: TCP"), figures.rate * 8.0 / 1e6, "Mbit/s")?;
    report.figure(&format!("{name}: round trip, p50"), figures.ping, "µs")?;
    if figures.processor > 0.0 {
        report.figure(&format!("{name}: processor time"), figures.processor, "s/GB")?;
    }
    Ok(())
}

/// Sends a stream from the first host to the second. Returns the bytes that have arrived, and in which time.
fn stream(hosts: &Hosts, to: Ipv4Addr, time: Duration) -> Result<(u64, Duration), Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("a stream to {to}: {e}"));
    let listener = hosts.on(1, || TcpListener::bind((to, 0)))?;
    let at = listener.local_addr().map_err(failed)?;
    let receiver = thread::spawn(move || -> std::io::Result<(u64, Duration)> {
        let (mut stream, _) = listener.accept()?;
        let (mut buffer, mut bytes, start) = (vec![0; BUFFER_BYTES], 0, Instant::now());
        loop {
            match stream.read(&mut buffer)? {
                0 => return Ok((bytes, start.elapsed())),
                n => bytes += n as u64,
            }
        }
    });
    let mut stream = hosts.on(0, || TcpStream::connect(at))?;
    let (buffer, start) = (vec![7; BUFFER_BYTES], Instant::now());
    while start.elapsed() < time {
        stream.write_all(&buffer).map_err(failed)?;
    }
    drop(stream);
    receiver.join().map_err(|_| Failure::error("the receiver has died"))?.map_err(failed)
}

/// Returns the median time of a datagram's round trip between the first host and the second, in microseconds.
fn ping(hosts: &Hosts, to: Ipv4Addr) -> Result<f64, Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("a datagram to {to}: {e}"));
    let echo = hosts.on(1, || UdpSocket::bind((to, 0)))?;
    let at = echo.local_addr().map_err(failed)?;
    let answering = thread::spawn(move || {
        let mut buffer = [0; 64];
        loop {
            match echo.recv_from(&mut buffer) {
                Ok((0, _)) => return,
                Ok((len, from)) if echo.send_to(&buffer[..len], from).is_ok() => {}
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                _ => return,
            }
        }
    });
    let socket = hosts.on(0, || UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)))?;
    socket.set_read_timeout(Some(Duration::from_secs(1))).map_err(failed)?;
    let (mut times, mut buffer) = (Vec::with_capacity(PINGS), [0; 64]);
    for _ in 0..PINGS {
        let start = Instant::now();
        socket.send_to(&[1; 56], at).map_err(failed)?;
        match socket.recv(&mut buffer) {
            Ok(_) => times.push(start.elapsed().as_secs_f64() * 1e6),
            // It was lost, or a signal came, as when a process has ended.
            Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            Err(e) => return Err(failed(e)),
        }
    }
    // An empty datagram ends the other side.
    socket.send_to(&[], at).map_err(failed)?;
    drop(answering.join());
    times.sort_by(f64::total_cmp);
    times.get(times.len() / 2).copied().ok_or_else(|| Failure::error(format!("{to} never answers")))
}

/// Starts nodes that are members of a space and of a network. Returns how long the second needed to be reached, in
/// milliseconds.
async fn start(hosts: &Hosts, folder: &Folder) -> Result<(Vec<BenchNode>, f64), Failure> {
    let (mut nodes, mut ticket) = (Vec::new(), Value::Null);
    for n in 0..3 {
        let node = hosts.node(folder, n)?;
        if n == 0 {
            let _: Value = node.client.post("/v1/spaces", &json!({"name": "bench"})).await?;
            ticket = node.client.post("/v1/spaces/tickets?space=bench", &json!({})).await?;
        } else {
            let request = json!({"ticket": ticket["ticket"]});
            let _: Value = node.client.post("/v1/spaces/join", &request).await?;
        }
        nodes.push(node);
    }
    let request = NetworkRequest {
        name: "bench".to_owned(),
        space: Some("bench".to_owned()),
        ..NetworkRequest::default()
    };
    let mut joined = 0.0;
    for (n, node) in nodes.iter().enumerate() {
        let start = Instant::now();
        let network: NetworkInfo = node.client.post("/v1/networks", &request).await?;
        let address = network.address.split('/').next().unwrap_or_default().to_owned();
        if n > 0 {
            let is_direct = |reached: &Reached| reached.path.is_some();
            wait_reached(&nodes[0].client, &address, is_direct).await?;
        }
        if n == 1 {
            joined = start.elapsed().as_secs_f64() * 1e3;
        }
    }
    Ok((nodes, joined))
}

async fn address_of(client: &Client) -> Result<Ipv4Addr, Failure> {
    let networks: Vec<NetworkInfo> = client.get("/v1/networks").await?;
    let address = networks.first().and_then(|network| network.address.split('/').next());
    match address.map(str::parse) {
        Some(Ok(IpAddr::V4(address))) => Ok(address),
        _ => Err(Failure::error("a node has no address in its network")),
    }
}

/// Waits until a member answers in this way.
async fn wait_reached(
    client: &Client,
    to: &str,
    is_it: impl Fn(&Reached) -> bool,
) -> Result<(), Failure> {
    let request = ReachRequest { to: to.to_owned(), network: None };
    let start = Instant::now();
    while start.elapsed() < READY_TIMEOUT {
        let reached = client.post::<Reached>("/v1/networks/reach", &request).await;
        if reached.is_ok_and(|reached| is_it(&reached)) {
            return Ok(());
        }
        sleep(Duration::from_millis(5)).await;
    }
    Err(Failure::error(format!("{to} is not reached by the expected path")))
}

/// The device of one of its ends. All hosts share the folder of its sockets, so the names differ.
fn rival(n: usize) -> String {
    format!("rival{n}")
}

/// Starts the two ends of the rival. `None` if it is not installed.
fn start_rival(hosts: &Hosts) -> Result<Option<Vec<Process>>, Failure> {
    let failed = |e: std::io::Error| Failure::error(format!("wireguard-go: {e}"));
    let wg = |n: usize, arguments: &[&str], input: &str| -> Result<Option<String>, Failure> {
        let mut command = hosts.command(n, OsStr::new("wg"));
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().map_err(failed)?;
        if let Some(mut stdin) = child.stdin.take() {
            stdin.write_all(input.as_bytes()).map_err(failed)?;
        }
        let output = child.wait_with_output().map_err(failed)?;
        let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        Ok(output.status.success().then_some(text))
    };
    if !is_installed("wireguard-go") || !is_installed("wg") {
        return Ok(None);
    }
    let mut keys = Vec::new();
    for n in 0..2 {
        let secret = wg(n, &["genkey"], "")?.unwrap_or_default();
        let public = wg(n, &["pubkey"], &secret)?.unwrap_or_default();
        keys.push((secret, public));
    }
    let mut processes = Vec::new();
    for n in 0..2 {
        let mut command = hosts.command(n, OsStr::new("wireguard-go"));
        command.args(["-f", &rival(n)]).stdout(Stdio::null()).stderr(Stdio::null());
        processes.push(Process::rival(&mut command)?);
    }
    for n in 0..2 {
        let other = 1 - n;
        let endpoint = SocketAddr::from((Hosts::address(other), 51_820));
        let arguments = format!(
            "set {} listen-port 51820 private-key /dev/stdin peer {} allowed-ips {}/32 endpoint {endpoint}",
            rival(n),
            keys[other].1,
            RIVALS[other]
        );
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let start = Instant::now();
        while wg(n, &arguments, &keys[n].0)?.is_none() {
            if start.elapsed() > READY_TIMEOUT {
                return Err(Failure::error("wireguard-go does not start"));
            }
            thread::sleep(Duration::from_millis(20));
        }
        hosts.change(n, &format!("addr add {}/24 dev {}", RIVALS[n], rival(n)))?;
        hosts.change(n, &format!("link set {} up", rival(n)))?;
    }
    Ok(Some(processes))
}
