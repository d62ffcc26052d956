//! Finds where in its program a goal has thrown or has passed a limit, by having an engine run it again without effects.

use std::path::Path;
use std::sync::Arc;
use synod_api::report::{self, clause_line};
use synod_api::{Code, ErrorBody};
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::{Goal, SideEvent};
use synod_programs::file_names::as_original;
use synod_prolog::frame::{Answer, Caller, GoalKind, GoalText};
use synod_prolog::{Death, source_text};
use synod_term::shape;

/// What stands between an error about a limit and its place. That run is cut short, so it may have got less far.
pub(crate) const SECOND_RUN: &str = "; a second run was stopped after a second";
/// The most names in a goal that are looked for in the program.
const MAX_NAMES: usize = 64;

/// Whether a goal's engine has ended at the limit of time or of memory.
pub(crate) fn is_of_limit(why: &ErrorBody) -> bool {
    why.code == Code::Engine
        && [Death::Time, Death::Memory].iter().any(|it| why.message.contains(&it.to_string()))
}

/// Returns the place at which a goal throws the same error again, without values. If `thrown` is empty: at which it is after a
/// short while.
pub(crate) async fn locate(
    context: &Arc<Context>,
    agent: &AgentHandle,
    call: Goal,
    thrown: Vec<u8>,
) -> Option<String> {
    Some(run_again(context, agent, call, thrown).await?.text).filter(|it| !it.is_empty())
}

async fn run_again(
    context: &Arc<Context>,
    agent: &AgentHandle,
    call: Goal,
    thrown: Vec<u8>,
) -> Option<Answer> {
    let mut again = Goal::call(Vec::new(), 1, call.context);
    (again.kind, again.text, again.context.is_read_only) =
        (GoalKind::Locate { thrown }, call.text, true);
    // No caller waits for this run.
    (again.context.deadline, again.context.depth) = (None, 0);
    let mut events = agent.solve(context, again).ok()?;
    loop {
        if let SideEvent::End { mut answers, .. } = events.recv().await? {
            return answers.pop();
        }
    }
}

/// Says where an export is defined, for a failure whose own place is not known.
pub(crate) fn place_of_export(agent: &AgentHandle, name: &str) -> Option<String> {
    let signature = format!("{name}(");
    let declared = |text: &str| Some(text.lines().position(|line| line.contains(&signature))? + 1);
    let found = first_line(agent, |text| clause_line(text, name, ""))
        .or_else(|| first_line(agent, declared));
    found.map(|it| format!("in {name} ({it})"))
}

/// Returns `file:line` for the first line that is found in the files of an agent's program.
pub(crate) fn first_line(
    agent: &AgentHandle,
    find: impl Fn(&str) -> Option<usize>,
) -> Option<String> {
    agent.side_engines.accepted()?.iter().find_map(|file| {
        let line = find(&source_text(&file.bytes))?;
        Some(format!("{}:{line}", Path::new(&file.path).file_name()?.display()))
    })
}

/// A goal of somebody who may read the program.
pub(crate) struct Examined {
    context: Arc<Context>,
    agent: AgentHandle,
    goal: Goal,
}

impl Examined {
    /// Returns `None` for a visitor, and at a toplevel, whose session no second run has.
    pub(crate) fn of(context: &Arc<Context>, agent: &AgentHandle, goal: &Goal) -> Option<Self> {
        let is_admin = goal.context.caller.as_ref().is_none_or(|it| it.role == Caller::ADMIN);
        (is_admin && !agent.definition.options.toplevel).then(|| Self {
            context: Arc::clone(context),
            agent: agent.clone(),
            goal: goal.clone(),
        })
    }

    /// Returns the report for the goal's error, with the place if there is one. `thrown` is its encoded term.
    pub(crate) async fn report(&self, why: &ErrorBody, thrown: Option<Vec<u8>>) -> Option<String> {
        let Self { context, agent, goal } = self;
        let (message, thrown) = match thrown {
            Some(_) if report::is_of_limit(&why.message) => {
                (format!("{}{SECOND_RUN}", why.message), Vec::new())
            }
            Some(ball) if shape::predicate(&ball) == Some(("error", 2)) => {
                (why.message.clone(), ball)
            }
            None if is_of_limit(why) => (format!("{}{SECOND_RUN}", why.message), Vec::new()),
            _ => return None,
        };
        let called = self.called()?;
        let place = run_again(context, agent, goal.clone(), thrown)
            .await
            .and_then(|mut it| it.residuals.pop());
        let sources = |file: &str| agent.side_engines.source(file);
        match place {
            Some(place) => report::at(&message, Some(&as_original(&place)), &sources),
            None => report::at(&why.message, place_of_export(agent, called).as_deref(), &sources),
        }
    }

    /// Returns the first name in the goal that has clauses in the program. A goal without one has no place there.
    fn called(&self) -> Option<&str> {
        let GoalText::Text { text } = &self.goal.text else { return None };
        let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        let mut names = words.filter(|it| it.starts_with(char::is_lowercase)).take(MAX_NAMES);
        names.find(|name| first_line(&self.agent, |text| clause_line(text, name, "")).is_some())
    }
}
