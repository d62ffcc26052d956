//! Several nodes on this machine that share a space.

use super::node::{BenchNode, Folder, WEB};
use std::time::{Duration, Instant};
use synod_api::{ConnectionInfo, CreateSpace, JoinSpace, Members, TicketInfo};
use synod_cli::Failure;
use tokio::time::sleep;

/// The name of the space that is measured.
pub(crate) const SPACE: &str = "bench";
/// The maximum number of voters in a space.
const MAX_NODES: usize = 7;
/// How long the nodes may take to agree: to become voters, or to elect a new leader.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The nodes of the space.
pub(crate) struct LocalCluster {
    /// `None` while a node is killed.
    pub(crate) nodes: Vec<Option<BenchNode>>,
}

impl LocalCluster {
    pub(crate) async fn start(folder: &Folder, count: usize) -> Result<Self, Failure> {
        Self::start_by(count, |n| BenchNode::listening(folder, n, &[])).await
    }

    /// As [`LocalCluster::start`], with nodes that also serve the API over TCP, as etcd does.
    pub(crate) async fn start_serving(folder: &Folder, count: usize) -> Result<Self, Failure> {
        Self::start_by(count, |n| BenchNode::listening(folder, n, &WEB)).await
    }

    /// As [`LocalCluster::start`], with a function that starts the node of a number.
    pub(crate) async fn start_by(
        count: usize,
        start: impl Fn(usize) -> Result<BenchNode, Failure>,
    ) -> Result<Self, Failure> {
        let mut nodes = Vec::new();
        let count = count.clamp(1, MAX_NODES);
        for n in 0..count {
            nodes.push(Some(start(n)?));
        }
        let cluster = Self { nodes };
        let first = &cluster.node(0)?.client;
        let create = CreateSpace { name: SPACE.to_owned(), separate: true };
        let _: Members = first.post("/v1/spaces", &create).await?;
        let path = format!("/v1/spaces/tickets?space={SPACE}");
        let ticket: TicketInfo = first.post(&path, &serde_json::json!({})).await?;
        for n in 1..count {
            let join = JoinSpace { ticket: ticket.ticket.clone(), name: None, observe: false };
            let _: Members = cluster.node(n)?.client.post("/v1/spaces/join", &join).await?;
        }
        cluster.all_agree().await?;
        Ok(cluster)
    }

    pub(crate) fn node(&self, place: usize) -> Result<&BenchNode, Failure> {
        let node = self.nodes.get(place).and_then(Option::as_ref);
        node.ok_or_else(|| Failure::error("a node of the bench is dead"))
    }

    pub(crate) async fn members(&self, place: usize) -> Result<Members, Failure> {
        let path = format!("/v1/spaces/members?space={SPACE}");
        Ok(self.node(place)?.client.get(&path).await?)
    }

    /// Waits until all nodes are voters, have the same leader, and have applied the same index.
    pub(crate) async fn all_agree(&self) -> Result<(), Failure> {
        let until = Instant::now() + READY_TIMEOUT;
        while Instant::now() < until {
            let mut seen = Vec::new();
            for place in 0..self.nodes.len() {
                seen.push(self.members(place).await?);
            }
            let votes = |members: &Members| {
                members.members.iter().filter(|member| member.part == "voter").count()
            };
            let all_vote = seen.iter().all(|members| votes(members) == self.nodes.len());
            let place = |members: &Members| (members.leader, members.term, members.index);
            let is_one = seen.windows(2).all(|two| place(&two[0]) == place(&two[1]));
            if all_vote && is_one && seen.iter().all(|members| members.leader.is_some()) {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(Failure::error("timeout while waiting for the nodes to agree"))
    }

    /// Returns the bytes that all nodes have sent to each other, without gossip.
    pub(crate) async fn sent(&self) -> Result<u64, Failure> {
        let mut sent = 0;
        for node in self.nodes.iter().flatten() {
            let all: Vec<ConnectionInfo> = node.client.get("/v1/peers/connections").await?;
            sent += all.iter().map(|connection| connection.bytes_out).sum::<u64>();
        }
        Ok(sent)
    }

    pub(crate) async fn leader_place(&self) -> Result<usize, Failure> {
        for place in 0..self.nodes.len() {
            if self.nodes[place].is_some() && self.members(place).await?.role == "leader" {
                return Ok(place);
            }
        }
        Err(Failure::error("there is no leader"))
    }

    pub(crate) async fn leader(&self) -> Result<&BenchNode, Failure> {
        self.node(self.leader_place().await?)
    }

    pub(crate) async fn follower(&self) -> Result<&BenchNode, Failure> {
        self.node((self.leader_place().await? + 1) % self.nodes.len())
    }
}
