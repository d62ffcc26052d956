//! A node that serves the API over the network, and its clients.

use crate::node::{BenchNode, Folder};
use serde_json::{Value, json};
use synod_cli::{Client, Failure};

/// A node, and a token for it.
#[derive(Debug)]
pub(super) struct WebNode {
    pub(super) node: BenchNode,
    pub(super) url: String,
    pub(super) token: String,
}

impl WebNode {
    /// Starts node number `n` with an agent.
    pub(super) async fn start(folder: &Folder, n: usize, program: &str) -> Result<Self, Failure> {
        let node = BenchNode::start_with(folder, n, &["--web", "127.0.0.1:0"])?;
        node.run(program).await?;
        let web: Value = node.client.get("/v1/web").await?;
        let made: Value = node.client.post("/v1/web/tokens", &json!({ "role": "admin" })).await?;
        match (web["url"].as_str(), made["token"].as_str()) {
            (Some(url), Some(token)) => {
                Ok(Self { node, url: url.to_owned(), token: token.to_owned() })
            }
            _ => Err(Failure::error("the node does not serve the API over the network")),
        }
    }

    /// Returns a client that asks over the network.
    pub(super) fn client(&self) -> Result<Client, Failure> {
        Client::remote(&self.url, Some(&self.token), None)
    }
}
