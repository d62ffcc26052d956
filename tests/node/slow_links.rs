//! Bulk traffic between the two voters of a space, on a slow and lossy link. The space has to keep its leader and commit.

mod traffic;

use crate::hosts::Hosts;
use crate::mesh::has_tun;
use crate::nodes::sites::Sites;
use crate::world::wait_for;
use serde_json::json;
use std::thread;
use std::time::{Duration, Instant};
use synod_bench::{Impairment, LossyLink};
use traffic::{KINDS, Transfer};

const LINK: Impairment =
    Impairment { delay: Duration::from_millis(20), loss: 0.01, bits_per_second: Some(2_000_000) };
const WRITE_INTERVAL: Duration = Duration::from_millis(100);
/// The hosts 0 and 1 are the voters.
const INTRODUCER: usize = 2;
const ROUTER: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Path {
    Tcp,
    Quic,
    WebSocket,
    Relay,
}

fn start(hosts: &mut Hosts, n: usize, path: Path) {
    let transport = match path {
        Path::Tcp | Path::Relay => "tcp/4001",
        Path::Quic => "udp/4001/quic-v1",
        Path::WebSocket => "tcp/4001/ws",
    };
    let Hosts { sites, places } = hosts;
    // Linux's default. BBR, which some kernels have instead, keeps queues short by itself.
    sites.change(n, &format!("route replace default via 10.78.{n}.1 congctl cubic"));
    let place = &mut places[n];
    place.listen(&format!("/ip4/{}/{transport}", sites.ip(n)));
    if n == INTRODUCER {
        place.options = vec!["--introducer".to_owned()];
    } else if path == Path::Relay {
        place.options = vec!["--peer".to_owned(), sites.address(INTRODUCER)];
    }
    place.start();
}

/// Two voters of the space `home` that have no other path than this.
fn voters(path: Path) -> Option<Hosts> {
    has_tun("slow_links").then_some(())?;
    let mut hosts = Hosts::new("slow_links", || Sites::new(3))?;
    let barred = match path {
        Path::Relay => "ip saddr != 10.78.2.2 ip daddr != 10.78.2.2",
        _ => "udp sport != 4001 udp dport != 4001",
    };
    let chain = format!("type filter hook forward priority 0; {barred} drop;");
    hosts.sites.filter(ROUTER, &format!("table ip paths {{ chain forward {{ {chain} }}; }}"));
    if path == Path::Relay {
        // Nodes ask for a relay when they are seen at another address than their own.
        let nat = "type nat hook input priority 100; iifname eth snat to 10.78.9.9;";
        hosts.sites.filter(INTRODUCER, &format!("table ip nat {{ chain input {{ {nat} }}; }}"));
        start(&mut hosts, INTRODUCER, path);
    }
    (0..2).for_each(|n| start(&mut hosts, n, path));
    if path == Path::Relay {
        wait_for("the relay", || hosts.synod(0, "peer own").contains("p2p-circuit"));
    }
    hosts.synod(0, "space create home");
    hosts.join("home");
    wait_for("two voters", || {
        hosts.places[0].world.run(["space", "promote", "n1", "--space", "home"]);
        hosts.node(1).space("home")["voters"] == 2
    });
    Some(hosts)
}

trait Voters {
    fn synod(&self, n: usize, line: &str) -> String;
    /// Has host 1 join a space of host 0.
    fn join(&self, space: &str);
}

impl Voters for Hosts {
    fn synod(&self, n: usize, line: &str) -> String {
        self.places[n].world.run_ok(line.split(' '))
    }

    fn join(&self, space: &str) {
        self.node(1).join(&self.node(0).ticket(space));
    }
}

/// Makes the link slow, and writes on both voters until the transfers are done. Returns the figures.
fn write_during(hosts: &Hosts, path: Path, transfers: Vec<Transfer<'_>>) -> String {
    // Behind the relay, so that the queues arise there.
    let interfaces = if path == Path::Relay { &["r2"][..] } else { &["r0", "r1"] };
    let _link = LossyLink::start(&hosts.sites.router.name, interfaces, LINK).unwrap();
    let lead = |n| {
        let space = hosts.node(n).space("home");
        (space["term"].clone(), space["leader"].clone())
    };
    wait_for("a leader", || !lead(0).1.is_null() && lead(0) == lead(1));
    let (before, began, mut writes) = (lead(0), Instant::now(), Vec::new());
    thread::scope(|scope| {
        let transfers: Vec<_> = transfers.into_iter().map(|run| scope.spawn(run)).collect();
        while writes.is_empty() || !transfers.iter().all(|it| it.is_finished()) {
            let (node, asked) = (hosts.node(writes.len() % 2), Instant::now());
            node.post("/v1/broadcast?space=home", &json!({"term": "tick"}));
            writes.push(asked.elapsed());
            (0..2).for_each(|n| assert_eq!(lead(n), before, "the leader as n{n} sees it"));
            thread::sleep(WRITE_INTERVAL);
        }
    });
    writes.sort();
    let (median, longest) = (writes[writes.len() / 2], writes[writes.len() - 1]);
    format!("{:.1?}; writes take {median:.0?}, at most {longest:.0?}", began.elapsed())
}

fn all_kinds_at_once(path: Path) {
    let Some(hosts) = voters(path) else { return };
    let transfers = KINDS.iter().map(|(_, prepare)| prepare(&hosts, 150_000)).collect();
    println!("{path:?}: {}", write_during(&hosts, path, transfers));
}

fn each_kind_alone(path: Path) {
    for (kind, prepare) in KINDS {
        let Some(hosts) = voters(path) else { return };
        let transfer = prepare(&hosts, 3_000_000);
        println!("{path:?}, {kind}: {}", write_during(&hosts, path, vec![transfer]));
    }
}

#[test]
fn the_leader_outlasts_a_flood_of_a_tunnel_by_udp() {
    let Some(hosts) = voters(Path::Tcp) else { return };
    hosts.sites.filter(ROUTER, "flush ruleset");
    let transfer = traffic::tunnel_by_udp(&hosts, 1_500_000);
    println!("{}", write_during(&hosts, Path::Tcp, vec![transfer]));
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_leader_outlasts_a_flood_of_a_private_network_by_udp() {
    let Some(hosts) = voters(Path::Tcp) else { return };
    hosts.sites.filter(ROUTER, "flush ruleset");
    let transfer = traffic::network(&hosts, 1_500_000);
    wait_for("a direct path", || hosts.synod(0, "net show office").contains("direct"));
    println!("{}", write_during(&hosts, Path::Tcp, vec![transfer]));
    assert!(hosts.network(0)["drops"]["congested"].as_u64() > Some(0), "{}", hosts.network(0));
}

macro_rules! on_paths {
    ($($module:ident: $path:ident),*) => {
        $(mod $module {
            #[test]
            #[ignore = "slow; tests/long/slow runs it"]
            fn the_leader_outlasts_all_bulk_at_once() {
                super::all_kinds_at_once(super::Path::$path);
            }

            #[test]
            #[ignore = "slow; tests/long/slow runs it"]
            fn the_leader_outlasts_each_kind_of_bulk() {
                super::each_kind_alone(super::Path::$path);
            }
        })*
    };
}

on_paths!(tcp: Tcp, quic: Quic, websocket: WebSocket, relay: Relay);
