//! The names by which the facts, events and activities of workflows are known. The state treats them as any others.

use crate::kb::Indicator;
use synod_term::shape;

/// The functor of `$workflow(Agent, Key, What)`: an event of a workflow, or the key of its activity.
pub const WORKFLOW: &str = "$workflow";
/// What precedes an agent's name in the predicates that have its workflows.
pub const WORKFLOW_FACTS: &str = "workflow:";

/// An activity of a workflow that the holder of its agent carries out itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Errand {
    /// Ends once the goal that is its work has an answer.
    Until,
    /// Ends another activity of the workflow, unless an attempt of that has begun. Its work is the last argument of that key.
    Withdraw,
}

impl Errand {
    /// Returns the errand that an encoded key stands for.
    pub fn of(key: &[u8]) -> Option<Self> {
        let kind = Indicator::of(workflow_in(key)?[2])?;
        [Self::Until, Self::Withdraw].into_iter().find(|it| it.queue() == kind)
    }

    /// The kind of its queue in the agenda.
    pub(super) fn queue(self) -> Indicator {
        match self {
            Self::Until => Indicator::new("$until", 2),
            Self::Withdraw => Indicator::new("$withdraw", 1),
        }
    }
}

/// Returns the encoded arguments of such an event or key.
pub fn workflow_in(term: &[u8]) -> Option<[&[u8]; 3]> {
    let mut all = (shape::predicate(term)? == (WORKFLOW, 3)).then(|| shape::arguments(term))?;
    Some([all.next()?, all.next()?, all.next()?])
}

/// The same for a term that is such an event or key, or has one as an argument, as triggers and notes do.
pub fn workflow_about(term: &[u8]) -> Option<[&[u8]; 3]> {
    [term].into_iter().chain(shape::arguments(term)).find_map(workflow_in)
}
