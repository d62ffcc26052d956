//! What agents are told is refused, or is the same after encoding and decoding it again: frames between a node and an
//! engine, goals and answers between nodes, requests to start an agent, and messages on topics. A client's stream of
//! proposals has the same items however it is cut into chunks.
#![no_main]

// The files below name these crates, which would bring Scryer with them.
extern crate self as synod_engine_client;
extern crate self as synod_remote;
extern crate synod_engine_api as synod_prolog;

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use std::fmt::Debug;
use synod_prolog::frame;

#[path = "../../runtime/agents/remote/src/messages.rs"]
#[allow(dead_code)]
mod messages;
#[path = "../../runtime/server/control/src/propose/wire.rs"]
#[allow(dead_code)]
mod propose;

#[path = "../../runtime/agents/remote/src/wire.rs"]
#[allow(dead_code)]
mod wire;

#[path = "../../runtime/agents/supervisor/src/service"]
#[allow(dead_code)]
mod service {
    mod place_wire;

    use crate::wire;

    pub fn check(bytes: &[u8]) {
        if let Ok(request) = wire::CallRequest::decode(bytes) {
            let again = wire::CallRequest::decode(&request.encode()).expect("a request");
            assert_eq!(again.encode(), request.encode());
        }
        if let Ok(event) = wire::decode(bytes) {
            for message in wire::encode(&event) {
                let again = wire::decode(&message).expect("an event");
                assert_eq!(wire::is_last(&message), wire::is_last(bytes));
                assert_eq!(wire::encode(&again), [message]);
            }
        }
        if let Ok(request) = place_wire::decode(bytes) {
            let encoded = place_wire::encode(&request).expect("JSON");
            let again = place_wire::decode(&encoded).expect("a request");
            assert_eq!(place_wire::encode(&again), Ok(encoded));
        }
        let _ = place_wire::read_reply(bytes);
    }
}

/// What `wire` needs of `synod_engine_client::goal`.
mod goal {
    use crate::frame::Answer;

    pub enum SideEvent {
        Answers(Vec<Answer>),
        Output(Vec<u8>),
        More,
        End { answers: Vec<Answer>, succeeded: bool, more: bool, index: u64, stale_ms: Option<u64> },
        Threw { text: String, term: Option<Vec<u8>> },
        Failed(synod_api::ErrorBody),
    }
}

/// For `propose`; lower than the node's, so that inputs reach it.
const MAX_DRAFT_BYTES: usize = 1024;

fuzz_target!(|bytes: &[u8]| {
    check_frame::<frame::ToEngine>(bytes);
    check_frame::<frame::FromEngine>(bytes);
    service::check(bytes);
    if let Ok(message) = messages::Message::decode(bytes) {
        // A spelling is read in the term, too, and may be written beside it.
        assert_eq!(messages::Message::decode(&message.encode()), Ok(message));
    }
    assert_eq!(proposals(bytes, 1 + bytes.len() % 13), proposals(bytes, usize::MAX));
});

fn check_frame<F: frame::Frame + PartialEq + Debug>(bytes: &[u8]) {
    let Ok(frame) = F::decode(bytes) else { return };
    let encoded = frame.encode().expect("a small frame");
    assert_eq!(F::read_from(&mut &encoded[..]).expect("what was written is read"), Some(frame));
}

/// Returns the items before the first error, and whether the stream ends behind them.
fn proposals(bytes: &[u8], chunk: usize) -> (Vec<propose::Item>, bool) {
    let (mut inbox, mut items) = (propose::Inbox::default(), Vec::new());
    for chunk in bytes.chunks(chunk) {
        inbox.push(Bytes::copy_from_slice(chunk));
        while let Some(item) = inbox.next().transpose() {
            let Ok(item) = item else { return (items, false) };
            items.push(item);
        }
    }
    (items, !inbox.is_inside_item())
}
