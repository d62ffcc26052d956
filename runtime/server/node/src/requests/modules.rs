//! Modules of a space: they are checked, published, and kept in all their versions.

use crate::outcome::{committed, stopping_error};
use crate::spaces::Spaces;
use futures_util::future::BoxFuture;
use std::sync::Arc;
use synod_api::{
    Code, EngineKind, ErrorBody, ModuleVersionInfo, Problem, PublishRequest, Published, error,
    rfc3339,
};
use synod_core::apply::{Outcome, Refusal, State};
use synod_core::command::{Command, MAX_NAME_BYTES};
use synod_engines::{dependents, module_users};
use synod_offline::check;
use synod_programs::versions;
use synod_programs::versions::ModuleVersion;
use synod_prolog::SWI_HINT;
use synod_space::Committed;
use synod_space::{Ended, Space};
use synod_supervisor::Agents;
use tokio::task::spawn_blocking;

/// How often a module is published anew if others publish it at the same time.
const MAX_PUBLISH_ATTEMPTS: usize = 8;

/// Publishes a module in a space.
pub fn publish<'a>(
    spaces: &'a Spaces,
    agents: &'a Agents,
    request: PublishRequest,
) -> BoxFuture<'a, Result<Published, ErrorBody>> {
    Box::pin(async move {
        let PublishRequest { name, text, engine, space, author } = request;
        check_name(&name)?;
        if text.trim().is_empty() {
            let why = format!("the module {name} has no text: give it some");
            return Err(error(Code::BadRequest, why));
        }
        let space = spaces.get(space.as_deref())?;
        space.check_writes().map_err(|why| why.body())?;
        let text = synod_term::plain_text::without_mark(&text).to_owned();
        let users = module_users::users(&space, &name).await?;
        check_on_engines(agents, &space, &name, &text, engine, &users).await?;
        let warnings = dependents::of_module(&agents.context, &space, &name, &text, &users).await;
        if let Some(unrecorded) = history(&space, &name).await?.unrecorded {
            record(&space, &name, &unrecorded).await?;
        }
        let index = commit(&space, &name, &text).await?;
        let author = super::author(spaces, author);
        let hash = versions::hash_of(&text);
        let at = rfc3339::now();
        let version = ModuleVersion { index, hash: hash.clone(), author, at, text };
        record(&space, &name, &version).await?;
        let known = versions::versions(&space, &name).await.ok_or_else(stopping_error)?;
        let number = known.iter().position(|version| version.index == index);
        Ok(Published { index, version: number.map(|n| n as u64 + 1), hash: Some(hash), warnings })
    })
}

/// The versions of a module.
struct History {
    recorded: Vec<ModuleVersion>,
    /// The present text, if an earlier release has published it.
    unrecorded: Option<ModuleVersion>,
    /// The index of the present text.
    current: Option<u64>,
}

async fn history(space: &Space, name: &str) -> Result<History, ErrorBody> {
    let of = name.to_owned();
    let module = space.read_state(move |state| state.modules().get(&of).cloned()).await;
    let module = module.ok_or_else(stopping_error)?;
    let recorded = versions::versions(space, name).await.ok_or_else(stopping_error)?;
    let current = module.as_ref().map(|module| module.index);
    let is_recorded = recorded.iter().any(|version| Some(version.index) == current);
    let unrecorded = module.filter(|_| !is_recorded).map(|module| {
        let (hash, author, at) = (versions::hash_of(&module.text), String::new(), String::new());
        ModuleVersion { index: module.index, hash, author, at, text: module.text }
    });
    Ok(History { recorded, unrecorded, current })
}

/// Returns the versions of a module, the oldest first, without their texts.
pub async fn versions_of(space: &Space, name: &str) -> Result<Vec<ModuleVersionInfo>, ErrorBody> {
    let History { recorded, unrecorded, current } = history(space, name).await?;
    let all = (1..).zip(recorded.iter().chain(&unrecorded));
    let all: Vec<_> = all.map(|(number, version)| info(number, version, current)).collect();
    match all.is_empty() {
        true => Err(no_module(space, name)),
        false => Ok(all),
    }
}

/// Returns the text of a module, or of the version that `NAME@PIN` names.
pub async fn text_of(space: &Space, name: &str) -> Result<String, ErrorBody> {
    let (module, pin) = name.split_once('@').unwrap_or((name, ""));
    if pin.is_empty() {
        let of = name.to_owned();
        let found = space.read_state(move |state| state.modules().get(&of).cloned()).await;
        let found = found.ok_or_else(stopping_error)?;
        return found.map(|module| module.text).ok_or_else(|| no_module(space, name));
    }
    let known = versions::versions(space, module).await.ok_or_else(stopping_error)?;
    let found = versions::pinned(&known, pin).map(|version| version.text.clone());
    found.ok_or_else(|| {
        let why = format!(
            "there is no version {pin} of the module {module}: `synod module history {module}` lists them"
        );
        error(Code::NotFound, why)
    })
}

/// Returns the names and texts of a space's modules.
pub async fn texts(space: &Space) -> Result<Vec<(String, String)>, ErrorBody> {
    let modules = space.read_state(|state| state.modules().clone()).await;
    let modules = modules.ok_or_else(stopping_error)?;
    Ok(modules.into_iter().map(|(name, module)| (name, module.text)).collect())
}

/// Fails if a module's text has errors on the engine of an agent that loads it, or on the one that it is meant for.
async fn check_on_engines(
    agents: &Agents,
    space: &Space,
    name: &str,
    text: &str,
    asked: Option<EngineKind>,
    users: &[(String, EngineKind)],
) -> Result<(), ErrorBody> {
    let named = EngineKind::declared_in(text).or(asked);
    let named = named.or_else(|| users.is_empty().then(EngineKind::default));
    for engine in EngineKind::ALL {
        let on_it: Vec<&str> = users.iter().filter(|it| it.1 == engine).map(|it| &*it.0).collect();
        if !on_it.is_empty() {
            let checked = check_module(agents, space, name, text, engine).await;
            checked.map_err(|why| because_of_users(why, name, engine, &on_it))?;
        } else if named == Some(engine) {
            check_module(agents, space, name, text, engine).await?;
        }
    }
    Ok(())
}

/// Adds to an error why the module was checked on an engine. No flag would help, so the hint at one is dropped.
fn because_of_users(
    mut why: ErrorBody,
    module: &str,
    engine: EngineKind,
    users: &[&str],
) -> ErrorBody {
    let texts = why.problems.iter_mut().map(|it| &mut it.text).chain([&mut why.message]);
    texts.for_each(|text| *text = text.replace(&format!("; {SWI_HINT}"), ""));
    let (engine, users) = (engine.name(), users.join(", "));
    let remedy = match why.code {
        Code::Program => format!(
            "fix the module for that engine, or first pin its version there: `net({module}@VERSION)`"
        ),
        _ => format!("publish it on a node that has {engine}"),
    };
    why.message += &format!(", because it must load on {engine} for {users}: {remedy}");
    why
}

/// Fails if a module's text has errors on an engine.
async fn check_module(
    agents: &Agents,
    space: &Space,
    name: &str,
    text: &str,
    engine: EngineKind,
) -> Result<(), ErrorBody> {
    let (template, text) = (Arc::clone(agents.template()), text.to_owned());
    let of = name.to_owned();
    let others = texts(space).await?.into_iter().collect();
    let checked =
        spawn_blocking(move || check::module(&template, &of, &text, engine, &others)).await;
    let problems = checked.map_err(|_| stopping_error())?.map_err(|e| {
        error(
            Code::Engine,
            format!("the module {name} cannot be checked: {e}; nothing is published"),
        )
    })?;
    let errors = problems.into_iter().filter(|problem| problem.severity == "error");
    let problems: Vec<Problem> = errors.collect();
    match problems.first() {
        None => Ok(()),
        Some(Problem { file, line, column, text, .. }) => {
            let text = format!("{file}:{line}:{column}: {text}; nothing is published");
            Err(ErrorBody { problems, ..error(Code::Program, text) })
        }
    }
}

fn check_name(name: &str) -> Result<(), ErrorBody> {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '-');
    if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.chars().all(is_plain) {
        let text = format!(
            "{name:?} is not a valid module name: use letters, digits, _ and -, up to \
             {MAX_NAME_BYTES} bytes"
        );
        return Err(error(Code::Name, text));
    }
    Ok(())
}

async fn commit(space: &Space, name: &str, text: &str) -> Result<u64, ErrorBody> {
    let known = name.to_owned();
    let look = move |state: &State| state.modules().get(&known).map(|module| module.index);
    for _ in 0..MAX_PUBLISH_ATTEMPTS {
        let after = space.read_state(look.clone()).await.ok_or_else(stopping_error)?.unwrap_or(0);
        let (name, text) = (name.to_owned(), text.to_owned());
        let publish = Command::PublishModule { name, text, after };
        match space.commit(&publish).await {
            Some(Ended::Applied(Outcome::Refused(_, Refusal::StaleModule))) => {}
            ended => return committed(ended),
        }
    }
    let text = format!("{name} is being published by others at the same time: try again");
    Err(error(Code::Busy, text))
}

/// Records a version. The module itself is published whatever comes of it.
async fn record(space: &Space, name: &str, version: &ModuleVersion) -> Result<(), ErrorBody> {
    let why = match versions::record(space, name, version).await {
        Committed::At(_) => return Ok(()),
        Committed::Refused(why) => why.message,
        Committed::NotProposed(why) => why.to_string(),
        Committed::Conflict(_) | Committed::Unknown(_) => {
            "the write was not confirmed in time".to_owned()
        }
    };
    let index = version.index;
    let text = format!(
        "the module {name} is published, at index {index}, but its history does not have it: {why}"
    );
    Err(error(Code::Unknown, text))
}

fn info(number: u64, version: &ModuleVersion, current: Option<u64>) -> ModuleVersionInfo {
    let ModuleVersion { index, hash, author, at, text } = version;
    ModuleVersionInfo {
        version: number,
        index: *index,
        hash: hash.clone(),
        author: author.clone(),
        at: at.clone(),
        bytes: text.len() as u64,
        current: current == Some(*index),
    }
}

fn no_module(space: &Space, name: &str) -> ErrorBody {
    let space = space.name();
    let why = format!(
        "no module `{name}` was published in the space {space}: `synod module list` shows those that were"
    );
    error(Code::NotFound, why)
}
