//! `POST /v1/propose`: a stream of transactions, many in flight on one connection.
//!
//! The bodies of request and response are CBOR sequences (RFC 8742) of any length, sent at the same time. In CDDL
//! (RFC 8610):
//!
//! ```cddl
//! requests = (hello, *proposal)          ; one CBOR sequence
//! hello    = [label: tstr .size (0..255)] ; opens a session; its events are `From` label
//!          / [session: uint]              ; goes on with one that this client opened before
//! proposal = [
//!   seq: uint .gt 0,                     ; counted by the client from 1; one number, one transaction
//!   acked: uint,                         ; outcomes up to this number are no longer asked for
//!   draft: bstr .cborseq draft,
//! ]
//! draft = [                              ; these four, as a sequence
//!   version: uint,                       ; the index at which it read; 0 if it read nothing
//!   reads: [*uint],                      ; the keys that it read, strictly ascending
//!   predicates: [*[name: tstr, arity: uint]], ; retracted from, in the order of first use
//!   ops: [*op],
//! ]
//! op = [0, fact: any]                    ; assertz
//!    / [1, fact: any]                    ; asserta
//!    / [2, predicate: uint, order: int]  ; retract; `predicate` is a place in `predicates`
//!    / [3, event: any]                   ; emit
//!
//! answers = (opened / ended, *answer, ?ended) ; one CBOR sequence
//! opened  = [0, session: uint]
//! ended   = [0, code: tstr, text: tstr]  ; the stream cannot go on; the last item
//! answer  = [seq: uint, 0, index: uint]  ; committed, on disk and applied here
//!         / [seq: uint, 1, code: tstr, text: tstr] ; refused: this number can never commit
//!         / [seq: uint, 2, text: tstr]   ; not proposed: may be sent again under its number
//! ```
//!
//! Facts and events are encoded as `term.cddl` says. Each proposal is answered when its transaction has ended:
//! committed ones in the order of the log, refused ones at any point between them. At most [`MAX_IN_FLIGHT`] proposals
//! are read before one is answered; the others wait in the socket. After the end of the request's body, the remaining
//! answers are sent and the response ends.
//!
//! If the connection breaks, the outcomes of unanswered proposals are unknown. The client begins another stream with
//! `[session]` and sends them again, byte for byte. A transaction that was committed keeps its index.

mod exchange;
mod wire;

use super::handler::InQuery;
use axum::body::Body;
use axum::extract::{Query, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use exchange::Exchange;
use schemars::JsonSchema;
use serde::Deserialize;
pub use synod_api::MAX_IN_FLIGHT;
use synod_api::{Once, Proof};
use synod_capability::ApiError;
use synod_node::Node;
use synod_node::requests::sessions;

/// Maximum size of a proposal's draft.
pub const MAX_DRAFT_BYTES: usize = synod_core::command::MAX_COMMAND_BYTES;

#[derive(Deserialize, JsonSchema)]
pub(super) struct ProposeQuery {
    space: Option<String>,
    /// A session that has to be open, and its proof.
    session: Option<u64>,
    proof: Option<Proof>,
}

/// Begins a stream, which is the body of the response.
pub(super) async fn propose(
    State(node): State<Node>,
    query: InQuery<ProposeQuery>,
    requests: Body,
) -> Result<Response, ApiError> {
    let Query(ProposeQuery { space, session, proof }) = query?;
    let once = session.map(|session| Once { session, seq: 0, acked: 0, proof });
    let space = node.spaces.get(space.as_deref())?;
    sessions::check(&space, once).await?;
    let answers = Body::new(Exchange::new(requests, space));
    Ok(([(CONTENT_TYPE, synod_core::export::MEDIA_TYPE)], answers).into_response())
}
