//! `synod log repair`.

use clap::Args;
use serde_json::json;
use std::path::PathBuf;
use synod_cli::{Failure, Global, Verdict};
use synod_net::repair::{Repaired, repair};
use synod_store::folder::Folder;

/// Repair damaged log records from another member's log
///
/// Use this command if too few voters have an intact log for this node to rejoin the space. Stop this node first.
///
/// The other log may be behind or damaged too, as long as it is intact until after the damaged records. This node loses
/// nothing that it has acknowledged, and keeps its vote.
#[derive(Debug, Args)]
pub(crate) struct Repair {
    /// Name of the space
    name: String,
    /// Copy of the space's folder (DATA/spaces/NAME) from another member
    other: PathBuf,
}

impl Repair {
    pub(super) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (Self { name, other }, data) = (self, global.data()?);
        let failure = |why: String| Failure::error(format!("{name} is not repaired: {why}"));
        if !super::source::spaces(&data)?.contains(&data.join("spaces").join(&name)) {
            return Err(failure(format!("{} has no such space", data.display())));
        }
        let data = Folder::open(&data, None).map_err(|e| failure(e.to_string()))?;
        let Repaired { parts, index, kept } =
            repair(&data, &name, &other).map_err(|e| failure(e.to_string()))?;
        let line = format!(
            "{name}: whole up to index {index}; damaged parts: {parts}. Start the node, then remove {}",
            kept.display()
        );
        let value =
            json!({"space": name, "parts": parts, "index": index, "kept": kept.to_string_lossy()});
        global.answer(&value, line)
    }
}
