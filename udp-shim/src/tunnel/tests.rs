//! Two nodes' tunnels against each other, and a malicious peer.

use super::*;
use proptest::prelude::*;

const A: &[u8] = b"alpha";
const B: &[u8] = b"beta";
const GROUP: &str = "239.0.0.2:20005";
const NOW: Duration = Duration::from_secs(1);

fn at(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

fn groups() -> Groups {
    let groups = vec!["239.0.0.2".parse().unwrap(), "ff02::c".parse().unwrap()];
    Groups::new(groups, vec!["20005-20006".parse().unwrap()]).unwrap()
}

/// A tunnel of one node, with the other as its peer.
fn tunnel(me: &[u8], peer: &[u8]) -> Tunnel {
    let mut tunnel = Tunnel::new(groups(), me, 1);
    tunnel.add_peer(NOW, peer).unwrap();
    tunnel
}

fn head(of: &[u8], boot: u64, sequence: u64) -> Head<'static> {
    Head { capturer: virtual_address(of), boot, tunnel: "t", sequence }
}

fn carried(source: &str, to: &str) -> Carried<'static> {
    Carried { source: at(source), to: at(to), bytes: b"x", ttl: 1 }
}

impl Tunnel {
    /// Handles a datagram from a peer whose host is not reachable.
    fn by_stand_in(
        &mut self,
        now: Duration,
        peer: &[u8],
        head: &Head<'_>,
        nth: u64,
        carried: &Carried<'_>,
    ) -> Option<Delivery> {
        match self.received(now, peer, head, nth, carried)? {
            Arrival::ByStandIn(delivery) => Some(delivery),
            Arrival::Itself { source, .. } => panic!("{source} is not reached"),
        }
    }
}

#[test]
fn who_is_reached_needs_no_stand_in() {
    let mut b = tunnel(B, A);
    b.reaches(A, vec![Ipv4Addr::new(10, 0, 0, 1)], true);
    let mut receive =
        |sequence, source, to| b.received(NOW, A, &head(A, 1, sequence), 0, &carried(source, to));
    let source = at("10.0.0.1:5");
    assert_eq!(
        receive(0, "10.0.0.1:5", GROUP),
        Some(Arrival::Itself { source, to: at(GROUP), is_led: false })
    );
    // These are an address of another interface, which may be a different host's here, and one that the peer's
    // applications use on its loopback.
    for (n, source) in ["10.0.9.1:5", &format!("{}:5", virtual_address(A))].iter().enumerate() {
        let received = receive(1 + n as u64, source, GROUP);
        assert!(matches!(received, Some(Arrival::ByStandIn(_))), "{received:?}");
    }
    assert_eq!(b.stand_ins(), 2);
    // It can send only as itself, and only to the groups.
    b.add_peer(NOW, b"gamma").unwrap();
    let of_other =
        b.received(NOW, b"gamma", &head(b"gamma", 1, 0), 0, &carried("10.0.0.1:5", GROUP));
    assert!(matches!(of_other, Some(Arrival::ByStandIn(_))), "{of_other:?}");
    assert_eq!(b.received(NOW, A, &head(A, 1, 9), 0, &carried("10.0.0.1:5", "10.0.0.9:7")), None);
}

fn drops(tunnel: &Tunnel) -> Vec<(&'static str, u64)> {
    tunnel.counters().drops.iter().map(|(reason, n)| (reason.name(), *n)).collect()
}

#[test]
fn a_request_goes_there_and_its_answer_comes_back_to_who_asked() {
    let (mut a, mut b) = (tunnel(A, B), tunnel(B, A));
    let asked = a.captured(NOW, at("10.0.0.1:5000"), at(GROUP), 4).unwrap();
    assert_eq!(asked, Captured { source: at("10.0.0.1:5000"), sequence: 0 });

    let there = carried("10.0.0.1:5000", GROUP);
    let delivery = b.by_stand_in(NOW, A, &head(A, 1, 0), 0, &there).unwrap();
    assert_eq!(delivery.to, at(GROUP));
    assert_eq!(delivery.open, Some(SocketAddr::new(virtual_address(A).into(), 5000)));

    // An application with the same address there replies.
    let answer = b.answered(NOW, delivery.stand_in, at("10.0.0.1:5000"), 1).unwrap();
    assert_eq!((answer.capturer, answer.to), (virtual_address(A), at("10.0.0.1:5000")));
    let back = Carried { source: answer.source, to: answer.to, bytes: b"y", ttl: 1 };
    let delivered = a.by_stand_in(NOW, B, &head(B, 1, answer.sequence), 0, &back).unwrap();
    assert_eq!(delivered.to, at("10.0.0.1:5000"));
    assert_eq!(delivered.open, Some(SocketAddr::new(virtual_address(B).into(), 5000)));

    // Its stand-in replies to that.
    let again = a.answered(NOW, delivered.stand_in, at("10.0.0.1:5000"), 1).unwrap();
    let there = Carried { source: again.source, to: again.to, bytes: b"z", ttl: 1 };
    let last = b.by_stand_in(NOW, A, &head(A, 1, again.sequence), 0, &there).unwrap();
    assert_eq!((last.stand_in, last.to), (delivery.stand_in, at("10.0.0.1:5000")));
    assert_eq!((drops(&a), drops(&b)), (vec![], vec![]));
}

#[test]
fn who_has_a_loopback_address_is_answered_by_stand_ins() {
    let mut a = tunnel(A, B);
    a.reaches(B, vec![Ipv4Addr::new(10, 0, 0, 2)], false);
    let lo = at("127.0.0.1:5000");
    let known_as = a.captured(NOW, lo, at(GROUP), 1).unwrap().source;
    let back = Carried { source: at("10.0.0.2:1900"), to: known_as, bytes: b"y", ttl: 1 };
    assert_eq!(a.by_stand_in(NOW, B, &head(B, 1, 0), 0, &back).unwrap().to, lo);
}

#[test]
fn who_is_heard_as_itself_is_answered_through_the_tunnel_where_that_is_the_way() {
    let ipv6 = ["[fe80::a]:5000", "[fe80::b]:1900", "[ff02::c]:20005"];
    let ipv4 = ["10.0.0.1:5000", "10.0.0.2:1900", GROUP];
    for texts in [ipv6, ipv4] {
        let (mut a, mut b) = (tunnel(A, B), tunnel(B, A));
        a.reaches(B, vec![Ipv4Addr::new(10, 0, 0, 2)], false);
        b.reaches(A, vec![Ipv4Addr::new(10, 0, 0, 1)], false);
        let [one, other, group] = texts.map(at);
        let asked = a.captured(NOW, one, group, 4).unwrap();
        let there = Carried { source: asked.source, to: group, bytes: b"x", ttl: 1 };
        let arrival = b.received(NOW, A, &head(A, 1, 0), 0, &there);
        assert_eq!(arrival, Some(Arrival::Itself { source: one, to: group, is_led: true }));

        assert_eq!(b.replied_to_source(NOW, other, SocketAddr::new(one.ip(), 5001), 1), None);
        let answer = b.replied_to_source(NOW, other, one, 1).unwrap();
        assert_eq!((answer.capturer, answer.source, answer.to), (virtual_address(A), other, one));
        let back = Carried { source: answer.source, to: answer.to, bytes: b"y", ttl: 1 };
        let arrival = a.received(NOW, B, &head(B, 1, answer.sequence), 0, &back);
        assert_eq!(arrival, Some(Arrival::Itself { source: other, to: one, is_led: true }));
        // Only known sources are destinations, and datagrams that are too long for a frame are rejected.
        let stranger = Carried { to: SocketAddr::new(other.ip(), 5000), ..back };
        assert_eq!(a.received(NOW, B, &head(B, 1, 9), 0, &stranger), None);
        assert_eq!(a.captured(NOW, one, group, MAX_DATAGRAM_BYTES + 1), None);
        let dropped =
            (vec![("unknown_source", 1), ("not_carried", 1)], vec![("unknown_source", 1)]);
        assert_eq!((drops(&a), drops(&b)), dropped);
        // Once replies arrive directly, they need not be captured any more.
        b.reaches(A, vec![Ipv4Addr::new(10, 0, 0, 1)], true);
        assert!(!answer.is_last);
        assert_eq!(b.replied_to_source(NOW, other, one, 1).unwrap().is_last, one.is_ipv4());
        // It expires like all sources.
        b.expire(NOW + IDLE);
        assert_eq!(b.replied_to_source(NOW + IDLE, other, one, 1), None);
    }
}

#[test]
fn answers_are_captured_only_while_they_can_be_carried() {
    let mut b = tunnel(B, A);
    let (question, here) = (carried("[fe80::a]:5000", "[ff02::c]:20005"), at("[fe80::b]:20005"));
    let hear = |b: &mut Tunnel, peer, boot| {
        b.set_boot(peer, boot);
        b.received(NOW, peer, &head(peer, boot, 0), 0, &question).unwrap();
    };
    let (captured, released) = ([(question.source, true)], [(question.source, false)]);
    hear(&mut b, A, 1);
    b.set_boot(A, 1);
    assert!(!b.has_reply_changes());
    b.set_away(virtual_address(A), true);
    assert_eq!(b.take_reply_changes(), released);
    b.set_away(virtual_address(A), false);
    assert_eq!(b.take_reply_changes(), captured);
    b.set_boot(A, 2);
    assert_eq!(b.take_reply_changes(), released);
    assert_eq!(b.replied_to_source(NOW, here, question.source, 1), None);
    assert_eq!(b.take_reply_changes(), released);
    // A source of two peers goes with the second.
    b.add_peer(NOW, b"gamma").unwrap();
    hear(&mut b, A, 2);
    hear(&mut b, b"gamma", 1);
    b.remove_peer(A);
    assert_eq!(b.take_reply_changes(), captured);
    b.remove_peer(b"gamma");
    assert_eq!(b.take_reply_changes(), released);
}

#[test]
fn what_stand_ins_send_is_not_captured_and_they_do_not_talk_to_each_other() {
    let mut b = tunnel(B, A);
    let delivery = b.by_stand_in(NOW, A, &head(A, 1, 0), 0, &carried("10.0.0.1:5", GROUP)).unwrap();
    let stand_in = delivery.open.unwrap();
    assert_eq!(b.captured(NOW, stand_in, at(GROUP), 1), None);
    assert_eq!(b.answered(NOW, delivery.stand_in, stand_in, 1), None);
    assert_eq!(drops(&b), [("echo", 2)]);
    // This node's applications send from its own address.
    let own = SocketAddr::new(virtual_address(B).into(), 5);
    assert_eq!(b.captured(NOW, own, at(GROUP), 1).unwrap().source, own);
}

#[test]
fn a_peer_speaks_for_itself_alone() {
    let mut b = tunnel(B, A);
    let good = carried("10.0.0.1:5", GROUP);
    assert_eq!(b.by_stand_in(NOW, A, &head(b"gamma", 1, 0), 0, &good), None, "as another");
    assert_eq!(b.by_stand_in(NOW, b"gamma", &head(b"gamma", 1, 0), 0, &good), None, "a stranger");
    assert_eq!(b.by_stand_in(NOW, A, &head(B, 1, 0), 0, &good), None, "as this node");
    assert_eq!(drops(&b), [("forged", 3)]);
    let c = virtual_address(b"gamma");
    for source in ["239.0.0.2:5", "255.255.255.255:5", "0.0.0.0:5", "127.0.0.1:5", "10.0.0.1:0"] {
        assert_eq!(b.by_stand_in(NOW, A, &head(A, 1, 0), 0, &carried(source, GROUP)), None);
    }
    let as_other = Carried { source: SocketAddr::new(c.into(), 5), ..good };
    assert_eq!(b.by_stand_in(NOW, A, &head(A, 1, 0), 0, &as_other), None);
    assert_eq!(drops(&b), [("forged", 3), ("source", 6)]);
}

#[test]
fn nothing_is_sent_but_to_the_groups_and_to_who_was_captured() {
    let mut b = tunnel(B, A);
    b.captured(NOW, at("10.0.0.9:7"), at(GROUP), 1).unwrap();
    let to = |to| carried("10.0.0.1:5", to);
    let mut sequence = 0;
    let mut receive = |carried: Carried<'_>| {
        sequence += 1;
        b.by_stand_in(NOW, A, &head(A, 1, sequence), 0, &carried).map(|delivery| delivery.to)
    };
    for other in ["239.0.0.2:20007", "239.0.0.3:20005", "224.0.0.251:5353", "255.255.255.255:7"] {
        assert_eq!(receive(to(other)), None, "{other}");
    }
    for other in ["10.0.0.9:8", "10.0.0.8:7", "127.0.0.1:7", "8.8.8.8:53"] {
        assert_eq!(receive(to(other)), None, "{other}");
    }
    assert_eq!(receive(to("10.0.0.9:7")), Some(at("10.0.0.9:7")));
    assert_eq!(receive(to("239.0.0.2:20006")), Some(at("239.0.0.2:20006")));
    assert_eq!(drops(&b), [("unknown_source", 4), ("not_carried", 4)]);
    assert_eq!(b.stand_ins(), 1, "what is refused takes no room");
}

#[test]
fn a_datagram_is_delivered_once_and_equal_ones_twice() {
    let mut b = tunnel(B, A);
    let mut receive = |boot, sequence, nth| {
        b.by_stand_in(NOW, A, &head(A, boot, sequence), nth, &carried("10.0.0.1:5", GROUP))
            .is_some()
    };
    assert!(receive(1, 7, 0) && receive(1, 7, 1));
    assert!(!receive(1, 8, 0) && !receive(1, 7, 1));
    assert!(receive(2, 0, 0), "it has started again");
    assert!(!receive(1, 9, 0));
    assert_eq!(drops(&b), [("duplicate", 2), ("stale", 1)]);
}

#[test]
fn a_peer_that_sends_too_much_is_cut_and_others_are_not() {
    let mut b = tunnel(B, A);
    b.add_peer(NOW, b"gamma").unwrap();
    let taken = (0..MAX_DATAGRAMS_PER_SECOND)
        .filter(|n| {
            b.by_stand_in(NOW, A, &head(A, 1, *n), 0, &carried("10.0.0.1:5", GROUP)).is_some()
        })
        .count() as u64;
    assert_eq!(taken, MAX_DATAGRAMS_PER_SECOND / 4);
    assert_eq!(drops(&b), [("rate", MAX_DATAGRAMS_PER_SECOND - taken)]);
    let other = head(b"gamma", 1, 0);
    assert!(b.by_stand_in(NOW, b"gamma", &other, 0, &carried("10.0.0.1:5", GROUP)).is_some());
}

#[test]
fn peers_are_so_many_and_none_has_anothers_address() {
    let mut tunnel = Tunnel::new(groups(), A, 1);
    assert_eq!(tunnel.add_peer(NOW, A), Err(PeerError::SameAddress(virtual_address(A))));
    let mut ids = (0..).map(|n: u32| n.to_be_bytes());
    while tunnel.peers.len() < MAX_PEERS {
        let _ = tunnel.add_peer(NOW, &ids.next().unwrap());
    }
    assert_eq!(tunnel.add_peer(NOW, B), Err(PeerError::TooMany));
    let id = 0_u32.to_be_bytes();
    assert!(tunnel.add_peer(NOW, &id).is_ok(), "who is there stays");
    tunnel.remove_peer(&id);
    assert!(tunnel.add_peer(NOW, B).is_ok());
}

#[test]
fn a_stand_in_outlives_its_peers_absence_and_not_an_hour() {
    let mut b = tunnel(B, A);
    let first = b.by_stand_in(NOW, A, &head(A, 1, 0), 0, &carried("10.0.0.1:5", GROUP)).unwrap();
    b.remove_peer(A);
    b.add_peer(NOW, A).unwrap();
    let again = b.by_stand_in(NOW, A, &head(A, 2, 0), 0, &carried("10.0.0.1:5", GROUP)).unwrap();
    assert_eq!((again.stand_in, again.open), (first.stand_in, None));
    assert_eq!(b.expire(NOW + IDLE), [first.stand_in]);
    // Afterwards the first datagram creates a new one.
    let later = NOW + IDLE * 2;
    let anew = b.by_stand_in(later, A, &head(A, 2, 1), 0, &carried("10.0.0.1:5", GROUP)).unwrap();
    assert!(anew.open.is_some());
}

proptest! {
    /// Whatever a peer sends, the result goes to a group of the tunnel or to a captured source.
    #[test]
    fn no_peer_makes_this_node_send_elsewhere(
        frames in prop::collection::vec(
            (any::<bool>(), 0..3_u64, 0..64_u64, any::<u32>(), 0..4_u16, any::<u32>(), 0..8_u16, 0..6_u8), 0..200),
    ) {
        let mut b = tunnel(B, A);
        let captured = at("10.0.0.9:7");
        b.captured(NOW, captured, at(GROUP), 1).unwrap();
        for (honest, boot, sequence, source, port, to, to_port, kind) in frames {
            let to_ip = match kind {
                0 => Ipv4Addr::from(to).into(),
                1 => captured.ip(),
                _ => IpAddr::from([239, 0, 0, 2]),
            };
            let to = SocketAddr::new(to_ip, if kind > 2 { 20_003 + to_port } else { to_port });
            let ip = Ipv4Addr::from(source);
            let source = SocketAddr::from((ip, port));
            let head = Head { tunnel: "t", capturer: if honest { virtual_address(A) } else { ip }, boot, sequence };
            let delivered = b.by_stand_in(NOW, A, &head, 0, &Carried { source, to, bytes: b"", ttl: 1 });
            if let Some(delivery) = delivered {
                prop_assert!(honest || ip == virtual_address(A));
                prop_assert!(groups().contains(delivery.to) || delivery.to == captured);
            }
        }
    }
}
