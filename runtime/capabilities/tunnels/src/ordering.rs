//! Captured datagrams as events of a space (`--order`). [`Publisher`] keeps the waiting datagrams and makes batches of
//! them. This module proposes those to the space, and waits while the space cannot take them.

use crate::bound::BoundSpace;
use crate::types::TunnelOrder;
use crate::unordered::Unordered;
use parking_lot::{Mutex, MutexGuard};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_core::apply::Outcome;
use synod_core::command::Command;
use synod_core::datagrams::{Batch, BatchSize, Captured, Capturer, Counts, End, Publisher, label};
use synod_core::time::Time;
use synod_space::{Ended, NotProposed, OBSERVER_ERROR, Reply, Space};
use synod_store::folder::random;
use synod_udp_shim::tunnel::{Carried, is_broadcast};
use synod_udp_shim::{Recent, Voice};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio::task::AbortHandle;
use tokio::time::sleep;

/// The delay before another attempt if the space cannot take proposals.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// How often the space and the waiting datagrams are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A session that was unused for so long is looked up before it is used, since the space may have dropped it.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(5);
/// How long a space may have no leader before there is a warning. An election takes less.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(3);
/// How long closing a tunnel waits at least until all captured datagrams are events, and how often it checks. That takes
/// two commits: the one under way, and one for the datagrams behind it.
const MIN_DRAIN_TIME: Duration = Duration::from_secs(2);
const DRAIN_INTERVAL: Duration = Duration::from_millis(5);
/// It gives up earlier once the space has taken nothing for this long.
const HOPELESS_TIME: Duration = Duration::from_secs(5);
/// The sockets of a tunnel that closes count as empty after this time without a datagram, or after ten such times.
const QUIET_TIME: Duration = Duration::from_millis(20);
/// Sources that agents can answer, at least. An agent may be far behind, and many programs take a new port for each request.
const MAX_SOURCES: usize = 1 << 18;

/// Makes a tunnel's captured datagrams events of a space. It outlasts a change of the tunnel's other options.
pub(super) struct Ordering {
    pub(super) space: BoundSpace,
    pub(super) by: Capturer,
    /// What the node has lost when it was killed.
    pub(super) after_kill: Option<String>,
    started: Instant,
    publisher: Mutex<Publisher>,
    unordered: tokio::sync::Mutex<Unordered>,
    /// The sources as events name them, each with the address at which it receives.
    sources: Mutex<Recent<SocketAddr, IpAddr, MAX_SOURCES>>,
    /// The socket that has last sent answers of agents.
    pub(super) voice: Mutex<Option<Voice>>,
    /// Notified when datagrams are waiting.
    woken: Notify,
    /// Why no datagrams become events, if none do, and since when.
    trouble: Mutex<Option<(String, Instant)>>,
    /// How many lost datagrams the node's log has told of.
    told: Mutex<u64>,
    task: OnceLock<AbortHandle>,
}

/// Checks whether a tunnel's datagrams can become events of a space.
pub(super) fn check(host: &dyn Host, bound: &BoundSpace) -> Result<(), ErrorBody> {
    let name = &bound.name;
    let space = bound.find(host).map_err(|why| {
        let help = "`synod space create` or `join` makes one, and `synod space list` shows them";
        let help = if host.space(name).is_ok() { String::new() } else { format!(": {help}") };
        error(why.code, format!("--order {name}: {}{help}", why.message))
    })?;
    if space.observer_status().is_some() {
        return Err(error(Code::Observer, format!("--order {name}: {OBSERVER_ERROR}")));
    }
    Ok(())
}

impl Ordering {
    /// `path` is that of its [`Unordered`].
    pub(super) fn new(space: BoundSpace, by: Capturer, path: PathBuf) -> Self {
        let (unordered, left) = Unordered::open(path);
        let after_kill = left.map(|most| {
            format!("the node was killed, so up to {most} datagrams that it had captured may be missing from the space {}", space.name)
        });
        Self {
            space,
            by,
            after_kill,
            started: Instant::now(),
            publisher: Mutex::default(),
            unordered: unordered.into(),
            sources: Mutex::default(),
            voice: Mutex::default(),
            woken: Notify::new(),
            trouble: Mutex::default(),
            told: Mutex::default(),
            task: OnceLock::new(),
        }
    }

    /// Adds captured datagrams, in their order, each with the source that its event names. It does not block.
    pub(super) fn offer(&self, datagrams: Vec<(SocketAddr, Carried<'_>)>) {
        let at = self.now();
        let (mut publisher, mut sources) = (self.publisher(), self.sources.lock());
        for (from, Carried { source, to, bytes, .. }) in datagrams {
            // The scope of an address means nothing on another host.
            let from = SocketAddr::new(from.ip(), from.port());
            let group = if is_broadcast(to.ip()) { Ipv4Addr::BROADCAST.into() } else { to.ip() };
            sources.insert(from, source.ip());
            publisher.offer(Captured {
                at,
                to: SocketAddr::new(group, to.port()),
                from,
                bytes: bytes.into(),
            });
        }
        drop((publisher, sources));
        self.woken.notify_one();
    }

    /// Where the source of an event receives, if a datagram of it was offered lately.
    pub(super) fn actual_source(&self, source: SocketAddr) -> Option<SocketAddr> {
        Some(SocketAddr::new(self.sources.lock().get(&source)?, source.port()))
    }

    pub(super) fn info(&self) -> TunnelOrder {
        let publisher = self.publisher();
        let Counts { ordered, ordered_bytes, .. } = publisher.counts();
        TunnelOrder {
            space: self.space.name.clone(),
            datagrams: ordered,
            bytes: ordered_bytes,
            waiting: publisher.held() as u64,
            trouble: self.trouble().clone().map(|it| it.0),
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
        let ((trouble, _), space) = (self.trouble().clone()?, &self.space.name);
        Some(format!(
            "its datagrams are carried, but not ordered into the space {space}: {trouble}"
        ))
    }

    /// Begins to propose captured datagrams, unless it does so already. `runtime` is the one that captures them, so that no
    /// other thread is woken in between.
    pub(super) fn start(self: &Arc<Self>, host: &Arc<dyn Host>, runtime: &Handle) {
        self.task
            .get_or_init(|| runtime.spawn(Arc::clone(self).run(Arc::clone(host))).abort_handle());
    }

    /// Waits until the tunnel has read what its sockets hold.
    pub(super) async fn quiet(&self) {
        let offered = || {
            let publisher = self.publisher();
            publisher.held() as u64 + publisher.counts().ordered + publisher.counts().lost()
        };
        for _ in 0..10 {
            let before = offered();
            sleep(QUIET_TIME).await;
            if offered() == before {
                return;
            }
        }
    }

    /// Waits until all captured datagrams are events, and ends. Says how many are not.
    pub(super) async fn finish(&self, drain_time: Duration) -> Option<String> {
        let (until, before) =
            (Instant::now() + drain_time.max(MIN_DRAIN_TIME), self.publisher().counts().lost());
        let is_hopeless =
            || self.trouble().as_ref().is_some_and(|it| it.1.elapsed() >= HOPELESS_TIME);
        while self.publisher().held() > 0 && !is_hopeless() && Instant::now() < until {
            sleep(DRAIN_INTERVAL).await;
        }
        let mut unordered = self.unordered.lock().await;
        self.task.get().inspect(|it| it.abort());
        unordered.set(0).await;
        let (held, lost) = {
            let it = self.publisher();
            (it.held() as u64, it.counts().lost())
        };
        self.tell_losses(held + lost);
        let why = self.trouble().clone().map(|it| it.0);
        let why = why.as_deref().unwrap_or("to wait longer, start the node with a higher --drain");
        let (count, space) = (held + lost - before, &self.space.name);
        (count > 0).then(|| {
            format!("{count} captured datagrams may be missing from the space {space}: {why}")
        })
    }

    /// Logs how many datagrams were lost since the last call. The counters end with the node.
    fn tell_losses(&self, lost: u64) {
        let count = lost.saturating_sub(std::mem::replace(&mut *self.told.lock(), lost));
        if count > 0 {
            let (tunnel, space) = (&self.by.tunnel, &self.space.name);
            tracing::warn!(
                "tunnel {tunnel}: {count} captured datagrams may be missing from the space {space}"
            );
        }
    }

    async fn run(self: Arc<Self>, host: Arc<dyn Host>) {
        self.after_kill.iter().for_each(|text| tracing::warn!("tunnel {}: {text}", self.by.tunnel));
        let (reply, mut ends) = mpsc::unbounded_channel();
        let mut proposer = Proposer {
            host,
            reply,
            under_way: None,
            size: BatchSize::default(),
            session_of: None,
            nonce: None,
        };
        let mut checked = Instant::now();
        loop {
            self.publisher().expire(self.now());
            let (held, lost) = {
                let it = self.publisher();
                (it.held(), it.counts().lost())
            };
            self.unordered.lock().await.follow(held).await;
            if checked.elapsed() >= CHECK_INTERVAL {
                checked = Instant::now();
                self.check_space(&*proposer.host);
                self.tell_losses(lost);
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
                Some((seq, ended)) = ends.recv() => self.ended(seq, ended, &mut proposer).await,
                () = sleep(pause) => {}
            }
        }
    }

    /// Sets or clears the trouble, also while nothing is captured.
    fn check_space(&self, host: &dyn Host) {
        match self.writable_space(host).map(|space| space.leaderless_for()) {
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
        let space = self.writable_space(&*proposer.host)?;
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
            let session = proposer.open_session(&space, &self.by.tunnel).await?;
            self.publisher().opened(session);
        }
        proposer.session_of = Some((space.id(), Instant::now()));
        // The lock is not held while encoding, since the capturing tasks need it.
        let Some(batch) = self.publisher().give(proposer.size.bytes()) else { return Ok(true) };
        let command = batch.command(&self.by);
        let reply = Reply::Stream(proposer.reply.clone(), batch.seq);
        let Err(why) = space.propose(command, reply) else {
            proposer.under_way = Some((batch, Instant::now()));
            return Ok(true);
        };
        self.publisher().take_back(batch);
        if why == NotProposed::Busy { Ok(false) } else { Err(why.to_string()) }
    }

    /// Notes what became of a proposal.
    async fn ended(&self, seq: u64, ended: Option<Ended>, proposer: &mut Proposer) {
        let Some((batch, proposed)) = proposer.under_way.take_if(|it| it.0.seq == seq) else {
            return;
        };
        if !matches!(ended, Some(Ended::NotProposed(_))) {
            proposer.size.observe(batch.size(), proposed.elapsed());
        }
        match ended {
            Some(Ended::Applied(outcome)) => {
                if let Outcome::Committed(_) = outcome {
                    self.trouble().take();
                }
                self.publisher().ended(seq, End::from(&outcome));
            }
            // As when the leader restarts: it is certainly not in the log, and waits with the others.
            Some(Ended::NotProposed(why)) => {
                self.set_trouble(why.to_string());
                self.publisher().take_back(batch);
                sleep(RETRY_DELAY).await;
            }
            None => self.publisher().ended(seq, End::Unknown),
        }
    }

    /// Finds the space, if it takes this tunnel's events on this node.
    fn writable_space(&self, host: &dyn Host) -> Result<Space, String> {
        let space = self.space.find(host).map_err(|why| why.message)?;
        space.check_writes().map_err(|why| why.to_string())?;
        Ok(space)
    }

    fn set_trouble(&self, why: String) {
        let mut trouble = self.trouble();
        if trouble.is_none() {
            tracing::warn!(
                "a tunnel cannot order its datagrams into the space {}: {why}",
                self.space.name
            );
        }
        *trouble = Some((why, trouble.as_ref().map_or_else(Instant::now, |it| it.1)));
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }

    fn publisher(&self) -> MutexGuard<'_, Publisher> {
        self.publisher.lock()
    }

    fn trouble(&self) -> MutexGuard<'_, Option<(String, Instant)>> {
        self.trouble.lock()
    }
}

/// The state of [`Ordering::run`].
struct Proposer {
    host: Arc<dyn Host>,
    reply: mpsc::UnboundedSender<(u64, Option<Ended>)>,
    /// The datagrams of the command that has no outcome yet.
    under_way: Option<(Batch, Instant)>,
    size: BatchSize,
    /// The id of the session's space, and when the session was last used.
    session_of: Option<([u8; 32], Instant)>,
    /// The space and nonce of a session whose opening was not confirmed. A repeated command with this nonce opens the
    /// same session.
    nonce: Option<([u8; 32], [u8; 16])>,
}

impl Proposer {
    async fn open_session(&mut self, space: &Space, tunnel: &str) -> Result<u64, String> {
        let nonce = match self.nonce.filter(|(id, _)| *id == space.id()) {
            Some((_, nonce)) => nonce,
            None => random().map_err(|e| format!("no random number for a session: {e}"))?,
        };
        self.nonce = Some((space.id(), nonce));
        let label = label(tunnel);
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
