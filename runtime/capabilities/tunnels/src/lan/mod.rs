//! Tunnels that serve whole LANs (`--lan`). [`synod_udp_shim::site`] decides, and this does the I/O.

mod documents;
mod kernel;
mod memory;
mod options;
mod proxy;
mod report;
mod serving;
mod state;
mod tapping;
mod upkeep;
mod visiting;

pub(super) use kernel::open_port;
pub(super) use memory::path as aliases_file;
pub(super) use options::Options;
pub(super) use state::{DEVICES, Lans, box_item};
pub(super) use tapping::Tap;
pub(super) use visiting::visit;

use crate::running::Shared;
use crate::types::TunnelRequest;
use kernel::Rules;
use memory::Memory;
use parking_lot::Mutex;
use serving::Serving;
use std::path::PathBuf;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::site::{Site, SiteSpec, Slots};
use tokio::net::TcpListener;
use tokio::task::AbortHandle;

/// What a box is made of.
pub(super) struct Parts {
    pub(super) spec: SiteSpec,
    pub(super) monitor: Option<Arc<Monitor>>,
    pub(super) slots: Arc<Mutex<Slots>>,
    /// Identifies its rules.
    pub(super) tag: String,
    pub(super) aliases_file: PathBuf,
    pub(super) boot: u64,
    /// Whether a LAN that cannot be used is an error. Otherwise the box waits for it.
    pub(super) is_new: bool,
}

/// Starts a box, and returns it with its tasks.
pub(super) async fn start(
    shared: &Arc<Shared>,
    request: &TunnelRequest,
    host: &Arc<dyn Host>,
    Parts { spec, monitor, slots, tag, aliases_file, boot, is_new }: Parts,
) -> Result<(Arc<Lans>, Vec<AbortHandle>), ErrorBody> {
    let failed = |why: String| error(Code::Multicast, format!("--lan: {why}"));
    let (mut site, memory) = (Site::new(spec.clone()), Memory::read(aliases_file));
    spec.lans.iter().enumerate().for_each(|(n, (name, _))| memory.tell(&mut site, n, name));
    let has_aliases = spec.lans.iter().any(|(_, range)| range.is_some());
    let listener = has_aliases.then(|| proxy::listen().and_then(TcpListener::from_std));
    let listener = listener.transpose().map_err(|e| failed(e.to_string()))?;
    let proxy = listener
        .as_ref()
        .map(TcpListener::local_addr)
        .transpose()
        .map_err(|e| failed(e.to_string()))?;
    let lans = Arc::new(Lans {
        shared: Arc::clone(shared),
        site: Mutex::new(site),
        slots,
        ports: spec.lans.iter().map(|_| Mutex::default()).collect(),
        rules: Rules::new(tag, monitor.clone()),
        ttl: Some(request.ttl).filter(|ttl| *ttl > 0),
        is_cut_off: false.into(),
        is_changed: false.into(),
        held: Mutex::default(),
        early: Mutex::default(),
        proxy: proxy.map_or(0, |at| at.port()),
        installed: tokio::sync::Mutex::default(),
        memory: Mutex::new(Some(memory)),
        unsaved: tokio::sync::Notify::new(),
        woken: tokio::sync::Notify::new(),
        troubles: Mutex::default(),
    });
    let mut all = Vec::new();
    for (lan, (name, range)) in spec.lans.iter().cloned().enumerate() {
        let (lans, groups, monitor) = (Arc::clone(&lans), spec.groups.clone(), monitor.clone());
        let serving = Serving { lans, lan, name, range, groups, monitor, number: (boot, 0) };
        match serving.open().await {
            Err(why) if is_new => return Err(failed(why)),
            opened => all.push(serving.run(opened)),
        }
    }
    let mut tasks =
        Vec::from_iter(listener.map(|it| tokio::spawn(proxy::accept(Arc::clone(&lans), it))));
    tasks.extend(all.into_iter().map(|serve| shared.bridge_runtime().spawn(serve)));
    tasks.extend([
        tokio::spawn(upkeep::follow_peers(
            Arc::clone(&lans),
            Arc::clone(host),
            request.space.clone(),
        )),
        tokio::spawn(upkeep::keep_rules(Arc::clone(&lans))),
        tokio::spawn(upkeep::count(Arc::clone(&lans), spec.idle)),
        tokio::spawn(upkeep::keep_memory(Arc::clone(&lans))),
    ]);
    Ok((lans, tasks.iter().map(|task| task.abort_handle()).collect()))
}
