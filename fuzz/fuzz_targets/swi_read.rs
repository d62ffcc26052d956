//! A datagram is refused, or parses to a message that is the same after writing and parsing it again. A
//! request can be answered with itself.
#![no_main]

use libfuzzer_sys::fuzz_target;
use synod_term::swi;

fuzz_target!(|bytes: &[u8]| {
    for datagram in [bytes, &[b"%-prolog-\n", bytes].concat()] {
        let Ok(message) = swi::read(datagram) else { continue };
        if let (Ok(asked), swi::Swi::Request { term, .. }) = (swi::Asked::read(datagram), &message)
            && let Ok(reply) = asked.reply(term.clone())
        {
            swi::read(&reply).expect("a reply is read");
        }
        if let Ok(written) = swi::write(&message) {
            let again = swi::read(&written).expect("what was written is read");
            assert_eq!(swi::write(&again), Ok(written));
        }
    }
});
