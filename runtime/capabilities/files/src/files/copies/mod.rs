//! Copies of blobs on all members of their space, so that a blob outlasts what the facts that name it outlast.
//!
//! `blob/2` returns when most voters have the blob on their disks, as they will have its fact (`spreading`). A member that
//! was away or has joined later fetches what it lacks (`keeper`, `round`): it follows what the others have, and takes what
//! facts name. It does not go by the facts alone, since they may have millions of hashes that are no blobs.

mod answering;
mod keeper;
mod lacking;
mod members;
mod round;
mod spreading;
mod wire;

use super::Files;
pub(crate) use answering::answer;
pub(crate) use keeper::{Keepers, run};
pub(super) use spreading::spread;
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_capability::{Copies, Host};
use synod_space::Space;
pub(crate) use wire::STREAM;

/// See [`Host::complete`].
pub(crate) async fn complete(
    files: &Arc<Files>,
    host: &Arc<dyn Host>,
    space: &Space,
    copies: Copies,
) -> Result<(), ErrorBody> {
    match copies {
        _ if space.is_observed() => Ok(()),
        Copies::Once => keeper::settle(files, host, space).await,
        Copies::Here => keeper::catch_up(files, host, space).await,
        Copies::Elsewhere => spreading::hand_over(files, space).await,
    }
}
