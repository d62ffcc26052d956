//! `synod deploy`: puts a program into its space, from where all members take it.

mod follow;

use crate::context::{AgentHandle, deployed};
use crate::load::beginning::warning_of_twin;
use crate::load::{check_shapes, load_known, warn_of_orphans};
use crate::log::AgentLog;
use crate::program::choice::{engine_in, identity};
use crate::program::definition::{Definition, check_name};
use crate::program::deployment::{Seen, retire, text_name, update};
use crate::program::{NO_EXPORTS, versions, warning};
use crate::reading::{self, Scope};
use crate::{Agents, stopping};
pub use follow::{Follower, missing};
use futures_util::future::BoxFuture;
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_api::{
    Code, DeployRequest, Deployed, Deployment, ErrorBody, Problem, REBUILD_SUFFIX, Version, error,
    rfc3339,
};
use synod_core::module_text::{self, is_path};
use synod_prolog::frame::Role;
use synod_space::{NotProposed, Space, proposal_error};
use tokio::time::{Instant, sleep};

/// How long a request waits for the switch, which may include a migration.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(600);
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
const INTERVAL: Duration = Duration::from_millis(20);

/// Deploys a program, and waits until the agent has switched to it.
pub async fn deploy(
    agents: &Agents,
    space: &Space,
    name: &str,
    request: DeployRequest,
    author: String,
) -> Result<Deployed, ErrorBody> {
    let DeployRequest { main, mut files, engine, .. } = request;
    if let Some(path) = files.keys().find(|it| !is_path(it)) {
        let text = format!(
            "{path}: invalid file name: use only letters, digits, spaces and _ - . and do not \
             start with a dot"
        );
        return Err(error(Code::BadRequest, text));
    }
    let text = files.remove(&main).filter(|_| !main.contains('/'));
    let text = text.ok_or_else(|| {
        error(Code::BadRequest, "`main` must name one of the `files`, without a folder")
    })?;
    let text = module_text::join(&text, &files.into_iter().collect::<Vec<_>>());
    let begun = Some(catch_up(space).await?);
    check_files(space, name, &text).await?;
    let agent = name.to_owned();
    let before = space.read_state(move |state| {
        let claims =
            state.agents().iter().filter(|(known, _)| known.split('@').next() == Some(&agent));
        claims.max_by_key(|(_, it)| it.epoch).map(|(_, it)| engine_in(&it.program))
    });
    let hash = hex(&identity(&text, engine.or(before.await.flatten())));
    let new = Version { hash, main, author, begun, ..Version::default() };
    switch(agents, space, name, new, text).await
}

/// Refuses a version that names a data file which only the current one has: nothing would fail before it is read.
async fn check_files(space: &Space, name: &str, text: &str) -> Result<(), ErrorBody> {
    let deployment = Seen::read(space, name).await?.deployment;
    let Some(current) = deployment.current() else { return Ok(()) };
    let (before, now) = (
        deployed::text_of(space, name, current).await.unwrap_or_default(),
        module_text::split(text).1,
    );
    let is_named = |file: &str| {
        ['\'', '"'].iter().any(|quote| text.contains(&format!("{quote}{file}{quote}")))
    };
    let lost = module_text::split(&before)
        .1
        .into_iter()
        .find(|(file, _)| is_named(file) && now.iter().all(|it| it.0 != *file));
    lost.map_or(Ok(()), |(file, _)| {
        Err(error(
            Code::BadRequest,
            format!(
                "the program refers to {file}, which was deployed with version {} but is missing \
                 now: add `--with {file}`",
                current.version
            ),
        ))
    })
}

/// Deploys an earlier version again.
pub async fn roll_back(
    agents: &Agents,
    space: &Space,
    name: &str,
    to: Option<u64>,
    author: String,
) -> Result<Deployed, ErrorBody> {
    let begun = Some(catch_up(space).await?);
    let all = history(space, name).await?;
    let old = match to {
        Some(to) => all.versions.iter().find(|it| it.version == to),
        None if all.pending().is_some() => all.current(),
        None => all.previous(),
    };
    let old = old.ok_or_else(|| {
        error(
            Code::NotFound,
            format!("there is no such earlier version: see `synod deploy history {name}`"),
        )
    })?;
    let text = deployed::text_of(space, name, old).await.map_err(|e| e.body())?;
    let new = Version {
        author,
        repeats: old.repeats.or(Some(old.version)),
        begun,
        index: None,
        failed: None,
        ..old.clone()
    };
    switch(agents, space, name, new, text).await
}

/// Returns the versions of a deployed agent.
pub async fn history(space: &Space, name: &str) -> Result<Deployment, ErrorBody> {
    let found =
        Some(Seen::read(space, name).await?.deployment).filter(|it| !it.versions.is_empty());
    found.ok_or_else(|| {
        error(
            Code::NotFound,
            format!(
                "{name} is not deployed in the space {}: deploy it with `synod deploy FILE`",
                space.name()
            ),
        )
    })
}

/// Removes a deployment with its history. The agent ends on the nodes that have it only from there.
pub async fn remove(agents: &Agents, space: &Space, name: &str) -> Result<(), ErrorBody> {
    catch_up(space).await?;
    history(space, name).await?;
    update(space, name, |it| it.versions.clear()).await?;
    let end = Instant::now() + REMOVE_TIMEOUT;
    while agents
        .context
        .agent(name)
        .is_some_and(|it| agents.context.is_of_deployment(&it.definition))
        && Instant::now() < end
    {
        sleep(INTERVAL).await;
    }
    // Last, since a standby may have claimed it meanwhile.
    retire(space, name).await
}

/// Waits until this node has applied all that is committed. Returns that index.
async fn catch_up(space: &Space) -> Result<u64, ErrorBody> {
    space.check_writes().map_err(|why| why.body())?;
    space.read_index().await.ok_or_else(|| proposal_error(&NotProposed::NoQuorum))
}

fn switch<'a>(
    agents: &'a Agents,
    space: &'a Space,
    name: &'a str,
    new: Version,
    text: String,
) -> BoxFuture<'a, Result<Deployed, ErrorBody>> {
    Box::pin(async move {
        check_name(name)?;
        let _expected = agents.context.expected.add(name, Some(space), new.begun.unwrap_or(0));
        let seen = Seen::read(space, name).await?;
        let is_tried = seen.holder.is_some()
            || agents.context.agent(name).is_some_and(|it| it.status.held().is_some());
        if let Some(pending) =
            seen.deployment.pending().filter(|it| is_tried && it.hash != new.hash)
        {
            let text = format!(
                "{name} is still switching to version {}: wait for the switch, or run `synod agent \
             stop` on the node that runs the agent",
                pending.version
            );
            return Err(error(Code::Exists, text));
        }
        let warnings = check(agents, space, name, &new, &text).await?;
        if deployed::text_of(space, name, &new).await.is_err() {
            versions::record_program(space, &text_name(name, &new.hash), &text, &new.author)
                .await?;
        }
        let new = Version { at: rfc3339::now(), ..new };
        let (before, version) =
            update(space, name, |it| (it.current().map(|it| it.version), it.add(new.clone())))
                .await?;
        if let Some(stopped) = agents.context.agent(name).filter(|it| !it.status.is_alive()) {
            // As one that has failed, it is tried again.
            stopped.status.set_failed("the agent is restarting with the deployed program");
        }
        let end = Instant::now() + SWITCH_TIMEOUT;
        while Instant::now() < end && !agents.context.is_stopping() {
            match history(space, name).await?.versions.into_iter().find(|it| it.version == version)
            {
                Some(Version { index: Some(_), .. }) => {
                    return Ok(Deployed {
                        space: space.name().to_owned(),
                        version,
                        is_new: before != Some(version),
                        warnings,
                    });
                }
                Some(Version { failed: Some(why), .. }) => {
                    // An agent that has never switched is not deployed.
                    drop(
                        update(space, name, |it| {
                            if it.target(true).is_none() {
                                it.versions.clear()
                            }
                        })
                        .await,
                    );
                    return Err(error(
                        Code::Refused,
                        format!("{name} has not switched to version {version}: {why}"),
                    ));
                }
                _ => sleep(INTERVAL).await,
            }
        }
        let text = format!(
            "version {version} is stored, but {name} has not switched to it yet: see `synod deploy \
         history {name}`"
        );
        Err(error(Code::Unknown, text))
    })
}

/// Loads a version without running it, with the permissions that the agent has here. Returns its warnings.
async fn check(
    agents: &Agents,
    space: &Space,
    name: &str,
    version: &Version,
    text: &str,
) -> Result<Vec<Problem>, ErrorBody> {
    let (context, known) = (&agents.context, agents.context.agent(name));
    if let Some(other) =
        known.as_ref().filter(|it| it.definition.space != space.name() && it.status.is_alive())
    {
        let text = format!(
            "this node already has an agent {name} in the space {}: select that space with \
             --space, or choose another name with --agent",
            other.definition.space
        );
        return Err(error(Code::Exists, text));
    }
    if context.agent(&format!("{name}{REBUILD_SUFFIX}")).is_some_and(|it| it.status.is_alive()) {
        return Err(error(
            Code::Exists,
            format!(
                "{name} is being rebuilt: run `synod rebuild accept {name}` or `synod rebuild \
                 drop {name}` first"
            ),
        ));
    }
    let (folder, own) =
        (context.folders.make(name)?, context.folders.deployed(name).join(&version.hash));
    let is_new = !own.exists();
    let program = deployed::write(&context.folders, name, version, text.to_owned())
        .await
        .map_err(|e| e.body())?;
    let had_exports = known.as_ref().is_some_and(|it| !it.status.exports().is_empty());
    let options = known.map(|it| it.definition.options.clone()).unwrap_or_default();
    let definition =
        Definition { name: name.to_owned(), space: space.name().to_owned(), program, options };
    let handle = AgentHandle::idle(
        context,
        definition,
        space.clone(),
        AgentLog::open_in(&folder.join(crate::DEPLOYED_FOLDER), space),
    );
    let (role, hash) = (
        Role::Side { agent: name.to_owned(), lasting: false },
        fixed(&version.hash).ok_or_else(stopping)?,
    );
    let checked = match load_known(context, &handle, role, &[], hash).await {
        Ok((_, mut loaded)) => {
            warn_of_orphans(&handle, &mut loaded).await;
            let twin = warning_of_twin(space, &handle.definition, &loaded).await;
            let opened = (had_exports && loaded.exports.is_empty())
                .then(|| warning(&version.main, NO_EXPORTS.to_owned()));
            loaded.warnings.extend(twin.into_iter().chain(opened));
            let fits = async {
                check_shapes(&handle, &loaded).await?;
                reading::check(context, &handle, &loaded, Scope::FactsAndEvents).await
            };
            fits.await.map(|()| loaded.warnings)
        }
        Err(why) => Err(why),
    };
    handle.log.close();
    if is_new && checked.is_err() {
        drop(tokio::fs::remove_dir_all(&own).await);
    }
    checked.map_err(|e| e.body())
}
