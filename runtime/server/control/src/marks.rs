//! Puts [`Mark`]s into the streams of all routes: heartbeats, warnings, and how a stream has ended.

use axum::body::{Body, BodyDataStream};
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use std::error::Error;
use std::iter::successors;
use std::time::Duration;
use synod_api::mark::{HEARTBEAT, MARKS, Mark, has_marks};
use synod_api::{Code, ErrorBody, error};
use synod_capability::Listening;
use synod_core::export::MEDIA_TYPE;
use synod_node::Node;
use synod_node::network::member_api::Forwarded;
use synod_node::requests::followed::Followed;
use synod_term::cbor::Writer;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

const EVENTS: &str = "text/event-stream";
/// How often a stream looks whether a mark is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Notes what an endless response follows, if that is not [`Followed::Peers`]. `None` is for one whose own events say when
/// they are stale.
pub(super) fn following(followed: Option<Followed>, mut response: Response) -> Response {
    response.extensions_mut().insert(followed);
    response
}

/// How a client is told marks.
#[derive(Clone, Copy, PartialEq)]
enum Form {
    /// As comments between server-sent events.
    Comments,
    /// As text strings between the items of an export.
    Strings,
    /// It has not asked for them. Its heartbeat is an empty line, which even a script that only cuts off `data:` passes over.
    Unasked,
    /// It can read nothing but its items.
    Never,
}

impl Form {
    fn are_asked(self) -> bool {
        matches!(self, Self::Comments | Self::Strings)
    }

    fn write(self, mark: &Mark) -> Option<Bytes> {
        match (self, mark) {
            (Self::Comments, _) | (Self::Unasked, Mark::CutOff(_) | Mark::Connected) => {
                Some(format!(": {mark}\n\n").into())
            }
            (Self::Strings, _) => {
                let mut item = Writer::new();
                item.text(&mark.to_string());
                Some(item.into_vec().into())
            }
            (Self::Unasked, Mark::Alive) => Some(Bytes::from_static(b"\n")),
            (Self::Unasked | Self::Never, _) => None,
        }
    }
}

/// Whether a request asks for marks.
pub(super) fn are_asked(headers: &HeaderMap) -> bool {
    headers.get_all(ACCEPT).iter().any(|it| has_marks(it.as_bytes()))
}

/// Adds marks to a response that is a stream. One whose body ends without an error is marked as whole.
pub(super) fn add(node: &Node, are_asked: bool, mut response: Response) -> Response {
    if response.extensions().get::<Forwarded>().is_some() {
        return response;
    }
    let is_endless = response.extensions().get::<Listening>().is_some();
    let kind = response.headers().get(CONTENT_TYPE).and_then(|it| it.to_str().ok()).unwrap_or("");
    let form = match (kind, are_asked, is_endless) {
        (EVENTS, true, _) => Form::Comments,
        (MEDIA_TYPE, true, true) => Form::Strings,
        (EVENTS, false, true) => Form::Unasked,
        (MEDIA_TYPE, false, true) => Form::Never,
        _ => return response,
    };
    if form.are_asked()
        && let Ok(kind) = HeaderValue::try_from(format!("{kind}; {MARKS}"))
    {
        response.headers_mut().insert(CONTENT_TYPE, kind);
    }
    let followed = response.extensions_mut().remove::<Option<Followed>>();
    let followed = followed.unwrap_or_else(|| is_endless.then_some(Followed::Peers));
    response.map(|body| {
        let (items, last_sent) = (body.into_data_stream(), Instant::now());
        let mut checks = interval_at(last_sent + CHECK_INTERVAL, CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let marked = Marked {
            items,
            form,
            node: node.clone(),
            followed,
            checks,
            last_sent,
            is_cut_off: false,
            is_over: false,
        };
        Body::from_stream(
            stream::unfold(marked, async |mut it| Some((it.next().await?, it))).fuse(),
        )
    })
}

/// A stream on its way to a client.
struct Marked {
    /// Each chunk ends with an item, so a mark can follow it.
    items: BodyDataStream,
    form: Form,
    node: Node,
    followed: Option<Followed>,
    checks: Interval,
    last_sent: Instant,
    /// What the client was last told.
    is_cut_off: bool,
    is_over: bool,
}

impl Marked {
    async fn next(&mut self) -> Option<Result<Bytes, ErrorBody>> {
        while !self.is_over {
            let mark = tokio::select! {
                biased;
                item = self.items.next() => match item {
                    Some(Ok(item)) => {
                        self.last_sent = Instant::now();
                        return Some(Ok(item));
                    }
                    Some(Err(why)) => Mark::Broken(reason(&why)),
                    None => Mark::End,
                },
                _ = self.checks.tick() => match self.due() {
                    Some(mark) => mark,
                    None => continue,
                },
            };
            self.last_sent = Instant::now();
            self.is_over = matches!(mark, Mark::End | Mark::Broken(_));
            match (self.form.write(&mark), mark) {
                (Some(written), _) => return Some(Ok(written)),
                // The chunked body lacks its end then.
                (None, Mark::Broken(why)) => return Some(Err(why)),
                (None, _) => {}
            }
        }
        None
    }

    fn due(&mut self) -> Option<Mark> {
        let checked = self.followed.as_ref().map_or(Ok(None), |it| it.check(&self.node.spaces));
        let warning = match checked {
            Ok(warning) => warning,
            Err(why) => return Some(Mark::Broken(why)),
        };
        if std::mem::replace(&mut self.is_cut_off, warning.is_some()) != warning.is_some() {
            return Some(warning.map_or(Mark::Connected, Mark::CutOff));
        }
        (self.last_sent.elapsed() + CHECK_INTERVAL > HEARTBEAT).then_some(Mark::Alive)
    }
}

/// Returns the error with which a route has broken off its body.
fn reason(why: &(dyn Error + 'static)) -> ErrorBody {
    let known =
        successors(Some(why), |&it| it.source()).find_map(|it| it.downcast_ref::<ErrorBody>());
    known.cloned().unwrap_or_else(|| error(Code::Internal, why.to_string()))
}
