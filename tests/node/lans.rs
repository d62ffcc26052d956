//! Tunnels that serve whole LANs, for devices that run no node.

mod answers;
mod devices;
mod forwarding;
mod paths;
mod places;
mod real_link;
mod sites;
mod stock;
mod three_sites;
mod upnp;

use crate::hosts::{GROUP, LARGEST, TO, is_silent, pattern, receive};
use crate::world::{TIMEOUT, wait_for};
use places::Places;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

const MEMBER: Option<Ipv4Addr> = Some(GROUP);

/// Sends to the group until all these members hear it, and leaves nothing on the way to them. Returns the source that
/// the last member saw.
fn wait_heard(sender: &UdpSocket, members: &[&UdpSocket]) -> SocketAddr {
    for member in members {
        wait_for("a datagram", || sender.send_to(b"?", TO).is_ok() && !is_silent(member));
    }
    // A box that has just started may still lose a datagram while its role and its streams settle.
    let (mut attempt, mut source) = (0_u64, None);
    wait_for("the last datagram", || {
        attempt += 1;
        sender.send_to(&attempt.to_be_bytes(), TO).unwrap();
        members.iter().all(|member| {
            member.set_read_timeout(Some(Duration::from_secs(3))).unwrap();
            let mut bytes = [0; 8];
            let mut heard = std::iter::from_fn(|| {
                let (len, from) = member.recv_from(&mut bytes).ok()?;
                Some((bytes[..len] == attempt.to_be_bytes()).then_some(from))
            });
            source = heard.find_map(|from| from);
            member.set_read_timeout(Some(TIMEOUT)).unwrap();
            source.is_some()
        })
    });
    source.unwrap()
}

/// Sends datagrams that take several frames to ff02::99 until one is heard.
fn wait_heard_by_ipv6(places: &Places, from: &str, to: &str) {
    let group: Ipv6Addr = "ff02::99".parse().unwrap();
    let [sender, member] = [from, to].map(|host| {
        places.on(host, || {
            let socket =
                socket2::Socket::new(socket2::Domain::IPV6, socket2::Type::DGRAM, None).unwrap();
            socket.set_only_v6(true).unwrap();
            socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, TO.port())).into()).unwrap();
            socket.join_multicast_v6(&group, 0).unwrap();
            UdpSocket::from(socket)
        })
    });
    wait_for("IPv6", || {
        sender.send_to(&pattern(4000), (group, TO.port())).is_ok() && !is_silent(&member)
    });
}

/// Sends a megabyte over a new connection. Returns the source that the server saw.
fn connect(places: &Places, from: &str, to: Ipv4Addr, server: &TcpListener) -> SocketAddr {
    let to = SocketAddr::from((to, server.local_addr().unwrap().port()));
    let mut client = places.on(from, || TcpStream::connect_timeout(&to, TIMEOUT).unwrap());
    let ((mut accepted, source), mut got) = (server.accept().unwrap(), Vec::new());
    accepted.set_read_timeout(Some(TIMEOUT)).unwrap();
    std::thread::spawn(move || client.write_all(&pattern(1 << 20)));
    accepted.read_to_end(&mut got).unwrap();
    assert!(got == pattern(1 << 20));
    source
}

#[test]
fn devices_with_the_same_address_reach_each_other_by_aliases() {
    let test = "lans::devices_with_the_same_address_reach_each_other_by_aliases";
    let Some(mut places) =
        Places::new(test, &["a2", "a10", "a11", "a200", "b2", "b10", "b11"], &[])
    else {
        return;
    };
    // One box has a bridge, as Docker's is, which passes its frames through the rules of IP first.
    places.sh(
        "b2",
        "ip addr flush dev eth0; ip link set eth0 down; ip link set eth0 name wire
         ip link add eth0 type bridge; ip link set wire master eth0 up; ip link set eth0 up
         ip addr add 192.168.1.2/24 brd + dev eth0; ip route add default via 192.168.1.1
         sysctl -qew net.bridge.bridge-nf-call-iptables=1",
    );
    places.serve(
        &["a2", "b2"],
        "--preset swi --group ff02::99 --device 192.168.1.11 --allow-port any",
    );
    let [neighbour, far, far_box] =
        ["a11", "b10", "b2"].map(|host| places.socket(host, TO.port(), MEMBER));
    let sender = places.socket("a10", 5000, None);
    wait_heard(&sender, &[&neighbour, &far, &far_box]);
    let of_a = places.alias("b2", 10);

    // Each hears it once, whatever its size, and is heard when it answers.
    for to in [
        TO.into(),
        SocketAddr::from(([192, 168, 1, 255], TO.port())),
        (Ipv4Addr::BROADCAST, TO.port()).into(),
    ] {
        for bytes in [pattern(0), pattern(1400), pattern(LARGEST)] {
            sender.send_to(&bytes, to).unwrap();
            assert!(
                receive(&neighbour) == (bytes.clone(), ([192, 168, 1, 10], 5000).into()),
                "{to}"
            );
            for (member, last) in [(&far, 10), (&far_box, 2)] {
                assert!(receive(member) == (bytes.clone(), (of_a, 5000).into()), "{to}");
                member.send_to(&bytes, (of_a, 5000)).unwrap();
                assert!(
                    receive(&sender)
                        == (bytes.clone(), (places.alias("a2", last), TO.port()).into())
                );
            }
        }
    }
    assert!([&neighbour, &far, &far_box, &sender].into_iter().all(is_silent));
    // A device has the first address of the range.
    assert_eq!(places.alias("a2", 11), Ipv4Addr::new(192, 168, 1, 201));
    assert!(
        places.synod("a2", "tunnel list").contains("such as 192.168.1.200, which are left to them")
    );

    for (from, own, to, last) in
        [("a10", 10, "b10", 10), ("a10", 10, "b11", 11), ("b2", 2, "a10", 10), ("a10", 10, "b2", 2)]
    {
        let server = places.on(to, || TcpListener::bind("0.0.0.0:0").unwrap());
        let box_of = |host: &str| format!("{}2", &host[..1]);
        let source = connect(&places, from, places.alias(&box_of(from), last), &server);
        assert_eq!(source.ip(), places.alias(&box_of(to), own), "{from} to {to}");
    }

    let server = places.on("b10", || TcpListener::bind("0.0.0.0:0").unwrap());
    let silent = connect(&places, "a200", places.alias("a2", 10), &server);
    assert_eq!(silent.ip(), Ipv4Addr::new(192, 168, 1, 2));
    wait_heard_by_ipv6(&places, "a10", "b10");
    let far_node = format!("peer connect {}:4001", places.alias("a2", 2));
    let (is_connected, why) = places.try_synod("a2", &far_node);
    assert!(!is_connected && why.contains("this connection would carry"), "{why}");

    // Aliases outlast a restart, although the devices now speak in another order.
    let of_b = places.alias("a2", 2);
    let file = places.world("a2").data.join("tunnel-aliases/t.json");
    wait_for("the file", || {
        std::fs::read_to_string(&file).is_ok_and(|it| it.contains(&of_b.to_string()))
    });
    places.take("a2").kill();
    assert_eq!(places.sh("a2", "nft list ruleset"), "");
    places.start("a2");
    assert_eq!(wait_heard(&far_box, &[&neighbour]).ip(), of_b);

    // A site that is removed from the space is out.
    places.synod("net", "space remove b2");
    places.wait_peers("a2", 0);
    // The guard of forwarding only asks whether a packet was translated.
    let rules = || places.sh("a2", "nft list ruleset").replace("ct status dnat", "");
    wait_for("the rules to follow", || !rules().contains("dnat"));
    places.synod("a2", "tunnel rm t");
    assert_eq!(places.sh("a2", "nft list ruleset"), "");
    wait_for("the routes to go", || !places.sh("a2", "ip route").contains("/20"));
}

#[test]
fn a_second_box_takes_over_and_nothing_is_heard_twice() {
    let test = "lans::a_second_box_takes_over_and_nothing_is_heard_twice";
    let Some(mut places) = Places::new(test, &["a2", "a3", "a10", "b2", "b3", "b10"], &[]) else {
        return;
    };
    let boxes = ["a2", "a3", "b2", "b3"];
    places.serve(&boxes, "--preset swi --allow-port any");
    // At first a forwarder may relay for its standby. Killing the forwarder would then cut the standby off from the far site.
    wait_for("direct paths", || boxes.iter().all(|host| paths::direct_peers(&places, host) == 3));
    let (sender, far) = (places.socket("a10", 5000, None), places.socket("b10", TO.port(), MEMBER));
    wait_heard(&sender, &[&far]);
    let server = places.on("b10", || TcpListener::bind("0.0.0.0:0").unwrap());
    far.send_to(b"hello", (places.alias("b2", 10), 5000)).unwrap();
    let (of_b, of_a) = (receive(&sender).1, places.alias("b3", 10));
    let alias_of_b = places.alias("a2", 10);
    assert_eq!([alias_of_b, places.alias("a3", 10)], [of_b.ip(); 2]);
    let mut next = 0_u32;
    for mut site in [["a2", "a3"], ["b2", "b3"]] {
        // The box that started first has yielded to the other if it had to wait long for the far site.
        let role = |host: &str| places.tunnel(host)["lans"][0]["role"].clone();
        site.sort_by_cached_key(|host| role(host) != "forwarder");
        assert_eq!(site.map(role), ["forwarder", "standby"]);
        let killed = site[0];
        let mut node = Some(places.take(killed));
        let (mut last, mut gap, mut heard) = (Instant::now(), Duration::ZERO, Vec::new());
        far.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
        wait_for("datagrams before and after the kill", || {
            next += 1;
            sender.send_to(&next.to_be_bytes(), TO).unwrap();
            let mut bytes = [0; 4];
            while let Ok((_, source)) = far.recv_from(&mut bytes) {
                assert_eq!(source.ip(), of_a);
                heard.push(u32::from_be_bytes(bytes));
                gap = gap.max(std::mem::replace(&mut last, Instant::now()).elapsed());
            }
            node.take_if(|_| heard.len() >= 20).into_iter().for_each(|node| node.kill_alone());
            heard.len() >= 80
        });
        assert!(heard.is_sorted_by(|a, b| a < b), "{heard:?}");
        assert!(gap < Duration::from_secs(2), "{gap:?}");
        println!("the gap without {killed} was {gap:?}");
        // Both devices still have the dead box in their caches of ARP, unless the other has corrected that.
        far.set_read_timeout(Some(TIMEOUT)).unwrap();
        far.send_to(b"answer", (of_a, 5000)).unwrap();
        assert_eq!(receive(&sender), (b"answer".to_vec(), of_b));
        assert_eq!(connect(&places, "a10", alias_of_b, &server).ip(), of_a);
    }
}

#[test]
fn a_host_with_the_tunnel_leaves_its_lan_to_the_box() {
    let test = "lans::a_host_with_the_tunnel_leaves_its_lan_to_the_box";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b10"], &[]) else { return };
    places.at_home(&["a2", "a10", "b10"]);
    places.synod(
        "a2",
        &format!("tunnel add t --lan eth0 --space home --alias {} --preset swi", places::ALIASES),
    );
    for host in ["a10", "b10"] {
        places.synod(host, "tunnel add t --space home --preset swi");
    }
    ["a2", "a10", "b10"].iter().for_each(|host| places.wait_peers(host, 2));
    wait_for("the box's beacon", || {
        places.synod("a10", "tunnel list").contains("192.168.1.2 serves this host's LAN")
    });
    for (from, to) in [("a10", "b10"), ("b10", "a10")] {
        let (sender, member) = (places.socket(from, 0, None), places.socket(to, TO.port(), MEMBER));
        wait_heard(&sender, &[&member]);
        for n in 0..20 {
            sender.send_to(&[n], TO).unwrap();
            let (bytes, source) = receive(&member);
            assert_eq!(bytes, [n]);
            member.send_to(&[n], source).unwrap();
            assert_eq!(receive(&sender).0, [n]);
        }
        assert!(is_silent(&member));
    }
}

#[test]
fn a_box_scans_and_relays_between_its_own_networks() {
    let test = "lans::a_box_scans_and_relays_between_its_own_networks";
    let Some(mut places) = Places::new(test, &["a2", "a10"], &[]) else { return };
    places.make("guest");
    places.plug("guest", "eth0", "b", "192.168.7.10");
    places.sh("guest", "ip route add default dev eth0");
    places.plug("a2", "eth1", "b", "192.168.7.2");
    places.at_home(&["a2"]);
    let sender = places.socket("a10", 5000, None);

    let scan = std::thread::scope(|scope| {
        let scan = scope.spawn(|| places.synod("a2", "tunnel scan --lan eth0 --time 1s"));
        wait_for("the scan", || {
            for to in ["239.255.255.250:1900", "192.168.1.255:6000", "255.255.255.255:67"] {
                sender.send_to(b"x", to).unwrap();
            }
            scan.is_finished()
        });
        scan.join().unwrap()
    });
    let row = |start: &str| {
        scan.lines()
            .find(|line| line.starts_with(start))
            .map(|line| line.split_whitespace().collect::<Vec<_>>())
    };
    assert!(
        matches!(row("239").as_deref(), Some([_, "1900", "ssdp", _, "192.168.1.10"])),
        "{scan}"
    );
    assert!(
        scan.contains(
            "synod tunnel add NAME --lan eth0 --preset ssdp --port 6000 --broadcast --space"
        ),
        "{scan}"
    );

    for (options, message) in [
        ("--lan eth0", "--space for the members of a space, or --peer"),
        ("--space home --lan eth9", "there is no interface eth9; this host has eth0 192.168.1.2"),
        ("--space home --lan lo", "not an Ethernet or Wi-Fi interface"),
        ("--space away --lan eth0", "--space away"),
        (
            "--space home --lan eth0 --alias 10.0.0.0/28",
            "not within the subnet of eth0, 192.168.1.0/24",
        ),
        ("--space home --lan eth0 --alias 192.168.0.0/16", "at most 1024"),
        ("--space home --lan eth0 --device 10.0.0.1", "in no subnet of a --lan"),
        ("--alias 192.168.1.200", "name its interface"),
    ] {
        let (has_succeeded, text) =
            places.try_synod("a2", &format!("tunnel add t --preset swi {options}"));
        assert!(!has_succeeded && text.contains(message), "{options}: {text}");
    }

    let added = places.synod(
        "a2",
        "tunnel add t --lan eth0 --lan eth1 --space home --preset swi --group ff02::99",
    );
    assert!(added.contains("tunnel t serves eth0 (forwarder), eth1 (forwarder)"), "{added}");
    let [guest, own] = ["guest", "a2"].map(|host| places.socket(host, TO.port(), MEMBER));
    wait_heard(&sender, &[&guest, &own]);
    for to in ["239.0.0.2:20005", "192.168.1.255:20005", "255.255.255.255:20005"] {
        sender.send_to(to.as_bytes(), to).unwrap();
        for member in [&guest, &own] {
            assert_eq!(receive(member), (to.into(), ([192, 168, 1, 10], 5000).into()));
        }
    }
    assert!(is_silent(&own));

    // The LAN is served again when its interface is back.
    places.sh("a2", "ip link set eth1 down");
    wait_for("a warning", || places.synod("a2", "tunnel list").contains("eth1 is down"));
    places.sh("a2", "ip link set eth1 up");
    wait_heard(&sender, &[&guest]);

    wait_heard_by_ipv6(&places, "a10", "guest");
}
