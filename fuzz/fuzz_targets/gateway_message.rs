//! What a page sends to the gateway, in each dialect, and the peers that it names.
#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../runtime/capabilities/gateway/src/wire/mod.rs"]
#[allow(dead_code, unused_imports)]
mod wire;

use wire::{Dialect, Reply, Request, Target};

fuzz_target!(|bytes: &[u8]| {
    let message = bytes::Bytes::copy_from_slice(bytes);
    for dialect in [Dialect::of(bytes), Dialect::One, Dialect::OneOne, Dialect::Two] {
        if let Ok(Request::Connect { peer, protocol, .. }) = dialect.decode(&message)
            && let Err(why) = Target::parse(&peer)
        {
            dialect.encode(Reply::Refused { peer: &peer, protocol: &protocol, why: &why });
        }
    }
});
