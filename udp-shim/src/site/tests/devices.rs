//! The table of devices, the aliases that follow it, and the owner's rules.

use super::*;
use proptest::prelude::*;

const WIDE: Option<&str> = Some("192.168.1.200-192.168.1.219");

impl Node {
    /// Whether a datagram of an interface and an address is carried at once.
    fn carries(&mut self, now: Duration, interface: u8, last: u8) -> Result<bool, Reason> {
        let way = self.site.captured(now, (0, mac(interface)), &from(ip(last), GROUP, b"x"));
        self.site.take_changed();
        way.map(|way| way.is_some())
    }

    fn hears_reply(&mut self, now: Duration, interface: u8, last: u8) {
        let reply = Arp { is_request: false, mac: mac(interface), sender: ip(last), target: ip(2) };
        self.site.heard_arp(now, 0, reply);
    }

    /// The last numbers of each alias of an interface, and of the address that the alias leads to.
    fn aliases_of(&self, now: Duration, interface: u8) -> Vec<(u8, u8)> {
        let all = self.site.report(now).remove(0).aliases.into_iter().map(|it| it.device.alias);
        let own = all.filter(|it| it.id.is_some_and(|id| id.mac == mac(interface)));
        own.map(|it| (it.address.octets()[3], it.far.device.octets()[3])).collect()
    }

    fn reaches(&self, now: Duration, last: u8) -> bool {
        self.site.report(now)[0].devices.contains(&ip(last))
    }

    fn restart(&mut self, now: &mut Duration) {
        let LanReport { site, table, aliases, .. } = self.site.report(*now).remove(0);
        self.site = Site::new(self.site.spec.clone());
        let near = table.into_iter().filter_map(|it| it.device).collect();
        self.site.remember(0, site, near, aliases.into_iter().map(|it| it.device).collect());
        self.site.set_interface(*now, 0, interface(2, 1));
        run(now, SECOND, &mut [self]);
    }

    fn rules(&mut self, rules: &[(&str, &str)]) {
        let access = |text: &str| match text {
            "open" => Access::Open,
            "excluded" => Access::Excluded,
            ports => Access::Limited(OpenPorts::read(&[ports.to_owned()]).unwrap()),
        };
        self.site.set_policy(Policy(
            rules.iter().map(|it| (it.0.parse().unwrap(), access(it.1))).collect(),
        ));
    }
}

#[test]
fn a_device_outlasts_a_lost_link_and_a_restart_unless_another_has_its_address() {
    let (mut now, mut a, _) = two_sites(RANGE);
    a.carries(now, 10, 10).unwrap();
    a.site.set_interface(now, 0, None);
    now += 2 * IDLE;
    a.site.set_interface(now, 0, interface(2, 1));
    run(&mut now, SECOND, &mut [&mut a]);
    assert!(a.reaches(now, 10));
    a.restart(&mut now);
    assert!(a.reaches(now, 10) && a.arp().iter().any(|arp| arp.target == ip(10)));
    a.hears_reply(now, 20, 10);
    run(&mut now, SECOND, &mut [&mut a]);
    assert!(!a.reaches(now, 10));
}

#[test]
fn any_traffic_keeps_a_device_awake_and_only_the_tunnels_opens_one() {
    let (mut now, mut a, _) = two_sites(RANGE);
    (10..14).for_each(|last| assert_eq!(a.carries(now, last, last), Ok(true)));
    let transit = transit_address(ip(1), 1);
    let installed = Translation { near: vec![(ip(10), transit)], ..Translation::default() };
    for _ in 0..3 {
        a.site.count(now, &installed, &[(transit, Usage { sent: 40, received: 0 })].into());
        a.hears_reply(now, 11, 11);
        a.hears(now, 12, "192.168.1.255:137").unwrap();
        a.hears_reply(now, 14, 14);
        run(&mut now, IDLE / 2, &mut [&mut a]);
    }
    assert_eq!(a.site.report(now)[0].devices, [10, 11, 12, 99].map(ip));
    assert_eq!(a.site.report(now)[0].table[0].usage.sent, 121);
}

#[test]
fn a_silent_device_stays_reachable_while_it_answers_arp() {
    let (mut now, mut a, _) = two_sites(RANGE);
    a.carries(now, 10, 10).unwrap();
    for _ in 0..3 * IDLE.as_secs() {
        run(&mut now, SECOND, &mut [&mut a]);
        assert!(a.reaches(now, 10), "at {now:?}");
        if a.arp().iter().any(|arp| arp.target == ip(10)) {
            a.hears_reply(now, 10, 10);
        }
    }
}

#[test]
fn a_second_address_or_interface_is_no_move() {
    let (mut now, mut a, mut b) = two_sites(WIDE);
    a.carries(now, 10, 10).unwrap();
    for (interface, last) in [(10, 11), (20, 10)] {
        assert_eq!(a.carries(now, interface, last), Ok(false));
        assert!(a.arp().iter().any(|arp| arp.target == ip(10)) && a.site.take_waited(0).is_empty());
        a.hears_reply(now, 10, 10);
        assert_eq!((a.site.take_waited(0).len(), a.carries(now, interface, last)), (1, Ok(true)));
    }
    run(&mut now, SECOND, &mut [&mut a]);
    b.notices(now, &a, Format::Ids);
    assert_eq!(b.aliases_of(now, 10), [(200, 10), (201, 11)]);
}

#[test]
fn an_alias_of_the_last_release_gets_its_id_and_follows_a_lease_that_overlaps() {
    let (mut now, mut a, mut b) = two_sites(WIDE);
    a.carries(now, 10, 10).unwrap();
    b.notices(now, &a, Format::Addresses);
    b.notices(now, &a, Format::Ids);
    a.hears_reply(now, 10, 11);
    a.hears_reply(now, 10, 10);
    assert_eq!(a.carries(now, 10, 11), Ok(false));
    run(&mut now, SECOND, &mut [&mut a]);
    b.notices(now, &a, Format::Ids);
    assert_eq!(b.aliases_of(now, 10), [(200, 11)]);
}

#[test]
fn a_late_notice_is_ignored_and_a_datagram_waits_for_a_lost_one() {
    let (mut now, mut a, mut b) = two_sites(WIDE);
    a.carries(now, 10, 10).unwrap();
    let old = a.site.notice(now, &mut Slots::default());
    let is_early = |b: &Node, last| b.site.is_early(virtual_address(b"a"), (2, 5), ip(last).into());
    assert!(is_early(&b, 10));
    b.site.noticed(now, b"a", (2, 1), old.clone());
    a.carries(now, 10, 11).unwrap();
    run(&mut now, SECOND, &mut [&mut a]);
    assert!(!is_early(&b, 10) && is_early(&b, 11));
    b.site.noticed(now, b"a", (2, 4), a.site.notice(now, &mut Slots::default()));
    for late in [(2, 3), (1, 900)] {
        b.site.noticed(now, b"a", late, old.clone());
        assert_eq!((b.aliases_of(now, 10), is_early(&b, 11)), (vec![(200, 11)], false));
    }
}

#[test]
fn a_standby_knows_a_device_that_has_moved_and_sees_that_rules_differ() {
    let (mut now, mut a, mut b) = two_sites(WIDE);
    a.carries(now, 10, 10).unwrap();
    b.notices(now, &a, Format::Ids);
    a.carries(now, 10, 11).unwrap();
    let mut second = Node::new("c", 3, WIDE);
    second.site.set_interface(now, 0, interface(3, 1));
    second.hears_reply(now, 10, 11);
    for (rules, dissenter) in [(&[("all", "80")][..], Some(ip(3))), (&[], None)] {
        second.rules(rules);
        run(&mut now, 2 * SECOND, &mut [&mut a, &mut second]);
        assert_eq!(a.site.report(now)[0].dissenter, dissenter);
    }
    run(&mut now, 2 * SECOND, &mut [&mut second]);
    b.notices(now, &second, Format::Ids);
    assert_eq!(b.aliases_of(now, 10), [(200, 11)]);
}

#[test]
fn the_narrowest_rule_counts_and_follows_its_device() {
    let (mut now, mut a, b) = two_sites(WIDE);
    a.rules(&[
        ("all", "excluded"),
        ("192.168.1.8/29", "53/udp"),
        ("192.168.1.10", "excluded"),
        ("02:00:00:00:00:14", "open"),
    ]);
    let out = Err(Reason::Excluded);
    assert_eq!([10, 11, 20, 21].map(|it| a.carries(now, it, it)), [out, Ok(true), Ok(true), out]);
    let to = |a: &mut Node, now, to: &str| {
        a.gets(now, &b, &from(ip(99), &format!("192.168.1.{to}"), b"")).err()
    };
    assert_eq!(
        ["10:53", "11:53", "11:54", "11:5000", "12:53", "20:54"].map(|it| to(&mut a, now, it)),
        [out.err(), None, Some(Reason::ClosedPort), None, Some(Reason::NotReachable), None]
    );
    assert_eq!(a.carries(now, 10, 13), Ok(false));
    run(&mut now, IDLE / 2, &mut [&mut a]);
    assert_eq!(to(&mut a, now, "11:5000"), Some(Reason::ClosedPort), "too late for an answer");
    a.restart(&mut now);
    assert_eq!(a.carries(now, 10, 13), out);
    let excluded = a.site.translation(now, &Notice::default()).excluded;
    let excluded: Vec<_> =
        excluded.iter().map(|it| it.to_string().replace("192.168.1.", "")).collect();
    assert_eq!(excluded, ["0-7", "10", "13", "16-19", "21-255"]);
}

#[test]
fn without_a_rule_only_what_a_device_offers_is_open_also_after_a_restart_and_a_failover() {
    let (mut now, mut a, b) = two_sites(WIDE);
    let mut standby = Node::new("c", 3, WIDE);
    standby.site.set_interface(now, 0, interface(3, 1));
    run(&mut now, 2 * SECOND, &mut [&mut a, &mut standby]);
    let notify = b"NOTIFY * HTTP/1.1\r\nLOCATION: http://192.168.1.10:8200/\r\n\r\n";
    for node in [&mut a, &mut standby] {
        node.site.captured(now, (0, mac(10)), &from(ip(10), GROUP, notify)).unwrap();
    }
    let to = |to: &str| a.gets(now, &b, &from(ip(99), &format!("192.168.1.{to}"), b"")).err();
    let closed = Some(Reason::ClosedPort);
    assert_eq!(
        ["10:5000", "10:1900", "10:161", "10:8200", "99:161"].map(to),
        [None, None, closed, closed, None]
    );
    a.site.offers(ip(10), &Announced::in_document(b"<a>http://192.168.1.10:81/song</a>", ip(10)));
    run(&mut now, SECOND, &mut [&mut a, &mut standby]);
    let open = |node: &mut Node, now| {
        let (device, address) = ("syn-x".to_owned(), Ipv4Addr::new(10, 0, 0, 1));
        node.site.set_overlay(Some(Overlay { device, address, members: BTreeMap::new() }));
        let notice = node.site.notice(now, &mut Slots::default());
        let limit = node.site.translation(now, &notice).limits.remove(0);
        assert_eq!((limit.devices.len(), limit.open.tcp.len()), (1, 0));
        Vec::from_iter(limit.own_tcp.iter().map(SocketAddrV4::port))
    };
    run(&mut now, 2 * SECOND, &mut [&mut standby]);
    assert_eq!(open(&mut standby, now), [8200]);
    a.restart(&mut now);
    assert_eq!(open(&mut a, now), [81, 8200]);
}

#[test]
fn the_largest_notice_fits_into_a_datagram_and_names_are_plain() {
    let mut a = Node::with("a", vec![("eth0".to_owned(), Some("10.0.64.0/22".parse().unwrap()))]);
    let address = |n: u16| Ipv4Addr::from_bits(0x0a00_0000 + u32::from(n));
    let name = messages::plain_name("\x1b[2J\u{202e}ü\n".repeat(20).as_bytes());
    assert!(name.starts_with("?[2J?ü?") && name.len() <= 64, "{name}");
    let near = (0..MAX_DEVICES as u16).map(|number| Device {
        id: DeviceId { mac: mac(9), number },
        address: Some(address(10 + number)),
        name: name.clone(),
        has_spoken: true,
        is_awake: true,
        ruled_as: None,
        callbacks: vec![1, 2],
        announced: Announced::default(),
    });
    let aliases = (0..MAX_ALIASES as u16).map(|n| address(0x4000 + n));
    let far = aliases.clone().map(|it| Alias::new(Far { site: 1, device: it }, it).into());
    a.site.remember(0, 2, near.collect(), far.collect());
    a.site.proxied = aliases.map(|it| SocketAddrV4::new(it, 1)).collect();
    let subnets = vec!["10.0.0.2/16".parse().unwrap()];
    a.site.set_interface(Duration::ZERO, 0, Some(LanInterface { index: 2, mac: mac(2), subnets }));
    a.site.tick(SECOND, 0, false);
    let len = a.site.notice(SECOND, &mut Slots::default()).encode(Format::Ids).len();
    assert!((60_000..crate::MAX_DATAGRAM_BYTES - 4096).contains(&len), "{len}");
}

proptest! {
    /// Five devices take leases from each other, and there are three aliases.
    #[test]
    fn no_alias_changes_hands(steps in prop::collection::vec((10..15_u8, 10..16_u8, 0..6_u8), 1..25)) {
        let (mut now, mut a, mut b) = two_sites(RANGE);
        let (mut leases, mut aliases) = (BTreeMap::new(), BTreeMap::new());
        for (device, last, mishap) in steps {
            leases.retain(|_, it| *it != last);
            leases.insert(device, last);
            a.carries(now, device, last).unwrap();
            run(&mut now, SECOND, &mut [&mut a]);
            match mishap {
                0 => a.restart(&mut now),
                1 => b.restart(&mut now),
                // The notice is lost.
                2 => continue,
                _ => {}
            }
            b.notices(now, &a, Format::Ids);
            for device in 10..15 {
                let found = b.aliases_of(now, device);
                prop_assert!(found.len() <= 1);
                let Some((alias, leads_to)) = found.first().copied() else {
                    prop_assert!(!aliases.contains_key(&device));
                    continue;
                };
                prop_assert_eq!(*aliases.entry(device).or_insert(alias), alias);
                match leases.get(&device) {
                    Some(lease) => prop_assert_eq!(leads_to, *lease),
                    None => prop_assert!(!leases.values().any(|it| *it == leads_to)),
                }
            }
        }
    }
}
