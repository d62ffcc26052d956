//! Frames between members are refused, or encode to the same bytes. Raft, which panics at messages that contradict
//! each other, bears all that are let through, and commits entries in order.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use synod_core::group::Frame;
use synod_core::order::{Config, Input, Members, Order, Output, Recovered, peek};
use synod_core::time::Time;
use synod_term::cbor::Reader;

fuzz_target!(|bytes: &[u8]| {
    let bytes = Bytes::copy_from_slice(bytes);
    let recovered = Recovered::empty(Members::of_voters([1, 2, 3]));
    let mut order = Order::new(Config::new(1, [7; 32], 0), recovered, Time::ZERO).expect("a start");
    let mut committed = 0;
    let mut r = Reader::new(&bytes);
    while let Ok(item) = r.item() {
        let item = bytes.slice_ref(item);
        // A message may stand without its frame, whose length would have to be mutated with it.
        let message = match Frame::decode(&item) {
            Ok(frame) => {
                assert_eq!(frame.encode(&Frame::token(&item).expect("a token")), item);
                let Frame::Raft(message) = frame else { continue };
                message
            }
            Err(_) => item,
        };
        let input = match peek(&message) {
            Ok((from, _)) => Input::Message { from, bytes: message },
            Err(_) => Input::Campaign,
        };
        order.handle(Time::ZERO, input);
        while let Some(output) = order.poll_output() {
            match output {
                Output::Persist(persist) => {
                    order.handle(Time::ZERO, Input::Persisted { number: persist.number });
                }
                Output::Commit { entries, .. } => {
                    for entry in entries {
                        assert!(entry.index > committed);
                        committed = entry.index;
                    }
                }
                _ => {}
            }
        }
    }
});
