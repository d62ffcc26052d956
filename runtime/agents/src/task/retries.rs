//! Hands dead letters to the agent's handler again.

use super::Task;
use crate::agent::record::UNRECORDED;
use crate::agent::request::Retry;
use crate::agent::triggers::Item;
use crate::errors::resource_error;
use crate::letters::opened;
use synod_core::apply::{DeadLetter, MAX_LETTERS};
use synod_core::kb::Position;
use synod_prolog::frame::{self, Run, Trigger};
use synod_term::Term;
use tokio::sync::mpsc;

/// Letters of one agent that may wait to be retried.
const MAX_RETRIES: usize = MAX_LETTERS;
const GONE: &str = "it is gone: it was dropped, or has been handled meanwhile";

impl Task {
    /// Queues letters to be retried.
    pub(super) fn queue_retries(&mut self, retries: Vec<Retry>) {
        let unrecorded = Term::atom(UNRECORDED).encode().unwrap_or_default();
        for retry in retries {
            if retry.trigger == unrecorded {
                let text = "it was too large to be kept: broadcast it again, and drop the letter";
                retry.report(Err(text.to_owned()));
            } else if self.retries.len() >= MAX_RETRIES {
                retry.report(Err(format!("{MAX_RETRIES} letters wait already: retry it later")));
            } else {
                self.retries.push_back(retry);
            }
        }
    }

    /// Has the program handle its letters before anything else, in their order, since it was mended.
    pub(super) async fn begin_with_letters(&mut self) {
        let agent = self.agent.clone();
        let look = self
            .space
            .read_state(move |state| state.agents().get(&agent).map(|known| known.letters.clone()));
        let letters = opened(&self.space, look.await.flatten().unwrap_or_default());
        if letters.is_empty() {
            return self.note_files().await;
        }
        self.note_letters_due().await;
        self.log(
            "info",
            &format!("the program has changed: it handles its {} letters first", letters.len()),
        );
        // Nobody waits for the results.
        let (results, _) = mpsc::unbounded_channel();
        let retry = |(position, letter): (Position, DeadLetter)| Retry {
            position,
            trigger: letter.event.to_vec(),
            results: results.clone(),
        };
        self.drop_retries("the program has changed: all letters are handled again");
        self.queue_retries(letters.into_iter().map(retry).collect());
        self.status().set_begins_with_letters(true);
    }

    /// Gives up all retries that wait.
    pub(super) fn drop_retries(&mut self, why: &str) {
        self.fail_retry(why);
        self.retries.drain(..).for_each(|retry| retry.report(Err(why.to_owned())));
    }

    /// Returns the next letter to be retried. It is a batch by itself, since engines have died on it.
    pub(super) async fn next_retry(&mut self) -> Option<Item> {
        while let Some(retry) = self.retries.pop_front() {
            let (agent, position) = (self.agent.clone(), retry.position);
            let look = self.space.read_state(move |state| {
                state.agents().get(&agent).is_some_and(|a| a.letters.contains_key(&position))
            });
            if !look.await.unwrap_or(false) {
                retry.report(Err(GONE.to_owned()));
                continue;
            }
            let item = Item::unpositioned(Trigger::Recorded { term: retry.trigger.clone() });
            self.retrying = Some(retry);
            return Some(item);
        }
        None
    }

    /// Returns the position of the letter that a run has handled successfully.
    pub(super) fn letter_of(&self, run: &Run) -> Option<Position> {
        let retry = self.retrying.as_ref().filter(|_| self.is_of_batch(run))?;
        matches!(run, Run::Batch { failed, .. } if failed.is_empty()).then_some(retry.position)
    }

    /// Reports the result of a retried letter, if the run handled one.
    pub(super) fn report_retry(&mut self, run: &Run) {
        let Run::Batch { failed, .. } = run else { return };
        if !self.is_of_batch(run) {
            return;
        }
        let Some(retry) = self.retrying.take() else { return };
        retry.report(match failed.first() {
            None => Ok(()),
            Some(failure) => Err(format!("its handler did not succeed: {}", failure.text)),
        });
    }

    /// Ends the retry of a letter that was removed before its handler's writes were committed.
    pub(super) fn cancel_retry(&mut self) -> frame::Outcome {
        if let Some(retry) = self.retrying.take() {
            retry.report(Err(GONE.to_owned()));
        }
        frame::Outcome::Refused { error: resource_error("the letter is gone") }
    }

    /// Ends the current retry without success; the letter stays. Returns whether there was one.
    pub(super) fn fail_retry(&mut self, why: &str) -> bool {
        let retry = self.retrying.take();
        let was_one = retry.is_some();
        retry.into_iter().for_each(|retry| retry.report(Err(why.to_owned())));
        was_one
    }

    /// Queues the current retry again, for the next engine.
    pub(super) fn requeue_retry(&mut self) {
        if let Some(retry) = self.retrying.take() {
            self.retries.push_front(retry);
        }
    }

    fn is_of_batch(&self, run: &Run) -> bool {
        let current = self.batch.as_ref().map(|batch| batch.number);
        matches!(run, Run::Batch { batch, .. } if Some(*batch) == current)
    }
}
