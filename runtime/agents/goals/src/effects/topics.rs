//! Topics: delivers published terms to agents and clients of this node, and publishes theirs to other nodes.

use std::collections::BTreeSet;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, TopicMessage, error};
use synod_context::{Context, IsMember, Publisher, Publishers};
use synod_net::{MAX_NAME_BYTES, Net};
use synod_prolog::frame::Trigger;
use synod_remote::messages;
use synod_remote::messages::Message;
use tokio::sync::mpsc;

/// Messages that wait for a client, at most. Others are dropped, and the client learns their number.
const MAX_QUEUED_MESSAGES: usize = 1024;

/// Publishes a term to all who listen to the topic, on this node and others.
pub(crate) fn publish(
    context: &Context,
    topic: &str,
    from: &str,
    term: &[u8],
) -> Result<(), String> {
    messages::check(topic, term)?;
    deliver(context, topic, Publisher { from, node: &context.node, peer: None }, term);
    let net = context.net();
    let Some(bridge) = net.as_deref().and_then(Net::bridge) else { return Ok(()) };
    let (agent, node) = (from.to_owned(), context.node.clone());
    let bytes = Message { agent, node, term: term.to_vec() }.encode();
    bridge.publish(&messages::to_network(topic), &bytes).map_err(|e| e.to_string())
}

/// Delivers a term to all on this node who listen to the topic. An agent gets a stranger's only if it has asked for that.
pub fn deliver(context: &Context, topic: &str, publisher: Publisher<'_>, term: &[u8]) {
    for agent in context.lock().values() {
        let Some(wanted) = agent.subscription(topic) else { continue };
        let stranger = publisher.peer.filter(|peer| !agent.space.has_member(&peer.to_bytes()));
        if stranger.is_some() && wanted == Publishers::Members {
            continue;
        }
        let (topic, from) = (topic.to_owned(), publisher.from.to_owned());
        let stranger = stranger.map(|peer| peer.to_string());
        agent.mailbox.put(Trigger::Message { topic, from, stranger, term: term.to_vec() });
    }
    context.listeners.deliver(topic, publisher, term);
}

/// Topics, as clients use them.
#[derive(Clone)]
pub struct Topics {
    /// What the node's agents share.
    pub context: Arc<Context>,
}

impl Topics {
    /// Publishes a client's term.
    pub fn publish(&self, topic: &str, from: &str, term: &[u8]) -> Result<(), ErrorBody> {
        if from.is_empty() || from.len() > MAX_NAME_BYTES {
            let text = format!("the sender's name (from) must have 1 to {MAX_NAME_BYTES} bytes");
            return Err(error(Code::Name, text));
        }
        check_topic(topic)?;
        let code = if messages::check(topic, term).is_err() { Code::TooLarge } else { Code::Busy };
        publish(&self.context, topic, from, term).map_err(|why| error(code, why))
    }

    /// Returns the messages of a topic as they arrive. Dropping the receiver ends the subscription.
    pub fn listen(
        &self,
        topic: &str,
        is_member: IsMember,
    ) -> Result<mpsc::Receiver<TopicMessage>, ErrorBody> {
        check_topic(topic)?;
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_MESSAGES);
        let number = self.context.listeners.add(topic, is_member, sender.clone())?;
        self.context.topics_changed.notify_one();
        let context = Arc::clone(&self.context);
        tokio::spawn(async move {
            sender.closed().await;
            context.listeners.remove(number);
            context.topics_changed.notify_one();
        });
        Ok(receiver)
    }
}

fn check_topic(topic: &str) -> Result<(), ErrorBody> {
    messages::check(topic, &[]).map_err(|why| error(Code::Name, why))
}

/// Returns all topics that agents or clients of this node listen to.
pub fn listened_to(context: &Context) -> BTreeSet<String> {
    let of_agents = context.agents();
    let alive = of_agents.iter().filter(|agent| agent.status.is_alive());
    let mut all = BTreeSet::new();
    alive.for_each(|agent| all.extend(agent.topics().keys().cloned()));
    all.extend(context.listeners.topics());
    all
}
