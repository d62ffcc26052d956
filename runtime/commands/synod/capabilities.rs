//! The list of this build's capabilities. No other code names them.

use synod_capability::Capability;

/// All capabilities. Each is a static, since the code behind a constant would be compiled again in this crate.
pub(crate) static CAPABILITIES: &[&Capability] = &[
    #[cfg(feature = "pengines")]
    &synod_pengines::CAPABILITY,
    #[cfg(feature = "tunnels")]
    &synod_tunnels::CAPABILITY,
    #[cfg(feature = "mesh")]
    &synod_mesh::CAPABILITY,
    #[cfg(feature = "groups")]
    &synod_groups::CAPABILITY,
    #[cfg(feature = "introducer")]
    &synod_introducer::CAPABILITY,
    #[cfg(feature = "files")]
    &synod_files::CAPABILITY,
    #[cfg(feature = "backup")]
    &synod_backup::CAPABILITY,
    #[cfg(feature = "erasure")]
    &synod_erasure::CAPABILITY,
    #[cfg(feature = "web")]
    &synod_web::CAPABILITY,
    #[cfg(feature = "gateway")]
    &synod_gateway::CAPABILITY,
];
