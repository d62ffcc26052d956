//! An export has the same items however it is cut into chunks. Written again, which makes its chain fit, it verifies,
//! and its signatures can be followed.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use synod_core::export::{Item, Parser, Reader, Signed, Verifier, Writer};

fuzz_target!(|bytes: &[u8]| {
    let (items, is_whole) = parse(bytes, usize::MAX);
    assert_eq!(parse(bytes, 1 + bytes.len() % 61), (items.clone(), is_whole));
    assert!(!verifies(bytes) || is_whole);

    let Some(Item::Header(header)) = items.first() else { return };
    let (place, mut written) = (*Verifier::new(header).place(), Vec::new());
    let mut writer = Writer::begin(header.space, &header.name, &place, &mut written);
    let mut signed = Signed::behind(header.space, &place);
    for item in &items {
        let Item::Envelope(envelope) = item else { continue };
        writer.envelope(envelope.time, &envelope.command, envelope.void.as_ref(), &mut written);
        let _ = signed.follow(writer.place(), &envelope.command, |_, _, _| true);
    }
    writer.end(&mut written);
    assert!(verifies(&written));
});

/// Returns the items before the first flaw, and whether they are a whole export.
fn parse(bytes: &[u8], chunk: usize) -> (Vec<Item>, bool) {
    let (mut parser, mut items) = (Parser::new(), Vec::new());
    for chunk in bytes.chunks(chunk) {
        parser.push(Bytes::copy_from_slice(chunk));
        while let Some(item) = parser.next_item().transpose() {
            let Ok(item) = item else { return (items, false) };
            items.push(item);
        }
    }
    (items, parser.finish().is_ok())
}

fn verifies(bytes: &[u8]) -> bool {
    let mut reader = Reader::new();
    reader.push(Bytes::copy_from_slice(bytes));
    while let Some(item) = reader.next_item().transpose() {
        if item.is_err() {
            return false;
        }
    }
    reader.finish().is_ok()
}
