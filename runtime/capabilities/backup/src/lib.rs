//! Backups of a node or a space while it runs, each with only what is new since the last one, and new nodes and spaces
//! from them.
//!
//! A node sends a backup as a stream ([`producer`]), and the command line writes it to a file ([`target`]). What is in
//! such a file is read as if it were a data folder ([`disk`]). A restored space is one of its own ([`space`]).

pub mod archive;
mod backups;
mod blobs;
pub mod disk;
mod error;
pub mod format;
pub mod index;
pub mod node;
mod part;
mod part_file;
pub mod producer;
mod routes;
pub mod source;
pub mod space;
pub mod target;
#[cfg(test)]
mod tests;
mod tunnels;
mod verbs;

pub use archive::Archive;
pub use error::ArchiveError;
pub use part::CAPABILITY;
