//! What a typed call has thrown, and who learns of it.
//!
//! An `error(_, _)` carries whatever values the program was working on, which may be those of other users. So a user with a JWT
//! gets only an id, and the agent's log gets the error with its place. Such a user can run nothing but typed calls, and each of
//! these, live or not, on any member, ends in [`Thrown::report`]. The same holds for the sender of a webhook.

use crate::places::{locate, place_of_export};
use crate::refusals;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use synod_api::clock::unix_micros;
use synod_api::report::{self, NO_SOURCES};
use synod_api::{Code, ErrorBody, error};
use synod_context::agent::meter::Sample;
use synod_context::{AgentHandle, Context};
use synod_core::subject::user_subject;
use synod_engine_client::goal::Goal;
use synod_engine_client::goal::frames::{argument, reason_of};
use synod_engine_client::log::{MAX_LINE_BYTES, Seal};
use synod_programs::file_names::as_original;
use synod_prolog::frame::{Caller, GoalText};
use synod_prolog::{stored_secret, why_too_many_answers};
use synod_term::Term;

/// The most places of errors that are remembered for one program.
const MAX_PLACES: usize = 256;
/// The most bytes of an error in the log. The rest of the line is for its place.
const MAX_ERROR_BYTES: usize = MAX_LINE_BYTES / 2;
const NEEDS_WRITES: &str =
    "; an export that changes anything, or calls an agent that this node lacks, needs [writes]";

/// An exception of a typed call.
pub(crate) struct Thrown {
    pub(crate) text: String,
    /// Encoded; none if it is cyclic or too large.
    pub(crate) term: Option<Vec<u8>>,
}

impl Thrown {
    /// Returns the error for the caller of a goal. What a user must not see is in the agent's log by then.
    /// `destroyed` is the number of keys that were destroyed before the goal began.
    pub(crate) async fn report(
        self,
        context: &Arc<Context>,
        agent: &AgentHandle,
        goal: &Goal,
        destroyed: u64,
    ) -> ErrorBody {
        if let Some(why) = self.excess() {
            return why;
        }
        let reason = self.term.as_deref().and_then(reason_of);
        let hint = if reason.is_some() { NEEDS_WRITES } else { "" };
        let user = goal.context.caller.as_ref().filter(|_| self.is_hidden_from(goal));
        let (Some(user), GoalText::Typed { name, .. }) = (user, &goal.text) else {
            return self.refusal(goal).unwrap_or_else(|| {
                let body = error(Code::Threw, self.text + hint).because(reason);
                ErrorBody { report: report::of(&body.message, NO_SOURCES).map(Into::into), ..body }
            });
        };
        let id = format!("{:016x}", RandomState::new().hash_one(unix_micros()));
        let message = format!(
            "{name} has failed with an internal error: the log of {} on node {} has it under the id {id}",
            agent.definition.name, context.node
        );
        let exports = agent.status.routes();
        let (has_secret, meter) =
            (exports.has_secret(Some(name)), exports.meter_of_route(name).cloned());
        let (outline, subjects) = (self.summary(), agent.space.subjects());
        let seal = seal_of(agent, &user.node).filter(|_| user.role == Caller::USER);
        let sample = Sample {
            message: (!has_secret && !subjects.is_used())
                .then(|| as_original(&one_line(&self.text))),
            destroyed,
            place: None,
            id: Some(id.clone()),
        };
        // Nobody could tell whose key would have to seal the values, and the user may be a subject too.
        let what = match subjects.is_used() {
            true => format!("{name} threw {outline}"),
            false if user.role == Caller::WEBHOOK => {
                let error = sample.message.as_ref().unwrap_or(&outline);
                format!("{name}, called by webhook({}), threw {error}", user.node)
            }
            false if has_secret => format!("{name}, called by {:?}, threw {outline}", user.node),
            false => format!("{name}, called by {:?}, threw {}", user.node, one_line(&self.text)),
        };
        let line = format!("error {id}: {what}");
        let (context, agent, goal) = (Arc::clone(context), agent.clone(), goal.clone());
        let kind = (name.clone(), outline.clone());
        // A task of its own, so that the line is written even if the user does not wait.
        let logged = tokio::spawn(async move {
            let place = place_of(&context, &agent, goal, self.term, kind).await;
            if let Some(meter) = meter {
                let place = Some(as_original(place.trim_start())).filter(|it| !it.is_empty());
                meter.set_sample(&outline, Sample { place, ..sample });
            }
            // The trunk would seal the line by the subjects of whichever event is being handled.
            let log = agent.log.branch();
            log.set_seal(seal);
            log.line("error", &as_original(&format!("{line}{place}{hint}")));
        });
        drop(logged.await);
        ErrorBody { id: Some(id), ..error(Code::Threw, message).because(reason) }
    }

    /// Whether the caller of a goal gets only an id. A user is told the program's own terms, and a webhook only refusals.
    pub(crate) fn is_hidden_from(&self, goal: &Goal) -> bool {
        match goal.context.caller.as_ref().map(|it| it.role.as_str()) {
            _ if !matches!(goal.text, GoalText::Typed { .. }) || self.excess().is_some() => false,
            Some(Caller::USER) => self.outline().is_some() && self.refusal(goal).is_none(),
            Some(Caller::WEBHOOK) => self.refusal(goal).is_none(),
            _ => false,
        }
    }

    /// Whether the engine has turned a goal away, for who has called or how. A route checks that before any engine.
    pub(crate) fn is_of_caller(&self, goal: &Goal) -> bool {
        let outline = self.outline().unwrap_or_default();
        let is_forbidden = ["remote", "outside_transaction", "combined_goals"]
            .iter()
            .any(|it| outline == format!("error(permission_error(call,{it},_),_)"));
        let has_wrong_argument =
            ["'the input ", "'the output "].iter().any(|it| self.text.contains(it));
        !matches!(goal.text, GoalText::Typed { .. }) && (is_forbidden || has_wrong_argument)
    }

    /// Returns any thrown term without its values.
    pub(crate) fn summary(&self) -> String {
        let own = || self.decoded().map(|it| format!("throw({})", without_values(&it)));
        one_line(&self.outline().or_else(own).unwrap_or_default())
    }

    /// Returns an `error(_, _)` without its values, or `None` for a term of the program's own.
    pub(crate) fn outline(&self) -> Option<String> {
        let unknown = || Some("error(_,_)".to_owned());
        // What cannot be looked at may be an error.
        let Some(ball) = self.decoded() else { return unknown() };
        if ball.functor() == Some(("error", 2)) {
            let culprit = argument(&ball, 0).and_then(|it| argument(it, 2)?.predicate());
            if culprit.is_some_and(|(by, _)| ball == stored_secret(by)) {
                return Some(ball.to_string());
            }
            return argument(&ball, 0).map(|formal| format!("error({},_)", without_values(formal)));
        }
        // Such an exception of another agent arrives as its text.
        let text = ball.as_text()?;
        text.trim_start_matches("@(").starts_with("error(").then(unknown)?
    }

    /// Returns the error that is meant for the caller: that of `refuse/1`, or of a column's constraint in a typed call. The
    /// sender of a webhook can do nothing about a constraint, so there it stays an error for the operator.
    pub(crate) fn refusal(&self, goal: &Goal) -> Option<ErrorBody> {
        let ball = self.decoded()?;
        let is_webhook = goal.context.caller.as_ref().is_some_and(|it| it.role == Caller::WEBHOOK);
        let is_told = matches!(goal.text, GoalText::Typed { .. }) && !is_webhook;
        refusals::of_call(&ball).or_else(|| refusals::of_constraint(&ball).filter(|_| is_told))
    }

    /// Returns the error of a call with more answers than its export allows. Only the caller can ask for fewer.
    fn excess(&self) -> Option<ErrorBody> {
        why_too_many_answers(&self.decoded()?).map(|why| error(Code::TooLarge, why))
    }

    fn decoded(&self) -> Option<Term> {
        Term::decode_spelled(self.term.as_ref()?).ok()
    }
}

/// Returns what encrypts a line with the key of a user, if the space has keys.
pub(crate) fn seal_of(agent: &AgentHandle, user: &str) -> Option<Seal> {
    let subjects = Some(agent.space.subjects()).filter(|it| it.has_keys())?.get();
    let key = [subjects.keys.id_of(&user_subject(user))].into();
    Some(Box::new(move |text| subjects.seal_text(text, &key)))
}

/// Writes the first argument of an `error(_, _)` with only the parts that classify it (ISO/IEC 13211-1, 7.12.2).
fn without_values(formal: &Term) -> String {
    let Term::Compound(name, args) = formal else {
        let is_standard = *formal == Term::atom("instantiation_error");
        return if is_standard { formal.to_string() } else { "_".to_owned() };
    };
    let classifying = match (&**name, &args[..]) {
        ("existence_error", [kind, _]) if *kind == Term::atom("procedure") => {
            return formal.to_string();
        }
        ("permission_error", [_, _, _]) => 2,
        ("type_error" | "domain_error" | "existence_error", [_, _]) => 1,
        ("evaluation_error" | "representation_error" | "resource_error", [_]) => 1,
        _ => 0,
    };
    let shown = args.iter().enumerate().map(|(n, argument)| match argument {
        Term::Atom(_) if n < classifying => argument.to_string(),
        _ => "_".to_owned(),
    });
    format!("{name}({})", shown.collect::<Vec<_>>().join(","))
}

/// Shortens a text to one line of the log, so that the id and the place stay together.
pub(crate) fn one_line(text: &str) -> String {
    let end = text.floor_char_boundary(MAX_ERROR_BYTES);
    text[..end].replace('\n', " ") + if end < text.len() { "…" } else { "" }
}

/// Returns the end of a log line, which says where a call has thrown. `kind` is the export's name and the error's outline.
async fn place_of(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: Goal,
    thrown: Option<Vec<u8>>,
    kind: (String, String),
) -> String {
    let exports = agent.status.routes();
    let found = match (thrown, exports.locating.try_lock()) {
        (Some(thrown), Ok(_turn)) => locate(context, agent, goal, thrown).await,
        _ => None,
    };
    let mut places = exports.places.lock();
    if let Some(place) = found {
        if places.len() >= MAX_PLACES {
            places.pop_first();
        }
        places.insert(kind, place.clone());
        return format!(" at {place}");
    }
    let export = place_of_export(agent, &kind.0).map(|it| format!(" {it}"));
    let similar = places.get(&kind).map(|it| format!("; a similar error was at {it}"));
    export.into_iter().chain(similar).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    #[test]
    fn the_outline_of_an_error_has_no_values_and_other_terms_have_none() {
        for (ball, outline) in [
            ("error(type_error(integer, ada), p(ada))", Some("error(type_error(integer,_),_)")),
            ("error(domain_error(oneof([ada]), ada), _)", Some("error(domain_error(_,_),_)")),
            ("error(permission_error(a, b, ada), _)", Some("error(permission_error(a,b,_),_)")),
            ("error(invariant_violated(ada), _)", Some("error(invariant_violated(_),_)")),
            ("error(instantiation_error, ada)", Some("error(instantiation_error,_)")),
            ("error(ada, _)", Some("error(_,_)")),
            ("\"error(type_error(list,[ada|...]),_)\"", Some("error(_,_)")),
            ("sold_out(tea)", None),
            ("refused(error(a, b))", None),
            ("\"Sold out.\"", None),
        ] {
            let term = read(ball, Dialect::Scryer).unwrap().encode().ok();
            assert_eq!(
                Thrown { text: String::new(), term }.outline().as_deref(),
                outline,
                "{ball}"
            );
        }
        assert!(Thrown { text: String::new(), term: None }.outline().is_some());
    }
}
