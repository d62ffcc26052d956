//! *Visitors*: hosts without `--lan` that are members of the box's private network, such as a laptop on a journey.
//!
//! The LAN that a visitor is in may have the same subnet as the box's, and no free addresses for aliases. So a visitor
//! knows devices by their transit addresses, to which the private network has routes. The box translates discovery before
//! it sends that, and a visitor needs no table.

use super::names::{self, Fate};
use super::transit::{Slots, transit_address};
use super::{Site, urls};
use crate::tunnel::Carried;
use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

impl Site {
    /// Sets the virtual addresses of the hosts that have routes to transit addresses, if they are in the private network.
    pub fn set_hosts(&mut self, hosts: BTreeSet<Ipv4Addr>) {
        self.is_changed |= self.hosts != hosts;
        self.hosts = hosts;
    }

    /// The virtual address of each visitor, and its address in the private network.
    pub fn visitors(&self) -> impl Iterator<Item = (Ipv4Addr, Ipv4Addr)> {
        self.hosts
            .iter()
            .filter_map(|host| Some((*host, *self.overlay.as_ref()?.members.get(host)?)))
    }

    /// The payload of a LAN's datagram as visitors are to get it. None if that is the same as for other peers.
    pub fn for_visitors(
        &self,
        now: Duration,
        lan: usize,
        datagram: &Carried<'_>,
        slots: &mut Slots,
    ) -> Option<Vec<u8>> {
        // A LAN without aliases is reached by routes of the owner's.
        let lan = Some(&self.lans[lan]).filter(|lan| lan.aliases.is_some())?;
        let (member, interface) = (self.overlay.as_ref()?.address, lan.interface.as_ref()?);
        let slots = RefCell::new(slots);
        let transit = |device| {
            let holder =
                lan.is_reachable(&self.spec, device).then(|| self.slot_holder(lan, device))?;
            Some(transit_address(member, slots.borrow_mut().of(now, holder)?))
        };
        if names::is_about_names(datagram) {
            return names::rewrite(datagram.bytes, |device| match transit(device) {
                Some(transit) => Fate::Replaced(transit),
                None if interface.subnet_of(device).is_some() => Fate::Removed,
                None => Fate::Kept,
            });
        }
        match urls::is_discovery(datagram.bytes)
            .then(|| urls::rewrite_urls(datagram.bytes, |device, _| transit(device)))?
        {
            Cow::Owned(bytes) => Some(bytes),
            Cow::Borrowed(_) => None,
        }
    }
}
