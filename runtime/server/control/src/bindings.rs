//! Reads the terms of requests, with the values that they give to variables.

use bytes::Bytes;
use std::collections::BTreeMap;
use synod_api::{Binding, Code, GoalRequest};
use synod_capability::{ApiError, read_text};
use synod_term::{Term, text};

/// Puts the bindings of a request in the place of its variables.
pub(super) fn bound(text: &str, bindings: &BTreeMap<String, Binding>) -> Result<String, ApiError> {
    if bindings.is_empty() {
        return Ok(text.to_owned());
    }
    let terms = bindings.iter().map(|(name, value)| {
        let too_large =
            || format!("{name} is beyond 64 bits: pass its digits as text, for number_chars/2");
        Ok((name.clone(), value.term().ok_or_else(too_large)?))
    });
    let bound = terms.collect::<Result<_, String>>().and_then(|terms| text::bind(text, &terms));
    bound.map_err(|why| ApiError::new(Code::BadRequest, why))
}

/// The same, for a goal.
pub(super) fn with_bindings(mut goal: GoalRequest) -> Result<GoalRequest, ApiError> {
    goal.goal = bound(&goal.goal, &std::mem::take(&mut goal.bindings))?;
    Ok(goal)
}

/// Parses an event or a message, and encodes it.
pub(super) fn read_term(text: &str, as_written: bool) -> Result<Bytes, ApiError> {
    let encoded = read_data(text, as_written)?.encode();
    Ok(encoded.map_err(|error| ApiError::new(Code::TooLarge, error.to_string()))?.into())
}

/// Parses a term for a handler, which would match a variable in it with anything.
fn read_data(text: &str, as_written: bool) -> Result<Term, ApiError> {
    let term = read_text(text, as_written)?;
    if term.is_data() {
        return Ok(term);
    }
    let read = text::read_named_as_written(text, text::Dialect::Scryer);
    let variables = read.map(|it| it.variables).unwrap_or_default();
    Err(ApiError::new(Code::BadRequest, text::why_no_data(&variables)))
}
