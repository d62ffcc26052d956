//! The handling of the user's commands.

use super::{Node, disconnect};
use crate::book::Book;
use crate::bridge::Command;
use crate::guests::Fault;
use crate::{Identified, Origin};
use std::time::Instant;

impl Node {
    pub(super) fn handle_command(&mut self, command: Command) {
        // Sending a reply fails if the caller no longer waits, which does not matter.
        match command {
            Command::Connect(address, reply) => self.dialer.connect(self.id, address, reply),
            Command::Reach(peer, addresses, reply) => {
                self.dialer.reach(peer, addresses, reply);
            }
            Command::Disconnect(peer, reply) => {
                self.dialer.suspend(peer, Instant::now());
                let _ = reply.send(disconnect(&mut self.swarm, peer));
            }
            Command::Add(address, reply) => {
                let _ = reply.send(self.dialer.add(&mut self.swarm, address));
            }
            Command::RemovePeer(peer, reply) => {
                let _ = reply.send(self.dialer.remove_peer(&mut self.swarm, &peer));
            }
            Command::RemoveAddress(address, reply) => {
                let _ = reply.send(self.dialer.remove_address(&mut self.swarm, &address));
            }
            Command::AddressBook(reply) => {
                let _ = reply.send(Book::clone(self.dialer.book()));
            }
            Command::Subscribe(topic, reply) => {
                let _ = reply.send(self.subscribers.subscribe(
                    &mut self.swarm,
                    &mut self.refusals,
                    &topic,
                ));
            }
            Command::Unsubscribe(topic, reply) => {
                let _ = reply.send(self.subscribers.unsubscribe(&mut self.swarm, &topic));
            }
            Command::Guests(reply) => {
                drop(reply.send(self.subscribers.list_guests(&mut self.swarm, &mut self.refusals)))
            }
            Command::Listen(address, reply) => {
                drop(reply.send(self.listeners.listen(&mut self.swarm, address, Origin::Added)))
            }
            Command::StopListening(id) => drop(self.swarm.remove_listener(id)),
            Command::UseRelays(relays, reply) => {
                self.relays.use_relays(&mut self.swarm, relays, Instant::now());
                let _ = reply.send(());
            }
            Command::Listeners(reply) => {
                drop(reply.send(self.listeners.list(self.relays.waiting())))
            }
            Command::Identified(reply) => {
                let now = |it: &Identified| Identified {
                    wanted: self.dialer.book().is_wanted(&it.peer),
                    ..it.clone()
                };
                drop(reply.send(self.identified.values().map(now).collect()));
            }
            Command::OpenRaw(peer, protocol, reply) => {
                self.swarm.behaviour_mut().raw.open(peer, protocol, reply);
            }
            Command::TryOnce(peer, addresses) => {
                self.direct_dials.try_once(&mut self.swarm, peer, addresses)
            }
            Command::Learn(addresses) => {
                for (peer, address) in &addresses {
                    self.dialer.learn_address(&mut self.swarm, *peer, address);
                }
            }
            Command::Reject(author, topic, why) => {
                self.subscribers.tell_guest(
                    &mut self.swarm,
                    &mut self.refusals,
                    author,
                    &topic,
                    Fault::Message,
                    &why,
                );
            }
            // `Node::run` handles it.
            Command::Close(_) => {}
        }
    }
}
