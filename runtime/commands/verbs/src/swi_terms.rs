//! Lines with terms that only SWI-Prolog has. Without an agent on that, `f()` is most likely a mistake.

use super::space_arg::SpaceArg;
use serde_json::json;
use synod_api::Facts;
use synod_cli::{Client, Failure};
use synod_core::spellings::MARK;
use synod_term::Term;

/// Whether an encoded event has such a term.
pub(crate) fn are_in(event: &[u8]) -> bool {
    let term = event.contains(&b'$').then(|| Term::decode_spelled(event).ok()).flatten();
    let mut pending: Vec<_> = term.iter().collect();
    while let Some(part) = pending.pop() {
        if part.reserved().is_some() {
            return true;
        }
        pending.extend(part.parts());
    }
    false
}

/// Returns why a space does not take them, if so.
pub(crate) async fn refusal(client: &Client, space: &SpaceArg) -> Result<Option<String>, Failure> {
    let request = json!({"space": space.space, "pattern": Term::atom(&*MARK.name).to_string(), "local": true});
    let found: Facts = client.post("/v1/facts", &request).await?;
    let why = "dicts, f() and floats that are not finite need a space with an agent on SWI-Prolog: run that first";
    Ok((!found.is_known).then(|| why.to_owned()))
}
