//! Exports on the host's side: their declaration, typed calls, and who calls.

use super::Host;
use crate::engine::conversions;
use crate::engine::run::Phase;
use crate::frame::{Answer, Caller, Export};
use crate::terms::arguments::{arguments, chars, items};
use crate::terms::errors::{self, Ball};
use std::sync::Arc;
use synod_json::Signature;
use synod_term::Term;
use synod_term::text::Read;

impl Host {
    /// Declares an export. `head` is its signature, or `[]`.
    pub(super) fn export(
        &mut self,
        name: String,
        arity: u32,
        to: &Term,
        limits: &Term,
        head: &Term,
    ) -> Result<(), Ball> {
        let (access, bare) = (&mut self.loading.access, Term::atom(&*name));
        let is_typed = *head != Term::EMPTY;
        // Without arguments there are no types to declare.
        let head = if is_typed { head } else { &bare };
        let signature = match is_typed {
            true => Some(Signature::of(head)?),
            false => Signature::of(head).ok().filter(|_| arity == 0 && name != "true"),
        };
        let wrong = |why: &str| {
            Term::structure(
                "error",
                [
                    Term::structure("domain_error", [Term::atom("typed_export"), bare.clone()]),
                    Term::atom(why),
                ],
            )
        };
        let has_webhook = items(to).iter().any(|it| it.predicate() == Some(("webhook", 2)));
        match &signature {
            Some(new) if access.signatures.iter().any(|it| it.name == name && **it != *new) => {
                return Err(wrong(
                    "a route can have only one signature: rename the other predicate",
                ));
            }
            None if items(to).contains(&Term::atom("users")) => {
                return Err(wrong(
                    "users can call only typed exports, such as add(+title:string, -id:integer)",
                ));
            }
            None if has_webhook => {
                return Err(wrong(
                    "a webhook needs a signature with the fields of its body, such as paid(+type:atom, +data:json)",
                ));
            }
            _ if has_webhook && !items(limits).contains(&Term::atom("writes")) => {
                return Err(wrong("a webhook is a transaction: add the option writes"));
            }
            _ => {}
        }
        let options = items(limits);
        let mut results = options.iter().filter(|it| it.predicate() == Some(("result", 1)));
        let result = results.next().and_then(|it| it.parts().next()).map(chars);
        if results.next().is_some() {
            return Err(wrong("an export can have only one result"));
        }
        self.loading.exports.push(Export {
            predicate: format!("{name}/{arity}"),
            about: String::new(),
            to: items(to).iter().map(Term::to_string).collect(),
            writes: items(limits).contains(&Term::atom("writes")),
            signature: signature.as_ref().and_then(|_| head.encode().ok()),
            result,
        });
        access.signatures.extend(signature.map(Arc::new));
        access.add(name, arity, to, limits);
        Ok(())
    }

    /// Returns the goal of a typed call and `v(…)` with its outputs. The node has checked the call, but perhaps for the
    /// program before.
    pub(super) fn typed_goal(&mut self, name: &str, body: &str) -> Result<(Term, Term), Ball> {
        let signature = self.loading.access.signatures.iter().find(|it| it.name == name).cloned();
        let signature =
            signature.ok_or_else(|| errors::existence("typed_export", Term::atom(name)))?;
        let goal =
            signature.goal(body).map_err(|why| errors::domain("request", Term::atom(why)))?;
        let variables = signature.outputs().map(|it| it.name.clone()).zip(0..).collect();
        self.goals.signature = Some(signature);
        Ok(self.name_variables(Read { term: self.native(goal), variables }, true))
    }

    /// Returns the goal of another agent as this program takes it. The caller's engine may not tell strings from lists, so the
    /// export's types do.
    pub(super) fn spelled_call(&mut self, mut goal: Term) -> Term {
        let is_called = |it: &&Arc<Signature>| goal.functor() == Some((&it.name, it.fields.len()));
        if let Some(signature) = self.loading.access.signatures.iter().find(is_called) {
            self.goals.asked = Some((Arc::clone(signature), goal.clone()));
            signature.spell(&mut goal, true);
        }
        self.native(goal)
    }

    /// Spells an answer to such a goal by the same types. What the caller has given returns as it came.
    pub(super) fn spell_answer(&self, solved: &mut Term) {
        let Some((signature, asked)) = &self.goals.asked else { return };
        if !self.has_spellings {
            signature.spell(solved, false);
        }
        let given = solved.parts_mut().zip(asked.parts()).filter(|(_, asked)| asked.is_ground());
        given.for_each(|(part, asked)| part.clone_from(asked));
    }

    /// Returns an answer as JSON, if it is that of a typed call.
    pub(super) fn typed_answer(&self, answer: Answer) -> Result<Answer, Ball> {
        let Some(signature) = &self.goals.signature else { return Ok(answer) };
        let value_of = |name: &str| {
            Term::decode_spelled(answer.bindings.iter().find(|it| it.name == name)?.term.as_ref()?)
                .ok()
        };
        let text = signature.answer(value_of, self.has_spellings)?;
        Ok(Answer { text, bindings: Vec::new(), residuals: Vec::new(), term: None })
    }

    /// Returns what `caller/1` gives.
    pub(super) fn who_calls(&self) -> Option<Term> {
        let named = |kind: &str, name: &str| Some(Term::structure(kind, [Term::atom(name)]));
        match (self.tested_caller(), self.shown_caller()) {
            ([who, _], _) => Some(who.clone()),
            _ if !self.is_called() => self.past_caller(),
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
    pub(super) fn has_claims(&self) -> bool {
        self.run.recorded.is_none()
            && self
                .who_calls()
                .is_some_and(|who| matches!(who.predicate(), Some(("user" | "webhook", 1))))
    }

    /// Returns `found(Who)` or `none`.
    pub(super) fn caller(&self) -> Term {
        let found = |who| self.native(Term::structure("found", [who]));
        self.who_calls().map_or(Term::atom("none"), found)
    }

    /// Returns `found(Value)` or `absent`. The machine gets one claim at a time, so that the record of a run has no others.
    pub(super) fn caller_claim(&self, path: Term) -> Result<Term, Ball> {
        let claims = match (self.tested_caller(), self.shown_caller()) {
            ([_, claims], _) => Some(claims.clone()),
            (_, Some(caller)) if self.is_called() => synod_json::from_text(&caller.claims).ok(),
            _ => None,
        };
        let found = claims.and_then(|it| conversions::answer("json_get", &[self.native(it), path]));
        found.unwrap_or_else(|| Ok(Term::atom("absent")))
    }

    /// Returns the caller that the program sees.
    fn shown_caller(&self) -> Option<&Caller> {
        self.goals.acted.as_ref().or(self.goals.caller.as_ref())
    }

    fn tested_caller(&self) -> &[Term] {
        self.goals.tested_caller.as_ref().map_or(&[], arguments)
    }

    /// Whether a goal runs that is no test.
    fn is_called(&self) -> bool {
        matches!(self.run.phase, Phase::Goal | Phase::Transaction) && self.run.recorded.is_none()
    }
}
