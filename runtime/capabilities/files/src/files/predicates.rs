//! `blob/2` and `blob_file/2` of programs.

use super::Files;
use super::copies::spread;
use crate::types::Hash;
use std::sync::Arc;
use synod_api::{Code, ErrorBody};
use synod_capability::{Call, Host, text_of};
use synod_term::Term;

/// The names of their goals.
pub(crate) const NAMES: &[&str] = &["blob", "blob_file"];

pub(crate) async fn solve(
    files: Arc<Files>,
    host: Arc<dyn Host>,
    call: Call,
) -> Result<Term, ErrorBody> {
    if let Some(file) = call.file {
        let is_first = !files.store.is_used();
        let offer = files.add_blob(&call.space, file).await?;
        files.joined().filter(|_| is_first).inspect(|net| net.announce());
        spread(&files, &call.space, &offer).await?;
        return Ok(Term::string(offer.hash.to_string()));
    }
    let named = if let Term::Compound(_, args) = &call.goal { args.first() } else { None };
    let Some(hash) = named.and_then(|hash| Hash::parse(text_of(hash))) else {
        return Ok(Term::atom("invalid"));
    };
    match files.blob_path(&host, &call.space, hash, None).await {
        Ok(path) => Ok(Term::structure("file", [Term::string(path.to_string_lossy())])),
        Err(why) if matches!(why.code, Code::NotFound | Code::Unreachable) => Ok(Term::EMPTY),
        Err(why) => Err(why),
    }
}
