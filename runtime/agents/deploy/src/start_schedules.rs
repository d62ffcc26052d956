//! Finds the recurring schedules that an earlier `on(start)` has set and a version does not. They belong to the space, and so
//! would go on unnoticed.

use std::sync::Arc;
use std::time::Duration;
use synod_agent_core::agenda::declared::{Declared, is_same_event};
use synod_agent_core::agenda::in_flight::Head;
use synod_api::ErrorBody;
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::agenda::{BY_START, Entry, ONCE, SCHEDULES, author_by, owner_in};
use synod_core::command::{Draft, Op};
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::exchange::{self, Server, Stop};
use synod_engines::ask;
use synod_engines::in_flight::each_entry;
use synod_engines::load::load_again;
use synod_programs::Loaded;
use synod_prolog::frame::{Ask, FromEngine, Role, Run, ToEngine, Trigger};
use synod_term::shape;
use tokio::time::timeout;

/// How long `on(engine)` and `on(start)` may take in the trial.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(10);
/// The most schedules that are named.
const MAX_NAMED: usize = 20;

const UNKNOWN: &str = "the schedules that an earlier on(start) has set stay, whether or not this version sets them: see \
     `synod pending`, and declare recurring work with `:- schedule(When, Event).`";

/// Returns a sentence for each. `text` is that of all the version's files.
pub(super) async fn left(
    context: &Arc<Context>,
    handle: &AgentHandle,
    loaded: &Loaded,
    text: &str,
) -> Result<Vec<String>, ErrorBody> {
    let (space, name) = (&handle.space, &handle.definition.name);
    let declared: Vec<_> =
        loaded.schedules.iter().filter_map(|it| Declared::read(name, it)).collect();
    let mut left = Vec::new();
    let entries = each_entry(space, |stored| {
        let is_once = shape::argument(stored, 4).and_then(shape::predicate) == Some((ONCE, 0));
        let is_of_start =
            owner_in(stored) == Some(SCHEDULES) && author_by(stored, BY_START) == Some(name);
        let opened =
            (is_of_start && !is_once).then(|| space.subjects().open_term(stored).of(stored));
        left.extend(opened.flatten().and_then(|it| Entry::decode(&it)));
    });
    entries.await?;
    left.retain(|old| !declared.iter().any(|it| it.is_of(&old.key)));
    let may_schedule = loaded.handlers.iter().any(Head::is_start)
        && (text.contains("schedule_event") || !loaded.modules.is_empty());
    if may_schedule && !left.is_empty() {
        let Some(set) = try_start(context, handle, loaded).await else {
            return Ok(vec![UNKNOWN.to_owned()]);
        };
        left.retain(|old| !set.iter().any(|new| is_same_event(&new.key, &old.key)));
    }
    let named = left.iter().take(MAX_NAMED).map(|Entry { key, rule, .. }| {
        format!(
            "{key} stays scheduled at {rule}, as an earlier on(start) has set it, although this \
             version does not: cancel it with `synod pending --cancel`, or declare it with `:- \
             schedule({rule}, {key}).`"
        )
    });
    let more = left.len().saturating_sub(MAX_NAMED);
    let more = (more > 0).then(|| format!("{more} more schedules of an earlier on(start) stay"));
    Ok(named.chain(more).collect())
}

/// Runs `on(start)` in an engine whose writes and effects are dropped, and returns the recurring schedules that it sets. `None` if
/// the handler does not succeed, or needs anything but facts.
async fn try_start(
    context: &Arc<Context>,
    handle: &AgentHandle,
    loaded: &Loaded,
) -> Option<Vec<Entry>> {
    let definition = &handle.definition;
    // The node could not keep such a handler from reaching other systems.
    let options = &definition.options;
    if options.allow_net || !options.sandbox || !options.allow_write.is_empty() {
        return None;
    }
    let role = Role::Agent { name: definition.name.clone(), epoch: 0, first: false };
    let mut engine = load_again(context, handle, role, loaded).await.ok()?;
    let trial = async {
        let mut server = Trial { context, handle };
        exchange::idle(&mut engine, &mut server).await?;
        for (batch, trigger) in [(1, Trigger::Engine), (START_BATCH, Trigger::Start)] {
            let (changes, items, watched) = (engine.changes()?, vec![trigger], Vec::new());
            let frame = ToEngine::Triggers {
                batch,
                changes,
                items,
                watched,
                is_fixed: true,
                locates: false,
            };
            engine.send(&frame).await?;
            exchange::idle(&mut engine, &mut server).await?;
        }
        Ok(())
    };
    let ended: Result<(), Ending> = timeout(TRIAL_TIMEOUT, trial).await.ok()?;
    let Err(Stop::Early(Some(draft))) = ended else { return None };
    let planned = draft.ops.iter().filter_map(|op| match op {
        Op::Note { note } => Entry::decode(note),
        _ => None,
    });
    let recurs = |it: &Entry| it.owner == SCHEDULES && it.rule.predicate() != Some((ONCE, 0));
    Some(planned.filter(recurs).collect())
}

/// The number of the batch with `on(start)`. That of `on(engine)` comes first.
const START_BATCH: u64 = 2;

/// A trial ends with what `on(start)` has written, or with nothing if it asks for more than facts.
type Ending = Stop<Option<Draft>, EngineError>;

struct Trial<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
}

impl Server<Engine> for Trial<'_> {
    type Error = Ending;

    async fn serve(&mut self, engine: &mut Engine, frame: FromEngine) -> Result<(), Ending> {
        let AgentParts { space, definition, .. } = &**self.handle;
        match frame {
            FromEngine::Propose {
                run: Run::Batch { batch: START_BATCH, failed, .. },
                draft,
                ..
            } if failed.is_empty() => Err(Stop::Early(Draft::read(&draft.into()).ok())),
            FromEngine::Effects { .. } | FromEngine::Renew { .. } => Ok(()),
            FromEngine::Pull { .. }
            | FromEngine::Wants { .. }
            | FromEngine::Ask {
                ask: Ask::About { .. } | Ask::ReadIndex | Ask::SubjectKeys { .. },
            } => Ok(ask::answer(self.context, space, &definition.name, engine, frame).await?),
            _ => Err(Stop::Early(None)),
        }
    }
}
