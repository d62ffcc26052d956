//! Hands dead letters to the agent's handler again. Each is a batch by itself, since engines may have died on it.

use super::Agent;
use crate::action::{Action, LettersFirst, Note};
use crate::input::View;
use crate::letters::{Letters, recorded};
use crate::triggers::Item;
use bytes::Bytes;
use std::collections::VecDeque;
use synod_core::apply::MAX_LETTERS;
use synod_core::kb::Position;
use synod_core::subject::Opened;
use synod_engine_api::frame::{Level, Trigger};

/// The letters to be retried, each with the client that waits for its result.
pub(super) struct Retries<C> {
    waiting: VecDeque<(Position, Option<C>)>,
    /// The one that the engine has.
    current: Option<(Position, Option<C>)>,
    pub(super) first: LettersFirst,
}

impl<C> Retries<C> {
    pub(super) fn new(is_mended: bool) -> Self {
        let first = if is_mended { LettersFirst::Due } else { LettersFirst::Done };
        Self { waiting: VecDeque::new(), current: None, first }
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
}

impl<C: Clone> Agent<C> {
    pub(super) fn queue_retries(&mut self, letters: Vec<Position>, client: Option<C>) {
        for retry in letters.into_iter().map(|position| (position, client.clone())) {
            if self.retries.waiting.len() < MAX_LETTERS {
                self.retries.waiting.push_back(retry);
            } else {
                self.tell(
                    retry,
                    Err(format!(
                        "{MAX_LETTERS} dead letters are already queued for a retry: try again \
                         later"
                    )),
                );
            }
        }
    }

    /// Sends the next letter to the engine. A program that was mended has all of them queued first.
    pub(super) fn retry(&mut self, view: &impl View, letters: &Letters) {
        let opened = |position: &Position| -> Option<Bytes> {
            let stored = &letters.get(position)?.event;
            match view.subjects().map_or(Opened::Same, |keys| keys.open_event(stored)) {
                Opened::Same => Some(stored.clone()),
                Opened::As(event) => Some(event),
                Opened::Forgotten => None,
            }
        };
        if self.retries.first == LettersFirst::Due {
            let all = letters.keys().copied().filter(|at| opened(at).is_some());
            return self.begin_with(all.collect());
        }
        self.retries.current = self.retries.waiting.pop_front();
        match self.retries.current().as_ref().and_then(opened) {
            None => self.cancel_retry(),
            Some(term) if term == recorded(None, 0) => {
                let text = "the event was too large to be stored: broadcast it again, and drop the dead \
                     letter";
                self.end_retry(Err(text.to_owned()));
            }
            Some(term) => {
                let time = self.retries.current().and_then(|at| letters.get(&at)?.time);
                let trigger = Trigger::Recorded { term: term.into(), time };
                self.send(view, vec![Item::unpositioned(trigger)]);
            }
        }
    }

    fn begin_with(&mut self, letters: Vec<Position>) {
        if letters.is_empty() {
            return self.set_letters_first(LettersFirst::Done);
        }
        let text = format!(
            "the program has changed, so the agent first retries its {} dead letters",
            letters.len()
        );
        self.log(Level::Info, text);
        self.drop_retries("the program has changed, so all dead letters are retried");
        self.queue_retries(letters, None);
        self.set_letters_first(LettersFirst::Begun);
    }

    pub(super) fn set_letters_first(&mut self, first: LettersFirst) {
        self.retries.first = first;
        self.note(Note::LettersFirst(first));
    }

    /// Ends the current retry, if there is one. Without success, the letter stays.
    pub(super) fn end_retry(&mut self, result: Result<(), String>) {
        if let Some(retry) = self.retries.current.take() {
            self.tell(retry, result);
        }
    }

    /// Ends the retry of a letter that was removed before its handler's writes were committed.
    pub(super) fn cancel_retry(&mut self) {
        self.end_retry(Err(
            "the dead letter no longer exists: it was dropped or handled in the meantime"
                .to_owned(),
        ));
    }

    pub(super) fn drop_retries(&mut self, why: &str) {
        self.retries.put_back();
        while let Some(retry) = self.retries.waiting.pop_front() {
            self.tell(retry, Err(why.to_owned()));
        }
    }

    fn tell(&mut self, (position, client): (Position, Option<C>), result: Result<(), String>) {
        self.actions.extend(client.map(|client| Action::Retried(client, position, result)));
    }
}
