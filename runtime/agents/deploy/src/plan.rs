//! Loads a version without running it, and finds what the switch to it would mean. A deployment and its dry run share this.

use super::compare::compare;
use super::{overlaps, start_schedules};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use synod_agenda::declared;
use synod_agenda::declared::leading_claims;
use synod_api::hex::fixed;
use synod_api::stopping;
use synod_api::{Code, DeployPlan, ErrorBody, Hazard, Problem, REBUILD_SUFFIX, Version, error};
use synod_bulk::invariants;
use synod_context::DEPLOYED_FOLDER;
use synod_context::agent::webhooks::shared_secret;
use synod_context::folders::Folders;
use synod_context::{AgentHandle, Context, deployed};
use synod_core::invariant::Definition as Invariant;
use synod_core::kb::Indicator;
use synod_core::migration::Migration;
use synod_core::module_text;
use synod_engine_client::log::AgentLog;
use synod_engines::load::{fitness, hazards, left_behind, load_known};
use synod_engines::migrate;
use synod_engines::reading;
use synod_engines::reading::Scope;
use synod_engines::workflow_fit as fit;
use synod_offline::scratch::Files;
use synod_programs::definition::Definition;
use synod_programs::deployment::Seen;
use synod_programs::rebuilder::check_no_other_rebuild;
use synod_programs::{Loaded, notes, shapes, warning};
use synod_prolog::frame::Role;
use synod_space::Space;

/// How a deployment was asked for.
pub(super) struct Asked {
    pub(super) dry_run: bool,
    pub(super) compare_ms: Option<u64>,
    pub(super) confirm: Vec<Hazard>,
}

/// Returns the plan for a version and all warnings about it. The program is loaded with the permissions that the agent has here.
///
/// The folder of a version marks it as accepted by this node, so a dry run works in a temporary folder.
pub(super) async fn make(
    context: &Arc<Context>,
    space: &Space,
    name: &str,
    version: &Version,
    text: &str,
    asked: &Asked,
) -> Result<(DeployPlan, Vec<Problem>), ErrorBody> {
    check_name_is_free(context, space, name)?;
    check_no_other_rebuild(&context.node, space, name).await?;
    let temporary = asked.dry_run.then(Files::create).transpose().map_err(|e| {
        error(Code::Disk, format!("a dry run needs a temporary folder on the node (TMPDIR): {e}"))
    })?;
    let apart = temporary.as_ref().map(|it| Folders::below(it.path()));
    let folders = apart.as_ref().unwrap_or(&context.folders);
    let (folder, own) = (folders.make(name)?, folders.deployed(name).join(&version.hash));
    let is_new = !own.exists();
    let program =
        deployed::write(folders, name, version, text.to_owned()).await.map_err(|e| e.body())?;
    let of_node = context.deployed.options_in(space);
    let mut options =
        context.agent(name).map_or(of_node.clone(), |it| it.definition.options.clone());
    options.add_grants(&of_node);
    let definition =
        Definition { name: name.to_owned(), space: space.name().to_owned(), program, options };
    let log = AgentLog::open_in(&folder.join(DEPLOYED_FOLDER), space);
    let handle = AgentHandle::idle(context, definition, space.clone(), log);
    handle.side_engines.is_deployed.store(true, Ordering::Relaxed);
    handle.side_engines.modules_folder.get_or_init(|| folder.join("modules").display().to_string());
    let made = load_and_plan(context, &handle, version, text, asked).await;
    handle.log.close();
    if is_new && made.is_err() {
        drop(tokio::fs::remove_dir_all(&own).await);
    }
    made
}

fn check_name_is_free(context: &Context, space: &Space, name: &str) -> Result<(), ErrorBody> {
    if let Some(other) =
        context.agent(name).filter(|it| it.definition.space != space.name() && it.status.is_alive())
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
    Ok(())
}

async fn load_and_plan(
    context: &Arc<Context>,
    handle: &AgentHandle,
    version: &Version,
    text: &str,
    asked: &Asked,
) -> Result<(DeployPlan, Vec<Problem>), ErrorBody> {
    let (space, name) = (&handle.space, &handle.definition.name);
    let Asked { dry_run, compare_ms, .. } = *asked;
    let role = Role::Side { agent: name.clone(), lasting: false };
    let hash = fixed(&version.hash).ok_or_else(stopping)?;
    let (engine, mut loaded) =
        load_known(context, handle, role, &[], hash).await.map_err(|e| e.body())?;
    // The node takes a program for a deployed one only once the agent has loaded it.
    loaded.columns.may_remove = true;
    if dry_run {
        // In a deployment the holder compares the rules, by the files that its engine has read.
        loaded.rules = notes::rules_in(|| prolog_texts(text), &loaded.migrations);
    }
    let (agent, program) = (name.clone(), loaded.clone());
    let overlaps = space.read_state(move |state| overlaps::find(state, &agent, &program));
    let overlaps = overlaps.await.ok_or_else(stopping)?;
    let mut found = hazards::find(context, handle, &loaded).await?;
    // Not each claim names the exports.
    let here = context.agent(name).filter(|it| it.space.is(space) && it.status.is_alive());
    if loaded.exports.is_empty() && here.is_some_and(|it| !it.status.exports().is_empty()) {
        found.push((Hazard::Open, hazards::OPENS.to_owned()));
    }
    let doubles = overlaps.iter().filter(|it| it.is_double);
    found.extend(doubles.map(|it| (Hazard::Overlap, it.text.clone())));
    let due = shapes::due(space, &loaded).await;
    let workflows =
        fit::problems(context, handle, engine, &loaded, due.as_deref().unwrap_or_default()).await?;
    let fits = async {
        shared_secret(&loaded.exports).map_or(Ok(()), |why| Err(error(Code::Refused, why)))?;
        fit::check_declared(handle, &loaded).await?;
        let due = due.as_ref().map_err(ErrorBody::clone)?;
        // Where another member runs the agent, that one decides.
        if Seen::read(space, name).await?.holder.is_none_or(|it| it == context.node)
            && let Some(why) = fitness::lacks(context, handle, &loaded).await
        {
            return Err(error(Code::Refused, why));
        }
        reading::check(context, handle, &loaded, Scope::FactsAndEvents)
            .await
            .map_err(|e| e.body())?;
        hazards::check(&found, &asked.confirm, "")?;
        // In a deployment, the holder checks the rest when it claims the agent.
        if dry_run { rehearse_claim(context, handle, &loaded, due).await } else { Ok(()) }
    };
    let refusal = match fits.await {
        Err(why) if !dry_run => return Err(why),
        fits => fits.err().map(|why| why.message),
    };
    let due = due.unwrap_or_default();
    let comparison = match compare_ms.filter(|_| refusal.is_none()) {
        Some(period) => Some(compare(context, handle, (hash, &due), period).await?),
        None => None,
    };
    let plan = DeployPlan {
        migrations: due.iter().map(describe).collect(),
        schedules: declared::foresee(space, name, &loaded.schedules).await?,
        start_schedules: start_schedules::left(context, handle, &loaded, text).await?,
        overlaps: overlaps.into_iter().map(|it| it.text).collect(),
        needs: fitness::needs(context, handle, &loaded)
            .await
            .iter()
            .map(ToString::to_string)
            .collect(),
        workflows,
        refusal,
        comparison,
        ..left_behind::find(context, handle, &loaded).await?
    };
    let mut texts = plan.warnings();
    if dry_run && loaded.invariants.iter().any(|it| reads_migrated(it, &due)) {
        texts.push("a dry run does not check the invariants about migrated facts".to_owned());
    }
    let own = texts.into_iter().map(|it| warning(&version.main, it));
    Ok((plan, loaded.warnings.into_iter().chain(own).collect()))
}

/// Returns the texts of a version's main file and of its other Prolog files.
fn prolog_texts(text: &str) -> Vec<String> {
    let (main, others) = module_text::split(text);
    let others = others.into_iter().filter(|it| it.0.ends_with(".pl")).map(|it| it.1);
    [main.to_owned()].into_iter().chain(others).collect()
}

/// Makes the checks of a claim without its writes.
async fn rehearse_claim(
    context: &Arc<Context>,
    handle: &AgentHandle,
    loaded: &Loaded,
    due: &[Migration],
) -> Result<(), ErrorBody> {
    let (space, name) = (&handle.space, handle.definition.name.clone());
    let look = space.read_state(move |state| {
        let (_, claim) = *leading_claims(state).get(&*name)?;
        claim.holder.is_some().then_some(claim.mode)
    });
    if look.await.flatten().is_some_and(|mode| mode != loaded.mode) {
        let text =
            "the mode in agent/1 has changed: run `synod deploy remove` and stop the agent first";
        return Err(error(Code::Refused, text));
    }
    migrate::rehearse(context, handle, loaded, due).await?;
    let unmigrated = loaded.invariants.iter().filter(|it| !reads_migrated(it, due));
    let unmigrated: Vec<_> = unmigrated.cloned().collect();
    invariants::rehearse(space, &unmigrated).await
}

fn reads_migrated(invariant: &[u8], due: &[Migration]) -> bool {
    let is_migrated =
        |of: &Indicator| due.iter().flat_map(Migration::predicates).any(|it| it == of);
    Invariant::of(invariant).is_some_and(|it| it.predicates.iter().any(is_migrated))
}

fn describe(migration: &Migration) -> String {
    let Migration { name, from, to, .. } = migration;
    match to.iter().map(Indicator::to_string).collect::<Vec<_>>().join(", ") {
        to if to.is_empty() => format!("{name} drops the facts of {from}"),
        to => format!("{name} converts the facts of {from} to {to}"),
    }
}
