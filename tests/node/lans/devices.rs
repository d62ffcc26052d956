//! A box knows its devices, and its owner says which of them other sites reach.

use super::places::Places;
use super::{MEMBER, connect, wait_heard};
use crate::hosts::{TO, is_silent, receive};
use crate::world::{TIMEOUT, json_lines, wait_for};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::Duration;

/// How long something may take that is expected not to happen, or is tried again.
const MOMENT: Duration = Duration::from_millis(300);

/// What a box lists for a device of its own site.
fn device(places: &Places, host: &str, last: u8) -> Value {
    let all = json_lines(&places.synod(host, "tunnel devices --json"));
    let is_it = |it: &Value| it["alias"].is_null() && it["address"] == format!("192.168.1.{last}");
    all.into_iter().find(is_it).unwrap_or_default()
}

fn dial(places: &Places, from: &str, to: (Ipv4Addr, u16)) -> Option<TcpStream> {
    places.on(from, || TcpStream::connect_timeout(&to.into(), MOMENT).ok())
}

fn listen(places: &Places, host: &str, port: u16) -> TcpListener {
    places.on(host, || TcpListener::bind(("0.0.0.0", port)).unwrap())
}

#[test]
fn a_saved_alias_leads_to_its_device_whatever_happens() {
    let test = "lans::devices::a_saved_alias_leads_to_its_device_whatever_happens";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10", "b11"], &[]) else {
        return;
    };
    places.serve(&["a2", "b2"], "--preset swi");
    let member = places.socket("a10", TO.port(), MEMBER);
    let speaker = places.socket("b10", 0, None);
    wait_heard(&speaker, &[&member]);
    let alias = places.alias("a2", 10);
    let _servers = [631, 22].map(|port| listen(&places, "b10", port));
    let notify = b"NOTIFY * HTTP/1.1\r\nLOCATION: ipp://192.168.1.10:631/\r\n\r\n";
    speaker.send_to(notify, TO).unwrap();
    receive(&member);
    let reached =
        |places: &Places, when| wait_for(when, || dial(places, "a10", (alias, 631)).is_some());
    reached(&places, "the printer");
    assert!(dial(&places, "a10", (alias, 22)).is_none(), "it has not announced that port");
    assert_eq!(device(&places, "b2", 10)["ports"], json!(["631/tcp"]));

    places.sh("b", "ip link set dev b2eth0 down");
    wait_for("the loss of the link", || places.tunnel("b2")["lans"][0]["role"] == "down");
    places.sh("b", "ip link set dev b2eth0 up");
    reached(&places, "the printer after the loss of the link");
    places.take("b2").kill();
    places.start("b2");
    reached(&places, "the printer after a restart");
    // Connections work before datagrams do, and those below are sent only once.
    wait_heard(&places.socket("b10", 0, None), &[&member]);

    // The printer gets a new lease, and another device the old one. The first datagram of each has the right source.
    for (host, last) in [("b10", 20), ("b11", 10)] {
        places.sh(host, &format!("ip addr flush dev eth0; ip addr add 192.168.1.{last}/24 dev eth0; ip route add default via 192.168.1.1"));
    }
    for (host, is_printer) in [("b11", false), ("b10", true)] {
        places.socket(host, 0, None).send_to(b"hello", TO).unwrap();
        assert_eq!(receive(&member).1.ip() == alias, is_printer, "{host}");
    }
    reached(&places, "the printer with its new lease");

    places.synod("b2", "tunnel allow t all");
    connect(&places, "a10", alias, &listen(&places, "b10", 0));
    wait_for("the traffic", || {
        device(&places, "b2", 20)["received_bytes"].as_u64() > Some(1 << 20)
    });
    let printer = device(&places, "b2", 20);
    assert_eq!(printer["aliases"], json!([{"node": "a2", "alias": alias}]));
    let mac = places.sh("b10", "cat /sys/class/net/eth0/address");
    let listed = places.synod("a2", "tunnel devices t");
    let listed = listed.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(listed.contains(&format!("192.168.1.20 {} {alias} reachable", mac.trim())), "{listed}");
}

#[test]
fn the_owner_limits_ports_and_excludes_devices_while_the_tunnel_runs() {
    let test = "lans::devices::the_owner_limits_ports_and_excludes_devices_while_the_tunnel_runs";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10", "b11"], &[]) else {
        return;
    };
    places.serve(&["a2", "b2"], "--preset swi --exclude 192.168.1.11 --allow-port 631,600-700/tcp");
    let (member, speaker) =
        (places.socket("a10", TO.port(), MEMBER), places.socket("b10", 0, None));
    let source = wait_heard(&speaker, &[&member]);
    member.send_to(b"answer", source).unwrap();
    assert_eq!(receive(&speaker).0, b"answer");
    let (of_a, of_b) = (places.alias("b2", 10), places.alias("a2", 10));
    let [_a, _b, shell] =
        [("a10", 631), ("b10", 631), ("b10", 22)].map(|it| listen(&places, it.0, it.1));
    let [closed, open] = [632, 631].map(|port| {
        let socket = places.socket("b10", port, None);
        member.send_to(b"x", (of_b, port)).unwrap();
        socket
    });
    assert!(receive(&open).0 == b"x" && is_silent(&closed));
    wait_for("the open port", || dial(&places, "a10", (of_b, 631)).is_some());
    wait_for("the way back", || dial(&places, "b10", (of_a, 631)).is_some());
    assert!(
        dial(&places, "a10", (of_b, 22)).is_none() && dial(&places, "b11", (of_a, 631)).is_none()
    );
    places.socket("b11", 0, None).send_to(b"secret", TO).unwrap();
    wait_for("the drop", || places.tunnel("b2")["drops"]["excluded"] == 1);
    assert!(is_silent(&member));

    // A rule counts when its verb returns, also for a connection that is open.
    for verb in ["allow t 192.168.1.10 --port 22/udp", "exclude t 192.168.1.10"] {
        places.synod("b2", "tunnel allow t 192.168.1.10");
        let mut client =
            places.on("a10", || TcpStream::connect_timeout(&(of_b, 22).into(), TIMEOUT).unwrap());
        let (mut server, _) = shell.accept().unwrap();
        places.synod("b2", &format!("tunnel {verb}"));
        client.write_all(b"x").unwrap();
        server.set_read_timeout(Some(MOMENT)).unwrap();
        assert!(server.read(&mut [0]).is_err(), "{verb}");
    }

    for (verb, message) in [
        ("exclude t toaster", "not a known device"),
        ("exclude t 10.0.0.1", "in no subnet"),
        (&format!("exclude t {of_a}"), "device of another site"),
        ("allow t all --port 80/sctp", "write 631, 80/tcp"),
        ("forget t 192.168.1.77", "not a known device"),
        ("devices u", "no tunnel u"),
    ] {
        let (has_succeeded, text) = places.try_synod("b2", &format!("tunnel {verb}"));
        assert!(!has_succeeded && text.contains(message), "{verb}: {text}");
    }
    places.synod("b2", "tunnel forget t 192.168.1.11");
    places.take("b2").down();
    places.start("b2");
    wait_heard(&places.socket("b11", 0, None), &[&member]);
    let excluded = device(&places, "b2", 10);
    assert_eq!(excluded["state"], "excluded");
    assert_eq!(
        places.tunnel("b2")["rules"][1],
        json!({"device": excluded["mac"], "exclude": true})
    );

    // A second tunnel is no way around the rules, and a device outlasts its rule.
    let add = "tunnel add u --space home --lan eth0 --preset ssdp --alias 192.168.1.224/28";
    let (_, refusal) = places.try_synod("b2", &format!("{add} --allow-port 1"));
    assert!(refusal.contains("the same rules"), "{refusal}");
    places.synod("b2", add);
    let rules = |n: usize| places.node("b2").get("/v1/tunnels")[n]["rules"].clone();
    assert_eq!(rules(1), rules(0));
    places.synod("b2", "tunnel allow t 192.168.1.11 --port 80");
    assert_eq!(rules(1), rules(0));
    places.synod("b2", "tunnel forget t 192.168.1.11");
    assert_eq!(device(&places, "b2", 11)["state"], "reachable");

    places.synod("a2", &format!("tunnel forget t {of_b}"));
    assert!(!places.tunnel("a2")["lans"][0]["aliases"].to_string().contains(&of_b.to_string()));
}

const AVAHI: &str = r#"
mount -t tmpfs run /run
mkdir /run/dbus /run/avahi-daemon
printf '[server]\nhost-name=%s\n' $HOST > avahi.conf
echo "the page of $HOST" > page
python3 -m http.server 80 2>/dev/null &
dbus-daemon --system --nofork --nopidfile &
until [ -S /run/dbus/system_bus_socket ]; do sleep 0.05; done
avahi-daemon -f $PWD/avahi.conf --no-drop-root --no-chroot --no-rlimits &
"#;

const BROWSER: &str = r#"
until address=$(avahi-resolve -4n a10.local | cut -f2 | grep .) &&
    curl -sfm 2 --resolve a10.local:80:$address http://a10.local/page; do sleep 0.05; done
echo "found at $address"
"#;

#[test]
#[ignore = "needs Avahi; tests/long/stock runs it"]
fn a_laptop_in_a_foreign_lan_opens_a_device_at_home_by_its_name() {
    let test = "lans::devices::a_laptop_in_a_foreign_lan_opens_a_device_at_home_by_its_name";
    let programs = ["avahi-daemon", "avahi-resolve", "dbus-daemon", "curl", "python3"];
    let Some(mut places) = Places::new(test, &["a2", "a10", "b10"], &programs) else { return };
    places.at_home(&["a2", "b10"]);
    places.sh("a2", "sysctl -qw net.ipv4.ip_forward=1");
    for (host, lan) in
        [("b10", String::new()), ("a2", format!(" --lan eth0 --alias {}", super::places::ALIASES))]
    {
        places.synod(host, "net add home --space home");
        places.synod(host, &format!("tunnel add t --space home --preset mdns{lan}"));
    }
    places.wait_peers("a2", 1);
    wait_for("the private network", || {
        !places.synod("a2", "tunnel list").contains("cannot connect")
    });
    places.synod("a2", "tunnel allow t all --port 80");
    // The laptop even has the address that the device has at home.
    let _device = places.script("a10", &format!("{AVAHI}wait"));
    let mut laptop = places.script("b10", &format!("{AVAHI}{BROWSER}"));
    assert_eq!(laptop.until("the page of").trim(), "the page of a10");
    let address: Ipv4Addr =
        laptop.until("found at").split_whitespace().last().unwrap().parse().unwrap();
    assert_eq!(device(&places, "a2", 10)["name"], "a10.local");

    places.synod("a2", "tunnel allow t a10 --port 161/udp");
    let (client, [closed, open]) =
        (places.socket("b10", 0, None), [162, 161].map(|port| places.socket("a10", port, None)));
    [162, 161].iter().for_each(|port| _ = client.send_to(b"?", (address, *port)).unwrap());
    open.send_to(b"!", receive(&open).1).unwrap();
    assert_eq!(receive(&client), (b"!".to_vec(), (address, 161).into()));
    assert!(is_silent(&closed) && dial(&places, "b10", (address, 80)).is_none());
}
