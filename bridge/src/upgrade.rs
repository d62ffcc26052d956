//! The handshakes of streams: on a lane a hello from each side, on any other stream its name and an answer. Marks and
//! further tracks have none.
//!
//! libp2p bounds their number and duration.

use crate::budget::Permit;
use crate::conn::Conn;
use crate::frame::{HELLO_BYTES, Hello, Lane};
use crate::pacing::marks;
use libp2p::core::UpgradeInfo;
use libp2p::core::upgrade::{InboundUpgrade, OutboundUpgrade};
use libp2p::futures::future::BoxFuture;
use libp2p::futures::{AsyncReadExt as _, AsyncWriteExt as _};
use libp2p::{Stream, StreamProtocol};
use std::io;
use std::sync::Arc;

pub(crate) const URGENT: StreamProtocol = StreamProtocol::new("/synod/urgent");
const NORMAL: StreamProtocol = StreamProtocol::new("/synod/normal");
const TRACK: StreamProtocol = StreamProtocol::new("/synod/track/1");
const OPEN: StreamProtocol = StreamProtocol::new("/synod/open");

/// The answers to a stream's name.
const ACCEPTED: u8 = 0;
const BUSY: u8 = 1;

/// Why a handshake failed.
#[derive(Debug)]
pub(crate) enum SetupError {
    Io(io::Error),
    /// There is no common version.
    Version(Hello),
    Malformed,
    /// The receiver has too many streams open.
    Busy,
}

impl From<io::Error> for SetupError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// The handshake of an inbound stream.
#[derive(Debug)]
pub(crate) struct Accept {
    pub(crate) hello: Hello,
    pub(crate) conn: Arc<Conn>,
}

pub(crate) enum Accepted {
    Lane(Lane, Stream),
    Open(String, Stream, Permit),
    Track(Stream),
    Marks(Stream),
}

impl UpgradeInfo for Accept {
    type Info = StreamProtocol;
    type InfoIter = std::array::IntoIter<StreamProtocol, 5>;

    fn protocol_info(&self) -> Self::InfoIter {
        [URGENT, NORMAL, TRACK, OPEN, marks::PROTOCOL].into_iter()
    }
}

impl InboundUpgrade<Stream> for Accept {
    type Output = Accepted;
    type Error = SetupError;
    type Future = BoxFuture<'static, Result<Accepted, SetupError>>;

    fn upgrade_inbound(self, mut stream: Stream, protocol: StreamProtocol) -> Self::Future {
        Box::pin(async move {
            if protocol == marks::PROTOCOL {
                return Ok(Accepted::Marks(stream));
            }
            if protocol == TRACK {
                return Ok(Accepted::Track(stream));
            }
            if protocol == OPEN {
                let mut length = [0];
                stream.read_exact(&mut length).await?;
                let mut name = vec![0; usize::from(length[0])];
                stream.read_exact(&mut name).await?;
                let name = String::from_utf8(name).map_err(|_| SetupError::Malformed)?;
                let permit = self.conn.streams_in.try_acquire(1);
                stream.write_all(&[if permit.is_some() { ACCEPTED } else { BUSY }]).await?;
                stream.flush().await?;
                return Ok(Accepted::Open(name, stream, permit.ok_or(SetupError::Busy)?));
            }
            let theirs = read_hello(&mut stream).await?;
            // Sent before the versions are compared, so that both sides detect a mismatch.
            stream.write_all(&self.hello.encode()).await?;
            stream.flush().await?;
            if self.hello.common(&theirs).is_none() {
                return Err(SetupError::Version(theirs));
            }
            let lane = if protocol == URGENT { Lane::Urgent } else { Lane::Normal };
            Ok(Accepted::Lane(lane, stream))
        })
    }
}

/// The handshake of an outbound stream.
#[derive(Debug)]
pub(crate) enum Open {
    Lane(Lane, Hello),
    Named(String),
    Track(usize),
    Marks,
}

pub(crate) enum Opened {
    Lane(Lane, Stream, Hello),
    Named(Stream),
    Track(usize, Stream),
    Marks(Stream),
}

impl UpgradeInfo for Open {
    type Info = StreamProtocol;
    type InfoIter = std::iter::Once<StreamProtocol>;

    fn protocol_info(&self) -> Self::InfoIter {
        std::iter::once(match self {
            Self::Lane(Lane::Urgent, _) => URGENT,
            Self::Lane(Lane::Normal, _) => NORMAL,
            Self::Named(_) => OPEN,
            Self::Track(_) => TRACK,
            Self::Marks => marks::PROTOCOL,
        })
    }
}

impl OutboundUpgrade<Stream> for Open {
    type Output = Opened;
    type Error = SetupError;
    type Future = BoxFuture<'static, Result<Opened, SetupError>>;

    fn upgrade_outbound(self, mut stream: Stream, _: StreamProtocol) -> Self::Future {
        Box::pin(async move {
            match self {
                Self::Lane(lane, ours) => {
                    stream.write_all(&ours.encode()).await?;
                    stream.flush().await?;
                    let theirs = read_hello(&mut stream).await?;
                    if ours.common(&theirs).is_none() {
                        return Err(SetupError::Version(theirs));
                    }
                    Ok(Opened::Lane(lane, stream, theirs))
                }
                Self::Marks => Ok(Opened::Marks(stream)),
                Self::Track(track) => Ok(Opened::Track(track, stream)),
                Self::Named(name) => {
                    // `Bridge::open` has checked the length.
                    let length = u8::try_from(name.len()).unwrap_or(u8::MAX);
                    stream.write_all(&[length]).await?;
                    stream.write_all(name.as_bytes()).await?;
                    stream.flush().await?;
                    let mut answer = [0];
                    stream.read_exact(&mut answer).await?;
                    if answer[0] != ACCEPTED {
                        return Err(SetupError::Busy);
                    }
                    Ok(Opened::Named(stream))
                }
            }
        })
    }
}

async fn read_hello(stream: &mut Stream) -> Result<Hello, SetupError> {
    let mut bytes = [0; HELLO_BYTES];
    stream.read_exact(&mut bytes).await?;
    let (hello, addition) = Hello::decode(&bytes).ok_or(SetupError::Malformed)?;
    stream.read_exact(&mut vec![0; addition]).await?;
    Ok(hello)
}
