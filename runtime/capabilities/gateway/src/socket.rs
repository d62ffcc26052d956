//! The WebSocket of a page, from its first message to its end.

use crate::outbox::Outbox;
use crate::pages::{Pages, Relays};
use crate::session::Session;
use crate::wire::{Dialect, HELLO, Reply, Request};
use axum::extract::ws::{Message, WebSocket};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout, timeout_at};

/// How long a page may take to start, to read a message, or to answer a ping.
const PATIENCE: Duration = Duration::from_secs(60);
const PING_INTERVAL: Duration = Duration::from_secs(54);
/// How long a page has to read why it is closed. Closing with unread bytes would destroy that on its way.
const LINGER_TIME: Duration = Duration::from_secs(1);
const ONLY_BINARY: &str = "messages must be binary, and this one is text";

/// Serves a page until it goes, or `expired` ends.
pub(crate) async fn serve(
    mut socket: WebSocket,
    pages: Arc<Pages>,
    relays: Relays,
    mut expired: BoxFuture<'static, ()>,
) {
    if socket.send(Message::binary(&HELLO[..])).await.is_err() {
        return;
    }
    let (sink, source) = socket.split();
    let mut reader = Reader { source, deadline: Instant::now() + PATIENCE, is_broken: false };
    let first = match reader.receive().await {
        Received::Binary(first) => Ok(first),
        Received::Text => Err(ONLY_BINARY.to_owned()),
        Received::Broken(why) => Err(why),
        Received::End => return,
    };
    let (outbox, sent) = Outbox::new(first.as_deref().map_or(Dialect::One, Dialect::of));
    let dialect = outbox.dialect;
    let mut writer = Writer { sink, sent };
    let mut session = None;
    let read = async {
        let Request::Start { port, key } = dialect.decode(&first?)? else {
            return Err("the first message has to be Start".to_owned());
        };
        let started = Session::start(pages, (&key, port), relays, outbox.clone()).await?;
        follow(&mut reader, session.insert(started), &outbox).await
    };
    let ended = tokio::select! {
        read = read => read,
        () = writer.run() => Ok(()),
        () = &mut expired => Err("the token is not valid any more".to_owned()),
    };
    let last = ended.err().map(|why| dialect.encode(Reply::Error(&why)));
    let closed = async {
        if let Some(session) = session {
            session.close().await;
        }
    };
    let told = async move {
        if writer.close(last).await {
            drop(timeout(LINGER_TIME, reader.linger()).await);
        }
    };
    tokio::join!(closed, told);
}

enum Received {
    Binary(Bytes),
    Text,
    Broken(String),
    End,
}

struct Reader {
    source: SplitStream<WebSocket>,
    /// When the page counts as silent. Each sign of life puts it off.
    deadline: Instant,
    is_broken: bool,
}

impl Reader {
    /// Waits for a message. Nothing is lost if it is cancelled.
    async fn receive(&mut self) -> Received {
        loop {
            let Ok(message) = timeout_at(self.deadline, self.source.next()).await else {
                return Received::Broken("timeout: the page did not answer a ping".to_owned());
            };
            self.deadline = Instant::now() + PING_INTERVAL + PATIENCE;
            return match message {
                Some(Ok(Message::Binary(message))) => Received::Binary(message),
                Some(Ok(Message::Text(_))) => Received::Text,
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
                Some(Ok(Message::Close(_))) | None => Received::End,
                Some(Err(error)) => {
                    self.is_broken = true;
                    Received::Broken(error.to_string())
                }
            };
        }
    }

    /// Waits until the page has closed the socket, too. Of a broken one that is never known.
    async fn linger(&mut self) {
        while !self.is_broken {
            if matches!(self.receive().await, Received::End) {
                return;
            }
        }
        std::future::pending().await
    }
}

/// Follows the page and its peers. Fails with what the page is told last.
async fn follow(reader: &mut Reader, session: &mut Session, outbox: &Outbox) -> Result<(), String> {
    loop {
        tokio::select! {
            event = session.next() => session.handle_event(event).await,
            received = reader.receive() => match received {
                Received::Binary(message) => session.handle_message(&message).await?,
                Received::Text => outbox.send(Reply::Error(ONLY_BINARY)).await,
                Received::Broken(why) => return Err(why),
                Received::End => return Ok(()),
            },
        }
    }
}

struct Writer {
    sink: SplitSink<WebSocket, Message>,
    sent: mpsc::Receiver<Bytes>,
}

impl Writer {
    /// Writes to the page until that fails or takes too long.
    async fn run(&mut self) {
        let mut pings = interval(PING_INTERVAL);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        pings.reset();
        loop {
            let message = tokio::select! {
                Some(message) = self.sent.recv() => Message::Binary(message),
                _ = pings.tick() => Message::Ping(Bytes::new()),
            };
            // Messages that wait together are written together.
            let is_last = self.sent.is_empty();
            let written = async {
                self.sink.feed(message).await?;
                if is_last { self.sink.flush().await } else { Ok(()) }
            };
            if !matches!(timeout(PATIENCE, written).await, Ok(Ok(()))) {
                return;
            }
        }
    }

    /// Writes what waits and then the last message, if there is one, and closes the socket. Returns whether the page
    /// has such a message to read.
    async fn close(&mut self, last: Option<Bytes>) -> bool {
        self.sent.close();
        let has_last = last.is_some();
        let written = async {
            if let Some(last) = last {
                while let Ok(message) = self.sent.try_recv() {
                    self.sink.feed(Message::Binary(message)).await?;
                }
                self.sink.feed(Message::Binary(last)).await?;
            }
            self.sink.close().await
        };
        matches!(timeout(LINGER_TIME, written).await, Ok(Ok(()))) && has_last
    }
}
