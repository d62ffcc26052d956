//! Whether an agent that is to begin in the past would act outside of its space for events that were dealt with long ago.

use futures_util::future::BoxFuture;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, RunPlan, RunRequest, error};
use synod_context::AgentHandle;
use synod_core::command::{Command, Op};
use synod_core::kb::Indicator;
use synod_engine_client::log::AgentLog;
use synod_engines::load::beginning::{cursor_index, find};
use synod_engines::load::{hash_of, load_known};
use synod_offline::scratch::Files;
use synod_programs::definition::definition_of;
use synod_programs::{Loaded, choice};
use synod_prolog::frame::Role;
use synod_space::Space;
use synod_store::past::{At, Past, PastError, is_bookkeeping};
use synod_supervisor::Agents;

/// Events are counted up to this number, so that a long log is not read twice.
const MAX_COUNTED: usize = 10_000;

/// Says what starting an agent would repeat. Its program is loaded, but handles nothing.
pub fn plan_run<'a>(
    agents: &'a Agents,
    space: &'a Space,
    mut run: RunRequest,
) -> BoxFuture<'a, Result<RunPlan, ErrorBody>> {
    Box::pin(async move {
        let Some(from) = run.from.take() else { return Ok(RunPlan::default()) };
        choice::inherit(space, &mut run).await;
        let (definition, context) = (definition_of(space, &run)?, &agents.context);
        // An agent that the space knows goes on where it is.
        if cursor_index(&context.node, &definition.name, space).await > 0 {
            return Ok(RunPlan::default());
        }
        // A member that has just joined lacks the events.
        space.read_index().await;
        let first = find(space, &from).await?.index;
        let files = Files::create().map_err(|e| error(Code::Disk, e.to_string()))?;
        let hash = hash_of(&definition).await.map_err(|e| e.body())?;
        let role = Role::Side { agent: definition.name.clone(), lasting: false };
        let log = AgentLog::open_in(files.path(), space);
        let handle = AgentHandle::idle(context, definition, space.clone(), log);
        let modules = files.path().join("modules").display().to_string();
        handle.side_engines.modules_folder.get_or_init(|| modules);
        let loaded = load_known(context, &handle, role, &[], hash).await;
        handle.log.close();
        let (_, Loaded { outward, events, datagrams, .. }) = loaded.map_err(|e| e.body())?;
        let (watches, acts): (Vec<_>, Vec<_>) =
            outward.into_iter().partition(|it| it.starts_with("watch/"));
        if acts.is_empty() {
            return Ok(RunPlan::default());
        }
        let is_trigger = move |op: &Op| match op {
            Op::Emit { event } => {
                let known = events.as_ref().zip(Indicator::of(event)).filter(|_| !datagrams);
                known.is_none_or(|(all, of)| all.contains(&format!("{}/{}", of.name, of.arity)))
            }
            _ if watches.is_empty() => false,
            op => op.written().is_some_and(|(name, n)| !is_bookkeeping(&Indicator::new(name, n))),
        };
        let past = space.past().await.map_err(|e| e.body())?;
        let counted = tokio::task::spawn_blocking(move || count(&past, first, is_trigger)).await;
        let events = match counted.map_err(|_| stopping())?.map_err(|e| e.body())? {
            0 => return Ok(RunPlan::default()),
            1 => "1 past event".to_owned(),
            MAX_COUNTED.. => format!("{MAX_COUNTED} or more past events"),
            count => format!("{count} past events"),
        };
        let warning = format!(
            "{} would handle {events} as new, and its program calls {}: charges, mails and other \
             requests that were sent for the past may be sent again, with new idempotency keys. \
             `synod rebuild` recomputes the facts of an agent and sends nothing",
            handle.definition.name,
            acts.join(", ")
        );
        Ok(RunPlan { warnings: vec![warning] })
    })
}

/// Counts operations from an index on. Blocks.
fn count(past: &Past, first: u64, is_wanted: impl Fn(&Op) -> bool) -> Result<usize, PastError> {
    let (place, mut commands) = past.place_before(At::Index(first - 1))?;
    let (mut index, mut count) = (place.index, 0);
    while count < MAX_COUNTED
        && let Some((_, command)) = commands.next_command()?
    {
        index += 1;
        if index >= first
            && let Ok(Command::Transact(transaction)) = Command::decode(&command)
        {
            count += transaction.ops.iter().filter(|op| is_wanted(op)).count();
        }
    }
    Ok(count)
}
