//! The agents' service for other nodes: calls, messages and topics.

mod inbox;
pub(crate) mod place;
mod place_wire;

use crate::Agents;
use place::PLACE;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use synod_bridge::{PeerId, Stream};
use synod_context::agent::echoes;
use synod_context::{AgentHandle, Context, Publisher};
use synod_goals::effects::topics;
use synod_goals::peer_calls as calls;
use synod_net::{Agent, Net, Record as NodeRecord, Service, Serving};
use synod_remote::messages;
use synod_remote::messages::Message;
use synod_remote::outbox::SEND;
use synod_remote::sources::WATCH;
use synod_remote::stream::{CALL, confirm};

impl Service for Agents {
    fn start(&self, net: &Arc<Net>) {
        self.context.peers.connect(net);
        tokio::spawn(subscribe(Arc::downgrade(net), Arc::clone(&self.context)));
    }

    fn protocols(&self) -> &'static [&'static str] {
        &[CALL, WATCH, PLACE, SEND]
    }

    fn serve(
        self: Arc<Self>,
        net: Arc<Net>,
        peer: PeerId,
        protocol: &'static str,
        mut stream: Stream,
    ) -> Serving {
        Box::pin(async move {
            if [CALL, SEND].contains(&protocol) {
                confirm(&mut stream).await?;
            }
            match protocol {
                SEND => inbox::receive_messages(&self.context, &net, peer, stream).await,
                WATCH => calls::serve_watch(&self.context, &net, peer, stream).await,
                PLACE => place::serve_place(&self, &net, peer, stream).await,
                _ => calls::serve_calls(&self.context, &net, peer, stream).await,
            }
        })
    }

    fn receive_gossip(
        &self,
        topic: &str,
        peer: PeerId,
        bytes: &[u8],
    ) -> Option<Result<(), String>> {
        if topic == echoes::TOPIC {
            self.context.echoes.receive(bytes, None);
            return Some(Ok(()));
        }
        let topic = messages::from_network(topic)?;
        Some(match Message::decode(bytes) {
            Ok(Message { agent, node, term }) => {
                let publisher = Publisher { from: &agent, node: &node, peer: Some(peer) };
                topics::deliver(&self.context, topic, publisher, &term);
                Ok(())
            }
            Err(e) => Err(format!("it is not the CBOR [1, agent, node, bytes of a term]: {e}")),
        })
    }

    fn describe(&self, node: &mut NodeRecord) {
        let agent = |agent: &AgentHandle| {
            let id = agent.space.id();
            let space = node.spaces.iter().position(|known| known.id == id);
            Agent { name: agent.definition.name.clone(), space, runs: agent.status.is_running() }
        };
        let agents = self.context.agents();
        let can_run = |it: &&AgentHandle| it.status.is_alive() && it.status.lacks().is_none();
        node.agents = agents.iter().filter(can_run).map(agent).collect();
    }
}

/// Keeps the bridge subscribed to the topics that agents or clients of this node listen to.
async fn subscribe(net: Weak<Net>, context: Arc<Context>) {
    let mut followed = BTreeSet::new();
    loop {
        let notified = context.topics_changed.notified();
        let listened = topics::listened_to(&context);
        let mut wanted: BTreeSet<String> =
            listened.iter().map(|it| messages::to_network(it)).collect();
        if context.agents().iter().any(AgentHandle::hears_datagrams) {
            wanted.insert(echoes::TOPIC.to_owned());
        }
        {
            let Some(net) = net.upgrade() else { return };
            let Some(bridge) = net.bridge() else { return };
            for topic in followed.difference(&wanted) {
                bridge.unsubscribe(topic).await;
            }
            let mut now = BTreeSet::new();
            for topic in wanted {
                if followed.contains(&topic) {
                    now.insert(topic);
                    continue;
                }
                match bridge.subscribe(&topic).await {
                    Ok(()) => drop(now.insert(topic)),
                    Err(e) => tracing::warn!(
                        "cannot subscribe to {topic} on the network, so only this node's \
                         messages are received: {e}"
                    ),
                }
            }
            followed = now;
        }
        notified.await;
    }
}
