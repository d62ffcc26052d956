//! `synod bench lookup`: reading many facts from Prolog, starting a node with them, and its cost when idle.

use super::floor;
use super::latency::median;
use super::node::{BenchNode, Folder};
use super::report::Report;
use super::stream::{Stream, assert, draft};
use clap::{Args, ValueEnum};
use std::fmt::Write as _;
use std::time::{Duration, Instant};
use synod_cli::{Failure, units};
use synod_term::Term;
use tokio::time::sleep;

const PROGRAM: &str = include_str!("items.pl");
/// The program that looks up the same keys so often that they are copied.
const HOT: &str = include_str!("hot.pl");
const IN_FLIGHT: usize = 4;
/// Number of keys that are looked up, spread over all facts.
const SAMPLES: u64 = 1000;
/// Lookups of each key in a measurement.
const ROUNDS: u64 = 50;
/// Repetitions of each measurement, of which the median is reported.
const REPETITIONS: usize = 5;
/// The pause before an idle node is measured.
const SETTLE_TIME: Duration = Duration::from_secs(1);
const MIB: f64 = (1 << 20) as f64;

/// Measure reading facts from Prolog
///
/// Reads facts by key and in sequence. Compares repeated reads of the same keys, with and without the fact cache, with
/// clauses in the program text. Also measures a node's start-up time with and without the facts, and its resource use
/// when idle.
#[derive(Debug, Args)]
pub(crate) struct Lookup {
    /// Number of facts
    #[arg(long, value_name = "N", default_value = "1M", value_parser = units::count)]
    facts: u64,
    /// Type of the keys
    #[arg(long, value_enum, default_value = "integers")]
    keys: Keys,
    /// How long to measure the idle node
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = units::milliseconds)]
    idle: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Keys {
    /// 0, 1, 2, …
    Integers,
    /// "key0", "key1", …
    Strings,
    /// Atoms of at most six bytes
    Atoms,
}

impl Lookup {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let floor = (0..REPETITIONS).map(|_| floor::start()).collect::<Result<Vec<_>, _>>()?;
        report.figure("floor: start this program for its version", median_seconds(floor), "s")?;
        self.empty(folder, report).await?;
        let node = BenchNode::start(folder)?;
        self.fill(&node, report).await?;
        self.read(&node, report).await?;
        node.stop().await?;
        self.full(folder, report).await?;
        let node = BenchNode::start(folder)?;
        for (copies, what) in [(false, "looked up each time"), (true, "with native copies")] {
            self.hot(&node, copies, what, report).await?;
        }
        node.stop().await
    }

    /// Measures repeated lookups of the same keys.
    async fn hot(
        &self,
        node: &BenchNode,
        copies: bool,
        what: &str,
        report: &mut Report,
    ) -> Result<(), Failure> {
        node.end().await?;
        let mut program = HOT.to_owned();
        for n in (0..SAMPLES).map(|n| key(n, self.facts)) {
            let clause = Term::structure("plain", [self.keys.key(n), Term::integer(n)]);
            // Writing to a string cannot fail.
            let _ = writeln!(program, "{clause}.");
        }
        node.run_with(&program, copies).await?;
        let took = async |of: &str| node.took(&format!("hot({of},{ROUNDS})"), None).await;
        // Warm-up, since keys are copied only after many lookups.
        took("facts").await?;
        took("facts").await?;
        let [mut none, mut plain, mut facts] = [Duration::MAX; 3];
        for n in 0..REPETITIONS {
            none = none.min(took("none").await?);
            plain = plain.min(took("plain").await?);
            facts = facts.min(took("facts").await?);
            report.progress("reading the same keys", n as u64 + 1, REPETITIONS as u64);
        }
        node.agent().await?;
        let one = |time: Duration| {
            time.saturating_sub(none).as_secs_f64() * 1e6 / (SAMPLES * ROUNDS) as f64
        };
        report.figure("floor: a look-up of a clause, 1000 keys", one(plain), "µs")?;
        report.figure(&format!("a look-up of 1000 keys, {what}"), one(facts), "µs")?;
        let ratio = one(facts) / one(plain);
        report.figure(&format!("  of that of a clause, {what}"), ratio, "times")
    }

    /// Measures the start of nodes on empty folders, and the last one when idle.
    async fn empty(&self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let mut starts = Vec::new();
        for n in 1..=REPETITIONS {
            let start = Instant::now();
            let node = BenchNode::start(folder)?;
            // Lookups are measured without copies.
            node.run_with(PROGRAM, false).await?;
            node.took("nothing", None).await?;
            starts.push(start.elapsed());
            if n == REPETITIONS {
                report.figure(
                    "start to first event handled, empty",
                    median_seconds(starts),
                    "s",
                )?;
                self.rest(&node, report).await?;
                return node.stop().await;
            }
            node.stop().await?;
            std::fs::remove_dir_all(folder.path().join("n0"))
                .map_err(|error| Failure::error(format!("the node's folder: {error}")))?;
        }
        Ok(())
    }

    async fn rest(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        sleep(SETTLE_TIME).await;
        let idle = Duration::from_millis(self.idle);
        let (_, before) = node.progress().await?;
        let start = Instant::now();
        sleep(idle).await;
        // Read from /proc, since a request would take processor time of the node.
        let after = before.again()?;
        let seconds = start.elapsed().as_secs_f64();
        report.figure("idle: memory of the node", after.node as f64 / MIB, "MiB")?;
        report.figure("idle: memory of the engine", after.engine as f64 / MIB, "MiB")?;
        let both = (after.node + after.engine) as f64 / MIB;
        report.figure("idle: memory of both", both, "MiB")?;
        let busy = (after.time() - before.time()).as_secs_f64() / seconds * 100.0;
        report.figure("idle: processor time of both", busy, "%")
    }

    async fn fill(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        let mut stream = Stream::open(&node.client).await?;
        let item = |n| Term::structure("item", [self.keys.key(n), Term::integer(n)]);
        let start = Instant::now();
        let progress = |done| report.progress("facts written", done, self.facts);
        stream.write_facts(self.facts, IN_FLIGHT, item, progress).await?;
        let rate = self.facts as f64 / start.elapsed().as_secs_f64();
        let samples = |_| {
            let sample =
                |n| assert(&Term::structure("sample", [self.keys.key(key(n, self.facts))]));
            (0..SAMPLES).map(sample).collect::<Result<Vec<_>, _>>().map(draft)
        };
        stream.run(1, 1, samples, |_| {}).await?;
        report.figure("facts written, 1000 in a transaction", rate, "facts/s")
    }

    async fn read(&self, node: &BenchNode, report: &mut Report) -> Result<(), Failure> {
        // The agent was kept in the folder by the last node, and starts with this one.
        node.took("nothing", None).await?;
        let took = async |event: &str| node.took(event, None).await;
        let lookups = SAMPLES * ROUNDS;
        let (mut keyed, mut each) = (Vec::new(), Vec::new());
        for n in 0..REPETITIONS {
            let around = took(&format!("loop({ROUNDS})")).await?;
            let lookup = took(&format!("lookup({ROUNDS})")).await?;
            keyed.push(lookup.saturating_sub(around).as_secs_f64() * 1e6 / lookups as f64);
            let around = took("nothing").await?;
            let all = took("enumerate").await?;
            each.push(all.saturating_sub(around).as_secs_f64() * 1e6 / self.facts as f64);
            report.progress("reading", n as u64 + 1, REPETITIONS as u64);
        }
        let floor = floor::lookup(self.facts, lookups, key).as_secs_f64() * 1e6;
        report.figure("floor: lookup in a BTreeMap", floor, "µs")?;
        report.figure("keyed lookup from Prolog", median(keyed), "µs")?;
        report.figure("enumeration from Prolog", median(each), "µs a fact")?;
        node.query(&format!("count({})", self.facts)).await?;
        let (_, usage) = node.progress().await?;
        report.figure("with all facts: memory of the node", usage.node as f64 / MIB, "MiB")?;
        report.figure("with all facts: memory of the engine", usage.engine as f64 / MIB, "MiB")
    }

    async fn full(&self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let mut starts = Vec::new();
        for n in 1..=REPETITIONS {
            let start = Instant::now();
            let node = BenchNode::start(folder)?;
            node.took("nothing", None).await?;
            starts.push(start.elapsed());
            node.stop().await?;
            report.progress("starting", n as u64, REPETITIONS as u64);
        }
        let name = format!("start to first event handled, {} facts", self.facts);
        report.figure(&name, median_seconds(starts), "s")
    }
}

impl Keys {
    fn key(self, n: u64) -> Term {
        match self {
            Self::Integers => Term::integer(n),
            Self::Strings => Term::string(format!("key{n}")),
            Self::Atoms => Term::atom(atom(n)),
        }
    }
}

/// Returns `k` and the number in base 36, which has six bytes up to 60 million.
fn atom(mut n: u64) -> String {
    let mut name = String::from("k");
    loop {
        name.extend(char::from_digit((n % 36) as u32, 36));
        n /= 36;
        if n == 0 {
            return name;
        }
    }
}

/// Returns the nth key that is looked up. Successive keys are far apart.
fn key(n: u64, facts: u64) -> u64 {
    n.wrapping_mul(2_654_435_761) % facts.max(1)
}

/// Returns the median in seconds.
fn median_seconds(times: Vec<Duration>) -> f64 {
    median(times.iter().map(Duration::as_secs_f64).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_differ_and_atoms_are_short() {
        let names: std::collections::BTreeSet<String> = (0..100_000).map(atom).collect();
        assert_eq!(names.len(), 100_000);
        assert!(atom(1_000_000).len() <= 6);
    }
}
