//! Validation of the owner's rules for devices.

use crate::device_types::DeviceRule;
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
