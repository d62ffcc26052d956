//! Files by their hash, fetched from several peers.
//!
//! A file is named by its BLAKE3 hash, and travels in [`pieces`] that each prove that they belong to it. A node keeps
//! what it shares or has fetched in its `store`, and `serve`s it to the audience that it was given to (`access`).
//! `find` asks who has a file, and `fetch` gets its pieces from several of them at once, by one protocol ([`wire`]).
//! A folder is a [`manifest`] of files. A blob is a file without a name that stays while a fact has its hash (`sweep`).
//! Each member of its space keeps a copy (`files::copies`).

mod access;
mod choice;
mod cli;
pub mod client;
mod describe;
mod erased;
mod files;
mod locks;
pub mod manifest;
mod metrics;
mod named;
mod names;
mod pace;
mod part;
pub mod pieces;
mod routes;
mod store;
mod sweep;
mod types;
pub mod wire;

pub use part::CAPABILITY;
pub use types::{Audience, Hash, Kind, Offer};
