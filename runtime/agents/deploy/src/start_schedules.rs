//! Compares the recurring schedules that a version sets in `on(start)` with those of the space. A deployment does not run that
//! handler, so a change of these schedules would go unnoticed.

use std::sync::Arc;
use std::time::Duration;
use synod_agenda::declared::leading_claims;
use synod_agent_core::agenda::declared::{Declared, has_same_times, is_same_event};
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
/// The most differences that are named.
const MAX_NAMED: usize = 20;

const UNKNOWN: &str = "a deployment does not run on(start), and the schedules that it would set could not be compared \
     with those of the space: declare recurring work with `:- schedule(When, Event).`";

/// Returns a sentence for each difference. `text` is that of all the version's files.
pub(super) async fn differences(
    context: &Arc<Context>,
    handle: &AgentHandle,
    loaded: &Loaded,
    text: &str,
) -> Result<Vec<String>, ErrorBody> {
    let (space, name) = (&handle.space, &handle.definition.name);
    let agent = name.clone();
    let look = space.read_state(move |state| {
        leading_claims(state).get(&*agent).map(|(_, claim)| claim.holder.is_some())
    });
    // A new agent runs on(start), and has no schedules yet.
    let Some(is_held) = look.await.flatten() else { return Ok(Vec::new()) };
    let may_schedule = loaded.handlers.iter().any(Head::is_start)
        && (text.contains("schedule_event") || !loaded.modules.is_empty());
    let trial =
        if may_schedule { try_start(context, handle, loaded).await } else { Some(Vec::new()) };
    let is_known = trial.is_some();
    let mut missing = trial.unwrap_or_default();
    let declared: Vec<_> =
        loaded.schedules.iter().filter_map(|it| Declared::read(name, it)).collect();
    let (mut in_force, mut left) = (Vec::new(), Vec::new());
    let entries = each_entry(space, |stored| {
        let is_once = shape::argument(stored, 4).and_then(shape::predicate) == Some((ONCE, 0));
        let opened = (owner_in(stored) == Some(SCHEDULES) && !is_once)
            .then(|| space.subjects().open_term(stored).of(stored));
        let Some(old) = opened.flatten().and_then(|it| Entry::decode(&it)) else { return };
        match missing.iter().find(|new| is_same_event(&new.key, &old.key)) {
            Some(new) if has_same_times(&new.rule, &old.rule) => in_force.push(old.key),
            None if author_by(stored, BY_START) == Some(name) => left.push(old),
            _ => {}
        }
    });
    entries.await?;
    left.retain(|old| !declared.iter().any(|it| it.is_of(&old.key)));
    if !is_known {
        let may_recur =
            ["cron(", "every("].iter().any(|it| text.contains(&format!("schedule_event({it}")));
        return Ok(Vec::from_iter(
            (is_held && (may_recur || !left.is_empty())).then(|| UNKNOWN.to_owned()),
        ));
    }
    // An agent without a holder runs on(start) when it gets one.
    missing.retain(|new| {
        is_held
            && !in_force.iter().any(|it| is_same_event(it, &new.key))
            && !declared.iter().any(|it| it.is_of(&new.key) && has_same_times(&it.rule, &new.rule))
    });
    let missing = missing.iter().map(|Entry { key, rule, .. }| {
        format!(
            "on(start) schedules {key} at {rule}, but a deployment does not run on(start), so this \
             schedule is not in force: declare it with `:- schedule({rule}, {key}).`"
        )
    });
    let left = left.iter().map(|Entry { key, rule, .. }| {
        format!(
            "{key} stays scheduled at {rule}, as an earlier on(start) has set it, although this \
             version does not: cancel it with `synod pending --cancel`, or declare it with `:- \
             schedule({rule}, {key}).`"
        )
    });
    let mut all: Vec<_> = missing.chain(left).collect();
    if all.len() > MAX_NAMED {
        let more = all.len() - MAX_NAMED;
        all.truncate(MAX_NAMED);
        all.push(format!("{more} more schedules of on(start) differ from those of the space"));
    }
    Ok(all)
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
