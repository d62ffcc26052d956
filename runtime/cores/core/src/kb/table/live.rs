//! Which entries of an array are not retracted. Clones share what neither has changed.

use std::ops::Range;
use std::sync::Arc;
use synod_term::cbor::{Error, Reader, Writer};

const WORDS: usize = 128;
const BITS: usize = 64 * WORDS;

#[derive(Clone, Debug)]
pub(super) struct Live(Vec<Block>);

#[derive(Clone, Debug)]
struct Block {
    count: usize,
    /// None if all bits are equal.
    words: Option<Arc<[u64; WORDS]>>,
}

impl Block {
    fn word(&self, n: usize) -> u64 {
        self.words.as_ref().map_or(if self.count == 0 { 0 } else { u64::MAX }, |words| words[n])
    }
}

impl Live {
    /// All of so many. The places after them, up to the end of a block, are never asked for.
    pub(super) fn all(len: usize) -> Self {
        Self(vec![Block { count: BITS, words: None }; len.div_ceil(BITS)])
    }

    fn word(&self, n: usize) -> u64 {
        self.0.get(n / WORDS).map_or(0, |block| block.word(n % WORDS))
    }

    pub(super) fn contains(&self, at: usize) -> bool {
        self.word(at / 64) >> (at % 64) & 1 == 1
    }

    pub(super) fn remove(&mut self, at: usize) {
        if self.contains(at) {
            let Block { count, words } = &mut self.0[at / BITS];
            let own = Arc::make_mut(words.get_or_insert_with(|| Arc::new([u64::MAX; WORDS])));
            own[at % BITS / 64] &= !(1 << (at % 64));
            *count -= 1;
            words.take_if(|_| *count == 0);
        }
    }

    /// Those within a range, upwards or downwards.
    pub(super) fn iter(
        &self,
        mut left: Range<usize>,
        descends: bool,
    ) -> impl Iterator<Item = usize> {
        std::iter::from_fn(move || {
            while !left.is_empty() {
                let at = if descends { left.end - 1 } else { left.start };
                let (is_empty, word) = (self.0.get(at / BITS)?.count == 0, self.word(at / 64));
                let size = if is_empty {
                    BITS
                } else if word == 0 {
                    64
                } else {
                    1
                };
                let first = at & !(size - 1);
                if descends {
                    left.end = first
                } else {
                    left.start = first + size
                }
                if word >> (at % 64) & 1 == 1 {
                    return Some(at);
                }
            }
            None
        })
    }

    pub(super) fn count(&self, within: Range<usize>) -> usize {
        let (mut at, mut count) = (within.start, 0);
        while at < within.end {
            if at % BITS == 0 && at + BITS <= within.end {
                count += self.0.get(at / BITS).map_or(0, |block| block.count);
                at += BITS;
            } else {
                let len = (64 - at % 64).min(within.end - at);
                count += (self.word(at / 64) >> (at % 64) << (64 - len)).count_ones() as usize;
                at += len;
            }
        }
        count
    }

    /// Those that a later state lacks.
    pub(super) fn lost_in<'a>(&'a self, later: &'a Self) -> impl Iterator<Item = usize> {
        let changed =
            self.0.iter().zip(&later.0).enumerate().filter(|(_, (a, b))| a.count != b.count);
        let words = changed.flat_map(|(n, _)| n * WORDS..(n + 1) * WORDS);
        let places =
            words.filter(|n| self.word(*n) != later.word(*n)).flat_map(|n| n * 64..(n + 1) * 64);
        places.filter(|at| self.contains(*at) && !later.contains(*at))
    }

    pub(super) fn write(&self, w: &mut Writer) {
        w.array(self.0.len());
        for Block { count, words } in &self.0 {
            match words {
                Some(words) => w.bytes(words.map(u64::to_le_bytes).as_flattened()),
                None => w.bytes(&[u8::from(*count > 0)]),
            };
        }
    }

    pub(super) fn read(r: &mut Reader<'_>, len: usize) -> Result<Self, Error> {
        r.array_of(len.div_ceil(BITS))?;
        let block = |_| match r.bytes()? {
            [is_full @ (0 | 1)] => Ok(Block { count: BITS * usize::from(*is_full), words: None }),
            bytes if bytes.len() == BITS / 8 => {
                let words: [u64; WORDS] =
                    std::array::from_fn(|n| u64::from_le_bytes(bytes.as_chunks().0[n]));
                let count = words.iter().map(|word| word.count_ones() as usize).sum();
                Ok(Block { count, words: Some(Arc::new(words)) })
            }
            _ => Err(r.invalid("a block of another length")),
        };
        (0..len.div_ceil(BITS)).map(block).collect::<Result<_, _>>().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_a_set_across_words_and_blocks() {
        let (len, is_gone) = (4 * BITS + 70, |n: &usize| {
            (100..2 * BITS + 200).contains(n) || n % 7 == 3 && *n > 4 * BITS
        });
        let (all, mut live, mut w) = (Live::all(len), Live::all(len), Writer::new());
        (0..len).filter(is_gone).for_each(|n| live.remove(n));
        assert!(all.lost_in(&live).eq((0..len).filter(is_gone)));
        live.write(&mut w);
        let live = Live::read(&mut Reader::new(w.as_slice()), len).unwrap();
        let edges =
            [0, 1, 64, 99, 101, BITS, BITS + 1, 2 * BITS + 201, 3 * BITS, 4 * BITS + 5, len];
        for range in edges.into_iter().flat_map(|a| edges.map(|b| a..b)) {
            let wanted = range.clone().filter(|n| !is_gone(n));
            assert!(live.iter(range.clone(), false).eq(wanted.clone()), "{range:?}");
            assert!(live.iter(range.clone(), true).eq(wanted.clone().rev()), "{range:?}");
            assert_eq!(live.count(range), wanted.count());
        }
    }
}
