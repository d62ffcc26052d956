//! An agent's multicast groups, each with a socket from which it sends terms and requests.

use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::net::{SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_engine_client::goal::SideEvent;
use synod_prolog::frame::Answer;
use synod_store::folder::random;
use synod_term::Term;
use synod_term::swi::{self, DatagramError, Swi};
use synod_udp_shim::JoinSpec;
use tokio::net::UdpSocket;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::AbortHandle;
use tokio::time::sleep;

/// Requests of others that are answered at a time in one multicast group, at most. Each holds an engine.
pub const MAX_ANSWERING: usize = 4;
/// Requests of this agent that are open in one multicast group, at most.
const MAX_REQUESTS: usize = 64;
/// Replies that wait for the agent, at most. Others are dropped.
const MAX_QUEUED_REPLIES: usize = 256;

/// An agent's multicast groups, with the tasks that receive from their sockets. Dropping them ends the tasks.
#[derive(Debug, Default)]
pub struct MulticastGroups {
    /// One for each `--multicast`.
    pub all: Vec<Arc<MulticastGroup>>,
    /// The tasks that receive from them.
    pub tasks: Vec<AbortHandle>,
}

impl Drop for MulticastGroups {
    fn drop(&mut self) {
        self.tasks.iter().for_each(AbortHandle::abort);
    }
}

/// A multicast group of an agent, with the agent's own socket.
#[derive(Debug)]
pub struct MulticastGroup {
    /// Its address and port.
    pub address: SocketAddrV4,
    /// How it was joined.
    pub spec: JoinSpec,
    /// Sends to it, and receives the replies.
    pub socket: UdpSocket,
    /// Queues for the replies to open requests, by the request's number.
    requests: Mutex<BTreeMap<i64, mpsc::Sender<SideEvent>>>,
    /// Bounds the requests that are answered at a time.
    pub answering: Semaphore,
    /// When the program was found to have no clause that answers requests.
    no_clause_since: Mutex<Option<Instant>>,
}

impl MulticastGroups {
    /// Returns one by its group and port.
    pub(crate) fn at(&self, address: SocketAddr) -> Option<&Arc<MulticastGroup>> {
        self.all.iter().find(|multicast| address == multicast.address.into())
    }
}

impl MulticastGroup {
    /// Wraps the socket of a multicast group that was joined.
    pub fn new(spec: JoinSpec, socket: UdpSocket) -> Self {
        let (requests, no_clause_since) = Default::default();
        Self {
            address: spec.group(),
            spec,
            socket,
            requests,
            answering: Semaphore::new(MAX_ANSWERING),
            no_clause_since,
        }
    }

    /// Returns its name in `library(udp_broadcast)`.
    pub fn scope(&self) -> String {
        self.address.to_string()
    }

    /// Sends an encoded term, or says why it could not be encoded or sent.
    pub async fn send_datagram(
        &self,
        datagram: Result<Vec<u8>, DatagramError>,
        to: SocketAddr,
    ) -> Result<(), String> {
        let bytes = datagram.map_err(|e| e.to_string())?;
        self.socket.send_to(&bytes, to).await.map(drop).map_err(|e| e.to_string())
    }

    /// Sends a request to the multicast group. Replies arrive until the time is up or the receiver is dropped.
    pub async fn request(
        self: &Arc<Self>,
        term: &[u8],
        time: Duration,
    ) -> Result<mpsc::Receiver<SideEvent>, String> {
        let term = Term::decode_spelled(term).map_err(|e| e.to_string())?;
        let id = i64::from_ne_bytes(
            random().map_err(|e| e.to_string())?[..8].try_into().unwrap_or_default(),
        );
        let id = id & i64::MAX;
        let (events, receiver) = mpsc::channel(MAX_QUEUED_REPLIES);
        {
            let mut requests = self.requests();
            if requests.len() >= MAX_REQUESTS {
                return Err(format!(
                    "{MAX_REQUESTS} requests are open in {} already",
                    self.address
                ));
            }
            requests.insert(id, events.clone());
        }
        let open = OpenRequest { multicast: Arc::clone(self), id };
        let request = swi::write(&Swi::Request { id: Term::Integer(id), term });
        self.send_datagram(request, self.address.into()).await?;
        tokio::spawn(async move {
            tokio::select! {
                () = sleep(time) => {}
                () = events.closed() => {}
            }
            drop(open);
            let end = SideEvent::stopped();
            drop(events.send(end).await);
        });
        Ok(receiver)
    }

    /// Delivers a reply to an open request.
    pub fn receive_reply(&self, id: i64, term: Term) {
        let Some(events) = self.requests().get(&id).cloned() else { return };
        let answer = Term::structure("answer", [term, Term::EMPTY]).encode();
        let Ok(term) = answer else { return };
        let (bindings, residuals) = (Vec::new(), Vec::new());
        let answer = Answer { text: String::new(), bindings, residuals, term: Some(term) };
        // Replies that do not fit into the queue are dropped.
        drop(events.try_send(SideEvent::Answers(vec![answer])));
    }

    /// Locks the time at which the program was found to lack a clause for requests.
    pub fn no_clause_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.no_clause_since.lock()
    }

    fn requests(&self) -> MutexGuard<'_, BTreeMap<i64, mpsc::Sender<SideEvent>>> {
        self.requests.lock()
    }
}

/// An open request. Dropping it closes it.
struct OpenRequest {
    multicast: Arc<MulticastGroup>,
    id: i64,
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.multicast.requests().remove(&self.id);
    }
}
