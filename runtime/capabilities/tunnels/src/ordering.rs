//! Captured datagrams as events of a space (`--order`). [`Publisher`] keeps the waiting datagrams and makes batches of
//! them. This module proposes those to the space, and waits while the space cannot take them.

use crate::types::TunnelOrder;
use std::net::SocketAddrV4;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error};
use synod_capability::{Host, lock};
use synod_core::apply::Outcome;
use synod_core::command::Command;
use synod_core::datagrams::{Captured, Counts, End, Endpoint, Publisher, label};
use synod_core::time::Time;
use synod_space::{Ended, NotProposed, OBSERVER_ERROR, Reply, Space};
use synod_store::folder::random;
use synod_udp_shim::Recent;
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;

/// The delay before another attempt if the space cannot take proposals.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How often the space and the waiting datagrams are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A session that was unused for so long is looked up before it is used, since the space may have dropped it.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(5);
/// How long a space may have no leader before there is a warning. An election takes less.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long closing a tunnel waits until all captured datagrams are events, and how often it checks. That takes two
/// commits: the one under way, and one for the datagrams behind it.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
const DRAIN_INTERVAL: Duration = Duration::from_millis(5);
/// Sources that agents can answer, at least.
const MAX_SOURCES: usize = 4096;

/// Makes a tunnel's captured datagrams events of a space.
pub(super) struct Ordering {
    space: String,
    started: Instant,
    publisher: Mutex<Publisher>,
    sources: Mutex<Recent<SocketAddrV4, (), MAX_SOURCES>>,
    /// Notified when datagrams are waiting.
    woken: Notify,
    /// Why no datagrams become events, if none do.
    trouble: Mutex<Option<String>>,
}

/// Checks whether a tunnel's datagrams can become events of a space.
pub(super) fn check(host: &dyn Host, name: &str) -> Result<(), ErrorBody> {
    let space = host.space(name).map_err(|why| {
        let help = "`synod space create` or `join` makes one, and `synod space list` shows them";
        error(why.code, format!("--order {name}: {}: {help}", why.message))
    })?;
    if space.observer_status().is_some() {
        return Err(error(Code::Observer, format!("--order {name}: {OBSERVER_ERROR}")));
    }
    Ok(())
}

impl Ordering {
    pub(super) fn new(space: &str) -> Self {
        Self {
            space: space.to_owned(),
            started: Instant::now(),
            publisher: Mutex::default(),
            sources: Mutex::default(),
            woken: Notify::new(),
            trouble: Mutex::default(),
        }
    }

    /// Adds captured datagrams, in their order. It does not block.
    pub(super) fn offer(&self, to: SocketAddrV4, datagrams: Vec<(SocketAddrV4, Box<[u8]>)>) {
        let at = self.now();
        let mut publisher = self.publisher();
        for (from, bytes) in datagrams {
            lock(&self.sources).insert(from, ());
            let (to, from) = (endpoint(to), endpoint(from));
            publisher.offer(Captured { at, to, from, bytes });
        }
        drop(publisher);
        self.woken.notify_one();
    }

    /// Whether a datagram of this source was offered lately.
    pub(super) fn has_source(&self, source: SocketAddrV4) -> bool {
        lock(&self.sources).get(&source).is_some()
    }

    pub(super) fn info(&self) -> TunnelOrder {
        let publisher = self.publisher();
        let Counts { ordered, ordered_bytes, .. } = publisher.counts();
        TunnelOrder {
            space: self.space.clone(),
            datagrams: ordered,
            bytes: ordered_bytes,
            waiting: publisher.held() as u64,
            trouble: self.trouble().clone(),
        }
    }

    /// The numbers of datagrams that did not become events, by reason.
    pub(super) fn drops(&self) -> impl Iterator<Item = (String, u64)> + use<> {
        let Counts { full, late, unknown, .. } = self.publisher().counts();
        let all = [("order_full", full), ("order_late", late), ("order_unknown", unknown)];
        all.into_iter().filter(|(_, n)| *n > 0).map(|(reason, n)| (reason.to_owned(), n))
    }

    /// The warning that `synod status` shows.
    pub(super) fn warning(&self) -> Option<String> {
        let trouble = self.trouble().clone()?;
        let space = &self.space;
        Some(format!(
            "its datagrams are carried, but not ordered into the space {space}: {trouble}"
        ))
    }

    /// Blocks until all captured datagrams are events, for up to [`DRAIN_TIMEOUT`].
    pub(super) fn drain(&self) {
        let until = Instant::now() + DRAIN_TIMEOUT;
        while self.publisher().held() > 0 && self.trouble().is_none() && Instant::now() < until {
            std::thread::sleep(DRAIN_INTERVAL);
        }
    }

    /// Proposes captured datagrams until the tunnel is closed.
    pub(super) async fn run(self: Arc<Self>, tunnel: String, node: String, host: Arc<dyn Host>) {
        let (reply, mut ends) = mpsc::unbounded_channel();
        let mut proposer = Proposer { tunnel, node, host, reply, session_of: None, nonce: None };
        let mut checked = Instant::now();
        loop {
            self.publisher().expire(self.now());
            if checked.elapsed() >= CHECK_INTERVAL {
                checked = Instant::now();
                self.check_space(&*proposer.host);
            }
            let is_due = self.publisher().is_due();
            let proposed = if is_due { self.propose(&mut proposer).await } else { Ok(true) };
            let is_blocked = proposed != Ok(true);
            if let Err(why) = proposed {
                self.set_trouble(why);
            }
            let pause = if is_blocked { RETRY_DELAY } else { CHECK_INTERVAL };
            tokio::select! {
                () = self.woken.notified(), if !is_blocked => {}
                ended = ends.recv() => {
                    if let Some((seq, ended)) = ended {
                        let end = self.end_of(ended);
                        self.publisher().ended(seq, end);
                    }
                }
                () = sleep(pause) => {}
            }
        }
    }

    /// Sets or clears the trouble, also while nothing is captured.
    fn check_space(&self, host: &dyn Host) {
        match writable_space(host, &self.space).map(|space| space.leaderless_for()) {
            Ok(None) => drop(self.trouble().take()),
            Ok(Some(time)) if time >= LEADERLESS_TIMEOUT => {
                self.set_trouble(NotProposed::NoQuorum.to_string());
            }
            Ok(Some(_)) => {}
            Err(why) => self.set_trouble(why),
        }
    }

    /// Proposes the datagrams that are due. Returns false if the space is busy, and fails if it takes no proposals.
    async fn propose(&self, proposer: &mut Proposer) -> Result<bool, String> {
        let space = writable_space(&*proposer.host, &self.space)?;
        if proposer.session_of.is_some_and(|(id, _)| id != space.id()) {
            // The name is that of another space by now.
            self.publisher().clear_session();
        }
        let session = self.publisher().session();
        let is_old = proposer.session_of.is_some_and(|(_, used)| used.elapsed() >= MAX_UNUSED_TIME);
        if let Some(session) = session.filter(|_| is_old) {
            let is_open = space.read_state(move |state| state.session(session).is_some()).await;
            if is_open == Some(false) {
                self.publisher().clear_session();
            }
        }
        if self.publisher().session().is_none() {
            let session = proposer.open_session(&space).await?;
            self.publisher().opened(session);
        }
        proposer.session_of = Some((space.id(), Instant::now()));
        // The lock is not held while encoding, since the capturing tasks need it.
        let Some(batch) = self.publisher().give() else { return Ok(true) };
        let command = batch.command(&proposer.tunnel, &proposer.node);
        let reply = Reply::Stream(proposer.reply.clone(), batch.seq);
        let Err(why) = space.propose(command, reply) else { return Ok(true) };
        self.publisher().take_back(batch);
        if why == NotProposed::Busy { Ok(false) } else { Err(why.to_string()) }
    }

    /// What became of a proposal, for the publisher.
    fn end_of(&self, ended: Option<Ended>) -> End {
        match ended {
            Some(Ended::Applied(outcome)) => {
                if let Outcome::Committed(_) = outcome {
                    self.trouble().take();
                }
                End::from(&outcome)
            }
            Some(Ended::NotProposed(why)) => {
                self.set_trouble(why.to_string());
                End::Not
            }
            None => End::Unknown,
        }
    }

    fn set_trouble(&self, why: String) {
        let mut trouble = self.trouble();
        if trouble.is_none() {
            tracing::warn!(
                "a tunnel cannot order its datagrams into the space {}: {why}",
                self.space
            );
        }
        *trouble = Some(why);
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }

    fn publisher(&self) -> MutexGuard<'_, Publisher> {
        self.publisher.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn trouble(&self) -> MutexGuard<'_, Option<String>> {
        self.trouble.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The state of [`Ordering::run`].
struct Proposer {
    tunnel: String,
    node: String,
    host: Arc<dyn Host>,
    reply: mpsc::UnboundedSender<(u64, Option<Ended>)>,
    /// The id of the session's space, and when the session was last used.
    session_of: Option<([u8; 32], Instant)>,
    /// The space and nonce of a session whose opening was not confirmed. A repeated command with this nonce opens the
    /// same session.
    nonce: Option<([u8; 32], [u8; 16])>,
}

impl Proposer {
    async fn open_session(&mut self, space: &Space) -> Result<u64, String> {
        let nonce = match self.nonce.filter(|(id, _)| *id == space.id()) {
            Some((_, nonce)) => nonce,
            None => random().map_err(|e| format!("no random number for a session: {e}"))?,
        };
        self.nonce = Some((space.id(), nonce));
        let label = label(&self.tunnel);
        let opened = match space.commit(&Command::OpenSession { label, nonce }).await {
            Some(Ended::Applied(Outcome::Committed(session))) => Ok(session),
            Some(Ended::Applied(Outcome::Refused(_, why))) => Err(why.to_string()),
            Some(Ended::NotProposed(why)) => Err(why.to_string()),
            None => Err("it is not known yet whether its session is open".to_owned()),
        };
        if opened.is_ok() {
            self.nonce = None;
        }
        opened
    }
}

/// Finds a space that takes proposals on this node.
fn writable_space(host: &dyn Host, name: &str) -> Result<Space, String> {
    let space = host.space(name).map_err(|why| why.message)?;
    space.check_writes().map_err(|why| why.to_string())?;
    Ok(space)
}

fn endpoint(address: SocketAddrV4) -> Endpoint {
    Endpoint { ip: address.ip().octets(), port: address.port() }
}
