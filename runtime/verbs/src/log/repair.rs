//! `synod log repair`.

use clap::Args;
use serde_json::json;
use std::path::PathBuf;
use synod_cli::{Failure, Global, Verdict};
use synod_net::repair::{Repaired, repair};
use synod_store::folder::Folder;

/// Repair the damaged records of a space's log from the log of another member
#[derive(Debug, Args)]
#[command(after_help = "\
For a space in which too few voters have a whole log for one to join anew. Stop this node first. The other log may be \
behind or damaged: it only has to be whole until past the damage. Nothing that this node has acknowledged is lost, and it keeps its vote.")]
pub(crate) struct Repair {
    /// The space
    name: String,
    /// A copy of the space's folder on another member, DATA/spaces/NAME there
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
