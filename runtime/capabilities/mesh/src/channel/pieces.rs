//! Messages that are larger than a packet.
//!
//! ```text
//! piece   message's id u32, its length u32, count of data pieces u8, index u8, bytes
//! ```
//!
//! All pieces of a message have one length, so that the kernel sends them as a batch. At 1 % loss, two in five of the largest
//! messages would lack a piece. So *parity* pieces follow: the exclusive or of a group, which restores any one of its pieces.
//! Neighbours are in different groups, since losses come in runs.

use std::collections::VecDeque;
use std::time::{Duration, Instant};
use synod_capability::MAX_MESSAGE_BYTES;

const HEAD_BYTES: usize = 10;
/// Data pieces in a group, at most.
const GROUP: usize = 6;
/// Messages of a peer that are assembled at once, at most.
const MAX_PARTIAL: usize = 64;
/// How long the pieces of a message may take.
const MAX_TIME: Duration = Duration::from_secs(5);

/// The number of parity pieces. A datagram of Ethernet's size makes two pieces, and a third would cost half as much again.
fn groups(count: usize) -> usize {
    if count > 2 { count.div_ceil(GROUP) } else { 0 }
}

/// Cuts a message into pieces of at most `max_bytes`.
pub(super) fn cut(id: u32, message: &[u8], max_bytes: usize) -> Vec<Vec<u8>> {
    let count = message.len().div_ceil(max_bytes - HEAD_BYTES);
    let (size, groups) = (message.len().div_ceil(count), groups(count));
    let (id, len) = (id.to_be_bytes(), (message.len() as u32).to_be_bytes());
    let piece = |index: usize, bytes: &[u8]| {
        let mut piece = [&id[..], &len, &[count as u8, index as u8], bytes].concat();
        piece.resize(HEAD_BYTES + size, 0);
        piece
    };
    let data = message.chunks(size).enumerate().map(|(index, bytes)| piece(index, bytes));
    let of_group = |group: usize| parity(size, message.chunks(size).skip(group).step_by(groups));
    data.chain((0..groups).map(|group| piece(count + group, &of_group(group)))).collect()
}

fn parity<'a>(size: usize, pieces: impl Iterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut sum = vec![0; size];
    for piece in pieces {
        sum.iter_mut().zip(piece).for_each(|(sum, byte)| *sum ^= byte);
    }
    sum
}

/// The messages of a peer of which some pieces have arrived. The session lets no piece arrive twice, and those that
/// follow a complete message are too few to complete it again.
#[derive(Debug, Default)]
pub(super) struct Assembly(VecDeque<Partial>);

#[derive(Debug)]
struct Partial {
    id: u32,
    len: usize,
    count: usize,
    since: Instant,
    /// Data pieces, then parity pieces.
    pieces: Vec<Option<Vec<u8>>>,
    arrived: usize,
}

impl Assembly {
    /// Returns the message that a piece completes.
    pub(super) fn add(&mut self, piece: &[u8], now: Instant) -> Option<Vec<u8>> {
        let (id, rest) = piece.split_first_chunk()?;
        let (len, rest) = rest.split_first_chunk()?;
        let (&[count, index], bytes) = rest.split_first_chunk()?;
        let (id, len) = (u32::from_be_bytes(*id), u32::from_be_bytes(*len) as usize);
        let (count, index) = (usize::from(count), usize::from(index));
        if count == 0 || len > MAX_MESSAGE_BYTES || bytes.len() != len.div_ceil(count) {
            return None;
        }
        while self.0.pop_front_if(|it| now - it.since >= MAX_TIME).is_some() {}
        let found = self.0.iter().rposition(|it| (it.id, it.len, it.count) == (id, len, count));
        let at = found.unwrap_or_else(|| {
            if self.0.len() == MAX_PARTIAL {
                self.0.pop_front();
            }
            let pieces = vec![None; count + groups(count)];
            self.0.push_back(Partial { id, len, count, since: now, pieces, arrived: 0 });
            self.0.len() - 1
        });
        let partial = &mut self.0[at];
        let before = partial.pieces.get_mut(index)?.replace(bytes.to_vec());
        partial.arrived += usize::from(before.is_none());
        let message = partial.whole()?;
        self.0.remove(at);
        Some(message)
    }
}

impl Partial {
    fn whole(&self) -> Option<Vec<u8>> {
        if self.arrived < self.count {
            return None;
        }
        let mut message = Vec::with_capacity(self.len + self.count);
        for (index, piece) in self.pieces[..self.count].iter().enumerate() {
            match piece {
                Some(bytes) => message.extend_from_slice(bytes),
                None => message.extend(self.restore(index)?),
            }
        }
        message.truncate(self.len);
        Some(message)
    }

    /// Computes a missing piece, if all others of its group are there.
    fn restore(&self, missing: usize) -> Option<Vec<u8>> {
        let groups = groups(self.count);
        let group = missing.checked_rem(groups)?;
        let others = (group..self.count).step_by(groups).filter(|index| *index != missing);
        let others = others.chain([self.count + group]).map(|index| self.pieces[index].as_deref());
        let others: Vec<&[u8]> = others.collect::<Option<_>>()?;
        Some(parity(self.len.div_ceil(self.count), others.into_iter()))
    }
}
