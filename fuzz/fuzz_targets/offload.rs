//! Packets of a private network's device: splitting any super packet, and joining the parts with any others.
#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../runtime/capabilities/mesh/src/offload/mod.rs"]
#[allow(dead_code, unused_imports)]
mod offload;

use offload::{HEADER_BYTES, Header, Joiner, split};

fuzz_target!(|bytes: &[u8]| {
    let Some(header) = Header::read(bytes) else { return };
    let mut packet = bytes[HEADER_BYTES..].to_vec();
    let mut joiner = Joiner::new(bytes.len().is_multiple_of(2));
    let mut written = 0;
    joiner.add(&packet.clone(), |part| written += part.len());
    let _ = split(&header, &mut packet, &mut Vec::new(), |part| {
        joiner.add(part, |part| written += part.len());
    });
    joiner.flush(|part| written += part.len());
});
