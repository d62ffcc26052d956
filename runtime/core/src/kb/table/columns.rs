//! Arrays that are read where they lie. Damaged ones give wrong values, and no panic.

use bytes::{Buf, Bytes};
use std::io::{self, Write};
use std::ops::Range;

/// Numbers: their count, the least and a width as eight bytes each, then how far each is above the least. All is little-endian.
#[derive(Clone, Debug, Default)]
pub(super) struct Numbers {
    pub(super) len: usize,
    least: u64,
    width: usize,
    data: Bytes,
}

impl Numbers {
    pub(super) fn write(
        all: impl Iterator<Item = u64> + Clone,
        out: &mut impl Write,
    ) -> io::Result<()> {
        let (len, least, most) =
            all.clone().fold((0, u64::MAX, 0), |(len, a, b), n| (len + 1, n.min(a), n.max(b)));
        let width = (u64::BITS - most.saturating_sub(least).leading_zeros()).div_ceil(8) as usize;
        out.write_all([len, least, width as u64].map(u64::to_le_bytes).as_flattened())?;
        for n in all {
            out.write_all(&(n - least).to_le_bytes()[..width])?;
        }
        // So that each can be read as eight bytes.
        out.write_all(&[0; 8])
    }

    pub(super) fn read(input: &mut Bytes) -> Option<Self> {
        let (len, least, width) = (size(input)?, input.try_get_u64_le().ok()?, size(input)?);
        let bytes = (width <= 8 && len <= super::MAX_FACTS + 1).then(|| len * width + 8)?;
        Some(Self { len, least, width, data: take(input, bytes)? })
    }

    #[inline]
    pub(super) fn get(&self, at: usize) -> u64 {
        let bytes = self.data.get(at.wrapping_mul(self.width)..).and_then(<[u8]>::first_chunk);
        let mask = u64::MAX.checked_shr(64 - 8 * self.width as u32).unwrap_or(0);
        self.least.wrapping_add(bytes.map_or(0, |it| u64::from_le_bytes(*it)) & mask)
    }
}

/// Strings of bytes: the length of the shortest and of all, how far each begins after its number times that, and the bytes.
/// So strings of one length need no offsets.
#[derive(Clone, Debug, Default)]
pub(super) struct Strings {
    shortest: usize,
    shifts: Numbers,
    pub(super) data: Bytes,
}

impl Strings {
    pub(super) fn write<'a>(
        mut all: impl Iterator<Item = &'a [u8]> + Clone,
        out: &mut impl Write,
    ) -> io::Result<()> {
        let lengths: Vec<u32> = all.clone().map(|it| it.len() as u32).collect();
        let lengths = lengths.iter().map(|len| u64::from(*len));
        let shortest = lengths.clone().min().unwrap_or(0);
        out.write_all([shortest, lengths.clone().sum()].map(u64::to_le_bytes).as_flattened())?;
        let shifts = lengths.scan(0, |shift, len| {
            *shift += len - shortest;
            Some(*shift)
        });
        Numbers::write([0].into_iter().chain(shifts), out)?;
        all.try_for_each(|it| out.write_all(it))
    }

    pub(super) fn read(input: &mut Bytes) -> Option<Self> {
        let (shortest, bytes) = (size(input)?, size(input)?);
        Some(Self { shortest, shifts: Numbers::read(input)?, data: take(input, bytes)? })
    }

    #[inline]
    pub(super) fn get(&self, at: usize) -> &[u8] {
        let start =
            |n: usize| n.wrapping_mul(self.shortest).wrapping_add(self.shifts.get(n) as usize);
        self.data.get(start(at)..start(at.wrapping_add(1))).unwrap_or_default()
    }
}

pub(super) fn size(input: &mut Bytes) -> Option<usize> {
    input.try_get_u64_le().ok()?.try_into().ok()
}

pub(super) fn take(input: &mut Bytes, len: usize) -> Option<Bytes> {
    (len <= input.len()).then(|| input.split_to(len))
}

/// Returns the first place that is not before what is wanted.
pub(super) fn search(mut within: Range<usize>, is_before: impl Fn(usize) -> bool) -> usize {
    while within.start < within.end {
        let middle = within.start.midpoint(within.end);
        if is_before(middle) { within.start = middle + 1 } else { within.end = middle }
    }
    within.start
}

/// The same in time that grows with the distance from a guess.
pub(super) fn search_near(guess: usize, len: usize, is_before: impl Fn(usize) -> bool) -> usize {
    let (mut low, mut high, mut step) = (guess, guess, 1);
    while high < len && is_before(high) {
        (low, high, step) = (high + 1, len.min(high + step), 2 * step);
    }
    while low > 0 && !is_before(low - 1) {
        (high, low, step) = (low - 1, low.saturating_sub(step), 2 * step);
    }
    search(low..high, is_before)
}
