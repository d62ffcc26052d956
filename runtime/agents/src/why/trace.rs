//! Sets up what a handler saw, and says in what a second run may differ from the first.

use super::checked;
use super::recorded::{self, Run};
use crate::context::AgentHandle;
use crate::letters::opened;
use crate::{Agents, stopping};
use synod_agent_core::{UNRECORDED, reason_and_place};
use synod_api::{Code, ErrorBody, Explanation, GoalRequest, TraceRequest, error};
use synod_core::apply::{DeadLetter, State};
use synod_core::kb::Position;
use synod_core::subject::FORGOTTEN;
use synod_prolog::frame::{GoalKind, Trigger};
use synod_space::Space;
use synod_store::past::{Past, PastError};
use synod_term::Term;

impl Agents {
    /// Runs the handler of a past event or a letter again, without effects. Also returns the agent's space.
    pub async fn trace(
        &self,
        name: &str,
        request: TraceRequest,
    ) -> Result<(Explanation, Space), ErrorBody> {
        let (at, max_steps) = (position(&request.position)?, checked(request.max_steps)?);
        let agent = self.context.find_in_open_space(name);
        let agent = agent.map_err(|unknown| self.elsewhere(name).unwrap_or(unknown))?;
        let (space, sealed) = (agent.space.clone(), agent.space.subjects().declared());
        space
            .subjects()
            .check_readable(sealed.all().map(|(of, _)| of))
            .map_err(|why| why.body())?;
        let names = [
            format!("{}@{}", agent.definition.name, self.context.node),
            agent.definition.name.clone(),
        ];
        let now = space.read_state(move |state| Present::of(state, names, at)).await;
        let scene =
            Scene { agent: agent.clone(), now: now.ok_or_else(stopping)?, at, notes: Vec::new() };
        let past = space.past().await.map_err(|e| e.body())?;
        let set_up =
            tokio::task::spawn_blocking(move || scene.set_up(&past, request.as_of, max_steps));
        let (kind, index, notes) = set_up.await.map_err(|_| stopping())??;
        let goal =
            GoalRequest { goal: "true".to_owned(), as_of: Some(index), ..GoalRequest::default() };
        let mut explanation = self.explain(&agent, kind, goal).await?;
        if matches!(&*explanation.steps, [_, end] if end.depth == 0 && end.port == "fail" && !end.cut)
        {
            explanation
                .notes
                .push("no clause of on/1 matches it, so the agent passes it over".to_owned());
        }
        explanation.notes.splice(..0, notes);
        Ok((explanation, space))
    }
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

impl Scene {
    /// Returns what the engine is to run, the index of its facts, and the notes. Blocks.
    fn set_up(
        mut self,
        past: &Past,
        as_of: Option<u64>,
        max_steps: u32,
    ) -> Result<(GoalKind, u64, Vec<String>), ErrorBody> {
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
        let triggers = match run.as_ref().map_or(&self.now.letter, |run| &run.letter).clone() {
            Some(letter) => vec![self.of_letter(past, letter)?],
            None => self.of_log(past, run.as_ref())?,
        };
        run.iter().for_each(|run| self.note_changes(run));
        if self.now.forgotten.is_some_and(|at| at > index) {
            self.notes
                .push("a subject was forgotten since: its facts and events are missing".to_owned());
        }
        let time = run.map_or_else(|| self.agent.space.time(), |run| run.time);
        Ok((GoalKind::Trace { triggers, time, max_steps }, index, self.notes))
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

    fn of_letter(&mut self, past: &Past, stored: DeadLetter) -> Result<Trigger, ErrorBody> {
        let letter = opened(&self.agent.space, [(self.at, stored)].into()).remove(&self.at);
        let DeadLetter { event, reason, time, .. } = letter.ok_or_else(|| self.forgotten())?;
        self.notes.push(format!("it became a dead letter: {}", reason_and_place(&reason).0));
        let is_kept = Term::decode(&event).is_ok_and(|term| term != Term::atom(UNRECORDED));
        let kept = Trigger::Recorded { term: event.into(), time };
        if is_kept && time.is_some() {
            return Ok(kept);
        }
        // The log has events that were too large for a letter, and the times that older releases did not keep.
        match self.of_log(past, None) {
            Ok(mut triggers) => Ok(triggers.pop().unwrap_or(kept)),
            Err(e) => is_kept.then_some(kept).ok_or(e),
        }
    }

    /// Returns the triggers of a run up to the traced one, whose handler has seen what the others wrote.
    fn of_log(&mut self, past: &Past, run: Option<&Run>) -> Result<Vec<Trigger>, ErrorBody> {
        let (at, name) = (self.at, &*self.now.name);
        let (watches, subjects) =
            (self.agent.status.watches().clone(), self.agent.space.subjects().get());
        let range = (run.map_or(at, |run| run.handled.start), at);
        let share = run.and_then(|run| run.share.as_ref());
        let found = recorded::triggers(past, (name, &watches), &subjects, range, share)
            .map_err(|e| e.body())?;
        let may_watch = self.mentions("watch(") || self.mentions("changed(");
        let Some(last) = found.last.filter(|_| may_watch || !found.is_unwatched) else {
            let text = format!(
                "there is no event for {name} at {at}, and no letter: `synod log show --from {0} --to {0}` shows what is there",
                at.index
            );
            return Err(if found.is_forgotten {
                self.forgotten()
            } else {
                error(Code::NotFound, text)
            });
        };
        let earlier = found.earlier.len();
        let notes = [
            (
                earlier > 0,
                &*format!(
                    "it is number {} of a batch, whose earlier handlers run first, unseen",
                    earlier + 1
                ),
            ),
            (
                found.is_cut,
                "retention has removed where its batch began: earlier handlers may be missing",
            ),
            (
                found.is_unwatched,
                "the agent does not watch this change here at present, and may not have then",
            ),
            (
                may_watch && found.has_changes,
                "the log does not say which changes were in its batch: those are taken that the agent watches here at present",
            ),
        ];
        self.notes
            .extend(notes.iter().filter(|(is_so, _)| *is_so).map(|(_, note)| (*note).to_owned()));
        Ok(found.earlier.into_iter().chain([last]).collect())
    }

    /// Notes where the program differs from that of a run. The log has only its hash.
    fn note_changes(&mut self, run: &Run) {
        if self.agent.side_engines.accepted_program().is_some_and(|(_, hash)| hash != run.program) {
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
