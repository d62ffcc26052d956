//! Where an agent's history begins: the same program makes the same facts from there.

use synod_api::stopping;
use synod_api::{Code, ErrorBody, REBUILD_SUFFIX, error};
use synod_context::change_reader::each_command;
use synod_core::command::Command;
use synod_engines::load::beginning;
use synod_engines::load::beginning::BEGINNING;
use synod_space::Space;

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
    let (agent, rebuild) = (agent.to_owned(), format!("{agent}{REBUILD_SUFFIX}"));
    let found =
        all_commands(space, (None, None), move |(own, of_rebuild), index, command| match command {
            Command::Claim(claim) if claim.agent == agent => *own = own.or(Some(index)),
            Command::Rewind(rewind) if rewind.agent == agent => *own = Some(rewind.to.index),
            Command::Rewind(rewind) if rewind.agent == rebuild => {
                *of_rebuild = Some(rewind.to.index)
            }
            Command::Exchange(it) if [&it.agent.0, &it.with.0].contains(&&rebuild) => {
                std::mem::swap(own, of_rebuild);
            }
            _ => {}
        });
    Ok(found.await?.0)
}

/// Folds the commands that the log still has, each with its index.
pub(super) async fn all_commands<T: Send + 'static>(
    space: &Space,
    mut found: T,
    add: impl Fn(&mut T, u64, Command) + Send + 'static,
) -> Result<T, ErrorBody> {
    let past = space.past().await.map_err(|e| e.body())?;
    let read = tokio::task::spawn_blocking(move || {
        each_command(&past, |index, command| add(&mut found, index, command)).map(|()| found)
    });
    read.await.map_err(|_| stopping())?.map_err(|e| e.body())
}
