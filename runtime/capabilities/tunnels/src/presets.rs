//! The groups and ports of well-known protocols.

use crate::types::TunnelRequest;
use std::net::{IpAddr, Ipv4Addr};

/// What a protocol needs of a tunnel.
#[derive(Debug)]
pub(super) struct Preset {
    pub(super) name: &'static str,
    pub(super) group: Option<Ipv4Addr>,
    pub(super) ports: &'static [u16],
    pub(super) has_broadcast: bool,
}

const fn multicast(name: &'static str, group: Ipv4Addr, ports: &'static [u16]) -> Preset {
    Preset { name, group: Some(group), ports, has_broadcast: false }
}

const SSDP: Ipv4Addr = Ipv4Addr::new(239, 255, 255, 250);

pub(super) static PRESETS: [Preset; 5] = [
    multicast("mdns", Ipv4Addr::new(224, 0, 0, 251), &[5353]),
    multicast("ssdp", SSDP, &[1900]),
    multicast("wsd", SSDP, &[3702]),
    Preset { name: "wol", group: None, ports: &[7, 9], has_broadcast: true },
    Preset { has_broadcast: true, ..multicast("swi", Ipv4Addr::new(239, 0, 0, 2), &[20005]) },
];

impl Preset {
    pub(super) fn named(name: &str) -> Result<&'static Self, String> {
        PRESETS.iter().find(|preset| preset.name == name).ok_or_else(|| {
            let all: Vec<_> = PRESETS.iter().map(|preset| preset.name).collect();
            format!(
                "the presets are {}; `synod tunnel scan` shows the groups and ports that other \
                 devices use",
                all.join(", ")
            )
        })
    }

    pub(super) fn add_to(&self, request: &mut TunnelRequest) {
        request.groups.extend(self.group.map(IpAddr::V4).filter(|it| !request.groups.contains(it)));
        let ports = self.ports.iter().map(u16::to_string);
        request.ports.extend(ports.filter(|it| !request.ports.contains(it)).collect::<Vec<_>>());
        request.broadcast |= self.has_broadcast;
    }

    /// The one that carries what is sent to a group, or by broadcast, at a port.
    pub(super) fn of(to: Ipv4Addr, port: u16) -> Option<&'static Self> {
        let has_it =
            |it: &Self| if to.is_broadcast() { it.has_broadcast } else { it.group == Some(to) };
        PRESETS.iter().find(|preset| preset.ports.contains(&port) && has_it(preset))
    }
}
