//! Replaces an empty space by an export.

use super::MAX_QUEUED_CHUNKS;
use crate::outcome::stopping_error;
use crate::spaces::Spaces;
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use std::pin::pin;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, Imported, error};
use synod_space::{LocalMember, Space};
use synod_store::past::import::{Import, ImportError};
use synod_supervisor::Agents;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

/// Imports an export into an empty space; see [`synod_store::past::import`].
pub async fn import<E: std::fmt::Display>(
    spaces: &Arc<Spaces>,
    agents: &Agents,
    space: Option<&str>,
    export: impl Stream<Item = Result<Bytes, E>>,
) -> Result<Imported, ErrorBody> {
    let old = spaces.get(space)?;
    let name = old.name().to_owned();
    let Ok(_guard) = spaces.changes.try_lock() else {
        return Err(error(Code::Busy, "another import is under way: try again when it is done"));
    };
    check_is_empty(agents, &old).await?;
    let (root, of) = (spaces.folder.root().to_path_buf(), name.clone());
    let (chunks, mut queue) = mpsc::channel::<Bytes>(MAX_QUEUED_CHUNKS);
    let write = spawn_blocking(move || {
        let mut import = Import::begin(&root, &of)?;
        while let Some(chunk) = queue.blocking_recv() {
            import.push(chunk)?;
        }
        Ok::<_, ImportError>(import)
    });
    let mut export = pin!(export);
    while let Some(chunk) = export.next().await {
        let chunk = chunk
            .map_err(|e| error(Code::BadRequest, format!("the request body was cut short: {e}")))?;
        // The writer has failed and returns the error below.
        if chunks.send(chunk).await.is_err() {
            break;
        }
    }
    drop(chunks);
    let import = write.await.map_err(|_| stopping_error())?.map_err(|e| import_error(&e))?;
    check_is_empty(agents, &old).await?;
    let spaces = Arc::clone(spaces);
    let swapped = spawn_blocking(move || {
        old.close();
        // Fails, without changing anything, if the space is no longer empty.
        let imported = import.finish().map_err(|e| import_error(&e));
        reopen(&spaces, &name)?;
        imported
    });
    swapped.await.map_err(|_| stopping_error())?
}

/// Fails if a space has commands or agents.
async fn check_is_empty(agents: &Agents, space: &Space) -> Result<(), ErrorBody> {
    let name = space.name();
    let index = space.feed().applied();
    if index > 0 {
        let refused = ImportError::NotEmpty { space: name.to_owned(), index };
        return Err(import_error(&refused));
    }
    match agents.list().await.into_iter().find(|agent| agent.space == name) {
        Some(agent) => {
            let text = format!(
                "the agent {} belongs to the space {name}: import into a fresh data folder, and run it then",
                agent.name
            );
            Err(error(Code::Exists, text))
        }
        None => Ok(()),
    }
}

/// Opens a space again after its folder may have been replaced. Blocks.
fn reopen(spaces: &Spaces, name: &str) -> Result<(), ErrorBody> {
    let failed = |e: &dyn std::fmt::Display| {
        error(Code::Disk, format!("the space {name} cannot be opened: {e}"))
    };
    let open = spaces.opener.unlinked(name, LocalMember::alone()).map_err(|e| failed(&e))?;
    spaces.insert(open.open().map_err(|e| failed(&e))?);
    Ok(())
}

fn import_error(e: &ImportError) -> ErrorBody {
    let code = match e {
        ImportError::Export(_) | ImportError::Partial(_) => Code::BadRequest,
        ImportError::NotEmpty { .. } => Code::Exists,
        _ => Code::Disk,
    };
    error(code, e.to_string())
}
