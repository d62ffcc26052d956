//! Clients that listen to topics.

use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use synod_api::{Code, ErrorBody, TopicMessage, error, json};
use tokio::sync::mpsc::{self, error::TrySendError};

/// Clients that listen to topics, at most.
const MAX_LISTENERS: usize = 256;

/// Clients that listen to topics.
#[derive(Debug, Default)]
pub struct Listeners(Mutex<BTreeMap<u64, Listener>>, AtomicU64);

impl Listeners {
    /// Adds a client. Returns the number by which it is removed.
    pub fn add(&self, topic: &str, sender: mpsc::Sender<TopicMessage>) -> Result<u64, ErrorBody> {
        let number = self.1.fetch_add(1, Ordering::Relaxed);
        let mut all = self.lock();
        if all.len() >= MAX_LISTENERS {
            let text = format!(
                "cannot subscribe to {topic}: this node has reached its limit of {MAX_LISTENERS} \
                 subscribed clients"
            );
            return Err(error(Code::Busy, text));
        }
        all.insert(number, Listener { topic: topic.to_owned(), sender, missed: 0 });
        Ok(number)
    }

    pub fn remove(&self, number: u64) {
        self.lock().remove(&number);
    }

    /// Returns the topic of each.
    pub fn topics(&self) -> Vec<String> {
        self.lock().values().map(|listener| listener.topic.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Listener>> {
        self.0.lock()
    }

    pub fn deliver(&self, topic: &str, from: &str, node: &str, term: &[u8]) {
        let mut all = self.lock();
        let mut listening = all.values_mut().filter(|listener| listener.topic == topic).peekable();
        if listening.peek().is_none() {
            return;
        }
        let [topic, from, node] = [topic, from, node].map(str::to_owned);
        let message = TopicMessage::Message { topic, from, node, term: json::text_of(term) };
        for listener in listening {
            listener.send(message.clone());
        }
    }
}

#[derive(Debug)]
struct Listener {
    topic: String,
    sender: mpsc::Sender<TopicMessage>,
    missed: u64,
}

impl Listener {
    fn send(&mut self, message: TopicMessage) {
        if self.missed > 0 {
            let missed = TopicMessage::Missed { messages: self.missed };
            match self.sender.try_send(missed) {
                Ok(()) => self.missed = 0,
                Err(_) => return self.missed += 1,
            }
        }
        if let Err(TrySendError::Full(_)) = self.sender.try_send(message) {
            self.missed += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::Term;

    #[test]
    fn who_is_too_slow_is_told_what_it_missed() {
        let listeners = Listeners::default();
        let (sender, mut receiver) = mpsc::channel(2);
        let topic = "news".to_owned();
        listeners.lock().insert(1, Listener { topic, sender, missed: 0 });
        let term = Term::atom("a").encode().unwrap();
        let deliver = || listeners.deliver("news", "bank", "alpha", &term);
        listeners.deliver("other", "bank", "alpha", &term);
        (0..5).for_each(|_| deliver());
        assert!(matches!(receiver.try_recv(), Ok(TopicMessage::Message { .. })));
        assert!(matches!(receiver.try_recv(), Ok(TopicMessage::Message { .. })));
        assert!(receiver.try_recv().is_err());
        deliver();
        assert_eq!(receiver.try_recv(), Ok(TopicMessage::Missed { messages: 3 }));
        assert!(matches!(receiver.try_recv(), Ok(TopicMessage::Message { .. })));
    }
}
