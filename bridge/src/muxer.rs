//! A stream muxer that runs on a task of its own.
//!
//! libp2p polls a connection's muxer from the connection's task, and with it the handlers of all protocols each time
//! that bytes come or go. On a task of its own, the muxer wakes the reader of the stream that bytes have arrived for,
//! and the connection's task only when a stream begins or the connection ends.
//!
//! Closing returns at once. The task then has a second to send what is left.

use crate::stream_tracker::{StreamTracker, Tracked};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};
use libp2p::futures::task::AtomicWaker;
use libp2p::{Multiaddr, futures};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Sleep, sleep};

/// The most inbound streams that wait for libp2p to take them. Further ones stay in the muxer.
const MAX_INBOUND: usize = 64;
/// How long a closed connection may take to send what is left. A dead peer would take for ever.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Held by each muxer's task. When all are dropped, the receiver knows that all muxers have ended.
pub(crate) type MuxerGuard = mpsc::Sender<Infallible>;

/// The handle of a muxer's task, which libp2p uses as the muxer.
#[derive(Debug)]
pub(crate) struct SpawnedMuxer<S>(Arc<Shared<S>>);

#[derive(Debug)]
struct Shared<S> {
    state: Mutex<State<S>>,
    /// Wakes the muxer's task.
    task: AtomicWaker,
}

#[derive(Debug)]
struct State<S> {
    inbound: VecDeque<Tracked<S>>,
    /// Whether the task found no room in `inbound`.
    is_full: bool,
    /// Whether libp2p waits for an outbound stream.
    wants_outbound: bool,
    outbound: Option<Tracked<S>>,
    new_address: Option<Multiaddr>,
    /// Whether libp2p has closed the connection, which may still have bytes to send.
    is_closing: bool,
    /// Whether libp2p has dropped the handle.
    is_dropped: bool,
    /// The error of all later calls, once the connection has ended.
    ended: Option<(io::ErrorKind, String)>,
    /// Wakes libp2p's task. Only one uses the handle.
    waker: Option<Waker>,
}

impl<S: Send + 'static> SpawnedMuxer<S> {
    /// Runs a muxer on a task of the current runtime.
    pub(crate) fn start<M>(muxer: M, guard: MuxerGuard) -> Self
    where
        M: StreamMuxer<Substream = S> + Send + Unpin + 'static,
        M::Error: Send + Sync + 'static,
    {
        let state = State {
            inbound: VecDeque::new(),
            is_full: false,
            wants_outbound: false,
            outbound: None,
            new_address: None,
            is_closing: false,
            is_dropped: false,
            ended: None,
            waker: None,
        };
        let shared = Arc::new(Shared { state: Mutex::new(state), task: AtomicWaker::new() });
        let mut task = MuxerTask {
            muxer,
            shared: Arc::clone(&shared),
            streams: StreamTracker::default(),
            close_timeout: None,
            _guard: guard,
        };
        tokio::spawn(poll_fn(move |cx| task.poll(cx)));
        Self(shared)
    }

    /// Returns what `take` finds in the state, an error if the connection has ended, or else registers the waker.
    fn poll_state<T>(
        &self,
        cx: &mut Context<'_>,
        take: impl FnOnce(&mut State<S>) -> Option<T>,
    ) -> Poll<io::Result<T>> {
        let mut state = self.0.state.lock();
        if let Some(taken) = take(&mut state) {
            return Poll::Ready(Ok(taken));
        }
        if let Some((kind, why)) = &state.ended {
            return Poll::Ready(Err(io::Error::new(*kind, why.clone())));
        }
        state.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl<S> Drop for SpawnedMuxer<S> {
    fn drop(&mut self) {
        self.0.state.lock().is_dropped = true;
        self.0.task.wake();
    }
}

impl<S> StreamMuxer for SpawnedMuxer<S>
where
    S: futures::AsyncRead + futures::AsyncWrite + Send + Unpin + 'static,
{
    type Substream = Tracked<S>;
    type Error = io::Error;

    fn poll_inbound(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Tracked<S>>> {
        let mut was_full = false;
        let inbound = self.poll_state(cx, |state| {
            let stream = state.inbound.pop_front();
            was_full = stream.is_some() && std::mem::take(&mut state.is_full);
            stream
        });
        if was_full {
            self.0.task.wake();
        }
        inbound
    }

    fn poll_outbound(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<Tracked<S>>> {
        let mut is_new_request = false;
        let outbound = self.poll_state(cx, |state| {
            let stream = state.outbound.take();
            is_new_request =
                stream.is_none() && !std::mem::replace(&mut state.wants_outbound, true);
            stream
        });
        if is_new_request {
            self.0.task.wake();
        }
        outbound
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        {
            let mut state = self.0.state.lock();
            state.is_closing = true;
            let closed = (io::ErrorKind::NotConnected, "the connection is closed".to_owned());
            state.ended.get_or_insert(closed);
        }
        self.0.task.wake();
        Poll::Ready(Ok(()))
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<StreamMuxerEvent>> {
        self.poll_state(cx, |state| state.new_address.take())
            .map_ok(StreamMuxerEvent::AddressChange)
    }
}

struct MuxerTask<M: StreamMuxer> {
    muxer: M,
    shared: Arc<Shared<M::Substream>>,
    streams: StreamTracker,
    /// Set once the connection is closing.
    close_timeout: Option<Pin<Box<Sleep>>>,
    _guard: MuxerGuard,
}

impl<M> MuxerTask<M>
where
    M: StreamMuxer + Unpin,
    M::Error: Send + Sync + 'static,
{
    /// Is ready once the connection has ended.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.shared.task.register(cx.waker());
        let (is_closing, mut wants_outbound) = {
            let state = self.shared.state.lock();
            if state.is_dropped && !state.is_closing {
                return Poll::Ready(());
            }
            (state.is_closing, state.wants_outbound && state.outbound.is_none())
        };
        if is_closing {
            return self.close(cx);
        }
        loop {
            match Pin::new(&mut self.muxer).poll(cx) {
                Poll::Ready(Ok(StreamMuxerEvent::AddressChange(address))) => {
                    self.update(|state| state.new_address = Some(address));
                    continue;
                }
                Poll::Ready(Err(error)) => return self.fail(error),
                Poll::Pending => {}
            }
            if wants_outbound {
                match Pin::new(&mut self.muxer).poll_outbound(cx) {
                    Poll::Ready(Ok(stream)) => {
                        wants_outbound = false;
                        let stream = self.streams.track(stream);
                        self.update(|state| {
                            (state.wants_outbound, state.outbound) = (false, Some(stream));
                        });
                        continue;
                    }
                    Poll::Ready(Err(error)) => return self.fail(error),
                    Poll::Pending => {}
                }
            }
            if self.has_room() {
                match Pin::new(&mut self.muxer).poll_inbound(cx) {
                    Poll::Ready(Ok(stream)) => {
                        let stream = self.streams.track(stream);
                        self.update(|state| state.inbound.push_back(stream));
                        continue;
                    }
                    Poll::Ready(Err(error)) => return self.fail(error),
                    Poll::Pending => {}
                }
            }
            return Poll::Pending;
        }
    }

    /// Sends what is left, until the timeout.
    fn close(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let closed = Pin::new(&mut self.muxer).poll_close(cx).map(|_| ());
        self.streams.close_all();
        let timeout = self.close_timeout.get_or_insert_with(|| Box::pin(sleep(CLOSE_TIMEOUT)));
        if closed.is_ready() { closed } else { timeout.as_mut().poll(cx) }
    }

    /// Returns whether another inbound stream may be accepted. If not, taking one wakes this task.
    fn has_room(&self) -> bool {
        let mut state = self.shared.state.lock();
        state.is_full = state.inbound.len() >= MAX_INBOUND;
        !state.is_full
    }

    fn fail(&self, error: M::Error) -> Poll<()> {
        self.update(|state| state.ended = Some(kind_and_text(&error)));
        Poll::Ready(())
    }

    /// Changes the state and wakes libp2p's task.
    fn update(&self, change: impl FnOnce(&mut State<M::Substream>)) {
        let waker = {
            let mut state = self.shared.state.lock();
            change(&mut state);
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

/// Returns an error in a form that can be reported more than once. The kind is that of the innermost I/O error.
fn kind_and_text(error: &(dyn std::error::Error + 'static)) -> (io::ErrorKind, String) {
    let mut kind = io::ErrorKind::Other;
    let mut source = Some(error);
    while let Some(cause) = source {
        if let Some(io) = cause.downcast_ref::<io::Error>() {
            kind = io.kind();
        }
        source = cause.source();
    }
    (kind, error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use libp2p::core::upgrade::{InboundConnectionUpgrade as _, OutboundConnectionUpgrade as _};
    use libp2p::futures::{AsyncReadExt as _, AsyncWriteExt as _, FutureExt as _};
    use libp2p::{tcp, yamux};
    use tokio::sync::mpsc::error::TryRecvError;
    use tokio::task::JoinSet;
    use tokio::time::timeout;

    const LIMIT: Duration = Duration::from_secs(10);

    type End = SpawnedMuxer<<yamux::Muxer<tcp::tokio::TcpStream> as StreamMuxer>::Substream>;
    type Stream = <End as StreamMuxer>::Substream;

    /// Returns both ends of a connection: that which dialed and that which accepted it.
    async fn ends() -> (End, End) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (dialer, acceptor) =
            tokio::join!(tokio::net::TcpStream::connect(address), listener.accept());
        let (dialer, acceptor) =
            (tcp::tokio::TcpStream(dialer.unwrap()), tcp::tokio::TcpStream(acceptor.unwrap().0));
        let config = yamux::Config::default;
        let dialer = config().upgrade_outbound(dialer, "").await.unwrap();
        let acceptor = config().upgrade_inbound(acceptor, "").await.unwrap();
        let guard = mpsc::channel(1).0;
        (SpawnedMuxer::start(dialer, guard.clone()), SpawnedMuxer::start(acceptor, guard))
    }

    async fn open(end: &mut End) -> io::Result<Stream> {
        poll_fn(|cx| Pin::new(&mut *end).poll_outbound(cx)).await
    }

    async fn accept(end: &mut End) -> io::Result<Stream> {
        poll_fn(|cx| Pin::new(&mut *end).poll_inbound(cx)).await
    }

    #[tokio::test]
    async fn more_streams_than_may_wait_come_all_the_same() {
        let (mut dialer, mut acceptor) = ends().await;
        let count = u8::try_from(2 * MAX_INBOUND).unwrap();
        let mut kept = Vec::new();
        for n in 0..count {
            let mut stream = open(&mut dialer).await.unwrap();
            stream.write_all(&[n]).await.unwrap();
            stream.flush().await.unwrap();
            kept.push(stream);
        }
        for n in 0..count {
            let mut stream = accept(&mut acceptor).await.unwrap();
            let mut byte = [0];
            stream.read_exact(&mut byte).await.unwrap();
            assert_eq!(byte, [n]);
            stream.write_all(&[n]).await.unwrap();
            stream.flush().await.unwrap();
            kept[usize::from(n)].read_exact(&mut byte).await.unwrap();
            assert_eq!(byte, [n]);
        }
    }

    #[tokio::test]
    async fn who_is_let_go_ends_for_both_and_whoever_reads_is_woken() {
        let (mut dialer, mut acceptor) = ends().await;
        let mut stream = open(&mut dialer).await.unwrap();
        stream.write_all(&[1]).await.unwrap();
        stream.flush().await.unwrap();
        let mut other = accept(&mut acceptor).await.unwrap();
        let reading = tokio::spawn(async move { other.read_to_end(&mut Vec::new()).await });
        drop(dialer);
        assert!(accept(&mut acceptor).await.is_err());
        assert!(open(&mut acceptor).await.is_err());
        // The first byte was there; then an end, or that the connection is gone.
        assert!(reading.await.unwrap().map_or(true, |read| read == 1));
        let written = async {
            stream.write_all(&[2]).await?;
            stream.flush().await
        };
        assert!(written.await.is_err());
    }

    #[tokio::test]
    async fn closing_is_told_to_both() {
        let (mut dialer, mut acceptor) = ends().await;
        poll_fn(|cx| Pin::new(&mut dialer).poll_close(cx)).await.unwrap();
        assert!(accept(&mut acceptor).await.is_err());
        assert!(open(&mut dialer).await.is_err());
    }

    #[tokio::test]
    async fn who_closes_a_connection_waits_for_none_of_its_streams_any_more() {
        let (mut dialer, mut acceptor) = ends().await;
        let mut stream = open(&mut dialer).await.unwrap();
        stream.write_all(&[1]).await.unwrap();
        stream.flush().await.unwrap();
        let _other = accept(&mut acceptor).await.unwrap();
        let (mut reads, mut writes) = stream.split();
        let reading = tokio::spawn(async move { reads.read_exact(&mut [0]).await });
        // The other end is not read, so this soon waits for room.
        let writing = tokio::spawn(async move { writes.write_all(&vec![0; 1 << 20]).await });
        sleep(LIMIT / 100).await;
        poll_fn(|cx| Pin::new(&mut dialer).poll_close(cx)).await.unwrap();
        assert!(timeout(LIMIT, reading).await.expect("it reads for ever").unwrap().is_err());
        assert!(timeout(LIMIT, writing).await.expect("it writes for ever").unwrap().is_err());
    }

    #[tokio::test]
    async fn closing_takes_a_second_where_nobody_takes_what_is_left() {
        let (mut dialer, _silent, mut guard) = silent().await;
        // More than the sockets at both ends hold.
        let mut writing = JoinSet::new();
        for _ in 0..100 {
            let mut stream = open(&mut dialer).await.unwrap();
            writing.spawn(async move { stream.write_all(&vec![0; 1 << 20]).await });
        }
        sleep(LIMIT / 20).await;
        let closing = poll_fn(|cx| Pin::new(&mut dialer).poll_close(cx));
        assert!(closing.now_or_never().expect("closing must return at once").is_ok());
        drop(dialer);
        assert!(
            guard.try_recv() == Err(TryRecvError::Empty),
            "the task must try to send what is left"
        );
        let ended = timeout(LIMIT, guard.recv()).await;
        assert_eq!(ended.expect("closing must time out"), None);
        while let Some(written) = writing.join_next().await {
            assert!(written.unwrap().is_err());
        }
    }

    #[tokio::test]
    async fn what_was_written_before_a_connection_is_closed_arrives() {
        let (mut dialer, mut acceptor) = ends().await;
        let mut stream = open(&mut dialer).await.unwrap();
        stream.write_all(&[7; 100_000]).await.unwrap();
        stream.flush().await.unwrap();
        poll_fn(|cx| Pin::new(&mut dialer).poll_close(cx)).await.unwrap();
        drop((stream, dialer));
        let mut read = vec![0; 100_000];
        accept(&mut acceptor).await.unwrap().read_exact(&mut read).await.unwrap();
        assert!(read.iter().all(|byte| *byte == 7));
    }

    /// Returns an end of a connection, a peer that never reads, and a receiver that is closed when the muxer ends.
    async fn silent() -> (End, tokio::net::TcpStream, mpsc::Receiver<Infallible>) {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (dialer, acceptor) =
            tokio::join!(tokio::net::TcpStream::connect(address), listener.accept());
        let dialer = tcp::tokio::TcpStream(dialer.unwrap());
        let dialer = yamux::Config::default().upgrade_outbound(dialer, "").await.unwrap();
        let (guard, ended) = mpsc::channel(1);
        (SpawnedMuxer::start(dialer, guard), acceptor.unwrap().0, ended)
    }
}
