//! What an agent's exports and handlers have cost, as its engines report it.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use synod_api::{FactScan, HotKey, Insight, Phases};
use synod_prolog::frame::{Cost, Scan, Spent};

/// The most exports and kinds of triggers that are counted separately. Each one is seven series of the metrics.
const MAX_NAMES: usize = 512;
/// What further ones are counted as, and goals that are no call of the program.
const OTHER: &str = "other";
/// The most bytes of a key, which has a value of the program.
const MAX_KEY_BYTES: usize = 200;
/// The least time between two lines about slow runs of the same name.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The microseconds from which a run is slow; 0 for never.
static SLOW: AtomicU64 = AtomicU64::new(0);

/// Has the runs of this process's agents logged that take at least this long, or none if it is zero.
pub fn log_slow_runs(threshold: Duration) {
    SLOW.store(threshold.as_micros() as u64, Ordering::Relaxed);
}

/// The figures by whether they are a handler's, and by name.
#[derive(Debug, Default)]
pub struct Insights([BTreeMap<String, Figures>; 2]);

#[derive(Debug, Default)]
struct Figures {
    sums: Insight,
    logged: Option<Instant>,
}

fn seconds(micros: u64) -> f64 {
    micros as f64 / 1e6
}

impl Insights {
    /// Adds runs. Returns a line for each slow one that is due for the log. It has no values.
    pub(crate) fn add(&mut self, spent: &Spent) -> Vec<String> {
        let (all, mut lines) = (&mut self.0[usize::from(spent.are_handlers)], Vec::new());
        for cost in &spent.costs {
            let is_known = all.contains_key(&cost.name);
            let name = if is_known || all.len() < MAX_NAMES { &cost.name } else { OTHER };
            if !is_known {
                all.entry(name.to_owned()).or_default();
            }
            let Some(Figures { sums, logged }) = all.get_mut(name) else { continue };
            sums.add(insight_of(spent, cost));
            if let Some(line) = slow_line(spent, cost)
                .filter(|_| logged.is_none_or(|it| it.elapsed() >= LOG_INTERVAL))
            {
                *logged = Some(Instant::now());
                lines.push(line);
            }
        }
        lines
    }

    /// Adds a call that has ended its engine, which so has not reported it.
    pub fn add_overrun(&mut self, export: &str, took: Duration) {
        let seconds = Phases { engine: took.as_secs_f64(), ..Phases::default() };
        let more = Insight { runs: 1, seconds, ..Insight::default() };
        self.0[0].entry(export.to_owned()).or_default().sums.add(more);
    }

    /// Returns the figures for the API. Without `shows_values`, hot keys name only their predicates.
    pub fn of(&self, agent: &str, shows_values: bool) -> Vec<Insight> {
        let kinds = ["export", "handler"].into_iter().zip(&self.0);
        let all = kinds.flat_map(|(kind, all)| all.iter().map(move |it| (kind, it)));
        let told = |(kind, (name, Figures { sums, .. })): (&str, (&String, &Figures))| {
            let mut more = sums.clone();
            for hot in more.hot_keys.iter_mut().filter(|_| !shows_values) {
                hot.key.truncate(hot.key.find(" key ").unwrap_or(hot.key.len()));
            }
            let (agent, name, kind) = (agent.to_owned(), name.clone(), kind.to_owned());
            let mut told = Insight { agent, name, kind, ..Insight::default() };
            told.add(more);
            told
        };
        all.map(told).collect()
    }
}

fn insight_of(spent: &Spent, cost: &Cost) -> Insight {
    // All runs of a commit are repeated, also those that have read nothing of what has changed.
    let has_read =
        |key: &&String| cost.scans.iter().any(|it| key.split(' ').next() == Some(&it.predicate));
    let conflicts = spent.conflicts.saturating_mul(cost.runs);
    let hot = |key: &String| HotKey {
        key: key[..key.floor_char_boundary(MAX_KEY_BYTES)].to_owned(),
        conflicts,
    };
    let scan = |it: &Scan| FactScan {
        predicate: it.predicate.clone(),
        scanned: it.scanned,
        used: it.matched,
        advice: advice(it),
    };
    let commit = seconds(spent.commit.saturating_mul(cost.runs));
    Insight {
        runs: if spent.is_repeated { 0 } else { cost.runs },
        seconds: Phases { queue: seconds(cost.queue), engine: seconds(cost.engine), commit },
        scanned: cost.scans.iter().fold(0, |sum, it| it.scanned.saturating_add(sum)),
        used: cost.scans.iter().fold(0, |sum, it| it.matched.saturating_add(sum)),
        scans: cost.scans.iter().map(scan).collect(),
        conflicts,
        hot_keys: spent
            .keys
            .iter()
            .filter(|it| spent.costs.len() == 1 || has_read(it))
            .map(hot)
            .collect(),
        ..Insight::default()
    }
}

fn advice(Scan { predicate, by, .. }: &Scan) -> Option<String> {
    let choice =
        if by.len() > 1 { ", for the one of these that has the most different values" } else { "" };
    let kind =
        if by.first()?.starts_with(|c: char| c.is_ascii_digit()) { "argument" } else { "column" };
    Some(format!(
        "{predicate} is searched by the {kind} {}, which is no key: add `+ key({})` to its declaration{choice}",
        by.join(" and "),
        by[0]
    ))
}

fn slow_line(spent: &Spent, cost: &Cost) -> Option<String> {
    let threshold =
        Some(SLOW.load(Ordering::Relaxed)).filter(|it| *it > 0 && !spent.is_repeated)?;
    let run = cost.timed.iter().max_by_key(|it| it.engine)?;
    // An agent that catches up is not slow at each old event.
    let queue = if spent.are_handlers { 0 } else { run.began.saturating_sub(run.arrival.since) };
    let total = queue.saturating_add(run.engine).saturating_add(spent.commit);
    if total < threshold {
        return None;
    }
    let what = match &*cost.name {
        name if spent.are_handlers => format!("the handler of {name}"),
        OTHER => "a goal".to_owned(),
        name => format!("a call of {name}"),
    };
    let [total, queue, engine, commit] =
        [total, queue, run.engine, spent.commit].map(|it| it / 1000);
    let mut line =
        format!("{what} took {total} ms (queue {queue}, engine {engine}, commit {commit})");
    line.extend(run.arrival.trace.split('-').nth(1).map(|id| format!(" in the trace {id}")));
    line.extend(cost.scans.iter().filter_map(advice).map(|it| format!("; {it}")));
    Some(line)
}
