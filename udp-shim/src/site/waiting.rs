//! Datagrams that wait until it is known which device has sent them. From a guessed alias they would leave a wrong address
//! in the caches of all who hear them.

use crate::tunnel::{Carried, Reason};

/// Datagrams in one queue, and their bytes, at most.
const MAX_WAITING: usize = 1024;
const MAX_WAITING_BYTES: usize = 2 << 20;

/// A datagram that owns its payload.
#[derive(Debug)]
pub struct Waited(Carried<'static>, Box<[u8]>);

impl Waited {
    /// The datagram.
    pub fn carried(&self) -> Carried<'_> {
        Carried { bytes: &self.1, ..self.0 }
    }
}

/// Datagrams in the order of their arrival, each with what it waits for.
#[derive(Debug)]
pub struct Waiting<K> {
    all: Vec<(K, Waited)>,
    bytes: usize,
}

impl<K> Default for Waiting<K> {
    fn default() -> Self {
        Self { all: Vec::new(), bytes: 0 }
    }
}

impl<K> Waiting<K> {
    /// Adds a datagram, unless the queue is full.
    pub fn push(&mut self, key: K, datagram: &Carried<'_>) -> Result<(), Reason> {
        let Carried { source, to, ttl, bytes } = *datagram;
        if self.all.len() >= MAX_WAITING || self.bytes + bytes.len() > MAX_WAITING_BYTES {
            return Err(Reason::Queue);
        }
        self.bytes += bytes.len();
        self.all.push((key, Waited(Carried { source, to, ttl, bytes: &[] }, bytes.into())));
        Ok(())
    }

    /// Takes the datagrams whose wait is over.
    pub fn take(&mut self, is_over: impl Fn(&K, &Carried<'_>) -> bool) -> Vec<(K, Waited)> {
        let taken: Vec<_> =
            self.all.extract_if(.., |(key, one)| is_over(key, &one.carried())).collect();
        self.bytes -= taken.iter().map(|(_, one)| one.1.len()).sum::<usize>();
        taken
    }
}
