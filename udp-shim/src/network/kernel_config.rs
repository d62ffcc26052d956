//! The kernel's configuration for a tunnel that redirects or mirrors: its installation, repair and removal. The state
//! file is written first, then come routes and rules.

use super::claim::{CLEANUP_TIMEOUT, Claim, claim_error};
use super::mirror::{self, Mirror, ScriptInterfaces};
use super::multicast_interface::MulticastInterface;
use super::own_rules::{Damage, OwnRules};
use super::programs::{execute, run};
use super::remark::FIREWALL_DROPS;
use super::rule_watch::RuleWatch;
use super::rules::{
    Redirected, Tool, are_chains_complete, install_iptables, nft, redirect_script, remove_tables,
};
use super::{NetworkError, NetworkState, interface_sender, kernel, lo, netlink, probe};
use crate::interface::Interfaces;
use crate::tunnel::Family;
use parking_lot::Mutex;
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

/// What the rules do.
#[derive(Debug)]
pub(super) enum Rules {
    /// Redirect each destination to a port.
    Redirect(Vec<Redirected>),
    /// Copy what is sent to the groups, and keep what is delivered from leaving by these interfaces.
    Mirror(Mirror, Mutex<ScriptInterfaces>),
}

impl Rules {
    /// Installs them with the script for TCP. With nftables that is one transaction, which also deletes the tables that
    /// are there. So datagrams are captured all the while.
    fn install(&self, state: &NetworkState, tcp_script: &str) -> Result<(), NetworkError> {
        let NetworkState { tool, table, address, .. } = state;
        match (self, tool) {
            (Self::Redirect(redirects), Tool::Iptables) => {
                install_iptables(table, *address, redirects).iter().try_for_each(execute)
            }
            (Self::Redirect(redirects), Tool::Nft) => {
                execute(&nft(redirect_script(table, *address, redirects) + tcp_script))
            }
            (Self::Mirror(mirror, interfaces), _) => {
                let current = interfaces_for(mirror)?;
                execute(&nft(mirror.script(table, &current) + tcp_script))?;
                *interfaces.lock() = current;
                Ok(())
            }
        }
    }

    /// The families of their nftables tables.
    fn families(&self, tool: Tool) -> Vec<&'static str> {
        match (self, tool) {
            (Self::Mirror(mirror, _), _) => mirror.table_families().collect(),
            (Self::Redirect(_), Tool::Nft) => vec!["ip"],
            (Self::Redirect(_), Tool::Iptables) => Vec::new(),
        }
    }

    /// Updates the rules if the interfaces have changed. Returns whether there are others.
    fn update_interfaces(&self, table: &str) -> Result<bool, NetworkError> {
        let Self::Mirror(mirror, interfaces) = self else { return Ok(false) };
        let current = interfaces_for(mirror)?;
        let old = interfaces.lock().clone();
        let are_others = old.all != current.all;
        if are_others {
            execute(&nft(mirror::egress_table(table, &current.all)))?;
        }
        // Last, since the node takes it for the sign that nothing leaves by that interface.
        if old.segment != current.segment {
            execute(&nft(mirror.segment_script(table, current.segment.as_deref())))?;
        }
        if old.on_lo != current.on_lo {
            execute(&nft(mirror.on_lo_script(table, &current.on_lo)))?;
        }
        *interfaces.lock() = current;
        Ok(are_others)
    }
}

fn interfaces_for(mirror: &Mirror) -> Result<ScriptInterfaces, NetworkError> {
    let all = interface_names()?;
    let segment = MulticastInterface::of(mirror.to.groups()).ok().map(|found| found.name);
    let is_on_lo = |group: &IpAddr| matches!(netlink::interface_to(*group), Ok(Some(netlink::LO)));
    let on_lo = mirror.to.groups().iter().copied().filter(is_on_lo).collect();
    Ok(ScriptInterfaces { segment: segment.filter(|name| all.contains(name)), all, on_lo })
}

fn interface_names() -> Result<Vec<String>, NetworkError> {
    let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
    let names: Vec<String> = interfaces.non_loopback().map(|one| one.name.to_string()).collect();
    match names.iter().find(|name| !mirror::is_valid_name(name)) {
        Some(name) => Err(NetworkError::Cannot(format!(
            "a network interface is called {name:?}, which cannot be used in a firewall rule: \
             rename the interface"
        ))),
        None => Ok(names),
    }
}

/// The configuration of a tunnel. Dropping it removes it from the kernel.
#[derive(Debug)]
pub(super) struct KernelConfig {
    state: NetworkState,
    path: PathBuf,
    rules: Rules,
    /// The script for TCP, if the tunnel carries that.
    tcp_script: Option<String>,
    /// The rules as they were installed, if that was by `nft`.
    own_rules: OwnRules,
    /// Other programs' rules, which may block what is delivered on an interface.
    other_rules: RuleWatch,
    probed: Mutex<Probed>,
    home: Mutex<Option<Home>>,
    _claim: Claim,
}

/// The probe of the firewall.
#[derive(Debug, Default)]
struct Probed {
    /// The addresses of other hosts from which the tunnel delivers.
    sources: Vec<Ipv4Addr>,
    /// The interface that was probed with these.
    interface: Option<MulticastInterface>,
    /// The interface that had no carrier. It may receive no IPv6 whatever the firewall does, so that was not probed.
    without_carrier: Option<MulticastInterface>,
    /// What the firewall blocks.
    blocked: Option<String>,
}

/// The interface to which the routes of a mirroring tunnel led at first. Applications have joined there.
#[derive(Debug)]
struct Home {
    name: String,
    /// Whether the routes have yet to return. They do so once, since other tunnels may share them.
    was_down: bool,
}

impl KernelConfig {
    /// Writes the state file, then installs what it lists. Also returns remarks for people.
    pub(super) fn install(
        state: NetworkState,
        path: &Path,
        (rules, tcp_script): (Rules, Option<String>),
    ) -> Result<(Self, Vec<String>), NetworkError> {
        let _claim = Claim::table(&state.table, Instant::now() + CLEANUP_TIMEOUT)
            .map_err(|e| claim_error(&state.table, e))?;
        // A file that exists may list what a killed process has left.
        super::restore(path)?;
        let config = Self {
            state,
            path: path.to_owned(),
            rules,
            tcp_script,
            own_rules: OwnRules::default(),
            other_rules: RuleWatch::default(),
            probed: Mutex::default(),
            home: Mutex::default(),
            _claim,
        };
        let remarks = config.write_and_install()?;
        if let (Rules::Mirror(..), Some(group)) = (&config.rules, config.state.routes.first()) {
            let name = MulticastInterface::of(&[(*group).into()])?.name;
            *config.home.lock() = Some(Home { name, was_down: false });
        }
        Ok((config, remarks))
    }

    /// Restores what other programs have removed. Returns descriptions of that, or of errors.
    pub(super) fn repair(&self, with_rules: bool) -> Vec<String> {
        let mut reports = match self.restore_routes() {
            Ok(groups) => {
                let report =
                    |group| format!("the route to {group} was gone, and has been restored");
                groups.into_iter().map(report).collect()
            }
            Err(e) => vec![e.to_string()],
        };
        match self.return_routes() {
            Ok(name) => reports.extend(name.map(|name| format!("the routes lead to {name} again"))),
            Err(e) => reports.push(e.to_string()),
        }
        match self.update_interfaces() {
            Ok(true) => reports.push(
                "the network interfaces have changed: the tunnel's firewall rules were updated"
                    .into(),
            ),
            Ok(false) => {}
            Err(e) => reports.push(e.to_string()),
        }
        match if with_rules { self.restore_rules() } else { Ok(None) } {
            Ok(Some(Damage::Flushed)) => reports.push(
                "another program flushed the rules of the tunnel: they have been restored"
                    .to_owned(),
            ),
            Ok(Some(Damage::Changed)) => reports.push(
                "another program changed the rules of the tunnel, perhaps by loading saved ones: \
                 they have been restored"
                    .to_owned(),
            ),
            Ok(None) => {}
            Err(e) => reports.push(e.to_string()),
        }
        match if with_rules { self.probe() } else { Ok(None) } {
            Ok(why) => reports.extend(why),
            Err(e) => reports.push(e.to_string()),
        }
        reports
    }

    /// Sets the addresses of other hosts from which the tunnel delivers. Other ones than before are probed at once,
    /// which takes intact rules: returns the reports of that [repair](Self::repair).
    pub(super) fn set_sources(&self, sources: &[Ipv4Addr]) -> Vec<String> {
        let mut probed = self.probed.lock();
        if probed.sources == sources {
            return Vec::new();
        }
        (probed.sources, probed.interface) = (sources.to_vec(), None);
        drop(probed);
        self.repair(true)
    }

    /// The result of the last probe, or why a part of it has to wait.
    pub(super) fn blocked(&self) -> Option<String> {
        let probed = self.probed.lock();
        probed.blocked.clone().or_else(|| {
            let name = &probed.without_carrier.as_ref()?.name;
            Some(format!(
                "{name} has no carrier, so IPv6 groups may not be received: check its cable or \
                 link"
            ))
        })
    }

    /// Describes what other programs' rules block of what the tunnel delivers, if they, the sources or the interface
    /// have changed since the last call.
    pub(super) fn probe(&self) -> Result<Option<String>, NetworkError> {
        let Rules::Mirror(mirror, _) = &self.rules else { return Ok(None) };
        let interface = MulticastInterface::of(mirror.to.groups()).ok();
        let without_carrier = MulticastInterface::without_carrier_for_ipv6(mirror.to.groups());
        let mut probed = self.probed.lock();
        let is_same = probed.interface == interface && probed.without_carrier == without_carrier;
        if !self.other_rules.have_changed()? && is_same {
            return Ok(None);
        }
        (probed.interface, probed.without_carrier, probed.blocked) =
            (interface, without_carrier, None);
        let Some(name) = probed.interface.as_ref().map(|found| found.name.clone()) else {
            return Ok(None);
        };
        for family in mirror.to.families() {
            if family == Family::V6 && probed.without_carrier.is_some() {
                continue;
            }
            let raw = interface_sender::raw(family, mirror.own);
            let raw = raw.map_err(kernel("opening the socket that sends"))?;
            let (table, to) = (&self.state.table, (family, &mirror.to));
            if let Some(what) = probe::blocked(&raw, table, to, &probed.sources)? {
                probed.blocked = Some(format!(
                    "{FIREWALL_DROPS} {what}: it has to let that in, as for any program that \
                     hears other hosts (its state is `untracked`, not `new`), and through its output chain, which the node's \
                     deliveries pass too, with their packet marks as they are"
                ));
                break;
            }
        }
        if mirror.to.families().contains(&Family::V4) {
            let raw = interface_sender::raw(Family::V4, mirror.own);
            let (raw, table) =
                (raw.map_err(kernel("opening the socket that sends"))?, &self.state.table);
            let are_admitted = probed.blocked.is_none()
                && mirror::is_valid_name(&name)
                && probe::admits_stand_ins(&raw, table, &mirror.to, mirror.own)?;
            execute(&nft(mirror::stand_ins_script(table, are_admitted.then_some(&*name))))?;
        }
        Ok(probed.blocked.clone())
    }

    /// Adds the routes that are missing, since they vanish with their interface. Returns their groups.
    fn restore_routes(&self) -> Result<Vec<Ipv4Addr>, NetworkError> {
        let mut restored = Vec::new();
        for group in &self.state.routes {
            if self.add_route(*group)? {
                restored.push(*group);
            }
        }
        Ok(restored)
    }

    /// Leads the routes back to their first interface when that is up again. Returns its name if they have moved.
    fn return_routes(&self) -> Result<Option<String>, NetworkError> {
        let Some(home) = &mut *self.home.lock() else { return Ok(None) };
        let Some(index) = MulticastInterface::index_if_usable(&home.name)? else {
            home.was_down = true;
            return Ok(None);
        };
        if !std::mem::take(&mut home.was_down) {
            return Ok(None);
        }
        let own = netlink::own_routes().map_err(kernel("listing the routes"))?;
        let mut have_moved = false;
        for group in &self.state.routes {
            let there = netlink::interface_to((*group).into());
            let is_away = there.map_err(kernel("asking for a route"))? != Some(index);
            if is_away && own.contains(&(*group, self.state.address)) {
                let moved = netlink::move_route(*group, index, self.state.address);
                moved.map_err(kernel(format!("moving the route to {group}")))?;
                have_moved = true;
            }
        }
        Ok(have_moved.then(|| home.name.clone()))
    }

    /// Adds a route to a group. Returns false if there is one that is not to be replaced.
    fn add_route(&self, group: Ipv4Addr) -> Result<bool, NetworkError> {
        let interface = match self.rules {
            Rules::Redirect(_) => lo()?,
            Rules::Mirror(..) => {
                let there = netlink::interface_to(group.into());
                if there.map_err(kernel("asking for a route"))?.is_some() {
                    return Ok(false);
                }
                MulticastInterface::of(&[group.into()])?.index
            }
        };
        let added = netlink::add_route(group, interface, self.state.address);
        added.map_err(kernel(format!("adding a route to {group}")))
    }

    /// Updates the rules if the interfaces have changed. Returns whether there are others.
    fn update_interfaces(&self) -> Result<bool, NetworkError> {
        let are_others = self.rules.update_interfaces(&self.state.table)?;
        if are_others {
            self.own_rules.note("netdev", &self.state.table)?;
        }
        Ok(are_others)
    }

    /// Installs the rules again if they were flushed or changed. Returns which it was.
    fn restore_rules(&self) -> Result<Option<Damage>, NetworkError> {
        let NetworkState { tool, table, .. } = &self.state;
        let damage = match tool {
            Tool::Nft => self.own_rules.damage()?,
            Tool::Iptables => {
                let listed = tool.list().iter().map(run).collect::<Result<String, _>>()?;
                (!are_chains_complete(table, &listed)).then_some(Damage::Flushed)
            }
        };
        if damage.is_some() {
            let removals = match tool {
                // A saved ruleset may have brought back tables of families that the tunnel no longer has.
                Tool::Nft => remove_tables(table, &self.rules.families(*tool)),
                Tool::Iptables => tool.remove(table),
            };
            removals.iter().try_for_each(execute)?;
            self.install_rules()?;
            // What the probe has found was in the rules, too.
            self.probed.lock().interface = None;
        }
        Ok(damage)
    }

    /// Installs the rules, which then apply to existing flows too.
    fn install_rules(&self) -> Result<(), NetworkError> {
        self.rules.install(&self.state, self.tcp_script.as_deref().unwrap_or_default())?;
        for family in self.rules.families(self.state.tool) {
            self.own_rules.note(family, &self.state.table)?;
        }
        forget_flows(&self.state.routes)
    }

    fn write_and_install(&self) -> Result<Vec<String>, NetworkError> {
        let Self { state, path, rules, .. } = self;
        let redirects = matches!(rules, Rules::Redirect(_));
        let written = write_durably(path, &state.to_string());
        written.map_err(|e| NetworkError::State { path: path.clone(), why: e.to_string() })?;
        let mut remarks = Vec::new();
        // The route may belong to another tunnel, which carries other ports of the same group.
        let own = netlink::own_routes().map_err(kernel("listing the routes"))?;
        let is_own = |group: &Ipv4Addr| own.iter().any(|(one, _)| one == group);
        for group in &state.routes {
            if !self.add_route(*group)? && redirects && !is_own(group) {
                remarks.push(format!(
                    "there is a route to {group} already, which is left as it is: applications \
                     send from that route's source address"
                ));
            }
        }
        self.install_rules()?;
        Ok(remarks)
    }
}

impl Drop for KernelConfig {
    fn drop(&mut self) {
        // If this fails, the file stays, and the next start tries again and reports an error.
        if remove(&self.state, &self.path).is_ok() {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Removes what a state file lists, except for the routes that another file in its folder lists too.
pub(super) fn remove(state: &NetworkState, path: &Path) -> Result<(), NetworkError> {
    state.tool.remove(&state.table).iter().try_for_each(execute)?;
    let shared = shared_routes(path, &state.table);
    for group in state.routes.iter().filter(|group| !shared.contains(group)) {
        let removed = netlink::remove_route(*group, state.address);
        removed.map_err(kernel(format!("removing the route to {group}")))?;
    }
    forget_flows(&state.routes)
}

pub(super) fn forget_flows(groups: &[Ipv4Addr]) -> Result<(), NetworkError> {
    netlink::forget_flows(groups).map_err(kernel("forgetting old flows")).map(drop)
}

/// The groups with a route in the other state files of a folder.
fn shared_routes(path: &Path, table: &str) -> Vec<Ipv4Addr> {
    let files = path.parent().and_then(|folder| std::fs::read_dir(folder).ok());
    let files = files.into_iter().flatten().flatten().map(|file| file.path());
    let others = files.filter(|file| file != path && file.extension() == path.extension());
    let texts = others.filter_map(|file| std::fs::read_to_string(file).ok());
    let states = texts.filter_map(|text| NetworkState::parse(&text));
    states.filter(|state| state.table != table).flat_map(|state| state.routes).collect()
}

fn write_durably(path: &Path, text: &str) -> io::Result<()> {
    let mut options = std::fs::OpenOptions::new();
    // Other users who can write to the folder must not be able to redirect the file.
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = options.custom_flags(libc::O_NOFOLLOW).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}
