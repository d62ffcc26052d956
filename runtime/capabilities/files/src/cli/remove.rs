//! `synod file rm`.

use super::name_or_hash;
use crate::types::{AudienceName, FileInfo, Kind, Removal};
use clap::Args;
use synod_cli::table::bytes;
use synod_cli::{CallError, Client, Failure, Out, Verdict, say};

/// Remove a file from this node, or stop sharing it with one audience
///
/// Nodes that have already downloaded the file keep it.
#[derive(Debug, Args)]
pub(super) struct Remove {
    /// Name or hash of the file; a hash removes the file under all its names
    #[arg(value_name = "NAME|HASH", value_parser = name_or_hash)]
    file: String,
    /// Only stop sharing with the members of this space
    #[arg(long, value_name = "NAME", group = "audience")]
    space: Option<String>,
    /// Only stop sharing with the members of this group
    #[arg(long, value_name = "NAME", group = "audience")]
    group: Option<String>,
    /// Only stop sharing with everyone on the network
    #[arg(long, group = "audience")]
    open: bool,
    /// Remove the file even if a fact contains its hash, or the hash of a file inside it
    #[arg(long)]
    force: bool,
}

impl Remove {
    pub(super) async fn run(self, client: &Client, out: &mut Out) -> Result<Verdict, Failure> {
        let audience = (self.space.map(AudienceName::Space))
            .or(self.group.map(AudienceName::Group))
            .or(self.open.then_some(AudienceName::Open))
            .map(String::from);
        let removal = Removal { file: self.file, audience, force: self.force };
        let removed = client
            .post::<Vec<FileInfo>>("/v1/files/remove", &removal)
            .await
            .map_err(CallError::or_no)?;
        for file in removed {
            if out.is_json() {
                out.json(&file)?;
            } else {
                let name = if file.kind == Kind::Blob { "a blob" } else { &file.name };
                say(format_args!("removed {name} ({}): {}", bytes(file.bytes), file.audience));
            }
            if file.named {
                say(format_args!(
                    "synod: a fact of the {} still has its hash: blob_file/2 fails unless another member has a copy",
                    file.audience
                ));
            }
        }
        Ok(Verdict::Yes)
    }
}
