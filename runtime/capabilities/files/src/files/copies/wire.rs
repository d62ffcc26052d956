//! The protocol `synod/blobs/1`, between the members of a space. A stream carries a [`Request`] as JSON, and then a
//! `Result` of a [`Reply`] or an error. The code `busy` says that the work goes on. The bytes travel by `synod/files/1`.

use crate::names::printable;
use crate::store::Cursor;
use crate::types::Hash;
use serde::{Deserialize, Serialize};
use std::io;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_net::{Net, Place, receive_json, send_json};
use synod_space::Space;
use tokio::time::timeout;

/// The name of the stream.
pub(crate) const STREAM: &str = "synod/blobs/1";
/// The most hashes in a reply.
pub(super) const MAX_LISTED: usize = 4096;
/// How long an answer may take, besides [`Ask::patience`].
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) space: Hash,
    /// They prove that the sender is a member.
    pub(super) tokens: Vec<[u8; 16]>,
    pub(super) ask: Ask,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Ask {
    /// Fetch a blob from the sender, where a program has stored it at this index.
    Keep { hash: Hash, size: u64, index: u64 },
    /// Which files and blobs have arrived after this place?
    List(Cursor),
    /// Fetch all blobs that facts name.
    CatchUp,
}

impl Ask {
    /// How long the member works at it before it says `busy`.
    pub(super) fn patience(self) -> Duration {
        Duration::from_secs(match self {
            Self::List(_) => 0,
            Self::Keep { .. } => 2,
            Self::CatchUp => 10,
        })
    }
}

/// It has content only for [`Ask::List`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Reply {
    pub(super) hashes: Vec<Hash>,
    pub(super) next: Cursor,
}

/// Asks a member. The code is `unreachable` if it does not answer.
pub(super) async fn ask(
    net: &Net,
    space: &Space,
    place: &Place,
    ask: Ask,
) -> Result<Reply, ErrorBody> {
    let tokens = net.tokens_for(place.peer, |it| it.id() == space.id());
    let exchange = async {
        let mut stream = net.open_to(place, STREAM).await.ok()?;
        send_json(&mut stream, &Request { space: Hash(space.id()), tokens, ask }).await.ok()?;
        let answer: io::Result<Result<Reply, ErrorBody>> = receive_json(&mut stream).await;
        answer.ok()
    };
    let answer = timeout(ask.patience() + ANSWER_TIMEOUT, exchange).await.ok().flatten();
    let answer = answer.unwrap_or_else(|| Err(error(Code::Unreachable, "no answer")));
    answer.map_err(|why| error(why.code, format!("{}: {}", place.node, printable(&why.message))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_fixed() {
        let (hash, zeros) = (Hash([0; 32]), "0".repeat(64));
        let asks =
            [Ask::Keep { hash, size: 1, index: 2 }, Ask::List(Cursor::default()), Ask::CatchUp];
        let requests = asks.map(|ask| Request { space: hash, tokens: Vec::new(), ask });
        let text =
            serde_json::to_string(&(requests, Ok::<_, ErrorBody>(Reply::default()))).unwrap();
        let expected = [
            r#"[[{"space":"H","tokens":[],"ask":{"keep":{"hash":"H","size":1,"index":2}}},"#,
            r#"{"space":"H","tokens":[],"ask":{"list":{"run":0,"number":0}}},"#,
            r#"{"space":"H","tokens":[],"ask":"catch_up"}],"#,
            r#"{"Ok":{"hashes":[],"next":{"run":0,"number":0}}}]"#,
        ];
        assert_eq!(text.replace(&zeros, "H"), expected.concat());
    }
}
