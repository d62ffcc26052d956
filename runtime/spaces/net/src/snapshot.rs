//! Snapshots that a leader sends to a member, when its log no longer has the entries that the member lacks.
//!
//! The stream carries a header as JSON, the file, and a frame between members. The receiver answers with one byte when
//! the file is complete, verified and on its disk.

use super::{Net, vouchers};
use crate::framing::{receive_json, send_json, with_timeout, within, write_in_steps};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_bridge::{Bridge, PeerId, Stream};
use synod_core::group::{Frame, MAX_FRAME_BYTES};
use synod_space::ReceivedSnapshot;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The stream's protocol.
pub(super) const STREAM: &str = "synod/snapshot/1";
const CHUNK_BYTES: usize = 256 << 10;
/// The receiver's answer.
const ACCEPTED: u8 = 1;
/// How long the answer may take. QUIC accepts megabytes that are still to cross the link, and a sender that gave up would send
/// them again. A receiver that fails ends the stream.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Debug, Serialize, Deserialize)]
struct Header {
    space: String,
    token: String,
    /// The lengths of the file and of the frame.
    bytes: u64,
    frame: u32,
}

/// Sends a snapshot's file and the frame behind it. Returns when the receiver has accepted both.
pub(super) async fn send(
    bridge: &Bridge,
    peer: PeerId,
    space: [u8; 32],
    file: &Path,
    frame: &[u8],
) -> io::Result<()> {
    let mut file = tokio::fs::File::open(file).await?;
    let bytes = file.metadata().await?.len();
    let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
    let length = u32::try_from(frame.len()).map_err(io::Error::other)?;
    // The frame's own token, sent first, proves that the sender is a member.
    let token = Frame::token(frame).map_err(io::Error::other)?;
    let (space, token) = (hex(&space), hex(&token));
    send_json(&mut stream, &Header { space, token, bytes, frame: length }).await?;
    send_file(&mut stream, &mut file, bytes).await?;
    with_timeout(async {
        stream.write_all(frame).await?;
        stream.flush().await
    })
    .await?;
    match within(ANSWER_TIMEOUT, stream.read_u8()).await? {
        ACCEPTED => Ok(()),
        _ => Err(io::Error::other("the member has refused it")),
    }
}

/// Sends a file of this length.
pub(super) async fn send_file(
    stream: &mut Stream,
    file: &mut tokio::fs::File,
    bytes: u64,
) -> io::Result<()> {
    let (mut left, mut chunk) = (bytes, vec![0; CHUNK_BYTES]);
    while left > 0 {
        let max = usize::try_from(left).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
        let read = file.read(&mut chunk[..max]).await?;
        if read == 0 {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the snapshot has become shorter",
            ));
        }
        write_in_steps(stream, &chunk[..read]).await?;
        left -= read as u64;
    }
    Ok(())
}

/// Receives the bytes of [`send_file`].
pub(super) async fn receive_file(
    stream: &mut Stream,
    received: &mut ReceivedSnapshot,
    bytes: u64,
) -> io::Result<()> {
    let (mut left, mut chunk) = (bytes, vec![0; CHUNK_BYTES]);
    while left > 0 {
        let max = usize::try_from(left).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
        let read = with_timeout(stream.read(&mut chunk[..max])).await?;
        if read == 0 {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "it broke off"));
        }
        // This blocks for well under a millisecond.
        received.write(&chunk[..read])?;
        left -= read as u64;
    }
    Ok(())
}

/// Receives a snapshot and passes it to its space.
pub(super) async fn receive(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let header: Header = receive_json(&mut stream).await?;
    let space = fixed(&header.token).and_then(|token| net.routes.space_of(peer, &token));
    let Some(space) = space.filter(|space| hex(&space.id()) == header.space) else {
        return Err(io::Error::other("it has not shown that it is a member of a space here"));
    };
    if !vouchers::verify(net, &space, peer).await {
        return Err(io::Error::other(
            "it has the key of a space here, but no member vouches for it",
        ));
    }
    if header.frame as usize > MAX_FRAME_BYTES {
        return Err(io::Error::other("its frame is too long"));
    }
    let stored = async {
        let mut received = ReceivedSnapshot::begin(&space, header.bytes)?;
        receive_file(&mut stream, &mut received, header.bytes).await?;
        let mut frame = vec![0; header.frame as usize];
        with_timeout(stream.read_exact(&mut frame)).await?;
        let finished = tokio::task::spawn_blocking(move || received.finish()).await;
        io::Result::Ok((finished.map_err(io::Error::other)??, frame))
    };
    let ((file, meta), frame) = stored.await.inspect_err(|_| space.note_missed_snapshot())?;
    space.receive_snapshot(peer.to_bytes().into(), file, meta, frame.into());
    with_timeout(async {
        stream.write_all(&[ACCEPTED]).await?;
        stream.flush().await
    })
    .await
}
