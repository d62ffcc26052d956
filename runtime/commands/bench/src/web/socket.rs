//! The WebSocket by which a page asks and follows all it wants.

use super::node::WebNode;
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use synod_cli::Failure;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::ClientRequestBuilder;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

/// A socket of one client.
#[derive(Debug)]
pub(super) struct Socket(WebSocketStream<TcpStream>);

/// What the node says about a request.
#[derive(Debug)]
pub(super) struct Reply {
    /// The request.
    pub(super) id: u64,
    pub(super) data: Value,
    /// Whether it is the last one about the request.
    pub(super) is_last: bool,
}

impl Socket {
    pub(super) async fn open(node: &WebNode) -> Result<Self, Failure> {
        Self::open_as(node, &node.token).await
    }

    /// Opens a socket with another token than the node's.
    pub(super) async fn open_as(node: &WebNode, token: &str) -> Result<Self, Failure> {
        let at = node.url.trim_start_matches("http://");
        let stream = TcpStream::connect(at).await.map_err(|e| failed(&e))?;
        stream.set_nodelay(true).map_err(|e| failed(&e))?;
        let url = format!("ws://{at}/v1/live").parse().map_err(|e| failed(&e))?;
        let request = ClientRequestBuilder::new(url)
            .with_sub_protocol("synod")
            .with_sub_protocol(format!("synod-token.{token}"));
        let (socket, _) = client_async(request, stream).await.map_err(|e| failed(&e))?;
        Ok(Self(socket))
    }

    /// Sends a request: with a body it is a POST.
    pub(super) async fn ask(
        &mut self,
        id: u64,
        path: &str,
        body: Option<Value>,
    ) -> Result<(), Failure> {
        let request = match body {
            Some(body) => json!({ "id": id, "method": "POST", "path": path, "body": body }),
            None => json!({ "id": id, "path": path }),
        };
        self.0.send(Message::text(request.to_string())).await.map_err(|e| failed(&e))
    }

    /// Waits for what the node says next. Fails if it refuses a request.
    pub(super) async fn reply(&mut self) -> Result<Reply, Failure> {
        loop {
            let message = self.0.next().await.unwrap_or(Err(Error::ConnectionClosed));
            let Message::Text(text) = message.map_err(|e| failed(&e))? else { continue };
            let mut reply: Value = serde_json::from_str(&text).map_err(|e| failed(&e))?;
            if reply["status"].as_u64().is_some_and(|status| status >= 400) {
                return Err(failed(&reply["data"]["message"]));
            }
            let (id, is_last) = (reply["id"].as_u64().unwrap_or_default(), reply["end"] == true);
            return Ok(Reply { id, data: reply["data"].take(), is_last });
        }
    }

    /// Begins to follow a goal, and waits for its first answers.
    pub(super) async fn follow(&mut self, id: u64, goal: &str) -> Result<(), Failure> {
        self.ask(id, "/v1/live", Some(json!({ "goal": goal }))).await?;
        while self.reply().await?.id != id {}
        Ok(())
    }
}

fn failed(error: &dyn std::fmt::Display) -> Failure {
    Failure::error(format!("a WebSocket: {error}"))
}
