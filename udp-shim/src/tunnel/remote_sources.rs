//! Sources on a peer's side that applications here see by their own addresses, and whose replies the tunnel carries.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// Sources of one peer, at most. Another one replaces the one that was idle for longest.
pub const MAX_REMOTE_SOURCES: usize = 1024;

/// Each source, and when it was last used.
#[derive(Clone, Debug, Default)]
pub(super) struct RemoteSources(BTreeMap<SocketAddr, Duration>);

impl RemoteSources {
    /// Registers a source that has sent or received a datagram.
    pub(super) fn add(&mut self, now: Duration, source: SocketAddr) {
        if self.0.len() >= MAX_REMOTE_SOURCES && !self.0.contains_key(&source) {
            let longest =
                self.0.iter().min_by_key(|(_, last_used)| **last_used).map(|(source, _)| *source);
            longest.and_then(|source| self.0.remove(&source));
        }
        let last_used = self.0.entry(source).or_default();
        *last_used = now.max(*last_used);
    }

    /// When a source was last used; none if it is unknown.
    pub(super) fn last_used(&self, source: SocketAddr) -> Option<Duration> {
        self.0.get(&source).copied()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = SocketAddr> {
        self.0.keys().copied()
    }

    /// Forgets the sources that were idle for this long.
    pub(super) fn expire(&mut self, now: Duration, idle: Duration) {
        self.0.retain(|_, last_used| now.saturating_sub(*last_used) < idle);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_room_for_so_many_and_the_latest_stay() {
        let source = |port: u16| SocketAddr::from(([192, 0, 2, 1], port));
        let mut sources = RemoteSources::default();
        for n in 0..=MAX_REMOTE_SOURCES as u16 {
            sources.add(Duration::from_secs(n.into()), source(n));
        }
        assert_eq!((sources.0.len(), sources.last_used(source(0))), (MAX_REMOTE_SOURCES, None));
        sources.expire(Duration::from_secs(MAX_REMOTE_SOURCES as u64), Duration::from_secs(10));
        assert_eq!(sources.0.len(), 10);
    }
}
