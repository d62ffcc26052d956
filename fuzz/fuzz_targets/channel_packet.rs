//! Any packets of a peer yield messages within the limit, and leave a window through which this node can still send.
#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../runtime/capabilities/mesh/src/channel"]
#[allow(dead_code)]
mod channel {
    mod pieces;
    mod window;
    mod wire;

    use std::time::{Duration, Instant};
    use wire::{Body, Packet};

    /// Each packet follows its length, which is also the time since the one before.
    pub fn check(mut bytes: &[u8]) {
        let (mut assembly, mut window) = (pieces::Assembly::default(), window::Window::new(0));
        let mut now = Instant::now();
        while let Some((packet, rest)) =
            bytes.split_first().and_then(|(len, rest)| rest.split_at_checked((*len).into()))
        {
            (bytes, now) = (rest, now + Duration::from_millis(packet.len() as u64));
            while !window.is_full() {
                window.send(now);
            }
            match Packet::read(packet) {
                Some(Packet::Ack(ack) | Packet::Counted(ack)) => window.acknowledge(ack, now),
                Some(Packet::Data { body: Body::Piece(piece), .. }) => {
                    let message = assembly.add(piece, now).unwrap_or_default();
                    assert!(message.len() <= synod_capability::MAX_MESSAGE_BYTES);
                }
                Some(Packet::Data { .. } | Packet::Count(_)) | None => {}
            }
        }
        assert!(window.is_overdue(now + Duration::from_secs(3600)));
    }
}

fuzz_target!(|bytes: &[u8]| channel::check(bytes));
