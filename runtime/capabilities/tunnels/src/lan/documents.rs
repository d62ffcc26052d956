//! Translates the documents of UPnP and WS-Discovery that pass the proxy. [`Exchange`] decides which bodies these are.

use super::state::Lans;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, BodyStream, Full, StreamBody};
use hyper::HeaderMap;
use hyper::body::{Body as _, Frame, Incoming};
use hyper::header::{self, HeaderValue};
use std::borrow::Cow;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};
use synod_udp_shim::site::{Dictionary, Exchange};

/// Bytes of a document whose addresses are translated, at most.
const MAX_DOCUMENT_BYTES: usize = 16 << 20;
/// How long a request waits for the far box, and how often it looks. Notices are repeated each second.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(3);
const PREPARE_INTERVAL: Duration = Duration::from_millis(10);

/// The header of a subscription that says where its events go.
pub(super) const CALLBACK: &str = "callback";
/// The headers of an answer that a client follows: redirections, the applications of DIAL, and the subtitles of DLNA.
pub(super) const LINKS: [&str; 4] =
    ["location", "content-location", "application-url", "captioninfo.sec"];

pub(super) type Body = UnsyncBoxBody<Bytes, hyper::Error>;

pub(super) fn whole(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// Waits until the site behind an alias can reach a device here that sends it a request of UPnP.
pub(super) async fn prepare(
    lans: &Lans,
    alias: Ipv4Addr,
    device: Ipv4Addr,
    callback: Option<&[u8]>,
) {
    lans.change(|site| site.requests(lans.shared.now(), device, callback));
    let started = Instant::now();
    while started.elapsed() < PREPARE_TIMEOUT && lans.site().is_unprepared(alias, device, callback)
    {
        tokio::time::sleep(PREPARE_INTERVAL).await;
    }
}

pub(super) fn translate_header(headers: &mut HeaderMap, name: &str, dictionary: &Dictionary) {
    if let Some(value) = headers.get_mut(name)
        && let Ok(translated) = HeaderValue::from_bytes(&dictionary.translate(value.as_bytes()))
    {
        *value = translated;
    }
}

/// Returns a body with its addresses translated if it is a document of the exchange, and otherwise as it is. `read`
/// gets a document before that.
pub(super) async fn translate_body(
    headers: &mut HeaderMap,
    mut body: Incoming,
    exchange: Option<Exchange>,
    dictionary: &Dictionary,
    read: impl FnOnce(&[u8]),
) -> hyper::Result<Body> {
    let is_readable = !headers.contains_key(header::CONTENT_ENCODING)
        && !body.is_end_stream()
        && body.size_hint().lower() <= MAX_DOCUMENT_BYTES as u64;
    let Some(exchange) = exchange.filter(|_| is_readable) else { return Ok(body.boxed_unsync()) };
    let mut text = Vec::new();
    while let Some(frame) = body.frame().await {
        text.extend_from_slice(&frame?.into_data().unwrap_or_default());
        if text.len() > MAX_DOCUMENT_BYTES || !Exchange::may_begin(&text) {
            let start = stream::iter([Ok(Frame::data(Bytes::from(text)))]);
            return Ok(StreamBody::new(start.chain(BodyStream::new(body))).boxed_unsync());
        }
    }
    if !exchange.is_document(&text) {
        return Ok(whole(text));
    }
    read(&text);
    if let Cow::Owned(translated) = dictionary.translate(&text) {
        headers.remove(header::TRANSFER_ENCODING);
        headers.insert(header::CONTENT_LENGTH, translated.len().into());
        return Ok(whole(translated));
    }
    Ok(whole(text))
}
