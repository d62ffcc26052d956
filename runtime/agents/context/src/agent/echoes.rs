//! A node's notes of what agents answer. [`synod_agent_core::echoes`] decides what is an echo.

use parking_lot::Mutex;
use std::time::Instant;
use synod_agent_core::echoes::{Note, Notes, Said, Sender, Verdict};
use synod_core::time::Time;
use synod_udp_shim::Recent;

/// The gossip topic of notes, for agents that hear each other through a tunnel.
pub const TOPIC: &str = "synod/echoes/1";
/// Ports of this node's agents that are recognised, at least.
const MAX_PORTS: usize = 4096;

/// The notes of this node and of others.
pub struct Echoes {
    started: Instant,
    notes: Mutex<Notes>,
    own_ports: Mutex<Recent<u16, (), MAX_PORTS>>,
}

impl Default for Echoes {
    fn default() -> Self {
        Self { started: Instant::now(), notes: Mutex::default(), own_ports: Mutex::default() }
    }
}

impl Echoes {
    /// Judges a datagram that an agent of this node is about to send.
    pub fn judge(
        &self,
        sender: &mut Sender,
        datagrams: (Said, Option<Said>),
        stores_nothing: bool,
    ) -> Verdict {
        sender.judge(&mut self.notes.lock(), datagrams, stores_nothing, self.now())
    }

    /// Notes a port from which this node multicasts notes.
    pub fn add_own_port(&self, port: u16) {
        self.own_ports.lock().insert(port, ());
    }

    /// Takes a note that was multicast from a port, or else gossiped. This node's own would come back too late.
    pub fn receive(&self, bytes: &[u8], port: Option<u16>) {
        let is_own = port.is_some_and(|it| self.own_ports.lock().get(&it).is_some());
        if let Some(note) = Note::decode(bytes).filter(|_| !is_own) {
            self.notes.lock().add(note, self.now());
        }
    }

    fn now(&self) -> Time {
        Time::ZERO + self.started.elapsed()
    }
}
