//! `synod bench rpc`: typed calls over HTTP for wallets, on each engine and on Restate.

mod variant;

use super::node::{Subject, WebNode};
use super::restate::Restate;
use super::turns::{TURNS, Turned, in_turns};
use crate::clients::{Turns, at_once};
use crate::latency::Load;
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
/// add a library and a constraint, and the last one reads a wallet. Compares with Restate
/// if NODE_PATH has npm's @restatedev/restate-server and @restatedev/restate-sdk.
#[derive(Debug, Args)]
pub(crate) struct Rpc {
    /// Number of clients, each of which makes one call at a time
    #[arg(long, value_name = "N", default_value_t = 64)]
    clients: usize,
    /// Number of wallets
    #[arg(long, value_name = "N", default_value = "10k", value_parser = units::count)]
    wallets: u64,
    /// How long each kind of call is measured, after half as long a warm-up
    #[arg(long, value_name = "TIME", default_value = "6s", value_parser = units::milliseconds)]
    time: u64,
    /// Measure what `:- agent(record(all)).` costs the calls that write, in place of the other figures
    #[arg(long)]
    recording: bool,
    /// Measure what typed columns with a unique key cost the calls that write, in place of the other figures
    #[arg(long, conflicts_with = "recording")]
    typed: bool,
    #[command(flatten)]
    subject: Subject,
}

/// A service that keeps wallets.
#[derive(Clone)]
struct Service {
    name: &'static str,
    client: Client,
    /// For each wallet, the sum of all writes that were sent.
    balances: Arc<[AtomicU64]>,
    /// Returns the path of an export for a wallet.
    path: fn(&str, usize) -> String,
    /// Where a reply has the outputs, as a JSON pointer.
    outputs: &'static str,
    /// The processes whose time counts, with that of their children.
    pids: Vec<u32>,
}

impl Rpc {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        if let Some(variant) = self.variant() {
            return self.compare_with(variant, folder, report).await;
        }
        let restate = Restate::start(folder, SCRIPT, "/wallet/0/balance", report).await?;
        let (mut nodes, mut services) = (Vec::new(), Vec::new());
        services.extend(restate.as_ref().map(|restate| Service {
            name: "Restate",
            client: restate.client.clone(),
            balances: self.empty_wallets(),
            path: |handler, id| format!("/wallet/{id}/{handler}"),
            outputs: "",
            pids: restate.pids(),
        }));
        for (n, engine) in self.subject.engines().into_iter().enumerate() {
            let web = WebNode::start_of(&self.subject, engine, folder, n, PROGRAM, &[]).await?;
            services.push(self.service(&web)?);
            nodes.push(web);
        }
        let mut best = Vec::new();
        for (call, export, what) in CALLS {
            let mut measured = self.measure(&services, call, export).await?;
            let rates: Vec<_> = measured.iter().map(Turned::rate).collect();
            for (n, (service, turned)) in services.iter().zip(&mut measured).enumerate() {
                let what = format!("{what}, {}", service.name);
                turned.report(&what, ["calls/s", "µs a call"], report)?;
                if let Some(best) = best.get(n).filter(|_| call != Call::Balance) {
                    report.figure(&format!("  {what} / best case"), rates[n] / best, "times")?;
                }
                if restate.is_some() && n > 0 {
                    report.figure(&format!("  {what} / Restate"), rates[n] / rates[0], "times")?;
                }
            }
            if call == Call::Add {
                best = rates;
            }
        }
        for web in nodes {
            web.node.stop().await?;
        }
        Ok(())
    }

    fn empty_wallets(&self) -> Arc<[AtomicU64]> {
        (0..self.wallets.max(1)).map(|_| AtomicU64::new(0)).collect()
    }

    fn service(&self, web: &WebNode) -> Result<Service, Failure> {
        Ok(Service {
            name: web.node.engine.name(),
            client: web.client()?,
            balances: self.empty_wallets(),
            path: |export, _| format!("/v1/rpc/{AGENT}/{export}"),
            outputs: "/answers/0",
            pids: vec![web.node.pid()],
        })
    }

    async fn measure(
        &self,
        services: &[Service],
        call: Call,
        export: &'static str,
    ) -> Result<Vec<Turned>, Failure> {
        let turn = async |service: &Service| self.load(service, call, export).await;
        in_turns(services, |service| &service.pids, turn).await
    }

    /// Has all clients make one kind of call for one turn.
    async fn load(
        &self,
        service: &Service,
        call: Call,
        export: &'static str,
    ) -> Result<Load, Failure> {
        let until = Instant::now() + Duration::from_millis(self.time) / TURNS;
        let client = |_, mut turns: Turns| {
            let (service, balances) = (service.clone(), Arc::clone(&service.balances));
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
