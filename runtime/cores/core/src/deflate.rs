//! DEFLATE (RFC 1951), with bytes that both sides know beforehand.

use zlib_rs::{Deflate, DeflateFlush, Inflate, InflateFlush, Status};

const WINDOW_BITS: u8 = 15;
/// Longer inputs are compressed with less effort.
const THOROUGH_BYTES: usize = 16 << 10;

/// Compresses bytes. `None` only if the library fails.
pub fn deflate(bytes: &[u8], dictionary: &[u8]) -> Option<Vec<u8>> {
    let level = if bytes.len() <= THOROUGH_BYTES { 6 } else { 3 };
    let mut stream = Deflate::new(level, false, WINDOW_BITS);
    if !dictionary.is_empty() {
        stream.set_dictionary(dictionary).ok()?;
    }
    let mut out = vec![0; zlib_rs::compress_bound(bytes.len())];
    let status = stream.compress(bytes, &mut out, DeflateFlush::Finish).ok()?;
    out.truncate(stream.total_out() as usize);
    (status == Status::StreamEnd).then_some(out)
}

/// The inverse of [`deflate`]. `None` unless all of `bytes` is one stream that gives exactly `len` bytes.
pub fn inflate(bytes: &[u8], len: usize, dictionary: &[u8]) -> Option<Vec<u8>> {
    let mut stream = Inflate::new(false, WINDOW_BITS);
    if !dictionary.is_empty() {
        stream.set_dictionary(dictionary).ok()?;
    }
    let mut out = vec![0; len];
    let status = stream.decompress(bytes, &mut out, InflateFlush::Finish).ok()?;
    let is_whole = (stream.total_in(), stream.total_out()) == (bytes.len() as u64, len as u64);
    (status == Status::StreamEnd && is_whole).then_some(out)
}
