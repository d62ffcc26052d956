//! The node's capabilities, as programs see them.

use futures_util::future::BoxFuture;
use std::fs::File;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::pin::Pin;
use synod_api::ErrorBody;
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::tunnel::Origin;
use synod_udp_shim::{AgentDatagram, Unsent};

/// The answer of a capability.
pub type Solving = Pin<Box<dyn Future<Output = Result<Term, ErrorBody>> + Send>>;

/// The capabilities of a node, as programs see them.
pub trait Capabilities: Send + Sync {
    /// Solves a goal for an agent, with a file that its program has named and may read.
    fn solve(&self, agent: &str, space: &Space, goal: Term, file: Option<File>) -> Solving;

    /// Where a datagram for a multicast group comes from, if a tunnel of this node carries it.
    fn origin(&self, space: &Space, multicast: SocketAddrV4, source: Ipv4Addr) -> Option<Origin>;

    /// Whether some member may append datagrams to a space, if that can be known.
    fn may_order(&self, space: &Space) -> Option<bool>;

    /// Sends datagrams of a space's agent through tunnels, in their order. Returns those that were given up.
    fn send_datagrams<'a>(
        &'a self,
        space: &'a Space,
        datagrams: &'a [AgentDatagram],
    ) -> BoxFuture<'a, Vec<Unsent>>;
}
