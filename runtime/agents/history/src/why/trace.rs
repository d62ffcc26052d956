//! Sets up what a handler or a call saw, and says in what a second run may differ from the first.

use super::recorded::{self, Batch, Entry, Run};
use super::{checked, elsewhere, explain};
use std::ops::Range;
use synod_agent_core::history::Reason;
use synod_agent_core::{UNRECORDED, reason_and_place};
use synod_api::stopping;
use synod_api::{Code, ErrorBody, Explanation, GoalRequest, REBUILD_SUFFIX, TraceRequest, error};
use synod_context::AgentHandle;
use synod_core::apply::{DeadLetter, State};
use synod_core::command::Command;
use synod_core::kb::Position;
use synod_core::subject::FORGOTTEN;
use synod_prolog::frame::{GoalKind, PastWrite, Trigger};
use synod_space::Space;
use synod_store::past::{Past, PastError};
use synod_supervisor::Agents;
use synod_supervisor::letters::opened;
use synod_term::Term;

/// Runs the handler of a past event or a letter again, or a recorded call or a goal, without effects. Also returns the agent's space.
pub async fn trace(
    agents: &Agents,
    name: &str,
    request: TraceRequest,
) -> Result<(Explanation, Space), ErrorBody> {
    let TraceRequest { position: at, goal, as_of, max_steps, only } = request;
    let max_steps = checked(max_steps)?;
    let agent = agents.context.find_in_open_space(name);
    let agent = agent.map_err(|unknown| elsewhere(agents, name).unwrap_or(unknown))?;
    if let Some(goal) = goal {
        if !at.is_empty() {
            return Err(error(Code::BadRequest, "give a position or a goal, not both"));
        }
        let (triggers, later, logged, time) = Default::default();
        let kind = GoalKind::Trace { triggers, later, logged, time, max_steps, only };
        let seen_index = if as_of.is_some() { 0 } else { agent.space.feed().applied() };
        let request = GoalRequest { goal, as_of, seen_index, ..GoalRequest::default() };
        return Ok((explain(agents, &agent, kind, request).await?, agent.space.clone()));
    }
    let at = position(&at)?;
    let (space, sealed) = (agent.space.clone(), agent.space.subjects().declared());
    space.subjects().check_readable(sealed.all().map(|(of, _)| of)).map_err(|why| why.body())?;
    let names = [
        format!("{}@{}", agent.definition.name, agents.context.node),
        agent.definition.name.clone(),
    ];
    let now = space.read_state(move |state| Present::of(state, names, at)).await;
    let scene =
        Scene { agent: agent.clone(), now: now.ok_or_else(stopping)?, at, notes: Vec::new() };
    let past = space.past().await.map_err(|e| e.body())?;
    let set_up = tokio::task::spawn_blocking(move || scene.set_up(&past, as_of, max_steps, only));
    let (kind, index, notes) = set_up.await.map_err(|_| stopping())??;
    let goal =
        GoalRequest { goal: "true".to_owned(), as_of: Some(index), ..GoalRequest::default() };
    let mut explanation = explain(agents, &agent, kind, goal).await?;
    if matches!(&*explanation.steps, [_, end] if end.depth == 0 && end.port == "fail" && !end.cut && end.goal.starts_with("on("))
    {
        explanation
            .notes
            .push("no clause of on/1 matches it, so the agent passes it over".to_owned());
    }
    explanation.notes.splice(..0, notes);
    Ok((explanation, space))
}

/// Reads a position as lists of letters, handlers and `synod broadcast` show it.
fn position(text: &str) -> Result<Position, ErrorBody> {
    let whole =
        if text.contains(['.', '-']) { text.replace('-', ".") } else { format!("{text}.0") };
    whole.parse().map_err(|e| error(Code::BadRequest, format!("{text:?}: {e}")))
}

/// What the newest state says.
struct Present {
    index: u64,
    /// The agent's name in the space.
    name: String,
    cursor: Position,
    letter: Option<DeadLetter>,
    /// The index at which a subject was last forgotten, and those at which modules were published.
    forgotten: Option<u64>,
    modules: Vec<(String, u64)>,
}

impl Present {
    fn of(state: &State, [instance, name]: [String; 2], at: Position) -> Self {
        let name = if state.agents().contains_key(&instance) { instance } else { name };
        let agent = state.agents().get(&name);
        let forgotten = state.kb().predicates().filter(|(of, _)| &*of.name == FORGOTTEN);
        let forgotten = forgotten.flat_map(|(_, facts)| facts.facts_after(None));
        Self {
            index: state.index(),
            cursor: state.cursor_of(&name).unwrap_or_default(),
            letter: agent.and_then(|it| it.letters.get(&at).cloned()),
            name,
            forgotten: forgotten.map(|(_, fact)| fact.id.index).max(),
            modules: state.modules().iter().map(|(name, it)| (name.clone(), it.index)).collect(),
        }
    }
}

struct Scene {
    agent: AgentHandle,
    now: Present,
    at: Position,
    notes: Vec<String>,
}

/// What the engine is to run, as in [`GoalKind::Trace`].
#[derive(Default)]
struct Script {
    triggers: Vec<Trigger>,
    later: Vec<Trigger>,
    logged: Option<Vec<PastWrite>>,
}

impl Script {
    fn alone(trigger: Trigger) -> Self {
        Self { triggers: vec![trigger], ..Self::default() }
    }
}

impl Scene {
    /// Returns what the engine is to run, the index of its facts, and the notes. Blocks.
    fn set_up(
        mut self,
        past: &Past,
        as_of: Option<u64>,
        max_steps: u32,
        only: Vec<String>,
    ) -> Result<(GoalKind, u64, Vec<String>), ErrorBody> {
        let (name, watches) = (&self.now.name, self.agent.status.watches().clone());
        let entry =
            recorded::entry(past, (name, &watches), &self.agent.space.subjects().get(), self.at);
        let call = match (&entry, &self.now.letter) {
            (Ok(entry), None) => self.of_call(past, entry, as_of)?,
            _ => None,
        };
        let (Script { triggers, later, logged }, index, time) = match call {
            Some(call) => call,
            None => self.of_handler(past, entry.map_err(|e| e.body()), as_of)?,
        };
        if self.now.forgotten.is_some_and(|at| at > index) {
            self.notes
                .push("a subject was forgotten since: its facts and events are missing".to_owned());
        }
        Ok((GoalKind::Trace { triggers, later, logged, time, max_steps, only }, index, self.notes))
    }

    /// Returns the script, the index and the time of the call that has written the position, unless that is a trigger's.
    fn of_call(
        &mut self,
        past: &Past,
        entry: &Entry,
        as_of: Option<u64>,
    ) -> Result<Option<(Script, u64, u64)>, ErrorBody> {
        let at = self.at;
        if entry.trigger.is_some() && !entry.is_unwatched || at.index == 0 {
            return Ok(None);
        }
        let batch = self.batch(past, &(at..at), at.index)?;
        let (Some(place), Some(Command::Transact(command))) =
            (batch.goal_of(at.n), &batch.commit.command)
        else {
            return Ok(None);
        };
        let (run, time) = (&batch.commit.runs[place], batch.commit.time);
        if let Some((why, name)) = run.carried.first() {
            let why = match why {
                _ if entry.is_unwatched && self.may_watch() => return Ok(None),
                Reason::Unrecorded => "the program lacked `:- agent(record(all)).`",
                Reason::Secret => "an input is secret",
                Reason::TooLarge => "its record was too large",
                Reason::Forgotten => "it is about a subject that is forgotten",
                _ => return Ok(None),
            };
            let name = name.as_deref().unwrap_or_default();
            return Err(error(
                Code::NotFound,
                format!("the call of {name} at {at} cannot be traced: {why}"),
            ));
        }
        // Nothing that the call has read has changed before its commit, but a changed program may read more.
        let index = as_of.unwrap_or(command.version);
        self.notes.push(format!(
            "{at} was written by a call, which runs again on the facts of index {index}"
        ));
        self.note_changes(batch.program);
        let script = match as_of {
            Some(_) => Script::alone(run.trigger.clone()),
            None => self.script(batch, place, "calls"),
        };
        Ok(Some((script, index, time)))
    }

    /// The same for the handler of the position.
    fn of_handler(
        &mut self,
        past: &Past,
        entry: Result<Entry, ErrorBody>,
        as_of: Option<u64>,
    ) -> Result<(Script, u64, u64), ErrorBody> {
        let run = if as_of.is_some() { None } else { self.run(past)? };
        let (index, what) = match (as_of, &run) {
            (Some(index), _) => (index, "runs alone".to_owned()),
            (_, Some(run)) => {
                (run.version, format!("was handled at index {}, and runs again", run.index))
            }
            _ if self.at >= self.now.cursor => {
                (self.now.index, "is not handled yet, and runs alone".to_owned())
            }
            _ => (self.at.index, "was never handled by this agent, and runs alone".to_owned()),
        };
        self.notes.push(format!("{} {what} on the facts of index {index}", self.at));
        let script = match run.as_ref().map_or(&self.now.letter, |run| &run.letter).clone() {
            Some(letter) => {
                let trigger = self.of_letter(entry, letter)?;
                // The handlers before it in its transaction have written what it has read.
                let shared = run.as_ref().filter(|run| run.handled.contains(&self.at));
                let script = shared.and_then(|run| self.of_batch(past, run).ok()?);
                script.unwrap_or_else(|| Script::alone(trigger))
            }
            None => {
                let trigger = self.trigger_in(entry?)?;
                let script = run.as_ref().map(|run| self.of_batch(past, run)).transpose()?;
                script.flatten().unwrap_or_else(|| Script::alone(trigger))
            }
        };
        run.iter().for_each(|run| self.note_changes(run.program));
        Ok((script, index, run.map_or_else(|| self.agent.space.time(), |run| run.time)))
    }

    fn run(&self, past: &Past) -> Result<Option<Run>, ErrorBody> {
        let Present { name, letter, .. } = &self.now;
        let subjects = self.agent.space.subjects().get();
        let from =
            |index: u64| recorded::run(past, name, &subjects, self.at, index.saturating_sub(1));
        match (from(self.at.index), letter) {
            // A letter outlasts its event.
            (Err(PastError::Gone { .. }), Some(letter)) => from(letter.index).map_err(|e| {
                let text = format!("the facts of the letter's time cannot be read, but `--as-of now` takes the newest: {e}");
                error(e.body().code, text)
            }),
            (found, _) => found.map_err(|e| e.body()),
        }
    }

    fn of_letter(
        &mut self,
        entry: Result<Entry, ErrorBody>,
        stored: DeadLetter,
    ) -> Result<Trigger, ErrorBody> {
        let letter = opened(&self.agent.space, [(self.at, stored)].into()).remove(&self.at);
        let DeadLetter { event, reason, time, .. } = letter.ok_or_else(|| self.forgotten())?;
        self.notes.push(format!("it became a dead letter: {}", reason_and_place(&reason).0));
        let is_kept = Term::decode(&event).is_ok_and(|term| term != Term::atom(UNRECORDED));
        let kept = Trigger::Recorded { term: event.into(), time };
        if is_kept && time.is_some() {
            return Ok(kept);
        }
        // The log has events that were too large for a letter, and the times that older releases did not keep.
        entry.and_then(|it| self.trigger_in(it)).or_else(|e| is_kept.then_some(kept).ok_or(e))
    }

    fn trigger_in(&mut self, entry: Entry) -> Result<Trigger, ErrorBody> {
        let (at, name) = (self.at, &*self.now.name);
        let Some(trigger) = entry.trigger.filter(|_| !entry.is_unwatched || self.may_watch())
        else {
            let text = format!(
                "there is no event for {name} at {at}, no letter and no recorded call: `synod log show --from {0} --to {0}` shows what is there",
                at.index
            );
            return Err(if entry.is_forgotten {
                self.forgotten()
            } else {
                error(Code::NotFound, text)
            });
        };
        let unwatched =
            "the agent does not watch this change here at present, and may not have then";
        self.notes.extend(entry.is_unwatched.then(|| unwatched.to_owned()));
        Ok(trigger)
    }

    /// Returns the script of the handlers that were committed with the traced one, if the log shows it among them.
    fn of_batch(&mut self, past: &Past, run: &Run) -> Result<Option<Script>, ErrorBody> {
        let batch = self.batch(past, &run.handled, run.index)?;
        let place = batch.handler_of(self.at);
        let notes = [
            (
                place.is_none(),
                "its batch cannot be repeated, so it runs alone, and its writes are not compared with the log",
            ),
            (
                batch.is_cut,
                "retention has removed where its batch began: earlier handlers may be missing",
            ),
            (
                batch.has_changes && self.may_watch(),
                "the log may not say which changes were in its batch: those are taken that the agent watches here at present",
            ),
        ];
        self.notes
            .extend(notes.iter().filter(|(is_so, _)| *is_so).map(|(_, note)| (*note).to_owned()));
        Ok(place.map(|place| self.script(batch, place, "handlers")))
    }

    fn batch(
        &self,
        past: &Past,
        handled: &Range<Position>,
        index: u64,
    ) -> Result<Batch, ErrorBody> {
        let (watches, subjects) =
            (self.agent.status.watches().clone(), self.agent.space.subjects().get());
        recorded::batch(past, (&self.now.name, watches), subjects, handled, index)
            .map_err(|e| e.body())
    }

    /// Returns the script for one run of a command, which has seen what the earlier ones wrote.
    fn script(&mut self, batch: Batch, place: usize, runs: &str) -> Script {
        if place > 0 {
            let number = place + 1;
            self.notes.push(format!(
                "it is number {number} of a batch, whose earlier {runs} run first, unseen"
            ));
        }
        // The commands of a rebuild have its facts under other names.
        let logged = (!self.now.name.ends_with(REBUILD_SUFFIX)).then(|| batch.writes());
        let mut triggers: Vec<_> = batch.commit.runs.into_iter().map(|run| run.trigger).collect();
        Script { later: triggers.split_off(place + 1), triggers, logged }
    }

    fn may_watch(&self) -> bool {
        self.mentions("watch(") || self.mentions("changed(")
    }

    /// Notes where the program differs from that of a run. The log has only its hash.
    fn note_changes(&mut self, program: [u8; 32]) {
        if self.agent.side_engines.accepted_program().is_some_and(|(_, hash)| hash != program) {
            self.notes.push(
                "the program has changed since: this is what the present one would have done"
                    .to_owned(),
            );
        }
        for (module, published) in &self.now.modules {
            if *published > self.at.index && self.mentions(module) {
                self.notes.push(format!(
                    "the module {module} was published again since, at index {published}"
                ));
            }
        }
    }

    fn mentions(&self, text: &str) -> bool {
        let files = self.agent.side_engines.accepted().unwrap_or_default();
        files.iter().any(|file| String::from_utf8_lossy(&file.bytes).contains(text))
    }

    fn forgotten(&self) -> ErrorBody {
        error(
            Code::NotFound,
            format!("the event at {} is about a subject that is forgotten", self.at),
        )
    }
}
