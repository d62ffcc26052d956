//! Who calls in a test. A program sees what it would see on a node.

use super::{Host, Reply};
use crate::engine::secrets::Secrets;
use crate::terms::arguments::arguments;
use synod_term::Term;

impl Host {
    /// Carries out `called_by/2`. On a node, names are atoms, and claims come from JSON.
    pub(super) fn set_tested_caller(&mut self, given: &Term) {
        let [who, claims] = arguments(given) else { return self.goals.tested_caller = None };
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
        self.goals.tested_caller = Some(Term::structure("-", [who, claims]));
    }

    /// Begins a client's transaction, which has a caller in any case. Replies whether its goal is needed.
    pub(super) fn begin_tested_call(&mut self) -> Reply {
        if self.goals.tested_caller.is_none() {
            self.set_tested_caller(&Term::structure("-", [Term::atom("local"), Term::EMPTY]));
        }
        self.loading.access.has_any_secret().into()
    }

    /// Ends that, or a handler.
    pub(super) fn end_tested_run(&mut self, caller: &Term) {
        self.goals.secrets = Secrets::default();
        self.set_tested_caller(caller);
    }
}
