//! Simulated hosts, connected by a router that does not forward multicast.

use super::group::Place;
use super::namespace::Namespace;
use super::world::wait_for;
use crate::support::{cannot_run, has_programs};
use std::process::Command;
use std::sync::Arc;

/// The hosts and their router.
pub(crate) struct Sites {
    pub(crate) hosts: Vec<Arc<Namespace>>,
    /// Its interface to host 0 is `r0`.
    pub(crate) router: Arc<Namespace>,
    is_lan: bool,
}

/// Returns the namespaces that `make` makes, or skips the test.
pub(crate) fn or_skip<T>(test: &str, make: impl FnOnce() -> Result<T, String>) -> Option<T> {
    has_programs(test, &["ip", "nft"]).then_some(())?;
    make().inspect_err(|why| cannot_run(test, &format!("it needs root: {why}"))).ok()
}

impl Sites {
    /// Makes hosts in separate networks. The error says why the machine does not allow it. All hosts also have the
    /// address 172.21.0.2, on an interface that leads nowhere.
    pub(crate) fn new(count: usize) -> Result<Self, String> {
        Self::make(count, false)
    }

    /// Makes hosts in one network.
    pub(crate) fn lan(count: usize) -> Result<Self, String> {
        Self::make(count, true)
    }

    fn make(count: usize, is_lan: bool) -> Result<Self, String> {
        let router = Namespace::new()?;
        let hosts = (0..count).map(|_| Namespace::new()).collect::<Result<_, _>>()?;
        let sites = Self { hosts, router, is_lan };
        let router = &sites.router;
        if is_lan {
            router.ip("link add br0 type bridge mcast_snooping 0")?;
            router.ip("addr add 10.78.0.1/24 dev br0")?;
            router.ip("link set br0 up")?;
        }
        for (n, host) in sites.hosts.iter().enumerate() {
            host.link("eth", router, &format!("r{n}"))?;
            match is_lan {
                true => router.ip(&format!("link set r{n} master br0"))?,
                false => router.ip(&format!("addr add 10.78.{n}.1/24 dev r{n}"))?,
            }
            host.ip(&format!("addr add {}/24 dev eth", sites.ip(n)))?;
            host.ip(&format!("route add default via 10.78.{}.1", if is_lan { 0 } else { n }))?;
            host.ip("link add same type veth peer name end")?;
            host.ip("addr add 172.21.0.2/24 dev same")?;
            host.ip("link set same up")?;
            host.ip("link set end up")?;
        }
        router.try_sh("sysctl -qw net.ipv4.ip_forward=1")?;
        Ok(sites)
    }

    /// Returns a place on each host: `n0`, `n1`, and so on.
    pub(crate) fn places(&self) -> Vec<Place> {
        let place = |(n, host)| Place::at(&format!("n{n}"), &self.address(n), Some(host));
        self.hosts.iter().cloned().enumerate().map(place).collect()
    }

    /// Returns the address on which a host's node listens.
    pub(crate) fn address(&self, n: usize) -> String {
        format!("/ip4/{}/tcp/4001", self.ip(n))
    }

    /// Returns a command that runs on a host.
    pub(crate) fn inside(&self, n: usize, program: &str) -> Command {
        self.hosts[n].command(program)
    }

    /// Runs code in a host's namespace. Sockets that it opens stay there.
    pub(crate) fn on<T: Send>(&self, n: usize, make: impl FnOnce() -> T + Send) -> T {
        self.hosts[n].on(make)
    }

    /// Returns a host's routes and rules, without the elements that rules have added to sets.
    pub(crate) fn kernel(&self, n: usize) -> String {
        let output = |program: &str, arguments: &[&str]| {
            let output = self.inside(n, program).args(arguments).output().unwrap();
            String::from_utf8_lossy(&output.stdout).into_owned()
        };
        output("ip", &["-4", "route", "show", "table", "all"])
            + &output("ip", &["-4", "-o", "addr", "show", "dev", "lo"])
            + &output("nft", &["--terse", "list", "ruleset"])
    }

    /// Changes a host, or the router if `n` is the number of hosts, by these arguments of `ip`.
    pub(crate) fn change(&self, n: usize, arguments: &str) {
        self.host_or_router(n).ip(arguments).unwrap();
    }

    /// Connects two hosts by a cable of their own, in a network of which they have the addresses 1 and 2.
    pub(crate) fn link(&self, first: usize, second: usize, network: &str) {
        self.hosts[first].link("lan", &self.hosts[second], "lan").unwrap();
        for (n, last) in [(first, 1), (second, 2)] {
            self.change(n, &format!("addr add {network}.{last}/24 dev lan"));
        }
    }

    fn host_or_router(&self, n: usize) -> &Namespace {
        self.hosts.get(n).unwrap_or(&self.router)
    }

    /// Adds firewall rules to a host, or to the router if `n` is the number of hosts.
    pub(crate) fn filter(&self, n: usize, rules: &str) {
        let status = self.host_or_router(n).command("nft").arg(rules).status();
        assert!(status.unwrap().success(), "{rules}");
    }

    /// Disconnects or connects a host.
    pub(crate) fn cable(&self, n: usize, is_in: bool) {
        let state = if is_in { "up" } else { "down" };
        self.router.ip(&format!("link set r{n} {state}")).unwrap();
    }

    pub(crate) fn ip(&self, n: usize) -> String {
        if self.is_lan { format!("10.78.0.{}", n + 2) } else { format!("10.78.{n}.2") }
    }

    /// Returns a host's link-local address, once it can be used.
    pub(crate) fn link_local(&self, n: usize) -> String {
        let shown = || self.hosts[n].sh("ip -6 -o addr show dev eth");
        let is_sure = || shown().contains("fe80:") && !shown().contains("tentative");
        wait_for("a link-local address", is_sure);
        let shown = shown();
        let found = shown.split_whitespace().find(|word| word.starts_with("fe80:"));
        found.unwrap().trim_end_matches("/64").to_owned()
    }
}
