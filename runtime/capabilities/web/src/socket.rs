//! One WebSocket for all that a client asks and follows. Browsers open few connections to a host.
//!
//! ```text
//! -> {"id": 1, "method": "POST", "path": "/v1/live", "body": {"goal": "account(Name, X)"}}
//! <- {"id": 1, "data": {"event": "change", ...}}          for each event of a stream
//! <- {"id": 1, "status": 200, "data": {...}, "end": true}  for an answer that is no stream, and at the end of one
//! <- {"id": 1, "cut_off": {...}}                           with `synod-marks`; null when that is over
//! -> {"id": 1, "end": true}                                ends a request
//! ```

use super::holder::Holder;
use super::permissions::permit;
use axum::Router;
use axum::body::Body;
use axum::extract::ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade, close_code};
use axum::extract::{Extension, State};
use axum::http::header::{ACCEPT, CONTENT_TYPE, HOST};
use axum::http::{Method, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::fmt::Write as _;
use std::time::Duration;
use synod_api::mark::{MARKED_EVENTS, Mark};
use synod_api::{Code, ErrorBody, error};
use synod_capability::site::Expiry;
use synod_capability::{ApiError, MAX_BODY_BYTES};
use synod_cli::{EventBuffer, Streamed};
use tokio::sync::mpsc::{Sender, channel};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_tungstenite::tungstenite::Error as SocketError;
use tower::ServiceExt;

/// The maximum number of requests under way.
const MAX_REQUESTS: usize = 64;
/// Messages that wait for the client. The streams behind them wait, too.
const MAX_WAITING: usize = 16;
/// The maximum size of an answer that is no stream, in bytes.
const MAX_ANSWER: usize = 16 << 20;
/// The largest message that is read. One over [`MAX_BODY_BYTES`] is read to refuse it by its id, so that other requests go on.
const MAX_READ: usize = 16 << 20;
/// How long a client has to read why it is closed. Closing with unread bytes would destroy that on its way.
const LINGER_TIME: Duration = Duration::from_secs(1);
/// The protocol of clients that want to be told when the node is cut off. Others take every message for an event.
const WITH_MARKS: &str = "synod-marks";
/// What is read from a socket at a time. Each open page keeps a buffer of this size.
const READ_BYTES: usize = 4 << 10;
/// How often the client is asked whether it is there.
const PING_INTERVAL: Duration = Duration::from_secs(30);

/// The requests under way, which end with the socket.
#[derive(Default)]
struct Requests(HashMap<u64, AbortHandle>);

impl Drop for Requests {
    fn drop(&mut self) {
        self.0.values().for_each(AbortHandle::abort);
    }
}

/// The way to a client.
#[derive(Clone)]
struct Client {
    messages: Sender<String>,
    takes_marks: bool,
}

/// What a client says.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    /// Repeated in all that answers it.
    id: u64,
    #[serde(default)]
    method: Option<String>,
    #[serde(default)]
    path: Option<String>,
    #[serde(default)]
    body: Option<Box<RawValue>>,
    /// Its `Idempotency-Key`.
    #[serde(default)]
    key: Option<String>,
    /// The seconds of its `Prefer: wait`.
    #[serde(default)]
    wait: Option<u64>,
    /// Whether the request with this id is to end.
    #[serde(default)]
    end: bool,
}

/// What can still be read of a message that is wrong otherwise.
#[derive(Deserialize)]
struct Numbered {
    id: u64,
}

/// Opens a socket for the holder of a token, which closes when that ends.
pub(crate) async fn open(
    State((api, stopping)): State<(Router, watch::Receiver<bool>)>,
    Extension(expiry): Extension<Expiry>,
    Extension(holder): Extension<Holder>,
    upgrade: WebSocketUpgrade,
) -> Response {
    let upgrade = upgrade
        .protocols([WITH_MARKS, "synod"])
        .max_message_size(MAX_READ)
        .max_frame_size(MAX_READ);
    let upgrade = upgrade.read_buffer_size(READ_BYTES);
    let ended = expiry.wait();
    upgrade.on_upgrade(async move |socket| {
        tokio::select! {
            () = serve(socket, api, holder, stopping) => {}
            () = ended => {}
        }
    })
}

/// Once the node stops, only the requests that are under way are answered.
async fn serve(
    mut socket: WebSocket,
    api: Router,
    holder: Holder,
    mut stopping: watch::Receiver<bool>,
) {
    let (messages, mut answers) = channel::<String>(MAX_WAITING);
    let takes_marks = socket.protocol().is_some_and(|it| it == WITH_MARKS);
    let mut client = Some(Client { messages, takes_marks });
    let mut requests = Requests::default();
    let mut ping = interval(PING_INTERVAL);
    ping.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let stopped = async { drop(stopping.wait_for(|&is_stopping| is_stopping).await) };
        let message = tokio::select! {
            answer = answers.recv() => match answer {
                Some(answer) => Message::text(answer),
                None => break,
            },
            () = stopped, if client.is_some() => {
                // The channel now ends with the last request.
                client = None;
                continue;
            }
            _ = ping.tick() => Message::Ping(Default::default()),
            asked = socket.recv() => match asked {
                Some(Ok(Message::Text(asked))) => {
                    requests.0.retain(|_, request| !request.is_finished());
                    match begin(&asked, &api, &holder, client.as_ref(), &mut requests.0) {
                        Ok(()) => continue,
                        Err(refusal) => Message::text(refusal),
                    }
                }
                Some(Err(why)) => return close(socket, why).await,
                Some(Ok(Message::Close(_))) | None => break,
                Some(Ok(_)) => continue,
            },
        };
        if socket.send(message).await.is_err() {
            break;
        }
    }
}

/// Closes a socket that cannot be read any more. If a message was too large, the client is told so.
async fn close(mut socket: WebSocket, why: axum::Error) {
    if matches!(why.into_inner().downcast_ref(), Some(SocketError::Capacity(_))) {
        let frame = CloseFrame { code: close_code::SIZE, reason: too_large().message.into() };
        drop(timeout(LINGER_TIME, socket.send(Message::Close(Some(frame)))).await);
        sleep(LINGER_TIME).await;
    }
}

fn too_large() -> ErrorBody {
    error(
        Code::TooLarge,
        format!("a message can have at most {MAX_BODY_BYTES} bytes: send less at a time"),
    )
}

/// Begins what a client asks. Returns the answer if that cannot be done. There is no `client` once the node stops.
fn begin(
    asked: &str,
    api: &Router,
    holder: &Holder,
    client: Option<&Client>,
    requests: &mut HashMap<u64, AbortHandle>,
) -> Result<(), String> {
    let refused = |id: u64, why: String| refusal(id, error(Code::BadRequest, why));
    // The client waits for an answer with its id.
    let named = || serde_json::from_str(asked).map_or(0, |Numbered { id }| id);
    if asked.len() > MAX_BODY_BYTES {
        return Err(refusal(named(), too_large()));
    }
    let asked: Asked = serde_json::from_str(asked).map_err(|e| refused(named(), e.to_string()))?;
    let id = asked.id;
    if asked.end {
        if let Some(request) = requests.remove(&id) {
            request.abort();
        }
        return Ok(());
    }
    let Some(client) = client else {
        let text = "the node is going down: ask again when it is up";
        return Err(refusal(id, error(Code::Stopping, text)));
    };
    if requests.contains_key(&id) || requests.len() >= MAX_REQUESTS {
        let text = format!("the id is in use, or {MAX_REQUESTS} requests are under way");
        return Err(refused(id, text));
    }
    let request = request_of(asked).map_err(|why| refused(id, why))?;
    let (api, holder, client) = (api.clone(), holder.clone(), client.clone());
    let task = tokio::spawn(async move {
        let response = match permit(request, &holder) {
            Ok(request) => api.oneshot(request).await.into_response(),
            Err(why) => why.into_response(),
        };
        answer(id, response, &client).await;
    });
    requests.insert(id, task.abort_handle());
    Ok(())
}

fn request_of(asked: Asked) -> Result<Request<Body>, String> {
    let method = asked.method.as_deref().unwrap_or("GET");
    let method = Method::from_bytes(method.as_bytes()).map_err(|e| e.to_string())?;
    let path = asked.path.filter(|path| path.starts_with('/')).ok_or("`path` is missing")?;
    let body = asked.body.map_or_else(Body::empty, |body| Body::from(body.to_string()));
    let request = Request::builder().method(method).uri(path).header(HOST, "synod");
    let request = asked
        .key
        .into_iter()
        .fold(request, |it, key| it.header("idempotency-key", key.into_bytes()));
    let request =
        asked.wait.into_iter().fold(request, |it, n| it.header("prefer", format!("wait={n}")));
    let request = request.header(ACCEPT, format!("{MARKED_EVENTS}, application/json")).body(body);
    request.map_err(|e| e.to_string())
}

/// Passes on what answers a request. `None` if the client is gone.
async fn answer(id: u64, response: Response, client: &Client) -> Option<()> {
    let status = response.status();
    let kind = response.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let is = |wanted: &str| kind.is_some_and(|kind| kind.starts_with(wanted));
    let (is_stream, is_json) = (is("text/event-stream"), is("application/json"));
    let body = response.into_body();
    let data = match is_stream {
        true => relay(id, body, client).await?.map(|()| "null".to_owned()),
        false => whole(body).await.map(|text| match is_json {
            true if !text.is_empty() => text,
            // Such as metrics.
            _ => Value::from(text).to_string(),
        }),
    };
    let message = match data {
        Ok(data) => last(id, status, &data),
        Err(why) => refusal(id, why),
    };
    client.messages.send(message).await.ok()
}

/// Passes on the events of a stream. `None` if the client is gone.
async fn relay(id: u64, mut body: Body, client: &Client) -> Option<Result<(), ErrorBody>> {
    let mut events = EventBuffer::default();
    while let Some(frame) = body.frame().await {
        let Ok(frame) = frame else { return Some(Err(broken())) };
        events.add(frame.data_ref().map_or(&[], |data| data));
        while let Some(part) = events.take() {
            let message = match part {
                Streamed::Data(event) => {
                    format!("{{\"id\":{id},\"data\":{}}}", String::from_utf8_lossy(&event))
                }
                Streamed::Mark(Mark::End) => return Some(Ok(())),
                // Clients know by this code that they may ask again.
                Streamed::Mark(Mark::Broken(why)) => {
                    return Some(Err(error(Code::Stopping, why.message)));
                }
                Streamed::Mark(Mark::CutOff(why)) if client.takes_marks => {
                    json!({"id": id, "cut_off": why}).to_string()
                }
                Streamed::Mark(Mark::Connected) if client.takes_marks => {
                    json!({"id": id, "cut_off": null}).to_string()
                }
                // The socket's pings are the heartbeat of all its streams.
                Streamed::Mark(_) => continue,
            };
            client.messages.send(message).await.ok()?;
        }
    }
    Some(Err(broken()))
}

async fn whole(body: Body) -> Result<String, ErrorBody> {
    match Limited::new(body, MAX_ANSWER).collect().await {
        Ok(body) => Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned()),
        Err(e) if e.is::<LengthLimitError>() => {
            let text = format!("the answer has more than {} MiB: ask for less", MAX_ANSWER >> 20);
            Err(error(Code::TooLarge, text))
        }
        Err(_) => Err(broken()),
    }
}

fn broken() -> ErrorBody {
    error(Code::Stopping, "the answer broke off: ask again when the node is up")
}

/// The last message about a request that fails.
fn refusal(id: u64, why: ErrorBody) -> String {
    let body = serde_json::to_string(&why).unwrap_or_default();
    last(id, ApiError(why).into_response().status(), &body)
}

/// The last message about a request.
fn last(id: u64, status: StatusCode, data: &str) -> String {
    let mut message = String::with_capacity(data.len() + 64);
    // Writing to a string cannot fail.
    let status = status.as_u16();
    let _ = write!(message, "{{\"id\":{id},\"status\":{status},\"data\":{data},\"end\":true}}");
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idempotency_key_may_be_any_text() {
        let asked = serde_json::from_str(r#"{"id": 1, "path": "/v1/rpc/a/b", "key": "Zoë"}"#);
        let request = request_of(asked.unwrap()).unwrap();
        assert_eq!(request.headers()["idempotency-key"].as_bytes(), "Zoë".as_bytes());
    }
}
