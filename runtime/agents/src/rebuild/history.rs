//! Where an agent's history begins: the same program makes the same facts from there.

use crate::load::beginning::{self, BEGINNING};
use crate::stopping;
use synod_api::{Code, ErrorBody, REBUILD_SUFFIX, error};
use synod_core::command::Command;
use synod_space::Space;
use synod_store::past::{At, Past, PastError};

/// Returns where a rebuild begins unless it is told. Its facts would lack what the log has lost.
pub(super) async fn beginning_of(space: &Space, agent: &str) -> Result<String, ErrorBody> {
    let first = beginning::find(space, BEGINNING).await?.index;
    if first > 1 {
        let text = format!(
            "the log begins at index {first}, so the new facts would lack the results of earlier \
             events: to rebuild anyway, add `--from beginning`"
        );
        return Err(error(Code::Refused, text));
    }
    Ok(start_of(space, agent).await?.unwrap_or(first).to_string())
}

/// Returns the first index whose events the agent's present facts come from. The log has to be whole.
pub(super) async fn start_of(space: &Space, agent: &str) -> Result<Option<u64>, ErrorBody> {
    let (past, agent) = (space.past().await.map_err(|e| e.body())?, agent.to_owned());
    let found = tokio::task::spawn_blocking(move || first_index(&past, &agent)).await;
    found.map_err(|_| stopping())?.map_err(|e| e.body())
}

/// Finds that index in the log. Blocks.
fn first_index(past: &Past, agent: &str) -> Result<Option<u64>, PastError> {
    let (place, mut commands) = past.place_before(At::Index(0))?;
    let rebuild = format!("{agent}{REBUILD_SUFFIX}");
    let (mut own, mut of_rebuild, mut index) = (None, None, place.index);
    while let Some((_, command)) = commands.next_command()? {
        index += 1;
        match Command::decode(&command) {
            Ok(Command::Claim(claim)) if claim.agent == agent => own = own.or(Some(index)),
            Ok(Command::Rewind(rewind)) if rewind.agent == agent => own = Some(rewind.to.index),
            Ok(Command::Rewind(rewind)) if rewind.agent == rebuild => {
                of_rebuild = Some(rewind.to.index)
            }
            Ok(Command::Exchange(exchange))
                if [&exchange.agent.0, &exchange.with.0].contains(&&rebuild) =>
            {
                std::mem::swap(&mut own, &mut of_rebuild);
            }
            _ => {}
        }
    }
    Ok(own)
}

/// Folds the commands that the log still has, each with its index.
pub(super) async fn all_commands<T: Send + 'static>(
    space: &Space,
    mut found: T,
    add: impl Fn(&mut T, u64, Command) + Send + 'static,
) -> Result<T, ErrorBody> {
    let past = space.past().await.map_err(|e| e.body())?;
    let read = tokio::task::spawn_blocking(move || {
        let (place, mut commands) = match past.place_before(At::Index(0)) {
            Err(PastError::Gone { first }) => past.place_before(At::Index(first - 1)),
            whole => whole,
        }?;
        let mut index = place.index;
        while let Some((_, command)) = commands.next_command()? {
            index += 1;
            if let Ok(command) = Command::decode(&command) {
                add(&mut found, index, command);
            }
        }
        Ok::<_, PastError>(found)
    });
    read.await.map_err(|_| stopping())?.map_err(|e| e.body())
}
