//! What nodes send each other beside the log is refused, or is the same after encoding and decoding it again: the
//! bridge's frames, batches and lists of peers, tickets, records of the directory and of groups, and manifests. No path
//! of a manifest leaves its folder, and only the true piece of a file verifies.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::path::{Component, Path};
use synod_bridge::{book, limits};
use synod_net::ticket::Ticket;

#[path = "../../bridge/src"]
#[allow(dead_code)]
mod bridge {
    pub mod batch;
    pub mod frame;
    pub mod peer_exchange;
}
#[path = "../../runtime/capabilities/files/src"]
#[allow(dead_code, unused_imports)]
mod files {
    pub mod manifest;
    pub mod names;
    pub mod pieces;
    pub mod types;
    pub mod wire;
}
#[path = "../../runtime/capabilities/groups/src/record.rs"]
#[allow(dead_code)]
mod groups;

use bridge::frame::{FrameDecoder, Header, Hello};
use bridge::{batch, peer_exchange};
use files::{manifest, names, pieces, types, wire};

fuzz_target!(|bytes: &[u8]| {
    check_bridge(bytes);
    check_records(bytes);
    check_files(bytes);
});

fn check_bridge(bytes: &[u8]) {
    if let Some((hello, _)) = bytes.first_chunk().and_then(Hello::decode) {
        assert_eq!(Hello::decode(&hello.encode()), Some((hello, 0)));
    }
    let frames = frames_again(bytes, usize::MAX);
    assert!(bytes.starts_with(&frames));
    assert_eq!(frames_again(bytes, 1 + bytes.len() % 13), frames);
    if let Some(messages) = batch::decode(bytes) {
        assert_eq!(
            messages.iter().map(|message| 4 + message.len()).sum::<usize>(),
            bytes.len() - 1
        );
    }
    if let Some(peers) = peer_exchange::decode(bytes) {
        // Addresses that name another peer are left out.
        let again = peer_exchange::decode(&peer_exchange::encode(peers.iter().cloned()));
        for (peer, _) in again.expect("what was written is read") {
            assert!(peers.iter().any(|(known, _)| *known == peer));
        }
    }
}

/// Decodes the frames of a lane that arrive in chunks, and encodes them.
fn frames_again(bytes: &[u8], chunk: usize) -> Vec<u8> {
    let (mut decoder, mut encoded) = (FrameDecoder::new(1024), Vec::new());
    for mut chunk in bytes.chunks(chunk) {
        while let Some(frame) = decoder.decode(&mut chunk).transpose() {
            let Ok((kind, body)) = frame else { return encoded };
            encoded.extend(Header { kind, length: body.len() }.encode());
            encoded.extend(body);
        }
    }
    encoded
}

fn check_records(bytes: &[u8]) {
    let word = format!("synod-ticket:{}", data_encoding::BASE32_NOPAD.encode(bytes));
    for text in [&*word, &*String::from_utf8_lossy(bytes)] {
        if let Ok(ticket) = Ticket::parse(text) {
            assert_eq!(Ticket::parse(&ticket.to_text()), Ok(ticket));
        }
    }
    if let Ok(record) = synod_net::Record::decode(bytes) {
        assert_eq!(synod_net::Record::decode(&record.encode()), Ok(record));
    }
    if let Ok(record) = groups::Record::decode(bytes) {
        assert_eq!(groups::Record::decode(&record.encode()), Ok(record));
    }
}

fn check_files(bytes: &[u8]) {
    if let Ok(mut members) = manifest::decode(bytes) {
        assert!(members.iter().all(|member| stays_inside(&member.path)));
        members.sort_by(|a, b| a.path.cmp(&b.path));
        assert_eq!(manifest::decode(&manifest::encode(members.clone())), Ok(members));
    }
    if let Ok(offer) = serde_json::from_slice::<types::Offer>(bytes) {
        assert!(!wire::is_valid(&offer) || stays_inside(&offer.name));
    }
    // A peer says the size of a file, too.
    if let Some((size, piece)) = bytes.split_first_chunk() {
        let size = u64::from_be_bytes(*size) % (pieces::MAX_FILE_BYTES + 1);
        let content = pieces::Content { hash: types::Hash::of(b"file"), size };
        if content.verify(content.pieces() - 1, piece).is_some() {
            assert_eq!((size, piece), (4, &b"file"[..]));
        }
    }
}

fn stays_inside(path: &str) -> bool {
    Path::new(path).components().all(|part| matches!(part, Component::Normal(_)))
}
