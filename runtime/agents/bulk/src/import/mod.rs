//! Facts in bulk, without an engine. An *addition* is a series of transactions that can be resumed. A *revision* replaces
//! or updates facts in one step.

mod addition;
mod difference;
pub mod magnitudes;
mod notes;
mod present;
mod progress;
mod revision;
mod rows;
mod shapes;
mod sources;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use rows::Rows;
use synod_api::{Code, ErrorBody, ImportMode, ImportQuery, ImportedFacts, error};
use synod_remote::Peers;
use synod_space::Space;
use synod_space::newest::catch_up;

const MAX_ID_BYTES: usize = 64;

/// Writes the facts of a body as the query's mode says.
pub fn import<'a>(
    peers: &'a Peers,
    space: &'a Space,
    query: ImportQuery,
    body: BoxStream<'static, Bytes>,
) -> BoxFuture<'a, Result<ImportedFacts, ErrorBody>> {
    Box::pin(write(peers, space, query, body))
}

async fn write(
    peers: &Peers,
    space: &Space,
    query: ImportQuery,
    body: BoxStream<'static, Bytes>,
) -> Result<ImportedFacts, ErrorBody> {
    let is_id = (1..=MAX_ID_BYTES).contains(&query.id.len())
        && query.id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if !is_id || i64::try_from(query.count).is_err() {
        let why = format!(
            "id must have 1 to {MAX_ID_BYTES} letters and digits, and count must be below 2^63"
        );
        return Err(error(Code::BadRequest, why));
    }
    catch_up(space).await?;
    let rows = Rows::new(body, query.count);
    match query.mode {
        ImportMode::New | ImportMode::Missing | ImportMode::Unambiguous => {
            addition::add(space, query, rows).await
        }
        ImportMode::Replace | ImportMode::Update => {
            revision::revise(peers, space, &query, rows).await
        }
    }
}
