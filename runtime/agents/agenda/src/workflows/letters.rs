//! The dead letters of workflows.

use super::listing::find;
use super::stored::waiting_key;
use super::words::short;
use synod_api::{Code, ErrorBody, error};
use synod_core::kb::Position;
use synod_space::Space;
use synod_term::Term;

/// Refuses to drop a trigger of a workflow that has not ended, since the workflow would then wait for ever.
pub async fn check_droppable(
    space: &Space,
    agent: &str,
    position: Position,
    trigger: &[u8],
) -> Result<(), ErrorBody> {
    let key = waiting_key(trigger).and_then(|key| Term::decode_spelled(key).ok());
    let Some(key) = key else { return Ok(()) };
    match find(space, Some(agent), &key).await {
        Ok(found) if found.result.is_none() => {
            let text = format!(
                "nothing was dropped, since the workflow {} waits for the dead letter at {position}: retry the letter, \
                 or end the workflow first with `synod workflow cancel --now` or `synod workflow drop`",
                short(&key)
            );
            Err(error(Code::Refused, text))
        }
        Err(why) if why.code != Code::NotFound => Err(why),
        _ => Ok(()),
    }
}
