//! Orderly acts on a tunnel that orders its datagrams: changes, stops, and spaces that come and go.

use crate::hosts::{Hosts, TO, hosts};
use crate::nodes::spaces::share;
use crate::support::in_namespace;
use crate::world::{World, wait_for};
use serde_json::json;
use std::net::UdpSocket;

#[test]
fn a_change_keeps_the_rest_and_a_tunnel_keeps_to_its_space() {
    let test = "tunnel_changes::a_change_keeps_the_rest_and_a_tunnel_keeps_to_its_space";
    in_namespace(test, "ip route add 224.0.0.0/4 dev lo", || {
        let world = World::on_loopback();
        let mut node = world.up(&[]);
        let run = |line: &str| world.run(line.split(' '));
        let run_ok = |line: &str| world.run_ok(line.split(' '));
        let sender = UdpSocket::bind("127.0.0.1:0").unwrap();
        let is_logged = |text: &str| run_ok("log show --all --space lab").contains(text);
        let appends = |text: &str, port: u16| {
            sender.send_to(text.as_bytes(), (*TO.ip(), port)).unwrap();
            wait_for(text, || is_logged(text));
        };
        run_ok("space create lab");
        run_ok("tunnel add t --group 239.0.0.2 --port 20005 --capture lo --order lab");
        run_ok("tunnel change t --port 20006");
        appends("old port", 20005);
        appends("new port", 20006);
        let _taken = UdpSocket::bind("0.0.0.0:20007").unwrap();
        for (line, why) in [
            ("t --port 20007", "the tunnel is unchanged"),
            ("t --remove --port 9", "has no --port 9"),
            ("t --remove --port 20005,20006", "port"),
            ("t --order none", "no space none"),
            ("t", "give the options"),
            ("u --port 9", "there is no tunnel u"),
        ] {
            let ran = run(&format!("tunnel change {line}"));
            assert!(ran.code == 2 && ran.stderr.contains(why), "{line}: {ran:?}");
        }
        appends("after refusals", 20006);
        assert!(
            run("tunnel change t --remove --port 20005")
                .stderr
                .contains("no longer has port 20005")
        );

        run_ok("space leave lab");
        run_ok("space create lab");
        node.down();
        node = world.up(&[]);
        assert_eq!(node.get("/v1/tunnels")[0]["ports"], json!(["20006"]));
        wait_for("a warning", || {
            node.get("/v1/status")["warnings"].to_string().contains("another space has that name")
        });
        sender.send_to(b"astray", (*TO.ip(), 20006)).unwrap();
        wait_for("its capture", || node.get("/v1/tunnels")[0]["captured"]["datagrams"] == 1);
        let ran = run("tunnel change t --order lab");
        assert!(ran.stderr.contains("1 captured datagrams may be missing"), "{ran:?}");
        appends("new space", 20006);
        assert!(!is_logged("astray"));
    });
}

/// Host 0 is the only voter, and host 1 orders.
fn with_a_learner(test: &str) -> Option<(Hosts, UdpSocket)> {
    let hosts = hosts(test, 2)?;
    share("bank", hosts.nodes());
    hosts.node(0).post("/v1/spaces/bank/voters", &json!({"voters": 1}));
    hosts.add(1, json!({"order": "bank"}));
    let sender = hosts.socket(1, "0.0.0.0:0");
    Some((hosts, sender))
}

fn capture(hosts: &Hosts, sender: &UdpSocket, text: &str, count: u64) {
    let captured = || hosts.tunnel(1)["captured"]["datagrams"].as_u64().unwrap();
    let before = captured();
    (0..count).for_each(|_| drop(sender.send_to(format!("{text:1000}").as_bytes(), TO)));
    wait_for("their capture", || captured() == before + count);
}

#[test]
fn a_stop_appends_a_backlog_that_takes_seconds() {
    let test = "tunnel_changes::a_stop_appends_a_backlog_that_takes_seconds";
    let Some((hosts, sender)) = with_a_learner(test) else { return };
    let slow = synod_bench::Impairment {
        delay: Default::default(),
        loss: 0.0,
        bits_per_second: Some(2_000_000),
    };
    let _link =
        synod_bench::LossyLink::start(&hosts.sites.router.name, &["r0", "r1"], slow).unwrap();
    (0..10).for_each(|_| capture(&hosts, &sender, "backlog", 100));
    let ran = hosts.places[1].world.run(["down"]);
    assert_eq!((ran.code, &*ran.stderr), (0, ""));
    assert_eq!(
        hosts.places[0].world.run_ok(["log", "show", "--all"]).matches("bytes(\"backlog").count(),
        1000
    );
}

#[test]
fn without_a_voter_a_stop_and_a_kill_count_what_they_lose() {
    let test = "tunnel_changes::without_a_voter_a_stop_and_a_kill_count_what_they_lose";
    let Some((mut hosts, sender)) = with_a_learner(test) else { return };
    let status = hosts.places[1].world.run_ok(["status"]);
    assert!(status.contains("losing n0 would stop all writes"), "{status}");
    hosts.take(0).down();
    for verb in ["status", "doctor"] {
        wait_for(verb, || {
            hosts.places[1].world.run([verb]).stdout.contains("synod space recover bank")
        });
    }
    capture(&hosts, &sender, "killed", 5);
    let file = hosts.places[1].world.data.join("network/t.unordered");
    wait_for("the bound", || file.exists());
    hosts.take(1).kill();
    hosts.start(1);
    let remarks = hosts.tunnel(1)["remarks"].to_string();
    assert!(remarks.contains("the node was killed, so up to 16 datagrams"), "{remarks}");
    capture(&hosts, &sender, "stopped", 7);
    let ran = hosts.places[1].world.run(["down"]);
    assert!(
        ran.code == 0 && ran.stderr.contains("tunnel t: 7 captured datagrams may be missing"),
        "{ran:?}"
    );
    assert!(!file.exists());
}

#[test]
fn a_learner_sees_a_cut_while_its_connection_lasts() {
    let test = "tunnel_changes::a_learner_sees_a_cut_while_its_connection_lasts";
    let Some((hosts, _)) = with_a_learner(test) else { return };
    hosts.add(0, json!({}));
    hosts.wait_open(1);
    let node = hosts.node(1);
    wait_for("the voter", || node.space("bank")["voters_reachable"] == 1);
    let cut = std::time::Instant::now();
    hosts.sites.filter(
        2,
        "table ip cut { chain forward { type filter hook forward priority 0; drop; }; }",
    );
    wait_for("the cut to show", || {
        let is_open = hosts.tunnel(1)["peers"][0]["open"] == true;
        node.space("bank")["voters_reachable"] == 0
            && node.get("/v1/status")["net"]["connected"] == 0
            && !is_open
    });
    assert!(cut.elapsed().as_secs() < 14, "{:?}", cut.elapsed());
}
