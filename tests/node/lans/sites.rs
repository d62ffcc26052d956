//! Runs the commands of `docs/guides/sites.md`. The server is the host `net`, and the boxes are `a2` and `b2`.

use super::places::Places;
use super::{MEMBER, connect, wait_heard};
use crate::hosts::{TO, is_silent};
use crate::world::{SYNOD, wait_for};
use serde_json::{Value, json};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

const PAGE: &str = include_str!("../../../docs/guides/sites.md");

/// The arguments of the commands that the page has for a host. Any further host is a laptop.
fn commands(host: &str) -> Vec<&'static str> {
    let heading = match host {
        "net" => "1. On the server",
        "a2" => "2. On the first box",
        "b2" | "c2" => "3. On the second box",
        _ => "On a laptop",
    };
    let section = PAGE.split("\n## ").find(|it| it.starts_with(heading)).unwrap();
    let blocks = section.split("```sh\n").skip(1).map(|it| it.split_once("```").unwrap().0);
    let lines = blocks.flat_map(str::lines).map(|line| line.strip_prefix("synod ").unwrap());
    let lines: Vec<_> = lines.collect();
    assert_eq!(lines.len(), if host == "net" { 1 } else { 2 }, "{lines:?}");
    lines
}

/// Starts a host's node by the page's first command, but as a child, which ends with the test.
pub(super) fn up(places: &mut Places, host: &str) {
    let mut command = places.inside(host, SYNOD);
    command.args(commands(host)[0].split(' ').filter(|word| *word != "--detach"));
    places.start_by(host, command);
}

/// Runs the page's second command for a host, with a ticket or further options. Returns the standard output.
pub(super) fn site(places: &Places, host: &str, ticket: &str, options: &str) -> String {
    let line = format!("{} {options}", commands(host)[1].replace("TICKET", ticket));
    places.world(host).run_ok(line.split_whitespace()).trim().to_owned()
}

/// Joins the two sites as `home`, with further options for `site create`. Returns the ticket.
pub(super) fn joined(places: &mut Places, options: &str) -> String {
    // A namespace inherits the setting of the machine that runs the test.
    for host in ["a2", "b2"] {
        places.sh(host, "sysctl -qw net.ipv4.ip_forward=0");
    }
    up(places, "net");
    up(places, "a2");
    let ticket = site(places, "a2", "", options);
    up(places, "b2");
    site(places, "b2", &ticket, "");
    ["a2", "b2"].into_iter().for_each(|host| places.wait_peers(host, 1));
    ticket
}

/// With the preset `swi`: the device `b10` hears `a10`, and connects to it.
pub(super) fn assert_connects(places: &Places) {
    let member = places.socket("b10", TO.port(), MEMBER);
    wait_heard(&places.socket("a10", 0, None), &[&member]);
    assert_reaches_a10(places);
}

fn assert_reaches_a10(places: &Places) {
    places.synod("a2", "tunnel allow home all");
    let alias = places.alias("b2", 10);
    let [first, second] =
        [(); 2].map(|()| places.on("a10", || TcpListener::bind("0.0.0.0:0").unwrap()));
    // A connection that begins before both boxes have their rules is never translated.
    let to = (alias, first.local_addr().unwrap().port()).into();
    wait_for("a connection", || {
        places.on("b10", || TcpStream::connect_timeout(&to, Duration::from_secs(1)).is_ok())
    });
    connect(places, "b10", alias, &second);
}

#[test]
fn the_commands_of_the_page_join_two_sites_and_a_laptop() {
    let test = "lans::sites::the_commands_of_the_page_join_two_sites_and_a_laptop";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &[]) else { return };
    let ticket = joined(&mut places, "");
    let hears_ssdp = |places: &Places, host| {
        let group = [239, 255, 255, 250].into();
        let (device, member) =
            (places.socket("a10", 0, None), places.socket(host, 1900, Some(group)));
        wait_for("SSDP", || device.send_to(b"here", (group, 1900)).is_ok() && !is_silent(&member));
    };
    hears_ssdp(&places, "b10");
    assert_reaches_a10(&places);
    let status = places.synod("b2", "status");
    let row = status.lines().skip_while(|line| !line.starts_with("TUNNEL")).nth(1).unwrap();
    assert!(row.contains("eth0 (forwarder)") && row.contains("1 of 1"), "{status}");
    let status: Value = serde_json::from_str(&places.synod("b2", "status --json")).unwrap();
    assert_eq!(status["tunnels"][0]["name"], "home");

    // The commands can be repeated, also if they have come only part of the way.
    site(&places, "a2", "", "");
    site(&places, "b2", &ticket, "");
    places.synod("b2", "tunnel exclude home 192.168.1.31");
    places.synod("b2", "tunnel change home --port 9302");
    places.synod("b2", "tunnel change home --site south");
    let ports = places.tunnel("b2")["ports"].clone();
    site(&places, "b2", &ticket, "");
    let (has_joined, why) = places.try_synod("b2", &format!("site join {ticket} --site north"));
    assert!(!has_joined && why.contains("stays as it is"), "{why}");
    let tunnel = places.tunnel("b2");
    assert_eq!(tunnel["ports"], ports);
    assert_eq!(
        (&tunnel["rules"][0]["device"], &tunnel["site"]),
        (&json!("192.168.1.31"), &json!("south"))
    );
    assert!(
        places.synod("b2", "tunnel rm home").contains("its rules for 192.168.1.31 are deleted")
    );
    site(&places, "b2", &ticket, "");
    hears_ssdp(&places, "b10");

    places.make("l");
    places.plug("l", "eth0", "net", "203.0.113.9");
    places.sh("l", "ip route add default via 203.0.113.1");
    up(&mut places, "l");
    for (line, why) in [
        ("create Home", "lowercase letters"),
        ("create local", "but not local"),
        ("create x --lan eth0", "--alias"),
        ("create x --lan eth9 --alias 203.0.113.64/28", "no interface eth9"),
        ("create x --group 239.0.0.2", "port"),
        ("create x --order bank", "no such space"),
        ("create x --space bank", "leave out --space"),
        ("ticket home", "no sites called home"),
        (&format!("join {ticket} --lan eth0 --alias 192.168.1.224/28"), "not within the subnet"),
        (&format!("join {ticket} --preset swi"), "the ticket says"),
        (&format!("join {}", &ticket[..ticket.len() - 8]), "missing or changed"),
    ] {
        let (has_succeeded, text) = places.try_synod("l", &format!("site {line}"));
        assert!(!has_succeeded && text.contains(why), "{line}: {text}");
    }
    assert_eq!(places.node("l").get("/v1/spaces").as_array().unwrap().len(), 1);
    let later = places.world("b2").run_ok(["site", "ticket", "home"]);
    site(&places, "l", later.trim(), "");
    hears_ssdp(&places, "l");
    let members = places.node("a2").get("/v1/spaces/members?space=home");
    let all = members["members"].as_array().unwrap().iter();
    let voters: Vec<_> = all.filter(|it| it["part"] == "voter").map(|it| &it["node"]).collect();
    assert_eq!(voters, [&json!("a2")]);
    assert!(!places.try_synod("a2", "space promote l --space home").0);
    let program = places.world("l").program("a.pl", "a.\n");
    let (has_deployed, why) = places.try_synod("l", &format!("deploy {program} --space home"));
    assert!(!has_deployed && why.contains("get the right"), "{why}");
    for line in ["tunnel rm home", "net rm home", "space leave home"] {
        places.synod("l", line);
    }
}
