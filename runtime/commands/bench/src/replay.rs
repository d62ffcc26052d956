//! `synod bench replay`: replaying an export into facts, and queries as of any index of a long log.

use super::generated_log::{self, Kind, hash, read};
use super::latency::median;
use super::node::{BenchNode, Folder};
use super::report::Report;
use clap::Args;
use serde_json::Value;
use std::fs::File;
use std::path::Path;
use std::time::Instant;
use synod_cli::{Failure, units};
use synod_store::past::import::import;
use synod_store::past::kb::replay;

const PROGRAM: &str = include_str!("items.pl");
/// Repetitions of each replay, of which the median is reported.
const REPETITIONS: usize = 3;

/// Measure replaying a log, and querying past states
///
/// Replays log entries of one assertz each. The baseline only reads the file and computes its hash chain. Then queries
/// random past states of a long log.
#[derive(Debug, Args)]
pub(crate) struct Replay {
    /// Number of log entries to replay
    #[arg(long, value_name = "N", default_value = "2M", value_parser = units::count)]
    count: u64,
    /// Number of entries in the log whose past states are queried; 0 skips this part
    #[arg(long, value_name = "N", default_value = "10M", value_parser = units::count)]
    past: u64,
    /// Number of facts that the entries of that log replace in turn
    #[arg(long, value_name = "N", default_value = "10k", value_parser = units::count)]
    facts: u64,
    /// Number of queries of past states
    #[arg(long, value_name = "N", default_value = "20", value_parser = units::count)]
    asked: u64,
}

impl Replay {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let file = folder.path().join("made.cbor");
        self.replay(&file, report)?;
        if self.past > 0 {
            self.past(&file, folder, report).await?;
        }
        Ok(())
    }

    fn replay(&self, file: &Path, report: &mut Report) -> Result<(), Failure> {
        let written = generated_log::write(file, Kind::Assertz, self.count, |index| {
            report.progress("commands made", index, self.count);
        })?;
        let per_second = |seconds: f64| self.count as f64 / seconds;
        report.figure("bytes of a command, at most", written.longest as f64, "bytes")?;
        let (mut floor, mut hashes, mut replays) = (Vec::new(), Vec::new(), Vec::new());
        // Alternating, so that other load affects all.
        for _ in 0..REPETITIONS {
            floor.push(read(file)?.as_secs_f64());
            hashes.push(hash(file)?.as_secs_f64());
            let source = File::open(file).map_err(Failure::of)?;
            let start = Instant::now();
            let progress = |index| report.progress("replayed", index, self.count);
            let replayed = replay(source, None, progress).map_err(Failure::of)?;
            replays.push(start.elapsed().as_secs_f64());
            if replayed.state.kb().len() as u64 + 1 != self.count {
                return Err(Failure::error("the replay has other facts than were written"));
            }
        }
        report.figure("floor: read the file", per_second(median(floor)), "commands/s")?;
        report.figure(
            "floor: its chain, hashed alone",
            per_second(median(hashes)),
            "commands/s",
        )?;
        report.figure("replay into the facts", per_second(median(replays)), "commands/s")
    }

    async fn past(&self, file: &Path, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        generated_log::write(file, Kind::Update(self.facts.max(1)), self.past, |index| {
            report.progress("commands made", index, self.past);
        })?;
        let source = File::open(file).map_err(Failure::of)?;
        let data = folder.path().join("n0");
        let progress = |index| report.progress("imported", index, self.past);
        import(&data, synod_store::folder::LOCAL, source, file, progress).map_err(Failure::of)?;
        let node = BenchNode::start(folder)?;
        node.run(PROGRAM).await?;
        let mut taken = Vec::new();
        for n in 0..self.asked.max(1) {
            // Successive indexes are far apart.
            let index = 2 + n.wrapping_mul(2_654_435_761) % (self.past - 2).max(1);
            let start = Instant::now();
            node.query(&format!("as_of({index}, true)")).await?;
            taken.push(start.elapsed().as_secs_f64());
            report.progress("asked", n, self.asked);
        }
        let most = taken.iter().copied().fold(0.0, f64::max);
        let name = format!("as_of at a random index of {}", self.past);
        report.figure(&name, median(taken), "s")?;
        report.figure(&format!("{name}, the slowest"), most, "s")?;
        let mut taken = Vec::new();
        for _ in 0..=REPETITIONS {
            let start = Instant::now();
            let found: Vec<Value> = node.client.get("/v1/log?fact=item(17,_)").await?;
            taken.push(start.elapsed().as_secs_f64());
            if found.is_empty() {
                return Err(Failure::error("the log says nothing of the fact"));
            }
        }
        // The first question may wait for the index.
        let first = taken.remove(0);
        report.figure("where one of its facts was changed, first", first, "s")?;
        report.figure("where one of its facts was changed", median(taken), "s")?;
        node.stop().await
    }
}
