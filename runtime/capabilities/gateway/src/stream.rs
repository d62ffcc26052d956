//! Carries the bytes of one libp2p stream to and from its page.

use crate::outbox::Outbox;
use crate::wire::{MAX_DATA, Reply};
use bytes::Bytes;
use futures_util::io::{BufReader, copy, sink};
use futures_util::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use std::io::{self, ErrorKind};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// What is read at first, so that idle streams are small, and at most.
const READ_BYTES: (usize, usize) = (4 << 10, 64 << 10);

/// Who has ended a stream.
pub(crate) enum End {
    Page,
    Peer,
    Error(io::Error),
}

impl End {
    /// What the page is told.
    pub(crate) fn reason(&self) -> String {
        match self {
            Self::Page => String::new(),
            Self::Peer => "EOF".to_owned(),
            Self::Error(error) => error.to_string(),
        }
    }
}

/// Carries a stream until it ends, or `writes` does.
pub(crate) async fn carry(
    id: u64,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    has_frames: bool,
    mut writes: mpsc::Receiver<Bytes>,
    outbox: &Outbox,
    patience: Duration,
) -> End {
    let (reader, mut writer) = stream.split();
    let read = async {
        match has_frames {
            true => read_frames(id, reader, outbox).await,
            false => read_chunks(id, reader, outbox).await,
        }
    };
    let ended = tokio::select! {
        read = read => read.map(|()| End::Peer),
        written = write(&mut writer, has_frames, &mut writes, patience) => written.map(|()| End::Page),
    };
    drop(writes);
    // A stream that is dropped before it is closed is reset, and its peer may lose what it has not read yet.
    if ended.is_ok() {
        drop(timeout(patience, writer.close()).await);
    }
    ended.unwrap_or_else(End::Error)
}

/// Waits until the peer has closed its end, too. Only that shows that it has all: a connection that ends sooner may lose
/// what is on its way.
pub(crate) async fn linger(stream: impl AsyncRead, patience: Duration) {
    drop(timeout(patience, copy(stream, &mut sink())).await);
}

async fn read_chunks(
    id: u64,
    mut reader: impl AsyncRead + Unpin,
    outbox: &Outbox,
) -> io::Result<()> {
    let mut buffer = vec![0; READ_BYTES.0];
    loop {
        let count = reader.read(&mut buffer).await?;
        if count == 0 {
            return Ok(());
        }
        outbox.send(Reply::Data(id, &buffer[..count])).await;
        if count == buffer.len() {
            buffer.resize(READ_BYTES.1, 0);
        }
    }
}

async fn read_frames(id: u64, reader: impl AsyncRead + Unpin, outbox: &Outbox) -> io::Result<()> {
    let cut_off = || io::Error::new(ErrorKind::UnexpectedEof, "the stream ends within a frame");
    let mut reader = BufReader::with_capacity(READ_BYTES.0, reader);
    while !reader.fill_buf().await?.is_empty() {
        let mut length = [0; 4];
        reader.read_exact(&mut length).await.map_err(|e| match e.kind() {
            ErrorKind::UnexpectedEof => cut_off(),
            _ => e,
        })?;
        let length = u32::from_be_bytes(length) as usize;
        if length > MAX_DATA {
            return Err(io::Error::other(format!(
                "the peer sends a frame of {length} bytes, and the limit is {MAX_DATA}: does it use frames?"
            )));
        }
        // It grows with what really comes.
        let mut frame = Vec::with_capacity(length.min(READ_BYTES.1));
        if (&mut reader).take(length as u64).read_to_end(&mut frame).await? < length {
            return Err(cut_off());
        }
        outbox.send(Reply::Data(id, &frame)).await;
    }
    Ok(())
}

/// Writes until the page closes the stream. Fails if the peer reads nothing for too long.
async fn write(
    writer: &mut (impl AsyncWrite + Unpin),
    has_frames: bool,
    writes: &mut mpsc::Receiver<Bytes>,
    patience: Duration,
) -> io::Result<()> {
    let mut is_broken = false;
    while let Some(data) = writes.recv().await {
        // What the peer has sent before it went is still read, and the reader finds the end.
        if is_broken {
            continue;
        }
        let data = match has_frames {
            true => [&(data.len() as u32).to_be_bytes()[..], &data].concat().into(),
            false => data,
        };
        let written = async {
            writer.write_all(&data).await?;
            writer.flush().await
        };
        let seconds = patience.as_secs_f64();
        let late = |_| io::Error::other(format!("the peer has read nothing for {seconds} s"));
        is_broken = timeout(patience, written).await.map_err(late)?.is_err();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Dialect;
    use std::pin::Pin;
    use std::task::{Context, Poll};

    /// A peer that sends these bytes, ends if it is told to, and reads nothing.
    struct Deaf(&'static [u8], bool);

    impl AsyncRead for Deaf {
        fn poll_read(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            to: &mut [u8],
        ) -> Poll<io::Result<usize>> {
            match self.0.is_empty() && !self.1 {
                true => Poll::Pending,
                false => Pin::new(&mut self.0).poll_read(cx, to),
            }
        }
    }

    impl AsyncWrite for Deaf {
        fn poll_write(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &[u8],
        ) -> Poll<io::Result<usize>> {
            Poll::Pending
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    /// Returns what the page gets, each as its type and what follows the id.
    async fn carried(peer: Deaf) -> Vec<(u8, String)> {
        let ((outbox, mut sent), (page, writes)) = (Outbox::new(Dialect::One), mpsc::channel(1));
        page.send(Bytes::from("hello")).await.unwrap();
        let end = carry(0, peer, true, writes, &outbox, Duration::from_millis(100)).await;
        outbox.send(Reply::Closed(0, &end.reason())).await;
        let all = std::iter::from_fn(|| sent.try_recv().ok());
        all.map(|message| (message[0], String::from_utf8_lossy(&message[9..]).into_owned()))
            .collect()
    }

    #[tokio::test]
    async fn each_end_of_a_stream_has_its_reason() {
        let data = || (4, "ab".to_owned());
        let ended = |why: &str| [data(), (3, why.to_owned())];
        assert_eq!(carried(Deaf(b"\0\0\0\x02ab", true)).await, ended("EOF"));
        for cut in [&b"\0\0\0\x02ab\0\0"[..], b"\0\0\0\x02ab\0\0\0\x02a"] {
            assert_eq!(carried(Deaf(cut, true)).await, ended("the stream ends within a frame"));
        }
        let silent = carried(Deaf(b"\0\0\0\x02ab", false)).await;
        assert_eq!(silent, ended("the peer has read nothing for 0.1 s"));
        let large = carried(Deaf(b"GET / HTTP", false)).await;
        assert!(large[0].1.contains("does it use frames?"), "{large:?}");
    }
}
