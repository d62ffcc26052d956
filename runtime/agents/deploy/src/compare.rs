//! Replays the last events and calls of an agent on a new version.
//!
//! The node does that, and not the command line, which may be on another host: it takes the snapshots, the keys of subjects
//! and the engines that are here.

use std::sync::Arc;
use synod_agent_core::Watches;
use synod_api::stopping;
use synod_api::{Code, Comparison, DeployComparison, ErrorBody, LineMark, error, rfc3339};
use synod_context::{AgentHandle, Context};
use synod_core::apply::State;
use synod_core::command::Command;
use synod_core::kb::catch_damage;
use synod_core::migration::Migration;
use synod_offline::replay::{Program, Replay};
use synod_offline::scratch::Files;
use synod_programs::choice::engine_in;
use synod_store::past::{At, Commands, Past, PastError};
use synod_store::process::this_program;
use tokio::sync::oneshot;

/// Limits of what a reply shows: runs that differ, the lines of each, and the bytes of a line.
const MAX_SHOWN: usize = 20;
const MAX_LINES: usize = 100;
const MAX_LINE_BYTES: usize = 1000;

/// Compares the program of an idle handle, which has this hash, with what its agent did in the last `period_ms`.
pub(super) async fn compare(
    context: &Arc<Context>,
    handle: &AgentHandle,
    (hash, due): ([u8; 32], &[Migration]),
    period_ms: u64,
) -> Result<DeployComparison, ErrorBody> {
    let (space, name) = (&handle.space, &handle.definition.name);
    let (whole, node) = (name.clone(), context.node.clone());
    let known = space.read_state(move |state| name_in_log(state, &whole, &node)).await;
    let Some(agent) = known.ok_or_else(stopping)? else {
        let remarks = vec![format!("{name} has not run yet, so there is nothing to compare")];
        let from = space.feed().applied() + 1;
        return Ok(DeployComparison { from, remarks, ..DeployComparison::default() });
    };
    let modules = Files::create().map_err(|e| error(Code::Disk, e.to_string()))?;
    let options = &handle.definition.options;
    let program = Program {
        executable: this_program().to_owned(),
        file: handle.definition.program.clone(),
        engine: Some(engine_in(&hash)),
        packs: options.allow_pack.clone(),
        readable: options.allow_read.clone(),
        modules: modules.path().to_owned(),
        space: space.name().to_owned(),
        subjects: Some(space.subjects().get()),
        max_time_ms: options.max_time_ms,
        max_memory: handle.definition.max_memory(),
    };
    let mut told = DeployComparison::default();
    if space.subjects().awaits_keys() {
        told.skipped.push("this node lacks the keys of subjects and users".to_owned());
    }
    told.skipped.extend(due.iter().map(|Migration { name, from, .. }| {
        format!("the replay has the facts of {from} as they were, without the migration {name}")
    }));
    if let Some(running) = context.agent(name) {
        running.move_cursors().await;
    }
    let period = Period {
        past: space.past().await.map_err(|e| e.body())?,
        since: space.time().saturating_sub(period_ms.saturating_mul(1000)),
        watches: context.agent(name).map(|it| it.status.watches().clone()),
        agent,
        told,
    };
    let (context, (sender, result)) = (Arc::clone(context), oneshot::channel());
    tokio::task::spawn_blocking(move || {
        let is_wanted = || !sender.is_closed() && !context.is_stopping();
        let told = catch_damage(|| period.replay(program, is_wanted));
        drop(sender.send(told.unwrap_or_else(|e| Err(PastError::from(e).body()))));
    });
    result.await.map_err(|_| stopping())?
}

/// Returns the name of an agent that has run. Of one that runs on each node, this node's instance is preferred.
fn name_in_log(state: &State, name: &str, node: &str) -> Option<String> {
    let all = state.agents().iter().filter(|(known, _)| known.split('@').next() == Some(name));
    let is_here = |known: &str| known.split_once('@').is_none_or(|(_, of)| of == node);
    all.max_by_key(|(known, it)| (is_here(known), it.epoch)).map(|(known, _)| known.clone())
}

/// The end of a log, and what is known of the comparison so far.
struct Period {
    past: Past,
    /// Its beginning, in microseconds since 1970.
    since: u64,
    agent: String,
    /// What the agent watches, unless the period has the handlers that began that.
    watches: Option<Watches>,
    told: DeployComparison,
}

impl Period {
    /// Finds the first index. Returns a state from before all events that were waiting then, and the commands after it.
    fn begin(&mut self) -> Result<(State, Commands), PastError> {
        let (state, is_cut) = match self.past.state_at(At::Time(self.since)) {
            Err(PastError::Gone { first }) => (self.past.state_at(At::Index(first - 1))?, true),
            state => (state?, false),
        };
        let (cursor, from) = (state.cursor_of(&self.agent), state.index() + 1);
        if is_cut && cursor.is_some() {
            self.told.skipped.push(format!(
                "the runs before {}, where this node's log begins: see `synod space retain`",
                rfc3339::format(state.time())
            ));
        }
        drop(state);
        self.told.from = from;
        self.watches.take_if(|_| cursor.is_none());
        let oldest = cursor.map_or(from, |it| it.index.min(from));
        match self.past.state_before(At::Index(oldest.saturating_sub(1))) {
            Err(PastError::Gone { first }) => self.past.state_before(At::Index(first - 1)),
            base => base,
        }
    }

    /// Blocks while the result is wanted.
    fn replay(
        mut self,
        program: Program,
        is_wanted: impl Fn() -> bool,
    ) -> Result<DeployComparison, ErrorBody> {
        let (state, mut commands) = self.begin().map_err(|e| e.body())?;
        let Self { agent, watches, mut told, .. } = self;
        let program_in = |state: &State| state.agents().get(&agent).map(|it| it.program);
        let (mut current, mut of_earlier) = (program_in(&state), 0);
        let mut replay = Replay::at(program, &agent, state);
        replay.compare_from(told.from);
        watches.iter().for_each(|it| replay.assume_watches(it));
        while let Some((stamp, command)) = commands.next_command().map_err(|e| e.body())? {
            if !is_wanted() {
                return Err(stopping());
            }
            let compared = replay.command(stamp, &command).map_err(|e| {
                error(Code::Engine, format!("the new version cannot be compared: {e}"))
            })?;
            let shown = compared.filter(|it| it.differs() && told.differences.len() < MAX_SHOWN);
            told.differences.extend(shown.map(shortened));
            if matches!(Command::decode(&command), Ok(Command::Claim(it)) if it.agent == agent) {
                watches.iter().for_each(|it| replay.assume_watches(it));
                if std::mem::replace(&mut current, program_in(replay.state())) != current {
                    of_earlier = replay.told().differ;
                }
            }
        }
        let counts = replay.told();
        (told.runs, told.triggers, told.differ) = (counts.runs, counts.triggers, counts.differ);
        told.skipped.extend(replay.skipped());
        told.remarks.extend(replay.remarks());
        told.remarks.extend((counts.left_out > 0).then(|| {
            format!("{} runs about forgotten subjects were not compared", counts.left_out)
        }));
        told.remarks.extend((of_earlier > 0).then(|| {
            format!(
                "the first {of_earlier} runs that differ were by versions before the current one"
            )
        }));
        Ok(told)
    }
}

fn shortened(mut run: Comparison) -> Comparison {
    let all = run.lines.len();
    if all > MAX_LINES {
        // Each side gets half of the room.
        let mut counts = [0; 2];
        run.lines.retain(|(line_mark, _)| {
            let count = &mut counts[usize::from(*line_mark == LineMark::Was)];
            *count += usize::from(*line_mark != LineMark::Same);
            *line_mark != LineMark::Same && *count <= MAX_LINES / 2
        });
        run.notes.insert(0, format!("{} more lines are not shown", all - run.lines.len()));
    }
    run.notes.truncate(MAX_LINES);
    let lines = run.lines.iter_mut().map(|(_, line)| line);
    let texts = lines.chain(&mut run.triggers).chain(&mut run.notes);
    for text in texts.filter(|text| text.len() > MAX_LINE_BYTES) {
        text.replace_range(text.floor_char_boundary(MAX_LINE_BYTES).., "…");
    }
    run
}
