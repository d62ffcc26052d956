//! Clients that listen to topics.

use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use synod_api::{Code, ErrorBody, TopicMessage, error, json};
use synod_bridge::PeerId;
use tokio::sync::mpsc::{self, error::TrySendError};

/// Clients that listen to topics, at most.
const MAX_LISTENERS: usize = 256;

/// Says whether a peer is a member of the space of a client.
pub type IsMember = Box<dyn Fn(PeerId) -> bool + Send>;

/// Who has published a message.
#[derive(Clone, Copy, Debug)]
pub struct Publisher<'a> {
    /// The name that it has chosen for itself.
    pub from: &'a str,
    /// The name that it has chosen for its node.
    pub node: &'a str,
    /// The peer that has signed the message, unless it comes from this node.
    pub peer: Option<PeerId>,
}

/// Clients that listen to topics.
#[derive(Default)]
pub struct Listeners(Mutex<BTreeMap<u64, Listener>>, AtomicU64);

impl Listeners {
    /// Adds a client. Returns the number by which it is removed.
    pub fn add(
        &self,
        topic: &str,
        is_member: IsMember,
        sender: mpsc::Sender<TopicMessage>,
    ) -> Result<u64, ErrorBody> {
        let number = self.1.fetch_add(1, Ordering::Relaxed);
        let mut all = self.lock();
        if all.len() >= MAX_LISTENERS {
            let text = format!(
                "cannot subscribe to {topic}: this node has reached its limit of {MAX_LISTENERS} \
                 subscribed clients"
            );
            return Err(error(Code::Busy, text));
        }
        all.insert(number, Listener { topic: topic.to_owned(), is_member, sender, missed: 0 });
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

    pub fn deliver(&self, topic: &str, publisher: Publisher<'_>, term: &[u8]) {
        let mut all = self.lock();
        let mut listening = all.values_mut().filter(|listener| listener.topic == topic).peekable();
        if listening.peek().is_none() {
            return;
        }
        let term = json::text_of(term);
        for listener in listening {
            let [topic, from, node] = [topic, publisher.from, publisher.node].map(str::to_owned);
            let stranger = publisher.peer.filter(|peer| !(listener.is_member)(*peer));
            let stranger = stranger.map(|peer| peer.to_string());
            listener.send(TopicMessage::Message {
                topic,
                from,
                node,
                stranger,
                term: term.clone(),
            });
        }
    }
}

struct Listener {
    topic: String,
    is_member: IsMember,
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
        listeners.add("news", Box::new(|_| true), sender).unwrap();
        let publisher = Publisher { from: "bank", node: "alpha", peer: None };
        let term = Term::atom("a").encode().unwrap();
        let deliver = || listeners.deliver("news", publisher, &term);
        listeners.deliver("other", publisher, &term);
        (0..5).for_each(|_| deliver());
        assert!(matches!(receiver.try_recv(), Ok(TopicMessage::Message { .. })));
        assert!(matches!(receiver.try_recv(), Ok(TopicMessage::Message { .. })));
        assert!(receiver.try_recv().is_err());
        deliver();
        assert_eq!(receiver.try_recv(), Ok(TopicMessage::Missed { messages: 3 }));
        assert!(matches!(receiver.try_recv(), Ok(TopicMessage::Message { .. })));
    }
}
