//! A tunnel is closed to strangers, unless its owner opens it.

use crate::hosts::{Hosts, TO, hosts, is_silent, receive};
use crate::world::wait_for;
use serde_json::json;

const ADD: &str = "tunnel add t --group 239.0.0.2 --port 20005";

fn synod(hosts: &Hosts, n: usize, line: &str) -> String {
    hosts.places[n].world.run_ok(line.split(' '))
}

/// Checks that hosts 0 and 1 hear each other, and that host 2, whose tunnel is open, neither hears nor is heard.
fn assert_stranger_is_out(hosts: &Hosts) {
    wait_for("the stranger to be refused", || {
        let has = |n: usize, what: &str, count: usize| {
            let tunnel = hosts.tunnel(n);
            let peers = tunnel["peers"].as_array().unwrap();
            peers.len() == count && peers.iter().all(|peer| peer[what] == true)
        };
        has(0, "open", 1) && has(1, "open", 1) && has(2, "refuses", 2)
    });
    let members = [0, 1, 2].map(|n| hosts.member(n));
    hosts.socket(2, "0.0.0.0:0").send_to(b"of a stranger", TO).unwrap();
    assert_eq!(receive(&members[2]).0, b"of a stranger");
    for n in [0, 1] {
        hosts.socket(n, "0.0.0.0:0").send_to(b"of a friend", TO).unwrap();
        members[..2].iter().for_each(|member| assert_eq!(receive(member).0, b"of a friend"));
    }
    assert!(members.iter().all(is_silent));
}

#[test]
fn only_holders_of_the_key_or_members_of_the_ordered_space_take_part() {
    let test = "tunnel_access::only_holders_of_the_key_or_members_of_the_ordered_space_take_part";
    let Some(mut hosts) = hosts(test, 3) else { return };
    let added = synod(&hosts, 0, ADD);
    let command = added.split_once("  synod ").unwrap().1.trim();
    let key = command.strip_prefix(&format!("{ADD} --key ")).unwrap();
    assert!(!synod(&hosts, 1, command).contains(key));
    for verb in ["status --json", "tunnel list --json"] {
        assert!(!synod(&hosts, 0, verb).contains(key), "{verb}");
    }

    // The same command without the key makes another tunnel.
    assert!(!synod(&hosts, 2, ADD).contains(key));
    wait_for("a remark", || hosts.tunnel(0)["remarks"].to_string().contains("exchanged with n2"));
    assert_eq!(hosts.tunnel(2)["peers"], json!([]));
    synod(&hosts, 2, "tunnel change t --open");
    for n in [0, 2] {
        hosts.take(n).down();
        hosts.start(n);
        wait_for("the tunnel", || hosts.tunnel(n)["name"] == "t");
        assert_eq!(synod(&hosts, n, "status").contains("open to every node"), n == 2);
    }
    assert_eq!(synod(&hosts, 0, "tunnel key t").trim(), format!("synod {command}"));
    assert_stranger_is_out(&hosts);

    synod(&hosts, 0, "space create market");
    hosts.node(1).join(&hosts.node(0).ticket("market"));
    synod(&hosts, 0, "tunnel change t --order market");
    hosts.remove(1);
    assert!(!synod(&hosts, 1, &format!("{ADD} --order market")).contains("--key"));
    assert_eq!([0, 1].map(|n| hosts.tunnel(n)["space"].clone()), ["market", "market"]);
    assert_stranger_is_out(&hosts);

    // Closing an open tunnel prints a command for hosts that have it already.
    let closed = synod(&hosts, 2, "tunnel change t --remove --open");
    let command = closed.split_once("  synod ").unwrap().1.trim();
    synod(&hosts, 1, command);
    assert!(synod(&hosts, 1, "tunnel key t").contains(command.rsplit(' ').next().unwrap()));
}
