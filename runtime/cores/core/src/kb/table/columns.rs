//! Arrays that are read where they lie. `get` checks what it has read; after `peek`, the caller has to.

use super::blocks::Guard;
use bytes::Bytes;
use std::io::{self, Write};
use std::ops::Range;

/// The part of a table that is still to be parsed.
pub(super) struct Input {
    pub(super) rest: Bytes,
    pub(super) guard: Guard,
}

impl Input {
    /// Reads eight bytes of a header. `None` if they are missing or damaged.
    pub(super) fn number(&mut self) -> Option<u64> {
        let bytes = self.take(8)?;
        let number = u64::from_le_bytes(*bytes.first_chunk()?);
        self.guard.is_intact(&bytes).then_some(number)
    }

    fn size(&mut self) -> Option<usize> {
        self.number()?.try_into().ok()
    }

    pub(super) fn take(&mut self, len: usize) -> Option<Bytes> {
        (len <= self.rest.len()).then(|| self.rest.split_to(len))
    }
}

/// Numbers: their count, the least and a width as eight bytes each, then how far each is above the least. All is little-endian.
#[derive(Clone, Debug, Default)]
pub(super) struct Numbers {
    pub(super) len: usize,
    least: u64,
    width: usize,
    data: Bytes,
    guard: Guard,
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

    pub(super) fn read(input: &mut Input) -> Option<Self> {
        let (len, least, width) = (input.size()?, input.number()?, input.size()?);
        let bytes = (width <= 8 && len <= super::MAX_FACTS + 1).then(|| len * width + 8)?;
        Some(Self { len, least, width, data: input.take(bytes)?, guard: input.guard.clone() })
    }

    #[inline]
    pub(super) fn get(&self, at: usize) -> u64 {
        let number = self.peek(at);
        self.check(at..at.saturating_add(1));
        number
    }

    #[inline]
    fn check(&self, within: Range<usize>) {
        let bytes = within.start.wrapping_mul(self.width)..within.end.wrapping_mul(self.width);
        self.guard.check(self.data.get(bytes).unwrap_or_default());
    }

    #[inline]
    fn peek(&self, at: usize) -> u64 {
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
    data: Bytes,
    guard: Guard,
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

    pub(super) fn read(input: &mut Input) -> Option<Self> {
        let (shortest, bytes, shifts) = (input.size()?, input.size()?, Numbers::read(input)?);
        Some(Self { shortest, shifts, data: input.take(bytes)?, guard: input.guard.clone() })
    }

    /// The length of all strings.
    pub(super) fn bytes(&self) -> usize {
        self.data.len()
    }

    /// Returns what `read` makes of a string. The result cannot borrow the string, which may be damaged later.
    #[inline]
    pub(super) fn get<T>(&self, at: usize, read: impl FnOnce(&[u8]) -> T) -> T {
        let string = self.peek(at);
        let result = read(string);
        self.shifts.check(at..at.saturating_add(2));
        self.guard.check(string);
        result
    }

    /// Returns a string that stays as it is: a copy, unless the table is in memory.
    #[inline]
    pub(super) fn owned(&self, at: usize) -> Bytes {
        match self.guard.is_active() {
            true => self.get(at, Bytes::copy_from_slice),
            false => self.data.slice_ref(self.peek(at)),
        }
    }

    #[inline]
    pub(super) fn peek(&self, at: usize) -> &[u8] {
        self.joined(at..at.wrapping_add(1))
    }

    /// Checks the result of searches that have only peeked. The strings are sorted, so if those on both sides of each end
    /// are intact, the ends are right, whatever else a search has seen.
    #[inline]
    pub(super) fn check_ends(&self, found: &Range<usize>) {
        let len = self.shifts.len.saturating_sub(1);
        let check = |first: usize, last: usize| {
            let within = first.saturating_sub(1)..len.min(last + 1);
            let strings = self.joined(within.clone());
            self.shifts.check(within.start..within.end + 1);
            self.guard.check(strings);
        };
        if (found.start..=found.start + 2).contains(&found.end) {
            check(found.start, found.end);
        } else {
            check(found.start, found.start);
            check(found.end, found.end);
        }
    }

    #[inline]
    fn joined(&self, within: Range<usize>) -> &[u8] {
        let start =
            |n: usize| n.wrapping_mul(self.shortest).wrapping_add(self.shifts.peek(n) as usize);
        self.data.get(start(within.start)..start(within.end)).unwrap_or_default()
    }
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
