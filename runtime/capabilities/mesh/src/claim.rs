//! What a member says of itself in the space: its address and its key in a network.
//!
//! ```text
//! '$net'(Network, Node, Address, member(Peer, Key, Bits, Port, Routes, Signature))
//! ```
//! The member signs it with its identity, so that nobody else can speak for it.

use super::plane::Key;
use std::net::{IpAddr, Ipv4Addr};
use synod_api::hex::{fixed, hex};
use synod_bridge::{PeerId, is_signed_by};
use synod_core::kb::{Indicator, key};
use synod_space::Space;
use synod_term::{Term, TermError};
use synod_udp_shim::network::Prefix;

const NAME: &str = "$net";
const ARITY: u32 = 4;
/// What the signature is of, before the space's id and the term without its signature.
const CONTEXT: &[u8] = b"synod private network 1\0";

/// A member of a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) network: String,
    pub(crate) node: String,
    pub(crate) peer: PeerId,
    /// Its address, with the network's range.
    pub(crate) address: Prefix,
    pub(crate) key: Key,
    /// The port at which it expects datagrams.
    pub(crate) port: u16,
    /// Ranges behind it.
    pub(crate) routes: Vec<Prefix>,
    pub(crate) signature: Vec<u8>,
}

/// A claim as it stands in a space.
#[derive(Clone, Debug)]
pub(crate) struct Claimed {
    pub(crate) claim: Claim,
    /// By which it is retracted.
    pub(crate) order: i64,
}

/// The predicate of all claims.
pub(crate) fn predicate() -> Indicator {
    Indicator::new(NAME, ARITY)
}

/// The key that a transaction reads which depends on all claims.
pub(crate) fn read_key() -> u64 {
    key::whole(&predicate()).0
}

/// Reads the claims of a network, in the order of the log, as far as they are signed by whom they are of, and the index of
/// the space. `None` if that is closed.
pub(crate) async fn read_claims(space: &Space, network: &str) -> Option<(u64, Vec<Claimed>)> {
    read_claims_where(space, |name| name == network).await
}

/// As [`read_claims`], of all networks whose names are wanted.
pub(crate) async fn read_claims_where(
    space: &Space,
    is_wanted: impl Fn(&str) -> bool,
) -> Option<(u64, Vec<Claimed>)> {
    let read = space.read_state(|state| {
        let facts = state.kb().predicate(&predicate());
        let facts = facts.into_iter().flat_map(|facts| facts.facts_after(None));
        let facts = facts.map(|(order, fact)| (order, fact.bytes.clone()));
        (state.index(), facts.collect::<Vec<_>>())
    });
    // The space does not wait while signatures are verified.
    let ((index, facts), id) = (read.await?, space.id());
    let claims = facts.into_iter().filter_map(|(order, fact)| {
        let claim = Claim::read(&fact)?;
        (is_wanted(&claim.network) && claim.is_signed(&id)).then_some(Claimed { claim, order })
    });
    Some((index, claims.collect()))
}

impl Claim {
    pub(crate) fn term(&self) -> Term {
        let IpAddr::V4(address) = self.address.address else { return Term::EMPTY };
        let routes = self.routes.iter().map(|route| Term::string(route.to_string())).collect();
        let member = [
            Term::string(self.peer.to_string()),
            Term::string(hex(&self.key)),
            Term::Integer(self.address.bits.into()),
            Term::Integer(self.port.into()),
            Term::list(routes),
            Term::string(hex(&self.signature)),
        ];
        let names = [Term::atom(&*self.network), Term::atom(&*self.node)];
        let [network, node] = names;
        let address = Term::atom(address.to_string());
        Term::structure(NAME, [network, node, address, Term::structure("member", member)])
    }

    pub(crate) fn read(fact: &[u8]) -> Option<Self> {
        let Ok(Term::Compound(_, args)) = Term::decode(fact) else { return None };
        let [Term::Atom(network), Term::Atom(node), Term::Atom(address), Term::Compound(_, member)] =
            args.as_slice()
        else {
            return None;
        };
        let [peer, key, Term::Integer(bits), Term::Integer(port), Term::List(routes), signature] =
            member.as_slice()
        else {
            return None;
        };
        let address: Ipv4Addr = address.parse().ok()?;
        let bits = u8::try_from(*bits).ok().filter(|bits| *bits <= 32)?;
        let routes: Option<Vec<Prefix>> = routes.iter().map(|it| text(it)?.parse().ok()).collect();
        Some(Self {
            network: network.to_string(),
            node: node.to_string(),
            peer: text(peer)?.parse().ok()?,
            address: Prefix { address: address.into(), bits },
            key: fixed(text(key)?)?,
            port: u16::try_from(*port).ok()?,
            routes: routes?,
            signature: fixed::<64>(text(signature)?)?.to_vec(),
        })
    }

    /// The bytes that its signature is of.
    pub(crate) fn statement(&self, space: &[u8; 32]) -> Result<Vec<u8>, TermError> {
        let unsigned = Self { signature: Vec::new(), ..self.clone() };
        Ok([CONTEXT, space, &unsigned.term().encode()?].concat())
    }

    fn is_signed(&self, space: &[u8; 32]) -> bool {
        let statement = self.statement(space);
        statement.is_ok_and(|said| is_signed_by(&self.peer, &said, &self.signature))
    }

    /// Whether an address is its own, or one behind it.
    pub(crate) fn has(&self, address: Ipv4Addr) -> bool {
        let address = IpAddr::from(address);
        self.ip() == address || self.routes.iter().any(|range| range.contains(address))
    }

    /// The address by which it is reached over IPv4.
    pub(crate) fn ip(&self) -> IpAddr {
        self.address.address
    }
}

fn text(term: &Term) -> Option<&str> {
    match term {
        Term::String(text) => Some(text),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

    use super::*;
    use synod_bridge::Identity;

    #[test]
    fn a_claim_is_read_as_it_was_written_and_only_its_member_can_sign_it() {
        let identity = Identity::generate();
        let mut claim = Claim {
            network: "office".to_owned(),
            node: "alpha".to_owned(),
            peer: identity.id(),
            address: "10.1.2.3/24".parse().unwrap(),
            key: [7; 32],
            port: 4242,
            routes: vec!["192.168.5.0/24".parse().unwrap()],
            signature: Vec::new(),
        };
        let space = [1; 32];
        claim.signature = identity.sign(&claim.statement(&space).unwrap());
        let read = Claim::read(&claim.term().encode().unwrap()).unwrap();
        assert_eq!(read, claim);
        assert!(read.is_signed(&space) && !read.is_signed(&[2; 32]));
        let moved = Claim { address: "10.1.2.4/24".parse().unwrap(), ..claim.clone() };
        assert!(!moved.is_signed(&space));
        let forged = Claim { signature: Identity::generate().sign(b"x"), ..claim };
        assert!(!forged.is_signed(&space));
        let other =
            Term::structure(NAME, [Term::atom("a"), Term::atom("b"), Term::EMPTY, Term::EMPTY]);
        assert_eq!(Claim::read(&other.encode().unwrap()), None);
    }
}
