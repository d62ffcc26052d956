//! Batches: the commands of one log entry.

use super::Command;
use super::codec::array_up_to;
use crate::level::TooNew;
use bytes::Bytes;
use std::ops::Range;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum number of tags in a batch.
pub const MAX_TAGS: usize = 4096;

/// The payload of a log entry: commands that a leader has put in order together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// The leader's clock at that time, in microseconds since 1970 (UTC).
    pub time: u64,
    /// Which commands were proposed by other members, in order. A member recognises its own commands by them when they
    /// are applied, even if the leader that received them is gone.
    pub tags: Vec<Tag>,
    /// The commands, encoded.
    pub commands: Vec<Bytes>,
}

/// Consecutive commands of a batch that a member other than the leader has proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tag {
    /// The position of the first command in the batch.
    pub place: u32,
    /// The number of commands.
    pub count: u32,
    /// The id of the member.
    pub member: u64,
    /// The start of that member: each restart has another value.
    pub boot: u64,
    /// The member's number for the first command; the others follow.
    pub first: u64,
}

impl Batch {
    /// `[time, [* [place, count, member, boot, first]], command…]`.
    pub fn encode(&self) -> Bytes {
        let size: usize = self.commands.iter().map(Bytes::len).sum();
        let mut w = Writer::onto(Vec::with_capacity(size + 24 + 32 * self.tags.len()));
        w.array(2 + self.commands.len()).uint(self.time).array(self.tags.len());
        for tag in &self.tags {
            w.array(5).uint(u64::from(tag.place)).uint(u64::from(tag.count));
            w.uint(tag.member).uint(tag.boot).uint(tag.first);
        }
        for command in &self.commands {
            w.raw(command);
        }
        w.into_vec().into()
    }

    /// Reads a batch. The commands remain slices of `payload`.
    pub fn decode(payload: &Bytes) -> Result<Self, Error> {
        let mut commands = Vec::new();
        let (time, tags) = Self::find(payload, |range| commands.push(payload.slice(range)))?;
        Ok(Self { time, tags, commands })
    }

    /// See [`Command::check_supported`].
    pub fn check_supported(&self) -> Result<(), TooNew> {
        self.commands.iter().try_for_each(|command| Command::check_supported(command))
    }

    /// Like [`Batch::decode`], but calls `command` with the range of each command in `payload` instead of returning
    /// slices. If this returns an error, the ranges must be ignored.
    pub fn find(
        payload: &[u8],
        mut command: impl FnMut(Range<usize>),
    ) -> Result<(u64, Vec<Tag>), Error> {
        let mut r = Reader::new(payload);
        let len = r.array()?;
        if len < 2 {
            return Err(r.invalid("a batch without a time, or without its tags"));
        }
        let time = r.uint()?;
        let tags = read_tags(&mut r, len - 2)?;
        for _ in 2..len {
            let from = r.position();
            r.item()?;
            command(from..r.position());
        }
        r.end()?;
        Ok((time, tags))
    }
}

/// Reads tags as [`Batch::encode`] writes them. They must not overlap or exceed the batch.
fn read_tags(r: &mut Reader<'_>, commands: usize) -> Result<Vec<Tag>, Error> {
    let mut tags = Vec::new();
    let mut free = 0;
    for _ in 0..array_up_to(r, MAX_TAGS, "tags of a batch")? {
        r.array_of(5)?;
        let tag = Tag {
            place: r.uint32()?,
            count: r.uint32()?,
            member: r.uint()?,
            boot: r.uint()?,
            first: r.uint()?,
        };
        let end = u64::from(tag.place) + u64::from(tag.count);
        if tag.count == 0 || u64::from(tag.place) < free || end > commands as u64 {
            return Err(r.invalid("a tag of other commands than there are"));
        }
        free = end;
        tags.push(tag);
    }
    Ok(tags)
}
