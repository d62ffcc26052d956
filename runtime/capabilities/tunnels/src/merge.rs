//! The options of a tunnel after a change. No I/O.

use crate::device_rules::wrong;
use crate::presets::PRESETS;
use crate::request::check_access;
use crate::types::{How, TunnelChange, TunnelRequest};
use std::fmt::Display;
use synod_api::{Code, ErrorBody, error};

/// Returns the options that a change makes of the present ones.
pub(super) fn merged(
    old: &TunnelRequest,
    change: &TunnelChange,
) -> Result<TunnelRequest, ErrorBody> {
    let (given, is_removal) = (&change.options, change.how == How::Remove);
    let mut new = old.clone();
    if change.how == How::Replace && given.names_traffic() {
        (new.groups, new.ports, new.broadcast) = Default::default();
    }
    if !is_removal {
        check_access(given)?;
        drop_other_access(given, &mut new);
    }
    let edit = Edit { is_removal };
    edit.option("--key", &mut new.key, &given.key)?;
    edit.option("--open", &mut new.open, &given.open)?;
    edit.list("--group", &mut new.groups, &given.groups)?;
    edit.list("--port", &mut new.ports, &given.ports)?;
    edit.list("--peer", &mut new.peers, &given.peers)?;
    edit.list("--device", &mut new.devices, &given.devices)?;
    edit.list("--tcp", &mut new.tcp, &given.tcp)?;
    edit.option("--capture", &mut new.capture, &given.capture)?;
    edit.option("--space", &mut new.space, &given.space)?;
    edit.option("--carry", &mut new.carry, &given.carry)?;
    edit.option("--order", &mut new.order, &given.order)?;
    edit.option("--site", &mut new.site, &given.site)?;
    edit.option("--broadcast", &mut new.broadcast, &given.broadcast)?;
    edit.option("--lo", &mut new.lo, &given.lo)?;
    edit.option("--ttl", &mut new.ttl, &given.ttl)?;
    edit.option("--idle", &mut new.idle_ms, &given.idle_ms)?;
    // Each range of aliases belongs to the LAN in the same place.
    let replace = Edit { is_removal: false };
    replace.option("--lan", &mut new.lans, &given.lans)?;
    replace.option("--alias", &mut new.aliases, &given.aliases)?;
    for rule in &given.rules {
        match new.rules.iter_mut().find(|it| it.device == rule.device) {
            Some(known) => known.clone_from(rule),
            None => new.rules.push(rule.clone()),
        }
    }
    if change.how == How::Check && new != *old {
        let text = format!(
            "the tunnel {0} is set up already, with other options, and stays as it is: `synod tunnel \
             change {0}` changes them",
            old.name
        );
        return Err(error(Code::Exists, text));
    }
    if is_removal {
        check_removal(old, given, &new)?;
        keep_for_presets(old, given, &mut new);
    }
    Ok(new)
}

/// One way of saying who may take part replaces the others.
fn drop_other_access(given: &TunnelRequest, new: &mut TunnelRequest) {
    if given.open || given.key.is_some() {
        (new.space, new.peers) = Default::default();
    }
    if given.names_access() {
        (new.key, new.open) = Default::default();
    } else if given.shared_order().is_some() && given.order != new.order {
        // The space takes the key's place, or a removed member would go on hearing what is appended to its log.
        new.key = None;
    }
}

struct Edit {
    is_removal: bool,
}

impl Edit {
    /// Sets an option that was given, or takes it back.
    fn option<T: Clone + Default + PartialEq>(
        &self,
        flag: &str,
        option: &mut T,
        given: &T,
    ) -> Result<(), ErrorBody> {
        if *given == T::default() {
            return Ok(());
        }
        if self.is_removal && option != given {
            return Err(wrong(format!(
                "the tunnel has no such {flag}: `synod tunnel list` shows its options"
            )));
        }
        *option = if self.is_removal { T::default() } else { given.clone() };
        Ok(())
    }

    fn list<T: Clone + PartialEq + Display>(
        &self,
        flag: &str,
        all: &mut Vec<T>,
        given: &[T],
    ) -> Result<(), ErrorBody> {
        if !self.is_removal {
            given.iter().for_each(|it| all.extend((!all.contains(it)).then(|| it.clone())));
            return Ok(());
        }
        if let Some(unknown) = given.iter().find(|it| !all.contains(it)) {
            return Err(wrong(format!(
                "the tunnel has no {flag} {unknown}, which you or a --preset named: write it as `synod tunnel list` does"
            )));
        }
        all.retain(|it| !given.contains(it));
        Ok(())
    }
}

fn check_removal(
    old: &TunnelRequest,
    given: &TunnelRequest,
    new: &TunnelRequest,
) -> Result<(), ErrorBody> {
    let why = if !given.lans.is_empty() || !given.aliases.is_empty() {
        "--lan and --alias can only be replaced: give those that remain, without --remove"
    } else if !given.rules.is_empty() {
        "`synod tunnel forget` removes the rule of a device"
    } else if old.names_nodes() && !new.names_nodes() {
        "nothing else says who may take part: give another --peer or --space first, or replace them by --key or --open"
    } else {
        return Ok(());
    };
    Err(wrong(why))
}

/// Presets share groups and broadcast, so removing one of them leaves what the others need.
fn keep_for_presets(old: &TunnelRequest, given: &TunnelRequest, new: &mut TunnelRequest) {
    for preset in PRESETS.iter().filter(|_| !given.ports.is_empty()) {
        let mut with = new.clone();
        preset.add_to(&mut with);
        let had_groups = with.groups.iter().all(|it| old.groups.contains(it));
        if with.ports == new.ports && had_groups && (old.broadcast || !with.broadcast) {
            *new = with;
        }
    }
}

/// Says what a change has taken away, whether it has begun to write to a log, and who may take part if that is new.
pub(super) fn consequences(old: &TunnelRequest, new: &TunnelRequest) -> Vec<String> {
    let groups = old.groups.iter().filter(|it| !new.groups.contains(it)).map(ToString::to_string);
    let ports =
        old.ports.iter().filter(|it| !new.ports.contains(it)).map(|it| format!("port {it}"));
    let broadcast = (old.broadcast && !new.broadcast).then(|| "broadcast".to_owned());
    let all: Vec<String> = groups.chain(broadcast).chain(ports).collect();
    let lost = (!all.is_empty()).then(|| format!("it no longer has {}", all.join(", ")));
    let order = match (&old.order, &new.order) {
        (Some(space), None) => Some(format!("it no longer appends datagrams to {space}")),
        (None, Some(space)) => Some(format!("from now on it appends datagrams to {space}")),
        _ => None,
    };
    let access = match (&new.space, &new.key) {
        (Some(space), _) if old.space != new.space => Some(format!(
            "from now on it is for members of {space}: do the same on the other nodes"
        )),
        (_, Some(_)) if old.key != new.key => {
            Some("from now on it is for nodes that have the same --key".to_owned())
        }
        _ => (new.open && !old.open).then(|| "from now on it is open to every node".to_owned()),
    };
    lost.into_iter().chain(order).chain(access).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn request(mut options: Value) -> TunnelRequest {
        options["name"] = json!("t");
        serde_json::from_value(options).unwrap()
    }

    #[test]
    fn the_start_and_the_end_of_ordering_are_told() {
        let [plain, ordered] = [json!({}), json!({"order": "lab"})].map(request);
        assert_eq!(consequences(&ordered, &plain), ["it no longer appends datagrams to lab"]);
        assert_eq!(consequences(&plain, &ordered), ["from now on it appends datagrams to lab"]);
        assert!(consequences(&ordered, &ordered).is_empty());
    }

    #[test]
    fn only_open_opens_a_tunnel() {
        let key = "a".repeat(32);
        let after = |old: Value, how, given: Value| {
            let change = TunnelChange { options: request(given), how, on: false };
            let mut new = merged(&request(old), &change).unwrap();
            crate::request::close_by_default(&mut new).unwrap();
            new
        };
        for (old, given, new) in [
            (json!({"key": key}), json!({"ttl": 1}), json!({"key": key, "ttl": 1})),
            (json!({"key": key}), json!({"order": "local"}), json!({"key": key, "order": "local"})),
            (json!({"key": key}), json!({"order": "s"}), json!({"space": "s", "order": "s"})),
            (json!({"key": key}), json!({"peers": ["a"]}), json!({"peers": ["a"]})),
            (json!({"open": true}), json!({"space": "s"}), json!({"space": "s"})),
            (json!({"space": "s"}), json!({"key": key}), json!({"key": key})),
            (json!({"space": "s", "peers": ["a"]}), json!({"open": true}), json!({"open": true})),
        ] {
            assert_eq!(after(old, How::Add, given), request(new));
        }
        for access in [json!({"key": key}), json!({"open": true})] {
            let new = after(access.clone(), How::Remove, access);
            assert!(!new.open && new.key.is_some_and(|it| it != key));
        }
    }

    #[test]
    fn only_what_is_given_changes() {
        let old = json!({
            "groups": ["239.255.255.250"], "ports": ["1900", "3702"], "order": "lab", "peers": ["a"],
            "lans": ["eth0"], "rules": [{"device": "10.0.0.31", "exclude": true}],
        });
        let after = |how, given| {
            merged(&request(old.clone()), &TunnelChange { options: request(given), how, on: false })
        };
        for (how, given, changed) in [
            (
                How::Add,
                json!({"ports": ["9", "1900"], "site": "x"}),
                json!({"ports": ["1900", "3702", "9"], "site": "x"}),
            ),
            (How::Add, json!({"lans": ["eth1"], "ttl": 3}), json!({"lans": ["eth1"], "ttl": 3})),
            (
                How::Replace,
                json!({"ports": ["9"], "broadcast": true}),
                json!({"groups": [], "ports": ["9"], "broadcast": true}),
            ),
            (How::Replace, json!({"lans": ["eth0"]}), json!({})),
            (How::Remove, json!({"order": "lab"}), json!({"order": null})),
            // WS-Discovery has the group of SSDP.
            (
                How::Remove,
                json!({"groups": ["239.255.255.250"], "ports": ["1900"]}),
                json!({"ports": ["3702"]}),
            ),
        ] {
            let mut expected = old.clone();
            expected.as_object_mut().unwrap().extend(changed.as_object().unwrap().clone());
            assert_eq!(after(how, given.clone()).unwrap(), request(expected), "{given}");
        }
        for (given, why) in [
            (json!({"ports": ["7"]}), "has no --port 7"),
            (json!({"order": "bank"}), "has no such --order"),
            (json!({"site": "x"}), "has no such --site"),
            (json!({"peers": ["a"]}), "who may take part"),
            (json!({"lans": ["eth0"]}), "only be replaced"),
        ] {
            assert!(after(How::Remove, given).unwrap_err().message.contains(why), "{why}");
        }
    }
}
