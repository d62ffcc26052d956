//! `synod deploy`: puts a program into its space, from where all members take it.
//!
//! A new version must replace the old one everywhere, or nowhere. So it is first loaded without being run, to find what the
//! switch would mean, and then stored as a pending version. The node that holds the agent claims it with the new hash, and that
//! one command is the switch. This crate only plans, stores and waits: each node's supervisor does the rest. The caller has
//! checked that the client may deploy.

mod compare;
mod overlaps;
mod plan;
mod start_schedules;

use futures_util::future::BoxFuture;
use plan::Asked;
use std::time::Duration;
use synod_agenda::declared;
use synod_api::hex::hex;
use synod_api::{
    Code, DeployRequest, Deployed, Deployment, ErrorBody, RollbackRequest, Version, error, rfc3339,
};
use synod_context::deployed;
use synod_core::module_text::{self, is_path};
use synod_programs::choice::{engine_in, identity};
use synod_programs::definition::check_name;
use synod_programs::deployment::{Seen, repeat, retire, text_name, update};
use synod_programs::versions;
use synod_space::{NotProposed, Space, proposal_error};
use synod_supervisor::Agents;
use tokio::time::{Instant, sleep};

/// How long a request waits for the switch, which may include a migration.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(600);
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a node may take to get the keys of subjects that a version has just declared.
const KEYS_TIMEOUT: Duration = Duration::from_secs(10);
const INTERVAL: Duration = Duration::from_millis(20);

/// Deploys a program, and waits until the agent has switched to it.
pub async fn deploy(
    agents: &Agents,
    space: &Space,
    name: &str,
    request: DeployRequest,
    author: String,
) -> Result<Deployed, ErrorBody> {
    let DeployRequest { main, mut files, engine, dry_run, compare_ms, confirm, .. } = request;
    if compare_ms.is_some() && !dry_run {
        let text = "compare_ms needs dry_run: review the comparison in a dry run, then deploy with \
             neither option";
        return Err(error(Code::BadRequest, text));
    }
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
    switch(agents, space, name, new, text, Asked { dry_run, compare_ms, confirm }).await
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
    request: RollbackRequest,
    author: String,
) -> Result<Deployed, ErrorBody> {
    let RollbackRequest { version: to, dry_run, confirm, .. } = request;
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
    if let Some(swap) =
        all.swap_after(old.version).filter(|_| all.current().is_some_and(|it| it.hash != old.hash))
    {
        let text = format!(
            "version {} is from before the rebuild of version {}, and does not fit the rebuilt \
             facts: `synod rebuild back {name}` restores the previous program with its facts",
            old.version, swap.version
        );
        return Err(error(Code::Refused, text));
    }
    let text = deployed::text_of(space, name, old).await.map_err(|e| e.body())?;
    let new = Version {
        author,
        repeats: old.repeats.or(Some(old.version)),
        begun,
        index: None,
        failed: None,
        swap: false,
        ..old.clone()
    };
    switch(agents, space, name, new, text, Asked { dry_run, compare_ms: None, confirm }).await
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
    retire(space, name).await?;
    declared::settle_removed(space, name).await
}

/// Waits until this node has applied all that is committed. Returns that index.
async fn catch_up(space: &Space) -> Result<u64, ErrorBody> {
    space.check_writes().map_err(|why| why.body())?;
    space.read_index().await.ok_or_else(|| proposal_error(&NotProposed::NoQuorum))
}

/// Puts the declared schedules in force, which takes the keys of the space's subjects.
async fn settle_schedules(space: &Space, name: &str) -> Result<(), ErrorBody> {
    let end = Instant::now() + KEYS_TIMEOUT;
    loop {
        match declared::settle(space, Some(name)).await {
            Err(why) if why.code == Code::Busy && Instant::now() < end => sleep(INTERVAL).await,
            settled => return settled,
        }
    }
}

fn switch<'a>(
    agents: &'a Agents,
    space: &'a Space,
    name: &'a str,
    new: Version,
    text: String,
    asked: Asked,
) -> BoxFuture<'a, Result<Deployed, ErrorBody>> {
    Box::pin(async move {
        let dry_run = asked.dry_run;
        check_name(name)?;
        if !dry_run {
            space.voters().check_unrestricted().map_err(|why| why.body())?;
        }
        let expect = || agents.context.expected.add(name, Some(space), new.begun.unwrap_or(0));
        let _expected = (!dry_run).then(expect);
        let mut seen = Seen::read(space, name).await?;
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
        let (plan, warnings) =
            plan::make(&agents.context, space, name, &new, &text, &asked).await?;
        let reply = |before: Option<u64>, version: u64| {
            let (space, is_new) = (space.name().to_owned(), before != Some(version));
            Deployed { space, version, is_new, warnings, dry_run, plan }
        };
        if dry_run {
            let before = seen.deployment.current().map(|it| it.version);
            return Ok(reply(before, seen.deployment.add(new)));
        }
        if deployed::text_of(space, name, &new).await.is_err() {
            versions::record_program(space, &text_name(name, &new.hash), &text, &new.author)
                .await?;
        }
        let new = Version { at: rfc3339::now(), ..new };
        let (before, version) =
            update(space, name, |it| (it.current().map(|it| it.version), it.add(new.clone())))
                .await?;
        if seen.deployment.versions.iter().any(|it| it.version == version) {
            repeat(space, name).await?;
        }
        let end = Instant::now() + SWITCH_TIMEOUT;
        while Instant::now() < end && !agents.context.is_stopping() {
            match history(space, name).await?.versions.into_iter().find(|it| it.version == version)
            {
                Some(Version { index: Some(_), .. }) => {
                    // The holder does the same after its claim, and may not have finished.
                    settle_schedules(space, name).await.map_err(|why| {
                        let text = format!(
                            "{name} has switched to version {version}, but its declared schedules \
                             are not in force yet ({}): deploy it again",
                            why.message
                        );
                        error(Code::Unknown, text)
                    })?;
                    return Ok(reply(before, version));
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
