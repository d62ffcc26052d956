//! Which program an agent's next engine loads: its own file, or a deployed version.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use synod_agent_core::placement::Source;
use synod_api::hex::hex;
use synod_api::{Code, error};
use synod_context::{AgentHandle, Context};
use synod_programs::choice::identity;
use synod_programs::definition::Definition;
use synod_programs::deployment::Seen;
use synod_programs::{LoadError, program_text};
use synod_prolog::frame::SourceFile;
use tokio::time::sleep;

/// How long a changed program must have been left alone before an engine takes it without being asked to. Whoever saves
/// or copies a file may be in the middle of it, and half a program passes events over.
const SAVE_TIME: Duration = Duration::from_millis(500);

/// Returns the hash of the deployed version that takes the place of an agent's file, once its files are written.
pub(super) async fn deployed(
    context: &Context,
    handle: &AgentHandle,
) -> Result<Option<[u8; 32]>, LoadError> {
    let (Context { deployed, folders, node, .. }, space, name) =
        (context, &handle.space, &handle.definition.name);
    if !handle.definition.has_shapes() {
        return Ok(None);
    }
    let seen = Seen::read(space, name).await.unwrap_or_default();
    // The placement notes this, too, but the deployment may be gone before it looks.
    handle
        .side_engines
        .wants_file
        .fetch_and(seen.deployment.current().is_none(), Ordering::Relaxed);
    let last = match seen.deployment_record(node).source(&context.host(space, name, &seen)) {
        Source::File => return Ok(None),
        Source::Deployed(version) => {
            handle.side_engines.is_deployed.store(true, Ordering::Relaxed);
            return Ok(Some(deployed.provide(folders, space, name, version).await?.0));
        }
        Source::Removed(last) => last,
    };
    let copy = deployed.find_copy(folders, name, last).await;
    if copy.is_some() || hash_of(&handle.definition).await.is_ok_and(|it| hex(&it) == last.hash) {
        return Ok(copy);
    }
    let text = format!(
        "this node lacks the last version of the removed deployment, and {} may be older: deploy \
         the program again, or run `synod agent stop {name}`, then `synod run FILE --agent {name}`",
        handle.definition.program.display()
    );
    Err(LoadError::Unfit(error(Code::Refused, text).into()))
}

/// Returns the hash of the program that an agent's next engine would load.
pub async fn next_hash(context: &Context, handle: &AgentHandle) -> Option<[u8; 32]> {
    match deployed(context, handle).await.ok()? {
        Some(hash) => Some(hash),
        None => hash_of(&handle.definition).await.ok(),
    }
}

/// Returns a program's hash. If it is not the known one, waits while the file may still be being saved.
pub(super) async fn saved_hash(
    definition: &Definition,
    known: Option<[u8; 32]>,
) -> Result<[u8; 32], LoadError> {
    let path = &definition.program;
    loop {
        let text = text_of(path).await?;
        let hash = identity(&text, definition.options.engine);
        // On a slow disk, a file is empty for long while it is saved. Such a program would pass over all events.
        if text.is_empty() && known.is_some_and(|known| known != hash) {
            return Err(LoadError::Changing(path.to_owned()));
        }
        let modified = tokio::fs::metadata(path).await.and_then(|file| file.modified());
        // A time in the future says nothing.
        let age = modified.ok().and_then(|modified| modified.elapsed().ok()).unwrap_or(SAVE_TIME);
        if known.is_none_or(|known| known == hash) || age >= SAVE_TIME {
            return Ok(hash);
        }
        sleep(SAVE_TIME - age).await;
    }
}

/// Returns the path of a file that is gone or has other contents now.
pub(super) async fn first_changed(files: Arc<[SourceFile]>) -> Option<String> {
    let is_same = |file: &SourceFile| {
        // Opening a named pipe would wait for its writer.
        let has_size = std::fs::metadata(&file.path)
            .is_ok_and(|it| it.is_file() && it.len() == file.bytes.len() as u64);
        has_size && std::fs::read(&file.path).is_ok_and(|bytes| bytes == file.bytes)
    };
    let find = move || files.iter().find(|file| !is_same(file)).map(|file| file.path.clone());
    tokio::task::spawn_blocking(find).await.ok()?
}

/// Returns the hash of an agent's program as it is now.
pub async fn hash_of(definition: &Definition) -> Result<[u8; 32], LoadError> {
    Ok(identity(&text_of(&definition.program).await?, definition.options.engine))
}

async fn text_of(path: &Path) -> Result<String, LoadError> {
    let path = path.to_path_buf();
    let read = tokio::task::spawn_blocking(move || program_text(&path)).await;
    read.map_err(|_| LoadError::Died("was cancelled".to_owned()))?
}
