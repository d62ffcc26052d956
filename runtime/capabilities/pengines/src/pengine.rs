//! Pengines: each solves one goal at a time, and gives its answers in chunks.

use crate::event::{Answer, Event};
use crate::request::Asked;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, GoalRequest, Solved, Visitor, error};
use synod_capability::{Host, SolvedGoal};
use synod_store::folder::random;
use synod_term::Term;
use synod_term::text::{self, Dialect};

/// Pengines at once, at most.
const MAX_PENGINES: usize = 256;
/// How long a pengine may wait for its client.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Answers at once, at most.
const MAX_CHUNK: u64 = 100_000;
/// The variable that holds the template of an answer. No client has one of this name.
const TEMPLATE: &str = "Synod_template";

/// The pengines of a node.
#[derive(Default)]
pub(crate) struct Pengines(Mutex<BTreeMap<String, Arc<Pengine>>>);

/// A pengine. Requests to it wait for each other.
pub(crate) struct Pengine {
    pub(crate) id: String,
    agent: Option<String>,
    source: Option<String>,
    /// Whether it ends with its first goal.
    ends: bool,
    state: tokio::sync::Mutex<State>,
    used: Mutex<Instant>,
}

#[derive(Default)]
struct State {
    goal: Option<Goal>,
}

/// The goal that a pengine solves.
struct Goal {
    solved: Box<dyn SolvedGoal>,
    names: Vec<String>,
    chunk: usize,
    answers: Vec<Answer>,
    since: Instant,
}

impl Pengines {
    pub(crate) fn create(
        self: &Arc<Self>,
        agent: Option<String>,
        source: Option<String>,
        ends: bool,
    ) -> Result<Arc<Pengine>, ErrorBody> {
        let id = hex(&random().map_err(|e| error(Code::Internal, e.to_string()))?);
        let (state, used) = (tokio::sync::Mutex::default(), Mutex::new(Instant::now()));
        let pengine = Arc::new(Pengine { id: id.clone(), agent, source, ends, state, used });
        let mut all = self.0.lock();
        if all.len() >= MAX_PENGINES {
            let text = format!("the limit of {MAX_PENGINES} pengines is reached: try again later");
            return Err(error(Code::Busy, text));
        }
        if all.is_empty() {
            tokio::spawn(drop_idle(Arc::downgrade(self)));
        }
        all.insert(id, Arc::clone(&pengine));
        Ok(pengine)
    }

    pub(crate) fn get(&self, id: &str) -> Option<Arc<Pengine>> {
        let pengine = self.0.lock().get(id).cloned()?;
        pengine.touch();
        Some(pengine)
    }

    /// Ends a pengine. Returns whether there was one.
    pub(crate) fn destroy(&self, id: &str) -> bool {
        self.0.lock().remove(id).is_some()
    }
}

/// Ends pengines whose clients have left them, until there are none.
async fn drop_idle(pengines: Weak<Pengines>) {
    loop {
        tokio::time::sleep(IDLE_TIMEOUT / 10).await;
        let Some(pengines) = pengines.upgrade() else { return };
        let mut all = pengines.0.lock();
        all.retain(|_, pengine| pengine.idle_for() < IDLE_TIMEOUT);
        if all.is_empty() {
            return;
        }
    }
}

impl Pengine {
    fn touch(&self) {
        *self.used.lock() = Instant::now();
    }

    fn idle_for(&self) -> Duration {
        self.used.lock().elapsed()
    }

    /// Begins a goal, and returns its first event.
    pub(crate) async fn ask(
        &self,
        host: &dyn Host,
        asked: Asked,
        visitor: Option<Visitor>,
    ) -> Event {
        let mut state = self.state.lock().await;
        state.goal = None;
        let since = Instant::now();
        if self.source.is_some() && visitor.is_some() {
            let what = ["load", "source", "src_text"].map(Term::atom);
            let refused = Term::structure("permission_error", what);
            return self.last(Event::Error(Term::structure("error", [refused, Term::Var(0)])));
        }
        let Asked { goal, template, chunk } = asked;
        let names = names_of(&goal);
        let template = template.unwrap_or_else(|| goal.clone());
        let goal = match &self.source {
            Some(source) => format!("synod:with_source({}, ({goal}\n))", Term::string(&**source)),
            None => format!("({goal}\n)"),
        };
        let chunk = chunk.unwrap_or(1).clamp(1, MAX_CHUNK);
        let request = GoalRequest {
            goal: format!("{goal}, {TEMPLATE} = ({template}\n)"),
            agent: self.agent.clone(),
            visitor,
            ..GoalRequest::default()
        };
        let solved = match host.solve(request, u32::try_from(chunk).unwrap_or(u32::MAX)).await {
            Ok(solved) => solved,
            Err(why) => return self.last(Event::Error(self.failure(&why))),
        };
        let chunk = usize::try_from(chunk).unwrap_or(usize::MAX);
        let answers = Vec::new();
        state.goal = Some(Goal { solved, names, chunk, answers, since });
        self.advance(&mut state).await
    }

    /// Requests the next answers.
    pub(crate) async fn next(&self, chunk: Option<u64>) -> Event {
        let mut state = self.state.lock().await;
        let Some(goal) = &mut state.goal else {
            return protocol_error("next");
        };
        if let Some(chunk) = chunk {
            goal.chunk = usize::try_from(chunk.clamp(1, MAX_CHUNK)).unwrap_or(usize::MAX);
        }
        goal.since = Instant::now();
        goal.solved.more();
        self.advance(&mut state).await
    }

    /// Returns what follows output.
    pub(crate) async fn pull(&self) -> Option<Event> {
        let mut state = self.state.lock().await;
        state.goal.as_ref()?;
        Some(self.advance(&mut state).await)
    }

    /// Ends the goal.
    pub(crate) async fn stop(&self) -> Event {
        self.state.lock().await.goal = None;
        match self.ends {
            true => Event::Destroyed(Some(Box::new(Event::Stopped))),
            false => Event::Stopped,
        }
    }

    /// Whether the pengine is over with this event.
    pub(crate) fn is_over(event: &Event) -> bool {
        matches!(event, Event::Destroyed(_))
    }

    /// Takes answers until there are enough of them, or something else is to be told.
    async fn advance(&self, state: &mut State) -> Event {
        let Some(goal) = &mut state.goal else { return protocol_error("pull_response") };
        let event = loop {
            match goal.solved.next().await {
                Some(Solved::Answer(mut bindings)) => {
                    let at = bindings.iter().position(|(name, _)| name == TEMPLATE);
                    let template = at.map_or(Term::Var(0), |at| bindings.remove(at).1);
                    goal.answers.push(Answer { template, bindings });
                }
                Some(Solved::Output(text)) => return Event::Output(text),
                // The agent's chunk is that of the first request.
                Some(Solved::More) if goal.answers.len() < goal.chunk => goal.solved.more(),
                Some(Solved::More) => return goal.success(true),
                Some(Solved::End) if goal.answers.is_empty() => {
                    break Event::Failure { seconds: goal.since.elapsed().as_secs_f64() };
                }
                Some(Solved::End) => break goal.success(false),
                Some(Solved::Threw { text, term }) => {
                    break Event::Error(term.unwrap_or_else(|| Term::string(&*text)));
                }
                Some(Solved::Failed(why)) => break Event::Error(self.failure(&why)),
                None => break Event::Error(system_error("the node is going down")),
            }
        };
        state.goal = None;
        self.last(event)
    }

    fn last(&self, event: Event) -> Event {
        if self.ends { Event::Destroyed(Some(Box::new(event))) } else { event }
    }

    fn failure(&self, why: &ErrorBody) -> Term {
        let formal = match (&why.code, &self.agent) {
            (Code::NotFound, Some(agent)) => {
                let what = [Term::atom("pengine_application"), Term::atom(&**agent)];
                Term::structure("existence_error", what)
            }
            (Code::Syntax, _) => Term::structure("syntax_error", [Term::string(&*why.message)]),
            _ => return system_error(&why.message),
        };
        Term::structure("error", [formal, Term::Var(0)])
    }
}

impl Goal {
    fn success(&mut self, more: bool) -> Event {
        Event::Success {
            answers: std::mem::take(&mut self.answers),
            names: self.names.clone(),
            seconds: self.since.elapsed().as_secs_f64(),
            more,
        }
    }
}

fn system_error(why: &str) -> Term {
    let formal = Term::structure("system_error", [Term::string(why)]);
    Term::structure("error", [formal, Term::Var(0)])
}

fn protocol_error(event: &str) -> Event {
    let what = [Term::atom("next"), Term::atom("goal"), Term::atom(event)];
    let formal = Term::structure("permission_error", what);
    Event::Error(Term::structure("error", [formal, Term::Var(0)]))
}

/// Returns the names of a goal's variables that answers tell, in their order. Those that begin with `_` and a capital
/// letter or a digit are left out.
fn names_of(goal: &str) -> Vec<String> {
    let Ok(read) = text::read_named_as_written(goal, Dialect::Swi) else { return Vec::new() };
    let is_told = |name: &String| {
        let second = name.strip_prefix('_').map(|rest| rest.chars().next());
        second.is_none_or(|c| c.is_some_and(char::is_lowercase))
    };
    read.variables.into_iter().map(|(name, _)| name).filter(is_told).collect()
}
