//! Reads the terms of requests, with the values that they give to variables.

use bytes::Bytes;
use std::collections::BTreeMap;
use synod_api::{Binding, Code, GoalRequest};
use synod_capability::{ApiError, read_text};
use synod_term::text;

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

/// Parses a Prolog term and encodes it.
pub(super) fn read_term(text: &str, as_written: bool) -> Result<Bytes, ApiError> {
    let encoded = read_text(text, as_written)?.encode();
    Ok(encoded.map_err(|error| ApiError::new(Code::TooLarge, error.to_string()))?.into())
}
