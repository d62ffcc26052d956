//! Compressed transactions. A step of a workflow writes its key, its request and the names of its slots several times, and the
//! steps of one command resemble each other.

use crate::deflate::{deflate, inflate};
use bytes::Bytes;
use std::sync::LazyLock;
use synod_term::cbor::{Error, Reader, Writer};
use synod_term::text::{Dialect, read};

/// The kind of these commands.
pub(super) const COMPRESSED: u64 = 20;

/// The terms that such commands are made of, the most frequent last. Its bytes are part of the log's format.
static DICTIONARY: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let encoded = |line: &str| read(line, Dialect::Scryer).ok()?.encode().ok();
    include_str!("dictionary.txt").lines().filter_map(encoded).flatten().collect()
});

pub(super) fn compress(command: Bytes) -> Bytes {
    let Some(short) = deflate(&command, &DICTIONARY) else { return command };
    let mut w = Writer::new();
    w.array(3).uint(COMPRESSED).uint(command.len() as u64).bytes(&short);
    w.into_vec().into()
}

/// Reads the items after the kind, and returns a command of at most `max` bytes.
pub(super) fn expand(r: &mut Reader<'_>, max: usize) -> Result<Bytes, Error> {
    let len = usize::try_from(r.uint()?).ok().filter(|it| *it <= max);
    let short = r.bytes()?;
    let command = len.and_then(|len| inflate(short, len, &DICTIONARY));
    command.map(Bytes::from).ok_or_else(|| r.invalid("no compressed transaction"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agenda::WORKFLOW;
    use crate::command::{Command, Op, Origin, Transaction};
    use crate::level::Level;
    use synod_term::Term;

    fn emitting(name: &str) -> Transaction {
        let event = Term::structure(name, ["trip", "one", "wake"].map(Term::atom));
        let ops = vec![Op::Emit { event: event.encode().unwrap().into() }; 3];
        Transaction::new(Origin::Session { id: 1, seq: 1, acked: 0 }, 1, Vec::new(), ops)
    }

    #[test]
    fn the_dictionary_never_changes() {
        assert_eq!(blake3::hash(&DICTIONARY).to_hex()[..16], *"5845a2ca501ab889");
    }

    #[test]
    fn only_transactions_of_workflows_are_compressed_and_need_the_fourth_level() {
        let other = Command::Transact(emitting("tick")).encode();
        assert_eq!(Command::compressed_if_of_workflows(other.clone()), other);
        let plain = Command::Transact(emitting(WORKFLOW)).encode();
        let short = Command::compressed_if_of_workflows(plain.clone());
        assert!(short.len() < plain.len() / 2 && Command::is_compressed(&short));
        let read = Command::decode(&short).unwrap();
        assert_eq!(
            read,
            Command::Transact(Transaction { is_compressed: true, ..emitting(WORKFLOW) })
        );
        assert_eq!((read.level(), read.encode()), (Level::FOURTH, short));
    }

    #[test]
    fn what_is_cut_short_or_nested_or_of_another_length_is_refused() {
        let short = compress(Command::Transact(emitting(WORKFLOW)).encode());
        let mut longer = short.to_vec();
        longer[3] += 1;
        let others =
            [compress(short.clone()), compress(Command::CorrectTime.encode()), longer.into()];
        for bad in (0..short.len()).map(|len| short.slice(..len)).chain(others) {
            assert!(Command::decode(&bad).is_err(), "{bad:?}");
        }
    }
}
