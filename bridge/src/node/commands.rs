//! The handling of the user's commands.

use super::Node;
use super::dialing::{Dial, Lookup};
use crate::book::split_peer_id;
use crate::bridge::{Command, ConnectError};
use crate::guests::Fault;
use crate::policy::Target;
use crate::{Identified, Origin};
use libp2p::{Multiaddr, PeerId};
use std::time::Instant;
use tokio::sync::oneshot;

impl Node {
    pub(super) fn handle_command(&mut self, command: Command) {
        // Sending a reply fails if the caller no longer waits, which does not matter.
        match command {
            Command::Connect(address, reply) => self.connect(address, reply),
            Command::Reach(peer, addresses, reply) => {
                self.policy.reset(&Target::Peer(peer));
                self.resolve(Lookup::Dial(Dial::Peer(peer, addresses.clone(), reply)), addresses);
            }
            Command::Disconnect(peer, reply) => {
                self.policy.suspend(peer, Instant::now());
                let _ = reply.send(self.disconnect(peer));
            }
            Command::Add(address, reply) => {
                let added = self.book.add(&address);
                if let Ok(peer) = &added {
                    let target = peer.map_or_else(|| Target::Seed(address), Target::Peer);
                    self.policy.reset(&target);
                    self.handle_book_change();
                }
                let _ = reply.send(added);
            }
            Command::RemovePeer(peer, reply) => {
                let was_known = self.book.remove_peer(&peer);
                self.swarm.behaviour_mut().kad.remove_peer(&peer);
                self.handle_book_change();
                let _ = reply.send(was_known);
            }
            Command::RemoveAddress(address, reply) => {
                let was_known = self.book.remove_address(&address);
                self.handle_book_change();
                let _ = reply.send(was_known);
            }
            Command::AddressBook(reply) => {
                let _ = reply.send(self.book.clone());
            }
            Command::Subscribe(topic, reply) => {
                let _ = reply.send(self.subscribe(&topic));
            }
            Command::Unsubscribe(topic, reply) => {
                let _ = reply.send(self.unsubscribe(&topic));
            }
            Command::Guests(reply) => drop(reply.send(self.list_guests())),
            Command::Listen(address, reply) => {
                drop(reply.send(self.listen(address, Origin::Added)))
            }
            Command::StopListening(id) => drop(self.swarm.remove_listener(id)),
            Command::UseRelays(relays, reply) => {
                self.use_relays(relays, Instant::now());
                let _ = reply.send(());
            }
            Command::Listeners(reply) => drop(reply.send(self.list_listeners())),
            Command::Identified(reply) => {
                let now =
                    |it: &Identified| Identified { wanted: self.is_wanted(&it.peer), ..it.clone() };
                drop(reply.send(self.identified.values().map(now).collect()));
            }
            Command::OpenRaw(peer, protocol, reply) => {
                self.swarm.behaviour_mut().raw.open(peer, protocol, reply);
            }
            Command::TryOnce(peer, addresses) => self.try_once(peer, addresses),
            Command::Learn(addresses) => {
                addresses.iter().for_each(|(peer, address)| self.learn_address(*peer, address));
            }
            Command::Reject(author, topic, why) => {
                self.tell_guest(author, &topic, Fault::Message, &why);
            }
            // `Node::run` handles it.
            Command::Close(_) => {}
        }
    }

    fn connect(
        &mut self,
        address: Multiaddr,
        reply: oneshot::Sender<Result<PeerId, ConnectError>>,
    ) {
        if let Some(peer) = split_peer_id(&address).1 {
            self.policy.reset(&Target::Peer(peer));
            if peer == self.id {
                let why = ConnectError::OWN_ADDRESS.to_owned();
                let _ = reply.send(Err(ConnectError::Failed { address, why }));
                return;
            }
        }
        self.resolve(Lookup::Dial(Dial::Address(address.clone(), reply)), vec![address]);
    }
}
