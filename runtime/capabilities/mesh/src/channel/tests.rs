use super::*;
use proptest::prelude::*;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use synod_capability::Priority;

const PACKET: usize = 1249;
const SECONDS: u64 = 20;
/// Delays count from this millisecond on.
const SETTLED: u64 = 8000;

/// A link in steps of a millisecond, and a sender that never slows down.
#[derive(Clone, Copy)]
struct Trial {
    one_way_ms: u64,
    loss_percent: u64,
    link_kbit: u64,
    queue_ms: u64,
    /// The delay that the traffic of others adds after three seconds.
    foreign_ms: u64,
    sent_kbit: u64,
    message_bytes: usize,
}

const LOSSY: Trial = Trial {
    one_way_ms: 20,
    loss_percent: 1,
    link_kbit: 100_000,
    queue_ms: 2000,
    foreign_ms: 0,
    sent_kbit: 8000,
    message_bytes: 1000,
};

#[derive(Debug, Default)]
struct Outcome {
    arrived: f64,
    counted_as_dropped: f64,
    median_ms: u64,
    longest_queue_ms: u64,
    overflowed: f64,
}

impl Trial {
    fn run(self) -> Outcome {
        let (start, mut seed) = (Instant::now(), 7_u64);
        let mut is_lost = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) % 100 < self.loss_percent
        };
        let (mut sender, mut receiver) = (Channel::new(5, 90), Channel::new(9, 90));
        let [mut forth, mut back]: [VecDeque<(u64, Vec<u8>)>; 2] = Default::default();
        let (dropped, mut outcome) = (Arc::new(AtomicU64::new(0)), Outcome::default());
        let (mut sent, mut packets, mut free_at_us, mut delays) = (0, 0, 0, Vec::new());
        for ms in 0..(SECONDS + 1) * 1000 {
            let now = start + Duration::from_millis(ms);
            while sent * 8 * (self.message_bytes as u64) < ms.min(SECONDS * 1000) * self.sent_kbit {
                let mut bytes = vec![0; self.message_bytes];
                bytes[..8].copy_from_slice(&ms.to_be_bytes());
                let drops = Some((Arc::clone(&dropped), 1));
                sender
                    .push(Message { bytes: bytes.into(), priority: Priority::Normal, drops }, now);
                sent += 1;
            }
            let mut arrived = Vec::new();
            while let Some((_, packet)) = forth.pop_front_if(|(at, _)| *at <= ms) {
                let ack = receiver.receive(&packet, now, &mut arrived).filter(|_| !is_lost());
                back.extend(ack.map(|ack| (ms + self.one_way_ms, ack)));
            }
            while let Some((_, ack)) = back.pop_front_if(|(at, _)| *at <= ms) {
                sender.receive(&ack, now, &mut arrived);
            }
            outcome.arrived += arrived.len() as f64;
            let delay = |it: &Vec<u8>| ms - u64::from_be_bytes(*it.first_chunk().unwrap());
            delays.extend(arrived.iter().filter(|_| ms >= SETTLED).map(delay));
            while let Some(packet) = sender.next_packet(PACKET, now) {
                packets += 1;
                free_at_us = (ms * 1000).max(free_at_us);
                let queue_ms = free_at_us / 1000 - ms;
                if queue_ms > self.queue_ms {
                    outcome.overflowed += 1.0;
                    continue;
                }
                outcome.longest_queue_ms = outcome.longest_queue_ms.max(queue_ms);
                free_at_us += packet.len() as u64 * 8000 / self.link_kbit;
                let foreign = if ms > 3000 { self.foreign_ms } else { 0 };
                if !is_lost() {
                    forth.push_back((free_at_us / 1000 + self.one_way_ms + foreign, packet));
                }
            }
        }
        delays.sort_unstable();
        Outcome {
            arrived: outcome.arrived / sent as f64,
            counted_as_dropped: dropped.load(Ordering::Relaxed) as f64 / sent as f64,
            median_ms: delays[delays.len() / 2],
            overflowed: outcome.overflowed / f64::from(packets),
            ..outcome
        }
    }
}

#[test]
fn loss_delays_nothing_and_costs_large_messages_little_more_than_small_ones() {
    for (message_bytes, least) in
        [(200, 0.98), (1000, 0.98), (1400, 0.97), (8000, 0.98), (65_000, 0.95)]
    {
        let outcome = Trial { message_bytes, ..LOSSY }.run();
        assert!(
            outcome.arrived >= least && outcome.median_ms <= 26,
            "{message_bytes}: {outcome:?}"
        );
    }
    for (loss_percent, one_way_ms) in [(3, 20), (5, 20), (1, 150), (3, 150)] {
        let outcome = Trial { loss_percent, one_way_ms, ..LOSSY }.run();
        let is_on_time = outcome.median_ms <= one_way_ms + 5;
        assert!(
            outcome.counted_as_dropped == 0.0 && is_on_time,
            "{loss_percent} {one_way_ms}: {outcome:?}"
        );
    }
}

#[test]
fn a_slow_link_is_used_but_not_flooded_and_the_rest_is_counted() {
    for (link_kbit, queue_ms) in [(1000, 2000), (4000, 2000), (2000, 100), (4000, 20)] {
        let outcome = Trial { link_kbit, queue_ms, ..LOSSY }.run();
        let text = format!("{link_kbit} {queue_ms}: {outcome:?}");
        assert!(outcome.arrived >= 0.8 * link_kbit as f64 / 8000.0, "{text}");
        assert!(outcome.longest_queue_ms < 300 && outcome.overflowed < 0.03, "{text}");
        assert!(outcome.median_ms < 200, "{text}");
        assert!(outcome.arrived + outcome.counted_as_dropped > 0.95, "{text}");
    }
}

#[test]
fn the_queue_of_another_sender_does_not_starve_a_stream() {
    let outcome = Trial { foreign_ms: 200, ..LOSSY }.run();
    assert!(outcome.arrived >= 0.98 && outcome.median_ms <= 225, "{outcome:?}");
}

fn message(bytes: &[u8]) -> Message {
    Message { bytes: bytes.to_vec().into(), ..Message::default() }
}

#[test]
fn a_window_whose_packets_are_all_lost_opens_again_and_urgent_messages_go_first() {
    let (mut sender, mut receiver, now) =
        (Channel::new(0, 90), Channel::new(0, 90), Instant::now());
    (0..100).for_each(|_| sender.push(message(&[0; 1000]), now));
    assert_eq!(std::iter::from_fn(|| sender.next_packet(PACKET, now)).count(), 32);
    sender.push(Message { priority: Priority::Urgent, ..message(b"first") }, now);
    let (later, mut arrived) = (now + Duration::from_millis(250), Vec::new());
    let probe = sender.next_packet(PACKET, later).unwrap();
    assert_eq!(sender.next_packet(PACKET, later), None);
    let ack = receiver.receive(&probe, later, &mut arrived).unwrap();
    sender.receive(&ack, later, &mut arrived);
    assert_eq!(arrived[0], b"first");
    assert!(sender.next_packet(PACKET, later).is_some());
}

#[test]
fn a_kept_message_overtakes_none_and_outlasts_the_others() {
    for (seconds, expected) in [(0, &b"abc"[..]), (3, b"b")] {
        let (mut channel, now, mut arrived) = (Channel::new(0, 90), Instant::now(), Vec::new());
        let kept = Message { priority: Priority::Kept, ..message(b"b") };
        [message(b"a"), kept, message(b"c")].into_iter().for_each(|it| channel.push(it, now));
        let later = now + Duration::from_secs(seconds);
        let packet = channel.next_packet(PACKET, later).unwrap();
        channel.receive(&packet, later, &mut arrived);
        assert_eq!(arrived.concat(), expected);
    }
}

#[test]
fn the_bytes_of_packets_stay_as_they_are() {
    let (mut channel, now) = (Channel::new(258, 7), Instant::now());
    [&b"ab"[..], b"", b"abcdefghijklmn"].into_iter().for_each(|it| channel.push(message(it), now));
    let packets: Vec<_> = std::iter::from_fn(|| channel.next_packet(24, now)).collect();
    assert_eq!(packets[0], b"\x80\0\0\0\0\0\0\x01\x02\0\x02ab\0\0");
    assert_eq!(packets[3], b"\x01\0\0\0\0\0\0\x01\x05\0\0\x01\x03\0\0\0\x0e\x03\x02klmn\0");
    assert_eq!(packets[4][17..], *b"\x03\x03lifc\x0f");
    let ack = channel.receive(&packets[0], now, &mut Vec::new()).unwrap();
    assert_eq!(ack, b"\x02\0\0\0\0\0\0\x01\x02\0\0\0\x01\0\0\0\x07");
}

proptest! {
    #[test]
    fn a_large_message_arrives_once_and_whole_or_not_at_all(
        len in prop_oneof![1250..6000_usize, 6000..=MAX_MESSAGE_BYTES],
        max_bytes in prop_oneof![Just(664), Just(1240)],
        order in Just((0..128).collect::<Vec<usize>>()).prop_shuffle(),
        lost in 0..4_usize,
    ) {
        let whole: Vec<u8> = (0..len).map(|n| (n % 251) as u8).collect();
        let (pieces, mut assembly, now) = (cut(1, &whole, max_bytes), Assembly::default(), Instant::now());
        prop_assert!(pieces.len() <= order.len() && pieces.iter().all(|it| it.len() <= max_bytes));
        let arriving = order.iter().filter_map(|index| pieces.get(*index)).skip(lost);
        let arrived: Vec<_> = arriving.filter_map(|piece| assembly.add(piece, now)).collect();
        let may_be_lost = lost > usize::from(pieces.len() > 2);
        prop_assert!(arrived == [whole] || arrived.is_empty() && may_be_lost);
    }

    #[test]
    fn no_packets_are_too_odd(packets in proptest::collection::vec(
        proptest::collection::vec(prop_oneof![6 => Just(0), 3 => 0..4_u8, 1 => any::<u8>()], 0..24), 0..200,
    )) {
        let (mut channel, now) = (Channel::new(0, 1), Instant::now());
        for packet in packets {
            channel.push(message(b"x"), now);
            channel.next_packet(PACKET, now);
            channel.receive(&packet, now, &mut Vec::new());
        }
    }
}
