//! What a program gets by importing all exports of another agent. The claims in its space say so, and thus the program loads
//! while the callee is down, and agents that import from each other can start in any order once they have run.

use super::gather;
use std::sync::Arc;
use synod_context::Context;
use synod_engine_client::engine::Engine;
use synod_engine_client::goal::frames::argument;
use synod_programs::annotations::{exports_of, imports_of, indicator_list};
use synod_term::Term;

/// Returns the callee's exports as a list of `Name/Arity`, and notes them for the claim of the engine's program.
pub(super) async fn all_of(
    context: &Arc<Context>,
    engine: &mut Engine,
    agent: &str,
    callee: String,
) -> Result<Term, Term> {
    let (own, of, program) = (agent.to_owned(), callee.clone(), engine.program);
    let (before, is_for_goals) =
        (engine.rebuilds.clone().unwrap_or_else(|| own.clone()), engine.is_for_goals);
    let look = engine.space.read_state(move |state| {
        // Goals have the same predicates as the handlers, whatever the callee exports by now.
        let of_handlers = imports_of(state, &own, Some(program), &of).filter(|_| is_for_goals);
        (of_handlers.or_else(|| exports_of(state, &of)), imports_of(state, &before, None, &of))
    });
    let (mut found, earlier) = look.await.unwrap_or_default();
    if found.is_none() {
        // The callee may be in another space.
        let told = gather::exports(context, engine, agent, callee.clone()).await;
        let text =
            |it: &Term| Some(format!("{}/{}", argument(it, 0)?.predicate()?.0, argument(it, 1)?));
        let told: Vec<_> = told.parts().filter_map(text).collect();
        found = if told.is_empty() { earlier } else { Some(told) };
    }
    let Some(found) = found else {
        let why = format!(
            "{callee} has not run yet, or has no exported/1: run it first, or list its predicates, as in \
             use_module(remote({callee}), [name/2])"
        );
        let formal = Term::structure("existence_error", ["exports", &callee].map(Term::atom));
        return Err(Term::structure(
            "error",
            [formal, Term::structure("synod", [Term::string(why)])],
        ));
    };
    let list = indicator_list(&found);
    engine.imports.insert(callee, found);
    Ok(list)
}
