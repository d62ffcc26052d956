//! Keeps the secret inputs of a goal out of the log. Only the facts that the program asserts may have them.

use super::Host;
use crate::engine::secrets::Secrets;
use crate::frame::{Answer, Called, Wanted};
use crate::source::text_of;
use crate::terms::arguments::arguments;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

const SECRETS_IN: &str = "secrets_in";
/// How long an agent may take to name the secret inputs of a call.
const QUESTION_MS: u64 = 2000;

impl Host {
    /// Notes the secret inputs of the running goal.
    pub(super) fn take_secrets(&mut self, goal: &Term) {
        let access = &self.loading.access;
        if access.has_any_secret() {
            self.goals.secrets.add_inputs(&access.signatures, goal);
        }
    }

    /// Refuses a request that would store a secret, here or in the log of an agent that records what it gets.
    pub(super) fn check_unstored(&self, name: &str, args: &[Term]) -> Result<(), Ball> {
        if self.goals.secrets.is_empty() {
            return Ok(());
        }
        let (by, stored) = match (name, args) {
            ("emit", _) => ("broadcast", args),
            ("start_activity", [stored @ .., _]) | ("schedule_event", [_, stored @ ..]) => {
                (name, stored)
            }
            ("cancel_activity" | "cancel_event" | "send" | "publish", _) => (name, args),
            ("workflow", [request]) => match (request.predicate(), arguments(request)) {
                (Some(("may_start", _)), all) => ("start_workflow", all),
                (Some(("add", _)), [_, key, slot, _]) if *slot != Term::atom("mail") => {
                    (name, std::slice::from_ref(key))
                }
                (Some(("add", _)), [_, stored @ ..]) => ("signal_workflow", stored),
                _ => return Ok(()),
            },
            _ => return Ok(()),
        };
        let has_any = |secrets: &Secrets| stored.iter().any(|it| secrets.occur_in(it));
        match has_any(&self.goals.secrets) && has_any(&self.unwritten_secrets()) {
            true => Err(errors::stored_secret(by)),
            false => Ok(()),
        }
    }

    /// Returns the secrets that are not in the program's text. A password may by chance be a word of a constant that the program
    /// stores. A program that really stores its secret input is still refused for nearly every password. In a test all secrets
    /// count, since the test's text has them.
    fn unwritten_secrets(&self) -> Secrets {
        let files = self.start.files.iter().filter(|_| self.run.recorded.is_none());
        files.fold(self.goals.secrets.clone(), |left, it| left.missing_from(&text_of(&it.bytes)))
    }

    /// Answers `'$exports'(secrets_in(Goal))`, by which a caller asks for the secret inputs of a goal.
    pub(super) fn secrets_asked_by(&self, question: &Term) -> Option<Term> {
        let (SECRETS_IN, [goal]) = (question.predicate()?.0, arguments(question)) else {
            return None;
        };
        let mut secrets = Secrets::default();
        secrets.add_inputs(&self.loading.access.signatures, goal);
        Some(secrets.term())
    }

    /// Asks the agents of these calls which of the values they have taken as secret inputs. Nodes up to version 0.4.0 name
    /// none. If an agent does not answer, all values that were passed to that agent count as secret.
    pub(super) fn secrets_of_callees(&mut self, calls: Vec<Called>, values: &Secrets) -> Secrets {
        let question = |it: &Called| {
            let goal = Term::structure(SECRETS_IN, [Term::decode_spelled(&it.goal).ok()?]);
            Term::structure("$exports", [goal]).encode().ok()
        };
        let asked = |it: &Called| Called {
            agent: it.agent.clone(),
            goal: question(it).unwrap_or_default(),
        };
        let results = self.ask_agents(calls.iter().map(asked).collect(), Wanted::One, QUESTION_MS);
        calls.iter().zip(results).fold(Secrets::default(), |all, (call, result)| {
            // answer('$exports'(Secrets), [])
            let answer = result.answers.first().and_then(|it| Term::decode(it).ok());
            all.and(&match answer.as_ref().and_then(|it| it.parts().next()?.parts().next()) {
                Some(list) => Secrets::of(list).among(values),
                None => Secrets::of_caller(&values.passed_in(&call.goal)),
            })
        })
    }

    /// Whether the space may keep an answer for a repeat of its request.
    pub(super) fn may_keep(&self, answer: &Answer) -> bool {
        let secrets = &self.goals.secrets;
        if secrets.is_empty() {
            return true;
        }
        // Its text may have escapes.
        let values = answer.bindings.iter().filter_map(|it| Term::decode(it.term.as_ref()?).ok());
        let mut values = values.chain(synod_json::from_text(&answer.text).ok());
        !secrets.occur_in_text(&answer.text) && !values.any(|it| secrets.occur_in(&it))
    }

    /// Returns what a goal has thrown, for a calling agent. That may record it, or make a dead letter of it.
    pub(super) fn without_secrets(
        &self,
        text: String,
        ball: Option<&Term>,
    ) -> (String, Option<Term>) {
        let secrets = &self.goals.secrets;
        match ball.filter(|it| secrets.occur_in(it)).map(|it| secrets.scrubbed(it.clone())) {
            Some(ball) => (ball.to_string(), Some(ball)),
            None => (secrets.scrubbed_text(&text), ball.cloned()),
        }
    }
}
