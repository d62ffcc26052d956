//! `synod bench workflows`: their rate against Restate's, the cost of a long loop, and that of many which wait.

mod counter;

use super::node::{Subject, WebNode};
use super::restate::Restate;
use super::turns::{TURNS, Turned, in_turns};
use crate::clients::{Turns, at_once};
use crate::latency::Load;
use crate::node::{AGENT, BenchNode, Folder};
use crate::report::Report;
use clap::Args;
use hyper::Method;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use synod_cli::{Client, Failure, units};
use tokio::time::{sleep, timeout};

const PROGRAM: &str = include_str!("orders.pl");
const SCRIPT: &str = include_str!("orders.mjs");
/// The steps of an order, each of which adds one.
const STEPS: u64 = 3;
const PER_TRANSACTION: u64 = 1000;
/// How long a client waits for an order, and the bench for a tenth of the loop.
const PATIENCE: Duration = Duration::from_secs(60);

static NEXT_ORDER: AtomicU64 = AtomicU64::new(1);

/// Measure workflows on each engine
///
/// Clients start workflows of three steps over HTTP and wait for their results. The steps call a service on loopback,
/// or only compute. Compares with Restate if NODE_PATH has npm's @restatedev/restate-server and @restatedev/restate-sdk.
/// Also measures the first and the last steps of a loop, and an idle node with many waiting workflows.
#[derive(Debug, Args)]
pub(crate) struct Workflows {
    /// Number of clients, each of which waits for one workflow at a time
    #[arg(long, value_name = "N", default_value_t = 256)]
    clients: usize,
    /// Least number of workflows for each client by which a rate is measured
    #[arg(long, value_name = "N", default_value = "100", value_parser = units::count)]
    each: u64,
    /// Least time for which each rate is measured, after half as long a warm-up, and how long the idle node is
    #[arg(long, value_name = "TIME", default_value = "6s", value_parser = units::milliseconds)]
    time: u64,
    /// Number of steps of the loop
    #[arg(long, value_name = "N", default_value = "10k", value_parser = units::count)]
    steps: u64,
    /// Number of workflows that stay waiting
    #[arg(long, value_name = "N", default_value = "100k", value_parser = units::count)]
    count: u64,
    #[command(flatten)]
    subject: Subject,
}

/// A service that takes orders.
#[derive(Clone)]
struct Service {
    name: &'static str,
    client: Client,
    path: fn(u64) -> String,
    /// Where a reply has the result, as a JSON pointer.
    total: &'static str,
    pids: Vec<u32>,
}

impl Workflows {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let url = counter::start()
            .map_err(|why| Failure::error(format!("cannot listen on loopback: {why}")))?;
        let restate = Restate::start(folder, SCRIPT, "/order/0/ping", report).await?;
        let (mut nodes, mut services) = (Vec::new(), Vec::new());
        services.extend(restate.as_ref().map(|restate| Service {
            name: "Restate",
            client: restate.client.clone(),
            path: |id| format!("/order/{id}/run"),
            total: "/total",
            pids: restate.pids(),
        }));
        let engines = self.subject.engines();
        for (n, engine) in engines.iter().copied().enumerate() {
            let web = WebNode::start_of(&self.subject, engine, folder, 2 * n, PROGRAM, &[]).await?;
            services.push(Service {
                name: engine.name(),
                client: web.client()?,
                path: |_| format!("/v1/rpc/{AGENT}/order_now"),
                total: "/result/answers/0/total",
                pids: vec![web.node.pid()],
            });
            self.long_loop(engine.name(), &web.node, report).await?;
            nodes.push(web);
        }
        self.rates(&services, restate.is_some(), &url, report).await?;
        drop(restate);
        for web in nodes {
            web.node.stop().await?;
        }
        for (n, engine) in engines.into_iter().enumerate() {
            // Memory that the orders have left free would hide what the waiting workflows take.
            let web =
                WebNode::start_of(&self.subject, engine, folder, 2 * n + 1, PROGRAM, &[]).await?;
            self.waiting(engine.name(), &web.node, report).await?;
            web.node.stop().await?;
        }
        Ok(())
    }

    /// Reports the rate of each service with each kind of step. If there is a rival, it is the first service.
    async fn rates(
        &self,
        services: &[Service],
        has_rival: bool,
        url: &str,
        report: &mut Report,
    ) -> Result<(), Failure> {
        for (what, url) in [("three requests", url), ("three computations", "")] {
            let turn = async |service: &Service| self.load(service, url).await;
            let mut measured = in_turns(services, |service| &service.pids, turn).await?;
            let rates: Vec<_> = measured.iter().map(Turned::rate).collect();
            for (n, (service, turned)) in services.iter().zip(&mut measured).enumerate() {
                let what = format!("{what}, {}", service.name);
                turned.report(&what, ["workflows/s", "µs each"], report)?;
                if has_rival && n > 0 {
                    report.figure(&format!("  {what} / Restate"), rates[n] / rates[0], "times")?;
                }
            }
        }
        Ok(())
    }

    /// Has all clients run workflows for one turn.
    async fn load(&self, service: &Service, url: &str) -> Result<Load, Failure> {
        let until = Instant::now() + Duration::from_millis(self.time) / TURNS;
        let client = |_, mut turns: Turns| {
            let (service, url) = (service.clone(), url.to_owned());
            async move {
                let mut connection = service.client.connect().await?;
                connection.set_wait(PATIENCE);
                while turns.take().is_some() || Instant::now() < until {
                    let id = NEXT_ORDER.fetch_add(1, Relaxed);
                    let (path, body) = ((service.path)(id), json!({ "id": id, "url": url }));
                    let sent = connection.call(Method::POST, &path, body.to_string().into());
                    let reply: Value = turns.timed(sent).await?;
                    if reply.pointer(service.total) != Some(&json!(id + STEPS)) {
                        return Err(Failure::error(format!("{path} answers {body} with {reply}")));
                    }
                }
                Ok(turns)
            }
        };
        let clients = self.clients.max(1);
        at_once(clients, (self.each * clients as u64).div_ceil(TURNS.into()), client).await
    }

    async fn long_loop(
        &self,
        name: &str,
        node: &BenchNode,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let mut laps = node.client.get_events::<Value>("/v1/changes?predicate=lap/1").await?;
        let (tenth, mut times) = ((self.steps / 10).max(1), Vec::new());
        node.broadcast(&format!("loop({})", tenth * 10), None).await?;
        for _ in 0..=10 {
            let lap = timeout(PATIENCE, laps.next()).await.unwrap_or(Ok(None))?;
            lap.ok_or_else(|| Failure::error("the workflow's loop makes no progress"))?;
            times.push(Instant::now());
        }
        for (which, n) in [("first", 1), ("last", 10)] {
            let each = (times[n] - times[n - 1]).as_secs_f64() / tenth as f64 * 1e6;
            report.figure(&format!("{which} {tenth} steps of a loop, {name}"), each, "µs each")?;
        }
        Ok(())
    }

    async fn waiting(
        &self,
        name: &str,
        node: &BenchNode,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let (count, time) = (self.count.max(1), Duration::from_millis(self.time));
        let ((_, empty), start) = (node.progress().await?, Instant::now());
        for from in (0..count).step_by(PER_TRANSACTION as usize) {
            let upto = count.min(from + PER_TRANSACTION);
            node.took(&format!("fill({}, {upto})", from + 1), None).await?;
            report.progress("started", upto, count);
        }
        node.took("fill(1, 0)", None).await?;
        report.figure(
            &format!("started, {name}"),
            count as f64 / start.elapsed().as_secs_f64(),
            "workflows/s",
        )?;
        node.query(&format!("workflow_status(reminder({count}), running)")).await?;
        // A snapshot and the log's index follow a burst of writes.
        sleep(time * 4).await;
        let ((_, before), start) = (node.progress().await?, Instant::now());
        sleep(time).await;
        let after = before.again()?;
        let share = after.time().saturating_sub(before.time()).div_duration_f64(start.elapsed());
        report.figure(
            &format!("idle with {count} waiting, {name}"),
            share * 100.0,
            "% of a core",
        )?;
        let each = after.node.saturating_sub(empty.node) as f64 / count as f64;
        report.figure(&format!("  memory of the node for each, {name}"), each, "bytes")
    }
}
