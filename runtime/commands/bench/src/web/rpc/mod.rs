//! `synod bench rpc`: typed calls over HTTP for wallets, on each engine and on Restate.

mod variant;

use super::node::{Subject, WebNode};
use super::restate::Restate;
use crate::clients::{Turns, at_once};
use crate::latency::Load;
use crate::machine::family_time;
use crate::node::{AGENT, Folder};
use crate::report::Report;
use clap::Args;
use fastrand::Rng;
use hyper::Method;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use synod_cli::{Client, Failure, units};

const PROGRAM: &str = include_str!("wallet.pl");
const SCRIPT: &str = include_str!("wallet.mjs");
/// The largest payment.
const MAX_CENTS: u64 = 5000;
/// The part of a payment that the programs keep.
const FEE: f64 = 0.029;
/// How long each kind of call is made before it is measured, as a part of `--time`.
const WARM_UP: f64 = 0.5;

/// A kind of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Call {
    Add,
    Pay,
    Balance,
}

/// The calls with their exports and their names in the report. The reads come last, and so check all writes.
const CALLS: [(Call, &str, &str); 5] = [
    (Call::Add, "add", "best case"),
    (Call::Pay, "pay", "ordinary call"),
    (Call::Pay, "convert", "with a library"),
    (Call::Pay, "settle", "with a constraint"),
    (Call::Balance, "balance", "read"),
];

/// Measure typed calls over HTTP on each engine
///
/// The best case adds to a wallet. The ordinary call also catches errors, rounds and stores a text. Two more calls
/// add a library and a constraint, which need Scryer's machine, and the last one reads a wallet. Compares with Restate
/// if NODE_PATH has npm's @restatedev/restate-server and @restatedev/restate-sdk.
#[derive(Debug, Args)]
pub(crate) struct Rpc {
    /// Number of clients, each of which makes one call at a time
    #[arg(long, env = "SYNOD_CLIENTS", value_name = "N", default_value_t = 64, hide_env = true)]
    clients: usize,
    /// Number of wallets
    #[arg(long, env = "SYNOD_WALLETS", value_name = "N", default_value = "10k",
          value_parser = units::count, hide_env = true)]
    wallets: u64,
    /// How long each kind of call is measured, after half as long a warm-up
    #[arg(long, env = "SYNOD_TIME", value_name = "TIME", default_value = "6s",
          value_parser = units::milliseconds, hide_env = true)]
    time: u64,
    /// Measure what `:- agent(record(all)).` costs the calls that write, in place of the other figures
    #[arg(long, env = "SYNOD_RECORDING", hide_env = true)]
    recording: bool,
    /// Measure what typed columns with a unique key cost the calls that write, in place of the other figures
    #[arg(long, env = "SYNOD_TYPED", hide_env = true, conflicts_with = "recording")]
    typed: bool,
    #[command(flatten)]
    subject: Subject,
}

/// A service that keeps wallets.
#[derive(Clone)]
struct Service {
    client: Client,
    /// Returns the path of an export for a wallet.
    path: fn(&str, usize) -> String,
    /// Where a reply has the outputs, as a JSON pointer.
    outputs: &'static str,
    /// The processes whose time counts, with that of their children.
    pids: Vec<u32>,
}

impl Service {
    fn of(web: &WebNode) -> Result<Self, Failure> {
        Ok(Self {
            client: web.client()?,
            path: |export, _| format!("/v1/rpc/{AGENT}/{export}"),
            outputs: "/answers/0",
            pids: vec![web.node.pid()],
        })
    }
}

impl Rpc {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        if let Some(variant) = self.variant() {
            return self.compare_with(variant, folder, report).await;
        }
        let mut rival = Vec::new();
        if let Some(restate) = Restate::start(folder, SCRIPT, "/wallet/0/balance", report).await? {
            let service = Service {
                client: restate.client.clone(),
                path: |handler, id| format!("/wallet/{id}/{handler}"),
                outputs: "",
                pids: restate.pids(),
            };
            rival = self.measure("Restate", &service, &[], report).await?;
        }
        for (n, engine) in self.subject.engines().into_iter().enumerate() {
            let web = WebNode::start_of(&self.subject, engine, folder, n, PROGRAM, &[]).await?;
            self.measure(engine.name(), &Service::of(&web)?, &rival, report).await?;
            web.node.stop().await?;
        }
        Ok(())
    }

    /// Reports the rate of each kind of call, and returns the rates. `rival` has those of Restate, or none.
    async fn measure(
        &self,
        name: &str,
        service: &Service,
        rival: &[f64],
        report: &mut Report,
    ) -> Result<Vec<f64>, Failure> {
        let balances: Arc<[_]> = (0..self.wallets.max(1)).map(|_| AtomicU64::new(0)).collect();
        let (time, mut rates) = (Duration::from_millis(self.time), Vec::<f64>::new());
        for (n, (call, export, what)) in CALLS.into_iter().enumerate() {
            self.load(service, call, export, &balances, time.mul_f64(WARM_UP)).await?;
            let before = family_time(&service.pids);
            let Load { mut latencies, rate } =
                self.load(service, call, export, &balances, time).await?;
            let busy = family_time(&service.pids).saturating_sub(before).as_secs_f64();
            let what = format!("{what}, {name}");
            report.figure(&what, rate, "calls/s")?;
            report.figure(&format!("  p99, {what}"), latencies.quantile(0.99) / 1e3, "ms")?;
            let busy = busy / latencies.count() as f64 * 1e6;
            report.figure(&format!("  processor time, {what}"), busy, "µs a call")?;
            if let Some(best) = rates.first().filter(|_| call != Call::Balance) {
                report.figure(&format!("  {what} / best case"), rate / best, "times")?;
            }
            if let Some(theirs) = rival.get(n) {
                report.figure(&format!("  {what} / Restate"), rate / theirs, "times")?;
            }
            rates.push(rate);
        }
        Ok(rates)
    }

    /// Has all clients make one kind of call for some time. `balances` has the sums of all writes that were sent.
    async fn load(
        &self,
        service: &Service,
        call: Call,
        export: &'static str,
        balances: &Arc<[AtomicU64]>,
        time: Duration,
    ) -> Result<Load, Failure> {
        let until = Instant::now() + time;
        let client = |_, mut turns: Turns| {
            let (service, balances) = (service.clone(), Arc::clone(balances));
            async move {
                let (mut connection, mut random) = (service.client.connect().await?, Rng::new());
                while Instant::now() < until {
                    let (id, cents) = (random.usize(..balances.len()), random.u64(1..=MAX_CENTS));
                    let (body, added) = call.request(id, cents);
                    balances[id].fetch_add(added, Relaxed);
                    let path = (service.path)(export, id);
                    let sent = connection.call(Method::POST, &path, body.to_string().into());
                    let reply: Value = turns.timed(sent).await?;
                    // Other clients' writes may be on their way.
                    let most = balances[id].load(Relaxed);
                    let right = if call == Call::Balance { most } else { added }..=most;
                    let total = reply.pointer(service.outputs).and_then(total);
                    if !total.is_some_and(|total| right.contains(&total)) {
                        let least = right.start();
                        let why = format!(
                            "{path} answers {body} with {reply}, not with {least} to {most}"
                        );
                        return Err(Failure::error(why));
                    }
                }
                Ok(turns)
            }
        };
        at_once(self.clients.max(1), u64::MAX, client).await
    }
}

impl Call {
    /// Returns the inputs of a call, and what it adds to the wallet.
    fn request(self, id: usize, cents: u64) -> (Value, u64) {
        let payment = || json!({ "id": id, "cents": cents });
        match self {
            Self::Add => (payment(), cents),
            Self::Pay => (payment(), cents - (cents as f64 * FEE).round() as u64),
            Self::Balance => (json!({ "id": id }), 0),
        }
    }
}

/// Returns the balance that the outputs of any call state.
fn total(outputs: &Value) -> Option<u64> {
    let noted = || outputs["note"].as_str()?.strip_prefix("balance ")?.parse().ok();
    outputs["total"].as_u64().or_else(noted)
}
