//! What `synod file` does, for other crates.

use crate::cli::{self, Get, Share};
use std::path::Path;
use synod_cli::{Client, Failure};

/// Shares a file with anyone, and returns its hash.
pub async fn share(client: &Client, path: &Path) -> Result<String, Failure> {
    let share = Share { path: path.to_owned(), open: true, ..Share::default() };
    Ok(share.send(client).await?.hash.to_string())
}

/// Has the node fetch a file, and returns how many bytes it has lacked, or 0 if it was stopped. `watch` gets the bytes
/// that are there, those of the file, and those that were fetched, and says whether to go on.
pub async fn fetch(
    client: &Client,
    file: &str,
    watch: impl FnMut(u64, u64, u64) -> bool,
) -> Result<u64, Failure> {
    Ok(cli::fetch(client, file, watch).await?.map_or(0, |done| done.fetched))
}

/// Has a node of this host fetch a file, and copies it out of the store.
pub async fn save(client: &Client, file: &str, to: &Path) -> Result<(), Failure> {
    let get = Get { file: file.to_owned(), out: Some(to.to_owned()), force: true };
    get.save(client, true).await?.map(drop).ok_or_else(|| Failure::error("the file is not found"))
}
