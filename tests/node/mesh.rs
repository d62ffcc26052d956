//! Tests of private networks between simulated hosts.

use crate::hosts::{GROUP, Hosts, hosts, receive};
use crate::nodes::spaces::share;
use crate::support::{cannot_run, installed, skip};
use crate::world::{Process, wait_for};
use serde_json::{Value, json};
use std::fs::OpenOptions;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream, UdpSocket};
use std::time::Duration;

/// Whether network devices can be made. Skips the test if not.
pub(crate) fn has_tun(test: &str) -> bool {
    let tun = OpenOptions::new().read(true).write(true).open("/dev/net/tun");
    tun.inspect_err(|e| cannot_run(test, &format!("/dev/net/tun: {e}"))).is_ok()
}

impl Hosts {
    /// Hosts whose nodes are members of the space `home`.
    pub(crate) fn at_home(test: &str, count: usize) -> Option<Self> {
        if !has_tun(test) {
            return None;
        }
        let hosts = hosts(test, count)?;
        share("home", hosts.nodes());
        Some(hosts)
    }

    pub(crate) fn take_part(&self, n: usize, request: Value) -> String {
        let mut whole = json!({"name": "office", "space": "home"});
        whole.as_object_mut().unwrap().extend(request.as_object().unwrap().clone());
        let added = self.node(n).post("/v1/networks", &whole);
        added["address"].as_str().unwrap().to_owned()
    }

    pub(crate) fn network(&self, n: usize) -> Value {
        self.node(n).get("/v1/networks")[0].clone()
    }

    /// Whether the kernel at an address answers one on this host: it refuses a connection.
    pub(crate) fn pings(&self, n: usize, ip: &str) -> bool {
        let to = SocketAddr::new(ip.parse().unwrap(), 9);
        let answer = self.sites.on(n, || TcpStream::connect_timeout(&to, Duration::from_secs(1)));
        answer.is_err_and(|e| e.kind() == ErrorKind::ConnectionRefused)
    }

    pub(crate) fn wait_ping(&self, n: usize, ip: &str) {
        wait_for("an answer to a ping", || self.pings(n, ip));
    }

    /// The names of a host's interfaces that are private networks.
    pub(crate) fn devices(&self, n: usize) -> Vec<String> {
        let listed = self.sites.inside(n, "ls").arg("/sys/class/net").output().unwrap();
        let listed = String::from_utf8(listed.stdout).unwrap();
        listed
            .split_whitespace()
            .filter(|name| name.starts_with("syn-"))
            .map(str::to_owned)
            .collect()
    }
}

pub(crate) fn ip_of(address: &str) -> &str {
    address.split('/').next().unwrap()
}

#[test]
fn who_begins_a_network_beside_that_of_the_others_is_told_its_name() {
    let Some(hosts) = Hosts::at_home("a mistyped network", 2) else { return };
    let remarks = |n: usize, name: &str| {
        hosts.node(n).post("/v1/networks", &json!({ "name": name }))["remarks"].to_string()
    };
    assert!(!remarks(0, "office").contains("you meant"), "the first one");
    let said = remarks(1, "ofice");
    assert!(said.contains("If you meant office: `synod net rm ofice`"), "{said}");
    assert!(!remarks(1, "office").contains("you meant"), "it joins");
    assert!(!remarks(1, "lab").contains("you meant"), "it is in all that others have");
}

#[test]
fn members_reach_each_other_by_their_addresses_through_restarts_and_kills() {
    let Some(mut hosts) = Hosts::at_home("a private network", 3) else { return };
    let first = hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    assert_eq!(first, "10.10.10.1/24");
    let others: Vec<String> = [1, 2].map(|n| hosts.take_part(n, json!({}))).to_vec();
    assert_eq!(others, ["10.10.10.2/24", "10.10.10.3/24"], "the lowest free ones");
    for n in 0..3 {
        for to in ["10.10.10.1", "10.10.10.2", "10.10.10.3"] {
            hosts.wait_ping(n, to);
        }
    }
    let network = hosts.network(0);
    assert_eq!(network["peers"].as_array().unwrap().len(), 2, "{network}");
    hosts.wait_ping(0, network["peers"][0]["ipv6"].as_str().unwrap());
    let reached = hosts.node(0).post("/v1/networks/reach", &json!({"to": "n1"}));
    assert_eq!(reached["address"], "10.10.10.2", "{reached}");
    let path = format!("{}:", hosts.sites.ip(1));
    assert!(reached["path"].as_str().unwrap().starts_with(&path), "{reached}");

    // The key that all share is changed, and who was away gets it.
    let key = |n: usize, now: bool| {
        hosts.node(n).post("/v1/networks/office/key", &json!({ "now": now }))["number"].as_u64()
    };
    let ran =
        hosts.node(2).ask("POST", "/v1/networks/office/key", &json!({"valid_ms": 0})).unwrap();
    assert_eq!(ran.1["code"], "bad_request");
    let before = key(2, true);
    wait_for("the next key", || [0, 1, 2].iter().all(|n| key(*n, false) > before));

    // A killed node leaves nothing in the kernel, and is back with its address.
    assert_eq!(hosts.devices(1), ["syn-office"]);
    hosts.take(1).kill();
    wait_for("the device to be gone", || hosts.devices(1).is_empty());
    let (status, answer) =
        hosts.node(0).ask("POST", "/v1/networks/reach", &json!({"to": "n1"})).unwrap();
    assert_eq!((status, &answer["code"]), (502, &json!("unreachable")));
    hosts.start(1);
    hosts.wait_ping(0, "10.10.10.2");
    hosts.wait_ping(1, "10.10.10.3");

    // Another address, of which the others hear.
    let taken = json!({"ip": "10.10.10.3"});
    let (status, answer) = hosts.node(1).ask("POST", "/v1/networks/office/set", &taken).unwrap();
    assert_eq!((status, &answer["code"]), (400, &json!("address")));
    assert!(answer["message"].as_str().unwrap().contains("n2's"), "{answer}");
    hosts.wait_ping(1, "10.10.10.1");
    hosts.node(1).post("/v1/networks/office/set", &json!({"ip": "10.10.10.77"}));
    hosts.wait_ping(0, "10.10.10.77");
    assert!(!hosts.pings(0, "10.10.10.2"));

    hosts.node(1).post("/v1/networks/office/remove", &json!({}));
    assert!(hosts.devices(1).is_empty());
    wait_for("the others to know", || hosts.network(0)["peers"].as_array().unwrap().len() == 1);
    // Who is removed from the space is out, and the key is changed also if that node no longer takes part.
    let key = || hosts.node(0).post("/v1/networks/office/key", &json!({}))["number"].as_u64();
    let before = key();
    hosts.node(0).post("/v1/spaces/members/remove?space=home", &json!({"member": "n1"}));
    wait_for("another key", || key() > before);
    let made = hosts.node(0).post("/v1/spaces/tickets?space=home", &json!({}));
    wait_for("it to leave", || {
        hosts.node(1).ask("POST", "/v1/spaces/home/leave", &json!({})).unwrap().0 == 200
    });
    hosts.node(1).post("/v1/spaces/join", &json!({ "ticket": made["ticket"] }));
    hosts.node(0).post("/v1/spaces/members/remove?space=home", &json!({"member": "n2"}));
    wait_for("the member to be out", || !hosts.pings(0, "10.10.10.3"));
    assert!(hosts.network(0)["peers"].as_array().unwrap().is_empty());
    // When it has joined again, it claims the address that its device still has.
    wait_for("it to leave", || {
        hosts.node(2).ask("POST", "/v1/spaces/home/leave", &json!({})).unwrap().0 == 200
    });
    let made = hosts.node(0).post("/v1/spaces/tickets?space=home", &json!({}));
    hosts.node(2).post("/v1/spaces/join", &json!({ "ticket": made["ticket"] }));
    hosts.wait_ping(0, "10.10.10.3");
}

#[test]
fn a_network_admits_nobody_once_its_space_is_left_nor_by_another_of_that_name() {
    let Some(hosts) = Hosts::at_home("a network of a space that was left", 2) else { return };
    hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    hosts.take_part(1, json!({}));
    hosts.wait_ping(1, "10.10.10.1");
    let says = |text: &str| hosts.network(1)["remarks"].to_string().contains(text);

    let mut leave = hosts.sites.inside(1, crate::world::SYNOD);
    leave.args(["space", "leave", "home"]).env("SYNOD_DATA", &hosts.places[1].world.data);
    let said = String::from_utf8(leave.output().unwrap().stderr).unwrap();
    assert!(said.contains("`synod net rm office` removes it"), "{said}");
    wait_for("the network to miss its space", || says("has left the space home"));
    assert_eq!(hosts.network(1)["peers"], json!([]));

    hosts.node(1).post("/v1/spaces", &json!({"name": "home"}));
    wait_for("the network to refuse the other space", || says("an earlier space home"));
    let guest = json!({"guest": "phone", "at": "192.0.2.1"});
    for (verb, request) in [("set", json!({"ip": "10.10.10.7"})), ("export", guest)] {
        let path = format!("/v1/networks/office/{verb}");
        let (_, answer) = hosts.node(1).ask("POST", &path, &request).unwrap();
        assert_eq!(answer["code"], "not_found", "{verb}: {answer}");
    }
    assert_eq!(hosts.node(1).space("home")["facts"], 0, "nothing is claimed there");

    let removed = hosts.node(1).post("/v1/networks/office/remove", &json!({})).to_string();
    assert!(!removed.contains("still has"), "{removed}");
    assert_eq!(hosts.take_part(1, json!({"ip": "10.10.20.1/24"})), "10.10.20.1/24");
}

#[test]
fn what_cannot_go_straight_is_relayed_until_it_can() {
    let Some(hosts) = Hosts::at_home("a relay in a private network", 3) else { return };
    let addresses: Vec<String> = (0..3).map(|n| hosts.take_part(n, json!({}))).collect();
    let other = ip_of(&addresses[1]);
    hosts.wait_ping(0, other);
    let peer = || {
        let network = hosts.network(0);
        let peers = network["peers"].as_array().unwrap();
        peers.iter().find(|peer| peer["node"] == "n1").unwrap().clone()
    };
    assert!(peer()["path"].is_string(), "{}", peer());
    let router = 3;
    let [a, b] = [0, 1].map(|n| hosts.sites.ip(n));
    hosts.sites.filter(
        router,
        &format!(
            "add table ip wall; add chain ip wall f {{ type filter hook forward priority 0; }}; \
             add rule ip wall f meta l4proto udp ip saddr {{ {a}, {b} }} ip daddr {{ {a}, {b} }} drop"
        ),
    );
    wait_for("a relay", || {
        hosts.pings(0, other);
        peer()["relay"] == "n2"
    });
    hosts.wait_ping(1, ip_of(&addresses[0]));
    assert!(!peer()["silent"].as_array().unwrap().is_empty(), "{}", peer());
    hosts.sites.filter(router, "delete table ip wall");
    wait_for("the direct path", || peer()["path"].is_string());
    assert!(hosts.pings(0, other));
}

#[test]
fn a_host_without_udp_is_reached_by_the_connection_of_the_nodes() {
    let Some(hosts) = Hosts::at_home("a private network without UDP", 2) else { return };
    let wall = "add table ip wall; add chain ip wall i { type filter hook input priority 0; }; \
                add rule ip wall i iifname eth meta l4proto udp drop";
    hosts.sites.filter(1, wall);
    let addresses: Vec<String> = (0..2).map(|n| hosts.take_part(n, json!({}))).collect();
    let path = |n: usize| hosts.network(n)["peers"][0]["path"].clone();
    hosts.wait_ping(0, ip_of(&addresses[1]));
    hosts.wait_ping(1, ip_of(&addresses[0]));
    assert_eq!((path(0), path(1)), (json!("stream"), json!("stream")));
    hosts.sites.filter(1, "delete table ip wall");
    wait_for("the direct path", || [path(0), path(1)].iter().all(|path| *path != json!("stream")));
    assert!(hosts.pings(0, ip_of(&addresses[1])));
}

#[test]
fn nodes_do_not_announce_their_addresses_in_a_private_network() {
    let Some(hosts) = Hosts::at_home("addresses in a private network", 1) else { return };
    hosts.places[0].world.run_ok(["peer", "listen", "/ip4/0.0.0.0/tcp/4002"]);
    hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    // Listeners learn of addresses in the order in which they appear.
    let add = ["addr", "add", "192.0.2.7/32", "dev", "eth"];
    assert!(hosts.sites.inside(0, "ip").args(add).status().unwrap().success());
    let own = || hosts.places[0].world.run_ok(["peer", "own"]);
    wait_for("the later address", || own().contains("192.0.2.7/tcp/4002"));
    assert!(!own().contains("10.10.10.1"), "{}", own());
    hosts.places[0].world.run_ok(["peer", "listen", "/ip4/10.10.10.1/tcp/4003"]);
    wait_for("one that is asked for", || own().contains("10.10.10.1/tcp/4003"));
}

#[test]
fn a_node_knows_the_members_as_soon_as_it_has_started() {
    let Some(mut hosts) = Hosts::at_home("members after a start", 2) else { return };
    hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    let added = hosts.node(1).post("/v1/networks", &json!({"name": "office"}));
    assert_eq!(added["peers"][0]["node"], "n0", "{added}");
    hosts.wait_ping(1, "10.10.10.1");
    hosts.take(0).kill();
    hosts.take(1).down();
    hosts.start(1);
    let network = hosts.network(1);
    assert_eq!(network["peers"][0]["node"], "n0", "{network}");
}

#[test]
fn members_have_names() {
    let Some(hosts) = Hosts::at_home("names in a private network", 2) else { return };
    let addresses: Vec<String> = (0..2).map(|n| hosts.take_part(n, json!({}))).collect();
    let socket = hosts.socket(0, "0.0.0.0:0");
    let resolver = format!("{}.254", ip_of(&addresses[0]).rsplit_once('.').unwrap().0);
    let mut question = b"\x12\x34\x01\0\0\x01\0\0\0\0\0\0".to_vec();
    question.extend(b"\x02N1\x06office\x05synod\0\0\x01\0\x01");
    wait_for("the other's name", || {
        socket.send_to(&question, (resolver.as_str(), 53)).unwrap();
        let (answer, _) = receive(&socket);
        let ip: Ipv4Addr = ip_of(&addresses[1]).parse().unwrap();
        answer.starts_with(b"\x12\x34") && answer.ends_with(&ip.octets())
    });
    hosts.wait_ping(0, ip_of(&addresses[1]));
    // Packets flow before the node lists a member, which it does once the member's routes are set.
    wait_for("the member", || hosts.network(0)["peers"][0]["node"] == "n1");
    let reached = hosts.node(0).post("/v1/networks/reach", &json!({"to": "N1.office.synod"}));
    assert_eq!(reached["node"], "n1", "{reached}");
    let unknown = hosts.places[0].world.run(["net", "ping", "n1.lab.synod"]);
    assert_eq!((unknown.code, unknown.stderr.lines().count()), (1, 1), "{unknown:?}");
}

#[test]
fn a_group_on_the_device_reaches_all_members_with_its_true_source() {
    let Some(hosts) = Hosts::at_home("multicast in a private network", 3) else { return };
    let addresses: Vec<String> = (0..3).map(|n| hosts.take_part(n, json!({}))).collect();
    let ip = |n: usize| -> Ipv4Addr { ip_of(&addresses[n]).parse().unwrap() };
    let socket = |n: usize| {
        let at = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 20005);
        let socket = hosts.socket(n, &at.to_string());
        socket.join_multicast_v4(&GROUP, &ip(n)).unwrap();
        let option = socket2::SockRef::from(&socket);
        option.set_multicast_if_v4(&ip(n)).unwrap();
        socket
    };
    for n in [1, 2] {
        hosts.wait_ping(0, &ip(n).to_string());
    }
    let sockets: Vec<UdpSocket> = (0..3).map(socket).collect();
    sockets[0].send_to(b"hello", (GROUP, 20005)).unwrap();
    for socket in &sockets[1..] {
        let (datagram, from) = receive(socket);
        assert_eq!(
            (datagram.as_slice(), from),
            (&b"hello"[..], SocketAddr::new(ip(0).into(), 20005))
        );
        // An answer goes to it directly.
        socket.send_to(b"you", from).unwrap();
    }
    let mut from: Vec<SocketAddr> = Vec::new();
    while from.len() < 2 {
        let (datagram, sender) = receive(&sockets[0]);
        if datagram == b"you" {
            from.push(sender);
        }
    }
    from.sort_unstable();
    assert_eq!(from, [1, 2].map(|n| SocketAddr::new(ip(n).into(), 20005)));
}

#[test]
fn an_address_or_a_range_that_cannot_be_had_is_refused_before_anything_is_set() {
    let Some(mut hosts) = Hosts::at_home("refusals of a private network", 2) else { return };
    let refused = |n: usize, request: Value| {
        let (status, answer) = hosts.node(n).ask("POST", "/v1/networks", &request).unwrap();
        assert_ne!(status, 200, "{answer}");
        (
            answer["code"].as_str().unwrap().to_owned(),
            answer["message"].as_str().unwrap().to_owned(),
        )
    };
    let office = |ip: &str| json!({"name": "office", "space": "home", "ip": ip});
    // The hosts' own network is 10.78.0.0/24.
    let (code, why) = refused(0, office("10.78.0.9/24"));
    assert!(code == "address" && why.contains("overlaps with 10.78.0.0/24"), "{why}");
    // The default route leads to the other one.
    assert!(refused(0, office("10.78.1.9/24")).1.contains("overlaps with 10.78.1.2"));
    assert_eq!(refused(0, office("8.8.8.8")).0, "address");
    assert_eq!(refused(0, office("x")).0, "address");
    assert_eq!(refused(0, json!({"name": "Of fice", "space": "home"})).0, "name");
    assert_eq!(refused(0, json!({"name": "a", "space": "local"})).0, "local");
    assert!(hosts.devices(0).is_empty());

    hosts.take_part(0, json!({"ip": "10.10.10.1/24"}));
    let (code, why) = refused(0, office("10.10.10.9"));
    assert!(code == "exists" && why.contains("synod net set office"), "{why}");
    let (code, why) = refused(1, office("10.10.10.1"));
    assert!(code == "address" && why.contains("n0's"), "{why}");
    hosts.sites.change(1, "addr add 10.10.10.200/25 dev end");
    let (code, why) = refused(1, json!({"name": "office", "space": "home"}));
    assert!(code == "address" && why.contains("overlaps with 10.10.10.128/25"), "{why}");
    assert!(hosts.devices(1).is_empty());
    hosts.sites.change(1, "addr del 10.10.10.200/25 dev end");
    assert_eq!(hosts.take_part(1, json!({})), "10.10.10.2/24");

    // The address of a guest is seen to be taken before it has connected.
    let guest = json!({"guest": "phone", "at": "10.78.0.1"});
    hosts.node(0).post("/v1/networks/office/export", &guest);
    let lists = |n: usize, words: &[&str]| {
        let shown = hosts.places[n].world.run_ok(["net", "show", "office"]);
        shown.lines().any(|line| line.split_whitespace().take(words.len()).eq(words.to_vec()))
    };
    assert!(lists(0, &["phone", "10.10.10.3", "(this", "one)", "none"]));
    wait_for("the other member to list the guest", || lists(1, &["-", "10.10.10.3", "n0"]));

    // A node that starts where the range is taken opens the network when it is free again.
    hosts.take(1).down();
    hosts.sites.change(1, "addr add 10.10.10.200/25 dev end");
    hosts.start(1);
    wait_for("the reason", || hosts.network(1)["remarks"].to_string().contains("overlaps"));
    assert_eq!(hosts.network(1)["open"], false);
    hosts.sites.change(1, "addr del 10.10.10.200/25 dev end");
    wait_for("the network to open", || hosts.network(1)["open"] == true);
    assert_eq!(hosts.devices(1), ["syn-office"]);
}

#[test]
fn a_vpn_that_takes_the_place_of_the_default_route_takes_no_range() {
    let Some(hosts) = Hosts::at_home("a private network beside a VPN", 2) else { return };
    for n in 0..2 {
        for half in ["0.0.0.0/1", "128.0.0.0/1"] {
            hosts.sites.change(n, &format!("route add {half} via 10.78.{n}.1"));
        }
        hosts.sites.change(n, "route add fc00::/7 dev end");
    }
    let address = hosts.take_part(0, json!({}));
    hosts.take_part(1, json!({}));
    hosts.wait_ping(1, ip_of(&address));
}

#[test]
fn the_settings_of_a_guest_name_no_resolver() {
    let Some(hosts) = Hosts::at_home("the settings of a guest", 2) else { return };
    (0..2).for_each(|n| drop(hosts.take_part(n, json!({}))));
    let exported = hosts.node(0).post("/v1/networks/office/export", &json!({"guest": "phone"}));
    let settings = exported["settings"].as_str().unwrap();
    assert!(!settings.contains("DNS ="), "the guest would find no name of the internet");
    hosts.node(0).post("/v1/networks/office/export", &json!({"guest": "phone", "remove": true}));
}

#[test]
#[ignore = "needs wireguard-go; tests/long/stock runs it"]
fn a_stock_client_takes_part_by_a_member() {
    let test = "a guest in a private network";
    for program in ["wireguard-go", "wg"] {
        if !installed(program) {
            return skip(test, &format!("`{program}` is not installed"));
        }
    }
    let Some(hosts) = Hosts::at_home(test, 3) else { return };
    let addresses: Vec<String> = (0..2).map(|n| hosts.take_part(n, json!({}))).collect();
    let exported = hosts.node(0).post("/v1/networks/office/export", &json!({"guest": "phone"}));
    let settings = exported["settings"].as_str().unwrap();
    let address = exported["address"].as_str().unwrap();
    // What `wg` reads is what `wg-quick` does not read itself.
    let own = ["Address", "MTU"];
    let lines = settings.lines().filter(|line| !own.iter().any(|key| line.starts_with(key)));
    let file = hosts.places[2].world.program("phone.conf", &lines.collect::<Vec<_>>().join("\n"));
    let mut client = hosts.sites.inside(2, "wireguard-go");
    client.args(["-f", "phone"]);
    let _client = Process::start(client, false);
    let mut set = hosts.sites.inside(2, "wg");
    set.args(["setconf", "phone", &file]);
    wait_for("the client", || set.output().unwrap().status.success());
    hosts.sites.change(2, &format!("addr add {address}/32 dev phone"));
    hosts.sites.change(2, "link set phone up mtu 1280");
    hosts.sites.change(2, &format!("route add {} dev phone", range_of(&addresses[0])));
    for address in &addresses {
        hosts.wait_ping(2, ip_of(address));
    }
    hosts.wait_ping(1, address);
    hosts.node(0).post("/v1/networks/office/export", &json!({"guest": "phone", "remove": true}));
    assert!(!hosts.pings(2, ip_of(&addresses[0])), "it is out before the space is read again");
}

fn range_of(address: &str) -> String {
    format!("{}.0/24", ip_of(address).rsplit_once('.').unwrap().0)
}

/// A host behind another one, which knows no way but to that.
fn lan_host(hosts: &Hosts, n: usize) -> Process {
    let mut lan = hosts.sites.inside(n, "unshare");
    let set_up = "until ip link set lan1 name eth0 2>/dev/null; do sleep 0.02; done; \
                  ip addr add 192.168.77.7/24 dev eth0; ip link set eth0 up; echo up; exec sleep 300";
    lan.args(["--net", "sh", "-c", set_up]);
    let mut lan = Process::start(lan, false);
    let pid = lan.pid();
    let is_apart = || {
        let of = |who: &str| std::fs::read_link(format!("/proc/{who}/ns/net")).ok();
        let others = [of("thread-self"), hosts.sites.on(n, || of("thread-self"))];
        let own = of(&pid.to_string());
        own.is_some() && !others.contains(&own)
    };
    wait_for("a namespace of its own", is_apart);
    hosts.sites.change(n, &format!("link add lan0 type veth peer name lan1 netns {pid}"));
    hosts.sites.change(n, "addr add 192.168.77.1/24 dev lan0");
    hosts.sites.change(n, "link set lan0 up");
    lan.until("up");
    lan
}

#[test]
fn members_reach_what_is_behind_a_host_that_shares_it() {
    let Some(mut hosts) = Hosts::at_home("shared ranges", 3) else { return };
    let off = ["-qw", "net.ipv4.ip_forward=0"];
    assert!(hosts.sites.inside(0, "sysctl").args(off).status().unwrap().success());
    let _lan = lan_host(&hosts, 0);
    let address = hosts.take_part(0, json!({"ip": "10.10.10.1/24", "routes": ["192.168.77.1/24"]}));
    assert_eq!(address, "10.10.10.1/24");
    hosts.take_part(1, json!({"accept": true}));
    hosts.take_part(2, json!({}));
    hosts.wait_ping(1, "192.168.77.7");
    assert!(!hosts.pings(2, "192.168.77.7"), "it did not ask for it");
    assert_eq!(hosts.network(1)["peers"][0]["routes"], json!(["192.168.77.0/24"]));
    // The same range cannot be behind two hosts, nor be the network itself.
    for range in ["192.168.77.0/25", "10.10.10.0/28", "0.0.0.0/0", "8.8.8.0/24"] {
        let change = json!({ "routes": [range] });
        let (status, answer) =
            hosts.node(2).ask("POST", "/v1/networks/office/set", &change).unwrap();
        assert_eq!((status, &answer["code"]), (400, &json!("address")), "{range}: {answer}");
    }
    hosts.node(2).post("/v1/networks/office/set", &json!({"accept": true}));
    hosts.wait_ping(2, "192.168.77.7");
    // While the host is in that range itself, the network does not lead there.
    let leads = || {
        let mut routes = hosts.sites.inside(2, "ip");
        let routes = routes.args(["route", "show", "dev", "syn-office"]).output().unwrap();
        String::from_utf8(routes.stdout).unwrap().contains("192.168.77.0/24")
    };
    assert!(leads());
    hosts.sites.change(2, "addr add 192.168.77.9/24 dev end");
    let way = hosts.sites.inside(2, "ip").args(["route", "get", "192.168.77.7"]).output().unwrap();
    assert!(String::from_utf8_lossy(&way.stdout).contains("dev end"), "{way:?}");
    wait_for("the route to be withdrawn", || !leads());
    wait_for("the reason", || hosts.network(2)["remarks"].to_string().contains("has a route"));
    hosts.sites.change(2, "addr del 192.168.77.9/24 dev end");
    hosts.wait_ping(2, "192.168.77.7");
    hosts.node(2).post("/v1/networks/office/set", &json!({"accept": false}));
    assert!(!hosts.pings(2, "192.168.77.7"));

    // A killed node leaves no rules, and its successor makes them anew.
    let rules = |hosts: &Hosts| hosts.sites.kernel(0).contains("synod_");
    assert!(rules(&hosts));
    hosts.take(0).kill();
    wait_for("the rules to be gone", || !rules(&hosts));
    hosts.start(0);
    hosts.wait_ping(1, "192.168.77.7");
    hosts.node(0).post("/v1/networks/office/set", &json!({"routes": []}));
    wait_for("the range to be out of reach", || !hosts.pings(1, "192.168.77.7"));
    assert!(!rules(&hosts));
}
