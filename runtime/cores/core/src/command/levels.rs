//! The feature levels of commands.

use super::codec::{RAISE, TRANSACT};
use super::invariants::{DECLARES, has_dialect, is_in_dialect};
use super::membership::SETTINGS_REGISTRY;
use super::{Command, LetterNote, OnCommit, Op};
use crate::agenda::{is_delayed, needs_fifth_level, needs_third_level};
use crate::kb::ORDERED;
use crate::level::{Level, TooNew};
use synod_term::cbor::Reader;
use synod_term::shape::predicate;

impl Command {
    /// The level that a space must have for this command. Below it, the command is refused as malformed, as it is by a
    /// build that does not know it.
    pub fn level(&self) -> Level {
        let is_setting = |note: &[u8]| predicate(note) == Some((SETTINGS_REGISTRY, 3));
        let is_third = |op: &Op| matches!(op, Op::Note { note } if needs_third_level(note) || is_setting(note));
        // Only a transaction with this note can write an invariant, so the facts of others are not looked at.
        let is_declaration =
            |op: &Op| matches!(op, Op::Note { note } if predicate(note) == Some((DECLARES, 1)));
        let declares = |ops: &[Op]| {
            ops.iter().any(|op| matches!(op, Op::Assert { fact, .. } if has_dialect(fact)))
        };
        let is_fourth = |op: &Op| matches!(op, Op::Note { note } if is_delayed(note));
        let is_fifth = |op: &Op| matches!(op, Op::Note { note } if needs_fifth_level(note) || LetterNote::is_one(note));
        match self {
            Self::Transact(it) if it.ops.iter().any(is_fifth) => Level::FIFTH,
            Self::Transact(it) if it.is_compressed || it.ops.iter().any(is_fourth) => Level::FOURTH,
            Self::Exchange(it) if it.checked.as_ref().is_some_and(|it| declares(&it.ops)) => {
                Level::THIRD
            }
            Self::Claim(it) if is_in_dialect(&it.layout.rule) => Level::THIRD,
            Self::Transact(it) if it.ops.iter().any(is_third) => Level::THIRD,
            Self::Transact(it) if it.ops.iter().any(is_declaration) && declares(&it.ops) => {
                Level::THIRD
            }
            Self::Reserve(_) | Self::Unreserve { .. } => Level::SECOND,
            Self::Transact(it) if it.on_commit != OnCommit::NONE => Level::SECOND,
            Self::Transact(it) if it.ops.iter().any(|op| matches!(op, Op::Note { .. })) => {
                Level::SECOND
            }
            Self::Exchange(it) if it.notes().next().is_some() => Level::THIRD,
            Self::Exchange(it) if it.checked.is_some() => Level::SECOND,
            Self::Claim(it)
                if it.declared.iter().any(|of| of.keys.iter().any(|key| *key > ORDERED)) =>
            {
                Level::SECOND
            }
            Self::IssueTicket(it) if it.is_restricted => Level::SECOND,
            Self::Configure(it) if it.by.is_some() => Level::SECOND,
            Self::Letter(it) if it.time.is_some() => Level::SECOND,
            Self::Claim(it) if it.layout.count > 0 => Level::SECOND,
            Self::OpenSession { .. }
            | Self::Transact(_)
            | Self::Claim(_)
            | Self::Letter(_)
            | Self::Release { .. }
            | Self::DropLetters { .. }
            | Self::PublishModule { .. }
            | Self::Admit(_)
            | Self::IssueTicket(_)
            | Self::RevokeTickets { .. }
            | Self::Configure(_)
            | Self::Recover(_)
            | Self::Checkpoint(_)
            | Self::Rewind(_)
            | Self::Exchange(_)
            | Self::Raise { .. } => Level::FIRST,
            Self::CorrectTime => Level::SECOND,
        }
    }

    /// Whether an encoded command is a transaction in one of the longer forms of the second level.
    pub fn may_keep_answers(command: &[u8]) -> bool {
        matches!(command, [0x87 | 0x88, kind, ..] if u64::from(*kind) == TRANSACT)
    }

    /// Fails if these bytes raise a space above what this build supports. Whoever reads a log must stop there.
    #[inline]
    pub fn check_supported(command: &[u8]) -> Result<(), TooNew> {
        match command {
            [0x83, kind, rest @ ..] if u64::from(*kind) == RAISE => {
                Reader::new(rest).uint32().map_or(Ok(()), |n| Level(n).supported().map(drop))
            }
            _ => Ok(()),
        }
    }
}
