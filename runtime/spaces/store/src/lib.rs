//! Persistence: a node's data folder, the disk that logs and snapshots are on, and access to a space's history.

pub mod cgroup;
pub mod files;
pub mod folder;
pub mod fs_disk;
pub mod images;
pub mod json;
mod mapped;
pub mod past;
pub mod process;
pub mod rename;
pub mod snapshots;

pub use fs_disk::FsDisk;
pub use snapshots::SnapshotError;
