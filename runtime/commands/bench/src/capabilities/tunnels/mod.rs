//! `synod bench tunnel`: datagrams through a tunnel, compared with the same network without one and with a relay.

mod lans;
mod load;
mod lossy;
mod rivals;

use crate::{BenchNode, Folder, Hosts, Latencies, Report, is_installed};
use clap::Args;
use load::Load;
use rivals::{QUORUM, Relay};
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};
use synod_cli::Failure;
use synod_tunnels::{TunnelInfo, TunnelRequest};
use tokio::time::sleep;

const TO: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 0, 0, 2), 20005);
/// The lengths of the datagrams.
const SMALL: usize = 100;
const LARGE: usize = 1400;
/// The rate at which latencies are measured, in datagrams per second.
const RATE: f64 = 1000.0;
/// The length of iperf's datagrams, and the rates at which their loss is measured.
const IPERF_BYTES: usize = 1470;
const IPERF_RATES: [(f64, &str); 2] = [(400e6, "400 Mbit/s"), (1e9, "1 Gbit/s")];
/// The number of datagrams in a burst.
const BURST: u64 = 2000;
/// How long the nodes may take to connect.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// Measure a tunnel (needs root)
///
/// Measures the highest datagram rate without loss, compared with a socat relay; the added latency; a burst;
/// library(paxos) on unmodified SWI-Prolog; a stream over a lossy link; and the rate and latency between two LANs. The
/// hosts are network namespaces, which the benchmark creates and then removes.
#[derive(Debug, Args)]
pub(crate) struct Tunnel {
    /// How long to sustain each rate
    #[arg(long, value_name = "TIME", default_value = "2s",
          value_parser = synod_cli::units::milliseconds)]
    time: u64,
}

impl Tunnel {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        self.between_hosts(folder, report).await?;
        lossy::run(Duration::from_millis(self.time), folder, report).await?;
        lans::run(Duration::from_millis(self.time), folder, report).await
    }

    async fn between_hosts(&self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let hosts = Hosts::create(QUORUM)?;
        let (sender, member) = (hosts.sender(0)?, hosts.member(1, TO)?);
        let time = Duration::from_millis(self.time);
        let load = Load { sender: &sender, member: &member, to: TO };

        let mut floor = load.send(SMALL, RATE, time * 2)?.times;
        report.latencies("floor: one segment, 1,000 a second", &mut floor)?;
        let segment = load.max_rate(SMALL, time)?;
        report.figure("floor: one segment, 100 bytes, all arrive", segment, "datagrams/s")?;
        self.streamed(&load, "floor: one segment, ", report)?;
        let has_swipl = is_installed("swipl");
        let paxos_floor = has_swipl.then(|| rivals::paxos(&hosts, folder)).transpose()?;
        let mut relayed = Vec::new();
        if is_installed("socat") {
            for how in [Relay::OneWay, Relay::Answered] {
                relayed.push(self.relayed(&hosts, how, report)?);
            }
        }

        hosts.stop_multicast()?;
        let mut nodes = Vec::new();
        open(&mut nodes, 2, &hosts, folder).await?;
        let rate = load.max_rate(SMALL, time)?;
        report.figure("100 bytes, all arrive", rate, "datagrams/s")?;
        report.figure("  of one segment's", rate / segment, "times")?;
        for (relayed, name) in
            relayed.into_iter().zip(["  of the one-way relay's", "  of the other's"])
        {
            report.figure(name, rate / relayed, "times")?;
        }
        let rate = load.max_rate(LARGE, time)?;
        report.figure("1,400 bytes, all arrive", mbit(rate), "Mbit/s")?;
        self.streamed(&load, "", report)?;
        self.gossiped(&nodes, &hosts, report).await?;
        let mut times = load.send(SMALL, RATE, time * 2)?.times;
        report.latencies("1,000 a second", &mut times)?;
        added(report, &mut times, &mut floor)?;
        let burst = load.burst(LARGE, BURST)?;
        let lost = burst.sent - burst.arrived;
        report.figure("of a burst of 2,000 of 1,400 bytes lost", lost as f64, "datagrams")?;
        if let Some(floor) = paxos_floor {
            open(&mut nodes, QUORUM, &hosts, folder).await?;
            quorum(report, floor, rivals::paxos(&hosts, folder)?)?;
        }
        for node in nodes {
            node.stop().await?;
        }
        Ok(())
    }

    /// Measures the loss at fixed rates, as iperf does.
    fn streamed(&self, load: &Load<'_>, of: &str, report: &mut Report) -> Result<(), Failure> {
        for (bits, name) in IPERF_RATES {
            let rate = bits / 8.0 / IPERF_BYTES as f64;
            let sent = load.send(IPERF_BYTES, rate, Duration::from_millis(self.time))?;
            let lost = (sent.sent - sent.arrived) as f64 / sent.sent.max(1) as f64;
            let reached = (sent.rate() / rate).min(1.0) * bits / 1e6;
            let name = format!("{of}{name} of 1,470 bytes, lost ({reached:.0} were sent)");
            report.figure(&name, lost * 100.0, "%")?;
        }
        Ok(())
    }

    /// Measures the rate by gossip, through a tunnel of its own.
    async fn gossiped(
        &self,
        nodes: &[BenchNode],
        hosts: &Hosts,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let to = SocketAddrV4::new(*TO.ip(), TO.port() + 1);
        for node in nodes {
            let request = carried("gossip", to, "gossip");
            let _: TunnelInfo = node.client.post("/v1/tunnels", &request).await?;
        }
        let (sender, member) = (hosts.sender(0)?, hosts.member(1, to)?);
        let load = Load { sender: &sender, member: &member, to };
        let started = Instant::now();
        loop {
            let tunnels: Vec<TunnelInfo> = nodes[0].client.get("/v1/tunnels").await?;
            if tunnels.iter().any(|tunnel| tunnel.by_gossip) && load.burst(LARGE, 1)?.arrived == 1 {
                break;
            }
            if started.elapsed() > READY_TIMEOUT {
                return Err(Failure::error("nothing comes by gossip"));
            }
            sleep(Duration::from_millis(50)).await;
        }
        let rate = load.max_rate(LARGE, Duration::from_millis(self.time))?;
        report.figure("1,400 bytes by gossip, all arrive", mbit(rate), "Mbit/s")?;
        for node in nodes {
            let _: Value = node.client.post("/v1/tunnels/gossip/remove", &json!({})).await?;
        }
        Ok(())
    }

    /// Measures a relay, with a group and port of its own, since it uses the same segment as the tunnels.
    fn relayed(&self, hosts: &Hosts, how: Relay, report: &mut Report) -> Result<f64, Failure> {
        let to = SocketAddrV4::new(Ipv4Addr::new(239, 0, 0, 3), 20007);
        let relay = rivals::relay(hosts, to, how)?;
        let (sender, member) = (hosts.sender(0)?, hosts.member(1, to)?);
        // With a time-to-live of 0, datagrams only leave the first host through the relay.
        let failed = |e: std::io::Error| Failure::error(format!("a socket's time-to-live: {e}"));
        sender.set_multicast_ttl_v4(0).map_err(failed)?;
        let load = Load { sender: &sender, member: &member, to };
        let started = Instant::now();
        while load.burst(SMALL, 1)?.arrived == 0 {
            if started.elapsed() > READY_TIMEOUT {
                return Err(Failure::error("socat relays nothing"));
            }
        }
        let time = Duration::from_millis(self.time);
        let rate = load.max_rate(SMALL, time)?;
        if how == Relay::OneWay {
            let mut times = load.send(SMALL, RATE, time * 2)?.times;
            report.latencies("rival: that relay, 1,000 a second", &mut times)?;
        }
        drop(relay);
        let name = match how {
            Relay::OneWay => "rival: a one-way relay by socat, 100 bytes, all arrive",
            Relay::Answered => "rival: one that can be answered",
        };
        report.figure(name, rate, "datagrams/s")?;
        Ok(rate)
    }
}

fn mbit(rate: f64) -> f64 {
    rate * LARGE as f64 * 8.0 / 1e6
}

fn added(report: &mut Report, times: &mut Latencies, floor: &mut Latencies) -> Result<(), Failure> {
    for (part, name) in [(0.5, "added to a datagram, p50"), (0.99, "added to a datagram, p99")] {
        report.figure(name, times.quantile(part) - floor.quantile(part), "µs")?;
    }
    Ok(())
}

fn quorum(
    report: &mut Report,
    floor: Result<f64, String>,
    through: Result<f64, String>,
) -> Result<(), Failure> {
    for (name, rate) in [("floor: paxos_set on one segment", &floor), ("paxos_set", &through)] {
        match rate {
            Ok(rate) => report.figure(name, *rate, "/s")?,
            Err(why) => report.figure(&format!("{name}: {why}"), f64::NAN, "/s")?,
        }
    }
    if let (Ok(floor), Ok(through)) = (floor, through) {
        report.figure("  of that on one segment", through / floor, "times")?;
    }
    Ok(())
}

fn carried(name: &str, to: SocketAddrV4, carry: &str) -> TunnelRequest {
    TunnelRequest {
        name: name.to_owned(),
        groups: vec![(*to.ip()).into()],
        ports: vec![to.port().to_string()],
        carry: Some(carry.to_owned()),
        // Only an open tunnel uses gossip.
        open: true,
        ..TunnelRequest::default()
    }
}

/// Starts nodes with a tunnel until there are `count`, and waits until their tunnels are connected.
async fn open(
    nodes: &mut Vec<BenchNode>,
    count: usize,
    hosts: &Hosts,
    folder: &Folder,
) -> Result<(), Failure> {
    let request = carried("bench", TO, "auto");
    for n in nodes.len()..count {
        let node = hosts.node(folder, n)?;
        let _: TunnelInfo = node.client.post("/v1/tunnels", &request).await?;
        nodes.push(node);
    }
    connected(nodes, true).await
}

/// Waits until the nodes' tunnels are connected, by UDP if that is `wanted` and built in.
async fn connected(nodes: &[BenchNode], wanted: bool) -> Result<(), Failure> {
    let (started, by_udp) = (Instant::now(), wanted && cfg!(feature = "mesh"));
    for node in nodes {
        loop {
            let tunnels: Vec<TunnelInfo> = node.client.get("/v1/tunnels").await?;
            let open = tunnels
                .iter()
                .flat_map(|tunnel| &tunnel.peers)
                .filter(|peer| peer.open && peer.by_udp == by_udp);
            if open.count() + 1 == nodes.len() {
                break;
            }
            if started.elapsed() > READY_TIMEOUT {
                return Err(Failure::error("the nodes do not find each other"));
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}
