//! Lists the predicates that a program sees, for the completion of names.

use super::goals::Goals;
use futures_util::future::BoxFuture;
use synod_api::stopping;
use synod_api::{Code, ErrorBody, PredicateInfo, error};
use synod_engine_client::goal::frames::argument;
use synod_engine_client::goal::{Goal, GoalContext, SideEvent};
use synod_prolog::frame::Answer;
use synod_term::Term;

impl Goals {
    /// Returns the predicates that an agent's program sees: its own, those of the space and of the libraries that
    /// it uses, and the built-in ones.
    pub fn predicates<'a>(
        &'a self,
        name: &'a str,
    ) -> BoxFuture<'a, Result<Vec<PredicateInfo>, ErrorBody>> {
        Box::pin(async move {
            let agent = self.context.find(name)?;
            let goal = Term::structure("visible_predicates", [Term::Var(0)]);
            let goal = Term::structure(":", [Term::atom("synod_names"), goal]);
            let term = goal.encode().map_err(|e| error(Code::Engine, e.to_string()))?;
            let goal = Goal { limit: Some(1), ..Goal::call(term, 1, GoalContext::default()) };
            let mut events = agent.solve(&self.context, goal)?;
            while let Some(event) = events.recv().await {
                match event {
                    SideEvent::Answers(answers) | SideEvent::End { answers, .. } => {
                        return Ok(answers.first().map(listed).unwrap_or_default());
                    }
                    SideEvent::Failed(body) => return Err(body),
                    SideEvent::Threw { text, .. } => return Err(error(Code::Threw, text)),
                    SideEvent::Output(_) | SideEvent::More => {}
                }
            }
            Err(stopping())
        })
    }
}

/// Reads `answer(synod_names:visible_predicates([p(Name, Arity, IsReplicated), …]), [])`.
fn listed(answer: &Answer) -> Vec<PredicateInfo> {
    let term = answer.term.as_deref().and_then(|bytes| Term::decode(bytes).ok());
    let list = term.as_ref().and_then(|answer| argument(argument(argument(answer, 0)?, 1)?, 0));
    let Some(Term::List(items)) = list else { return Vec::new() };
    let mut found: Vec<_> = items.iter().filter_map(predicate).collect();
    found.sort();
    found.dedup();
    found
}

fn predicate(item: &Term) -> Option<PredicateInfo> {
    let Some(Term::Atom(name)) = argument(item, 0) else { return None };
    let Some(Term::Integer(arity)) = argument(item, 1) else { return None };
    let replicated = matches!(argument(item, 2), Some(Term::Atom(is)) if &**is == "true");
    Some(PredicateInfo { name: name.to_string(), arity: u32::try_from(*arity).ok()?, replicated })
}
