//! Who calls. A program sees its caller as a term, which comes from the node for a goal, from the log for a past call,
//! and from `called_by/2` in a test, where a program sees what it would see on a node. What a goal may call is judged
//! by [`Asker::caller`] alone, and never by what the program is shown.

use super::lists::Batch;
use super::{Reply, role};
use crate::engine::conversions;
use crate::engine::exports::Exports;
use crate::engine::run::{Phase, RunState};
use crate::frame::Caller;
use crate::terms::arguments::arguments;
use crate::terms::errors::Ball;
use synod_term::Term;

/// The caller of the running goal.
#[derive(Debug, Default)]
pub(super) struct Asker {
    /// Who calls, if the goal is from elsewhere.
    caller: Option<Caller>,
    /// The user as whom an administrator acts. What the goal may call still depends on `caller`.
    acted: Option<Caller>,
    /// `Who-Claims`, while a test pretends that somebody calls.
    tested_caller: Option<Term>,
}

impl Asker {
    pub(super) fn new(caller: Option<Caller>) -> Self {
        Self {
            acted: caller.clone().filter(|it| it.is_acted),
            caller: caller.filter(|it| it.role != Caller::ADMIN),
            tested_caller: None,
        }
    }

    /// Returns who calls, unless that is an administrator, who may call anything.
    pub(super) fn caller(&self) -> Option<&Caller> {
        self.caller.as_ref()
    }

    /// Whether an administrator acts as a user.
    pub(super) fn is_acted(&self) -> bool {
        self.acted.is_some()
    }

    /// Returns the `Who-Claims` that a test pretends, or `[]`.
    pub(super) fn tested(&self) -> Term {
        self.tested_caller.clone().unwrap_or(Term::EMPTY)
    }

    /// Returns what `caller/1` gives.
    pub(super) fn who_calls(&self, run: &RunState, batch: &Batch) -> Option<Term> {
        let named = |kind: &str, name: &str| Some(Term::structure(kind, [Term::atom(name)]));
        match (self.tested_caller(), self.shown_caller()) {
            ([who, _], _) => Some(who.clone()),
            _ if !is_called(run) => batch.past_caller(),
            (_, None) => Some(Term::atom("local")),
            (_, Some(Caller { agent, node, role, .. })) => match role.as_str() {
                Caller::USER | Caller::ADMIN => named("user", node),
                Caller::WEBHOOK => named("webhook", node),
                Caller::VISITOR => named("token", node).filter(|_| !node.is_empty()),
                // Nobody vouches for its names.
                "stranger" => Some(Term::atom("stranger")),
                _ if agent.is_empty() => named("node", node),
                _ => named("agent", agent),
            },
        }
    }

    /// Whether the caller is a user or a webhook, and so has claims.
    pub(super) fn has_claims(&self, run: &RunState, batch: &Batch) -> bool {
        run.recorded.is_none()
            && self
                .who_calls(run, batch)
                .is_some_and(|who| matches!(who.predicate(), Some(("user" | "webhook", 1))))
    }

    /// Returns `found(Who)` or `none`.
    pub(super) fn found_caller(&self, run: &RunState, batch: &Batch, has_spellings: bool) -> Term {
        let found = |who| role::native(has_spellings, Term::structure("found", [who]));
        self.who_calls(run, batch).map_or(Term::atom("none"), found)
    }

    /// Returns `found(Value)` or `absent`. The machine gets one claim at a time, so that the record of a run has no others.
    pub(super) fn caller_claim(
        &self,
        run: &RunState,
        has_spellings: bool,
        path: &Term,
    ) -> Result<Term, Ball> {
        let claims = match (self.tested_caller(), self.shown_caller()) {
            ([_, claims], _) => Some(claims.clone()),
            (_, Some(caller)) if is_called(run) => synod_json::from_text(&caller.claims).ok(),
            _ => None,
        };
        let found = claims.map(|it| conversions::json_get(&role::native(has_spellings, it), path));
        found.unwrap_or_else(|| Ok(Term::atom("absent")))
    }

    /// Returns the caller that the program sees.
    fn shown_caller(&self) -> Option<&Caller> {
        self.acted.as_ref().or(self.caller.as_ref())
    }

    fn tested_caller(&self) -> &[Term] {
        self.tested_caller.as_ref().map_or(&[], arguments)
    }

    /// Carries out `called_by/2`. On a node, names are atoms, and claims come from JSON.
    pub(super) fn set_tested_caller(&mut self, given: &Term) {
        let [who, claims] = arguments(given) else { return self.tested_caller = None };
        let mut who = who.clone();
        for name in who.parts_mut().filter(|it| it.is_ground()) {
            let text = name.as_text().map_or_else(|| name.to_string(), String::from);
            *name = Term::atom(text);
        }
        let as_json = synod_json::to_text(&synod_json::from_dicts(claims)).ok();
        let claims = match who.predicate() {
            Some(("user" | "webhook", 1)) => {
                as_json.and_then(|it| synod_json::from_text(&it).ok()).unwrap_or(claims.clone())
            }
            _ => Term::structure("object", [Term::EMPTY]),
        };
        self.tested_caller = Some(Term::structure("-", [who, claims]));
    }

    /// Begins a client's transaction, which has a caller in any case. Replies whether its goal is needed.
    pub(super) fn begin_tested_call(&mut self, access: &Exports) -> Reply {
        if self.tested_caller.is_none() {
            self.set_tested_caller(&Term::structure("-", [Term::atom("local"), Term::EMPTY]));
        }
        access.has_any_secret().into()
    }
}

/// Whether a goal runs that is no test.
fn is_called(run: &RunState) -> bool {
    matches!(run.phase, Phase::Goal | Phase::Transaction) && run.recorded.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(asker: &Asker) -> Option<Term> {
        let mut run = RunState::default();
        run.phase = Phase::Goal;
        asker.who_calls(&run, &Batch::default())
    }

    #[test]
    fn an_administrator_is_shown_as_a_user_only_while_acting_as_one() {
        let admin = |is_acted| {
            let (agent, claims) = Default::default();
            Asker::new(Some(Caller {
                agent,
                node: "ann".into(),
                claims,
                role: Caller::ADMIN.into(),
                is_acted,
            }))
        };
        assert_eq!(shown(&admin(false)), Some(Term::atom("local")));
        assert_eq!(shown(&admin(true)), Some(Term::structure("user", [Term::atom("ann")])));
        assert!(admin(true).caller().is_none(), "the goal may still call anything");
    }
}
