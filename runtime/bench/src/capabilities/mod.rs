//! The benches of the capabilities that this build has.

#[cfg(feature = "files")]
mod files;
#[cfg(feature = "gateway")]
mod gateway;
#[cfg(feature = "groups")]
mod groups;
#[cfg(feature = "introducer")]
mod introducer;
#[cfg(feature = "mesh")]
mod mesh;
#[cfg(feature = "tunnels")]
mod tunnels;

/// Their verbs, which stand below `bench`.
pub static CAPABILITY_BENCHES: &[synod_cli::Verb] = &[
    #[cfg(feature = "tunnels")]
    tunnels::BENCH,
    #[cfg(feature = "mesh")]
    mesh::BENCH,
    #[cfg(feature = "groups")]
    groups::BENCH,
    #[cfg(feature = "introducer")]
    introducer::BENCH,
    #[cfg(feature = "files")]
    files::BENCH,
    #[cfg(feature = "gateway")]
    gateway::BENCH,
];
