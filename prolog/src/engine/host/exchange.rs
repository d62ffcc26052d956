//! Requests that have left the engine, kept so that another run gets the same replies without repeating them.

use super::Reply;
use crate::terms::errors::Ball;
use synod_term::Term;

/// A request that has left the engine, and its reply.
#[derive(Debug)]
pub(super) struct Exchange(String, Vec<Term>, Result<Option<Term>, Ball>);

impl Exchange {
    pub(super) fn is_call(&self) -> bool {
        self.0.starts_with("call")
    }

    pub(super) fn is_for(&self, name: &str, args: &[Term]) -> bool {
        self.0 == name && self.1 == args
    }

    pub(super) fn reply(&self) -> Result<Reply, Ball> {
        self.2.clone().map(|term| term.map_or(Reply::Done, Reply::Term))
    }

    pub(super) fn new(name: &str, args: &[Term], reply: &Result<Reply, Ball>) -> Self {
        let term =
            |reply: &Reply| if let Reply::Term(term) = reply { Some(term.clone()) } else { None };
        Self(name.to_owned(), args.to_vec(), reply.as_ref().map(term).map_err(Ball::clone))
    }
}
