//! The number of commands that retention has removed before an agent handled them. The facts lack what came of them
//! wherever the agent runs next, so the space's registry has the number. Until it is there, it is kept in the agent's folder. That
//! of a rebuild stays in its folder.

use std::path::Path;
use synod_api::{ErrorBody, stopping};
use synod_core::apply::State;
use synod_core::command::whole_name;
use synod_core::registry::{Entry, Registry};
use synod_space::Space;
use synod_store::folder::replace_file;

/// The name of the file in an agent's folder.
pub const FILE: &str = "missed";

/// Reads the number; 0 if there is none.
pub fn load(folder: &Path) -> u64 {
    let text = std::fs::read_to_string(folder.join(FILE)).unwrap_or_default();
    text.trim().parse().unwrap_or(0)
}

/// Stores the number. Blocks briefly.
pub fn save(folder: &Path, commands: u64) {
    let file = folder.join(FILE);
    if let Err(e) = replace_file(&file, format!("{commands}\n").as_bytes()) {
        tracing::warn!("{}: {e}", file.display());
    }
}

/// Removes the number, if there is one.
pub fn clear(folder: &Path) {
    drop(std::fs::remove_file(folder.join(FILE)));
}

/// No agent has the key of this entry for a name.
fn entry_of(state: &State, agent: &str) -> Entry {
    let key = format!("{}/missed", whole_name(agent));
    Registry::Deployments.entry(state.kb(), &key).unwrap_or(Entry { key, ..Entry::default() })
}

/// Returns the number that a space has for an agent or instance.
pub fn registered(state: &State, agent: &str) -> u64 {
    entry_of(state, agent).text.parse().unwrap_or(0)
}

/// Changes that number.
pub async fn register(
    space: &Space,
    agent: &str,
    change: impl Fn(u64) -> u64,
) -> Result<(), ErrorBody> {
    loop {
        let name = agent.to_owned();
        let entry = space.read_state(move |it| entry_of(it, &name)).await.ok_or_else(stopping)?;
        let commands = Some(change(entry.text.parse().unwrap_or(0))).filter(|it| *it > 0);
        let text = commands.map(|it| it.to_string()).unwrap_or_default();
        if text == entry.text
            || space.register(Registry::Deployments, vec![Entry { text, ..entry }]).await?
        {
            return Ok(());
        }
    }
}
