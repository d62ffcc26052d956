//! The node's capabilities, as programs see them.

use std::fs::File;
use std::pin::Pin;
use synod_api::ErrorBody;
use synod_space::Space;
use synod_term::Term;

/// The answer of a capability.
pub type Solving = Pin<Box<dyn Future<Output = Result<Term, ErrorBody>> + Send>>;

/// The capabilities of a node, as programs see them.
pub trait Capabilities: Send + Sync {
    /// Solves a goal for an agent, with a file that its program has named and may read.
    fn solve(&self, agent: &str, space: &Space, goal: Term, file: Option<File>) -> Solving;
}
