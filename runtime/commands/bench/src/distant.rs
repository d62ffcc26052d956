//! `synod bench distant`: transactions and handlers in a space whose members are far apart.

use super::clients::at_once;
use super::delay;
use super::hosts::Hosts;
use super::local_cluster::{LocalCluster, SPACE};
use super::node::{AGENT, BenchNode, Folder};
use super::report::Report;
use super::stream::{Stream, draft, encoded};
use clap::Args;
use std::time::{Duration, Instant};
use synod_api::{GoalEvent, GoalRequest};
use synod_cli::{Client, EngineArg, Failure, units};
use synod_core::command::Op;
use synod_term::Term;

const PROGRAM: &str = include_str!("distant.pl");
const NODES: usize = 3;
const CLIENTS: usize = 32;
const KEYS: u64 = 10_000;
const EVENTS_PER_COMMAND: u64 = 20;

/// Measure transactions between distant nodes (needs root)
///
/// Measures transactions from 32 clients, and handlers, on the leader of three nodes with a long round-trip time.
#[derive(Debug, Args)]
pub(crate) struct Distant {
    /// Number of transactions of each kind; 20 times as many events are sent
    #[arg(long, value_name = "N", default_value = "3k", value_parser = units::count)]
    count: u64,
    /// Round-trip time between two nodes
    #[arg(long, value_name = "TIME", default_value = "40ms", value_parser = units::milliseconds)]
    round_trip: u64,
    #[command(flatten)]
    engine: EngineArg,
}

impl Distant {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let (hosts, round_trip) = (Hosts::create(NODES)?, Duration::from_millis(self.round_trip));
        for (from, to) in (0..NODES).flat_map(|a| (1..NODES).map(move |b| (a, (a + b) % NODES))) {
            delay::between(&hosts, from, to, round_trip / 2)?;
        }
        let cluster = LocalCluster::start_by(NODES, |n| {
            let command =
                hosts.command(n, std::env::current_exe().map_err(Failure::of)?.as_os_str());
            let mut node =
                BenchNode::start_by(command, folder, n, &["--listen", &delay::address(n)])?;
            node.engine = self.engine.asked.unwrap_or_default();
            Ok(node)
        });
        let (cluster, mut sum) = (cluster.await?, 0);
        let node = cluster.leader().await?;
        node.run_named(AGENT, PROGRAM, Some(SPACE), true).await?;
        // The first one also opens a session.
        node.took("nothing", Some(SPACE)).await?;
        let began = Instant::now();
        node.broadcast("nothing", Some(SPACE)).await?;
        report.figure("floor: one event", began.elapsed().as_secs_f64() * 1e3, "ms")?;
        for (rule, keys) in [("plain", CLIENTS), ("checked", CLIENTS), ("plain", 1)] {
            let count = if keys == 1 { self.count / 3 } else { self.count };
            let load = at_once(CLIENTS, count, |n, mut turns| {
                let (client, goal) = (Client::new(&node.data), format!("{rule}({})", n % keys));
                async move {
                    while turns.take().is_some() {
                        turns.timed(transact(&client, &goal)).await?;
                    }
                    Ok(turns)
                }
            });
            report.figure(
                &format!("transact, {rule}, keys: {keys}"),
                load.await?.rate,
                "transactions/s",
            )?;
            sum += count;
        }
        for rule in ["plain", "checked"] {
            report.figure(
                &format!("handlers, {rule}"),
                self.handlers(node, rule).await?,
                "events/s",
            )?;
            sum += self.count * EVENTS_PER_COMMAND;
        }
        transact(&node.client, &format!("sum({sum})")).await
    }

    async fn handlers(&self, node: &BenchNode, rule: &str) -> Result<f64, Failure> {
        let (mut stream, began) = (Stream::open(&node.client).await?, Instant::now());
        let event =
            |n| Ok(Op::Emit { event: encoded(&Term::structure(rule, [Term::integer(n % KEYS)]))? });
        let events = |n| {
            let all = (n * EVENTS_PER_COMMAND..(n + 1) * EVENTS_PER_COMMAND).map(event);
            all.collect::<Result<_, Failure>>().map(draft)
        };
        stream.run(self.count, 64, events, |_| {}).await?;
        node.took("nothing", Some(SPACE)).await?;
        Ok((self.count * EVENTS_PER_COMMAND) as f64 / began.elapsed().as_secs_f64())
    }
}

async fn transact(client: &Client, goal: &str) -> Result<(), Failure> {
    let request = GoalRequest { goal: goal.to_owned(), ..GoalRequest::default() };
    let mut events = client.post_events::<GoalEvent>("/v1/transact", &request).await?;
    while let Some(event) = events.next().await? {
        match event {
            GoalEvent::End { succeeded: true, .. } => return Ok(()),
            GoalEvent::Error(error) => return Err(error.into()),
            _ => {}
        }
    }
    Err(Failure::error(format!("{goal} is false: the measurement is invalid")))
}
