//! Bytes are refused, or decode to a frame that encodes to the same bytes. Its datagrams are dropped or go to a group
//! of the tunnel.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;
use synod_udp_shim::tunnel::segment::Beacon;
use synod_udp_shim::tunnel::{Arrival, FrameWriter, Groups, Tunnel, read_frame, without_loopback};

/// The address at which the peer's host is reached.
const REACHED: [u8; 4] = [10, 0, 0, 1];
const GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0xfb);

fuzz_target!(|bytes: &[u8]| {
    if let Some((beacon, part, _)) = Beacon::read(bytes) {
        assert_eq!(beacon.signed_part().as_deref(), Some(part));
    }
    assert_eq!(without_loopback((REACHED, 5353).into(), bytes).len(), bytes.len());
    let Ok(frame) = read_frame(bytes) else { return };
    let mut writer = FrameWriter::new(&frame.head);
    frame.datagrams.iter().for_each(|carried| writer.push(carried));
    let written = writer.into_vec();
    assert_eq!(written, bytes);

    let ports = vec!["20005".parse().expect("ports")];
    let groups = Groups::new(vec![[239, 0, 0, 2].into(), GROUP.into()], ports).expect("groups");
    let mut tunnel = Tunnel::new(groups.clone(), b"me", 1);
    tunnel.add_peer(Duration::ZERO, b"peer").expect("a peer");
    tunnel.reaches(b"peer", vec![REACHED.into()], true);
    for (nth, carried) in frame.datagrams.iter().enumerate() {
        let nth = nth as u64;
        let to = match tunnel.received(Duration::ZERO, b"peer", &frame.head, nth, carried) {
            Some(Arrival::Itself { source, to, is_led }) => {
                let is_other = !source.ip().is_multicast() && !source.ip().is_loopback();
                assert!(
                    source.ip() == IpAddr::from(REACHED)
                        || (source.is_ipv6() && is_other && is_led)
                );
                to
            }
            Some(Arrival::ByStandIn(delivery)) => delivery.to,
            None => continue,
        };
        assert!(groups.contains(to));
    }
});
