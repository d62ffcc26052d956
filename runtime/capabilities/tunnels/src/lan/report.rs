//! The state of a box, for people.

use super::state::Lans;
use crate::device_types::{DeviceAlias, TunnelDevice};
use crate::types::{TunnelAlias, TunnelInfo, TunnelLan};
use std::net::Ipv4Addr;
use std::time::Duration;
use synod_udp_shim::site::{
    Access, DeviceReport, FarReport, LanReport, MAX_DEVICES, Role, Standing, mac_text,
};
use synod_udp_shim::tunnel::Reason;

const SETTLED_INTERVAL: Duration = Duration::from_millis(20);

impl Lans {
    /// Waits until each LAN has its forwarder.
    pub(crate) async fn settled(&self) {
        let has_one = |lan: &LanReport| matches!(lan.role, Role::Forwarder | Role::Standby);
        while !self.site().report(self.shared.now()).iter().all(has_one) {
            tokio::time::sleep(SETTLED_INTERVAL).await;
        }
    }

    /// What keeps it from doing all that it should.
    pub(crate) fn troubles(&self) -> Vec<String> {
        let differing = self.reports().into_iter().filter_map(|lan| {
            Some(format!(
                "the box {} on {} has other rules for devices, which count while that box forwards: compare `synod \
                 tunnel devices` there and here",
                lan.dissenter?, lan.name
            ))
        });
        self.troubles.lock().values().cloned().chain(differing).collect()
    }

    pub(crate) fn reports(&self) -> Vec<LanReport> {
        self.site().report(self.shared.now())
    }

    /// The devices of each LAN, and then the far ones that have an alias there.
    pub(crate) fn devices(&self) -> Vec<TunnelDevice> {
        let peers = self.shared.peers();
        let node = |address| {
            Some(peers.iter().find(|it| it.address == address && it.is_open)?.place.node.clone())
        };
        let mut all = Vec::new();
        for LanReport { name, table, aliases, .. } in self.reports() {
            let near = table.into_iter().map(|it| near_device(it, node));
            for device in near.chain(aliases.into_iter().map(|it| far_device(it, node))) {
                all.push(TunnelDevice {
                    tunnel: self.shared.name().to_owned(),
                    lan: name.clone(),
                    ..device
                });
            }
        }
        all
    }

    /// Adds its LANs and its remarks to a tunnel's description, which has its peers and its counters.
    pub(crate) fn describe(&self, info: &mut TunnelInfo) {
        let (site, now, peers) = (self.site(), self.shared.now(), self.shared.peers());
        let (reports, mut unconnected) = (site.report(now), site.unconnected());
        for peer in peers.iter().filter(|peer| site.is_near(now, &peer.place.peer.to_bytes())) {
            unconnected.retain(|address| *address != peer.address);
            info.peers
                .iter_mut()
                .filter(|it| it.address == peer.address)
                .for_each(|it| it.near = true);
        }
        let hosts = site.unconnected_hosts();
        drop(site);
        let node = |address: Ipv4Addr| {
            Some(peers.iter().find(|it| it.address == address)?.place.node.clone())
        };
        let mut remarks = self.troubles();
        remarks.extend(
            reports
                .iter()
                .flat_map(|lan| about(lan, info.drops.contains_key(Reason::NoAlias.name()))),
        );
        if reports.iter().any(|lan| lan.range.is_some()) {
            remarks.extend(hosts.into_iter().filter_map(node).map(|host| {
                format!("{host} hears the devices here, but cannot connect to them: run `synod net add NAME`, with the same \
                     name and space, there and here")
            }));
            let nodes: Vec<String> = unconnected.into_iter().filter_map(node).collect();
            remarks.extend((!nodes.is_empty()).then(|| {
                format!(
                    "only UDP reaches the devices behind {}: for TCP, run `synod net add NAME`, with the same name and \
                     space, there and here",
                    nodes.join(", ")
                )
            }));
        }
        info.remarks.extend(remarks);
        let alias = |FarReport { device, peer, .. }| TunnelAlias {
            alias: device.alias.address,
            device: device.alias.far.device,
            name: Some(device.name).filter(|name| !name.is_empty()),
            node: peer.and_then(node),
        };
        let lan = |report: LanReport| TunnelLan {
            interface: report.name,
            role: role(report.role).to_owned(),
            alias_range: report.range.map(|range| range.to_string()),
            devices: report.devices,
            aliases: report.aliases.into_iter().map(alias).collect(),
        };
        info.lans = reports.into_iter().map(lan).collect();
    }
}

fn near_device(report: DeviceReport, node: impl Fn(Ipv4Addr) -> Option<String>) -> TunnelDevice {
    let DeviceReport { address, device, standing, access, aliases, usage, silence } = report;
    let alias = |(peer, alias)| Some(DeviceAlias { node: node(peer)?, alias });
    let open = match &access {
        Access::Limited(open) => Some(open.clone()),
        Access::Announced => device.as_ref().map(|it| it.announced.with_callbacks(&it.callbacks)),
        Access::Open | Access::Excluded => None,
    };
    TunnelDevice {
        mac: device.as_ref().map(|it| mac_text(it.id.mac)),
        name: device.map(|it| it.name).filter(|name| !name.is_empty()),
        address,
        aliases: aliases.into_iter().filter_map(alias).collect(),
        state: state(standing).to_owned(),
        ports: open.unwrap_or_default().texts(),
        announced_only: access == Access::Announced,
        sent_bytes: usage.sent,
        received_bytes: usage.received,
        silent_ms: silence.map(|it| it.as_millis() as u64),
        ..TunnelDevice::default()
    }
}

fn far_device(report: FarReport, node: impl Fn(Ipv4Addr) -> Option<String>) -> TunnelDevice {
    let (device, node) = (report.device, report.peer.and_then(node));
    let standing =
        if report.is_reachable && node.is_some() { Standing::Reachable } else { Standing::Away };
    TunnelDevice {
        name: Some(device.name).filter(|name| !name.is_empty()),
        mac: device.alias.id.map(|id| mac_text(id.mac)),
        address: Some(device.alias.far.device).filter(|it| !it.is_unspecified()),
        alias: Some(device.alias.address),
        node,
        state: state(standing).to_owned(),
        sent_bytes: device.usage.sent,
        received_bytes: device.usage.received,
        ..TunnelDevice::default()
    }
}

fn state(standing: Standing) -> &'static str {
    match standing {
        Standing::Reachable => "reachable",
        Standing::Private => "private",
        Standing::Away => "away",
        Standing::Excluded => "excluded",
    }
}

fn role(role: Role) -> &'static str {
    match role {
        Role::Down => "down",
        Role::Listening => "listening",
        Role::Standby => "standby",
        Role::Forwarder => "forwarder",
    }
}

/// The remarks on one LAN. `lacked_alias` says whether a datagram was dropped for want of one.
fn about(lan: &LanReport, lacked_alias: bool) -> impl Iterator<Item = String> + use<> {
    let LanReport { name, range, taken, aliases, devices, .. } = lan;
    let lacking = lacked_alias.then(|| match range {
        Some(range) => format!(
            "datagrams of far devices were dropped, since the aliases {range} of {name} had run out ({} are in use): \
             free some with `synod tunnel forget`, or add the tunnel again with a larger --alias",
            aliases.len()
        ),
        None => format!(
            "datagrams of far devices were dropped, since their addresses are those of {name}'s own subnet, or of lo: \
             add the tunnel again with --alias, a range that is free here"
        ),
    });
    let in_use = taken.first().map(|first| {
        format!(
            "devices of {name} have {} of the addresses of --alias, such as {first}, which are left to them: keep DHCP \
             out of that range",
            taken.len()
        )
    });
    let full = (devices.len() >= MAX_DEVICES)
        .then(|| format!("{MAX_DEVICES} devices of {name} can be reached, which is the limit: further ones are only heard"));
    [lacking, in_use, full].into_iter().flatten()
}
