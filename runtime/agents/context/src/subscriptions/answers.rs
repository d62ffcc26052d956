//! The answers of a live goal, and how they differ from earlier ones.

use std::collections::HashMap;
use std::sync::Arc;
use synod_api::ErrorBody;
use synod_prolog::frame::Answer;
use tokio::sync::watch;

/// What tells an answer from others. One of a goal that was asked as a term has no text.
fn key(answer: &Answer) -> &[u8] {
    answer.term.as_deref().filter(|it| !it.is_empty()).unwrap_or(answer.text.as_bytes())
}

/// What a client was not told yet.
#[derive(Debug)]
pub enum News {
    /// The answers have changed.
    Change {
        /// The index of the facts that the answers follow from.
        index: u64,
        /// The answers that have come.
        added: Vec<Answer>,
        /// The answers that have gone.
        removed: Vec<Answer>,
    },
    /// The goal cannot be solved now.
    Error(ErrorBody),
}

/// The answers as of an index.
#[derive(Debug)]
pub struct Answers {
    /// The index of the facts that they follow from.
    pub index: u64,
    /// The answers.
    pub all: Arc<[Answer]>,
}

/// What came of solving the goal last.
#[derive(Clone, Debug, Default)]
pub struct Solved {
    /// The last answers; none if it was never solved.
    pub answers: Option<Arc<Answers>>,
    /// Why it cannot be solved now.
    pub error: Option<ErrorBody>,
}

/// A client that is told of the answers.
pub struct Subscription {
    solved: watch::Receiver<Solved>,
    told: Solved,
    /// How new the answers are, and how new the first ones have to be.
    awaited: Option<(watch::Receiver<u64>, u64)>,
}

impl Subscription {
    pub(super) fn new(solved: watch::Receiver<Solved>) -> Self {
        Self { solved, told: Solved::default(), awaited: None }
    }

    /// Holds the first answers back until `seen` has reached an index.
    pub(super) fn not_before(self, seen: watch::Receiver<u64>, index: u64) -> Self {
        Self { awaited: Some((seen, index)), ..self }
    }

    /// Waits for what the client was not told yet. `None` when the goal has ended.
    pub async fn next(&mut self) -> Option<News> {
        if let Some((seen, index)) = &mut self.awaited {
            seen.wait_for(|seen| *seen >= *index).await.ok()?;
            self.awaited = None;
        }
        loop {
            let now = self.solved.borrow_and_update().clone();
            if let Some(event) = self.news(now) {
                return Some(event);
            }
            self.solved.changed().await.ok()?;
        }
    }

    fn news(&mut self, now: Solved) -> Option<News> {
        let works_again = now.error.is_none() && self.told.error.take().is_some();
        // The answers from before an error are outdated for a client that comes later.
        let is_outdated = now.error.is_some() && self.told.answers.is_none();
        if let Some(answers) = now.answers.filter(|_| !is_outdated) {
            let before = self.told.answers.replace(Arc::clone(&answers));
            let known = before.as_ref().map_or(&[][..], |before| &before.all);
            let (added, removed) = difference(known, &answers.all);
            if before.is_none() || works_again || !added.is_empty() || !removed.is_empty() {
                return Some(News::Change { index: answers.index, added, removed });
            }
        }
        let is_new = now.error.is_some() && now.error != self.told.error;
        self.told.error = now.error;
        self.told.error.clone().filter(|_| is_new).map(News::Error)
    }
}

/// Returns which answers have come, and which have gone. An answer may occur more than once.
pub fn difference(before: &[Answer], now: &[Answer]) -> (Vec<Answer>, Vec<Answer>) {
    // Most changes leave both ends as they were, which need not be hashed.
    let is_same = |(old, new): &(&Answer, &Answer)| key(old) == key(new);
    let first = before.iter().zip(now).take_while(is_same).count();
    let (before, now) = (&before[first..], &now[first..]);
    let last = before.iter().rev().zip(now.iter().rev()).take_while(is_same).count();
    let (before, now) = (&before[..before.len() - last], &now[..now.len() - last]);
    let mut known: HashMap<&[u8], usize> = HashMap::with_capacity(before.len());
    for answer in before {
        *known.entry(key(answer)).or_default() += 1;
    }
    let mut take = |answer: &&Answer| match known.get_mut(key(answer)) {
        Some(count @ 1..) => {
            *count -= 1;
            false
        }
        _ => true,
    };
    let added = now.iter().filter(&mut take).cloned().collect();
    // What is left was not found again.
    let removed = before.iter().filter(|answer| !take(answer)).cloned().collect();
    (added, removed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_api::Code;
    use synod_api::error;

    fn answers(texts: &[&str]) -> Vec<Answer> {
        let answer = |text: &&str| Answer {
            text: (*text).to_owned(),
            bindings: Vec::new(),
            residuals: Vec::new(),
            term: None,
        };
        texts.iter().map(answer).collect()
    }

    fn texts(answers: &[Answer]) -> Vec<&str> {
        answers.iter().map(|found| &*found.text).collect()
    }

    #[test]
    fn a_difference_leads_from_the_old_answers_to_the_new_ones() {
        let rows: [[&[&str]; 4]; 5] = [
            [&[], &["a", "b"], &["a", "b"], &[]],
            [&["a", "b"], &["b", "c"], &["c"], &["a"]],
            [&["a", "a"], &["a"], &[], &["a"]],
            [&["a"], &["b", "a", "a"], &["b", "a"], &[]],
            [&["a", "b"], &["b", "a"], &[], &[]],
        ];
        for [before, now, added, removed] in rows {
            let found = difference(&answers(before), &answers(now));
            assert_eq!((texts(&found.0), texts(&found.1)), (added.to_vec(), removed.to_vec()));
        }
    }

    #[test]
    fn a_client_is_told_each_thing_once() {
        let (sender, receiver) = watch::channel(Solved::default());
        let mut subscription = Subscription::new(receiver);
        let solved = |index, texts: &[&str], why: Option<&str>| Solved {
            answers: Some(Arc::new(Answers { index, all: answers(texts).into() })),
            error: why.map(|why| error(Code::Threw, why)),
        };
        let mut told = |now: Solved| {
            sender.send_replace(now.clone());
            match subscription.news(now) {
                Some(News::Change { index, added, removed }) => {
                    format!("{index} +{:?} -{:?}", texts(&added), texts(&removed))
                }
                Some(News::Error(why)) => why.message,
                None => String::new(),
            }
        };
        assert_eq!(told(solved(1, &[], None)), "1 +[] -[]", "there are none");
        assert_eq!(told(solved(2, &[], None)), "");
        assert_eq!(told(solved(3, &["a"], None)), "3 +[\"a\"] -[]");
        assert_eq!(told(solved(3, &["a"], Some("no"))), "no");
        assert_eq!(told(solved(3, &["a"], Some("no"))), "");
        assert_eq!(told(solved(4, &["b"], None)), "4 +[\"b\"] -[\"a\"]");
        assert_eq!(told(solved(4, &["b"], Some("no"))), "no");
        assert_eq!(told(solved(4, &["b"], None)), "4 +[] -[]", "it works again");

        let mut later = Subscription::new(sender.subscribe());
        assert!(matches!(later.news(solved(4, &["b"], Some("no"))), Some(News::Error(_))));
        let first = later.news(solved(5, &["b"], None));
        assert!(matches!(first, Some(News::Change { index: 5, added, .. }) if added.len() == 1));
    }
}
