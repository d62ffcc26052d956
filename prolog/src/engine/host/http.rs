//! HTTP requests that a handler or a goal waits for. The node makes them.

use super::asking::receive_reply;
use super::{Host, Reply};
use crate::frame::FromEngine;
use crate::terms::arguments::encoded;
use crate::terms::errors::{self, Ball};
use synod_http::{Failure, Request};
use synod_term::Term;

/// Replies with `Response-FinalUrl`. The log may record that, and a query may have a key, so the URL is `[]` unless it is
/// wanted.
pub(super) fn http_request(
    host: &mut Host,
    url: &Term,
    options: &Term,
    wants_url: bool,
) -> Result<Reply, Ball> {
    Request::read(url, options).map_err(errors::error)?;
    if host.run.recorded.is_some() {
        return Err(Failure::not_allowed("a test cannot call external systems").thrown(url));
    }
    let (url, options) = (encoded(url)?.to_vec(), encoded(options)?.to_vec());
    host.handler.check_call(&host.start, &host.program, &host.run, &host.batch, true)?;
    host.batch.note_call();
    host.goals.stream.note_action(&host.link);
    // An error can be caught in the time that remains. An engine that is ended would make the request again.
    let max_micros = host.watchdog.micros_left(&host.start.limits).map(|left| left - left / 10);
    host.link.send(&FromEngine::Http { url, options, max_micros });
    let mut answer = receive_reply(&mut host.link);
    let urls = answer.iter_mut().flat_map(Term::parts_mut).skip(1);
    urls.filter(|_| !wants_url).for_each(|url| *url = Term::EMPTY);
    host.handler.note_lost_call(answer.is_err());
    answer.map(Reply::Term)
}
