//! The task that moves the messages of a connection.
//!
//! libp2p's connection task could do it, but each time that it is woken it polls the handlers of all protocols and
//! compares the protocols that they support, which costs more than a message does.

use crate::conn::{Conn, ConnState};
use crate::lane::{LaneError, LaneReports, Reader, Writer};
use crate::report::{Report, Shared};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::task::AbortHandle;

/// The size of the read buffer: that of a multiplexer's frame.
const READ_BYTES: usize = 16 << 10;

/// What a connection's handler and the task of its lanes pass to each other.
#[derive(Debug, Default)]
struct Exchange {
    /// Lanes that have been set up and that the task has yet to take.
    writers: Vec<Writer>,
    readers: Vec<Reader>,
    reports: LaneReports,
}

/// The task of a connection's lanes. Dropping this ends it.
#[derive(Debug)]
pub(crate) struct LaneTask {
    task: AbortHandle,
    exchange: Arc<Mutex<Exchange>>,
}

impl LaneTask {
    /// Starts the task. Needs a runtime.
    pub(crate) fn start(conn: &Arc<Conn>, shared: &Arc<Shared>) -> Self {
        let exchange = Arc::default();
        let mut driver = LaneDriver {
            exchange: Arc::clone(&exchange),
            conn: Arc::clone(conn),
            shared: Arc::clone(shared),
            writers: Vec::new(),
            readers: Vec::new(),
            buffer: vec![0; READ_BYTES].into_boxed_slice(),
        };
        Self { task: tokio::spawn(poll_fn(move |cx| driver.poll(cx))).abort_handle(), exchange }
    }

    pub(crate) fn add_writer(&self, writer: Writer) {
        self.exchange.lock().writers.push(writer);
    }

    pub(crate) fn add_reader(&self, reader: Reader) {
        self.exchange.lock().readers.push(reader);
    }

    pub(crate) fn take_reports(&self) -> impl Iterator<Item = Report> {
        let reports = std::mem::take(&mut self.exchange.lock().reports);
        let ack = reports.has_beacon_ack.then_some(Report::BeaconAck);
        let peers = reports.peers.map(Report::Peers);
        let duplicate = reports.duplicate.map(Report::Duplicate);
        [ack, peers, duplicate, reports.error.map(Report::from)].into_iter().flatten()
    }
}

impl Drop for LaneTask {
    fn drop(&mut self) {
        self.task.abort();
    }
}

struct LaneDriver {
    exchange: Arc<Mutex<Exchange>>,
    conn: Arc<Conn>,
    shared: Arc<Shared>,
    writers: Vec<Writer>,
    readers: Vec<Reader>,
    buffer: Box<[u8]>,
}

impl LaneDriver {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.conn.lanes_waker.register(cx.waker());
        {
            let mut inner = self.exchange.lock();
            self.writers.append(&mut inner.writers);
            self.readers.append(&mut inner.readers);
        }
        // No message may be delivered before `Event::Connected`.
        if self.conn.state() == ConnState::Pending {
            return Poll::Pending;
        }
        let mut new = LaneReports::default();
        new.error = self.move_messages(cx, &mut new).err();
        let has_ended = new.error.is_some();
        if has_ended || new.has_beacon_ack || new.peers.is_some() || new.duplicate.is_some() {
            let mut inner = self.exchange.lock();
            let reports = &mut inner.reports;
            reports.has_beacon_ack |= new.has_beacon_ack;
            reports.peers = new.peers.or(reports.peers.take());
            reports.duplicate = new.duplicate.or(reports.duplicate.take());
            reports.error = new.error;
            drop(inner);
            self.conn.waker.wake();
        }
        if has_ended { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Reads before it writes, so that replies that are sent at once leave in the same turn.
    fn move_messages(
        &mut self,
        cx: &mut Context<'_>,
        reports: &mut LaneReports,
    ) -> Result<(), LaneError> {
        let (counters, deliver) = (&self.shared.counters, &*self.shared.deliver);
        let may_read = self.conn.state() == ConnState::Open;
        for reader in self.readers.iter_mut().filter(|_| may_read) {
            reader.poll(cx, &mut self.buffer, &self.conn, counters, deliver, reports)?;
        }
        for writer in &mut self.writers {
            writer.poll(cx, &self.conn, counters)?;
        }
        Ok(())
    }
}
