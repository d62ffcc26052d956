//! Reads the steps of a rebuild from the log's files.

use std::collections::BTreeSet;
use std::sync::Arc;
use synod_agent_core::history::{Course, History, Progress, Reason, Scope, Survey, Tally};
use synod_agent_core::{Read, Steps, Unread};
use synod_api::RebuildOf;
use synod_context::{AgentHandle, Context};
use synod_core::kb::{Indicator, Position, catch_damage};
use synod_core::migration::all_applied;
use synod_engines::migrate::past_writes;
use synod_programs::Loaded;
use synod_programs::alias::prefix;
use synod_programs::rebuilt::{Rebuilt, stopped_at};
use synod_store::past::{At, Commands, Past, PastError};
use tokio::task::spawn_blocking;

/// No further command is read after so many steps, or so many bytes of commands and triggers.
const MAX_STEPS: usize = 4096;
const MAX_BYTES: usize = 4 << 20;

/// Kept between reads, since opening it reads the log from a snapshot on.
struct Open {
    course: Course,
    commands: Commands,
    /// How many keys were destroyed, and which program ran, when it was opened.
    made_for: (u64, [u8; 32]),
}

#[derive(Default)]
pub(super) struct StepReader {
    /// Known from the first read on.
    plan: Option<Plan>,
    open: Option<Open>,
}

#[derive(Clone)]
struct Plan {
    survey: Arc<Survey>,
    progress: Progress,
    /// As [`Scope::exchange`], until a step is taken.
    exchange: Option<u64>,
}

impl StepReader {
    /// Notes that steps were taken, so that they are never read again.
    pub(super) fn set_progress(&mut self, progress: Progress) {
        if let Some(plan) = &mut self.plan {
            (plan.progress, plan.exchange) = (progress, None);
        }
    }

    /// Returns the steps of the commands after an index.
    pub(super) async fn read(
        &mut self,
        context: &Arc<Context>,
        (rebuild, of): (&AgentHandle, &RebuildOf),
        loaded: &Loaded,
        after: u64,
    ) -> Result<Read, Unread> {
        if rebuild.space.subjects().lacks_keys() || rebuild.space.expects_keys() {
            return Err(Unread::Sealed);
        }
        let mut read = self.try_read((rebuild, of), loaded, after).await;
        // The damaged tables are discarded, so this begins with a snapshot.
        if matches!(read, Err(PastError::Table(_))) {
            read = self.try_read((rebuild, of), loaded, after).await;
        }
        if let Ok(Read { steps: Some(steps), .. }) = &mut read {
            past_writes::convert(context, rebuild, loaded, &mut steps.all).await;
        }
        read.map_err(|why| match (why, self.plan.as_ref().map(|it| it.progress)) {
            (PastError::Gone { first }, Some(known)) => {
                let at = Position { index: first, n: 0 };
                let (floor, next) = (known.floor.max(at), known.next.max(at));
                self.set_progress(Progress { floor, next, ..known });
                Unread::Gone(first)
            }
            (why, _) => Unread::Failed(why.to_string()),
        })
    }

    async fn try_read(
        &mut self,
        (rebuild, of): (&AgentHandle, &RebuildOf),
        loaded: &Loaded,
        after: u64,
    ) -> Result<Read, PastError> {
        let (space, past) = (&rebuild.space, rebuild.space.past().await?);
        let made_for = (space.subjects().destroyed(), loaded.program);
        let fits = |it: &Open| it.made_for == made_for && it.course.history.state.index() == after;
        let mut open = match self.open.take().filter(fits) {
            Some(open) => open,
            None => {
                let Plan { survey, progress, exchange } = match self.plan.clone() {
                    Some(plan) => plan,
                    None => self.plan.insert(plan(rebuild, &of.agent, &past).await?).clone(),
                };
                let scope = Scope { exchange, ..scope((rebuild, of), loaded).await? };
                let (past, base) = (past.clone(), At::Index(Course::base(&progress)));
                let (state, commands) = blocking(move || past.state_before(base)).await?;
                let mut history = History::new(&of.agent, state, None);
                history.is_swi = loaded.has_spellings;
                Open { course: Course::new(history, survey, scope, progress), commands, made_for }
            }
        };
        open.course.history.subjects = Some(space.subjects().get());
        let unrepeated = rebuild.status.doubts().unrepeated.clone();
        let (read, open) =
            blocking(move || Ok((open.read(&past, after, unrepeated)?, open))).await?;
        self.open = Some(open);
        Ok(read)
    }
}

impl Open {
    /// Blocks.
    fn read(&mut self, past: &Past, after: u64, unrepeated: Tally) -> Result<Read, PastError> {
        self.commands.renew(past)?;
        let (course, mut all, mut bytes) = (&mut self.course, Vec::new(), 0);
        while (course.history.state.index() <= after || all.len() < MAX_STEPS && bytes < MAX_BYTES)
            && let Some((stamp, command)) = self.commands.next_command()?
        {
            let steps = course.apply(stamp, &command);
            bytes += command.len() + steps.iter().map(|(it, _)| it.payload_size()).sum::<usize>();
            all.extend(steps);
        }
        let steps = Some(Steps { all, end: course.end(), unrepeated });
        Ok(Read { changes: Vec::new(), to: course.history.state.index(), has_facts: true, steps })
    }
}

/// Finds where a rebuild goes on.
async fn plan(rebuild: &AgentHandle, agent: &str, past: &Past) -> Result<Plan, PastError> {
    let (name, of) = (rebuild.definition.name.clone(), agent.to_owned());
    let look = rebuild.space.read_state(move |state| {
        // After an exchange, what is stored is that of the program which is the agent's now.
        let stored =
            Progress::of(state, &of).filter(|it| Some(it.0.begun) > stopped_at(state, &of));
        (stored, state.cursor_of(&name), Rebuilt::of(state, &of).map(|it| it.epoch))
    });
    let (stored, cursor, exchange) = look.await.ok_or(PastError::Closed)?;
    let (stored, unrepeated) = stored.unzip();
    rebuild.status.doubts().unrepeated = unrepeated.unwrap_or_default();
    let (past, agent) = (past.clone(), agent.to_owned());
    let survey = blocking(move || {
        let mut survey = Survey::default();
        synod_context::change_reader::each_command(&past, |index, it| {
            survey.add(&agent, index, &it)
        })?;
        Ok(Arc::new(survey))
    });
    let survey = survey.await?;
    let exchange = exchange.filter(|epoch| stored.is_none() && survey.exchanged() == Some(*epoch));
    let progress = stored.unwrap_or_else(|| survey.beginning(cursor.unwrap_or_default()));
    if stored.is_none() && exchange.is_none() && !survey.is_new() {
        rebuild.status.doubts().unrepeated.add(Reason::Unmarked, [], progress.start.index);
    }
    Ok(Plan { survey, progress, exchange })
}

async fn scope(
    (rebuild, of): (&AgentHandle, &RebuildOf),
    loaded: &Loaded,
) -> Result<Scope, PastError> {
    let (name, prefix) = (rebuild.definition.name.clone(), prefix(&of.agent));
    let look = rebuild.space.read_state(move |state| {
        let known = state.agents().get(&name)?;
        let own = |it: &Indicator| Some(Indicator::new(it.name.strip_prefix(&*prefix)?, it.arity));
        let predicates: BTreeSet<_> =
            known.declared.iter().filter_map(|it| own(&it.predicate)).collect();
        Some((predicates, known.letters.keys().copied().collect(), all_applied(state.kb())))
    });
    let (predicates, letters, mut retired) = look.await.flatten().ok_or(PastError::Closed)?;
    let mut migrations = loaded.migrations.clone();
    migrations.retain(|it| !of.shared.contains(&it.from.to_string()));
    let is_migrated = |of: &Indicator| migrations.iter().any(|it| it.from == *of);
    retired.retain(|old| {
        // A program that declares the old predicate, and has no migration from it, is older than all of them.
        let is_newer = is_migrated(&old.from) || !predicates.contains(&old.from);
        let leads_here = old.to.iter().any(|of| predicates.contains(of) || is_migrated(of));
        is_newer && leads_here && !migrations.iter().any(|it| it.is(old))
    });
    Ok(Scope { predicates, migrations, retired, letters, exchange: None })
}

async fn blocking<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, PastError> + Send + 'static,
) -> Result<T, PastError> {
    spawn_blocking(move || catch_damage(read)?).await.map_err(|_| PastError::Closed)?
}
