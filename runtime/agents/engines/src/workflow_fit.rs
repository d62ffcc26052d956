//! Whether a new program can carry on the workflows of its agent.

use crate::ask;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_agenda::workflows::census;
use synod_agenda::workflows::listing::keys_at;
use synod_agenda::workflows::stored::{Reader, Run, opened, parts, runs_of, slot_in, slots_of};
use synod_agenda::workflows::words::{short, whole};
use synod_api::stopping;
use synod_api::workflows::WorkflowStatus;
use synod_api::{Code, ErrorBody, error};
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::kb::Indicator;
use synod_core::migration::Migration;
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::exchange::{self, Server};
use synod_programs::Loaded;
use synod_prolog::frame::{End, FromEngine, GoalKind};
use synod_prolog::workflow::MAIN;
use synod_prolog::workflow::branch::{is_packed, unpack};
use synod_prolog::workflow::calls::{Call, calls};
use synod_prolog::workflow::parts::expand;
use synod_space::Space;
use synod_term::{Term, shape};
use tokio::task::spawn_blocking;

/// The most workflows that a sentence names, and the most sentences.
const MAX_NAMED: usize = 5;
const MAX_SENTENCES: usize = 50;
/// The most predicates that an engine is asked about.
const MAX_PREDICATES: usize = 10_000;
/// Facts that are taken from the state at a time.
const MAX_FACTS: usize = 4096;
/// What the engines and grammar rules take apart themselves.
const CONTROL: [&str; 14] =
    [",", ";", "|", "->", "*->", "\\+", "!", ":", "^", ">>", "\\", "[]", "{}", "call"];
const WRITES: [&str; 5] = ["assert", "asserta", "assertz", "retract", "retractall"];

/// Refuses a program without workflows for an agent that has some. Their events would be lost.
pub fn check_declared<'a>(
    handle: &'a AgentHandle,
    loaded: &'a Loaded,
) -> BoxFuture<'a, Result<(), ErrorBody>> {
    Box::pin(async move {
        let (space, agent) = (&handle.space, &handle.definition.name);
        if declares(loaded, &runs_of(agent)) {
            return Ok(());
        }
        let census = census::of(space, agent).await?;
        let (mut count, mut first) = (0, Vec::new());
        for status in WorkflowStatus::ALL.into_iter().filter(|it| *it != WorkflowStatus::Ended) {
            count += census.with(status).len();
            first.extend(census.with(status).iter().take(MAX_NAMED - first.len()));
        }
        if count == 0 {
            return Ok(());
        }
        let keys = keys_at(space, agent, &first, None).await?;
        let text = format!(
            "this program declares no workflow, and {agent} has yet to finish {}: add `:- workflow([]).` to keep \
         them going, or end them first with `synod workflow cancel`",
            named(space, agent, count, &keys)
        );
        Err(error(Code::Refused, text))
    })
}

fn declares(loaded: &Loaded, of: &Indicator) -> bool {
    loaded.declared.iter().any(|it| it.predicate == *of)
}

/// These sentences reach logs and the history of deployments, from which a subject could not be erased. So a key that names one
/// is given by its form.
fn named(space: &Space, agent: &str, count: usize, keys: &[Term]) -> String {
    let subjects = space.subjects().get();
    let is_sealed = subjects.declared.arguments(&runs_of(agent)).is_some();
    let name = |key: &Term| {
        let mut is_personal = false;
        subjects.declared.each_subject(key, |_| is_personal = is_sealed);
        if is_personal { format!("{}(…)", Term::atom(parts(key).0)) } else { short(key) }
    };
    let more = (count > keys.len()).then(|| "…".to_owned());
    let mut names: Vec<_> = keys.iter().map(name).chain(more).collect();
    names.dedup();
    format!("{count} workflow{} ({})", if count == 1 { "" } else { "s" }, names.join(", "))
}

/// A predicate that a stored goal calls in a module, or whose facts it writes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Use {
    of: Indicator,
    module: String,
    is_write: bool,
}

impl Use {
    fn of_call(call: &Call<'_>) -> Option<Self> {
        let (name, arity) =
            call.key().filter(|it| !CONTROL.contains(&it.0) && !it.0.starts_with('$'))?;
        let written = call.goal.parts().next().filter(|_| arity == 1 && WRITES.contains(&name));
        let (name, arity) = written.map_or(Some((name, arity)), Term::predicate)?;
        Some(Self {
            of: Indicator::new(name, arity as u32),
            module: call.module.to_owned(),
            is_write: written.is_some(),
        })
    }
}

/// One pass over the stored goals of an agent's workflows.
#[derive(Default)]
struct Survey {
    /// The predicates whose arguments are data, even if a library has a meta-predicate of that name.
    own: BTreeSet<Use>,
    /// What is wrong with some uses.
    faults: BTreeMap<Use, String>,
    used: BTreeSet<Use>,
    /// For each fault, the digests of the keys that it concerns, and the first keys.
    concerned: BTreeMap<String, (BTreeSet<u64>, Vec<Term>)>,
    unstarted: BTreeSet<u64>,
    /// The keys and ids of the branches whose parts are still to be read.
    large: Vec<(Term, Term)>,
}

/// Returns a sentence for each predicate that stored goals use, and that the program in `engine` lacks or migrates.
pub fn problems<'a>(
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    engine: Engine,
    loaded: &'a Loaded,
    due: &'a [Migration],
) -> BoxFuture<'a, Result<Vec<String>, ErrorBody>> {
    Box::pin(async move {
        let (space, agent) = (&handle.space, &handle.definition.name);
        if !declares(loaded, &runs_of(agent)) {
            return Ok(Vec::new());
        }
        space.subjects().check_readable([&slots_of(agent)]).map_err(|why| why.body())?;
        let used = Survey::default().take(space, agent).await?.used;
        if used.is_empty() {
            return Ok(Vec::new());
        }
        let origins =
            origins(context, handle, engine, &used).await.unwrap_or_else(|e| Err(e.to_string()));
        let origins = match origins {
            Ok(origins) => origins,
            // The program may be the fix that the workflows need.
            Err(why) => {
                return Ok(vec![format!(
                    "the waiting workflows could not be compared with this program: {why}"
                )]);
            }
        };
        let stored = space.read_state(|state| {
            BTreeSet::from_iter(state.kb().predicates().map(|it| it.0.clone()))
        });
        let (stored, mut survey) = (stored.await.ok_or_else(stopping)?, Survey::default());
        for (it, origin) in used.into_iter().zip(origins.parts()) {
            let (of, origin) = (&it.of, parts(origin).0);
            let fault = match due.iter().find(|migration| migration.from == *of) {
                Some(migration) => Some(format!(
                    "would use {of} in the shape from before the migration {}",
                    migration.name
                )),
                None if it.is_write => (stored.contains(of) && !declares(loaded, of))
                    .then(|| format!("would write {of}, which this program does not replicate")),
                None => (origin == "missing")
                    .then(|| format!("would call {of}, which this program lacks")),
            };
            survey.faults.extend(fault.map(|fault| (it.clone(), fault)));
            survey.own.extend((origin != "library").then_some(it));
        }
        if survey.faults.is_empty() {
            return Ok(Vec::new());
        }
        let concerned = survey.take(space, agent).await?.concerned.into_iter().take(MAX_SENTENCES);
        let sentences = concerned.map(|(fault, (all, first))| {
        format!(
            "{} {fault}. Keep the predicate as it was until they have ended: see `synod workflow list`",
            named(space, agent, all.len(), &first)
        )
    });
        Ok(sentences.collect())
    })
}

impl Survey {
    async fn take(mut self, space: &Space, agent: &str) -> Result<Self, ErrorBody> {
        self = self.pass(space, slots_of(agent)).await?;
        for (key, id) in std::mem::take(&mut self.large) {
            let (keys, agent) = (space.subjects().get(), agent.to_owned());
            let look = space.read_state_mut(move |state| {
                let mut reader = Reader::new(state, keys, &agent);
                let run = reader.run(&key)?;
                let outline =
                    reader.slot(&run, Term::structure("branch", [id.clone()]), 1).pop()?;
                Some((key, outline, reader.parts(&run, &id)))
            });
            let Some((key, outline, all)) = look.await.ok_or_else(stopping)? else { continue };
            let read = spawn_blocking(move || {
                self.add_value(&key, &unpack(&outline, &all).unwrap_or(outline));
                self
            });
            self = read.await.map_err(|_| stopping())?;
        }
        if self.unstarted.is_empty() { Ok(self) } else { self.pass(space, runs_of(agent)).await }
    }

    async fn pass(mut self, space: &Space, of: Indicator) -> Result<Self, ErrorBody> {
        let (mut after, mut end) = (None, None);
        loop {
            let (of, has_slots) = (of.clone(), of.arity == 3);
            let look = space.read_state(move |state| {
                let all = state.kb().predicate(&of)?;
                let some =
                    all.facts_after(after).take(MAX_FACTS).map(|(order, it)| (order, it.bytes));
                Some((some.collect::<Vec<_>>(), all.ends().1.saturating_add(all.len() as i64)))
            });
            let Some((facts, bound)) = look.await.ok_or_else(stopping)? else { return Ok(self) };
            // A step moves its branch to the end. The pass follows such branches, but a busy agent must not keep it going.
            let end = *end.get_or_insert(bound);
            after = facts.get(MAX_FACTS - 1).map(|it| it.0).filter(|it| *it < end);
            let keys = space.subjects().get();
            let read = spawn_blocking(move || {
                let has_goals = |fact: &bytes::Bytes| {
                    let first = fact.slice_ref(shape::argument(fact, 1)?);
                    let first = keys.open(&first).of(&first)?;
                    let slot = shape::predicate(shape::argument(&first, 2)?)?.0;
                    Some(matches!(slot, "branch" | "compensation" | "mail" | "next" | "queued"))
                };
                let wanted = facts.iter().filter(|it| !has_slots || has_goals(&it.1) == Some(true));
                wanted.filter_map(|it| opened(&keys, &it.1)).for_each(|it| self.add_fact(&it));
                self
            });
            self = read.await.map_err(|_| stopping())?;
            if after.is_none() {
                return Ok(self);
            }
        }
    }

    fn add_fact(&mut self, fact: &Term) {
        if let Some(run) = Run::read(fact).filter(|it| self.unstarted.contains(&digest(&it.key))) {
            self.add_goal(&run.key, MAIN, &run.goal);
        }
        match slot_in(fact) {
            Some([key, slot, value]) if is_packed(value) => {
                self.large.extend(slot.parts().map(|id| (key.clone(), id.clone())))
            }
            Some([key, _, value]) => self.add_value(key, value),
            None => {}
        }
    }

    fn add_value(&mut self, key: &Term, value: &Term) {
        match parts(value) {
            ("goals", [.., module, goals]) => {
                let goals = expand(goals).unwrap_or(Term::EMPTY);
                goals.parts().for_each(|goal| self.add_goal(key, parts(module).0, goal));
            }
            ("start", []) => drop(self.unstarted.insert(digest(key))),
            ("start", [goal, _]) => self.add_goal(key, MAIN, goal),
            ("compensation", [module, goal, ..]) => self.add_goal(key, parts(module).0, goal),
            // A parked branch takes its rest from the new program, which may be the fix for a call of something unknown.
            ("branch", [_, _, wait, _, next]) if parts(wait).0 != "parked" => {
                next.parts().skip(2).take(1).for_each(|rest| self.add_goal(key, MAIN, rest));
                if let ("activity", [work, ..]) = parts(wait)
                    && work.predicate() != Some(("http", 2))
                {
                    self.add_goal(key, MAIN, work);
                }
            }
            _ => {}
        }
    }

    fn add_goal(&mut self, key: &Term, module: &str, goal: &Term) {
        let is_own = |call: &Call<'_>| {
            !self.own.is_empty() && Use::of_call(call).is_some_and(|it| self.own.contains(&it))
        };
        for it in calls(module, goal, is_own).iter().filter_map(Use::of_call) {
            if let Some(fault) = self.faults.get(&it) {
                let (all, first) = self.concerned.entry(fault.clone()).or_default();
                if all.insert(digest(key)) && first.len() < MAX_NAMED {
                    first.push(key.clone());
                }
            } else if self.used.len() < MAX_PREDICATES {
                self.used.insert(it);
            }
        }
    }
}

fn digest(key: &Term) -> u64 {
    u64::from_le_bytes(
        blake3::hash(whole(key).as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default(),
    )
}

/// Returns a list with `own`, `library` or `missing` for each predicate. Only an engine knows its libraries.
async fn origins(
    context: &Arc<Context>,
    handle: &AgentHandle,
    mut engine: Engine,
    used: &BTreeSet<Use>,
) -> Result<Result<Term, String>, EngineError> {
    let asked = used.iter().map(|Use { of, module, .. }| {
        Term::structure(
            "p",
            [Term::atom(&**module), Term::atom(&*of.name), Term::integer(of.arity)],
        )
    });
    let call = Term::structure("workflow_origins", [Term::list(asked.collect()), Term::Var(0)]);
    let mut server = Lookups { context, handle };
    let (answers, end) = exchange::call(&mut engine, &mut server, call, GoalKind::Call, 0).await?;
    if let End::Error { text, .. } = end {
        return Ok(Err(text));
    }
    let answer = answers.first().and_then(|it| Term::decode(it.term.as_ref()?).ok());
    // The answer is `answer(synod:Goal, Residuals)`.
    let list = answer.and_then(|it| it.parts().next()?.parts().nth(1)?.parts().nth(1).cloned());
    Ok(list.ok_or_else(|| "its engine has not answered".to_owned()))
}

/// Serves a goal of the library that only looks at the program.
struct Lookups<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
}

impl Server<Engine> for Lookups<'_> {
    type Error = EngineError;

    async fn serve(&mut self, engine: &mut Engine, frame: FromEngine) -> Result<(), EngineError> {
        let AgentParts { space, definition, .. } = &**self.handle;
        match frame {
            FromEngine::Pull { .. } | FromEngine::Wants { .. } | FromEngine::Ask { .. } => {
                ask::answer(self.context, space, &definition.name, engine, frame).await
            }
            _ => Ok(()),
        }
    }
}
