//! `synod bench introducer`: an introducer with many registrations.

use crate::{BenchNode, Folder, Latencies, Report, resident};
use clap::Args;
use std::path::Path;
use std::time::Instant;
use synod_api::MeInfo;
use synod_bridge::raw::{Host, Key};
use synod_cli::Failure;
use synod_introducer::load::{self, AT_ONCE, MAX_REGISTRATIONS};

/// The discoveries that are timed.
const DISCOVERIES: usize = 200;
const MIB: f64 = (1 << 20) as f64;

/// Measure an introducer's registrations, restart and discoveries
///
/// Measures registrations per second, verified and written to disk. These bypass the network, because one host may not
/// register so many peers. Then measures how fast a node with these registrations starts after kill -9, and discoveries
/// over TCP.
#[derive(Debug, Args)]
pub(crate) struct Introducer {
    /// Number of peers that register
    #[arg(long, value_name = "N", default_value = "100000",
          value_parser = clap::value_parser!(u32).range(1..=MAX_REGISTRATIONS))]
    registrations: u32,
}

fn failed(why: impl ToString) -> Failure {
    Failure::error(format!("the introducer: {}", why.to_string()))
}

impl Introducer {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let start = |n| {
            let started = Instant::now();
            let node = BenchNode::listening(folder, n, &["--introducer"])?;
            Ok::<_, Failure>((node, started.elapsed().as_secs_f64() * 1000.0))
        };
        // Creates the data folder. Dropping a node kills it.
        drop(start(0)?);
        report.figure("floor: a start after kill -9, without registrations", start(0)?.1, "ms")?;
        self.fill(&folder.path().join("n0"), report).await?;
        drop(start(0)?);
        let (node, time) = start(0)?;
        report.figure("a start after kill -9", time, "ms")?;
        self.discover(&node, report).await?;
        if let Some(bytes) = resident(node.pid()) {
            report.figure("the node's memory", bytes as f64 / MIB, "MiB")?;
        }
        node.stop().await
    }

    async fn fill(&self, data: &Path, report: &mut Report) -> Result<(), Failure> {
        let (time, bytes) = load::fill(data, self.registrations).await.map_err(failed)?;
        let rate = f64::from(self.registrations) / time.as_secs_f64();
        report.figure(
            &format!("{} peers register, {AT_ONCE} at a time", self.registrations),
            rate,
            "a second",
        )?;
        report.figure("the file", bytes as f64 / MIB, "MiB")
    }

    async fn discover(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let me: MeInfo = node.client.get("/v1/peers/id").await?;
        let peer = synod_net::peer_id(&me.peer).map_err(failed)?;
        let (host, _streams) = Host::start(&Key::generate(), &[], [].into()).map_err(failed)?;
        let addresses = me.listening.iter().filter_map(|address| address.parse().ok()).collect();
        host.connect(peer, addresses).await.map_err(failed)?;
        let expected = load::SAMPLE_SIZE.min(self.registrations as usize);
        let mut times = Latencies::default();
        for _ in 0..DISCOVERIES {
            let started = Instant::now();
            let found = load::discover(&host, peer).await.map_err(failed)?;
            times.add(started.elapsed());
            if found != expected {
                return Err(failed(format!("it returned {found} peers instead of {expected}")));
            }
        }
        report.latencies(
            &format!("a discovery of {expected}, with their signatures checked"),
            &mut times,
        )
    }
}
