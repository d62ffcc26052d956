//! Opens a tunnel, and starts its tasks.
//!
//! The [`Opener`] holds what all tunnels of a node share, and hands it to each. It neither stores nor lists a tunnel: the
//! caller puts the result into the table, and closes it in the end, since dropping it does not stop its tasks.

use super::admitted::Admitted;
use super::file::File;
use super::ordering::Ordering;
use super::reachability::Reachability;
use super::request::{check, idle_timeout, short_hash, tcp_ports, transport};
use super::running::{self, Shared};
use super::transport::Topic;
use super::udp::Udp;
use super::{Open, beacons, lan, monitor, tcp, upkeep};
use crate::types::TunnelRequest;
use parking_lot::Mutex;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_capability::Host;
use synod_core::datagrams::Capturer;
use synod_net::Net;
use synod_store::folder::NETWORK;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::network::{self, Injector, Mode, NetworkSpec};
use synod_udp_shim::site::{RESERVED, SiteSpec, Slots};
use synod_udp_shim::tunnel::{Tunnel, virtual_address};
use tokio::sync::Notify;
use tokio::task::{AbortHandle, spawn_blocking};

pub(super) struct Opener {
    root: PathBuf,
    /// The process that holds the privileges; none if this process has its own.
    monitor: Option<Arc<Monitor>>,
    reachability: Arc<Reachability>,
    /// The places in this node's block of transit addresses, which the tunnels that serve LANs share.
    slots: Arc<Mutex<Slots>>,
    /// Notified when a peer's tunnels have changed.
    peers_changed: Arc<Notify>,
}

impl Opener {
    pub(super) fn new(root: &Path, monitor: Option<Arc<Monitor>>) -> Self {
        Self {
            root: root.to_owned(),
            monitor,
            reachability: Arc::default(),
            slots: Arc::default(),
            peers_changed: Arc::default(),
        }
    }

    pub(super) fn monitor(&self) -> Option<&Arc<Monitor>> {
        self.monitor.as_ref()
    }

    /// Has the open tunnels look again at which peers take part.
    pub(super) fn notify_peers_changed(&self) {
        self.peers_changed.notify_waiters();
    }

    /// A tunnel that has mirrored goes on doing so if it can. The test of the firewall, which chooses the capture, comes
    /// from a made-up address, and fails where only the peers are admitted.
    pub(super) async fn reopen(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: &TunnelRequest,
        file: &File,
        ordering: Option<&Arc<Ordering>>,
    ) -> Result<Open, ErrorBody> {
        if request.capture.is_none() && file.mirrored.contains(&request.name) {
            let mirror =
                TunnelRequest { capture: Some(Mode::Mirror.to_string()), ..request.clone() };
            if let Ok(open) = self.open(net, host, &mirror, file, ordering).await {
                return Ok(open);
            }
        }
        self.open(net, host, request, file, ordering).await
    }

    pub(super) async fn open(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: &TunnelRequest,
        file: &File,
        kept: Option<&Arc<Ordering>>,
    ) -> Result<Open, ErrorBody> {
        let groups = check(request)?;
        let tag = format!("{}{}", file.tag, short_hash(&request.name));
        let ordering = kept.cloned().or_else(|| {
            let space = file.space(&request.name, request.order.as_ref())?;
            let (tunnel, site) = (request.name.clone(), request.site.clone());
            let path = self.root.join(NETWORK).join(format!("{tunnel}.unordered"));
            Some(Arc::new(Ordering::new(
                space,
                Capturer { tunnel, node: net.node().to_owned(), site },
                path,
            )))
        });
        if !request.lans.is_empty() {
            return self.open_lans(net, host, request, (file, tag), ordering).await;
        }
        let me = net.me().to_bytes();
        let folder = self.root.join(NETWORK);
        let tcp_ports = tcp_ports(request)?;
        let no_tcp = |e: io::Error| error(Code::Multicast, format!("--tcp: {e}"));
        let (tcp_listener, tcp) = tcp::listen(&tcp_ports).map_err(no_tcp)?.unzip();
        let spec = NetworkSpec {
            tcp,
            groups,
            address: virtual_address(&me),
            capture: request
                .capture
                .as_deref()
                .map(str::parse)
                .transpose()
                .map_err(|e: String| error(Code::BadRequest, e))?,
            ttl: request.ttl,
            tag,
            state: folder.join(format!("{}.state", request.name)),
            idle: idle_timeout(request),
        };
        let monitor = self.monitor.clone();
        let opened = spawn_blocking(move || {
            let files = network::raise_open_files();
            tracing::debug!("{files:?} files may be open");
            synod_store::folder::make(&folder)
                .map_err(|e| error(Code::Multicast, e.to_string()))?;
            monitor::open(&spec, monitor.as_ref())
        });
        let mut network = opened.await.map_err(|e| error(Code::Internal, e.to_string()))??;
        for remark in network.current_remarks() {
            tracing::warn!("tunnel {}: {remark}", request.name);
        }
        let shared =
            self.share(net, host, request, file, (Arc::clone(network.injector()), ordering))?;
        let shared = Arc::new(shared.with_tcp(tcp_ports));
        let upkeep = network.upkeep().map_err(|e| error(Code::Multicast, e.to_string()))?;
        let captures = network.take_captures().into_iter();
        let mut tasks: Vec<AbortHandle> = captures
            .map(|capture| running::capture(Arc::clone(&shared), capture))
            .map(|task| shared.bridge_runtime().spawn(task).abort_handle())
            .collect();
        tasks.push(self.follow(host, &shared));
        let visit = lan::visit(Arc::clone(&shared), Arc::clone(host), request.space.clone());
        tasks.push(tokio::spawn(visit).abort_handle());
        if let Some(listener) = tcp_listener {
            let accept = tcp::accept(Arc::clone(&shared), listener);
            tasks.push(tokio::spawn(accept).abort_handle());
        }
        let run = upkeep::run(Arc::clone(&shared), upkeep, network.firewall());
        tasks.push(tokio::spawn(run).abort_handle());
        if let Some(socket) = network.take_beacons() {
            let (shared, net) = (Arc::clone(&shared), Arc::downgrade(net));
            let exchange = beacons::exchange(shared, socket, net, file.boot);
            tasks.push(tokio::spawn(exchange).abort_handle());
        }
        Ok(Open { shared, network: Some(network), lans: None, tasks, origins: Default::default() })
    }

    async fn open_lans(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: &TunnelRequest,
        (file, tag): (&File, String),
        ordering: Option<Arc<Ordering>>,
    ) -> Result<Open, ErrorBody> {
        let lan::Options { lans, listed, policy } = lan::Options::of(request)?;
        let (groups, me, idle) = (check(request)?, net.me().to_bytes(), idle_timeout(request));
        // An owner who sets the idle time wants silent devices gone after that time.
        let (calls_roll, reserved) = request.idle_ms.map_or((true, RESERVED), |_| (false, idle));
        let parts = lan::Parts {
            spec: SiteSpec { groups, me, lans, listed, idle, calls_roll, reserved, policy },
            monitor: self.monitor.clone(),
            slots: Arc::clone(&self.slots),
            tag,
            aliases_file: lan::aliases_file(&self.root, &request.name),
            boot: file.boot,
            is_new: !file.tunnels.contains(request),
        };
        let shared = Arc::new(self.share(
            net,
            host,
            request,
            file,
            (Arc::new(Injector::none()), ordering),
        )?);
        let (lans, mut tasks) = lan::start(&shared, request, host, parts).await?;
        tasks.push(self.follow(host, &shared));
        Ok(Open { shared, network: None, lans: Some(lans), tasks, origins: Default::default() })
    }

    fn share(
        &self,
        net: &Arc<Net>,
        host: &Arc<dyn Host>,
        request: &TunnelRequest,
        file: &File,
        (injector, ordering): (Arc<Injector>, Option<Arc<Ordering>>),
    ) -> Result<Shared, ErrorBody> {
        let (groups, admitted) = (check(request)?, Admitted::new(request, file, net, host)?);
        let has_ipv6 = groups.groups().iter().any(IpAddr::is_ipv6);
        let tunnel = Tunnel::new(groups, &net.me().to_bytes(), file.boot);
        let tunnel = tunnel.forgetting_after(idle_timeout(request));
        let topic = Topic::new(&request.name, has_ipv6, transport(request)?, net.bridge());
        let proof = admitted.proof();
        let shared = Shared::new(&request.name, admitted, injector, ordering, topic, net, tunnel);
        let is_auto = matches!(request.carry.as_deref(), None | Some("auto"));
        let (tunnel, is_box) = (request.name.clone(), !request.lans.is_empty());
        let udp = host.courier().filter(|_| is_auto).map(|courier| Udp {
            courier,
            tunnel,
            is_box,
            proof,
        });
        Ok(shared.with_reachability(&self.reachability).with_udp(udp))
    }

    /// Starts the tasks that follow the peers, and that order what is captured.
    fn follow(&self, host: &Arc<dyn Host>, shared: &Arc<Shared>) -> AbortHandle {
        shared.ordering.iter().for_each(|ordering| ordering.start(host, shared.bridge_runtime()));
        let update = running::update_peers(Arc::clone(shared), Arc::clone(&self.peers_changed));
        tokio::spawn(update).abort_handle()
    }
}
