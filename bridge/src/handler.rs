//! The handler of a connection, which sets up its lanes and streams. [`LaneTask`] moves the messages.

use crate::budget::Permit;
use crate::conn::{Conn, ConnState, OpenError, StreamRequest};
use crate::event::{Event, Refusal};
use crate::frame::Lane;
use crate::lane::{Reader, Writer};
use crate::lane_task::LaneTask;
use crate::limits::{MAX_TRACKS, SETUP_TIMEOUT};
use crate::pacing::{exempt, marks};
use crate::report::{Report, Shared};
use crate::stream::Stream;
use crate::upgrade::{Accept, Accepted, Open, Opened, SetupError};
use libp2p::swarm::handler::{
    ConnectionEvent, ConnectionHandler, ConnectionHandlerEvent, DialUpgradeError,
    FullyNegotiatedInbound, FullyNegotiatedOutbound, ListenUpgradeError,
};
use libp2p::swarm::{StreamUpgradeError, SubstreamProtocol};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

/// What an outbound stream is for.
pub(crate) enum Purpose {
    Lane,
    Marks,
    Track(usize),
    Request { permit: Permit, reply: oneshot::Sender<Result<Stream, OpenError>> },
}

pub(crate) struct Handler {
    conn: Arc<Conn>,
    shared: Arc<Shared>,
    lanes_to_open: VecDeque<Lane>,
    has_outbound: [bool; 2],
    has_inbound: [bool; 2],
    /// Of the normal lane, with the first.
    inbound_tracks: usize,
    lanes: LaneTask,
    /// The tasks that send and answer marks. They end with the handler.
    marks: JoinSet<std::io::Result<()>>,
    has_requested_marks: bool,
    answers_marks: bool,
    incoming: VecDeque<(String, libp2p::Stream, Permit)>,
    reports: VecDeque<Report>,
    /// False once a lane could not be opened, so that libp2p closes the connection when it is idle. That of a guest
    /// who has dialed stays.
    keep_alive: bool,
}

impl Handler {
    pub(crate) fn new(conn: Arc<Conn>, shared: Arc<Shared>) -> Self {
        let established = Report::Established(Arc::clone(&conn));
        Self {
            lanes: LaneTask::start(&conn, &shared),
            conn,
            shared,
            lanes_to_open: Lane::ALL.into(),
            has_outbound: [false; 2],
            has_inbound: [false; 2],
            inbound_tracks: 1,
            marks: JoinSet::new(),
            has_requested_marks: false,
            answers_marks: false,
            incoming: VecDeque::new(),
            reports: [established].into(),
            keep_alive: true,
        }
    }

    fn deliver_streams(&mut self) {
        for (name, stream, permit) in self.incoming.drain(..) {
            let counters = &self.shared.counters;
            counters.add(&counters.streams_in, 1);
            let stream = self.conn.stream(stream, permit);
            self.shared.deliver.deliver(Event::Incoming { peer: self.conn.peer, name, stream });
        }
    }

    fn on_opened(&mut self, opened: Opened, purpose: Purpose) {
        match (opened, purpose) {
            (Opened::Marks(stream), _) => drop(self.marks.spawn(marks::send(stream))),
            (Opened::Lane(lane, mut stream, hello), _) => {
                if lane == Lane::Urgent
                    && let Some(pacer) = exempt(&mut stream)
                {
                    self.conn.pacer.get_or_init(|| pacer);
                }
                self.has_outbound[lane as usize] = true;
                self.lanes.add_writer(Writer::new(stream, lane, 0));
                self.conn.lanes_waker.wake();
                if self.has_outbound == [true; 2] {
                    self.reports.push_back(Report::Ready(hello));
                }
            }
            (Opened::Track(track, stream), _) => {
                self.lanes.add_writer(Writer::new(stream, Lane::Normal, track));
                self.conn.lanes_waker.wake();
            }
            (Opened::Named(stream), Purpose::Request { permit, reply }) => {
                let counters = &self.shared.counters;
                counters.add(&counters.streams_out, 1);
                // If the caller no longer waits, this drops the stream.
                let _ = reply.send(Ok(self.conn.stream(stream, permit)));
            }
            (Opened::Named(_), Purpose::Lane | Purpose::Marks | Purpose::Track(_)) => {}
        }
    }

    fn on_open_failed(&mut self, error: StreamUpgradeError<SetupError>, purpose: Purpose) {
        match purpose {
            // Guests know neither marks nor tracks.
            Purpose::Marks => {}
            Purpose::Track(track) => {
                self.conn.out[Lane::Normal as usize].give_up(track);
                self.conn.lanes_waker.wake();
            }
            Purpose::Lane => {
                let is_guest = matches!(error, StreamUpgradeError::NegotiationFailed);
                self.keep_alive &= is_guest && self.conn.inbound;
                self.reports.push_back(match error {
                    StreamUpgradeError::NegotiationFailed => Report::NotSynod,
                    StreamUpgradeError::Apply(error) => self.setup_report(error),
                    StreamUpgradeError::Timeout => {
                        Report::Broken("the peer did not answer in time".into())
                    }
                    StreamUpgradeError::Io(error) => Report::Broken(error.to_string()),
                });
            }
            Purpose::Request { reply, .. } => {
                let error = match error {
                    StreamUpgradeError::Apply(SetupError::Busy) => OpenError::Busy,
                    StreamUpgradeError::Apply(SetupError::Io(error))
                    | StreamUpgradeError::Io(error) => OpenError::Failed(error.to_string()),
                    StreamUpgradeError::Timeout => {
                        OpenError::Failed("the peer did not answer in time".into())
                    }
                    _ => OpenError::Failed("the peer speaks another protocol".into()),
                };
                let _ = reply.send(Err(error));
            }
        }
    }

    fn setup_report(&self, error: SetupError) -> Report {
        match error {
            SetupError::Io(error) => Report::Broken(error.to_string()),
            SetupError::Malformed => Report::Refused(Refusal::Malformed),
            SetupError::Busy => Report::Refused(Refusal::TooManyStreams),
            SetupError::Version(theirs) => Report::Refused(Refusal::Version {
                theirs: theirs.versions,
                ours: self.shared.hello.versions.clone(),
            }),
        }
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = Infallible;
    type ToBehaviour = Report;
    type InboundProtocol = Accept;
    type OutboundProtocol = Open;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = Purpose;

    fn listen_protocol(&self) -> SubstreamProtocol<Accept> {
        let accept = Accept { hello: self.shared.hello.clone(), conn: Arc::clone(&self.conn) };
        SubstreamProtocol::new(accept, ()).with_timeout(SETUP_TIMEOUT)
    }

    fn connection_keep_alive(&self) -> bool {
        self.keep_alive
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Open, Purpose, Report>> {
        self.conn.waker.register(cx.waker());
        if self.conn.state() == ConnState::Open {
            self.deliver_streams();
        }
        self.reports.extend(self.lanes.take_reports());
        if let Some(report) = self.reports.pop_front() {
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(report));
        }
        let (open, purpose) = if let Some(lane) = self.lanes_to_open.pop_front() {
            (Open::Lane(lane, self.shared.hello.clone()), Purpose::Lane)
        } else if !std::mem::replace(&mut self.has_requested_marks, true) {
            (Open::Marks, Purpose::Marks)
        } else if let Some(track) = self.conn.out[Lane::Normal as usize].next_new_track() {
            (Open::Track(track), Purpose::Track(track))
        } else if let Some(request) = self.conn.next_stream_request() {
            let StreamRequest { name, permit, reply } = request;
            (Open::Named(name), Purpose::Request { permit, reply })
        } else {
            return Poll::Pending;
        };
        let protocol = SubstreamProtocol::new(open, purpose).with_timeout(SETUP_TIMEOUT);
        Poll::Ready(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol })
    }

    fn on_behaviour_event(&mut self, event: Infallible) {
        match event {}
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Accept, Open, (), Purpose>) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound {
                protocol, ..
            }) => match protocol {
                // A second lane of a kind would double the peer's budget.
                Accepted::Lane(lane, stream) => {
                    if std::mem::replace(&mut self.has_inbound[lane as usize], true) {
                        self.reports.push_back(Report::Refused(Refusal::Malformed));
                    } else {
                        self.lanes.add_reader(Reader::new(stream, lane));
                        self.conn.lanes_waker.wake();
                    }
                }
                Accepted::Track(_) if self.inbound_tracks == MAX_TRACKS => {
                    self.reports.push_back(Report::Refused(Refusal::Malformed));
                }
                Accepted::Track(stream) => {
                    self.inbound_tracks += 1;
                    self.lanes.add_reader(Reader::new(stream, Lane::Normal));
                    self.conn.lanes_waker.wake();
                }
                Accepted::Marks(stream) => {
                    if std::mem::replace(&mut self.answers_marks, true) {
                        self.reports.push_back(Report::Refused(Refusal::Malformed));
                    } else {
                        self.marks.spawn(marks::answer(stream));
                    }
                }
                Accepted::Open(name, stream, permit) => {
                    self.incoming.push_back((name, stream, permit));
                }
            },
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound {
                protocol,
                info,
            }) => self.on_opened(protocol, info),
            ConnectionEvent::DialUpgradeError(DialUpgradeError { info, error }) => {
                self.on_open_failed(error, info);
            }
            // An interrupted handshake does not break the protocol.
            ConnectionEvent::ListenUpgradeError(ListenUpgradeError {
                error: SetupError::Io(_),
                ..
            }) => {}
            ConnectionEvent::ListenUpgradeError(ListenUpgradeError { error, .. }) => {
                let report = self.setup_report(error);
                self.reports.push_back(report);
            }
            _ => {}
        }
    }
}

impl fmt::Debug for Handler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handler").field("conn", &self.conn).finish_non_exhaustive()
    }
}
