//! Keeps the secret inputs of a goal out of the log. Only the facts that the program asserts may have them.

use crate::engine::exports::Exports;
use crate::engine::request::{Request, Stored, WorkflowRequest};
use crate::engine::run::RunState;
use crate::engine::secrets::Secrets;
use crate::frame::{Answer, Start};
use crate::source::text_of;
use crate::terms::arguments::arguments;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

pub(super) const SECRETS_IN: &str = "secrets_in";

impl Secrets {
    /// Notes the secret inputs of the running goal.
    pub(super) fn take_inputs(&mut self, access: &Exports, goal: &Term) {
        if access.has_any_secret() {
            self.add_inputs(&access.signatures, goal);
        }
    }

    /// Refuses a request that would store a secret, here or in the log of an agent that records what it gets.
    pub(super) fn check_unstored(
        &self,
        start: &Start,
        run: &RunState,
        request: &Request<'_>,
    ) -> Result<(), Ball> {
        if self.is_empty() || request.class().stored() == Stored::Nothing {
            return Ok(());
        }
        let (by, stored) = stored_by(request);
        let has_any = |secrets: &Self| stored.iter().any(|it| secrets.occur_in(it));
        match has_any(self) && has_any(&self.unwritten(start, run)) {
            true => Err(errors::stored_secret(by)),
            false => Ok(()),
        }
    }

    /// Returns the secrets that are not in the program's text. A password may by chance be a word of a constant that the program
    /// stores. A program that really stores its secret input is still refused for nearly every password. In a test all secrets
    /// count, since the test's text has them.
    fn unwritten(&self, start: &Start, run: &RunState) -> Self {
        let files = start.files.iter().filter(|_| run.recorded.is_none());
        files.fold(self.clone(), |left, it| left.missing_from(&text_of(&it.bytes)))
    }

    /// Whether the space may keep an answer for a repeat of its request.
    pub(super) fn may_keep(&self, answer: &Answer) -> bool {
        if self.is_empty() {
            return true;
        }
        // Its text may have escapes.
        let values = answer.bindings.iter().filter_map(|it| Term::decode(it.term.as_ref()?).ok());
        let mut values = values.chain(synod_json::from_text(&answer.text).ok());
        !self.occur_in_text(&answer.text) && !values.any(|it| self.occur_in(&it))
    }

    /// Returns what a goal has thrown, for a calling agent. That may record it, or make a dead letter of it.
    pub(super) fn scrubbed_error(
        &self,
        text: String,
        ball: Option<&Term>,
    ) -> (String, Option<Term>) {
        match ball.filter(|it| self.occur_in(it)).map(|it| self.scrubbed(it.clone())) {
            Some(ball) => (ball.to_string(), Some(ball)),
            None => (self.scrubbed_text(&text), ball.cloned()),
        }
    }
}

/// Returns the name by which programs know a request that stores its arguments, and those of them that have the program's data.
fn stored_by<'a>(request: &'a Request<'_>) -> (&'static str, Vec<&'a Term>) {
    let name = request.name();
    match request {
        Request::Emit(event) => ("broadcast", vec![event]),
        Request::StartActivity(key, work, _) => (name, vec![key, work]),
        Request::ScheduleEvent(_, term) | Request::After(_, term) | Request::Every(_, term) => {
            (name, vec![term])
        }
        Request::Workflow(WorkflowRequest::MayStart(key, goal)) => {
            ("start_workflow", vec![key, goal])
        }
        Request::Workflow(WorkflowRequest::Add(_, key, slot, value)) => match slot.predicate() {
            Some(("mail", 0)) => ("signal_workflow", vec![key, slot, value]),
            _ => (name, vec![key]),
        },
        _ => (name, request.arguments()),
    }
}

/// Answers `'$exports'(secrets_in(Goal))`, by which a caller asks for the secret inputs of a goal.
pub(super) fn secrets_asked_by(access: &Exports, question: &Term) -> Option<Term> {
    let (SECRETS_IN, [goal]) = (question.predicate()?.0, arguments(question)) else {
        return None;
    };
    let mut secrets = Secrets::default();
    secrets.add_inputs(&access.signatures, goal);
    Some(secrets.term())
}
