//! `synod bench gateway`: two pages that speak through their hosts, and many that are held.

use crate::{Latencies, Process, Report, allow_files, resident};
use bytes::Bytes;
use clap::Args;
use futures_util::{SinkExt, StreamExt};
use std::process::Stdio;
use std::time::{Duration, Instant};
use synod_cli::{Failure, units};
use synod_gateway::HELLO;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

const PROTOCOL: &[u8] = b"/x/bench";
const MESSAGE_BYTES: usize = 64 << 10;
const ROUND_TRIPS: usize = 2000;

/// Measure the gateway's throughput between two pages, and the cost of many open pages
#[derive(Debug, Args)]
pub(crate) struct Bench {
    /// Number of open pages, each with a stream to the previous page
    #[arg(long, value_name = "N", default_value_t = 500)]
    pages: usize,
    /// How long to send data
    #[arg(long, value_name = "TIME", default_value = "3s",
          value_parser = units::milliseconds_with_unit)]
    time: u64,
}

impl Bench {
    pub(crate) async fn run(self, report: &mut Report) -> Result<(), Failure> {
        allow_files()?;
        let (at, gateway) = start()?;
        let (pid, time) = (gateway.0.id(), Duration::from_millis(self.time));
        let (mut one, mut other) = (Page::open(&at).await?, Page::open(&at).await?);
        let ids = one.connect(&mut other).await?;
        let mut trips = Latencies::default();
        for _ in 0..ROUND_TRIPS {
            let began = Instant::now();
            one.tell(ids.0, &mut other).await?;
            other.tell(ids.1, &mut one).await?;
            trips.add(began.elapsed());
        }
        report.latencies("round trip between two pages", &mut trips)?;
        let rate = pour(&mut one, ids.0, &mut other, time).await?;
        report.figure("bytes between two pages", rate, "Mbit/s")?;
        report.figure(
            "  floor: one TCP connection",
            floor(time).await.map_err(failed)?,
            "Mbit/s",
        )?;

        let (before, began) = (resident(pid).unwrap_or_default(), Instant::now());
        let (mut pages, mut streams) = (vec![Page::open(&at).await?], Vec::new());
        while let Some(last) = pages.last_mut().filter(|_| streams.len() + 1 < self.pages) {
            let mut page = Page::open(&at).await?;
            streams.push(page.connect(last).await?.0);
            pages.push(page);
        }
        let took = began.elapsed().as_secs_f64() * 1e3 / pages.len() as f64;
        // All are still there.
        for (n, id) in streams.into_iter().enumerate() {
            if let [last, page, ..] = &mut pages[n..] {
                page.tell(id, last).await?;
            }
        }
        let each =
            resident(pid).unwrap_or_default().saturating_sub(before) as f64 / pages.len() as f64;
        report.figure("pages that are held", pages.len() as f64, "pages")?;
        report.figure("  memory of each", each / 1e3, "KB")?;
        report.figure("  time to start and connect one", took, "ms")
    }
}

/// Starts a gateway. Returns its address and its process.
fn start() -> Result<(String, Process), Failure> {
    let mut command = std::process::Command::new(std::env::current_exe().map_err(failed)?);
    command.args([
        "gateway",
        "--addr",
        "127.0.0.1",
        "--port",
        "0",
        "--listen",
        "/ip4/127.0.0.1/tcp/0",
    ]);
    command.args(["--listen", "/ip4/127.0.0.1/udp/0/quic-v1"]).env_remove("SYNOD_JSON");
    let mut gateway = Process::start(command.stdout(Stdio::piped())).map_err(failed)?;
    let link = gateway.first_line().map_err(failed)?;
    let at = link.trim_end().split('/').nth(2);
    Ok((at.ok_or_else(|| failed("it has not started"))?.to_owned(), gateway))
}

/// Sends for a time, and returns the megabits a second that have arrived.
async fn pour(from: &mut Page, id: u64, to: &mut Page, time: Duration) -> Result<f64, Failure> {
    let (message, began) = (data(id, MESSAGE_BYTES), Instant::now());
    let send = async {
        while began.elapsed() < time {
            from.send(message.clone()).await?;
        }
        from.send(data(id, 1)).await
    };
    let receive = async {
        let mut bytes = 0;
        while to.expect(4).await?.len() == message.len() {
            bytes += MESSAGE_BYTES;
        }
        Ok(bytes)
    };
    let ((), bytes) = tokio::try_join!(send, receive)?;
    Ok(megabits(bytes, began))
}

async fn floor(time: Duration) -> std::io::Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut from = TcpStream::connect(listener.local_addr()?).await?;
    let ((mut to, _), began) = (listener.accept().await?, Instant::now());
    let send = async move {
        while began.elapsed() < time {
            from.write_all(&[0; MESSAGE_BYTES]).await?;
        }
        Ok::<_, std::io::Error>(())
    };
    let receive = async {
        let (mut bytes, mut buffer) = (0, vec![0; MESSAGE_BYTES]);
        while let count @ 1.. = to.read(&mut buffer).await? {
            bytes += count;
        }
        Ok(bytes)
    };
    let ((), bytes) = tokio::try_join!(send, receive)?;
    Ok(megabits(bytes, began))
}

fn megabits(bytes: usize, since: Instant) -> f64 {
    bytes as f64 * 8e-6 / since.elapsed().as_secs_f64()
}

fn data(id: u64, size: usize) -> Bytes {
    [&[4], &id.to_be_bytes()[..], &vec![1; size]].concat().into()
}

/// A client of the dialect 1 that listens.
struct Page {
    socket: WebSocketStream<TcpStream>,
    peer: Bytes,
}

impl Page {
    async fn open(at: &str) -> Result<Self, Failure> {
        let stream = TcpStream::connect(at).await.map_err(failed)?;
        stream.set_nodelay(true).map_err(failed)?;
        let (socket, _) =
            client_async(format!("ws://{at}/libp2p"), stream).await.map_err(failed)?;
        let mut page = Self { socket, peer: Bytes::new() };
        page.expect(HELLO[0]).await?;
        page.send(Bytes::from_static(&[0])).await?;
        let identify = page.expect(1).await?;
        page.peer = identify.slice(4..4 + usize::from(identify[3]));
        page.send([&[1, 1], PROTOCOL].concat().into()).await?;
        page.expect(10).await?;
        Ok(page)
    }

    /// Opens a stream. Returns its ids here and there.
    async fn connect(&mut self, to: &mut Self) -> Result<(u64, u64), Failure> {
        self.send([&[5, 1, 0, 0, PROTOCOL.len() as u8], PROTOCOL, &to.peer].concat().into())
            .await?;
        let id = |message: Bytes| bytes::Buf::get_u64(&mut message.slice(1..));
        Ok((id(self.expect(7).await?), id(to.expect(2).await?)))
    }

    /// Sends a small message, and waits until it has arrived.
    async fn tell(&mut self, id: u64, to: &mut Self) -> Result<(), Failure> {
        self.send(data(id, 100)).await?;
        to.expect(4).await.map(drop)
    }

    async fn send(&mut self, message: Bytes) -> Result<(), Failure> {
        self.socket.send(Message::Binary(message)).await.map_err(failed)
    }

    async fn expect(&mut self, kind: u8) -> Result<Bytes, Failure> {
        loop {
            match self
                .socket
                .next()
                .await
                .ok_or_else(|| failed("it closed a page's connection"))?
                .map_err(failed)?
            {
                Message::Binary(message) if message.first() == Some(&kind) => return Ok(message),
                Message::Binary(other) => return Err(failed(other.escape_ascii())),
                _ => {}
            }
        }
    }
}

fn failed(why: impl std::fmt::Display) -> Failure {
    Failure::error(format!("the gateway: {why}"))
}
