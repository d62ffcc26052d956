//! Boxes on simulated LANs. All sites are 192.168.1.0/24, and the device with the last number N has the interface N.

mod devices;

use super::*;
use crate::tunnel::groups_of;

const IDLE: Duration = Duration::from_secs(100);
const STEP: Duration = Duration::from_millis(50);
const GROUP: &str = "239.0.0.2:20005";

fn ip(last: u8) -> Ipv4Addr {
    Ipv4Addr::new(192, 168, 1, last)
}

fn mac(last: u8) -> Mac {
    [2, 0, 0, 0, 0, last]
}

fn from<'a>(source: Ipv4Addr, to: &str, bytes: &'a [u8]) -> Carried<'a> {
    Carried { source: (source, 5000).into(), to: to.parse().unwrap(), ttl: 3, bytes }
}

fn interface(last: u8, subnet: u8) -> Option<LanInterface> {
    let subnets = vec![Ipv4Net::new(Ipv4Addr::new(192, 168, subnet, last), 24).unwrap()];
    Some(LanInterface { index: 2, mac: mac(last), subnets })
}

struct Node {
    site: Site,
    id: Vec<u8>,
    beacons: u64,
    is_cut_off: bool,
}

impl Node {
    fn new(id: &str, last: u8, range: Option<&str>) -> Self {
        let mut node =
            Self::with(id, vec![("eth0".to_owned(), range.map(|it| it.parse().unwrap()))]);
        node.site.set_interface(Duration::ZERO, 0, interface(last, 1));
        node
    }

    fn with(id: &str, lans: Vec<(String, Option<AddressRange>)>) -> Self {
        let ports = ["20005", "67-68", "1900"].map(|it| it.parse().unwrap()).to_vec();
        let groups = Groups::with_broadcast(groups_of("239.0.0.2").unwrap(), ports, true).unwrap();
        let spec = SiteSpec {
            groups,
            me: id.into(),
            lans,
            listed: [ip(99)].into(),
            idle: IDLE,
            calls_roll: true,
            reserved: IDLE,
            policy: Policy::default(),
        };
        Self { site: Site::new(spec), id: id.into(), beacons: 0, is_cut_off: false }
    }

    fn forwards(&self, now: Duration) -> bool {
        self.site.report(now)[0].role == Role::Forwarder
    }

    fn hears(&mut self, now: Duration, last: u8, to: &str) -> Result<Option<Way>, Reason> {
        self.site.captured(now, (0, mac(last)), &from(ip(last), to, b""))
    }

    fn notices(&mut self, now: Duration, of: &Self, format: Format) {
        let bytes = of.site.notice(now, &mut Slots::default()).encode(format);
        self.site.noticed(now, &of.id, (1, now.as_millis() as u64), Notice::read(&bytes).unwrap());
    }

    /// The sources and the destinations of what it delivers of another box's datagram.
    fn gets(
        &mut self,
        now: Duration,
        of: &Self,
        datagram: &Carried<'_>,
    ) -> Result<Vec<String>, Reason> {
        self.notices(now, of, Format::Ids);
        let mut all = Vec::new();
        self.site.received(now, virtual_address(&of.id), datagram, &mut all)?;
        Ok(all.iter().map(|one| format!("{} {}", one.source.ip(), one.to)).collect())
    }

    /// The ARP that it has sent since the last call.
    fn arp(&mut self) -> Vec<Arp> {
        let mut all = Vec::new();
        for bytes in self.site.take_frames(0) {
            let frame = Frame { bytes: &bytes, is_intact: true, segment: None };
            Parser::default().parse(Duration::ZERO, frame, |packet| match packet {
                Packet::Arp(arp) => all.push(arp),
                other => panic!("{other:?}"),
            });
        }
        all
    }
}

/// Lets time pass for the boxes of one LAN. No two may forward after a step.
fn run(now: &mut Duration, time: Duration, lan: &mut [&mut Node]) {
    let end = *now + time;
    while *now < end {
        *now += STEP;
        for n in 0..lan.len() {
            let node = &mut *lan[n];
            let Some(beacon) = node.site.tick(*now, 0, node.is_cut_off) else { continue };
            node.beacons += 1;
            let beacon = SiteBeacon { id: node.id.clone(), number: (1, node.beacons), ..beacon };
            lan.iter_mut().for_each(|other| other.site.heard_beacon(*now, 0, beacon.clone()));
        }
        assert!(lan.iter().filter(|node| node.forwards(*now)).count() <= 1, "at {now:?}");
    }
}

const SECOND: Duration = Duration::from_secs(1);
const RANGE: Option<&str> = Some("192.168.1.200-192.168.1.202");

/// The boxes of two sites, which forward.
fn two_sites(range: Option<&str>) -> (Duration, Node, Node) {
    let (mut a, mut b) = (Node::new("a", 2, range), Node::new("b", 2, range));
    let mut now = Duration::ZERO;
    run(&mut now.clone(), SECOND, &mut [&mut a]);
    run(&mut now, SECOND, &mut [&mut b]);
    (now, a, b)
}

#[test]
fn a_far_device_is_heard_from_its_alias_and_answered_there() {
    let (now, mut a, mut b) = two_sites(RANGE);
    assert_eq!(a.hears(now, 10, GROUP), Ok(Some(Way::Everywhere(GROUP.parse().unwrap()))));
    // The listed device has its alias from the notice.
    assert_eq!(
        b.gets(now, &a, &from(ip(10), GROUP, b"")).unwrap(),
        [format!("192.168.1.200 {GROUP}")]
    );
    let way = Way::Peer(virtual_address(b"a"), (ip(10), 5000).into());
    assert_eq!(b.hears(now, 10, "192.168.1.200:5000"), Ok(Some(way)));
    assert_eq!(
        a.gets(now, &b, &from(ip(10), "192.168.1.10:5000", b"")).unwrap(),
        ["192.168.1.200 192.168.1.10:5000"]
    );

    drop(b.arp());
    for target in [ip(200), ip(202), ip(10)] {
        b.site.heard_arp(now, 0, Arp { is_request: true, mac: mac(11), sender: ip(11), target });
    }
    assert_eq!(b.arp(), [Arp { is_request: false, mac: mac(2), sender: ip(200), target: ip(11) }]);
}

#[test]
fn only_devices_that_have_spoken_or_are_listed_are_reached() {
    let (mut now, mut a, mut b) = two_sites(RANGE);
    let overlay = |own: u8, peer: &[u8], other: u8| {
        let members = [(virtual_address(peer), Ipv4Addr::new(10, 0, 0, other))].into();
        Some(Overlay { device: "syn-x".to_owned(), address: Ipv4Addr::new(10, 0, 0, own), members })
    };
    a.site.set_overlay(overlay(1, b"b", 2));
    b.site.set_overlay(overlay(2, b"a", 1));
    let reach = |a: &mut Node, now, last: u8| {
        let udp = a.gets(now, &b, &from(ip(99), &format!("192.168.1.{last}:20005"), b""));
        let near = a.site.translation(now, &a.site.notice(now, &mut Slots::default())).near;
        assert_eq!(udp.is_ok(), near.iter().any(|(device, _)| *device == ip(last)));
        udp.map(|all| all.len())
    };
    assert_eq!(a.hears(now, 10, "239.0.0.3:20005"), Ok(None));
    assert_eq!(
        (reach(&mut a, now, 10), reach(&mut a, now, 99)),
        (Err(Reason::NotReachable), Ok(1))
    );
    a.hears(now, 10, GROUP).unwrap();
    assert_eq!((reach(&mut a, now, 10), reach(&mut a, now, 2)), (Ok(1), Err(Reason::NotReachable)));
    assert_eq!(reach(&mut a, now, 255), Err(Reason::NotReachable));
    let far = a.site.translation(now, &Notice::default()).lans.remove(0).far;
    assert_eq!(far, [(ip(200), transit_address(Ipv4Addr::new(10, 0, 0, 2), 0x163))]);
    run(&mut now, IDLE + SECOND, &mut [&mut a]);
    assert_eq!(
        (reach(&mut a, now, 10), reach(&mut a, now, 99)),
        (Err(Reason::NotReachable), Ok(1))
    );
}

#[test]
fn a_device_that_gets_the_address_of_another_has_not_spoken() {
    let (mut a, mut spare) = (Node::new("a", 2, RANGE), Node::new("b", 3, RANGE));
    let mut now = Duration::ZERO;
    run(&mut now, 2 * SECOND, &mut [&mut a, &mut spare]);
    a.hears(now, 10, GROUP).unwrap();
    run(&mut now, SECOND, &mut [&mut a, &mut spare]);
    for node in [&mut a, &mut spare] {
        let mut after = |is_request, last| {
            let arp = Arp { is_request, mac: mac(last), sender: ip(10), target: ip(1) };
            node.site.heard_arp(now, 0, arp);
            node.site.report(now).remove(0).devices
        };
        assert_eq!(after(true, 10), [ip(10), ip(99)]);
        assert_eq!(after(false, 20), [ip(10), ip(99)]);
        assert_eq!(after(true, 20), [ip(99)]);
    }
}

#[test]
fn what_the_box_of_another_tunnel_delivers_is_not_carried() {
    let (mut now, mut a, _) = two_sites(RANGE);
    let mut other = Node::new("c", 3, Some("192.168.1.202-192.168.1.210"));
    a.site.heard_stranger(now, 0, &other.site.tick(now, 0, false).unwrap());
    assert!(a.site.tick(now, 0, false).is_some());
    let delivered = |a: &mut Node, now, last| {
        a.site.captured(now, (0, mac(3)), &from(ip(last), GROUP, b"")).map(|way| way.is_some())
    };
    assert!(a.site.may_be_alias(ip(202)));
    assert_eq!(delivered(&mut a, now, 202), Err(Reason::OtherSubnet));
    assert_eq!(delivered(&mut a, now, 210), Err(Reason::OtherSubnet));
    assert_eq!(delivered(&mut a, now, 3), Ok(true));
    assert_eq!([201, 202, 203].map(|last| a.site.may_be_alias(ip(last))), [true, false, false]);
    // It is a box no longer.
    run(&mut now, 12 * SECOND, &mut [&mut a]);
    assert_eq!(delivered(&mut a, now, 210), Ok(false), "the interface may have moved");
    assert_eq!(delivered(&mut a, now, 3), Ok(true));
    assert_eq!(delivered(&mut a, now, 210), Ok(true));
}

#[test]
fn a_broadcast_keeps_its_kind_and_dhcp_stays() {
    let (now, mut a, mut b) = two_sites(RANGE);
    for (sent, carried) in
        [("192.168.1.255:20005", SUBNET_BROADCAST), ("255.255.255.255:20005", Ipv4Addr::BROADCAST)]
    {
        let to = SocketAddr::from((carried, 20005));
        assert_eq!(a.hears(now, 10, sent), Ok(Some(Way::Everywhere(to))));
        assert_eq!(
            b.gets(now, &a, &from(ip(10), &to.to_string(), b"")).unwrap(),
            [format!("192.168.1.200 {sent}")]
        );
    }
    assert_eq!(a.hears(now, 1, "255.255.255.255:68"), Ok(None));
}

#[test]
fn without_aliases_a_source_keeps_its_address_unless_that_is_one_of_here() {
    let (mut now, mut a, mut b) = two_sites(None);
    assert_eq!(b.gets(now, &a, &from(ip(10), GROUP, b"")), Err(Reason::NoAlias));
    a.site.set_interface(now, 0, interface(2, 7));
    run(&mut now, SECOND, &mut [&mut a]);
    let datagram = from(Ipv4Addr::new(192, 168, 7, 10), GROUP, b"");
    assert_eq!(b.gets(now, &a, &datagram).unwrap(), [format!("192.168.7.10 {GROUP}")]);
    // Whoever has delivered it, it is not carried on.
    assert_eq!(b.site.captured(now, (0, mac(3)), &datagram), Err(Reason::OtherSubnet));
}

#[test]
fn aliases_spare_devices_of_the_lan_and_are_reused_only_when_idle() {
    let (mut now, mut a, mut b) = two_sites(RANGE);
    assert!(b.arp().contains(&Arp {
        is_request: true,
        mac: mac(2),
        sender: Ipv4Addr::UNSPECIFIED,
        target: ip(200)
    }));
    b.site.heard_arp(
        now,
        0,
        Arp { is_request: false, mac: mac(200), sender: ip(200), target: Ipv4Addr::UNSPECIFIED },
    );
    a.hears(now, 202, GROUP).unwrap();
    let source = |b: &mut Node, a: &Node, now, last| {
        Ok::<_, Reason>(b.gets(now, a, &from(ip(last), GROUP, b""))?[0][10..13].to_owned())
    };
    // One that is in the range keeps its address, and the listed one, which is silent, yields the other.
    assert_eq!(source(&mut b, &a, now, 202).as_deref(), Ok("202"));
    assert_eq!(source(&mut b, &a, now, 11).as_deref(), Ok("201"));
    assert_eq!(source(&mut b, &a, now, 10), Err(Reason::NoAlias));
    run(&mut now.clone(), IDLE + SECOND, &mut [&mut a]);
    run(&mut now, IDLE + SECOND, &mut [&mut b]);
    assert_eq!(source(&mut b, &a, now, 10).as_deref(), Ok("201"));
}

#[test]
fn announced_servers_are_translated_with_their_documents() {
    let (now, a, mut b) = two_sites(RANGE);
    b.gets(now, &a, &from(ip(99), GROUP, b"")).unwrap();
    let notify = |host: &str| {
        format!("NOTIFY * HTTP/1.1\r\nLOCATION: http://{host}:8200/root.xml\r\n\r\n").into_bytes()
    };
    let (sent, mut all) = (notify("192.168.1.99"), Vec::new());
    b.site
        .received(now, virtual_address(b"a"), &from(ip(99), "239.0.0.2:1900", &sent), &mut all)
        .unwrap();
    assert_eq!(all[0].bytes, notify("192.168.1.200"));
    assert_eq!(
        b.site.translation(now, &Notice::default()).lans[0].servers,
        ["192.168.1.200:8200".parse().unwrap()]
    );
    assert_eq!(
        b.site.dictionary(ip(200)).reversed().translate(b"<res>http://192.168.1.99/1</res>"),
        &b"<res>http://192.168.1.200/1</res>"[..]
    );
}

#[test]
fn the_box_that_takes_over_has_the_same_aliases_and_is_the_same_site() {
    let (mut now, mut a, mut b) = two_sites(RANGE);
    let mut second = Node::new("0", 3, RANGE);
    second.site.set_interface(now, 0, interface(3, 1));
    for last in [11, 10] {
        a.hears(now, last, GROUP).unwrap();
        b.gets(now, &a, &from(ip(last), GROUP, b"")).unwrap();
    }
    b.hears(now, 20, "192.168.1.202:5000").unwrap();
    let at_a = a.gets(now, &b, &from(ip(20), GROUP, b"")).unwrap();
    run(&mut now, 3 * SECOND, &mut [&mut b, &mut second]);
    assert!(b.forwards(now), "one that joins does not take the role, whatever its id");
    assert_eq!(second.gets(now, &a, &from(ip(10), GROUP, b"")), Ok(Vec::new()));
    assert_eq!(second.hears(now, 20, GROUP), Ok(None));
    // What the forwarder delivers is no device's.
    assert!(!second.site.lans[0].is_device(mac(2), ip(200)));

    drop(second.arp());
    run(&mut now, SECOND, &mut [&mut second]);
    assert!(second.forwards(now));
    assert!(second.arp().contains(&Arp {
        is_request: true,
        mac: mac(3),
        sender: ip(202),
        target: ip(202)
    }));
    assert_eq!(
        second.gets(now, &a, &from(ip(10), "192.168.1.20:20005", b"")).unwrap(),
        ["192.168.1.202 192.168.1.20:20005"]
    );
    assert_eq!(a.gets(now, &second, &from(ip(20), GROUP, b"")).unwrap(), at_a);
    let alias = at_a[0].split(' ').next().unwrap();
    let way = Way::Peer(virtual_address(b"0"), (ip(20), 1).into());
    assert_eq!(a.hears(now, 10, &format!("{alias}:1")), Ok(Some(way)));

    // The first one was only held up. It forwards nothing of what has waited for it.
    assert_eq!(b.gets(now, &a, &from(ip(10), GROUP, b"")), Ok(Vec::new()));
    run(&mut now, 3 * SECOND, &mut [&mut b, &mut second]);
    assert!(second.forwards(now));
    second.is_cut_off = true;
    run(&mut now, SECOND, &mut [&mut b, &mut second]);
    assert!(b.forwards(now), "one that reaches no other site gives way");
}

#[test]
fn of_boxes_that_start_together_or_meet_later_one_forwards() {
    let (mut a, mut b, mut now) =
        (Node::new("a", 2, RANGE), Node::new("b", 3, RANGE), Duration::ZERO);
    run(&mut now, 2 * SECOND, &mut [&mut b, &mut a]);
    assert!(a.forwards(now));
    run(&mut now.clone(), 20 * SECOND, &mut [&mut a]);
    run(&mut now, 20 * SECOND, &mut [&mut b]);
    assert!(a.forwards(now) && b.forwards(now));
    // They were one site, and are two while the LAN is split.
    let site = |node: &Node| node.site.report(now)[0].site;
    assert_eq!(b.gets(now, &a, &from(ip(99), GROUP, b"")).unwrap().len(), 1);
    assert_ne!(site(&a), site(&b));
    now += SECOND;
    let beacon =
        SiteBeacon { id: a.id.clone(), number: (2, 0), ..a.site.tick(now, 0, false).unwrap() };
    b.site.heard_beacon(now, 0, beacon);
    b.site.tick(now, 0, false);
    assert!(a.forwards(now) && !b.forwards(now));
}

#[test]
fn a_box_relays_between_its_lans_what_devices_send() {
    let mut node = Node::with("a", vec![("eth0".to_owned(), None), ("eth1".to_owned(), None)]);
    for (lan, subnet) in [(0, 1), (1, 7)] {
        node.site.set_interface(Duration::ZERO, lan, interface(2, subnet));
        node.site.tick(SECOND, lan, false);
    }
    let datagram = from(ip(10), "255.255.255.254:20005", b"x");
    let all: Vec<_> = node.site.relayed(SECOND, (0, mac(10)), datagram).collect();
    let to = "192.168.7.255:20005".parse().unwrap();
    assert_eq!(
        all,
        [Delivery {
            lan: 1,
            source: datagram.source,
            to,
            ttl: 3,
            bytes: b"x".into(),
            is_quiet: true
        }]
    );
    assert_eq!(node.site.relayed(SECOND, (0, mac(2)), from(ip(2), GROUP, b"")).count(), 0);
}
