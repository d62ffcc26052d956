//! The names by which the facts, events and activities of workflows are known. The state treats them as any others.

use synod_term::shape;

/// The functor of `$workflow(Agent, Key, What)`: an event of a workflow, or the key of its activity.
pub const WORKFLOW: &str = "$workflow";
/// What precedes an agent's name in the predicates that have its workflows.
pub const WORKFLOW_FACTS: &str = "workflow:";

/// Returns the encoded arguments of such an event or key.
pub fn workflow_in(term: &[u8]) -> Option<[&[u8]; 3]> {
    let mut all = (shape::predicate(term)? == (WORKFLOW, 3)).then(|| shape::arguments(term))?;
    Some([all.next()?, all.next()?, all.next()?])
}

/// The same for a term that is such an event or key, or has one as an argument, as triggers and notes do.
pub fn workflow_about(term: &[u8]) -> Option<[&[u8]; 3]> {
    [term].into_iter().chain(shape::arguments(term)).find_map(workflow_in)
}
