//! What the owner of a box does with its devices: sets rules for them, and has them forgotten.

pub(crate) mod verbs;

use crate::device_rules::{policy, share_rules, wrong};
use crate::device_types::DeviceRule;
use crate::file::Store;
use crate::lan::Lans;
use crate::table::Table;
use synod_api::{Code, ErrorBody, error};
use synod_udp_shim::site::{AddressRange, Device, FarDevice, Selector};
use tokio::sync::Mutex;

/// What the owner has named.
enum Named {
    /// Devices of this site: how a rule names them, and the entries of the table if they are one device.
    Near(Selector, Vec<Device>),
    Far(FarDevice),
}

/// Finds a device by its name, its address, its MAC address or its alias.
fn resolve(text: &str, lans: Option<&Lans>) -> Result<Named, ErrorBody> {
    let reports = lans.map(Lans::reports).unwrap_or_default();
    let table = reports.iter().flat_map(|lan| &lan.table).filter_map(|it| it.device.as_ref());
    let selector = text.parse::<Selector>().ok();
    let is_meant = |name: &str, mac, address| match selector {
        Some(Selector::Mac(named)) => mac == Some(named),
        Some(other) => other.address().is_some_and(|named| address == Some(named)),
        None => {
            !name.is_empty()
                && [name, name.trim_end_matches(".local")]
                    .iter()
                    .any(|it| it.eq_ignore_ascii_case(text))
        }
    };
    let near: Vec<_> = table
        .clone()
        .filter(|it| is_meant(&it.name, Some(it.id.mac), it.address))
        .cloned()
        .collect();
    let far = reports.iter().flat_map(|lan| &lan.aliases).map(|it| &it.device);
    let far: Vec<_> = far
        .filter(|it| is_meant(&it.name, it.alias.id.map(|id| id.mac), Some(it.alias.address)))
        .collect();
    let selector = match (selector, near.as_slice(), far.as_slice()) {
        (_, [], [one]) => return Ok(Named::Far((*one).clone())),
        (Some(selector @ Selector::Mac(_)), [_, ..], _) | (Some(selector), [], []) => selector,
        // A rule for the interface outlasts any lease. But several devices may share one, as behind a Wi-Fi repeater.
        (_, [one], _) => {
            let is_shared =
                table.filter(|it| it.id.mac == one.id.mac && it.address.is_some()).count() > 1;
            one.address.filter(|_| is_shared).and_then(single).unwrap_or(Selector::Mac(one.id.mac))
        }
        (None, [], []) => return Err(unknown(text)),
        _ => {
            return Err(wrong(format!(
                "{text:?} names several devices: use an address or an alias from `synod tunnel devices`"
            )));
        }
    };
    Ok(Named::Near(selector, near))
}

fn single(address: std::net::Ipv4Addr) -> Option<Selector> {
    AddressRange::new(address, address).map(Selector::Addresses)
}

fn unknown(text: &str) -> ErrorBody {
    error(
        Code::NotFound,
        format!(
            "{text:?} is not a known device or rule: `synod tunnel devices` shows their names and \
             addresses"
        ),
    )
}

/// Removes the rules that name just these devices. Returns whether there were any.
fn remove_rules(rules: &mut Vec<DeviceRule>, selector: Selector, devices: &[Device]) -> bool {
    let tied = devices.iter().filter_map(|device| single(device.ruled_as?));
    let (named, before): (Vec<_>, _) = (tied.chain([selector]).collect(), rules.len());
    rules.retain(|rule| !rule.device.parse().is_ok_and(|it| named.contains(&it)));
    rules.len() < before
}

/// Changes the rules for devices in the file and in the running tunnels, without closing them.
pub(crate) struct RuleEditor<'a> {
    /// Keeps other changes of the file out.
    changing: &'a Mutex<()>,
    store: &'a Store,
    table: &'a Table,
}

impl<'a> RuleEditor<'a> {
    pub(crate) fn new(changing: &'a Mutex<()>, store: &'a Store, table: &'a Table) -> Self {
        Self { changing, store, table }
    }

    /// Replaces the rule of a device. Returns the rule as it is stored.
    pub(crate) async fn set_rule(
        &self,
        tunnel: &str,
        rule: DeviceRule,
    ) -> Result<DeviceRule, ErrorBody> {
        self.change_rules(tunnel, |rules, lans| {
            let Named::Near(selector, devices) = resolve(&rule.device, lans)? else {
                return Err(wrong(format!(
                    "{:?} is a device of another site: set its rule at the box there",
                    rule.device
                )));
            };
            if let Selector::Addresses(range) = selector
                && lans.is_some_and(|lans| lans.is_elsewhere(range))
            {
                return Err(wrong(format!(
                    "{range} is in no subnet of a --lan: name a device of this site"
                )));
            }
            remove_rules(rules, selector, &devices);
            let rule = DeviceRule { device: selector.to_string(), ..rule };
            rules.push(rule.clone());
            Ok(rule)
        })
        .await
    }

    /// Removes the rule of a device, or else the device itself, or frees the alias of a far device.
    pub(crate) async fn forget_device(&self, tunnel: &str, text: &str) -> Result<(), ErrorBody> {
        self.change_rules(tunnel, |rules, lans| {
            let has_rule = text.parse().is_ok_and(|selector| remove_rules(rules, selector, &[]));
            match resolve(text, lans)? {
                Named::Far(device) => lans
                    .iter()
                    .for_each(|lans| lans.change(|site| site.forget_alias(device.alias.address))),
                Named::Near(_, devices) if devices.is_empty() && !has_rule => {
                    return Err(unknown(text));
                }
                Named::Near(selector, devices) => {
                    let has_rule = remove_rules(rules, selector, &devices) || has_rule;
                    if let Some(lans) = lans.filter(|_| !has_rule) {
                        lans.change(|site| devices.iter().for_each(|it| site.forget_device(it.id)));
                    }
                }
            }
            Ok(())
        })
        .await
    }

    /// Changes the rules of a tunnel, and of those that share them, on disk, and returns when they are in force.
    async fn change_rules<T>(
        &self,
        tunnel: &str,
        change: impl FnOnce(&mut Vec<DeviceRule>, Option<&Lans>) -> Result<T, ErrorBody>,
    ) -> Result<T, ErrorBody> {
        let _changing = self.changing.lock().await;
        let mut file = self.store.read()?;
        let Some(request) = file.tunnels.iter_mut().find(|it| it.name == tunnel) else {
            let text = format!(
                "there is no tunnel {tunnel}: `synod tunnel list` shows this node's tunnels"
            );
            return Err(error(Code::NotFound, text));
        };
        if request.lans.is_empty() {
            return Err(wrong(format!(
                "the tunnel {tunnel} has no --lan here, and so no devices: run this on the node \
                 that serves the LAN"
            )));
        }
        let result = change(&mut request.rules, self.table.lans_of(tunnel).as_deref())?;
        let (policy, changed) = (policy(&request.rules)?, request.clone());
        let sharing = file.tunnels.iter_mut().filter(|it| share_rules(it, &changed));
        sharing.for_each(|it| it.rules.clone_from(&changed.rules));
        self.store.write(&file)?;
        for request in file.tunnels.iter().filter(|it| share_rules(it, &changed)) {
            if let Some(running) = self.table.lock().get_mut(&request.name) {
                running.request.rules.clone_from(&request.rules);
            }
            if let Some(lans) = self.table.lans_of(&request.name) {
                lans.change(|site| site.set_policy(policy.clone()));
                lans.update_rules().await;
            }
        }
        Ok(result)
    }
}
