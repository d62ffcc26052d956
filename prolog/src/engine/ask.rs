//! Asks the node, and waits for its reply.

use super::link::Link;
use super::run::unexpected;
use crate::frame::{Ask, FromEngine, ToEngine};
use crate::terms::arguments::decoded;
use crate::terms::errors::Ball;
use synod_term::Term;

/// Asks the node something, and waits for the answer.
pub(super) fn ask_node(link: &mut Link, ask: Ask) -> Result<Term, Ball> {
    link.send(&FromEngine::Ask { ask });
    match link.receive() {
        ToEngine::Reply { error: Some(error), .. } => Err(decoded(&error)?),
        ToEngine::Reply { answer: Some(answer), .. } => decoded(&answer),
        ToEngine::Reply { .. } => Ok(Term::EMPTY),
        other => unexpected("a reply", &other),
    }
}
