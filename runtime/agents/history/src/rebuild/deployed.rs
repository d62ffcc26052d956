//! The rebuild of a deployed agent. It runs a copy of the program in the form that a deployment stores, so that it has the hash
//! of the version that the swap makes of it. The exchange itself adds that version, so no node sees one without the other.

use super::loaded_files::LoadedFiles;
use super::previous::{has_previous, save_previous};
use super::{nodes, rebuild_of};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use synod_api::hex::{fixed, hex};
use synod_api::stopping;
use synod_api::{
    AgentOptions, Code, EngineKind, ErrorBody, REBUILD_SUFFIX, RebuildOf, RebuildRequest, Version,
    error, rfc3339,
};
use synod_context::deployed::{text_of, write, write_into};
use synod_context::{AgentHandle, Context};
use synod_core::apply::State;
use synod_core::command::Op;
use synod_core::module_text::{self, is_path};
use synod_core::registry::{Entry, Registry};
use synod_programs::choice::{engine_in, identity};
use synod_programs::definition::Definition;
use synod_programs::deployment::{Seen, text_name};
use synod_programs::rebuilder::check_no_other_rebuild;
use synod_programs::{program_text, rebuilder, rebuilt, sources, versions};
use synod_space::Space;
use tokio::task::spawn_blocking;

/// The folder in that of a rebuild which has one for each copy.
const COPIES_FOLDER: &str = "versions";

/// A copy of a deployed program, or of one that may become so.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct ProgramCopy {
    pub(super) file: PathBuf,
    pub(super) engine: EngineKind,
}

/// What the swap of a deployed agent changes beside its facts.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct VersionSwap {
    version: Version,
    /// The hash of the version that it replaces, and the copy that leads back there.
    replaced: String,
    pub(super) previous: ProgramCopy,
}

/// Returns the version that an agent runs, if it is deployed.
pub(super) async fn current(agent: &AgentHandle) -> Result<Option<Version>, ErrorBody> {
    Ok(Seen::read(&agent.space, &agent.definition.name).await?.deployment.current().cloned())
}

/// Copies the program of a new rebuild, if its agent is deployed.
pub(super) async fn copy_new(
    context: &Context,
    agent: &AgentHandle,
    request: &RebuildRequest,
) -> Result<Option<ProgramCopy>, ErrorBody> {
    let Some(current) = current(agent).await? else { return Ok(None) };
    let name = &agent.definition.name;
    let before = text_of(&agent.space, name, &current).await.unwrap_or_default();
    let program = PathBuf::from(&request.program);
    let with: Vec<PathBuf> = request.with.iter().map(PathBuf::from).collect();
    let main = file_name(&program);
    let text = spawn_blocking(move || bundle(&program, &with, &before)).await;
    let text = text.map_err(|_| stopping())??;
    let hash = hex(&identity(&text, Some(engine_of(&current))));
    copy(context, name, &Version { hash, main, ..Version::default() }, text).await.map(Some)
}

/// Returns the files of a program as one text. A data file of the text `before` that the program still names is among them,
/// as it is in the program's folder or else as it was. Blocks.
fn bundle(program: &Path, with: &[PathBuf], before: &str) -> Result<String, ErrorBody> {
    let mut files = sources::files(program, with)?;
    for (file, text) in module_text::split(before).1 {
        let is_named = |text: &String| {
            ['\'', '"'].iter().any(|quote| text.contains(&format!("{quote}{file}{quote}")))
        };
        if !files.contains_key(file) && files.values().any(is_named) {
            let beside = program.with_file_name(file);
            let text =
                if beside.exists() { program_text(&beside).map_err(|e| e.body())? } else { text };
            files.insert(file.to_owned(), text);
        }
    }
    if let Some(path) = files.keys().find(|it| !is_path(it)) {
        let text = format!(
            "{path}: the files of a deployed agent need names of letters, digits, spaces and _ - . \
             that do not start with a dot"
        );
        return Err(error(Code::BadRequest, text));
    }
    let main = files.remove(&file_name(program)).unwrap_or_default();
    Ok(module_text::join(&main, &files.into_iter().collect::<Vec<_>>()))
}

async fn copy(
    context: &Context,
    agent: &str,
    version: &Version,
    text: String,
) -> Result<ProgramCopy, ErrorBody> {
    let file = write_into(copies(context, agent), version, text).await.map_err(|e| e.body())?;
    Ok(ProgramCopy { file, engine: engine_of(version) })
}

/// Removes the copies of an agent's rebuilds, except the one with the file `kept`, and one that the agent itself runs.
pub(super) fn remove_copies(context: &Context, agent: &str, kept: Option<&Path>) {
    let own = context.agent(agent).map(|it| it.definition.program.clone());
    for folder in std::fs::read_dir(copies(context, agent)).into_iter().flatten().flatten() {
        if !kept.into_iter().chain(own.as_deref()).any(|file| file.starts_with(folder.path())) {
            // What stays only takes room.
            drop(std::fs::remove_dir_all(folder.path()));
        }
    }
}

/// Stores the program of a rebuild in the space, if its agent is deployed. Nothing runs it before the exchange.
pub(super) async fn prepare(
    context: &Context,
    agent: &AgentHandle,
    rebuild: &AgentHandle,
) -> Result<Option<VersionSwap>, ErrorBody> {
    let Some(current) = current(agent).await? else { return Ok(None) };
    let (space, name) = (&agent.space, &agent.definition.name);
    let (file, hash) = (rebuild.definition.program.clone(), rebuild.side_engines.program());
    let (main, hash) = (file_name(&file), hash.ok_or_else(stopping)?);
    let read =
        spawn_blocking(move || Some((program_text(&file).ok()?, sources::find(&file).len())));
    let is_whole = |(text, files): &(String, usize)| {
        identity(text, Some(engine_in(&hash))) == hash
            && *files <= 1 + module_text::split(text).1.len()
            && is_path(&main)
    };
    let Some((text, _)) = read.await.ok().flatten().filter(is_whole) else {
        let text = format!(
            "{name} is deployed, and {} cannot be deployed as the rebuild has loaded it: run \
             `synod rebuild drop {name}`, and rebuild the agent again",
            rebuild.definition.program.display()
        );
        return Err(error(Code::Refused, text));
    };
    let (author, at) = (format!("rebuild@{}", context.node), rfc3339::now());
    let version = Version { hash: hex(&hash), main, author, at, swap: true, ..Version::default() };
    if text_of(space, name, &version).await.is_err() {
        versions::record_program(space, &text_name(name, &version.hash), &text, &version.author)
            .await?;
    }
    let before = text_of(space, name, &current).await.map_err(|e| e.body())?;
    let previous = copy(context, name, &current, before).await?;
    let swap = VersionSwap { version, replaced: current.hash, previous };
    swap.provide(context, space, name).await?;
    Ok(Some(swap))
}

impl VersionSwap {
    /// Writes the files of the new version, and returns the main one. By these this node runs it, whoever else may deploy here.
    pub(super) async fn provide(
        &self,
        context: &Context,
        space: &Space,
        agent: &str,
    ) -> Result<PathBuf, ErrorBody> {
        let text = text_of(space, agent, &self.version).await.map_err(|e| e.body())?;
        write(&context.folders, agent, &self.version, text).await.map_err(|e| e.body())
    }
}

/// Returns the note by which an exchange adds its version, unless the deployment has changed since the swap was prepared.
pub(super) fn note(
    state: &State,
    agent: &str,
    swap: Option<&VersionSwap>,
) -> Result<Option<Op>, ErrorBody> {
    let mut deployment = Seen::of(state, agent).deployment;
    if deployment.target(true).map(|it| &it.hash) != swap.map(|it| &it.replaced) {
        let text = format!(
            "nothing has changed, because a deployment of {agent} came in between: see `synod \
             deploy history {agent}`, and try again"
        );
        return Err(error(Code::Refused, text));
    }
    let Some(swap) = swap else { return Ok(None) };
    deployment.add(swap.version.clone());
    let index = Registry::Deployments.entry(state.kb(), agent).map_or(0, |it| it.index);
    let text = serde_json::to_string(&deployment).ok();
    let entry = text.map(|text| Entry { key: agent.to_owned(), index, text });
    let note = entry.and_then(|entry| Registry::Deployments.note(entry));
    note.map(Some).ok_or_else(|| error(Code::Refused, "the history of the deployment is too long"))
}

/// Gives this node the way back from a swap that another node has made. The space has all that it takes.
pub(super) async fn fetch_previous(
    context: &Context,
    agent: &AgentHandle,
) -> Result<(), ErrorBody> {
    let (space, name, node) = (&agent.space, &agent.definition.name, &context.node);
    let rebuild = format!("{name}{REBUILD_SUFFIX}");
    let folder = context.folders.of(&rebuild);
    let has_own = has_previous(&folder) && nodes::why_overtaken(node, space, name).await?.is_none();
    if has_own || rebuild_of(context, name).is_some() {
        return Ok(());
    }
    check_no_other_rebuild(node, space, name).await?;
    let names = [name.clone(), rebuild.clone()];
    let look = space.read_state(move |state| {
        let [name, rebuild] = &names;
        // Whoever begins or drops a rebuild removes the facts from before.
        if rebuilder::written_at(state, name)? > rebuilt::stopped_at(state, name)? {
            return None;
        }
        let hash = hex(&state.agents().get(rebuild)?.program);
        let mut versions = Seen::of(state, name).deployment.versions.into_iter();
        Some((versions.rfind(|it| it.hash == hash)?, rebuilt::shared(state, name)))
    });
    let Some((version, shared)) = look.await.ok_or_else(stopping)? else { return Ok(()) };
    let text = text_of(space, name, &version).await.map_err(|e| e.body())?;
    let ProgramCopy { file, engine } = copy(context, name, &version, text).await?;
    let of = RebuildOf { agent: name.clone(), shared, holds_agenda: true };
    let options = AgentOptions { engine: Some(engine), ..super::options_for(context, agent, of) };
    let previous =
        Definition { name: rebuild, space: space.name().to_owned(), program: file, options };
    save_previous(&folder, &previous, &LoadedFiles::default())?;
    nodes::become_rebuilder(node, space, name).await
}

fn copies(context: &Context, agent: &str) -> PathBuf {
    context.folders.of(&format!("{agent}{REBUILD_SUFFIX}")).join(COPIES_FOLDER)
}

fn engine_of(version: &Version) -> EngineKind {
    engine_in(&fixed(&version.hash).unwrap_or_default())
}

fn file_name(file: &Path) -> String {
    file.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
