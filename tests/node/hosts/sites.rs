//! Simulated hosts in separate networks, connected by a router that does not forward multicast. Each is a network
//! namespace, which is removed on drop.

use std::fs::File;
use std::os::fd::AsFd;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

/// The hosts and their router.
pub(crate) struct Sites {
    prefix: String,
    count: usize,
    is_lan: bool,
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
        static MADE: AtomicU32 = AtomicU32::new(0);
        let made = MADE.fetch_add(1, Ordering::Relaxed);
        let sites =
            Self { prefix: format!("syt{}x{made}", std::process::id() % 100_000), count, is_lan };
        let router = sites.router();
        ip(&format!("netns add {router}"))?;
        if is_lan {
            ip(&format!("-n {router} link add br0 type bridge mcast_snooping 0"))?;
            ip(&format!("-n {router} addr add 10.78.0.1/24 dev br0"))?;
            ip(&format!("-n {router} link set br0 up"))?;
        }
        for n in 0..count {
            let host = sites.host(n);
            ip(&format!("netns add {host}"))?;
            ip(&format!("-n {host} link set lo up"))?;
            ip(&format!("-n {router} link add r{n} type veth peer name eth netns {host}"))?;
            match is_lan {
                true => ip(&format!("-n {router} link set r{n} master br0"))?,
                false => ip(&format!("-n {router} addr add 10.78.{n}.1/24 dev r{n}"))?,
            }
            ip(&format!("-n {router} link set r{n} up"))?;
            ip(&format!("-n {host} addr add {}/24 dev eth", sites.ip(n)))?;
            ip(&format!("-n {host} link set eth up"))?;
            let net = if is_lan { 0 } else { n };
            ip(&format!("-n {host} route add default via 10.78.{net}.1"))?;
            ip(&format!("-n {host} link add same type veth peer name end"))?;
            ip(&format!("-n {host} addr add 172.21.0.2/24 dev same"))?;
            ip(&format!("-n {host} link set same up"))?;
            ip(&format!("-n {host} link set end up"))?;
        }
        ip(&format!("netns exec {router} sysctl -qw net.ipv4.ip_forward=1"))?;
        Ok(sites)
    }

    /// Returns the address on which a host's node listens.
    pub(crate) fn address(&self, n: usize) -> String {
        format!("/ip4/{}/tcp/4001", self.ip(n))
    }

    /// Returns a command that runs on a host.
    pub(crate) fn inside(&self, n: usize, program: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.host(n), program]).stdin(Stdio::null());
        command
    }

    /// Runs code in a host's namespace. Sockets that it opens stay there.
    pub(crate) fn on<T: Send>(&self, n: usize, make: impl FnOnce() -> T + Send) -> T {
        let host = File::open(format!("/run/netns/{}", self.host(n))).unwrap();
        std::thread::scope(|scope| {
            let there = scope.spawn(move || {
                rustix::thread::move_into_link_name_space(host.as_fd(), None).unwrap();
                make()
            });
            there.join().unwrap()
        })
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
        ip(&format!("-n {} {arguments}", self.host_or_router(n))).unwrap();
    }

    /// Connects two hosts by a cable of their own, in a network of which they have the addresses 1 and 2.
    #[cfg(all(feature = "backup", feature = "files", feature = "mesh", feature = "web"))]
    pub(crate) fn link(&self, first: usize, second: usize, network: &str) {
        let other = self.host(second);
        self.change(first, &format!("link add lan type veth peer name lan netns {other}"));
        for (n, last) in [(first, 1), (second, 2)] {
            self.change(n, &format!("addr add {network}.{last}/24 dev lan"));
            self.change(n, "link set lan up");
        }
    }

    fn host_or_router(&self, n: usize) -> String {
        if n < self.count { self.host(n) } else { self.router() }
    }

    /// Adds firewall rules to a host, or to the router if `n` is the number of hosts.
    pub(crate) fn filter(&self, n: usize, rules: &str) {
        let host = self.host_or_router(n);
        let mut nft = Command::new("ip");
        let status = nft.args(["netns", "exec", &host, "nft", rules]).stdin(Stdio::null()).status();
        assert!(status.unwrap().success(), "{rules}");
    }

    /// Disconnects or connects a host.
    pub(crate) fn cable(&self, n: usize, is_in: bool) {
        let state = if is_in { "up" } else { "down" };
        ip(&format!("-n {} link set r{n} {state}", self.router())).unwrap();
    }

    pub(crate) fn ip(&self, n: usize) -> String {
        if self.is_lan { format!("10.78.0.{}", n + 2) } else { format!("10.78.{n}.2") }
    }

    /// Returns a host's link-local address, once it can be used.
    pub(crate) fn link_local(&self, n: usize) -> String {
        let shown = || {
            let mut ip = self.inside(n, "ip");
            let output = ip.args(["-6", "-o", "addr", "show", "dev", "eth"]).output().unwrap();
            String::from_utf8(output.stdout).unwrap()
        };
        let is_sure = || shown().contains("fe80:") && !shown().contains("tentative");
        crate::world::wait_for("a link-local address", is_sure);
        let shown = shown();
        let found = shown.split_whitespace().find(|word| word.starts_with("fe80:"));
        found.unwrap().trim_end_matches("/64").to_owned()
    }

    fn host(&self, n: usize) -> String {
        format!("{}h{n}", self.prefix)
    }

    /// The name of the router's namespace. Its interface to host 0 is `r0`.
    pub(crate) fn router(&self) -> String {
        format!("{}r", self.prefix)
    }
}

impl Drop for Sites {
    fn drop(&mut self) {
        for n in 0..self.count {
            let _ = ip(&format!("netns del {}", self.host(n)));
        }
        let _ = ip(&format!("netns del {}", self.router()));
    }
}

fn ip(arguments: &str) -> Result<(), String> {
    let output = Command::new("ip").args(arguments.split(' ')).stdin(Stdio::null()).output();
    let output = output.map_err(|e| format!("`ip` cannot be run: {e}"))?;
    match output.status.success() {
        true => Ok(()),
        false => {
            Err(format!("`ip {arguments}`: {}", String::from_utf8_lossy(&output.stderr).trim()))
        }
    }
}
