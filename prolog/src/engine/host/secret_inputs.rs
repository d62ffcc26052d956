//! Keeps the secret inputs of a goal from those who read the log. Only the facts that the program asserts may have them.

use super::Host;
use crate::engine::exports::Exports;
use crate::engine::request::{Request, WorkflowRequest};
use crate::engine::secrets::{Secrets, secret_calls};
use crate::lint::{Declared, secrets::flow};
use crate::terms::arguments::arguments;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

pub(super) const SECRETS_IN: &str = "secrets_in";

/// Notes the secret inputs of the running goal.
pub(super) fn take_inputs(host: &mut Host, goal: &Term) {
    if !host.access.has_any_secret() && !host.goals.secrets.are_passed() {
        return;
    }
    host.goals.secrets.take_goal(&host.access.signatures, goal, |calls| {
        let replicated = host.access.own.facts.iter().cloned();
        let stored = host.facts.replica.declarations().into_iter().map(|it| (it.name, it.arity));
        let declared =
            Declared { replicated: replicated.chain(stored).collect(), ..Declared::default() };
        flow(&host.files.texts(&host.start), &declared, calls)
    });
}

/// Refuses a request by which the program would store a secret, here or in the log of an agent that records what it gets.
pub(super) fn check_unstored(secrets: &Secrets, request: &Request<'_>) -> Result<(), Ball> {
    if !secrets.are_present() {
        return Ok(());
    }
    let name = match request {
        Request::Emit(_) => "broadcast",
        Request::Workflow(WorkflowRequest::MayStart(..)) => "start_workflow",
        Request::Workflow(WorkflowRequest::Add(_, _, slot, _))
            if slot.predicate() == Some(("mail", 0)) =>
        {
            "signal_workflow"
        }
        _ => request.name(),
    };
    if secrets.reach(name) { Err(errors::stored_secret(name)) } else { Ok(()) }
}

/// Answers `'$exports'(secrets_in(Goal))`, by which a caller asks whether a goal has secret inputs: a list that is empty if not.
pub(super) fn secrets_asked_by(access: &Exports, question: &Term) -> Option<Term> {
    let (SECRETS_IN, [goal]) = (question.predicate()?.0, arguments(question)) else {
        return None;
    };
    let calls = secret_calls(&access.signatures, &[], goal);
    Some(Term::list(calls.iter().map(|_| Term::structure("in", [Term::atom("goal")])).collect()))
}
