//! The tunnels of a node, which carry multicast groups and ports to the nodes that have a tunnel of the same name.
//!
//! ```text
//! DATA/tunnels.json     the configured tunnels
//! DATA/network/N.state  the changes that the tunnel N has made to the kernel
//! DATA/tunnel-aliases/N.json  the devices of its LANs, and the aliases of far devices
//! ```
//!
//! A peer takes part in a tunnel if its record in the directory names it. Frames (`udp-shim/frame.cddl`) are sent to it
//! by UDP or over a stream, or gossiped to all peers.

mod admitted;
mod agents;
mod beacons;
mod carried;
mod detours;
mod device_rules;
mod device_types;
mod devices;
mod doctor;
mod incoming;
mod info;
mod lan;
mod latency;
mod link;
mod metrics;
mod monitor;
mod opening;
mod ordering;
mod part;
mod presets;
mod provisional;
mod reachability;
mod remarks;
mod request;
mod routes;
mod running;
mod scan;
mod scan_verb;
mod service;
mod signal;
mod site;
mod tcp;
mod transport;
mod types;
mod udp;
mod upkeep;
mod verbs;
mod waiting;
mod way;

use admitted::Admitted;
use carried::Carried;
pub use device_types::{DeviceAlias, DeviceRule, ForgetDevice, TunnelDevice};
use info::info;
pub use part::CAPABILITY;
use reachability::Reachability;
use request::check;
use running::Shared;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use synod_api::clock::unix_micros;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_net::Net;
use synod_store::folder::{NETWORK, random, write_json};
use synod_store::json::read_or_default;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::network::{self, Kept, Mode, Network};
use synod_udp_shim::site::Slots;
use tokio::sync::Notify;
use tokio::task::{AbortHandle, spawn_blocking};
use tokio::time::timeout;
use transport::{IPV6, TTL, UDP};
pub use types::{
    Scan, ScanRequest, Scanned, TunnelAlias, TunnelInfo, TunnelLan, TunnelOrder, TunnelPeer,
    TunnelRequest, TunnelTraffic,
};
use upkeep::firewall;

/// How long adding a tunnel waits for the peers that have it already.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_TUNNELS: usize = 64;
/// A record has 64 items. What tunnels carry fills it up to so many, which leaves room for other capabilities.
const MAX_ITEMS: usize = 56;

/// The node's tunnels.
#[derive(Default)]
pub(crate) struct Tunnels {
    root: PathBuf,
    /// The process that holds the privileges; none if this process has its own.
    monitor: Option<Arc<Monitor>>,
    /// The task that waits for the monitor's end.
    monitor_watch: OnceLock<AbortHandle>,
    running: Mutex<BTreeMap<String, Running>>,
    /// Group memberships of removed tunnels, kept for applications that depend on them.
    kept: Arc<Mutex<Kept>>,
    /// Held while a tunnel is added or removed.
    changing: tokio::sync::Mutex<()>,
    reachability: Arc<Reachability>,
    /// The places in this node's block of transit addresses, which the tunnels that serve LANs share.
    slots: Arc<Mutex<Slots>>,
    /// The ways of the datagrams of agents, to other nodes and from them.
    agents: agents::Ways,
    /// Notified when a peer's tunnels have changed.
    peers_changed: Arc<Notify>,
    /// Whether the kept tunnels have been opened. The node is in the network before.
    is_resumed: tokio::sync::watch::Sender<bool>,
}

struct Running {
    request: TunnelRequest,
    /// The error if the tunnel could not be opened.
    open: Result<Open, String>,
}

struct Open {
    shared: Arc<Shared>,
    /// Its part of this host, unless it serves LANs.
    network: Option<Network>,
    lans: Option<Arc<lan::Lans>>,
    tasks: Vec<AbortHandle>,
}

/// `tunnels.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct File {
    /// Increases with each start and each added tunnel.
    boot: u64,
    /// Distinguishes this data folder's firewall rules from those of others.
    tag: String,
    tunnels: Vec<TunnelRequest>,
    /// The names of those that have mirrored without being told to.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    mirrored: BTreeSet<String>,
}

impl File {
    /// Returns whether the file has changed.
    fn note_mode(&mut self, request: &TunnelRequest, open: &Open) -> bool {
        let is_chosen = request.capture.is_none()
            && open.network.as_ref().is_some_and(|it| it.mode() == Mode::Mirror);
        is_chosen && self.mirrored.insert(request.name.clone())
    }
}

impl Tunnels {
    /// The tunnels of a data folder. Undoes what a killed node has left in the kernel.
    fn new(root: &Path, monitor: Option<Arc<Monitor>>) -> Self {
        for (state, restored) in monitor::restore(root, monitor.as_ref()) {
            match restored {
                Ok(true) => {
                    tracing::warn!("a killed node's changes to the kernel were undone: {state}")
                }
                Ok(false) => {}
                Err(e) => {
                    tracing::error!("a killed node's changes to the kernel were not undone: {e}")
                }
            }
        }
        Self { root: root.to_owned(), monitor, ..Self::default() }
    }

    /// Whether tunnels are configured.
    fn are_configured(&self) -> bool {
        self.read().is_ok_and(|file| !file.tunnels.is_empty())
    }

    /// Opens the configured tunnels. Those that fail show their errors, and are tried again at the next start, or
    /// [when a card is up](waiting).
    async fn open_configured(self: &Arc<Self>, net: &Arc<Net>, host: &Arc<dyn Host>) {
        let changing = self.changing.lock().await;
        let file = match self.read() {
            Ok(mut file) => {
                file.boot = next_boot(file.boot);
                self.write(&file).map(|()| file)
            }
            Err(e) => Err(e),
        };
        let mut file = match file {
            Ok(file) => file,
            Err(e) => return tracing::error!("cannot open any tunnel: {}", e.message),
        };
        for request in &file.tunnels.clone() {
            let open = self.reopen(net, host, request, &file).await.map_err(|e| e.message);
            if let Err(why) = &open {
                tracing::error!("tunnel {}: {why}", request.name);
            }
            if open.as_ref().is_ok_and(|open| file.note_mode(request, open))
                && let Err(e) = self.write(&file)
            {
                tracing::error!("tunnel {}: {}", request.name, e.message);
            }
            let running = Running { request: request.clone(), open };
            self.lock().insert(request.name.clone(), running);
            self.open_later(net, host, &request.name);
        }
        drop(changing);
    }

    /// A tunnel that has mirrored goes on doing so if it can. The test of the firewall, which chooses the capture, comes
    /// from a made-up address, and fails where only the peers are admitted.
    async fn reopen(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: &TunnelRequest,
        file: &File,
    ) -> Result<Open, ErrorBody> {
        if request.capture.is_none() && file.mirrored.contains(&request.name) {
            let mirror =
                TunnelRequest { capture: Some(Mode::Mirror.to_string()), ..request.clone() };
            if let Ok(open) = self.open(net, host, &mirror, file).await {
                return Ok(open);
            }
        }
        self.open(net, host, request, file).await
    }

    /// Adds a tunnel, which remains configured until it is removed.
    async fn add(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        mut request: TunnelRequest,
    ) -> Result<TunnelInfo, ErrorBody> {
        let changing = self.changing.lock().await;
        let groups = check(&request)?;
        request.order.iter().try_for_each(|space| ordering::check(&**host, space))?;
        if let Some(why) = Admitted::new(&request, net.me(), host)?.trouble() {
            return Err(why);
        }
        self.check_here(&request)?;
        let mut file = self.read()?;
        device_rules::inherit_rules(&mut request, &file.tunnels)?;
        let items = |request: &TunnelRequest| 1 + usize::from(!request.lans.is_empty());
        if file.tunnels.iter().chain([&request]).map(items).sum::<usize>() > MAX_TUNNELS {
            let text = format!(
                "a node has at most {MAX_TUNNELS} tunnels, and one with --lan counts twice"
            );
            return Err(error(Code::Busy, text));
        }
        if file.tag.is_empty() {
            let tag = random().map_err(|e| error(Code::Internal, e.to_string()))?;
            file.tag = hex(&tag[..4]);
        }
        // Its datagrams are numbered from 0 again, and peers may still know a removed tunnel of the same name.
        file.boot = next_boot(file.boot);
        let open = self.open(net, host, &request, &file).await?;
        let specific = groups.groups().iter().find(|group| is_source_specific(**group));
        let hiding =
            open.network.as_ref().filter(|network| !network.mode().delivers_on_interface());
        if let Some((group, network)) = specific.zip(hiding) {
            let why = network.remarks().first().cloned().unwrap_or_default();
            self.close(vec![open]).await;
            let text = format!(
                "{group} is source-specific: its members name their sources, which stand-ins \
                 hide. It needs `--capture mirror`. {why}"
            );
            return Err(error(Code::Multicast, text.trim_end().to_owned()));
        }
        file.tunnels.push(request.clone());
        file.note_mode(&request, &open);
        if let Err(e) = self.write(&file) {
            self.close(vec![open]).await;
            return Err(e);
        }
        let (name, shared) = (request.name.clone(), Arc::clone(&open.shared));
        let (firewall, lans) =
            (open.network.as_ref().and_then(Network::firewall), open.lans.clone());
        let running = Running { request, open: Ok(open) };
        self.lock().insert(name.clone(), running);
        net.announce();
        drop(changing);
        // Datagrams that are sent before the peers take part are lost.
        drop(timeout(JOIN_TIMEOUT, shared.joined()).await);
        if let Some(lans) = lans {
            drop(timeout(JOIN_TIMEOUT, lans.settled()).await);
        }
        upkeep::watch_firewall(&shared, firewall).await;
        let removed = || {
            error(
                Code::NotFound,
                format!("the tunnel {name} was removed while it was being opened"),
            )
        };
        self.lock().get(&name).map(info).ok_or_else(removed)
    }

    /// Checks the options of a new tunnel against this host's interfaces and the other tunnels.
    fn check_here(&self, request: &TunnelRequest) -> Result<(), ErrorBody> {
        let groups = check(request)?;
        let lans = lan::Options::of(request)?;
        lans.check_host()?;
        for (name, running) in &*self.lock() {
            if *name == request.name {
                return Err(error(
                    Code::Exists,
                    format!(
                        "there is a tunnel {name} already: to change it, `synod tunnel rm {name}` first"
                    ),
                ));
            }
            if let Some(to) = check(&running.request)?.shared(&groups) {
                return Err(error(
                    Code::Exists,
                    format!("{to} is carried by the tunnel {name} already"),
                ));
            }
            if let Some(range) = lans.shared_range(&lan::Options::of(&running.request)?) {
                let text = format!(
                    "--alias {range} overlaps with that of the tunnel {name}: each needs a range of its own"
                );
                return Err(error(Code::Exists, text));
            }
        }
        Ok(())
    }

    /// Removes a tunnel and its changes to the kernel. Returns remarks for the user.
    async fn remove(&self, name: &str) -> Result<Vec<String>, ErrorBody> {
        let _changing = self.changing.lock().await;
        let mut file = self.read()?;
        let before = file.tunnels.len();
        file.tunnels.retain(|request| request.name != name);
        file.mirrored.remove(name);
        if file.tunnels.len() == before {
            let text =
                format!("there is no tunnel {name}: `synod tunnel list` shows this node's tunnels");
            return Err(error(Code::NotFound, text));
        }
        self.write(&file)?;
        let removed = self.lock().remove(name);
        let open = removed.into_iter().filter_map(|running| running.open.ok()).collect();
        let remark = |group: Ipv4Addr| {
            format!(
                "programs here have joined {group} on lo while the tunnel was there: they receive \
                 it as long as this node runs, so restart them"
            )
        };
        let kept = self.close(open).await;
        // Most tunnels have none.
        drop(std::fs::remove_file(lan::aliases_file(&self.root, name)));
        Ok(kept.into_iter().map(remark).collect())
    }

    fn list(&self) -> Vec<TunnelInfo> {
        self.lock().values().map(info).collect()
    }

    /// For this node's record in the directory: [`IPV6`] if a tunnel carries it, the names of the open tunnels, [`TTL`],
    /// [`UDP`], and what the tunnels carry.
    fn record_items(&self) -> Vec<String> {
        // A peer drops what it has queued for a node whose record lacks the tunnel.
        let requests: Vec<TunnelRequest> = if *self.is_resumed.borrow() {
            let running = self.lock();
            running.values().filter(|it| it.open.is_ok()).map(|it| it.request.clone()).collect()
        } else {
            self.read().map(|file| file.tunnels).unwrap_or_default()
        };
        let has_ipv6 = requests.iter().flat_map(|request| &request.groups).any(IpAddr::is_ipv6);
        let names = requests.iter().map(|request| request.name.clone());
        let mut items: Vec<String> =
            has_ipv6.then(|| IPV6.to_owned()).into_iter().chain(names).collect();
        let boxes = requests.iter().filter(|request| !request.lans.is_empty());
        items.extend(boxes.map(|request| lan::box_item(&request.name)));
        items.extend((!requests.is_empty()).then(|| lan::DEVICES.to_owned()));
        // After the names, which matter more if the record is full.
        items.extend([TTL, UDP].into_iter().filter(|_| !requests.is_empty()).map(str::to_owned));
        let carried = requests.iter().filter_map(|it| Carried::of(&check(it).ok()?).item(&it.name));
        items.extend(carried.take(MAX_ITEMS.saturating_sub(items.len())));
        items
    }

    /// The warnings that `synod status` shows.
    fn warnings(&self) -> Vec<String> {
        let running = self.lock();
        let warning = |running: &Running| match &running.open {
            Ok(Open { shared, lans, .. }) => {
                let of_space = shared.admitted.trouble().map(|why| why.message);
                let of_lans = || lans.as_ref()?.troubles().into_iter().next();
                of_space.or_else(of_lans).or_else(|| shared.ordering.as_ref()?.warning())
            }
            Err(why) => Some(why.clone()),
        };
        running
            .iter()
            .filter_map(|(name, running)| Some(format!("tunnel {name}: {}", warning(running)?)))
            .collect()
    }

    /// Closes all tunnels. They are opened again at the next start.
    async fn shut_down(&self) {
        let _changing = self.changing.lock().await;
        let running = std::mem::take(&mut *self.lock());
        if let Some(watch) = self.monitor_watch.get() {
            watch.abort();
        }
        self.close(running.into_values().filter_map(|running| running.open.ok()).collect()).await;
    }

    /// Closes tunnels. Their changes to the kernel are undone first, so that nothing is redirected to closed sockets.
    /// Returns the groups of which this node remains a member for applications.
    async fn close(&self, open: Vec<Open>) -> Vec<Ipv4Addr> {
        for one in &open {
            one.shared.topic().unsubscribe().await;
        }
        let kept = Arc::clone(&self.kept);
        let closed = spawn_blocking(move || {
            let mut kept = kept.lock().unwrap_or_else(PoisonError::into_inner);
            kept.prune();
            let mut groups = Vec::new();
            let close = |Open { shared, network, lans, tasks }: Open| {
                groups.extend(network.into_iter().flat_map(|network| network.close(&mut kept)));
                lans.inspect(|lans| lans.close());
                (shared, tasks)
            };
            let closed: Vec<_> = open.into_iter().map(close).collect();
            for (shared, tasks) in closed {
                shared.ordering.iter().for_each(|ordering| ordering.drain());
                shared.close();
                tasks.iter().for_each(AbortHandle::abort);
            }
            groups
        });
        closed.await.unwrap_or_default()
    }

    fn read(&self) -> Result<File, ErrorBody> {
        let path = self.path();
        read_or_default(&path).map_err(|e| error(Code::Disk, format!("{}: {e}", path.display())))
    }

    fn write(&self, file: &File) -> Result<(), ErrorBody> {
        write_json(&self.path(), file).map(drop).map_err(|e| error(Code::Disk, e.to_string()))
    }

    fn path(&self) -> PathBuf {
        self.root.join("tunnels.json")
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Running>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether members of a group join it for named sources (232.0.0.0/8, RFC 4607).
fn is_source_specific(group: IpAddr) -> bool {
    matches!(group, IpAddr::V4(group) if group.octets()[0] == 232)
}

/// Undoes the changes that a killed node of this data folder has left in the kernel. Returns the result for each state
/// file.
fn restore(root: &Path) -> Vec<(String, Result<bool, String>)> {
    let restore = |path: PathBuf| {
        let restored = network::restore(&path).map_err(|e| e.to_string());
        (path.display().to_string(), restored)
    };
    state_files(root).map(restore).collect()
}

/// The files that record the changes of this data folder's node to the kernel.
fn state_files(root: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let files = std::fs::read_dir(root.join(NETWORK)).into_iter().flatten().flatten();
    files.map(|file| file.path()).filter(|path| path.extension().is_some_and(|e| e == "state"))
}

/// Describes what killed nodes of all data folders have left in the kernel.
fn left_over() -> Result<String, String> {
    network::left_over().map(|left| left.to_string()).map_err(|e| e.to_string())
}

/// Removes what killed nodes of all data folders have left in the kernel, and describes it.
fn remove_leftovers() -> Result<String, String> {
    network::remove_leftovers().map(|left| left.to_string()).map_err(|e| e.to_string())
}

/// The next boot number. It is also derived from the clock, so that it increases even if `tunnels.json` is lost.
fn next_boot(last: u64) -> u64 {
    unix_micros().max(last.saturating_add(1))
}
