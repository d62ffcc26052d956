//! What arrives in a private network. A probe or a member's claim is refused, or is the same after encoding and reading
//! it again. The resolver answers a question with a whole packet to where it came from, and never answers an answer.
#![no_main]

use libfuzzer_sys::fuzz_target;

#[path = "../../runtime/capabilities/mesh/src/claim.rs"]
#[allow(dead_code)]
mod claim;
#[path = "../../runtime/capabilities/mesh/src/offload/mod.rs"]
#[allow(dead_code, unused_imports)]
mod offload;

#[path = "../../runtime/capabilities/mesh/src/plane"]
#[allow(dead_code)]
mod plane {
    mod header;
    mod names;
    mod probe;

    use header::{destination, is_membership, source, without_padding};
    use probe::Probe;
    use std::net::{Ipv4Addr, Ipv6Addr};

    pub type Key = [u8; 32];

    pub fn check(packet: &[u8]) {
        assert!(packet.starts_with(without_padding(packet)));
        assert!(destination(packet).is_none() || source(packet).is_some());
        is_membership(packet);
        if let Some(probe) = Probe::read(packet) {
            assert_eq!(Probe::read(&probe.encode()), Some(probe));
        }
        let names = names::Names {
            resolver: Ipv4Addr::new(10, 0, 0, 53),
            domain: "office.synod".to_owned(),
            members: [("anna".to_owned(), (Ipv4Addr::new(10, 0, 0, 1), Ipv6Addr::LOCALHOST))]
                .into(),
        };
        if let Some(answer) = names.answer(packet) {
            assert_eq!(without_padding(&answer), answer);
            assert_eq!(destination(&answer), source(packet));
            assert_eq!(names.answer(&answer), None);
        }
    }
}

fuzz_target!(|bytes: &[u8]| {
    plane::check(bytes);
    if let Some(claim) = claim::Claim::read(bytes) {
        let fact = claim.term().encode().expect("a claim is a fact");
        assert_eq!(claim::Claim::read(&fact), Some(claim));
    }
});
