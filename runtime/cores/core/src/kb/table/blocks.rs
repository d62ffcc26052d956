//! The checksums of a table's file. The file is mapped, so its bytes can change at any time, and each read checks them anew.
//!
//! ```text
//! file = block*, checksum*
//! ```
//! A checksum is the CRC-32C of its block, little-endian. It is seeded with the numbers of the file and of the block, so a
//! block that was written to the wrong place fails, too.
//!
//! A read of a damaged block does not return: it calls the table's [`Alarm`] and unwinds to [`catch_damage`]. Nearly all
//! code that uses a state reads facts, and this way none of it can overlook an error and pass a wrong fact on.

use bytes::Bytes;
use std::fmt;
use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::atomic::{Ordering, compiler_fence};

/// One cache line, which a read has to load anyway.
pub(super) const BLOCK: usize = 64;
const CHECKSUM: usize = 4;

/// Is called when a read finds a table damaged, before the read unwinds.
pub type Alarm = Box<dyn Fn() + Send + Sync>;

/// A read has found a table damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a table of facts was damaged, and is being rebuilt: try again")]
pub struct DamagedTable;

/// Runs code that reads facts. After an error, a state that the code was changing must be discarded.
pub fn catch_damage<T>(read: impl FnOnce() -> T) -> Result<T, DamagedTable> {
    catch_unwind(AssertUnwindSafe(read)).map_err(|cause| match cause.downcast::<DamagedTable>() {
        Ok(damage) => *damage,
        Err(panic) => resume_unwind(panic),
    })
}

/// Checks the bytes of one table. The default checks nothing, for tables in memory.
#[derive(Clone, Default)]
pub(super) struct Guard(Option<Arc<Blocks>>);

struct Blocks {
    seed: u32,
    body: Bytes,
    checksums: Bytes,
    alarm: Alarm,
}

impl Guard {
    /// Returns the guard of a file and its blocks. `None` if the length is not that of a table.
    pub(super) fn of(file: u64, mut body: Bytes, alarm: Alarm) -> Option<(Self, Bytes)> {
        let len = body.len();
        let count = len.is_multiple_of(BLOCK + CHECKSUM).then_some(len / (BLOCK + CHECKSUM))?;
        let checksums = body.split_off(count * BLOCK);
        let blocks = Blocks { seed: seed(file), body: body.clone(), checksums, alarm };
        Some((Self(Some(Arc::new(blocks))), body))
    }

    pub(super) fn is_active(&self) -> bool {
        self.0.is_some()
    }

    /// Whether the blocks that contain a part of the table are intact.
    #[inline]
    pub(super) fn is_intact(&self, part: &[u8]) -> bool {
        let Some(blocks) = self.0.as_deref().filter(|_| !part.is_empty()) else { return true };
        // The caller reads first and checks afterwards, so that no damage can arrive in between.
        compiler_fence(Ordering::SeqCst);
        let start = part.as_ptr().addr() - blocks.body.as_ptr().addr();
        let (all, checksums) = (blocks.body.as_chunks().0, blocks.checksums.as_chunks().0);
        (start / BLOCK..(start + part.len()).div_ceil(BLOCK))
            .all(|n| checksum(blocks.seed, n, &all[n]) == u32::from_le_bytes(checksums[n]))
    }

    /// Returns only if the blocks that contain a part of the table are intact.
    #[inline]
    pub(super) fn check(&self, part: &[u8]) {
        if !self.is_intact(part) {
            self.fail()
        }
    }

    #[cold]
    fn fail(&self) -> ! {
        self.0.iter().for_each(|blocks| (blocks.alarm)());
        resume_unwind(Box::new(DamagedTable))
    }
}

impl fmt::Debug for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Guard").finish_non_exhaustive()
    }
}

/// Passes bytes on, and ends them with their checksums.
pub(super) struct BlockWriter<W> {
    out: W,
    seed: u32,
    /// The beginning of the next block.
    pending: Vec<u8>,
    checksums: Vec<[u8; CHECKSUM]>,
}

impl<W: Write> BlockWriter<W> {
    pub(super) fn new(file: u64, out: W) -> Self {
        Self { out, seed: seed(file), pending: Vec::new(), checksums: Vec::new() }
    }

    /// Fills the last block with zeros, and writes the checksums.
    pub(super) fn finish(mut self) -> io::Result<()> {
        self.write_all(&[0; BLOCK][..(BLOCK - self.pending.len()) % BLOCK])?;
        self.out.write_all(self.checksums.as_flattened())?;
        self.out.flush()
    }
}

impl<W: Write> Write for BlockWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write_all(bytes)?;
        self.pending.extend_from_slice(bytes);
        for block in self.pending.as_chunks().0 {
            self.checksums.push(checksum(self.seed, self.checksums.len(), block).to_le_bytes());
        }
        self.pending.drain(..self.pending.len() / BLOCK * BLOCK);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

fn seed(file: u64) -> u32 {
    (file ^ file >> 32) as u32
}

#[inline]
fn checksum(seed: u32, number: usize, block: &[u8; BLOCK]) -> u32 {
    let seed = seed.wrapping_add(number as u32);
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("sse4.2") {
        // SAFETY: the processor has the instructions, as was just tested.
        return unsafe { checksum_by_sse(seed, block) };
    }
    crc32c::crc32c_append(seed, block)
}

/// The crate `crc32c` is made for long inputs, and takes several times as long for one block.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "sse4.2")]
fn checksum_by_sse(seed: u32, block: &[u8; BLOCK]) -> u32 {
    let mut crc = u64::from(!seed);
    for word in block.as_chunks().0 {
        crc = std::arch::x86_64::_mm_crc32_u64(crc, u64::from_le_bytes(*word));
    }
    !(crc as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_is_the_same_on_all_processors() {
        let block = std::array::from_fn(|n| (n * 37) as u8);
        assert_eq!(checksum(u32::MAX, 6, &block), crc32c::crc32c_append(5, &block));
    }
}
