//! `synod bench groups`: two nodes, and members that are simulated by a bridge each, which gossips what a node would.

use crate::{BenchNode, Folder, Latencies, Report, allow_files};
use clap::Args;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_api::MeInfo;
use synod_bridge::{Config, Event, Identity, Multiaddr};
use synod_cli::{Events, Failure};
use synod_groups::{PUBLISH_INTERVAL, Record, TOPIC};
use tokio::task::JoinSet;
use tokio::time::{interval, sleep, timeout};

const GROUP: &str = "chat";
const SEARCHES: usize = 500;
const JOINS: usize = 50;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Measure a search in a large group, and the time until another node sees a new member
#[derive(Debug, Args)]
pub(crate) struct Bench {
    /// Number of simulated members, from 1 to 250
    #[arg(long, value_name = "N", default_value_t = 200,
          value_parser = clap::value_parser!(u16).range(1..=250))]
    members: u16,
}

impl Bench {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        allow_files()?;
        let joiner = BenchNode::listening(folder, 0, &[])?;
        let MeInfo { listening, .. } = joiner.client.get("/v1/peers/id").await?;
        let address = listening.first().ok_or_else(|| failed("the node does not listen"))?;
        let searcher = BenchNode::listening(folder, 1, &["--peer", address])?;
        let mut changes =
            searcher.client.get_events(&format!("/v1/groups/watch?group={GROUP}")).await?;
        let mut members = JoinSet::new();
        for n in 0..self.members {
            members.spawn(simulate(n, start_bridge(folder, n, address.parse().map_err(failed)?)?));
            // Their records are spread over the interval, as those of real nodes are.
            sleep(PUBLISH_INTERVAL / u32::from(self.members)).await;
        }
        for _ in 0..self.members {
            next(&mut changes, "joined").await?;
        }
        let (mut searches, mut joins) = (Latencies::default(), Latencies::default());
        for _ in 0..JOINS {
            let (group, began) = (GROUP.to_owned(), Instant::now());
            let join = json!({ "group": group });
            joiner.client.post::<Value>("/v1/groups/join", &join).await?;
            next(&mut changes, "joined").await?;
            joins.add(began.elapsed());
            joiner.client.post::<Value>("/v1/groups/part", &join).await?;
            next(&mut changes, "left").await?;
        }
        for _ in 0..SEARCHES {
            let began = Instant::now();
            let found: Vec<Value> =
                searcher.client.get(&format!("/v1/groups/members?group={GROUP}")).await?;
            searches.add(began.elapsed());
            if found.len() != usize::from(self.members) {
                return Err(failed(format!("a search finds {} members", found.len())));
            }
        }
        report.latencies(&format!("a search among {} members", self.members), &mut searches)?;
        report.latencies("from a join until another node tells of it", &mut joins)?;
        drop((members, changes));
        searcher.stop().await?;
        joiner.stop().await
    }
}

fn start_bridge(folder: &Folder, n: u16, node: Multiaddr) -> Result<synod_bridge::Bridge, Failure> {
    let own = folder.path().join(format!("member{n}"));
    std::fs::create_dir(&own).map_err(failed)?;
    let mut config = Config { peers: vec![node], ..Config::new(Identity::generate(), own) };
    config.limits.peers = 0;
    synod_bridge::start_with(config, Arc::new(drop::<Event>)).map_err(failed)
}

async fn simulate(n: u16, bridge: synod_bridge::Bridge) {
    let groups = [(GROUP.to_owned(), format!("tcp://10.0.0.{n}:4000"))].into();
    let (mut record, mut ticks) =
        (Record { time: 0, node: format!("member{n}"), groups }, interval(PUBLISH_INTERVAL));
    while bridge.publish(TOPIC, &record.encode()).is_ok() {
        ticks.tick().await;
        record.time += 1;
    }
}

async fn next(changes: &mut Events<Value>, expected: &str) -> Result<(), Failure> {
    match timeout(TIMEOUT, changes.next()).await.map_err(failed)?? {
        Some(member) if member["event"] == expected => Ok(()),
        Some(other) => Err(failed(format!("expected the event {expected}, but got {other}"))),
        None => Err(failed(format!("the stream ended before the event {expected}"))),
    }
}

fn failed(why: impl std::fmt::Display) -> Failure {
    Failure::error(format!("groups: {why}"))
}
