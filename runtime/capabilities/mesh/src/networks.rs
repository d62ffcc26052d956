//! The networks of a node: adding, changing, removing, and opening them again after a start.

use super::config::{Config, File, check_among, check_device, check_name, read_ranges};
use super::epochs::Epoch;
use super::info::{guest, info};
use super::join::{Wanted, claim, networks_of_others, read_wanted, withdraw};
use super::pairs::Pairs;
use super::plane::Plane;
use super::ports::{choose_port, read_ports};
use super::running::Running;
use super::socket::free_port;
use super::types::{KeyInfo, KeyRequest, NetworkChange, NetworkInfo, NetworkRequest};
use super::worker::Siblings;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error, rfc3339};
use synod_capability::Host;
use synod_net::Net;
use synod_space::Space;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::network::routed;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

const MAX_NETWORKS: usize = 16;
/// The shortest time for which a shared key can be asked for.
const MIN_KEY_TIME: Duration = Duration::from_secs(60);
/// How often to look whether a closing network is still used.
const CLOSE_INTERVAL: Duration = Duration::from_millis(2);
/// How often to look at the host's routes while a network is not open.
const ROUTES_INTERVAL: Duration = Duration::from_secs(1);
/// How long withdrawing a claim may take.
const WITHDRAW_TIMEOUT: Duration = Duration::from_secs(5);

/// The node's networks.
pub(crate) struct Networks {
    folder: PathBuf,
    pub(crate) file: File,
    /// The process that holds the privileges; none if this process has its own.
    monitor: Option<Arc<Monitor>>,
    siblings: Siblings,
    pub(crate) pairs: Arc<Pairs>,
    /// Each network, or why it is not open.
    all: Mutex<BTreeMap<String, Entry>>,
    /// Held while a network is added, changed or removed.
    pub(crate) changing: tokio::sync::Mutex<()>,
}

type Entry = Result<Arc<Running>, (Config, String)>;

impl Networks {
    pub(crate) fn new(folder: &Path, monitor: Option<Arc<Monitor>>) -> Self {
        let ((all, changing), siblings) = (Default::default(), Siblings::default());
        let pairs = Arc::new(Pairs::new(siblings.clone()));
        Self {
            folder: folder.to_owned(),
            file: File::of(folder),
            monitor,
            siblings,
            pairs,
            all,
            changing,
        }
    }

    pub(crate) fn are_configured(&self) -> bool {
        self.file.read().is_ok_and(|networks| !networks.is_empty())
    }

    /// Opens the networks that this node takes part in. Those that fail show why, and are tried again.
    pub(crate) async fn resume(self: &Arc<Self>, net: &Arc<Net>, host: &Arc<dyn Host>) {
        let _changing = self.changing.lock().await;
        let networks = match self.file.read() {
            Ok(networks) => networks,
            Err(e) => return tracing::error!("cannot open any private network: {}", e.message),
        };
        for config in networks {
            let name = config.name.clone();
            let entry = self.open(config.clone(), net, host).await.map_err(|why| {
                tracing::error!("network {name}: {}", why.message);
                (config, why.message)
            });
            self.all.lock().insert(name, entry);
        }
        self.retry_closed(net, host);
    }

    /// Tries the networks that are not open whenever the host's routes have changed, until none is left.
    fn retry_closed(self: &Arc<Self>, net: &Arc<Net>, host: &Arc<dyn Host>) {
        if self.closed_ones().is_empty() {
            return;
        }
        let (this, net, host) = (Arc::clone(self), Arc::clone(net), Arc::clone(host));
        tokio::spawn(async move {
            let mut tried_with = None;
            loop {
                sleep(ROUTES_INTERVAL).await;
                let _changing = this.changing.lock().await;
                let (closed, routes) = (this.closed_ones(), Some(routed().unwrap_or_default()));
                if closed.is_empty() {
                    return;
                }
                if routes != tried_with {
                    tried_with = routes;
                    for config in closed {
                        this.reopen(config, &net, &host).await;
                    }
                }
            }
        });
    }

    async fn reopen(&self, config: Config, net: &Arc<Net>, host: &Arc<dyn Host>) {
        let (name, opened) = (config.name.clone(), self.open(config.clone(), net, host).await);
        if opened.is_ok() {
            tracing::info!("network {name} is open now");
        }
        self.all.lock().insert(name, opened.map_err(|why| (config, why.message)));
    }

    fn closed_ones(&self) -> Vec<Config> {
        let all = self.all.lock();
        all.values().filter_map(|entry| Some(entry.as_ref().err()?.0.clone())).collect()
    }

    /// Takes part in a network, until it is removed.
    pub(crate) async fn add(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: NetworkRequest,
    ) -> Result<NetworkInfo, ErrorBody> {
        check_name(&request.name)?;
        let wanted = request.ip.as_deref().map(read_wanted).transpose()?;
        let ranges = read_ranges(&request.routes)?;
        let ports = request.port.as_ref().map(read_ports).transpose()?;
        request.dev.as_deref().map(check_device).transpose()?;
        let space = host.shared_space(request.space.as_deref())?;
        let _changing = self.changing.lock().await;
        let mut networks = self.file.read()?;
        if networks.iter().any(|known| known.name == request.name) {
            let name = &request.name;
            let text = format!(
                "this node takes part in {name} already: `synod net set {name}` changes its settings"
            );
            return Err(error(Code::Exists, text));
        }
        if networks.len() >= MAX_NETWORKS {
            return Err(error(Code::Busy, format!("a node has at most {MAX_NETWORKS} networks")));
        }
        let own: Vec<u16> = networks.iter().map(|known| known.port).collect();
        let port = choose_port(ports, &own, free_port)?;
        let config = Config::new(&request.name, (space.name(), space.id()), port);
        let mut config = config.map_err(|e| error(Code::Internal, e.to_string()))?;
        (config.ranges, config.accepts) = (ranges, request.accept);
        (config.dev, config.relay_only) = (request.dev, request.relay_only);
        check_among(&config, &networks)?;
        let running = match self.claim_and_open(config, net, &space, host, wanted).await {
            Ok(running) => running,
            Err(why) => {
                self.withdraw(net, &space, &request.name).await;
                return Err(why);
            }
        };
        networks.push(running.config.clone());
        let written = self.file.write(&networks);
        self.all.lock().insert(request.name, Ok(Arc::clone(&running)));
        written?;
        let theirs = networks_of_others(net, &space).await;
        let mut added = info(&running);
        added.remarks.extend(perhaps_mistyped(&running.config, theirs, &networks));
        Ok(added)
    }

    /// Changes this node's address in a network, what its host connects, or how.
    pub(crate) async fn set(
        self: &Arc<Self>,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        name: &str,
        change: &NetworkChange,
    ) -> Result<NetworkInfo, ErrorBody> {
        let wanted = change.ip.as_deref().map(read_wanted).transpose()?;
        let ranges = change.routes.as_deref().map(read_ranges).transpose()?;
        let ports = change.port.as_ref().map(read_ports).transpose()?;
        change.dev.as_deref().map(check_device).transpose()?;
        let _changing = self.changing.lock().await;
        let mut networks = self.file.read()?;
        let at = networks.iter().position(|known| known.name == name);
        let at = at.ok_or_else(|| unknown(name))?;
        let mut other = networks[at].clone();
        other.ranges = ranges.unwrap_or(other.ranges);
        other.accepts = change.accept.unwrap_or(other.accepts);
        other.dev = change.dev.clone().or(other.dev);
        other.relay_only = change.relay_only.unwrap_or(other.relay_only);
        if ports.is_some() {
            // The port of a network that is not open may be somebody else's by now.
            let mut own: Vec<u16> = self.open_ones(None).iter().map(|it| it.config.port).collect();
            own.sort_by_key(|port| *port != other.port);
            other.port = choose_port(ports, &own, free_port)?;
        }
        check_among(&other, &networks)?;
        let config = &mut networks[at];
        let space = config.space_on(&**host)?;
        let before = self.all.lock().remove(name);
        let was_open = matches!(before, Some(Ok(_)));
        close(before.and_then(Result::ok)).await;
        let changed = self.claim_and_open(other, net, &space, host, wanted).await;
        let (running, refused) = match changed {
            Ok(running) => (Ok(running), None),
            // It goes on as it was.
            Err(why) => (self.open(config.clone(), net, host).await, Some(why)),
        };
        let entry = running.map_err(|why| (config.clone(), why.message));
        let described = entry.as_ref().ok().map(|running| info(running));
        if let (Ok(running), None) = (&entry, &refused) {
            *config = running.config.clone();
        }
        self.all.lock().insert(name.to_owned(), entry);
        if was_open && described.is_none() {
            self.retry_closed(net, host);
        }
        match (refused, described) {
            (Some(why), _) => Err(why),
            (None, described) => {
                self.file.write(&networks)?;
                described.ok_or_else(|| unknown(name))
            }
        }
    }

    /// Leaves a network. Returns remarks for the user.
    pub(crate) async fn remove(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        name: &str,
    ) -> Result<Vec<String>, ErrorBody> {
        let _changing = self.changing.lock().await;
        let mut networks = self.file.read()?;
        let at = networks.iter().position(|known| known.name == name);
        let config = networks.remove(at.ok_or_else(|| unknown(name))?);
        self.file.write(&networks)?;
        let removed = self.all.lock().remove(name);
        close(removed.and_then(Result::ok)).await;
        if let Err(e) = std::fs::remove_file(self.keys_file(name)) {
            tracing::debug!("the keys of the network {name} are not there: {e}");
        }
        let is_withdrawn = match config.space_on(&**host) {
            Ok(space) => self.withdraw(net, &space, name).await,
            // The members withdraw the claim of a node that has left.
            Err(why) => why.code == Code::NotFound,
        };
        let remark = format!(
            "the space {} still has this node's address, because it cannot be written now: add and remove the network \
             again to free it",
            config.space
        );
        Ok(if is_withdrawn { Vec::new() } else { vec![remark] })
    }

    pub(crate) fn list(&self) -> Vec<NetworkInfo> {
        let all = self.all.lock();
        all.values().map(|entry| entry.as_ref().map_or_else(closed_info, |it| info(it))).collect()
    }

    /// Those that are open, or the one with this name.
    pub(crate) fn open_ones(&self, name: Option<&str>) -> Vec<Arc<Running>> {
        let all = self.all.lock();
        let chosen = all.iter().filter(|(known, _)| name.is_none_or(|name| name == *known));
        chosen.filter_map(|(_, entry)| entry.as_ref().ok().cloned()).collect()
    }

    /// Describes the key that all members of a network share, and has another one made if that is requested.
    pub(crate) fn key(&self, name: &str, request: &KeyRequest) -> Result<KeyInfo, ErrorBody> {
        let running = self.open_ones(Some(name)).pop().ok_or_else(|| unknown(name))?;
        let valid = request.valid_ms.map(Duration::from_millis);
        if valid.is_some_and(|valid| valid < MIN_KEY_TIME) {
            let text = "a key must be valid for a minute at least, since each one is written to \
                the space's log";
            return Err(error(Code::BadRequest, text));
        }
        if request.now || valid.is_some() {
            running.rotation.want(valid);
            running.wanted.notify_one();
        }
        let waits = || error(Code::Behind, "the network has no key yet: ask again in a moment");
        let Epoch { number, from, valid, .. } = running.rotation.current().ok_or_else(waits)?;
        let [since, until] =
            [from, from.saturating_add(valid)].map(|ms| rfc3339::format(ms.saturating_mul(1000)));
        Ok(KeyInfo { number, since, until, valid_ms: valid })
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let all = self.all.lock();
        let trouble = |entry: &Entry| match entry {
            Ok(running) => running.trouble(),
            Err((_, why)) => Some(why.clone()),
        };
        let found = all.iter().filter_map(|(name, entry)| Some((name, trouble(entry)?)));
        found.map(|(name, why)| format!("network {name}: {why}")).collect()
    }

    /// Closes all networks. They are opened again at the next start.
    pub(crate) async fn shut_down(&self) {
        let _changing = self.changing.lock().await;
        let all = std::mem::take(&mut *self.all.lock());
        for running in all.into_values().filter_map(Result::ok) {
            close(Some(running)).await;
        }
    }

    async fn claim_and_open(
        &self,
        mut config: Config,
        net: &Arc<Net>,
        space: &Space,
        host: &Arc<dyn Host>,
        wanted: Option<Wanted>,
    ) -> Result<Arc<Running>, ErrorBody> {
        let key = Plane::new(config.secret()?, Ipv4Addr::UNSPECIFIED).key();
        config.address = claim(net, space, &config, key, wanted).await?.to_string();
        self.open(config, net, host).await
    }

    async fn open(
        &self,
        config: Config,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
    ) -> Result<Arc<Running>, ErrorBody> {
        let (monitor, me) = (self.monitor.clone(), (net.me(), net.node().to_owned()));
        let (keys, siblings) = (self.keys_file(&config.name), self.siblings.clone());
        let open = spawn_blocking(move || Running::open(config, me, keys, monitor, siblings));
        let running = Arc::new(open.await.map_err(|e| error(Code::Internal, e.to_string()))??);
        running.learn_members(net, &**host).await;
        running.follow(net, host);
        Ok(running)
    }

    /// The file with the keys that all members of a network share.
    fn keys_file(&self, network: &str) -> PathBuf {
        self.folder.join("network-keys").join(format!("{network}.json"))
    }

    /// Returns whether this node's claim is gone.
    async fn withdraw(&self, net: &Arc<Net>, space: &Space, name: &str) -> bool {
        matches!(timeout(WITHDRAW_TIMEOUT, withdraw(net, space, name)).await, Ok(Ok(())))
    }
}

/// A remark if `added` begins a network while other members have some that this node is not in. That may be meant, so it is
/// not refused.
fn perhaps_mistyped(
    added: &Config,
    mut theirs: BTreeSet<String>,
    own: &[Config],
) -> Option<String> {
    let Config { name, space, .. } = added;
    if theirs.contains(name) {
        return None;
    }
    theirs.retain(|it| !own.iter().any(|known| known.name == *it && known.space == *space));
    let meant = Vec::from_iter(theirs).join(" or ");
    (!meant.is_empty()).then(|| {
        format!("it is new, and no other member is in it. If you meant {meant}: `synod net rm {name}`, and add that")
    })
}

/// Closes a network. Its device is gone afterwards.
async fn close(running: Option<Arc<Running>>) {
    let Some(running) = running else { return };
    running.stop();
    // The task that follows the space, or a request, may hold it for another moment.
    let drop_it = spawn_blocking(move || {
        let mut running = running;
        loop {
            match Arc::try_unwrap(running) {
                Ok(last) => {
                    last.disconnect();
                    return drop(last);
                }
                Err(shared) => running = shared,
            }
            std::thread::sleep(CLOSE_INTERVAL);
        }
    });
    if let Err(e) = drop_it.await {
        tracing::error!("a private network was not closed: {e}");
    }
}

pub(crate) fn unknown(name: &str) -> ErrorBody {
    error(
        Code::NotFound,
        format!("this node takes part in no network {name}: see `synod net list`"),
    )
}

/// Describes a network that could not be opened.
fn closed_info((config, why): &(Config, String)) -> NetworkInfo {
    NetworkInfo {
        name: config.name.clone(),
        space: config.space.clone(),
        address: config.address.clone(),
        ipv6: String::new(),
        device: config.device(),
        port: config.port,
        routes: config.ranges.clone(),
        accepts: config.accepts,
        relay_only: config.relay_only,
        open: false,
        drops: BTreeMap::new(),
        peers: Vec::new(),
        guests: config.guests.iter().map(|it| guest(it, None)).collect(),
        remarks: vec![format!("{why}; it is tried again when this host's routes change")],
    }
}
