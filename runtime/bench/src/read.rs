//! `synod bench read`: reads of facts by key, one request each, from a space of several nodes.

use super::etcd::Etcd;
use super::latency::Latencies;
use super::local_cluster::{LocalCluster, SPACE};
use super::node::Folder;
use super::report::Report;
use super::stream::Stream;
use bytes::Bytes;
use clap::Args;
use hyper::Method;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use synod_api::{Facts, FactsRequest};
use synod_cli::{Client, Failure, say, units};
use synod_term::Term;
use tokio::task::JoinSet;

/// Synod and etcd alternate, so that other load affects both.
const ROUNDS: u64 = 5;
/// The step between keys: a prime, so that clients do not read the same keys together.
const STRIDE: u64 = 7919;

/// Facts of a space of several nodes, read by key with an HTTP request each: linearizable, so that
/// all earlier writes are seen, beside etcd if it is installed; and from the state of the node that is
/// asked
#[derive(Debug, Args)]
pub(crate) struct Read {
    /// Nodes
    #[arg(long, env = "SYNOD_NODES", value_name = "N", default_value_t = 3, hide_env = true)]
    nodes: usize,
    /// Clients at once, spread over the nodes
    #[arg(long, env = "SYNOD_CLIENTS", value_name = "N", default_value_t = 64, hide_env = true)]
    clients: usize,
    /// Reads of each kind
    #[arg(long, env = "SYNOD_COUNT", value_name = "N", default_value = "200k",
          value_parser = units::count, hide_env = true)]
    count: u64,
    /// Facts, and keys of etcd's
    #[arg(long, env = "SYNOD_FACTS", value_name = "N", default_value = "1k",
          value_parser = units::count, hide_env = true)]
    facts: u64,
}

impl Read {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let cluster = LocalCluster::start(folder, self.nodes).await?;
        self.fill(&cluster).await?;
        let etcd = Etcd::start(folder, cluster.nodes.len()).await?;
        match &etcd {
            Some(etcd) => self.fill_etcd(etcd).await?,
            None => say(format_args!(
                "synod: without etcd beside it: install it (Debian's etcd-server) for the comparison"
            )),
        }
        let each = self.count.div_ceil(ROUNDS).max(1);
        // Both warm up.
        self.ours(&cluster, each, false).await?;
        if let Some(etcd) = &etcd {
            self.theirs(etcd, each.div_ceil(4)).await?;
        }
        let (mut linearizable, mut local) = (Latencies::default(), Latencies::default());
        let (mut rival, mut ratios) = (Latencies::default(), Vec::new());
        let (mut rates, mut local_rates, mut rival_rates) = (Vec::new(), Vec::new(), Vec::new());
        for round in 0..ROUNDS {
            let (took, rate) = self.ours(&cluster, each, false).await?;
            linearizable.append(took);
            rates.push(rate);
            let (took, local_rate) = self.ours(&cluster, each, true).await?;
            local.append(took);
            local_rates.push(local_rate);
            if let Some(etcd) = &etcd {
                let (took, theirs) = self.theirs(etcd, each.div_ceil(4)).await?;
                rival.append(took);
                ratios.push(rate / theirs);
                rival_rates.push(theirs);
            }
            report.progress("reads", (round + 1) * each, ROUNDS * each);
        }
        let clients = self.clients;
        let median = super::latency::median;
        let name = format!("linearizable reads, {clients} clients");
        report.latencies(&name, &mut linearizable)?;
        report.figure(&name, median(rates), "reads/s")?;
        let name = format!("local reads, {clients} clients");
        report.latencies(&name, &mut local)?;
        report.figure(&name, median(local_rates), "reads/s")?;
        if etcd.is_some() {
            let name = format!("etcd: linearizable reads, {clients} clients");
            report.latencies(&name, &mut rival)?;
            report.figure(&name, median(rival_rates), "reads/s")?;
            let ratio = median(ratios);
            report.figure("rate / etcd's, median of the rounds", ratio, "times")?;
        }
        Ok(())
    }

    async fn fill(&self, cluster: &LocalCluster) -> Result<(), Failure> {
        let mut stream = Stream::open(&cluster.leader().await?.client).await?;
        let value = "x".repeat(256);
        let item = |n| Term::structure("item", [Term::integer(n), Term::string(value.clone())]);
        stream.write_facts(self.facts, 1, item, |_| {}).await?;
        cluster.all_agree().await
    }

    async fn fill_etcd(&self, etcd: &Etcd) -> Result<(), Failure> {
        let mut puts = etcd.puts().await?;
        for n in 0..self.facts {
            puts.put(n).await?;
        }
        Ok(())
    }

    /// Makes `count` reads from all clients. Returns their latencies and the rate.
    async fn ours(
        &self,
        cluster: &LocalCluster,
        count: u64,
        local: bool,
    ) -> Result<(Latencies, f64), Failure> {
        let left = Arc::new(AtomicU64::new(count));
        let (start, mut running) = (Instant::now(), JoinSet::new());
        for n in 0..self.clients {
            let client = cluster.node(n % cluster.nodes.len())?.client.clone();
            running.spawn(read(client, Arc::clone(&left), self.facts, n as u64, local));
        }
        all(running, count, start).await
    }

    async fn theirs(&self, etcd: &Etcd, count: u64) -> Result<(Latencies, f64), Failure> {
        let left = Arc::new(AtomicU64::new(count));
        let (start, mut running) = (Instant::now(), JoinSet::new());
        for n in 0..self.clients {
            let (mut client, left) = (etcd.connect_to(n).await?, Arc::clone(&left));
            let (facts, mut key) = (self.facts, n as u64);
            running.spawn(async move {
                let mut latencies = Latencies::default();
                while take(&left) {
                    let start = Instant::now();
                    client.get(key % facts).await?;
                    latencies.add(start.elapsed());
                    key += STRIDE;
                }
                Ok(latencies)
            });
        }
        all(running, count, start).await
    }
}

/// Reads facts one by one on one connection, until no reads are left.
async fn read(
    client: Client,
    left: Arc<AtomicU64>,
    facts: u64,
    mut key: u64,
    local: bool,
) -> Result<Latencies, Failure> {
    let mut latencies = Latencies::default();
    let mut connection = client.connect().await?;
    while take(&left) {
        let request = FactsRequest {
            pattern: format!("item({}, _)", key % facts),
            space: Some(SPACE.to_owned()),
            limit: None,
            min_index: 0,
            local,
            all: false,
        };
        let body = serde_json::to_vec(&request);
        let body: Bytes = body.map_err(|error| Failure::error(format!("JSON: {error}")))?.into();
        let start = Instant::now();
        let found: Facts = connection.call(Method::POST, "/v1/facts", body).await?;
        latencies.add(start.elapsed());
        if found.facts.len() != 1 {
            return Err(Failure::error(format!("{} found {found:?}", request.pattern)));
        }
        key += STRIDE;
    }
    Ok(latencies)
}

fn take(left: &AtomicU64) -> bool {
    let one = |left: u64| left.checked_sub(1);
    left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, one).is_ok()
}

async fn all(
    mut running: JoinSet<Result<Latencies, Failure>>,
    count: u64,
    start: Instant,
) -> Result<(Latencies, f64), Failure> {
    let mut latencies = Latencies::default();
    while let Some(ended) = running.join_next().await {
        latencies.append(ended.map_err(|error| Failure::error(error.to_string()))??);
    }
    Ok((latencies, count as f64 / start.elapsed().as_secs_f64()))
}
