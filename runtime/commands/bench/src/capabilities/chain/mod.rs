//! `synod bench chain`: from a multicast datagram to a replicated fact and its answer, compared with NATS JetStream.

mod jetstream;
mod sender;

use crate::latency::{Load, median};
use crate::local_cluster::{LocalCluster, SPACE};
use crate::node::{AGENT, BenchNode, Folder};
use crate::report::Report;
use crate::rivals::{engines, free_ports};
use clap::{Args, ValueEnum};
use jetstream::JetStream;
use sender::{Payload, Sender};
use serde_json::{Value, json};
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use synod_api::EngineKind;
use synod_cli::{EngineArg, Failure, units};
use synod_tunnels::{TunnelInfo, TunnelRequest};
use tokio::time::sleep;

const RATES: &str = include_str!("../../../../../../examples/chain/rates.pl");
const GROUP: Ipv4Addr = Ipv4Addr::new(239, 0, 0, 2);
const NODES: usize = 3;
/// How often each figure is measured. The median counts.
const TURNS: usize = 3;
/// How long the standbys may take to load the program.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Measure the way from a datagram to a fact and its answer
///
/// Three nodes run examples/chain/rates.pl. A follower captures multicast datagrams on loopback and orders them, the
/// leader's agent stores each, and the sender is answered. Compares with NATS JetStream if nats-server is installed and
/// NODE_PATH has npm's @nats-io/transport-node, @nats-io/jetstream and @nats-io/kv. Then measures variants of that work.
/// Rates and delays are medians of three turns. Nothing is sent beyond this machine.
#[derive(Debug, Args)]
pub(crate) struct Chain {
    /// How long each turn lasts
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = units::milliseconds)]
    time: u64,
    /// Number of datagrams in flight at once, after the turns with one at a time
    #[arg(long, value_name = "N", default_value_t = 500)]
    in_flight: usize,
    /// Measure only this variant
    #[arg(long, value_name = "VARIANT")]
    only: Option<Variant>,
    /// Measure the nodes of another synod executable, such as an earlier release
    #[arg(long, value_name = "FILE")]
    executable: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Variant {
    /// rates.pl, beside JetStream
    Rates,
    /// The same work with datagrams in CBOR
    Cbor,
    /// The same work on SWI-Prolog
    Swi,
    /// A program that tracks 300 devices: when each was last seen, changes of state, and alarms
    Devices,
}

impl Variant {
    /// Its name in the figures, its program, and its datagrams.
    fn parts(self) -> (&'static str, &'static str, Payload) {
        match self {
            Self::Rates => ("rates.pl", RATES, Payload::Price),
            Self::Cbor => ("CBOR", include_str!("cbor.pl"), Payload::CborPrice),
            Self::Swi => ("SWI-Prolog", include_str!("swi.pl"), Payload::Price),
            Self::Devices => ("300 devices", include_str!("devices.pl"), Payload::DeviceReport),
        }
    }

    /// The goal that binds `N` to the number of datagrams that its program has stored.
    fn stored(self) -> &'static str {
        match self {
            Self::Devices => "findall(Count, device(_, _, _, Count), All), sum_list(All, N)",
            Self::Rates | Self::Cbor | Self::Swi => "count_facts(tick(_, _), N)",
        }
    }
}

impl Chain {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        for &variant in self.only.as_ref().map_or(Variant::value_variants(), std::slice::from_ref) {
            if variant == Variant::Swi
                && !engines(EngineArg { asked: None }).contains(&EngineKind::Swi)
            {
                continue;
            }
            let (name, _, payload) = variant.parts();
            let (cluster, port) = self.start(variant, folder).await?;
            let mut senders = vec![(name, Sender::open(port, payload).map_err(failed)?)];
            let rival = match variant {
                Variant::Rates => JetStream::start(folder, report)?,
                _ => None,
            };
            if let Some(rival) = &rival {
                senders.push(("JetStream", Sender::open(rival.port, payload).map_err(failed)?));
            }
            for in_flight in [1, self.in_flight.max(1)] {
                self.measure(&mut senders, in_flight, report).await?;
            }
            // Before the goal below, which may be a fallback itself.
            report_fallbacks(name, &cluster, report).await?;
            let Sender { answered, sent, .. } = senders[0].1;
            let is_stored = format!("{}, N >= {answered}, N =< {sent}", variant.stored());
            cluster.leader().await?.query(&is_stored).await?;
        }
        Ok(())
    }

    /// Starts nodes with the variant's agent and a tunnel. Returns them, and the tunnel's port.
    async fn start(
        &self,
        variant: Variant,
        folder: &Folder,
    ) -> Result<(LocalCluster, u16), Failure> {
        let executable = self.executable.clone().map_or_else(std::env::current_exe, Ok);
        let executable = executable.map_err(failed)?;
        let arguments = ["--listen", "/ip4/127.0.0.1/tcp/0", "--accept", "members"];
        let cluster = LocalCluster::start_by(NODES, |n| {
            let n = variant as usize * NODES + n;
            BenchNode::start_by(Command::new(&executable), folder, n, &arguments)
        })
        .await?;
        let files = json!({ "main.pl": variant.parts().1 });
        let deploy = json!({ "main": "main.pl", "files": files, "space": SPACE });
        let path = format!("/v1/deployments/{AGENT}");
        let _: Value = cluster.leader().await?.client.post(&path, &deploy).await?;
        let port = free_ports(1).map_err(failed)?[0];
        let tunnel = TunnelRequest {
            name: "prices".to_owned(),
            groups: vec![GROUP.into()],
            ports: vec![port.to_string()],
            capture: Some("lo".to_owned()),
            order: Some(SPACE.to_owned()),
            ..TunnelRequest::default()
        };
        let _: TunnelInfo = cluster.follower().await?.client.post("/v1/tunnels", &tunnel).await?;
        // Standbys that are still loading would take processor time from the first turns.
        let until = Instant::now() + READY_TIMEOUT;
        for node in cluster.nodes.iter().flatten() {
            while !node.agent().await.is_ok_and(|it| matches!(&*it.state, "running" | "standby")) {
                if Instant::now() > until {
                    return Err(Failure::error("the agent did not start on all nodes"));
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok((cluster, port))
    }

    /// Measures Synod, and the rival if there is one. Both warm up and then take turns, so that a change of the machine's speed
    /// favours neither.
    async fn measure(
        &self,
        senders: &mut [(&str, Sender)],
        in_flight: usize,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let mut all: Vec<(Vec<Load>, u32)> = senders.iter().map(|_| (Vec::new(), 0)).collect();
        for turn in 0..=TURNS {
            for ((_, sender), (loads, unanswered)) in senders.iter_mut().zip(&mut all) {
                let before = sender.unanswered();
                let load = sender.turn(in_flight, Duration::from_millis(self.time.max(1)));
                let load = load.map_err(failed)?;
                if turn > 0 {
                    loads.push(load);
                    *unanswered += sender.unanswered() - before;
                }
                // A turn blocks, and Ctrl-C is noticed here.
                tokio::task::yield_now().await;
            }
        }
        let mut rates = Vec::new();
        for ((name, _), (mut loads, unanswered)) in senders.iter().zip(all) {
            let what = format!("{in_flight} in flight, {name}");
            let rate = median(loads.iter().map(|load| load.rate).collect());
            report.figure(&what, rate, "datagrams/s")?;
            for (name, part) in [("p50", 0.5), ("p99", 0.99)] {
                let delays = loads.iter_mut().map(|load| load.latencies.quantile(part) / 1e3);
                report.figure(&format!("  {name}, {what}"), median(delays.collect()), "ms")?;
            }
            report.figure(&format!("  unanswered, {what}"), unanswered.into(), "datagrams")?;
            rates.push(rate);
        }
        if let [ours, theirs] = rates[..] {
            let what = format!("{in_flight} in flight, Synod's rate / JetStream's");
            report.figure(&what, ours / theirs, "times")?;
        }
        Ok(())
    }
}

/// Reports the handlers that Scryer ran in place of the evaluator, if there were any. Fails if a handler has failed.
async fn report_fallbacks(
    name: &str,
    cluster: &LocalCluster,
    report: &mut Report,
) -> Result<(), Failure> {
    for node in cluster.nodes.iter().flatten() {
        for (reason, count) in node.agent().await?.fallbacks {
            report.figure(&format!("fallbacks for {reason}, {name}"), count as f64, "handlers")?;
        }
    }
    Ok(())
}

fn failed(error: io::Error) -> Failure {
    Failure::error(format!("the chain: {error}"))
}
