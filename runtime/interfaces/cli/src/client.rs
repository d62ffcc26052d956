//! The client of the control socket.
//!
//! A [`Client`] opens a connection for each request, which takes 0.1 ms on a Unix socket. A [`Connection`] serves many
//! requests.
//!
//! Each crate with verbs uses it. Its futures and bodies are boxed, so that HTTP and TLS are compiled only here.

use crate::Failure;
use crate::call_error::{CallError, bad_json, no_reply};
use crate::events::Events;
use crate::failover::{Attempts, Nodes, STATUS_TIMEOUT, is_idempotent};
use crate::remote::{Link, Remote};
use crate::upload::{Upload, whole};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST};
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use synod_api::mark::MARKED_EVENTS;
use synod_api::socket_path;
use synod_store::process::{is_ending, is_stopped};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// How long a health check waits before it looks whether the node's process is stopped.
const STOPPED_TIMEOUT: Duration = Duration::from_secs(3);
/// How long it waits in all for a node that may only be busy.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);

const JSON: &str = "application/json";

/// Runs a future on a runtime of one thread.
pub fn block_on<T>(verb: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime
        .map_err(|error| Failure::error(format!("cannot start the async runtime: {error}")))?;
    let ended = runtime.block_on(verb);
    // Does not wait for a thread that reads a terminal.
    runtime.shutdown_background();
    ended
}

/// A client of a node.
#[derive(Clone, Debug)]
pub struct Client(Target);

#[derive(Clone, Debug)]
enum Target {
    /// The node that uses this data folder.
    Folder(PathBuf),
    Remote(Arc<Nodes>),
}

/// What the head of each request says.
#[derive(Clone, Debug)]
struct Head {
    host: String,
    prefix: String,
    authorization: Option<String>,
    key: Option<String>,
    wait: Option<Duration>,
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::NoNode(failure) => failure,
            CallError::ErrorReply(error) => error.into(),
            CallError::NoReply(why) => {
                Self::error(format!("{why}; see whether the node still runs: synod status"))
            }
        }
    }
}

impl Client {
    /// Returns a client of the node that uses a data folder, whether it runs or not.
    pub fn new(data: &Path) -> Self {
        Self(Target::Folder(data.to_owned()))
    }

    /// Returns a client of a node that is asked over the network, or of several with commas between their URLs.
    pub fn remote(url: &str, token: Option<&str>, ca: Option<&Path>) -> Result<Self, Failure> {
        let all = url
            .split(',')
            .map(|url| Remote::new(url.trim(), token, ca))
            .collect::<Result<_, _>>()?;
        Ok(Self(Target::Remote(Arc::new(Nodes {
            all,
            current: 0.into(),
            has_resent: false.into(),
        }))))
    }

    /// The URL of the node that it asks over the network.
    pub fn url(&self) -> Option<&str> {
        match &self.0 {
            Target::Remote(nodes) => Some(&nodes.current().url),
            Target::Folder(_) => None,
        }
    }

    /// Whether it has several nodes.
    pub fn fails_over(&self) -> bool {
        self.several().is_some()
    }

    /// Whether a transaction was sent again, so that an earlier copy of it may still be on its way.
    pub fn has_resent(&self) -> bool {
        self.several().is_some_and(|it| it.has_resent.load(Relaxed))
    }

    fn several(&self) -> Option<&Nodes> {
        match &self.0 {
            Target::Remote(nodes) if nodes.all.len() > 1 => Some(nodes),
            _ => None,
        }
    }

    /// Sends a request to the first node that answers it.
    fn send<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        accept: &'a str,
        body: Bytes,
    ) -> BoxFuture<'a, Result<Response<Incoming>, CallError>> {
        Box::pin(async move {
            let mut attempts = Attempts::new();
            loop {
                let sent = async {
                    self.open()
                        .await
                        .map_err(|e| self.call_error(e))?
                        .send(method.clone(), path, accept, whole(body.clone()))
                        .await
                };
                let Some(nodes) = self.several() else { return sent.await };
                let limit =
                    if path.starts_with("/v1/status") { STATUS_TIMEOUT } else { Duration::MAX };
                let why = match timeout(limit, sent).await {
                    Ok(Ok(reply)) => return Ok(reply),
                    Ok(Err(why)) => why,
                    Err(_) => CallError::NoReply("no node has answered in time".to_owned()),
                };
                if !attempts.go_on(nodes, &why, is_idempotent(&method, path, &body)).await {
                    // The last node cannot say that an earlier one has done nothing.
                    let is_verdict = matches!(&why, CallError::ErrorReply(it) if (402..500).contains(&it.code.status()));
                    let is_unknown = attempts.is_in_doubt && method != Method::GET && !is_verdict;
                    return Err(if is_unknown {
                        CallError::NoReply("no node has confirmed the request".to_owned())
                    } else {
                        why
                    });
                }
                nodes.has_resent.fetch_or(attempts.is_in_doubt && path == "/v1/transact", Relaxed);
            }
        })
    }

    async fn events<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Events<T>, CallError> {
        Ok(Events::new(
            self.send(method, path, MARKED_EVENTS, body).await?,
            matches!(self.0, Target::Remote(_)),
        ))
    }

    /// Turns to a node that answers, for what cannot be sent again.
    async fn choose(&self) -> Result<(), CallError> {
        match self.fails_over() {
            true => self.send(Method::GET, "/v1/status", JSON, Bytes::new()).await.map(drop),
            false => Ok(()),
        }
    }

    fn head(&self) -> Head {
        match &self.0 {
            Target::Folder(_) => Head {
                host: "synod".to_owned(),
                prefix: String::new(),
                authorization: None,
                key: None,
                wait: None,
            },
            Target::Remote(nodes) => {
                let remote = nodes.current();
                let authorization = Some(remote.authorization.clone());
                Head {
                    host: remote.at.clone(),
                    prefix: remote.prefix.clone(),
                    authorization,
                    key: None,
                    wait: None,
                }
            }
        }
    }

    /// Whether a node listens on the socket. A killed node leaves its socket file behind.
    pub fn is_up(&self) -> BoxFuture<'_, Result<bool, Failure>> {
        Box::pin(async move {
            self.choose().await?;
            match self.open().await {
                Ok(_) => Ok(true),
                Err(ConnectError::NoNode) => Ok(false),
                Err(ConnectError::Other(failure)) => Err(failure),
            }
        })
    }

    /// Opens a connection.
    pub fn connect(&self) -> BoxFuture<'_, Result<Connection, CallError>> {
        Box::pin(async move {
            self.choose().await?;
            self.open().await.map_err(|error| self.call_error(error))
        })
    }

    /// Posts a body that may still grow while it is sent.
    pub fn post_stream<'a>(
        &'a self,
        path: &'a str,
        body: Upload,
    ) -> BoxFuture<'a, Result<Response<Incoming>, CallError>> {
        Box::pin(async move {
            self.connect().await?.send(Method::POST, path, "application/cbor-seq", body).await
        })
    }

    fn call_error(&self, error: ConnectError) -> CallError {
        CallError::NoNode(match (error, &self.0) {
            (ConnectError::NoNode, Target::Folder(data)) => {
                let (data, config) = (data.display(), config_of_project());
                Failure::error(format!(
                    "no node runs on {data}; start one with: synod up{config} --data {data}"
                ))
            }
            (ConnectError::NoNode, Target::Remote(_)) => Failure::error("the node does not answer"),
            (ConnectError::Other(failure), _) => failure,
        })
    }

    fn open(&self) -> BoxFuture<'_, Result<Connection, ConnectError>> {
        Box::pin(async move {
            let other = |why: String| ConnectError::Other(Failure::error(why));
            let data = match &self.0 {
                Target::Folder(data) => data,
                Target::Remote(nodes) => {
                    let remote = nodes.current();
                    let link = remote.connect().await.map_err(ConnectError::Other)?;
                    let opened = self.handshake(link).await;
                    return opened.map_err(|error| other(format!("{}: {error}", remote.at)));
                }
            };
            let path = socket_path(data).map_err(|error| other(error.to_string()))?;
            let shown = path.display();
            let stream = UnixStream::connect(&path).await.map_err(|error| match error.kind() {
                // A node that ends resets the connections that wait in its backlog.
                ErrorKind::NotFound | ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset => {
                    ConnectError::NoNode
                }
                ErrorKind::PermissionDenied => other(format!(
                    "{shown}: permission denied; run this command as the node's user"
                )),
                ErrorKind::WouldBlock => other(format!(
                    "{shown}: too many clients are waiting to connect; try again in a moment"
                )),
                _ => other(format!("{shown}: {error}")),
            })?;
            if pid_of(&stream).is_some_and(is_ending) {
                return Err(ConnectError::NoNode);
            }
            self.handshake(Box::new(stream))
                .await
                .map_err(|error| other(format!("{shown}: {error}")))
        })
    }

    async fn handshake(&self, link: Box<dyn Link>) -> hyper::Result<Connection> {
        let (sender, connection) = http1::handshake(TokioIo::new(link)).await?;
        tokio::spawn(connection);
        Ok(Connection { sender, head: self.head() })
    }

    /// Sends a GET request and returns the JSON of the reply.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        parse_json(self.get_body(path, JSON).await?).await
    }

    /// As [`Client::get`], for health checks, which must end even if the node does not answer.
    pub async fn check<T: DeserializeOwned>(&self, path: &str) -> Result<T, CallError> {
        let mut reply = pin!(self.get(path));
        if let Ok(reply) = timeout(STOPPED_TIMEOUT, &mut reply).await {
            return reply;
        }
        let silent = |why: String| CallError::NoNode(Failure::error(why));
        let pid = self.pid().await;
        if let Some(pid) = pid.filter(|pid| is_stopped(*pid)) {
            return Err(silent(format!(
                "process {pid} does not answer: it is stopped; resume it with: kill -CONT {pid}"
            )));
        }
        timeout(BUSY_TIMEOUT - STOPPED_TIMEOUT, reply).await.unwrap_or_else(|_| {
            let who = pid.map_or_else(|| "the node".to_owned(), |pid| format!("process {pid}"));
            let waited = BUSY_TIMEOUT.as_secs();
            Err(silent(format!(
                "{who} does not answer within {waited} s: see whether its machine or its disk is overloaded"
            )))
        })
    }

    /// The id of the node's process, if that is visible from here.
    pub fn pid(&self) -> BoxFuture<'_, Option<u32>> {
        Box::pin(async move {
            let Target::Folder(data) = &self.0 else { return None };
            pid_of(&UnixStream::connect(socket_path(data).ok()?).await.ok()?)
        })
    }

    /// Sends a POST request and returns the JSON of the reply.
    pub async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, CallError> {
        parse_json(self.post_body(path, body, JSON).await?).await
    }

    /// Sends a POST request and returns the events of the reply.
    pub async fn post_events<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<Events<T>, CallError> {
        self.events(Method::POST, path, json(body)?).await
    }

    /// Sends a GET request and returns the body of the reply, to be read as it arrives.
    pub async fn get_body(&self, path: &str, accept: &str) -> Result<Incoming, CallError> {
        Ok(self.send(Method::GET, path, accept, Bytes::new()).await?.into_body())
    }

    /// Sends a POST request and returns the body of the reply, to be read as it arrives.
    pub async fn post_body(
        &self,
        path: &str,
        body: &impl Serialize,
        accept: &str,
    ) -> Result<Incoming, CallError> {
        Ok(self.send(Method::POST, path, accept, json(body)?).await?.into_body())
    }

    /// Sends a GET request and returns the events of the reply.
    pub async fn get_events<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Events<T>, CallError> {
        self.events(Method::GET, path, Bytes::new()).await
    }
}

/// The id of the process at the other end. The kernel says 0 for one in another PID namespace.
fn pid_of(stream: &UnixStream) -> Option<u32> {
    u32::try_from(stream.peer_cred().ok()?.pid()?).ok().filter(|pid| *pid > 0)
}

enum ConnectError {
    NoNode,
    Other(Failure),
}

/// A connection that carries one request after another.
#[derive(Debug)]
pub struct Connection {
    sender: SendRequest<Upload>,
    head: Head,
}

impl Connection {
    /// Sends a request and returns the JSON of the reply.
    pub async fn call<T: DeserializeOwned>(
        &mut self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<T, CallError> {
        let reply = self.send(method, path, "application/json", whole(body)).await?;
        parse_json(reply.into_body()).await
    }

    /// Has the next typed calls wait so long for their results.
    pub fn set_wait(&mut self, time: Duration) {
        self.head.wait = Some(time);
    }

    /// Sets the idempotency key of the next requests.
    pub fn set_key(&mut self, key: String) {
        self.head.key = Some(key);
    }

    fn send<'a>(
        &'a mut self,
        method: Method,
        path: &'a str,
        accept: &'a str,
        body: Upload,
    ) -> BoxFuture<'a, Result<Response<Incoming>, CallError>> {
        Box::pin(async move {
            let head = &self.head;
            let mut request = Request::builder()
                .method(method)
                .uri([&head.prefix, path].concat())
                .header(HOST, &head.host);
            if let Some(key) = &head.key {
                request = request.header("idempotency-key", key.as_bytes());
            }
            if let Some(time) = head.wait {
                request = request.header("prefer", format!("wait={}", time.as_secs()));
            }
            if let Some(authorization) = &head.authorization {
                request = request.header(AUTHORIZATION, authorization.as_bytes());
            }
            let request = request
                .header(ACCEPT, accept)
                .header(CONTENT_TYPE, "application/json")
                .body(body)
                .map_err(|error| CallError::NoReply(error.to_string()))?;
            let reply = self.sender.send_request(request).await.map_err(no_reply)?;
            let status = reply.status();
            if status.is_success() {
                return Ok(reply);
            }
            let body = read_all(reply.into_body()).await?;
            Err(match serde_json::from_slice(&body) {
                Ok(error) => CallError::ErrorReply(error),
                Err(_) => {
                    CallError::NoReply(format!("the node answered with HTTP status {status}"))
                }
            })
        })
    }
}

fn read_all(body: Incoming) -> BoxFuture<'static, Result<Bytes, CallError>> {
    Box::pin(async move { Ok(body.collect().await.map_err(no_reply)?.to_bytes()) })
}

/// Reads a whole body and parses it as JSON.
pub async fn parse_json<T: DeserializeOwned>(body: Incoming) -> Result<T, CallError> {
    serde_json::from_slice(&read_all(body).await?).map_err(bad_json)
}

fn json(value: &impl Serialize) -> Result<Bytes, CallError> {
    serde_json::to_vec(value).map(Bytes::from).map_err(bad_json)
}

/// Percent-encodes a name for a path segment or a query value (RFC 3986 §2.1).
pub fn encode(name: &str) -> String {
    let mut encoded = String::with_capacity(name.len());
    for byte in name.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(&format!("%{byte:02X}"));
        }
    }
    encoded
}

/// Returns the flag without which a node would lack the settings of the project that the current folder is in.
fn config_of_project() -> String {
    let depth = std::env::current_dir().map_or(0, |it| it.components().count());
    let mut files = (0..depth).map(|up| format!("{}synod.toml", "../".repeat(up)));
    files.find(|it| Path::new(it).is_file()).map(|it| format!(" --config {it}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[tokio::test]
    async fn a_node_that_closes_its_socket_while_it_is_dialled_is_not_up() {
        let data = tempfile::tempdir().unwrap();
        let path = socket_path(data.path()).unwrap();
        let listener = std::os::unix::net::UnixListener::bind(path).unwrap();
        let client = Client::new(data.path());
        let mut is_up = pin!(client.is_up());
        assert!(is_up.as_mut().now_or_never().is_none(), "it waits in the backlog");
        drop(listener);
        assert!(!is_up.await.unwrap());
    }

    #[test]
    fn names_are_encoded_for_paths() {
        assert_eq!(encode("bank-2.a_b~c"), "bank-2.a_b~c");
        assert_eq!(encode("a/b?é %"), "a%2Fb%3F%C3%A9%20%25");
    }
}
