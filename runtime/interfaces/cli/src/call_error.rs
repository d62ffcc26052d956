//! Why a request to a node has failed.

use crate::Failure;
use synod_api::{Code, ErrorBody};

/// The reason why a request failed.
#[derive(Debug)]
pub enum CallError {
    /// The node cannot be connected to, or does not answer a health check.
    NoNode(Failure),
    /// The node replied with an error.
    ErrorReply(ErrorBody),
    /// No reply was received, or none that can be parsed. The request may have been carried out.
    NoReply(String),
}

impl CallError {
    /// Converts `not_found` to exit status 1, and all other errors as usual.
    pub fn or_no(self) -> Failure {
        match self {
            Self::ErrorReply(error) if error.code == Code::NotFound => Failure::No(error.message),
            error => error.into(),
        }
    }

    /// Converts the error of a request that had a text, in which it shows the place.
    pub fn in_text(self, text: &str) -> Failure {
        match self {
            Self::ErrorReply(error) => Failure::in_text(error, text),
            error => error.into(),
        }
    }

    /// Converts the error of a request that proposes the transaction `id`.
    pub fn for_proposal(self, id: &str) -> Failure {
        match self {
            Self::NoReply(why) => Failure::unknown(&why, id),
            error => error.into(),
        }
    }
}

pub(crate) fn bad_json(error: serde_json::Error) -> CallError {
    CallError::NoReply(format!(
        "the answer was cut short, or the node and this command use different formats ({error})"
    ))
}

pub(crate) fn no_reply(error: hyper::Error) -> CallError {
    CallError::NoReply(format!("the node did not answer ({error})"))
}
