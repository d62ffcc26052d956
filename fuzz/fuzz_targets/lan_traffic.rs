//! A box takes any bytes as a frame of its LAN, a beacon, a notice and a far device's datagram. What it delivers comes from
//! an alias, and its rules can be asked for.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use synod_udp_shim::site::{
    AddressRange, Exchange, Frame, LanInterface, Notice, Packet, Parser, Policy, Site, SiteBeacon,
    SiteSpec, Slots, Translation,
};
use synod_udp_shim::tunnel::{Carried, Groups, virtual_address};

const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
const NOW: Duration = Duration::from_secs(1);

fuzz_target!(|bytes: &[u8]| {
    let range: AddressRange = "192.168.1.200/30".parse().expect("a range");
    let groups =
        Groups::new(vec![GROUP.into()], vec!["any".parse().expect("ports")]).expect("groups");
    let lans = vec![("eth0".to_owned(), Some(range))];
    let mut site = Site::new(SiteSpec {
        groups,
        me: b"me".to_vec(),
        lans,
        listed: [].into(),
        idle: 60 * NOW,
        calls_roll: true,
        reserved: 60 * NOW,
        policy: Policy::default(),
    });
    let subnets = vec!["192.168.1.2/24".parse().expect("a subnet")];
    site.set_interface(Duration::ZERO, 0, Some(LanInterface { index: 2, mac: [2; 6], subnets }));
    site.tick(NOW, 0, false);

    Parser::default().parse(NOW, Frame { bytes, is_intact: true, segment: None }, |packet| {
        match packet {
            Packet::Arp(arp) => site.heard_arp(NOW, 0, arp),
            Packet::Udp(mac, datagram) => drop(site.captured(NOW, (0, mac), &datagram)),
            Packet::Damaged => {}
        }
    });
    if let Some(notice) = Notice::read(bytes) {
        site.noticed(NOW, b"peer", (1, 1), notice);
    }
    let mut deliveries = Vec::new();
    for port in [1900, 5353] {
        let datagram = Carried {
            source: ([192, 168, 1, 10], port).into(),
            to: (GROUP, port).into(),
            bytes,
            ttl: 1,
        };
        let _ = site.received(NOW, virtual_address(b"peer"), &datagram, &mut deliveries);
    }
    assert!(
        deliveries
            .iter()
            .all(|one| matches!(one.source.ip(), IpAddr::V4(ip) if range.contains(ip)))
    );
    Exchange::Call.is_document(bytes);
    site.dictionary(range.first()).reversed().translate(bytes);
    if let Some((beacon, _, _)) = SiteBeacon::read(bytes) {
        site.heard_beacon(NOW, 0, beacon);
    }
    let translation = site.translation(NOW, &site.notice(NOW, &mut Slots::default()));
    assert_eq!(Translation { tag: "a".to_owned(), ..translation }.problem(), None);
});
