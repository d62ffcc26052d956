//! Responses without an end, which have a limit of their own and leave room for other requests.

use axum::response::Response;

/// Marks the response to a client that waits for events.
#[derive(Clone, Copy, Debug)]
pub struct Listening;

/// Marks a response that lasts until its client disconnects. Otherwise it keeps a request's slot for all that time.
pub fn mark_listening(mut response: Response) -> Response {
    response.extensions_mut().insert(Listening);
    response
}
