//! Tells a delivery that no clause is meant for from one whose clause has failed.

use std::sync::Arc;
use synod_context::AgentHandle;
use synod_prolog::lint::uses::Heads;
use synod_prolog::source_text;
use synod_term::Term;

/// Whether a clause may match the encoded goal of a delivery. If that has failed, the program has not meant to ignore it.
pub(super) async fn has_clause_for(agent: &AgentHandle, goal: Option<Vec<u8>>) -> bool {
    let Some(goal) = goal.and_then(|it| Term::decode(&it).ok()) else { return false };
    let (exports, key) = (agent.status.routes(), goal.predicate().unwrap_or_default());
    if let Some(heads) = exports.heads.lock().get(key.0) {
        return heads.may_match(&goal);
    }
    let Some(files) = agent.side_engines.accepted() else { return true };
    let modules = Arc::clone(&agent.status.modules.lock());
    let look = agent.space.read_state(move |state| {
        let known = modules.known.keys().filter_map(|it| state.modules().get(it));
        known.map(|it| it.text.clone()).collect::<Vec<_>>()
    });
    let mut texts = look.await.unwrap_or_default();
    texts.extend(files.iter().map(|it| source_text(&it.bytes)));
    let heads = Arc::new(Heads::of(texts, key));
    exports.heads.lock().insert(key.0.to_owned(), Arc::clone(&heads));
    heads.may_match(&goal)
}
