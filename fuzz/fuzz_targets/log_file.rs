//! Segments are refused, or are a log whose entries can all be read, and are the same after it was opened and closed.
//! Both readers of snapshots agree. Items are refused, or are a state of which a snapshot can be made again.
//!
//! The input is files one behind the other. Their checksums are made to fit, except for those that are zero.
#![no_main]

use bytes::Bytes;
use libfuzzer_sys::fuzz_target;
use std::path::Path;
use synod_core::apply::Restore;
use synod_core::kb::Indicator;
use synod_core::log::{self, Limits, Log};
use synod_core::snapshot::{self, Snapshot};
use synod_sim::disk::SimDisk;
use synod_term::cbor::Reader;

/// What a header begins with.
const TAG: &[u8] = b"\xd9\xd9\xf7";

fuzz_target!(|bytes: &[u8]| {
    let files = sealed_files(bytes);
    check_log(&files);
    if let Some((_, file)) = files.first() {
        check_snapshot(file);
    }
    check_items(&Bytes::copy_from_slice(bytes));
});

fn check_log(files: &[(u64, Vec<u8>)]) {
    let (disk, dir) = (SimDisk::new(0), Path::new("log"));
    for (number, file) in files {
        disk.put(dir.join(format!("{number:020}.log")), file);
    }
    let Ok((found, space, reader)) = log::inspect(&disk, dir, None) else { return };
    let (from, to) = (found.first_index, found.last.next());
    let entries = reader.read(from, to, usize::MAX).expect("the entries of a log");
    assert!(entries.iter().map(|entry| entry.index).eq(from..to));

    let (log, _) = Log::open(disk.clone(), dir, space, Limits::default()).expect("a log");
    log.close().expect("room on the disk");
    let (again, _, reader) = log::inspect(&disk, dir, None).expect("a log that was closed");
    assert!(again.cut.is_none());
    assert_eq!((again.last, again.hard_state), (found.last, found.hard_state));
    assert_eq!(reader.read(from, to, usize::MAX).expect("the same entries"), entries);
}

fn check_snapshot(file: &[u8]) {
    let (disk, path) = (SimDisk::new(0), Path::new("snapshot"));
    disk.put(path, file);
    let chunks = snapshot::Reader::open(&disk, path, None);
    let chunks = chunks.and_then(|chunks| chunks.collect::<Result<Vec<_>, _>>());
    let whole = Snapshot::open(Bytes::copy_from_slice(file), path, None);
    assert_eq!(chunks.ok(), whole.ok().map(|whole| whole.chunks().to_vec()));
}

fn check_items(bytes: &Bytes) {
    // A replica does not compare the digest, which no mutation keeps.
    let wanted = [Indicator::new("account", 2), Indicator::new("p", 1)];
    for mut restore in [Restore::whole(), Restore::replica(wanted.into())] {
        let mut r = Reader::new(bytes);
        while r.item().is_ok_and(|item| restore.item(&bytes.slice_ref(item)).is_ok()) {}
        let Ok(mut state) = restore.finish() else { continue };
        let mut again = Restore::whole();
        state.begin_snapshot();
        while let Some(item) = state.next_snapshot_item() {
            again.item(&item).expect("what was written is read");
        }
    }
}

/// Splits the input before each header. Returns each file with the number in its header.
fn sealed_files(mut rest: &[u8]) -> Vec<(u64, Vec<u8>)> {
    let mut files: Vec<(u64, Vec<u8>)> = Vec::new();
    while !rest.is_empty() {
        let tagged = rest.strip_prefix(TAG);
        if let Some(header) = tagged {
            files.push((number_in(header).unwrap_or(1), Vec::new()));
        }
        let Some((number, file)) = files.last_mut() else { break };
        let mut r = Reader::new(tagged.unwrap_or(rest));
        let len = if r.item().is_ok() { rest.len() - r.rest().len() } else { rest.len() };
        let mut item = rest[..len].to_vec();
        seal(&mut item, *number, file);
        file.extend(item);
        rest = &rest[len..];
    }
    files
}

/// Returns the number of a segment, or the index of a snapshot.
fn number_in(header: &[u8]) -> Option<u64> {
    let mut r = Reader::new(header);
    r.array().ok()?;
    (0..3).try_for_each(|_| r.item().map(drop)).ok()?;
    r.uint().ok()
}

fn seal(item: &mut [u8], number: u64, before: &[u8]) {
    let Some((body, [0x44, sum @ ..])) = item.split_last_chunk_mut::<5>() else { return };
    if *sum == [0; 4] {
        return;
    }
    // The footer of a snapshot.
    if let Some(([0x84, ..], digest)) = body.split_last_chunk_mut::<32>() {
        *digest = blake3::hash(before).into();
    }
    let place = [number.to_be_bytes(), (before.len() as u64).to_be_bytes()];
    *sum = crc32c::crc32c_append(crc32c::crc32c(place.as_flattened()), body).to_be_bytes();
}
