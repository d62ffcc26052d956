//! Whether this node has granted what an agent needs. Without that it leaves the agent to others, or lets its work wait.

use std::sync::atomic::Ordering;
use synod_api::{Code, error};
use synod_context::agent::webhooks::shared_secret;
use synod_context::{AgentHandle, Context};
use synod_programs::annotations::needs_of;
use synod_programs::needs::{Need, absent_folder, granted_by, missing_flags};
use synod_programs::{LoadError, Loaded};

/// Says what this node lacks to run an agent with a program.
pub async fn lacks(context: &Context, handle: &AgentHandle, loaded: &Loaded) -> Option<String> {
    let lacking = lacks_declared(context, handle, loaded);
    if loaded.needs.is_declared || lacking.is_some() {
        return lacking;
    }
    // It may use any folder that it was given, also at its first start, when nothing was claimed yet.
    let absent = absent_folder(&context.options_with(handle, loaded.program));
    if let Some(flag) = absent.filter(|_| does_work(context, handle)) {
        return Some(format!("the folder of {flag} does not exist: create or mount it"));
    }
    let why = lacks_as_claimed(context, handle, loaded.program).await?;
    Some(format!(
        "{why}. If the program needs less than it last ran with, declare that with `:- \
         agent(needs([...]))`"
    ))
}

/// Says what this node lacks of what the agent was last claimed with.
pub async fn lacks_as_claimed(
    context: &Context,
    handle: &AgentHandle,
    program: [u8; 32],
) -> Option<String> {
    explain(context, handle, program, &claimed_needs(context, handle).await)
}

/// Returns what an agent would need with a program.
pub async fn needs(context: &Context, handle: &AgentHandle, loaded: &Loaded) -> Vec<Need> {
    let mut all = loaded.needs.certain.clone();
    if !loaded.needs.is_declared {
        let claimed = claimed_needs(context, handle).await;
        all.extend(claimed.into_iter().filter(|it| !loaded.needs.certain.contains(it)));
    }
    all
}

async fn claimed_needs(context: &Context, handle: &AgentHandle) -> Vec<Need> {
    let name = handle.definition.name.clone();
    let instance = format!("{name}@{}", context.node);
    let look = handle.space.read_state(move |state| {
        let claims = [name, instance].map(|it| state.agents().get(&it));
        claims.into_iter().flatten().max_by_key(|it| it.epoch).map(needs_of)
    });
    look.await.flatten().unwrap_or_default()
}

/// Refuses a program that declares what this node has not granted.
pub fn check_declared(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Result<(), LoadError> {
    lacks_declared(context, handle, loaded).map_or(Ok(()), |why| Err(refusal(why)))
}

/// Refuses a new program whose webhooks share a secret. One that runs already goes on, and only these deliveries are rejected.
pub fn check_webhooks(loaded: &Loaded) -> Result<(), LoadError> {
    shared_secret(&loaded.exports).map_or(Ok(()), |why| Err(refusal(why)))
}

/// Checks a start that the node's owner has asked for. That may take permissions away, but not from under activities, which
/// would all fail. Returns a warning if it does.
pub async fn check_requested(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Result<Option<String>, LoadError> {
    check_declared(context, handle, loaded)?;
    let name = handle.definition.name.clone();
    let lost = match loaded.needs.is_declared {
        true => None,
        false => lacks_as_claimed(context, handle, loaded.program).await,
    };
    let Some(why) = lost else { return Ok(None) };
    let owner = name.clone();
    let look = handle.space.read_state(move |state| state.agenda().queues(&owner).next().is_some());
    match look.await {
        Some(true) => Err(refusal(format!(
            "{why}. The pending activities of {name} would fail without that: see `synod pending`, \
             or declare what the program needs now with `:- agent(needs([...]))`"
        ))),
        _ => Ok(Some(format!("{why}, unless the program no longer uses that"))),
    }
}

fn lacks_declared(context: &Context, handle: &AgentHandle, loaded: &Loaded) -> Option<String> {
    explain(context, handle, loaded.program, &loaded.needs.certain)
}

/// Neither a toplevel, a rebuild nor a test does the agent's work.
fn does_work(context: &Context, handle: &AgentHandle) -> bool {
    handle.definition.has_shapes() && !context.deployed.accept.is_for_tests
}

fn explain(
    context: &Context,
    handle: &AgentHandle,
    program: [u8; 32],
    needed: &[Need],
) -> Option<String> {
    if needed.is_empty() || !does_work(context, handle) {
        return None;
    }
    let options = context.options_with(handle, program);
    let flags = missing_flags(needed, &granted_by(&options))?;
    if let Some(flag) = absent_folder(&options) {
        return Some(format!(
            "this node lacks the permission {flags}, which the agent needs, and the folder of \
             {flag} does not exist: create or mount it"
        ));
    }
    let is_deployed = handle.side_engines.is_deployed.load(Ordering::Relaxed);
    let advice = match is_deployed || context.is_from_space(handle, program) {
        false => "give that to `synod run`",
        true if context.deployed.trust(&handle.space).lends_grants() => "give that to `synod up`",
        true => "give that and `--accept deploys` to `synod up`",
    };
    Some(format!("this node lacks the permission {flags}, which the agent needs: {advice}"))
}

fn refusal(why: String) -> LoadError {
    LoadError::Unfit(error(Code::Refused, why).into())
}
