//! The order service on nodes of this machine, its customers, and the kills.

use super::books::{Books, ITEMS, Load, STOCK, price, wanted};
use super::provider::{HOST, Provider};
use crate::local_cluster::{LocalCluster, SPACE};
use crate::machine::now;
use crate::node::{AGENT, BenchNode, Folder};
use crate::report::Report;
use crate::stream::{Stream, event};
use serde_json::{Value, json};
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use synod_api::{AgentInfo, EngineKind, Facts};
use synod_cli::Failure;
use synod_term::Term;
use tokio::time::sleep;

const PROGRAM: &str = include_str!("../../../../../examples/orders.pl");
/// Events that are sent and not acknowledged.
const IN_FLIGHT: usize = 256;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a failover may take, and how long after a deadline no order may end.
const PATIENCE: Duration = Duration::from_secs(90);

#[derive(Clone, Copy)]
enum Victim {
    Leader,
    Holder,
}

pub(super) struct Shop<'a> {
    folder: &'a Folder,
    provider: &'a Provider,
    program: PathBuf,
    cluster: LocalCluster,
    load: Load,
}

impl<'a> Shop<'a> {
    pub(super) async fn open(
        folder: &'a Folder,
        nodes: usize,
        engine: EngineKind,
        provider: &'a Provider,
        load: Load,
    ) -> Result<Self, Failure> {
        // An agent may read its program's folder.
        let own = folder.path().canonicalize().map_err(Failure::of)?.join("shop");
        let program = own.join("orders.pl");
        std::fs::create_dir(&own)
            .and_then(|()| std::fs::write(&program, PROGRAM))
            .map_err(|e| Failure::in_file(&program, e))?;
        let cluster = LocalCluster::start_by(nodes, |n| start(folder, provider, n)).await?;
        let shop = Self { folder, provider, program, cluster, load };
        let run = json!({
            "program": shop.program, "name": AGENT, "space": SPACE, "keep": true,
            "options": { "allow_http": [HOST], "engine": engine },
        });
        // The first node leads and the last gets the agent, so that the two kills differ.
        for node in shop.cluster.nodes.iter().flatten().rev() {
            let _: AgentInfo = node.client.post("/v1/run", &run).await?;
        }
        let mut goal = format!("assertz(shop(\"{}\", {}))", provider.url, load.deadline);
        for item in 0..ITEMS {
            goal += &format!(", assertz(item({item}, {}, {STOCK}))", price(item));
        }
        let holder = shop.cluster.node(shop.find(Victim::Holder).await?)?;
        holder.query(&format!("transaction(({goal}))")).await?;
        Ok(shop)
    }

    pub(super) fn size(&self) -> usize {
        self.cluster.nodes.len()
    }

    /// Places all orders, and waits until they have ended.
    pub(super) async fn serve(
        &mut self,
        kill: bool,
        report: &mut Report,
    ) -> Result<Books, Failure> {
        let Load { orders, in_flight, deadline } = self.load;
        let mut victims = if kill { vec![Victim::Holder, Victim::Leader] } else { Vec::new() };
        let (mut books, mut next_kill) = (Books::default(), orders / 5);
        let mut stream = Stream::open(&self.cluster.node(0)?.client).await?;
        let (mut ended, mut progressed) = (0, Instant::now());
        while ended < orders {
            let new = books.placed.len() as u64..orders.min(ended + in_flight);
            books.placed.resize(new.end as usize, now());
            place(&mut stream, new).await?;
            sleep(POLL_INTERVAL).await;
            if let Some(victim) = victims.pop_if(|_| ended >= next_kill) {
                self.kill(victim, books.placed.len() as u64, report).await?;
                stream = Stream::open(&self.cluster.node(0)?.client).await?;
                next_kill = self.ended().await? + orders / 10;
            }
            let count = self.ended().await?;
            if count > ended {
                (ended, progressed) = (count, Instant::now());
                books.ended.resize(ended as usize, now());
                report.progress("orders", ended, orders);
            } else if progressed.elapsed() > PATIENCE + Duration::from_secs_f64(deadline) {
                self.check_agents().await?;
                return Err(Failure::error(format!("only {ended} of {orders} orders have ended")));
            }
        }
        if !victims.is_empty() {
            return Err(Failure::error("the orders have ended before the kills: raise --orders"));
        }
        self.check_agents().await?;
        self.read(books).await
    }

    /// Kills a node, and starts it again when another has taken its part, if the others are a majority.
    async fn kill(
        &mut self,
        victim: Victim,
        placed: u64,
        report: &mut Report,
    ) -> Result<(), Failure> {
        // A node's count of failures ends with it.
        self.check_agents().await?;
        let n = self.find(victim).await?;
        let open = placed.saturating_sub(self.ended().await?);
        self.cluster.nodes[n] = None;
        if self.size() >= 3 {
            self.find(victim).await?;
        }
        self.cluster.nodes[n] = Some(start(self.folder, self.provider, n)?);
        // This read waits until the node has caught up.
        let caught_up = json!({ "pattern": "shop(_, _)", "space": SPACE, "limit": 1 });
        let client = &self.cluster.node(n)?.client;
        patiently(async || Ok(client.post::<Facts>("/v1/facts", &caught_up).await?)).await?;
        let name = match victim {
            Victim::Leader => "open when the leader was killed",
            Victim::Holder => "open when the agent's node was killed",
        };
        report.figure(name, open as f64, "orders")
    }

    /// Waits until a node has that part, and returns its number.
    async fn find(&self, victim: Victim) -> Result<usize, Failure> {
        patiently(async || match victim {
            Victim::Leader => self.cluster.leader_place().await,
            Victim::Holder => {
                for (n, node) in self.cluster.nodes.iter().enumerate() {
                    if let Some(node) = node
                        && node.agent().await?.state == "running"
                    {
                        return Ok(n);
                    }
                }
                Err(Failure::error("no node runs the agent"))
            }
        })
        .await
    }

    /// Fails if a handler has failed, or an engine has died.
    async fn check_agents(&self) -> Result<(), Failure> {
        for node in self.cluster.nodes.iter().flatten() {
            node.agent().await?;
        }
        Ok(())
    }

    /// Returns how many orders are paid or cancelled.
    async fn ended(&self) -> Result<u64, Failure> {
        let request = json!({ "pattern": "total(_, _, _)", "space": SPACE, "local": true });
        let totals: Facts = self.cluster.node(0)?.client.post("/v1/facts", &request).await?;
        Ok(totals.facts.iter().filter_map(|total| total.args[1].as_u64()).sum())
    }

    /// Completes the books from the facts.
    async fn read(&self, mut books: Books) -> Result<Books, Failure> {
        let number = |value: &Value| {
            value.as_u64().ok_or_else(|| Failure::error(format!("{value} is not a count")))
        };
        for order in self.facts("order(_, _, _, _, _)").await? {
            books.orders.push((number(&order[0])?, order[4].as_str().unwrap_or("?").to_owned()));
        }
        for item in self.facts("item(_, _, _)").await? {
            books.stock.push((number(&item[0])?, number(&item[2])?));
        }
        for total in self.facts("total(paid, _, _)").await? {
            books.takings += number(&total[2])?;
        }
        books.orders.sort_unstable();
        books.stock.sort_unstable();
        Ok(books)
    }

    /// Returns the arguments of all facts that match.
    async fn facts(&self, pattern: &str) -> Result<Vec<Vec<Value>>, Failure> {
        let request = json!({ "pattern": pattern, "space": SPACE, "all": true });
        let client = &self.cluster.node(0)?.client;
        let mut parts = client.post_events::<Facts>("/v1/facts", &request).await?;
        let mut all = Vec::new();
        while let Some(part) = parts.next().await? {
            all.extend(part.facts.into_iter().map(|fact| fact.args));
        }
        Ok(all)
    }

    /// Fails if the program does anything else in a replay than it has done.
    pub(super) fn replay(&self) -> Result<(), Failure> {
        let mut command = synod()?;
        command.args(["replay", "--space", SPACE, "--name", AGENT, "--agent"]).arg(&self.program);
        let ran =
            command.arg("--data").arg(&self.cluster.node(0)?.data).output().map_err(Failure::of)?;
        if ran.status.success() {
            return Ok(());
        }
        let said = [ran.stderr, ran.stdout].concat();
        let said = String::from_utf8_lossy(&said);
        let lines: Vec<_> = said.lines().take(40).collect();
        Err(Failure::error(format!("the replay differs:\n{}", lines.join("\n"))))
    }
}

fn synod() -> Result<Command, Failure> {
    Ok(Command::new(std::env::current_exe().map_err(Failure::of)?))
}

/// Starts a node that trusts the provider, and reaches it directly.
fn start(folder: &Folder, provider: &Provider, n: usize) -> Result<BenchNode, Failure> {
    let mut command = synod()?;
    command.env("SSL_CERT_FILE", &provider.certificate).env("NO_PROXY", HOST).env("no_proxy", HOST);
    BenchNode::start_by(command, folder, n, &["--listen", "/ip4/127.0.0.1/tcp/0"])
}

/// Sends each order as a transaction of its own, and waits until all are committed.
async fn place(stream: &mut Stream, ids: Range<u64>) -> Result<(), Failure> {
    let order = |n| {
        let id = ids.start + n;
        let (item, count) = wanted(id);
        event(&Term::structure("order", [id, item, count].map(Term::integer)))
    };
    stream.run(ids.end - ids.start, IN_FLIGHT, order, |_| {}).await.map(drop)
}

/// Tries until it succeeds, or [`PATIENCE`] is over.
async fn patiently<T>(attempt: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
    let until = Instant::now() + PATIENCE;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < until => sleep(POLL_INTERVAL).await,
            result => return result,
        }
    }
}
