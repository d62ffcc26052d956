//! The changes of a program that do harm unless they are meant. Only a deployment can say that they are, so a program that
//! reaches its agent in any other way is refused.

use synod_api::{Code, ErrorBody, Hazard, error, stopping};
use synod_context::{AgentHandle, Context};
use synod_core::command::Mode;
use synod_programs::annotations::exports_of;
use synod_programs::shapes::Shapes;
use synod_programs::{LoadError, Loaded, describe};

/// What is said of a program that has lost its last export.
pub const OPENS: &str = "the program no longer has exported/1, so members and token holders could call all of its predicates: \
     to keep them closed, add `:- exported([]).`";

/// Returns the hazards of a program for an agent, each with a sentence.
pub async fn find(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Result<Vec<(Hazard, String)>, ErrorBody> {
    let (shapes, name) = (Shapes::of(loaded), handle.definition.name.clone());
    // Instances switch one by one.
    let instance = (loaded.mode == Mode::Each).then(|| format!("{name}@{}", context.node));
    let look = handle.space.read_state(move |state| {
        let orphans = shapes.orphans(state, &name);
        let own = instance.filter(|it| state.agents().contains_key(it)).unwrap_or(name);
        (shapes.renames(state.kb()), orphans, exports_of(state, &own).is_some(), own)
    });
    let (renames, orphans, had_exports, own) = look.await.ok_or_else(stopping)?;
    let advice = "if it is another column, convert the facts with `:- migration(Name, From, To).`";
    let renames = renames.into_iter().map(|it| (Hazard::Rename, format!("{it}: {advice}")));
    let opens =
        (had_exports && loaded.exports.is_empty()).then(|| (Hazard::Open, OPENS.to_owned()));
    let reshaped = orphans.into_iter().filter(|it| it.is_reshaped);
    let idle = new_idle_handlers(handle, &own, loaded).await?;
    let idle = idle.into_iter().map(|it| (Hazard::Handler, it));
    Ok(renames
        .chain(reshaped.map(|it| (Hazard::Arity, it.text)))
        .chain(opens)
        .chain(idle)
        .collect())
}

/// Describes the clauses of `on/1` that are never called. The list is empty if the agent or instance `name` has this program
/// already, since that must start after a restart.
pub async fn new_idle_handlers(
    handle: &AgentHandle,
    name: &str,
    loaded: &Loaded,
) -> Result<Vec<String>, ErrorBody> {
    let name = name.to_owned();
    let look = handle.space.read_state(move |state| state.agents().get(&name).map(|it| it.program));
    let is_new = look.await.ok_or_else(stopping)? != Some(loaded.program);
    Ok(loaded.idle_handlers.iter().filter(|_| is_new).map(describe).collect())
}

/// Fails for the first hazard that is not confirmed. `command` is what takes the confirmation.
pub fn check(
    found: &[(Hazard, String)],
    confirmed: &[Hazard],
    command: &str,
) -> Result<(), ErrorBody> {
    found.iter().find(|it| !confirmed.contains(&it.0)).map_or(Ok(()), |(hazard, text)| {
        let name = hazard.name();
        let text = format!("{text}\nIf the change is meant, use `{command}--confirm {name}`");
        Err(error(Code::Refused, text))
    })
}

/// Refuses a program with a hazard, unless a deployment has brought it.
pub(super) async fn check_undeployed(
    context: &Context,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Result<(), LoadError> {
    if context.deployed.path(&handle.definition.name, loaded.program).is_some() {
        return Ok(());
    }
    let found = find(context, handle, loaded).await;
    found.and_then(|it| check(&it, &[], "synod deploy ")).map_err(|it| LoadError::Unfit(it.into()))
}
