//! A goal's turn at a side engine: it takes one that is warm, or starts one, and gives it back.

use crate::context::{AgentHandle, Context};
use crate::engine::Engine;
use crate::engine::side_engines::SideEngines;
use crate::goal::Goal;
use crate::load::load_side;
use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard, OnceLock, Weak};
use std::thread::available_parallelism;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_prolog::frame::Caller;
use tokio::time::{Instant, sleep};

/// Side engines of one agent at once, at most.
const MAX_ENGINES: usize = 64;
/// If as many engines work as there are processors, another one is started only if none of them has solved its goal for
/// this time. To start one takes longer than most goals, and slows down the others.
const PATIENCE: Duration = Duration::from_millis(50);
/// How long an engine waits for a goal before it is ended.
const WARM_TIMEOUT: Duration = Duration::from_secs(60);

/// The right to use one engine.
pub(crate) struct EngineTurn {
    agent: AgentHandle,
    is_starting: bool,
    /// [`SideEngines::replacements`] before the engine was taken or started.
    replacements: u64,
}

impl EngineTurn {
    fn new(agent: &AgentHandle, is_starting: bool, replacements: u64) -> Self {
        if is_starting {
            agent.side_engines.starting.fetch_add(1, Ordering::SeqCst);
        }
        Self { agent: agent.clone(), is_starting, replacements }
    }

    /// Notes that the engine has been started.
    pub(super) fn started(&mut self) {
        if std::mem::take(&mut self.is_starting) {
            self.agent.side_engines.starting.fetch_sub(1, Ordering::SeqCst);
            self.agent.side_engines.note_progress();
        }
    }

    /// Gives it back, with the engine if that can solve another goal.
    pub(crate) fn end(self, engine: Option<Engine>) {
        if let Some(engine) = engine {
            self.agent.keep_warm(engine, self.replacements);
        }
    }
}

impl Drop for EngineTurn {
    fn drop(&mut self) {
        self.started();
        let engines = &self.agent.side_engines;
        engines.working.fetch_sub(1, Ordering::SeqCst);
        engines.note_progress();
        engines.freed.notify_one();
    }
}

impl AgentHandle {
    /// Waits for its turn. Returns an engine that is loaded, or `None` if one has to be started.
    pub(super) async fn engine_for_goal(
        &self,
        may_be_warm: bool,
    ) -> Result<(EngineTurn, Option<Engine>), ErrorBody> {
        let engines = &self.side_engines;
        loop {
            let freed = engines.freed.notified();
            let replacements = engines.replacements.load(Ordering::SeqCst);
            if may_be_warm && let Some(engine) = self.take_warm().await {
                engines.working.fetch_add(1, Ordering::SeqCst);
                return Ok((EngineTurn::new(self, false, replacements), Some(engine)));
            }
            let idle = engines.idle_for();
            let is_stuck = idle >= PATIENCE && engines.starting.load(Ordering::SeqCst) == 0;
            let most = if is_stuck || !may_be_warm { MAX_ENGINES } else { most_warm() };
            let more = |working: usize| (working < most).then_some(working + 1);
            if engines.working.fetch_update(Ordering::SeqCst, Ordering::SeqCst, more).is_ok() {
                return Ok((EngineTurn::new(self, true, replacements), None));
            }
            if is_stuck {
                return Err(busy(MAX_ENGINES));
            }
            let wait = PATIENCE.saturating_sub(idle).max(PATIENCE / 10);
            drop(tokio::time::timeout(wait, freed).await);
        }
    }

    /// Ends all engines that wait for a goal, and those that work when they are done.
    pub(crate) fn drop_warm(&self) {
        let mut warm = self.warm();
        self.side_engines.replacements.fetch_add(1, Ordering::SeqCst);
        warm.clear();
    }

    async fn take_warm(&self) -> Option<Engine> {
        let is_toplevel = self.definition.options.toplevel;
        let program = self.side_engines.program().filter(|_| !is_toplevel);
        let engine = {
            let mut warm = self.warm();
            // An engine may have ended while it waited.
            let is_fresh = |since: &Instant| is_toplevel || since.elapsed() < WARM_TIMEOUT;
            warm.retain(|(engine, since)| {
                let is_current = !engine.has_old_subjects()
                    && !engine.is_behind()
                    && program.is_none_or(|it| it == engine.program);
                is_fresh(since) && !engine.has_ended() && is_current
            });
            warm.pop().map(|(engine, _)| engine)
        }?;
        if is_toplevel {
            return Some(engine);
        }
        engine.newer_module().await.is_none().then_some(engine)
    }

    fn keep_warm(&self, engine: Engine, replacements: u64) {
        let mut warm = self.warm();
        let is_outdated = replacements != self.side_engines.replacements.load(Ordering::SeqCst);
        if is_outdated || warm.len() >= most_warm() {
            return;
        }
        warm.push((engine, Instant::now()));
        drop(warm);
        let is_lasting = self.definition.options.toplevel;
        if !is_lasting && !self.side_engines.is_watched.swap(true, Ordering::SeqCst) {
            tokio::spawn(drop_old(Arc::downgrade(&self.side_engines)));
        }
    }

    fn warm(&self) -> MutexGuard<'_, Vec<(Engine, Instant)>> {
        self.side_engines.warm()
    }
}

/// Ends the engines that have waited for too long, until none waits.
async fn drop_old(engines: Weak<SideEngines>) {
    loop {
        sleep(WARM_TIMEOUT).await;
        let Some(engines) = engines.upgrade() else { return };
        let mut warm = engines.warm();
        warm.retain(|(_, since)| since.elapsed() < WARM_TIMEOUT);
        if warm.is_empty() {
            // While `warm` is locked, so that the next engine finds the task gone.
            engines.is_watched.store(false, Ordering::SeqCst);
            return;
        }
    }
}

/// Loaded engines that wait for a goal, at most; as many may work before another goal waits for one of them.
fn most_warm() -> usize {
    // The standard library reads several files for each answer.
    static PROCESSORS: OnceLock<usize> = OnceLock::new();
    *PROCESSORS.get_or_init(|| available_parallelism().map_or(2, usize::from).max(2))
}

/// The error for a goal that has to wait for too many others.
pub(super) fn busy(goals: usize) -> ErrorBody {
    error(Code::Busy, format!("{goals} goals are being solved already: try again later"))
}

/// Keeps the paths and the text of a program that does not load from a user, and from a visitor whose token is for one space or agent.
pub(super) fn without_program(why: ErrorBody, goal: &Goal) -> ErrorBody {
    match why.code == Code::Program
        && (goal.rights.scope().is_some()
            || goal.caller.as_ref().is_some_and(|it| it.role == Caller::USER))
    {
        true => error(Code::Program, "the agent's program cannot be loaded at present"),
        false => why,
    }
}

/// Returns an engine that is loaded, when it is this goal's turn.
pub(crate) async fn ready_engine(
    agent: &AgentHandle,
    context: &Arc<Context>,
    may_be_warm: bool,
) -> Result<(EngineTurn, Engine), ErrorBody> {
    super::switch::wait_for_program(agent).await?;
    let (mut turn, warm) = agent.engine_for_goal(may_be_warm).await?;
    let engine = match warm {
        Some(engine) => engine,
        None => Box::pin(start_engine(agent, context)).await?,
    };
    turn.started();
    Ok((turn, engine))
}

async fn start_engine(agent: &AgentHandle, context: &Arc<Context>) -> Result<Engine, ErrorBody> {
    let name = &agent.definition.name;
    let (engine, loaded) = load_side(context, agent).await.map_err(|e| e.body())?;
    let facts = loaded.declared.iter().map(|of| &of.predicate).chain(engine.predicates());
    agent.space.subjects().check_readable(facts).map_err(|why| why.body())?;
    // The space must know all keys that the engine reads by: otherwise none of its transactions is valid.
    let look = agent.space.read_state(move |state| state.keeps_versions_of(&loaded.declared));
    if look.await.unwrap_or(true) {
        return Ok(engine);
    }
    let text = format!(
        "the program declares a key that it did not have when {name} was started: apply the key \
         with `synod agent restart {name}`"
    );
    Err(error(Code::Program, text))
}
