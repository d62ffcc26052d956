//! The owner's rules for devices: their validation, and the tunnels for which they hold.

use crate::device_types::DeviceRule;
use crate::types::TunnelRequest;
use std::collections::BTreeSet;
use synod_api::{Code, ErrorBody, error};
use synod_udp_shim::site::{Access, MAX_RULES, OpenPorts, Policy, Selector};

pub(crate) fn wrong(text: impl Into<String>) -> ErrorBody {
    error(Code::BadRequest, text.into())
}

/// Checks and reads the rules of a tunnel.
pub(crate) fn policy(rules: &[DeviceRule]) -> Result<Policy, ErrorBody> {
    if rules.len() > MAX_RULES {
        return Err(wrong(format!(
            "a tunnel has at most {MAX_RULES} rules for devices: name a range, or `all`"
        )));
    }
    let mut policy = Policy::default();
    for DeviceRule { device, exclude, ports } in rules {
        let selector: Selector = device.parse().map_err(wrong)?;
        if policy.0.iter().any(|(other, _)| *other == selector) {
            return Err(wrong(format!("there are two rules for {selector}: leave one out")));
        }
        let access = match (exclude, ports.is_empty()) {
            (true, true) => Access::Excluded,
            (true, false) => {
                return Err(wrong("an excluded device has no open ports: leave them out"));
            }
            (false, true) => Access::Open,
            (false, false) => Access::Limited(OpenPorts::read(ports).map_err(wrong)?),
        };
        policy.0.push((selector, access));
    }
    Ok(policy)
}

/// Whether two tunnels open one LAN to the same nodes. They have the same rules, or each would be a way around the other's.
pub(crate) fn share_rules(one: &TunnelRequest, other: &TunnelRequest) -> bool {
    one.lans.iter().any(|lan| other.lans.contains(lan))
        && one.space == other.space
        && BTreeSet::from_iter(&one.peers) == BTreeSet::from_iter(&other.peers)
}

/// Gives a new tunnel the rules that it shares with others.
pub(crate) fn inherit_rules(
    new: &mut TunnelRequest,
    others: &[TunnelRequest],
) -> Result<(), ErrorBody> {
    for other in others {
        if !share_rules(new, other) {
            continue;
        }
        if !new.rules.iter().all(|rule| other.rules.contains(rule)) {
            return Err(wrong(format!(
                "the tunnel {0} opens this LAN to the same nodes, so both have the same rules for devices: \
                 set them first with `synod tunnel allow {0}` or `synod tunnel exclude {0}`",
                other.name
            )));
        }
        new.rules.clone_from(&other.rules);
    }
    Ok(())
}
