//! The hash chain. The hash at an index covers all commands up to there, and their times.

use crate::command::Command;

/// The size of the hashed data before a command: the previous hash, the index and the time.
const PREFIX: usize = 32 + 8 + 8;
/// The maximum size of a command that is hashed from a buffer, which is several times faster than a hasher.
const MAX_BUFFERED: usize = 512;

/// The chain up to an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chain {
    /// The index of the last command.
    pub index: u64,
    /// Its time, in microseconds since 1970 (UTC).
    pub time: u64,
    /// The hash at that index.
    pub hash: [u8; 32],
}

impl Chain {
    /// Creates the chain before a space's first command. Its hash is the space's id.
    pub fn of_space(space: [u8; 32]) -> Self {
        Self { index: 0, time: 0, hash: space }
    }

    /// Adds the next command. `time` is that of the leader.
    #[inline]
    pub fn follow(&mut self, time: u64, command: &[u8]) {
        self.index += 1;
        self.time = time_after(self.time, time, command);
        self.hash = link(&self.hash, self.index, self.time, command);
    }
}

/// Returns the time of a command that its leader has stamped, after one of the time `before`.
#[inline]
pub fn time_after(before: u64, stamp: u64, command: &[u8]) -> u64 {
    if Command::corrects_time(command) { stamp } else { before.max(stamp) }
}

/// Computes the hash at an index from the previous one. `time` is that of the chain.
pub fn link(chain: &[u8; 32], index: u64, time: u64, command: &[u8]) -> [u8; 32] {
    let mut block = [0u8; PREFIX + MAX_BUFFERED];
    block[..32].copy_from_slice(chain);
    block[32..40].copy_from_slice(&index.to_le_bytes());
    block[40..PREFIX].copy_from_slice(&time.to_le_bytes());
    if let Some(small) = block.get_mut(PREFIX..PREFIX + command.len()) {
        small.copy_from_slice(command);
        return *blake3::hash(&block[..PREFIX + command.len()]).as_bytes();
    }
    let mut hasher = blake3::Hasher::new();
    *hasher.update(&block[..PREFIX]).update(command).finalize().as_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_the_hash_of_its_parts_whatever_the_length() {
        for len in [0, 1, 16, MAX_BUFFERED - 1, MAX_BUFFERED, MAX_BUFFERED + 1, 5000] {
            let command = vec![7; len];
            let mut parts = vec![9; 32];
            parts.extend_from_slice(&300u64.to_le_bytes());
            parts.extend_from_slice(&(1u64 << 50).to_le_bytes());
            parts.extend_from_slice(&command);
            let linked = link(&[9; 32], 300, 1 << 50, &command);
            assert_eq!(linked, *blake3::hash(&parts).as_bytes(), "{len}");
        }
    }
}
