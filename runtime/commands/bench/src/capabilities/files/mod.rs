//! `synod bench files`: a file from one peer beside `scp` and `curl`, from three slow peers, and after a break.

mod rivals;

use crate::rivals::without;
use crate::{BenchNode, Folder, Report};
use clap::Args;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Instant;
use synod_cli::{Client, Failure, units};
use synod_files::client::{fetch, save, share};

/// The limit of each slow peer, in bits a second.
const SLOW_RATE: u64 = 100_000_000;
/// The largest file that slow peers send: one takes 11 s for it.
const MAX_SLOW_BYTES: u64 = 128 << 20;

/// Measure file transfers
///
/// Fetches a file from one peer, from three peers with 100 Mbit/s each, and after an interruption, and reports the
/// memory use of the nodes. Compares with scp and curl if they are installed. Needs free disk space of four times
/// --size.
#[derive(Debug, Args)]
pub(crate) struct Bench {
    /// Size of the file
    #[arg(long, value_name = "SIZE", default_value = "1GiB", value_parser = units::bytes)]
    size: u64,
}

fn failed(e: io::Error) -> Failure {
    Failure::error(format!("the bench: {e}"))
}

impl Bench {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let (source, copy) = (folder.path().join("large"), folder.path().join("copy"));
        generate(&source, self.size).map_err(failed)?;
        let (giver, taker) = (start(folder, 0)?, start(folder, 1)?);
        taker.connect(&giver).await?;
        report.figure("memory of a node before", peak_memory(&taker), "MB")?;
        let rate = |seconds: f64| self.size as f64 / 1e6 / seconds;
        let started = Instant::now();
        let hash = share(&giver.client, &source).await?;
        report.figure("share", rate(started.elapsed().as_secs_f64()), "MB/s")?;
        let stored = timed_fetch(&taker.client, &hash).await?;
        report.figure("from one peer into the store, synced", rate(stored), "MB/s")?;
        remove(&taker.client, &hash).await?;
        let started = Instant::now();
        save(&taker.client, &hash, &copy).await?;
        let ours = started.elapsed().as_secs_f64();
        report.figure(
            "`file get` from one peer, with the copy out of the store",
            rate(ours),
            "MB/s",
        )?;
        for (name, node) in [("serves", &giver), ("fetches", &taker)] {
            report.figure(
                &format!("peak memory of the node that {name}"),
                peak_memory(node),
                "MB",
            )?;
        }
        remove(&taker.client, &hash).await?;
        let rivals: [(_, rivals::Rival); 2] = [("scp", rivals::scp), ("curl", rivals::curl)];
        for (name, rival) in rivals {
            drop(std::fs::remove_file(&copy));
            match rival(&source, &copy) {
                Ok(seconds) => {
                    report.figure(&format!("rival: {name}"), rate(seconds), "MB/s")?;
                    report.figure("  `file get`, of its rate", seconds / ours, "times")?;
                }
                Err(why) => without(name, &why),
            }
        }
        drop(std::fs::remove_file(&copy));
        remove(&giver.client, &hash).await?;
        self.slow_peers(folder, report, giver, &taker).await?;
        taker.stop().await
    }

    async fn slow_peers(
        &self,
        folder: &Folder,
        report: &mut Report,
        first: BenchNode,
        taker: &BenchNode,
    ) -> Result<(), Failure> {
        let (source, size) = (folder.path().join("large"), self.size.min(MAX_SLOW_BYTES));
        generate(&source, size).map_err(failed)?;
        let offer = async |node: &BenchNode| {
            let limits = json!({ "rate": SLOW_RATE });
            let _: Value = node.client.post("/v1/files/limits", &limits).await?;
            share(&node.client, &source).await
        };
        let (hash, client) = (offer(&first).await?, &taker.client);
        let megabits = size as f64 * 8.0 / 1e6;
        let one = timed_fetch(client, &hash).await?;
        report.figure("from one peer with 100 Mbit/s", megabits / one, "Mbit/s")?;
        remove(client, &hash).await?;
        let mut stopped_at = 0;
        let watch = |stored, _, _| {
            stopped_at = stored;
            stored < size / 10 * 9
        };
        fetch(client, &hash, watch).await?;
        let rest = fetch(client, &hash, |_, _, _| true).await?;
        let percent = |bytes: u64| bytes as f64 * 100.0 / size.max(1) as f64;
        report.figure("interrupted at", percent(stopped_at), "%")?;
        report.figure("  fetched after that", percent(rest), "%")?;
        remove(client, &hash).await?;
        let others = [start(folder, 2)?, start(folder, 3)?];
        for node in &others {
            offer(node).await?;
            taker.connect(node).await?;
        }
        let three = timed_fetch(client, &hash).await?;
        report.figure("from three peers with 100 Mbit/s each", megabits / three, "Mbit/s")?;
        report.figure("  of one peer's rate", one / three, "times")?;
        for node in others.into_iter().chain([first]) {
            node.stop().await?;
        }
        Ok(())
    }
}

/// Writes bytes that cannot be compressed.
fn generate(path: &Path, size: u64) -> io::Result<()> {
    let mut file = io::BufWriter::with_capacity(1 << 20, File::create(path)?);
    io::copy(&mut blake3::Hasher::new().finalize_xof().take(size), &mut file)?;
    file.into_inner()?.sync_all()
}

fn start(folder: &Folder, n: usize) -> Result<BenchNode, Failure> {
    BenchNode::listening(folder, n, &[])
}

async fn remove(client: &Client, hash: &str) -> Result<(), Failure> {
    let request = json!({ "file": hash });
    Ok(client.post::<Value>("/v1/files/remove", &request).await.map(drop)?)
}

/// Returns the seconds that a fetch into the store takes.
async fn timed_fetch(client: &Client, hash: &str) -> Result<f64, Failure> {
    let started = Instant::now();
    fetch(client, hash, |_, _, _| true).await?;
    Ok(started.elapsed().as_secs_f64())
}

/// Returns the most resident memory that a node has had, in megabytes (proc_pid_status(5)).
fn peak_memory(node: &BenchNode) -> f64 {
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", node.pid())).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kibibytes = line.and_then(|line| line.split_whitespace().next()?.parse::<f64>().ok());
    kibibytes.unwrap_or(0.0) * 1024.0 / 1e6
}
