//! Agents that `synod run --on` and `--standby` have put on this node. Their program is in the space, so a new volume gets
//! them back.

use crate::Agents;
use std::path::PathBuf;
use synod_agent_core::placement::{Phase, Placing};
use synod_api::{AgentOptions, Code, ErrorBody, error};
use synod_context::{AgentHandle, Context};
use synod_core::module_text;
use synod_engine_client::log::AgentLog;
use synod_programs::choice::identity;
use synod_programs::definition::Definition;
use synod_programs::deployment::Seen;
use synod_programs::modules::write_files;
use synod_programs::versions;
use synod_space::Space;

/// Returns the name under which the log has the program of a placed agent. No module can have it.
pub(crate) fn text_name(agent: &str) -> String {
    format!("{}{agent}", synod_core::restricted::PLACED_TEXT)
}

/// Writes the files of a placed agent. Returns the main one.
pub(crate) async fn write(
    context: &Context,
    agent: &str,
    text: String,
) -> Result<PathBuf, ErrorBody> {
    let (folder, name) = (context.folders.placed(agent), agent.to_owned());
    let written = tokio::task::spawn_blocking(move || write_files(&folder, &name, &text)).await;
    let written = written.map_err(|e| error(Code::Internal, e.to_string()))?;
    written.map_err(|e| error(Code::Disk, format!("the program of {agent}: {e}")))
}

/// Fails for options that only the owner of a node can grant.
pub(crate) fn check_options(options: &AgentOptions) -> Result<(), ErrorBody> {
    if !options.has_grants() && options.rebuild.is_none() {
        return Ok(());
    }
    let text = "only the owner of a node can grant an agent files, packs, sockets, hosts, secrets and \
         multicast groups: start the agent on that node with `synod run`";
    Err(error(Code::Refused, text))
}

/// Returns what the data folder has of a placed agent. `kept` is the definition that starts with the node.
pub(super) fn placing(
    context: &Context,
    agent: &str,
    kept: Option<&Definition>,
    phase: Phase,
) -> Placing {
    match kept {
        Some(kept) if context.is_placed(kept) && phase != Phase::Absent => Placing::Kept,
        // A start saves the definition last.
        _ if phase == Phase::Busy || !context.folders.placed(agent).exists() => Placing::Never,
        _ => Placing::Ended,
    }
}

/// Makes an agent start with this node again, with the program that the space has for it.
pub(super) async fn adopt(
    agents: &Agents,
    space: &Space,
    name: &str,
    seen: &Seen,
) -> Result<(), ErrorBody> {
    let context = &agents.context;
    let options = seen.placed.get(&context.node).cloned().unwrap_or_default();
    check_options(&options)?;
    // An old part of the log may have an old program, or a placement that has ended.
    let caught_up = space.read_index().await;
    caught_up.ok_or_else(|| error(Code::NoQuorum, "the space has no quorum"))?;
    let seen = Seen::read(space, name).await?;
    if !seen.placed.contains_key(&context.node) {
        return Ok(());
    }
    let agent = name.to_owned();
    let claimed = space.read_state(move |state| state.agents().get(&agent).map(|it| it.program));
    let claimed = claimed.await.flatten().filter(|_| seen.deployment.current().is_none());
    let is_claimed = |text: &String| {
        claimed.is_none_or(|hash| identity(module_text::split(text).0, options.engine) == hash)
    };
    let texts = versions::versions(space, &text_name(name)).await.unwrap_or_default();
    let text = texts.into_iter().map(|it| it.text).rfind(is_claimed).ok_or_else(|| {
        let text = format!(
            "the space lacks the program that {name} runs now: place it on this node again with \
             `synod run FILE --on {}`",
            context.node
        );
        error(Code::NotFound, text)
    })?;
    let folder = context.folders.make(name)?;
    let program = write(context, name, text).await?;
    let definition =
        Definition { name: name.to_owned(), space: space.name().to_owned(), program, options };
    context.folders.enable_autostart(&definition).map_err(|why| error(Code::Disk, why))?;
    let handle = AgentHandle::idle(context, definition, space.clone(), AgentLog::open(&folder));
    handle.status.set_starting();
    // Its owner may have been faster.
    drop(context.register(&handle));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rights_on_a_host_are_its_owners_to_give() {
        assert!(check_options(&AgentOptions::default()).is_ok());
        for options in [
            AgentOptions { sandbox: false, ..AgentOptions::default() },
            AgentOptions { allow_net: true, ..AgentOptions::default() },
            AgentOptions { allow_http: vec!["localhost".to_owned()], ..AgentOptions::default() },
            AgentOptions {
                secrets: [("key".into(), "/key".into())].into(),
                ..AgentOptions::default()
            },
            AgentOptions { allow_pack: vec!["func".to_owned()], ..AgentOptions::default() },
            AgentOptions { allow_read: vec!["/".to_owned()], ..AgentOptions::default() },
            AgentOptions { multicast: vec!["239.0.0.2:1".to_owned()], ..AgentOptions::default() },
        ] {
            assert_eq!(check_options(&options).unwrap_err().code, Code::Refused);
        }
    }
}
