//! Validation of the options of a tunnel that serves LANs.

use crate::types::TunnelRequest;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use synod_api::{Code, ErrorBody, error};
use synod_udp_shim::network::lan::lan_interface;
use synod_udp_shim::site::{
    AddressRange, LanInterface, MAX_ALIASES, MAX_DEVICES, MAX_LANS, Policy, Selector,
};

pub(crate) struct Options {
    /// The interface of each LAN, and its range of aliases.
    pub(crate) lans: Vec<(String, Option<AddressRange>)>,
    pub(crate) listed: BTreeSet<Ipv4Addr>,
    pub(crate) policy: Policy,
}

fn wrong(text: impl Into<String>) -> ErrorBody {
    error(Code::BadRequest, text.into())
}

fn read_ranges(texts: &[String], flag: &str, most: u64) -> Result<Vec<AddressRange>, ErrorBody> {
    let ranges =
        texts.iter().map(|text| text.parse::<AddressRange>()).collect::<Result<Vec<_>, _>>();
    let ranges = ranges.map_err(|e| wrong(format!("{flag}: {e}")))?;
    match ranges.iter().map(|range| range.count()).sum::<u64>() {
        count if count > most => {
            Err(wrong(format!("{flag}: {count} addresses, and a tunnel has at most {most}")))
        }
        _ => Ok(ranges),
    }
}

impl Options {
    /// Checks what does not depend on this host.
    pub(crate) fn of(request: &TunnelRequest) -> Result<Self, ErrorBody> {
        let TunnelRequest { lans, aliases, devices, .. } = request;
        let ranges = read_ranges(aliases, "--alias", MAX_ALIASES)?;
        let listed = read_ranges(devices, "--device", MAX_DEVICES as u64)?;
        let is_for_host = request.capture.is_some() || request.lo || !request.tcp.is_empty();
        let problems = [
            (
                lans.is_empty() && !request.rules.is_empty(),
                "--exclude and --allow-port are for the devices of a --lan: name its interface",
            ),
            (
                lans.is_empty() && !(ranges.is_empty() && listed.is_empty()),
                "--alias and --device are for the devices of a --lan: name its interface",
            ),
            (
                !lans.is_empty() && !request.names_nodes(),
                "--lan opens a LAN to other sites, so name them: --space for the members of a \
                 space, or --peer",
            ),
            (
                !lans.is_empty() && is_for_host,
                "--capture, --lo and --tcp are for the programs of one host: leave them out with --lan",
            ),
            (BTreeSet::from_iter(lans).len() < lans.len(), "--lan: an interface is named twice"),
            (
                ranges.len() > lans.len(),
                "there are more --alias than --lan: give one range for each LAN, in their order",
            ),
        ];
        if let Some((_, text)) = problems.iter().find(|(is_so, _)| *is_so) {
            return Err(wrong(*text));
        }
        if lans.len() > MAX_LANS {
            return Err(wrong(format!("--lan: a tunnel has at most {MAX_LANS}")));
        }
        let lans = lans.iter().enumerate().map(|(n, name)| (name.clone(), ranges.get(n).copied()));
        Ok(Self {
            lans: lans.collect(),
            policy: crate::device_rules::policy(&request.rules)?,
            listed: listed.into_iter().flat_map(AddressRange::addresses).collect(),
        })
    }

    /// Checks them against this host's interfaces. A tunnel that is there already waits for these instead.
    pub(crate) fn check_host(&self) -> Result<(), ErrorBody> {
        let mut found: Vec<(&str, LanInterface)> = Vec::new();
        for (name, range) in &self.lans {
            let interface = lan_interface(name)
                .map_err(|why| error(Code::Multicast, format!("--lan: {why}")))?;
            if let Some(text) = range.and_then(|range| outside(name, &interface, range)) {
                return Err(wrong(format!(
                    "{text}; each --alias is for the --lan in the same position"
                )));
            }
            let overlaps = |other: &LanInterface| {
                let mut pairs = other
                    .subnets
                    .iter()
                    .flat_map(|a| interface.subnets.iter().map(move |b| (a, b)));
                pairs.any(|(a, b)| a.contains(&b.addr()) || b.contains(&a.addr()))
            };
            if let Some((other, _)) = found.iter().find(|(_, other)| overlaps(other)) {
                return Err(wrong(format!(
                    "--lan: {other} and {name} have the same subnet: name one of them"
                )));
            }
            found.push((name, interface));
        }
        for (selector, _) in &self.policy.0 {
            if let Selector::Addresses(range) = selector
                && !found.iter().any(|(_, it)| it.overlaps(*range))
            {
                return Err(wrong(format!(
                    "--exclude: {range} is in no subnet of a --lan: name the devices of this site"
                )));
            }
        }
        let is_there = |device: &&Ipv4Addr| {
            found.iter().flat_map(|(_, it)| &it.subnets).any(|subnet| subnet.contains(*device))
        };
        match self.listed.iter().find(|device| !is_there(device)) {
            Some(device) => Err(wrong(format!(
                "--device: {device} is in no subnet of a --lan: list the devices of this site"
            ))),
            None => Ok(()),
        }
    }

    /// A range of aliases that overlaps with one of another tunnel.
    pub(crate) fn shared_range(&self, other: &Self) -> Option<AddressRange> {
        let ranges = |of: &Self| of.lans.iter().filter_map(|(_, range)| *range).collect::<Vec<_>>();
        ranges(self).into_iter().find(|range| ranges(other).iter().any(|it| it.overlaps(*range)))
    }
}

/// Says that a range is not one of a LAN's addresses, if that is so.
pub(super) fn outside(name: &str, interface: &LanInterface, range: AddressRange) -> Option<String> {
    let subnets: Vec<String> =
        interface.subnets.iter().map(|subnet| subnet.trunc().to_string()).collect();
    (!interface.has_range(range)).then(|| {
        format!(
            "--alias {range} is not within the subnet of {name}, {}: name addresses there that DHCP does not give out",
            subnets.join(" or ")
        )
    })
}
