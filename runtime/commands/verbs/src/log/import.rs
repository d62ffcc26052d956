//! `synod log import`.

use super::super::space_arg::SpaceArg;
use clap::Args;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use synod_api::{Code, Imported};
use synod_cli::client::parse_json;
use synod_cli::{CallError, Client, Failure, Global, Progress, Verdict, say, upload};
use synod_store::files::SUBJECT_KEYS;
use synod_store::folder::LOCAL;
use synod_store::past::import::import;

/// Import an exported log into an empty space
///
/// The space must be empty, as in a new data folder. Log entries keep their indexes and times. Because a log's hash
/// chain starts from the id of its space, the space becomes the exported space, with the same chain and digest. It
/// keeps its local name.
///
/// Works whether or not the node is running.
#[derive(Debug, Args)]
pub(crate) struct Import {
    /// File written by `synod log export`; `-` reads stdin
    file: PathBuf,
    #[command(flatten)]
    space: SpaceArg,
}

impl Import {
    pub(super) async fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let client = global.client()?;
        let source = open(&self.file)?;
        let mut progress = Progress::new("importing");
        let imported = if client.is_up().await? {
            self.send(&client, source).await?
        } else {
            let name = self.space.space.as_deref().unwrap_or(LOCAL);
            if name != LOCAL {
                let text = format!("without a node a log is imported into the space {LOCAL} only");
                return Err(Failure::error(text));
            }
            let imported =
                import(&global.data()?, name, source, &self.file, |index| progress.at(index));
            imported.map_err(|e| Failure::error(in_file(&self.file, &e.to_string())))?
        };
        progress.clear();
        if imported.sealed {
            say(format_args!(
                "synod: an export has no keys, so what this space seals can be neither read nor written: copy \
                 {SUBJECT_KEYS} of the exported space to spaces/{}/{SUBJECT_KEYS} in the data folder while the node is \
                 down, or move the space with `synod backup`",
                imported.space
            ));
        }
        let Imported { space, commands, chain, digest, .. } = &imported;
        global.answer(
            &imported,
            format_args!("{space}: {commands} commands, chain {chain}, digest {digest}"),
        )
    }

    /// Sends the file to the node.
    async fn send(
        &self,
        client: &Client,
        source: Box<dyn Read + Send>,
    ) -> Result<Imported, Failure> {
        let (body, reader) = upload(source);
        let path = format!("/v1/log/import{}", self.space.as_query());
        let body = match client.post_stream(&path, body).await {
            Ok(reply) => reply.into_body(),
            Err(CallError::ErrorReply(mut error)) => {
                if error.code == Code::BadRequest {
                    error.message = in_file(&self.file, &error.message);
                }
                return Err(error.into());
            }
            Err(error) => return Err(error.into()),
        };
        reader.finish(|why| in_file(&self.file, why)).await?;
        Ok(parse_json(body).await?)
    }
}

fn open(path: &Path) -> Result<Box<dyn Read + Send>, Failure> {
    if path == Path::new("-") {
        return Ok(Box::new(std::io::stdin()));
    }
    let file = File::open(path).map_err(|e| Failure::error(in_file(path, &e.to_string())))?;
    Ok(Box::new(file))
}

fn in_file(path: &Path, why: &str) -> String {
    format!("{}: {why}", path.display())
}
