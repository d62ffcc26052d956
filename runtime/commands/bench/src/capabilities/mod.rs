//! The benches of the capabilities that this build has.

#[cfg(feature = "tunnels")]
pub(crate) mod chain;
#[cfg(feature = "files")]
pub(crate) mod files;
#[cfg(feature = "gateway")]
pub(crate) mod gateway;
#[cfg(feature = "groups")]
pub(crate) mod groups;
#[cfg(feature = "introducer")]
pub(crate) mod introducer;
#[cfg(feature = "mesh")]
pub(crate) mod mesh;
#[cfg(feature = "tunnels")]
pub(crate) mod tunnels;
