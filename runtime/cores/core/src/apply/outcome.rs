//! The outcomes of commands, and their encoding. They are part of the state, and so of snapshots.

use synod_term::cbor::{Error, Reader, Writer};

/// The outcome of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was applied at this index. A repeated command has the index of the first copy.
    Committed(u64),
    /// It was refused at this index, and no copy of it will ever be applied.
    Refused(u64, Refusal),
}

/// The reason for refusing a command.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It read keys that were written since, or retracts facts that no longer exist. The keys are listed.
    #[error("what it read has changed")]
    Conflict(Vec<u64>),
    /// The versions of the keys that it read are not kept, or were not at that time.
    #[error("it read too long ago")]
    TooOld,
    /// Its session is not open.
    #[error("its session is over; open another")]
    NoSession,
    /// Its number is acknowledged, or too far ahead of the last acknowledged one.
    #[error("its number is outside of what the session keeps")]
    OutOfWindow,
    /// Its agent is held in another epoch, or not at all.
    #[error("its agent is held in another epoch")]
    StaleEpoch,
    /// Its agent's cursor is at another position.
    #[error("its agent's cursor stands elsewhere")]
    StaleCursor,
    /// The letter that it handles no longer exists: it was handled or dropped.
    #[error("the letter is gone: it was dropped, or has been handled")]
    NoLetter,
    /// Its ticket is unknown, used up, expired or revoked.
    #[error("its ticket is not, or no longer, good")]
    NoTicket,
    /// Another node of the space has the same name.
    #[error(
        "another node of the space has its name: to replace that node, `synod space remove` it first; otherwise start this \
         one on a new data folder, with another --node"
    )]
    NameTaken,
    /// The member that it would admit has been removed, or may have been.
    #[error("the member that it would make was removed since: join anew")]
    Removed,
    /// The module was published since.
    #[error("the module was published by somebody else meanwhile")]
    StaleModule,
    /// It writes what this invariant reads, and was not checked.
    #[error(
        "it writes facts that the invariant {0} guards, and cannot be checked: use `synod transact` (POST /v1/transact), or \
         an event for an agent"
    )]
    Unchecked(Box<str>),
    /// This limit of the space is reached.
    #[error("the space is full: {0}")]
    Full(&'static str),
    /// The command cannot be decoded, or is invalid in the current state. Clients abort a write by such a one.
    #[error("it was aborted, or is not a command that can be applied here")]
    Malformed,
}

/// The limits in [`Refusal::Full`].
pub(super) mod bound {
    pub(crate) const AGENTS: &str = "agents";
    pub(crate) const KEYS: &str = "keys of a predicate";
    pub(crate) const LAYOUTS: &str = "changes of partitions that an agent has not caught up with";
    pub(crate) const MEMBERS: &str = "members";
    pub(crate) const MODULE_BYTES: &str = "bytes of modules";
    pub(crate) const MODULES: &str = "modules";
    pub(crate) const PREDICATES: &str = "predicates";
    pub(crate) const RESERVATIONS: &str = "reservations";
    pub(crate) const TICKETS: &str = "tickets";
    pub(crate) const ALL: &[&str] =
        &[AGENTS, KEYS, LAYOUTS, MEMBERS, MODULE_BYTES, MODULES, PREDICATES, RESERVATIONS, TICKETS];
}

const CONFLICT: u64 = 0;
const TOO_OLD: u64 = 1;
const NO_SESSION: u64 = 2;
const OUT_OF_WINDOW: u64 = 3;
const STALE_EPOCH: u64 = 4;
const STALE_CURSOR: u64 = 5;
const FULL: u64 = 6;
const MALFORMED: u64 = 7;
const NO_LETTER: u64 = 8;
const NO_TICKET: u64 = 9;
const NAME_TAKEN: u64 = 10;
const STALE_MODULE: u64 = 11;
const REMOVED: u64 = 12;
const UNCHECKED: u64 = 13;

impl Outcome {
    /// Writes one item: `[index]`, or `[index, reason, …]`.
    pub fn write(&self, w: &mut Writer) {
        let (index, refusal) = match self {
            Self::Committed(index) => {
                w.array(1).uint(*index);
                return;
            }
            Self::Refused(index, refusal) => (*index, refusal),
        };
        let plain = match refusal {
            Refusal::Conflict(keys) => {
                w.array(3).uint(index).uint(CONFLICT).array(keys.len());
                keys.iter().for_each(|&key| {
                    w.uint(key);
                });
                return;
            }
            Refusal::Full(what) => {
                w.array(3).uint(index).uint(FULL).text(what);
                return;
            }
            Refusal::Unchecked(invariant) => {
                w.array(3).uint(index).uint(UNCHECKED).text(invariant);
                return;
            }
            Refusal::TooOld => TOO_OLD,
            Refusal::NoSession => NO_SESSION,
            Refusal::OutOfWindow => OUT_OF_WINDOW,
            Refusal::StaleEpoch => STALE_EPOCH,
            Refusal::StaleCursor => STALE_CURSOR,
            Refusal::Malformed => MALFORMED,
            Refusal::NoLetter => NO_LETTER,
            Refusal::NoTicket => NO_TICKET,
            Refusal::NameTaken => NAME_TAKEN,
            Refusal::StaleModule => STALE_MODULE,
            Refusal::Removed => REMOVED,
        };
        w.array(2).uint(index).uint(plain);
    }

    /// Reads the item that [`Outcome::write`] writes.
    pub fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        let len = r.array()?;
        let index = r.uint()?;
        if len == 1 {
            return Ok(Self::Committed(index));
        }
        let refusal = match (r.uint()?, len) {
            (CONFLICT, 3) => {
                let keys = (0..r.array()?).map(|_| r.uint()).collect::<Result<_, _>>()?;
                Refusal::Conflict(keys)
            }
            (TOO_OLD, 2) => Refusal::TooOld,
            (NO_SESSION, 2) => Refusal::NoSession,
            (OUT_OF_WINDOW, 2) => Refusal::OutOfWindow,
            (STALE_EPOCH, 2) => Refusal::StaleEpoch,
            (STALE_CURSOR, 2) => Refusal::StaleCursor,
            (FULL, 3) => {
                let what = r.text()?;
                let known = bound::ALL.iter().find(|&&bound| bound == what);
                Refusal::Full(known.ok_or_else(|| r.invalid("an unknown bound"))?)
            }
            (UNCHECKED, 3) => Refusal::Unchecked(r.text()?.into()),
            (MALFORMED, 2) => Refusal::Malformed,
            (NO_LETTER, 2) => Refusal::NoLetter,
            (NO_TICKET, 2) => Refusal::NoTicket,
            (NAME_TAKEN, 2) => Refusal::NameTaken,
            (STALE_MODULE, 2) => Refusal::StaleModule,
            (REMOVED, 2) => Refusal::Removed,
            _ => return Err(r.invalid("an unknown refusal")),
        };
        Ok(Self::Refused(index, refusal))
    }
}
