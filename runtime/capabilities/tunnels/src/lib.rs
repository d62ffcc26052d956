//! The tunnels of a node, which carry multicast groups and ports to the nodes that have a tunnel of the same name.
//!
//! ```text
//! DATA/tunnels.json     the configured tunnels
//! DATA/network/N.state  the changes that the tunnel N has made to the kernel
//! DATA/network/N.unordered    how many of its datagrams wait for their space, at most
//! DATA/tunnel-aliases/N.json  the devices of its LANs, and the aliases of far devices
//! ```
//!
//! A peer takes part in a tunnel if its record in the directory names it, and it is admitted. Frames (`udp-shim/frame.cddl`) are sent to it
//! by UDP or over a stream, or gossiped to all peers.

mod admitted;
mod agents;
mod beacons;
mod bound;
mod carried;
mod changes;
mod closing;
mod detours;
mod device_rules;
mod device_types;
mod devices;
mod doctor;
mod file;
mod incoming;
mod info;
mod key;
mod key_verb;
mod lan;
mod latency;
mod link;
mod merge;
mod metrics;
mod monitor;
mod opening;
mod ordering;
mod origins;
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
mod table;
mod tcp;
mod transport;
mod types;
mod udp;
mod unordered;
mod upkeep;
mod verbs;
mod waiting;
mod way;

use carried::Carried;
use closing::Closer;
pub use device_types::{DeviceAlias, DeviceRule, ForgetDevice, TunnelDevice};
use devices::RuleEditor;
use file::Store;
use key::Key;
use opening::Opener;
pub use part::CAPABILITY;
use request::check;
use running::Shared;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use synod_capability::Host;
use synod_net::Net;
use synod_store::folder::NETWORK;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::network::{self, Mode, Network};
use table::Table;
use tokio::task::AbortHandle;
use transport::{IPV6, TTL, UDP};
pub use types::{
    How, Scan, ScanRequest, Scanned, TunnelAlias, TunnelChange, TunnelInfo, TunnelLan, TunnelOrder,
    TunnelPeer, TunnelRequest, TunnelTraffic,
};
use upkeep::firewall;

/// A record has 64 items. What tunnels carry fills it up to so many, which leaves room for other capabilities.
const MAX_ITEMS: usize = 56;

/// The node's tunnels. It orders the steps of a change, which its parts carry out.
pub(crate) struct Tunnels {
    root: PathBuf,
    /// The task that waits for the monitor's end.
    monitor_watch: OnceLock<AbortHandle>,
    store: Store,
    table: Arc<Table>,
    opener: Opener,
    closer: Closer,
    /// Held while a tunnel is added or removed.
    changing: tokio::sync::Mutex<()>,
    /// The datagrams of agents on their way between nodes.
    agents: agents::Relay,
    net: OnceLock<Weak<Net>>,
    host: OnceLock<Arc<dyn Host>>,
    /// Whether the kept tunnels have been opened. The node is in the network before.
    is_resumed: tokio::sync::watch::Sender<bool>,
}

struct Running {
    request: TunnelRequest,
    /// The error if the tunnel could not be opened.
    open: Result<Open, String>,
}

impl Running {
    fn switched_off(request: TunnelRequest) -> Self {
        let why = format!(
            "it is switched off since the restore: once the node of the backup no longer runs it, `synod tunnel change {} \
             --on`",
            request.name
        );
        Self { request, open: Err(why) }
    }
}

struct Open {
    shared: Arc<Shared>,
    /// Its part of this host, unless it serves LANs.
    network: Option<Network>,
    lans: Option<Arc<lan::Lans>>,
    tasks: Vec<AbortHandle>,
    origins: origins::Known,
}

impl Open {
    fn mode(&self) -> Option<Mode> {
        self.network.as_ref().map(Network::mode)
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
        Self {
            root: root.to_owned(),
            monitor_watch: OnceLock::new(),
            store: Store::new(root),
            table: Arc::default(),
            opener: Opener::new(root, monitor),
            closer: Closer::default(),
            changing: Default::default(),
            agents: Default::default(),
            net: OnceLock::new(),
            host: OnceLock::new(),
            is_resumed: Default::default(),
        }
    }

    /// Starts a task that closes all tunnels when the monitor ends.
    fn watch_monitor(self: &Arc<Self>) {
        let Some(monitor) = self.opener.monitor() else { return };
        let (tunnels, end) = (Arc::downgrade(self), monitor.end());
        let task = async move {
            if monitor::wait_for_end(end).await
                && let Some(tunnels) = tunnels.upgrade()
            {
                let why = monitor::why_ended(tunnels.opener.monitor());
                tracing::error!("tunnels: {why}");
                tunnels.fail_all(&why).await;
            }
        };
        // It cannot fail: this is called once.
        drop(self.monitor_watch.set(tokio::spawn(task).abort_handle()));
    }

    /// Closes all tunnels with an error.
    async fn fail_all(&self, why: &str) {
        let _changing = self.changing.lock().await;
        let open = self.table.fail_all(why);
        self.closer.close(open).await;
    }

    /// Closes all tunnels. They are opened again at the next start.
    async fn shut_down(&self) {
        let _changing = self.changing.lock().await;
        let open = self.table.take_all();
        if let Some(watch) = self.monitor_watch.get() {
            watch.abort();
        }
        self.closer.close_at_stop(open, || self.drain_time()).await;
    }

    fn drain_time(&self) -> Duration {
        self.host.get().map(|it| it.drain_time()).unwrap_or_default()
    }

    fn device_rules(&self) -> RuleEditor<'_> {
        RuleEditor::new(&self.changing, &self.store, &self.table)
    }

    /// Opens the configured tunnels. Those that fail show their errors, and are tried again at the next start, or
    /// [when a card is up](waiting).
    async fn open_configured(self: &Arc<Self>, net: &Arc<Net>, host: &Arc<dyn Host>) {
        let changing = self.changing.lock().await;
        let file = match self.store.read() {
            Ok(mut file) => {
                file.next_boot();
                file.tunnels.clone().iter().for_each(|it| file.bind(it, &**host, false));
                self.store.write(&file).map(|()| file)
            }
            Err(e) => Err(e),
        };
        let mut file = match file {
            Ok(file) => file,
            Err(e) => return tracing::error!("cannot open any tunnel: {}", e.message),
        };
        for request in &file.on() {
            let open =
                self.opener.reopen(net, host, request, &file, None).await.map_err(|e| e.message);
            if let Err(why) = &open {
                tracing::error!("tunnel {}: {why}", request.name);
            }
            if open.as_ref().is_ok_and(|open| file.note_mode(request, open.mode()))
                && let Err(e) = self.store.write(&file)
            {
                tracing::error!("tunnel {}: {}", request.name, e.message);
            }
            self.table.insert(Running { request: request.clone(), open });
            self.open_later(net, host, &request.name);
        }
        drop(changing);
    }

    /// For this node's record in the directory: [`IPV6`] if a tunnel carries it, the names of the open tunnels, the
    /// proofs of their keys, [`TTL`], [`UDP`], and what the tunnels carry.
    fn record_items(&self) -> Vec<String> {
        // A peer drops what it has queued for a node whose record lacks the tunnel.
        let requests: Vec<TunnelRequest> = if *self.is_resumed.borrow() {
            let running = self.table.lock();
            running.values().filter(|it| it.open.is_ok()).map(|it| it.request.clone()).collect()
        } else {
            self.store.read().map(|file| file.on()).unwrap_or_default()
        };
        let has_ipv6 = requests.iter().flat_map(|request| &request.groups).any(IpAddr::is_ipv6);
        let names = requests.iter().map(|request| request.name.clone());
        let mut items: Vec<String> =
            has_ipv6.then(|| IPV6.to_owned()).into_iter().chain(names).collect();
        let me = self.net.get().and_then(Weak::upgrade).map(|net| net.me());
        let proof =
            |it: &TunnelRequest| Some(Key::read(&it.name, it.key.as_ref()?).ok()?.item(me?));
        items.extend(requests.iter().filter_map(proof));
        let boxes = requests.iter().filter(|request| !request.lans.is_empty());
        items.extend(boxes.map(|request| lan::box_item(&request.name)));
        items.extend((!requests.is_empty()).then(|| lan::DEVICES.to_owned()));
        // After the names, which matter more if the record is full.
        items.extend([TTL, UDP].into_iter().filter(|_| !requests.is_empty()).map(str::to_owned));
        let carried = requests.iter().filter_map(|it| Carried::of(&check(it).ok()?).item(&it.name));
        let orders = self.table.lock().values().filter_map(origins::item).collect::<Vec<_>>();
        items.extend(orders.into_iter().chain(carried).take(MAX_ITEMS.saturating_sub(items.len())));
        items
    }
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
