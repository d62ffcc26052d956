//! Hands dead letters to the agent's handler again. Each is a batch by itself, since engines may have died on it.
//! The letters wait in a queue, and each client is told once how its letter has fared. The caller sends the engine what
//! [`Retries::take`] returns, and then ends that retry or puts it back.

use super::outbox::Outbox;
use crate::action::{Action, LettersFirst, Note};
use crate::letters::{Letters, recorded};
use crate::triggers::Item;
use bytes::Bytes;
use std::collections::VecDeque;
use synod_core::kb::Position;
use synod_core::subject::{Opened, Subjects};
use synod_engine_api::frame::{Level, Trigger};

/// The most retries that wait.
const MAX_WAITING: usize = 1 << 22;

/// The letters to be retried, each with the client that waits for its result.
pub(super) struct Retries<C> {
    waiting: VecDeque<(Position, Option<C>)>,
    /// The one that the engine has.
    current: Option<(Position, Option<C>)>,
    first: LettersFirst,
}

impl<C: Clone> Retries<C> {
    pub(super) fn new(is_mended: bool) -> Self {
        let first = if is_mended { LettersFirst::Due } else { LettersFirst::Done };
        Self { waiting: VecDeque::new(), current: None, first }
    }

    pub(super) fn first(&self) -> LettersFirst {
        self.first
    }

    pub(super) fn next(&self) -> Option<Position> {
        self.waiting.front().map(|(position, _)| *position)
    }

    pub(super) fn current(&self) -> Option<Position> {
        self.current.as_ref().map(|(position, _)| *position)
    }

    /// Keeps the current one for the next engine.
    pub(super) fn put_back(&mut self) {
        self.current.take().into_iter().for_each(|retry| self.waiting.push_front(retry));
    }

    pub(super) fn queue(&mut self, letters: Vec<Position>, client: Option<C>, out: &mut Outbox<C>) {
        for retry in letters.into_iter().map(|position| (position, client.clone())) {
            if self.waiting.len() < MAX_WAITING {
                self.waiting.push_back(retry);
            } else {
                let text = format!(
                    "{MAX_WAITING} dead letters are already queued for a retry: try again later"
                );
                tell(retry, Err(text), out);
            }
        }
    }

    /// Returns the next letter, if it can be sent to the engine. A program that was mended has all of them queued first.
    pub(super) fn take(
        &mut self,
        letters: &Letters,
        keys: Option<&Subjects>,
        out: &mut Outbox<C>,
    ) -> Option<Item> {
        let opened = |position: &Position| -> Option<Bytes> {
            let stored = &letters.get(position)?.event;
            match keys.map_or(Opened::Same, |keys| keys.open_event(stored)) {
                Opened::Same => Some(stored.clone()),
                Opened::As(event) => Some(event),
                Opened::Forgotten => None,
            }
        };
        if self.first == LettersFirst::Due {
            let all = letters.keys().copied().filter(|at| opened(at).is_some());
            self.begin_with(all.collect(), out);
            return None;
        }
        self.current = self.waiting.pop_front();
        match self.current().as_ref().and_then(opened) {
            None => self.cancel(out),
            Some(term) if term == recorded(None, 0) => {
                let text = "the event was too large to be stored: broadcast it again, and drop the dead \
                     letter";
                self.end(Err(text.to_owned()), out);
            }
            Some(term) => {
                let time = self.current().and_then(|at| letters.get(&at)?.time);
                let trigger = Trigger::Recorded { term: term.into(), time };
                return Some(Item::unpositioned(trigger));
            }
        }
        None
    }

    fn begin_with(&mut self, letters: Vec<Position>, out: &mut Outbox<C>) {
        if letters.is_empty() {
            return self.set_first(LettersFirst::Done, out);
        }
        let text = format!(
            "the program has changed, so the agent first retries its {} dead letters",
            letters.len()
        );
        out.log(Level::Info, text);
        self.drop_all("the program has changed, so all dead letters are retried", out);
        self.queue(letters, None, out);
        self.set_first(LettersFirst::Begun, out);
    }

    pub(super) fn set_first(&mut self, first: LettersFirst, out: &mut Outbox<C>) {
        self.first = first;
        out.note(Note::LettersFirst(first));
    }

    /// Ends the current retry, if there is one. Without success, the letter stays.
    pub(super) fn end(&mut self, result: Result<(), String>, out: &mut Outbox<C>) {
        if let Some(retry) = self.current.take() {
            tell(retry, result, out);
        }
    }

    /// Ends the retry of a letter that was removed before its handler's writes were committed.
    pub(super) fn cancel(&mut self, out: &mut Outbox<C>) {
        let text = "the dead letter no longer exists: it was dropped or handled in the meantime";
        self.end(Err(text.to_owned()), out);
    }

    pub(super) fn drop_all(&mut self, why: &str, out: &mut Outbox<C>) {
        self.put_back();
        while let Some(retry) = self.waiting.pop_front() {
            tell(retry, Err(why.to_owned()), out);
        }
    }

    /// Drops all retries, and those that a mended program would begin with.
    pub(super) fn pause(&mut self, out: &mut Outbox<C>) {
        self.drop_all("the agent is paused", out);
        self.first = LettersFirst::Done;
    }
}

fn tell<C>(
    (position, client): (Position, Option<C>),
    result: Result<(), String>,
    out: &mut Outbox<C>,
) {
    out.extend(client.map(|client| Action::Retried(client, position, result)));
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::apply::DeadLetter;

    fn at(index: u64) -> Position {
        Position { index, n: 0 }
    }

    fn letters(indexes: &[u64]) -> Letters {
        let letter = DeadLetter { event: "a".into(), reason: String::new(), index: 0, time: None };
        indexes.iter().map(|&index| (at(index), letter.clone())).collect()
    }

    /// Returns the clients that are told, and whether of a success.
    fn told(out: &mut Outbox<char>) -> Vec<(char, bool)> {
        let told = |action| match action {
            Action::Retried(client, _, result) => Some((client, result.is_ok())),
            _ => None,
        };
        std::iter::from_fn(|| out.pop()).filter_map(told).collect()
    }

    #[test]
    fn a_letter_that_is_put_back_comes_first_and_its_client_is_told_once() {
        let (mut retries, mut out, letters) = (Retries::new(false), Outbox::new(), letters(&[1]));
        retries.queue(vec![at(1)], Some('a'), &mut out);
        retries.queue(vec![at(2)], Some('b'), &mut out);
        assert!(retries.take(&letters, None, &mut out).is_some());
        retries.put_back();
        assert!(retries.take(&letters, None, &mut out).is_some());
        retries.end(Ok(()), &mut out);
        retries.end(Ok(()), &mut out);
        assert!(retries.take(&letters, None, &mut out).is_none(), "the second letter is gone");
        assert_eq!(told(&mut out), [('a', true), ('b', false)]);
    }

    #[test]
    fn a_mended_program_queues_all_letters_in_place_of_those_that_wait() {
        let (mut retries, mut out) = (Retries::new(true), Outbox::new());
        retries.queue(vec![at(2)], Some('a'), &mut out);
        assert!(retries.take(&letters(&[1, 2]), None, &mut out).is_none());
        assert_eq!((retries.first(), retries.next()), (LettersFirst::Begun, Some(at(1))));
        assert_eq!(told(&mut out), [('a', false)]);
    }
}
