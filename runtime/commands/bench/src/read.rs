//! `synod bench read`: reads of facts by key, one request each, from a space of several nodes.

use super::clients::{Turns, at_once};
use super::etcd::{Etcd, Kv};
use super::latency::Load;
use super::local_cluster::{LocalCluster, SPACE};
use super::node::Folder;
use super::report::Report;
use super::stream::Stream;
use bytes::Bytes;
use clap::Args;
use hyper::Method;
use synod_api::{Facts, FactsRequest};
use synod_cli::{Client, Failure, units};
use synod_term::Term;

/// Synod and etcd alternate, so that other load affects both.
const ROUNDS: u64 = 5;
/// The step between keys: a prime, so that clients do not read the same keys together.
const STRIDE: u64 = 7919;

/// Measure reading facts over HTTP in a cluster
///
/// Each request reads one key. Measures linearizable reads, which see all earlier writes, and local reads from the
/// state of the node that is asked. Compares linearizable reads with etcd if it is installed.
#[derive(Debug, Args)]
pub(crate) struct Read {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = 3)]
    nodes: usize,
    /// Number of concurrent clients, spread over the nodes
    #[arg(long, value_name = "N", default_value_t = 64)]
    clients: usize,
    /// Number of reads of each kind
    #[arg(long, value_name = "N", default_value = "200k", value_parser = units::count)]
    count: u64,
    /// Number of facts, and of keys in etcd
    #[arg(long, value_name = "N", default_value = "1k", value_parser = units::count)]
    facts: u64,
}

impl Read {
    pub(crate) async fn run(self, folder: &Folder, report: &mut Report) -> Result<(), Failure> {
        let cluster = LocalCluster::start_serving(folder, self.nodes).await?;
        self.fill(&cluster).await?;
        let mut nodes = Vec::new();
        for node in cluster.nodes.iter().flatten() {
            nodes.push(node.remote_client().await?);
        }
        let etcd = Etcd::start(folder, cluster.nodes.len(), report).await?;
        if let Some(etcd) = &etcd {
            self.fill_etcd(etcd).await?;
        }
        let each = self.count.div_ceil(ROUNDS).max(1);
        // Both warm up.
        self.ours(&nodes, each, false).await?;
        if let Some(etcd) = &etcd {
            self.theirs(etcd, each.div_ceil(4)).await?;
        }
        let (mut linearizable, mut local, mut rival) = (Vec::new(), Vec::new(), Vec::new());
        for round in 0..ROUNDS {
            linearizable.push(self.ours(&nodes, each, false).await?);
            local.push(self.ours(&nodes, each, true).await?);
            if let Some(etcd) = &etcd {
                rival.push(self.theirs(etcd, each.div_ceil(4)).await?);
            }
            report.progress("reads", (round + 1) * each, ROUNDS * each);
        }
        let [linearizable, local, rival] = [linearizable, local, rival].map(Load::of_rounds);
        let ratio = linearizable.rate / rival.rate;
        let mut tell = |kind: &str, load| {
            let name = format!("{kind} reads, {} clients", self.clients);
            report.load(&name, load, "reads/s")
        };
        tell("linearizable", linearizable)?;
        tell("local", local)?;
        if etcd.is_some() {
            tell("etcd: linearizable", rival)?;
            report.figure("rate / etcd's", ratio, "times")?;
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
    async fn ours(&self, nodes: &[Client], count: u64, local: bool) -> Result<Load, Failure> {
        let of = |n: usize| nodes[n % nodes.len()].clone();
        let client = |n, turns| read(of(n), turns, self.facts, n as u64, local);
        at_once(self.clients, count, client).await
    }

    async fn theirs(&self, etcd: &Etcd, count: u64) -> Result<Load, Failure> {
        let client = |n, mut turns: Turns| {
            let (port, facts, mut key) = (etcd.port(n), self.facts, n as u64);
            async move {
                let mut client = Kv::connect(port).await?;
                while turns.take().is_some() {
                    turns.timed(client.get(key % facts)).await?;
                    key += STRIDE;
                }
                Ok(turns)
            }
        };
        at_once(self.clients, count, client).await
    }
}

/// Reads facts one by one on one connection, until no reads are left.
async fn read(
    client: Client,
    mut turns: Turns,
    facts: u64,
    mut key: u64,
    local: bool,
) -> Result<Turns, Failure> {
    let mut connection = client.connect().await?;
    while turns.take().is_some() {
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
        let found: Facts = turns.timed(connection.call(Method::POST, "/v1/facts", body)).await?;
        if found.facts.len() != 1 {
            let (pattern, count) = (&request.pattern, found.facts.len());
            return Err(Failure::error(format!("{pattern} matched {count} facts instead of one")));
        }
        key += STRIDE;
    }
    Ok(turns)
}
