//! The feature levels of commands.

use super::codec::{RAISE, TRANSACT};
use super::invariants::{DECLARES, has_dialect, is_in_dialect};
use super::membership::SETTINGS_REGISTRY;
use super::transaction_codec::{is_packed, may_be_packed, may_have_note};
use super::{Command, LetterNote, OnCommit, Op};
use crate::agenda::{is_delayed, needs_fifth_level, needs_third_level, owner_in};
use crate::kb::ORDERED;
use crate::level::{Level, TooNew};
use bytes::Bytes;
use synod_term::cbor::Reader;
use synod_term::shape::predicate;
use synod_term::spelling::is_spelled;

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

    /// The level at which a command may be proposed. A plain transaction, as nearly all commands are, is not decoded for it.
    pub fn level_of(command: &Bytes) -> Level {
        if Self::is_compressed(command) {
            return Level::FOURTH;
        }
        if command.starts_with(&[0x86, TRANSACT as u8])
            && !may_have_note(command)
            && !may_be_packed(command)
            && !is_spelled(command)
        {
            return Level::FIRST;
        }
        Self::decode(command).map_or(Level::FIRST, |it| {
            let is_packed = matches!(&it, Self::Transact(it) if is_packed(&it.ops));
            if is_packed || it.has_spelling() { it.level().max(Level::SECOND) } else { it.level() }
        })
    }

    /// Whether any level takes an encoded command, but only the fifth as its program means it: it plans work, or is of a workflow.
    pub fn is_meant_for_fifth_level(command: &Bytes) -> bool {
        let plans = |op: &Op| matches!(op, Op::Note { note } if owner_in(note).is_some());
        Self::is_compressed(command)
            || may_have_note(command)
                && matches!(Self::decode(command), Ok(Self::Transact(it)) if it.ops.iter().any(plans))
    }

    /// Whether one of its terms has a spelling. Only the proposer checks this, since no release looks into terms to apply them.
    pub fn has_spelling(&self) -> bool {
        self.terms().any(|term| is_spelled(term))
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
