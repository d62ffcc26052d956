//! The notices of a box: what it tells other boxes, and what it makes of theirs.
//!
//! Each notice is complete, and is repeated. So a lost one costs only time, and one that arrives late is ignored.

use super::devices::MAX_DEVICES;
use super::lan::Lan;
use super::messages::{Notice, NoticedDevice, NoticedLan, SiteId};
use super::transit::{Holder, Slots};
use super::translation::Translation;
use super::{BOX_TIMEOUT, MAX_LANS, Site, own_site};
use crate::tunnel::virtual_address;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::time::Duration;

/// Bytes of all names in a notice, and its callbacks of each kind, at most. A notice has to fit into a datagram.
const MAX_NAMES_BYTES: usize = 8 << 10;
const MAX_CALLBACKS: usize = 256;

/// The boot number of a peer and the sequence number of its datagram, which together only grow.
pub type Number = (u64, u64);

impl Site {
    /// What the other boxes have to know.
    pub fn notice(&self, now: Duration, slots: &mut Slots) -> Notice {
        let (mut room, mut name_room) = (MAX_DEVICES, MAX_NAMES_BYTES);
        let (mut callback_room, mut proxied_room) = (MAX_CALLBACKS, MAX_CALLBACKS);
        let mut noticed = |lan: &Lan| {
            let (is_forwarder, subnets) =
                (lan.served(now).is_some(), lan.interface.as_ref()?.subnets.clone());
            let mut noticed =
                NoticedLan { site: lan.site, is_forwarder, subnets, ..NoticedLan::default() };
            if !is_forwarder {
                return Some(noticed);
            }
            for address in lan.reachable(&self.spec).into_iter().take(room) {
                let Some(slot) = slots.of(now, self.slot_holder(lan, address)) else { continue };
                let device = lan.devices.at(address).map(|entry| &entry.device);
                let name = device
                    .map(|it| it.name.clone())
                    .filter(|it| it.len() <= name_room)
                    .unwrap_or_default();
                name_room -= name.len();
                noticed.devices.push(NoticedDevice {
                    address,
                    slot,
                    id: device.map(|it| it.id),
                    name,
                });
                let ports = device.into_iter().flat_map(|it| &it.callbacks);
                noticed.callbacks.extend(ports.map(|port| SocketAddrV4::new(address, *port)));
            }
            noticed.callbacks.truncate(callback_room);
            if let Some(aliases) = &lan.aliases {
                let leading = aliases.all().filter(|it| !it.far.device.is_unspecified());
                noticed.aliases = leading.map(|it| (it.far, it.address)).collect();
                let proxied = self.proxied.iter().filter(|it| aliases.range.contains(*it.ip()));
                noticed.proxied = proxied.take(proxied_room).copied().collect();
                noticed.tells_aliases = true;
            }
            room -= noticed.devices.len();
            callback_room -= noticed.callbacks.len();
            proxied_room -= noticed.proxied.len();
            Some(noticed)
        };
        let lans = self.lans.iter().filter_map(&mut noticed).collect();
        Notice { member: self.overlay.as_ref().map(|overlay| overlay.address), lans }
    }

    /// An address that the owner has named is reached before its device is known, and must keep its slot then.
    pub(super) fn slot_holder(&self, lan: &Lan, address: Ipv4Addr) -> Holder {
        let is_named = self.spec.listed.contains(&address)
            || self.spec.policy.addresses().any(|it| it == address);
        match lan.devices.at(address) {
            Some(entry) if !is_named => Holder::Device(entry.device.id),
            _ => Holder::Address(address),
        }
    }

    /// Notes the rules that the kernel has now. Far boxes hold subscriptions back until the events will be translated.
    pub fn installed(&mut self, translation: &Translation) {
        let is_callback = |server: &SocketAddrV4| {
            self.behind(*server.ip()).is_some_and(|(_, alias, theirs)| {
                theirs.callbacks.contains(&SocketAddrV4::new(alias.far.device, server.port()))
            })
        };
        let servers = translation.lans.iter().flat_map(|lan| &lan.servers);
        let proxied: Vec<_> = servers.copied().filter(is_callback).collect();
        self.is_changed |= self.proxied != proxied;
        self.proxied = proxied;
    }

    /// Handles the notice of the box with this id.
    pub fn noticed(&mut self, now: Duration, id: &[u8], number: Number, notice: Notice) {
        let peer = virtual_address(id);
        if self.notices.get(&peer).is_some_and(|(latest, _)| *latest > number) {
            return;
        }
        let is_claimed =
            |site: &SiteId| notice.lans.iter().any(|it| it.site == *site && it.is_forwarder);
        self.forwarders.retain(|site, of| *of != peer || is_claimed(site));
        for theirs in notice.lans.iter().take(MAX_LANS).filter(|lan| lan.is_forwarder) {
            self.is_changed |= self.forwarders.insert(theirs.site, peer) != Some(peer);
            for (n, lan) in
                self.lans.iter_mut().enumerate().filter(|(_, lan)| lan.served(now).is_some())
            {
                if lan.site != theirs.site {
                    lan.give_aliases(theirs);
                } else if lan
                    .forwarding
                    .is_some_and(|since| now.saturating_sub(since) > 2 * BOX_TIMEOUT)
                    && !lan.election.others(now).any(|(other, _)| other == id)
                {
                    // One of the two has moved, or the LAN is split.
                    (lan.site, lan.is_changed) = (own_site(&self.spec.me, n), true);
                }
            }
        }
        self.is_changed |= self.notice_of(peer) != Some(&notice);
        self.notices.insert(peer, (number, notice));
    }

    /// Applies the notices that have come before the box began to forward for a LAN. Far devices may have moved.
    pub(super) fn catch_up(&mut self, lan: usize) {
        let lan = &mut self.lans[lan];
        for (peer, (_, notice)) in &self.notices {
            for theirs in notice.lans.iter().take(MAX_LANS) {
                if theirs.site != lan.site && self.forwarders.get(&theirs.site) == Some(peer) {
                    lan.give_aliases(theirs);
                }
            }
        }
    }

    pub(super) fn notice_of(&self, peer: Ipv4Addr) -> Option<&Notice> {
        self.notices.get(&peer).map(|(_, notice)| notice)
    }

    /// What the forwarder of a site says of it.
    pub(super) fn noticed_lan(&self, site: SiteId) -> Option<&NoticedLan> {
        self.notice_of(self.peer_of(site)?)?.lans.iter().find(|lan| lan.site == site)
    }

    /// The virtual addresses of the boxes that forward for no LAN, and so need no datagrams.
    pub fn idle_boxes(&self) -> Vec<Ipv4Addr> {
        let idle = self
            .notices
            .iter()
            .filter(|(_, (_, notice))| !notice.lans.iter().any(|lan| lan.is_forwarder));
        idle.map(|(peer, _)| *peer).collect()
    }

    /// Whether a peer is known as a box, by its virtual address.
    pub fn has_notice(&self, peer: Ipv4Addr) -> bool {
        self.notices.contains_key(&peer)
    }

    /// Whether a box's datagram has overtaken the notice that says which device its source is, and has to wait for one.
    pub fn is_early(&self, peer: Ipv4Addr, number: Number, source: IpAddr) -> bool {
        let Some((latest, Notice { lans, .. })) = self.notices.get(&peer) else { return true };
        let IpAddr::V4(source) = source else { return false };
        *latest < number
            && lans.iter().all(|lan| lan.device(source).is_none())
            && lans.iter().map(|lan| lan.devices.len()).sum::<usize>() < MAX_DEVICES
    }
}
