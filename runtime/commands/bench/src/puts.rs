//! The part of `synod bench cluster` that does what etcd's `Put` does: typed calls over TCP, each of which replaces the fact of a key.

use super::clients::{Turns, at_once};
use super::etcd::{Etcd, KEYS, VALUE_BYTES};
use super::latency::Load;
use super::local_cluster::{LocalCluster, SPACE};
use super::node::AGENT;
use super::report::Report;
use hyper::Method;
use serde_json::{Value, json};
use synod_cli::{Client, Failure};

const PROGRAM: &str = include_str!("puts.pl");
/// Synod and etcd alternate, so that other load affects both. A further round comes first, in which both warm up.
const ROUNDS: u64 = 5;

/// Measures each load, which is a number of clients and one of writes, at the leaders of both.
pub(super) async fn measure(
    cluster: &LocalCluster,
    etcd: Option<&Etcd>,
    loads: [(usize, u64); 2],
    report: &mut Report,
) -> Result<(), Failure> {
    let leader = cluster.leader().await?;
    leader.run_named(AGENT, PROGRAM, Some(SPACE), true).await?;
    let client = leader.remote_client().await?;
    for (clients, count) in loads {
        let (each, mut ours, mut theirs) = (count.div_ceil(ROUNDS).max(1), Vec::new(), Vec::new());
        for round in 0..=ROUNDS {
            ours.push(put(&client, clients, each).await?);
            if let Some(etcd) = etcd {
                theirs.push(etcd.puts().await?.run(clients, each).await?);
            }
            report.progress("puts", round, ROUNDS);
        }
        let [ours, theirs] =
            [ours, theirs].map(|rounds| Load::of_rounds(rounds.into_iter().skip(1).collect()));
        let (name, ratio) = (format!("puts, {clients} in flight"), ours.rate / theirs.rate);
        report.load(&name, ours, "puts/s")?;
        if etcd.is_some() {
            report.load(&format!("etcd: {name}"), theirs, "puts/s")?;
            report.figure(&format!("  {name} / etcd's"), ratio, "times")?;
        }
    }
    leader.query(&format!("value(1, Value), length(Value, {VALUE_BYTES})")).await?;
    leader.end().await
}

async fn put(client: &Client, clients: usize, count: u64) -> Result<Load, Failure> {
    let writer = |_, mut turns: Turns| {
        let (client, path) = (client.clone(), format!("/v1/rpc/{AGENT}/put"));
        async move {
            let (mut connection, value) = (client.connect().await?, "x".repeat(VALUE_BYTES));
            while let Some(n) = turns.take() {
                let body = json!({ "key": n % KEYS, "value": value }).to_string();
                let reply: Value =
                    turns.timed(connection.call(Method::POST, &path, body.into())).await?;
                if reply.pointer("/answers/0").is_none() {
                    return Err(Failure::error(format!("{path} answers with {reply}")));
                }
            }
            Ok(turns)
        }
    };
    at_once(clients, count, writer).await
}
