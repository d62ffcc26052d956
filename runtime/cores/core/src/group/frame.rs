//! Frames between the members of a space.
//!
//! ```text
//! frame = [2, token: bstr .size 16, kind, …]
//!   raft      = [2, token, 0, message: bstr]                        a message of Raft, encoded by `order`
//!   propose   = [2, token, 1, boot, attempt, first, [* command]]    commands for the leader to append
//!   rejected  = [2, token, 2, boot, attempt, first, count, reason]  commands that were not appended:
//!                                                                   0 busy, 1 not the leader, 2 too large
//!   request   = [2, token, 3, boot, number, operation, member]      0 promote, 1 remove, 2 transfer to, 3 demote
//!   answer    = [2, token, 4, boot, number, null / tstr]            done, or the error
//!   removed   = [2, token, 5, member, index]                        the receiver is no longer this member
//!   recovered = [2, token, 6, generation]                           the space was recovered without the receiver
//!   mark      = [2, token, 7, index, chain, digest, bstr]           a voter's state, and its signature
//!   want      = [2, token, 8, first]                                asks for a snapshot that a log which begins with
//!                                                                   this entry can continue
//!   state     = [2, token, 9]                                       follows the file of that snapshot
//!   sample    = [2, token, 10, term, index, hash]                   a committed entry of the sender, for its leader
//!   lacking   = [2, token, 11, index]                               the leader's log does not have that entry
//!   status    = [2, token, 12, clock, supports, promised, [* id]]   the sender's clock and levels; who has lost writes
//! ```
//! A release ignores kinds that it does not know: 0.1 those from 10 on, 0.2 those from 12 on.
//!
//! A frame can arrive late, twice or never, but only in the process that it was sent to, because a connection never
//! outlives a process.
//!
//! The token names the space and proves that the sender knows the space's key and has the peer id that it claims. It is
//! the BLAKE3 hash, keyed with the space's key, of the generation and both peer ids. Frames of another generation are
//! ignored. The transport encrypts the token.

use super::{Mark, Status};
use crate::command::MAX_SIGNATURE_BYTES;
use crate::order::{MAX_MESSAGE_BYTES, Position};
use bytes::Bytes;
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};

/// The version of the frames. Other versions are rejected.
const VERSION: u64 = 2;
/// The maximum length of a frame, in bytes.
pub const MAX_FRAME_BYTES: usize = MAX_MESSAGE_BYTES + 64;
/// The maximum length of the error in an answer, in bytes.
const MAX_ERROR_BYTES: usize = 1024;
/// How far a peer's generation may be from the own one for [`generation_of`] to find it.
const MAX_GENERATION_DISTANCE: u64 = 16;
/// The maximum number of commands in a frame.
const MAX_COMMANDS: usize = 4096;

const RAFT: u64 = 0;
const PROPOSE: u64 = 1;
const REJECTED: u64 = 2;
const REQUEST: u64 = 3;
const ANSWER: u64 = 4;
const REMOVED: u64 = 5;
const RECOVERED: u64 = 6;
const MARK: u64 = 7;
const WANT_STATE: u64 = 8;
const STATE: u64 = 9;
const SAMPLE: u64 = 10;
const LACKING: u64 = 11;
const STATUS: u64 = 12;

/// A frame without its token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// A message of Raft.
    Raft(Bytes),
    /// Commands for the leader to append to the log.
    Propose {
        /// Identifies the sender's process.
        boot: u64,
        /// The number of this attempt to forward them.
        attempt: u64,
        /// The number of the first proposal; the others follow.
        first: u64,
        /// The encoded commands.
        commands: Vec<Bytes>,
    },
    /// Commands that an attempt has not added to the log, and never will.
    Rejected {
        /// As in the proposal.
        boot: u64,
        /// As in the proposal.
        attempt: u64,
        /// The number of the first rejected proposal.
        first: u64,
        /// The number of rejected proposals.
        count: u32,
        /// Why they were rejected.
        reason: Rejection,
    },
    /// A request that only the leader can serve.
    LeaderRequest {
        /// Identifies the sender's process.
        boot: u64,
        /// The sender's number for the request.
        number: u64,
        /// The request.
        request: LeaderRequest,
    },
    /// The answer to a request.
    Answer {
        /// As in the request.
        boot: u64,
        /// As in the request.
        number: u64,
        /// The error, if the request failed.
        why: Option<String>,
    },
    /// Notifies a node that it is no longer a member.
    Removed {
        /// The member that it was.
        member: u64,
        /// The index at which it was removed, or a later one.
        index: u64,
    },
    /// Notifies a node that the space was recovered without it. The token is of the receiver's old generation.
    Recovered {
        /// The current generation of the space.
        generation: u64,
    },
    /// A voter's state at an index, for the leader.
    Mark {
        /// The index, the chain and the digest.
        mark: Mark,
        /// The voter's signature over [`statement`](super::statement).
        signature: Bytes,
    },
    /// Asks for a snapshot, because the sender's state is wrong and its own log does not lead to the right one.
    WantState {
        /// The first entry in the sender's log. The snapshot must contain all entries before it.
        first: u64,
    },
    /// Follows the file of that snapshot.
    State,
    /// A committed entry of the sender's log, which its leader has to have, too.
    Sample {
        /// Its position.
        at: Position,
        /// The BLAKE3 hash of its data.
        hash: [u8; 32],
    },
    /// The leader's log does not have the entry of a sample.
    Lacking {
        /// The entry's index.
        index: u64,
    },
    /// What the sender says of itself.
    Status {
        /// Its own wall clock, in microseconds since 1970 (UTC).
        clock: u64,
        /// The rest.
        status: Status,
    },
}

/// Why commands were not appended to the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// Too many proposals are pending.
    Busy,
    /// The receiver was not the leader.
    NotLeader,
    /// A command exceeds the size of an entry.
    TooLarge,
}

/// A request that only the leader can serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderRequest {
    /// Makes this member a voter.
    Promote(u64),
    /// Removes this member from the space.
    Remove(u64),
    /// Transfers the leadership to this member.
    Transfer(u64),
    /// Makes this voter a learner.
    Demote(u64),
}

/// Returns the token of frames from one peer to another, in a space with this key and generation.
pub fn token(key: &[u8; 32], generation: u64, from: &[u8], to: &[u8]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new_keyed(key);
    hasher.update(&generation.to_le_bytes());
    hasher.update(&(from.len() as u64).to_le_bytes()).update(from).update(to);
    let mut token = [0; 16];
    token.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    token
}

/// Returns the generation that a token was made in, if it is close to the `current` one. An older one means that the
/// sender has missed a recovery of the space; a newer one, that this node has.
pub fn generation_of(
    key: &[u8; 32],
    current: u64,
    (from, to): (&[u8], &[u8]),
    received: &[u8; 16],
) -> Option<u64> {
    let first = current.saturating_sub(MAX_GENERATION_DISTANCE);
    let mut near = first..=current.saturating_add(MAX_GENERATION_DISTANCE);
    near.find(|&generation| token(key, generation, from, to) == *received)
}

impl Frame {
    /// Encodes the frame with its token.
    pub fn encode(&self, token: &[u8; 16]) -> Bytes {
        let size = match self {
            Self::Raft(message) => message.len(),
            Self::Propose { commands, .. } => commands.iter().map(Bytes::len).sum(),
            _ => 0,
        };
        let mut w = Writer::onto(Vec::with_capacity(size + 64));
        let mut begin = |len: usize, kind: u64| {
            w.array(3 + len).uint(VERSION).bytes(token).uint(kind);
        };
        match self {
            Self::Raft(message) => {
                begin(1, RAFT);
                w.bytes(message);
            }
            Self::Propose { boot, attempt, first, commands } => {
                begin(4, PROPOSE);
                w.uint(*boot).uint(*attempt).uint(*first).array(commands.len());
                for command in commands {
                    w.raw(command);
                }
            }
            Self::Rejected { boot, attempt, first, count, reason } => {
                begin(5, REJECTED);
                w.uint(*boot).uint(*attempt).uint(*first).uint(u64::from(*count));
                w.uint(match reason {
                    Rejection::Busy => 0,
                    Rejection::NotLeader => 1,
                    Rejection::TooLarge => 2,
                });
            }
            Self::LeaderRequest { boot, number, request } => {
                begin(4, REQUEST);
                let (operation, member) = match *request {
                    LeaderRequest::Promote(member) => (0, member),
                    LeaderRequest::Remove(member) => (1, member),
                    LeaderRequest::Transfer(member) => (2, member),
                    LeaderRequest::Demote(member) => (3, member),
                };
                w.uint(*boot).uint(*number).uint(operation).uint(member);
            }
            Self::Answer { boot, number, why } => {
                begin(3, ANSWER);
                w.uint(*boot).uint(*number);
                match why {
                    None => w.null(),
                    Some(why) => w.text(&why[..why.floor_char_boundary(MAX_ERROR_BYTES)]),
                };
            }
            Self::Removed { member, index } => {
                begin(2, REMOVED);
                w.uint(*member).uint(*index);
            }
            Self::Recovered { generation } => {
                begin(1, RECOVERED);
                w.uint(*generation);
            }
            Self::Mark { mark, signature } => {
                begin(4, MARK);
                w.uint(mark.index).bytes(&mark.chain).bytes(&mark.digest).bytes(signature);
            }
            Self::WantState { first } => {
                begin(1, WANT_STATE);
                w.uint(*first);
            }
            Self::State => begin(0, STATE),
            Self::Status { clock, status } => {
                begin(4, STATUS);
                status.write(w.uint(*clock));
            }
            Self::Sample { at, hash } => {
                begin(3, SAMPLE);
                w.uint(at.term).uint(at.index).bytes(hash);
            }
            Self::Lacking { index } => {
                begin(1, LACKING);
                w.uint(*index);
            }
        }
        w.into_vec().into()
    }

    /// Returns the token of an encoded frame, which tells the space that it belongs to.
    pub fn token(bytes: &[u8]) -> Result<[u8; 16], Error> {
        let mut r = Reader::new(bytes);
        r.array()?;
        if r.uint()? != VERSION {
            return Err(r.invalid("another version of the frames between members"));
        }
        r.fixed()
    }

    /// Decodes a frame without copying: messages and commands are slices of `bytes`. Commands are checked to be
    /// well-formed CBOR; messages are not checked.
    pub fn decode(bytes: &Bytes) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        if bytes.len() > MAX_FRAME_BYTES {
            return Err(r.error(ErrorKind::TooMany { bound: MAX_FRAME_BYTES, of: "bytes" }));
        }
        let at = r.position();
        let len = r.array()?;
        if r.uint()? != VERSION {
            return Err(r.invalid("another version of the frames between members"));
        }
        let _token: [u8; 16] = r.fixed()?;
        let kind = r.uint()?;
        let items = match kind {
            STATE => 3,
            RAFT | RECOVERED | WANT_STATE | LACKING => 4,
            REMOVED => 5,
            ANSWER | SAMPLE => 6,
            PROPOSE | REQUEST | MARK | STATUS => 7,
            REJECTED => 8,
            _ => return Err(Error { at, kind: ErrorKind::Invalid("an unknown kind of frame") }),
        };
        if len != items {
            return Err(Error { at, kind: ErrorKind::Invalid("a frame of another length") });
        }
        let frame = match kind {
            RAFT => Self::Raft(bytes.slice_ref(r.bytes()?)),
            PROPOSE => {
                let (boot, attempt, first) = (r.uint()?, r.uint()?, r.uint()?);
                let len = r.array()?;
                if len > MAX_COMMANDS {
                    return Err(r.error(ErrorKind::TooMany { bound: MAX_COMMANDS, of: "commands" }));
                }
                if first.checked_add(len as u64).is_none() {
                    return Err(r.invalid("numbers that are too large"));
                }
                let mut commands = Vec::with_capacity(len);
                for _ in 0..len {
                    let from = r.position();
                    r.item()?;
                    commands.push(bytes.slice(from..r.position()));
                }
                Self::Propose { boot, attempt, first, commands }
            }
            REJECTED => {
                let (boot, attempt, first) = (r.uint()?, r.uint()?, r.uint()?);
                let count = r.uint32()?;
                let reason = match r.uint()? {
                    0 => Rejection::Busy,
                    1 => Rejection::NotLeader,
                    2 => Rejection::TooLarge,
                    _ => return Err(r.invalid("an unknown reason")),
                };
                Self::Rejected { boot, attempt, first, count, reason }
            }
            REQUEST => {
                let (boot, number) = (r.uint()?, r.uint()?);
                let (operation, member) = (r.uint()?, r.uint()?);
                let request = match operation {
                    0 => LeaderRequest::Promote(member),
                    1 => LeaderRequest::Remove(member),
                    2 => LeaderRequest::Transfer(member),
                    3 => LeaderRequest::Demote(member),
                    _ => return Err(r.invalid("an unknown request")),
                };
                Self::LeaderRequest { boot, number, request }
            }
            REMOVED => Self::Removed { member: r.uint()?, index: r.uint()? },
            MARK => {
                let mark = Mark { index: r.uint()?, chain: r.fixed()?, digest: r.fixed()? };
                let signature = bytes.slice_ref(r.bytes()?);
                if signature.len() > MAX_SIGNATURE_BYTES {
                    return Err(r.invalid("a signature that is too long"));
                }
                Self::Mark { mark, signature }
            }
            RECOVERED => Self::Recovered { generation: r.uint()? },
            WANT_STATE => Self::WantState { first: r.uint()? },
            STATE => Self::State,
            STATUS => Self::Status { clock: r.uint()?, status: Status::read(&mut r)? },
            SAMPLE => Self::Sample {
                at: Position { term: r.uint()?, index: r.uint()? },
                hash: r.fixed()?,
            },
            LACKING => Self::Lacking { index: r.uint()? },
            _ => {
                let (boot, number) = (r.uint()?, r.uint()?);
                let why = if r.null() { None } else { Some(read_error(&mut r)?) };
                Self::Answer { boot, number, why }
            }
        };
        r.end()?;
        Ok(frame)
    }
}

fn read_error(r: &mut Reader<'_>) -> Result<String, Error> {
    let error = r.text()?;
    if error.len() > MAX_ERROR_BYTES {
        return Err(
            r.error(ErrorKind::TooMany { bound: MAX_ERROR_BYTES, of: "bytes of an answer" })
        );
    }
    Ok(error.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn frame() -> impl Strategy<Value = Frame> {
        let command = any::<u64>().prop_map(|n| {
            let mut w = Writer::new();
            w.uint(n);
            Bytes::from(w.into_vec())
        });
        let reason =
            prop::sample::select(&[Rejection::Busy, Rejection::NotLeader, Rejection::TooLarge]);
        let request = (0..4u8, any::<u64>()).prop_map(|(operation, id)| match operation {
            0 => LeaderRequest::Promote(id),
            1 => LeaderRequest::Remove(id),
            2 => LeaderRequest::Transfer(id),
            _ => LeaderRequest::Demote(id),
        });
        prop_oneof![
            vec(any::<u8>(), 0..40).prop_map(|bytes| Frame::Raft(bytes.into())),
            (any::<(u64, u64, u32)>(), vec(command, 0..5)).prop_map(
                |((boot, attempt, first), commands)| {
                    Frame::Propose { boot, attempt, first: u64::from(first), commands }
                }
            ),
            (any::<(u64, u64, u64, u32)>(), reason).prop_map(
                |((boot, attempt, first, count), reason)| {
                    Frame::Rejected { boot, attempt, first, count, reason }
                }
            ),
            (any::<(u64, u64)>(), request).prop_map(|((boot, number), request)| {
                Frame::LeaderRequest { boot, number, request }
            }),
            (any::<(u64, u64)>(), prop::option::of(".{0,9}"))
                .prop_map(|((boot, number), why)| Frame::Answer { boot, number, why }),
            any::<(u64, u64)>().prop_map(|(member, index)| Frame::Removed { member, index }),
            any::<u64>().prop_map(|generation| Frame::Recovered { generation }),
            any::<u64>().prop_map(|first| Frame::WantState { first }),
            Just(Frame::State),
            (any::<u64>(), prop::collection::btree_set(any::<u64>(), 0..4)).prop_map(
                |(clock, lost_writes)| {
                    Frame::Status { clock, status: Status { lost_writes, ..Status::default() } }
                }
            ),
            any::<(u64, u64, [u8; 32])>().prop_map(|(term, index, hash)| Frame::Sample {
                at: Position { term, index },
                hash
            }),
            any::<u64>().prop_map(|index| Frame::Lacking { index }),
            (any::<(u64, [u8; 32], [u8; 32])>(), vec(any::<u8>(), 0..9)).prop_map(
                |((index, chain, digest), signature)| {
                    let mark = Mark { index, chain, digest };
                    Frame::Mark { mark, signature: signature.into() }
                }
            ),
        ]
    }

    proptest! {
        #[test]
        fn a_frame_comes_back_and_every_part_of_it_is_none(frame in frame(), byte in any::<u8>()) {
            let token = [7; 16];
            let bytes = frame.encode(&token);
            prop_assert_eq!(Frame::token(&bytes), Ok(token));
            prop_assert_eq!(Frame::decode(&bytes), Ok(frame));
            for end in 0..bytes.len() {
                prop_assert!(Frame::decode(&bytes.slice(..end)).is_err());
            }
            prop_assert!(Frame::decode(&[&bytes[..], &[byte]].concat().into()).is_err());
        }

        #[test]
        fn any_bytes_are_read_without_a_panic(bytes in vec(any::<u8>(), 0..60)) {
            drop(Frame::token(&bytes));
            drop(Frame::decode(&bytes.into()));
        }
    }

    #[test]
    fn the_bytes_are_what_they_have_always_been() {
        let hex = |frame: Frame| {
            frame.encode(&[0xaa; 16]).iter().map(|byte| format!("{byte:02x}")).collect::<String>()
        };
        let token = "a".repeat(32);
        let golden = [
            (Frame::Raft(vec![1, 2].into()), format!("840250{token}00420102")),
            (
                Frame::Propose { boot: 9, attempt: 7, first: 3, commands: vec![vec![0].into()] },
                format!("870250{token}010907038100"),
            ),
            (
                Frame::Rejected {
                    boot: 9,
                    attempt: 7,
                    first: 3,
                    count: 2,
                    reason: Rejection::NotLeader,
                },
                format!("880250{token}020907030201"),
            ),
            (
                Frame::LeaderRequest { boot: 9, number: 5, request: LeaderRequest::Transfer(2) },
                format!("870250{token}0309050202"),
            ),
            (Frame::Answer { boot: 9, number: 5, why: None }, format!("860250{token}040905f6")),
            (Frame::Removed { member: 4, index: 6 }, format!("850250{token}050406")),
            (Frame::Recovered { generation: 3 }, format!("840250{token}0603")),
            (Frame::WantState { first: 5 }, format!("840250{token}0805")),
            (
                Frame::Status { clock: 9, status: Status::default() },
                format!("870250{token}0c09010180"),
            ),
            (Frame::State, format!("830250{token}09")),
            (
                Frame::Sample { at: Position { term: 2, index: 7 }, hash: [1; 32] },
                format!("860250{token}0a02075820{}", "01".repeat(32)),
            ),
            (Frame::Lacking { index: 7 }, format!("840250{token}0b07")),
            (
                Frame::Mark {
                    mark: Mark { index: 9, chain: [1; 32], digest: [2; 32] },
                    signature: vec![3].into(),
                },
                format!("870250{token}07095820{}5820{}4103", "01".repeat(32), "02".repeat(32)),
            ),
        ];
        for (frame, bytes) in golden {
            assert_eq!(hex(frame), bytes);
        }
        assert!(Frame::token(&[0x84, 1]).is_err(), "another version");
    }

    #[test]
    fn a_token_is_of_one_space_and_generation_and_of_one_direction() {
        let tokens = [
            token(&[1; 32], 0, b"a", b"b"),
            token(&[1; 32], 1, b"a", b"b"),
            token(&[1; 32], 0, b"b", b"a"),
            token(&[2; 32], 0, b"a", b"b"),
            token(&[1; 32], 0, b"", b"ab"),
        ];
        let different: std::collections::BTreeSet<_> = tokens.iter().collect();
        assert_eq!(different.len(), tokens.len());
    }

    #[test]
    fn a_token_reveals_its_generation_if_that_is_near() {
        let token_of = |generation| token(&[1; 32], generation, b"a", b"b");
        for (its, known) in [(20, true), (4, true), (36, true), (3, false), (37, false)] {
            let found = generation_of(&[1; 32], 20, (b"a", b"b"), &token_of(its));
            assert_eq!(found, known.then_some(its));
        }
        assert_eq!(generation_of(&[1; 32], 0, (b"a", b"b"), &token_of(1)), Some(1));
        assert_eq!(generation_of(&[1; 32], 20, (b"b", b"a"), &token_of(20)), None, "the other way");
        assert_eq!(generation_of(&[2; 32], 20, (b"a", b"b"), &token_of(20)), None, "another key");
    }
}
