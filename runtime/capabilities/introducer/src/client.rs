//! Requests to an introducer, each on a stream of its own. Errors are for the user.

use crate::NAMESPACE;
use crate::rules::{self, DEFAULT_TTL, MAX_FOUND_BYTES, Start};
use crate::wire::{self, Discover, Message, Register, Status, Type, Unregister};
use futures_util::AsyncWriteExt;
use std::time::Duration;
use synod_bridge::peer_record::Record;
use synod_bridge::raw::Stream;
use synod_net::peers::printable;

/// The registrations that a node takes at a time: some times the connections that it makes by itself, and a small part
/// of its address book.
pub const SAMPLE_SIZE: usize = 32;
/// The bytes of an answer: its registrations, and room for what frames them.
const MAX_ANSWER_BYTES: usize = 2 * MAX_FOUND_BYTES;
/// The characters of an introducer's text that are shown.
const MAX_SHOWN: usize = 200;
const TIMEOUT: Duration = Duration::from_secs(15);
const NO_ANSWER: &str = "its answer is invalid";

/// A stream to an introducer that is being opened.
pub(crate) trait Opening: Future<Output = Result<Stream, String>> {}
impl<T: Future<Output = Result<Stream, String>>> Opening for T {}

async fn ask(stream: impl Opening, request: Message) -> Result<Message, String> {
    let asked = async {
        let mut stream = stream.await?;
        let answered = async {
            wire::write(&mut stream, &request).await?;
            stream.close().await?;
            wire::read(&mut stream, MAX_ANSWER_BYTES).await
        };
        answered.await.map(Option::unwrap_or_default).map_err(|e| e.to_string())
    };
    let answer = tokio::time::timeout(TIMEOUT, asked).await;
    answer.unwrap_or_else(|_| Err("it has not answered in time".to_owned()))
}

fn check(status: Option<i32>, text: Option<String>) -> Result<(), String> {
    match (status.unwrap_or_default(), text) {
        (status, _) if status == i32::from(Status::Ok) => Ok(()),
        (_, Some(text)) => Err(printable(&text).chars().take(MAX_SHOWN).collect()),
        (status, None) => Err(format!("it refused the request with status {status}")),
    }
}

/// Returns for how long the record is registered.
pub(crate) async fn register(stream: impl Opening, record: Vec<u8>) -> Result<Duration, String> {
    let (namespace, record) = (Some(NAMESPACE.into()), Some(record));
    let register = Some(Register { namespace, record, ttl: Some(DEFAULT_TTL) });
    let answer = ask(stream, Message { register, ..Message::of(Type::Register) }).await?;
    let answer = answer.register_response.ok_or(NO_ANSWER)?;
    check(answer.status, answer.text)?;
    Ok(Duration::from_secs(answer.ttl.unwrap_or(DEFAULT_TTL).min(DEFAULT_TTL)))
}

/// Returns when the introducer has closed the stream, which ours does once the change is on its disk.
pub(crate) async fn unregister(stream: impl Opening) -> Result<(), String> {
    let unregister = Some(Unregister { namespace: Some(NAMESPACE.into()) });
    ask(stream, Message { unregister, ..Message::of(Type::Unregister) }).await.map(drop)
}

/// Returns some registered nodes. The introducer is not trusted: only what they have signed is returned.
pub(crate) async fn sample<S: Opening>(open: impl Fn() -> S) -> Result<Vec<Record>, String> {
    let discover = |cookie| {
        let (namespace, limit) = (Some(NAMESPACE.into()), Some(SAMPLE_SIZE as u64));
        let discover = Some(Discover { namespace, limit, cookie });
        ask(open(), Message { discover, ..Message::of(Type::Discover) })
    };
    let cookie = rules::cookie(Start::Sample, Some(NAMESPACE));
    let mut answer = discover(Some(cookie)).await?.discover_response.ok_or(NO_ANSWER)?;
    if answer.status == Some(Status::InvalidCookie.into()) {
        answer = discover(None).await?.discover_response.ok_or(NO_ANSWER)?;
    }
    check(answer.status, answer.text)?;
    let records = answer.registrations.into_iter().take(SAMPLE_SIZE).filter_map(|it| it.record);
    Ok(records.filter_map(|bytes| rules::record(&bytes)).collect())
}
