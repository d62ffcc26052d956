//! Many clause orders in few bytes: the step from each to the next, zigzag-encoded, in LEB128. The first step is from 0.

use synod_term::cbor::{Error, Reader};

fn step(from: i64, to: i64) -> u64 {
    let step = to.wrapping_sub(from);
    (step << 1 ^ step >> 63).cast_unsigned()
}

pub(crate) fn step_bytes(from: i64, to: i64) -> usize {
    (step(from, to) | 1).ilog2() as usize / 7 + 1
}

pub(crate) fn pack(orders: impl Iterator<Item = i64>) -> Vec<u8> {
    let (mut bytes, mut last) = (Vec::new(), 0);
    for order in orders {
        let mut rest = step(std::mem::replace(&mut last, order), order);
        while rest >= 0x80 {
            bytes.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        bytes.push(rest as u8);
    }
    bytes
}

/// Reads a byte string that [`pack`] has returned for at least one.
pub(crate) fn read(r: &mut Reader<'_>) -> Result<Vec<i64>, Error> {
    let (bytes, mut order) = (r.bytes()?, 0i64);
    let orders = bytes.split_inclusive(|byte| *byte < 0x80).map(|digits| {
        let step = digits.iter().rfold(0, |step, digit| step << 7 | u64::from(digit & 0x7f));
        order = order.wrapping_add((step >> 1).cast_signed() ^ -(step & 1).cast_signed());
        order
    });
    let orders: Vec<i64> = orders.collect();
    let is_canonical = !orders.is_empty() && pack(orders.iter().copied()) == bytes;
    if is_canonical { Ok(orders) } else { Err(r.invalid("malformed clause orders")) }
}
