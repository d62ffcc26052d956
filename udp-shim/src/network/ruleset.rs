//! Digests of the kernel's nftables tables, which change only when a program changes a table.
//!
//! They are read over netlink. What `nft` prints is no basis for a comparison: depending on its version, that has state
//! which packets change, such as the sizes of sets, even with `--stateless`.

use super::netlink::{NFT_GETTABLE, NFTA_TABLE_NAME, attributes, find, push_attribute, request};
use super::state::is_synod_table;
use libc::NLM_F_DUMP;
use rustix::net::netlink::NETFILTER;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;

const NFT_GETCHAIN: u16 = 0xa04;
const NFT_GETRULE: u16 = 0xa07;
const NFTA_TABLE_FLAGS: u16 = 2;
const NFTA_TABLE_HANDLE: u16 = 4;
const NFTA_CHAIN_HANDLE: u16 = 2;
const NFTA_CHAIN_HOOK: u16 = 4;
const NFTA_CHAIN_POLICY: u16 = 5;
const NFTA_RULE_HANDLE: u16 = 3;
const NFTA_RULE_EXPRESSIONS: u16 = 4;
const NFTA_EXPR_NAME: u16 = 1;
/// Bytes of `struct nfgenmsg`, with which each message begins. The first is the family.
const HEADER_BYTES: usize = 4;
/// The expressions whose data changes with the packets that pass them.
const STATEFUL: [&[u8]; 3] = [b"counter\0", b"quota\0", b"last\0"];

/// A table, which may not exist.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Table {
    family: u8,
    /// Its name as the kernel has it, with a zero at the end.
    name: Vec<u8>,
}

impl Table {
    /// One of a tunnel's tables. The family is `ip`, `ip6` or `netdev`.
    pub(super) fn new(family: &str, name: &str) -> Self {
        let family = match family {
            "ip6" => libc::NFPROTO_IPV6,
            "netdev" => libc::NFPROTO_NETDEV,
            _ => libc::NFPROTO_IPV4,
        };
        Self { family: family as u8, name: [name.as_bytes(), &[0]].concat() }
    }

    /// Lists the tables of all families.
    pub(super) fn all() -> io::Result<Vec<Self>> {
        let mut all = Vec::new();
        request(Some(NETFILTER), NFT_GETTABLE, NLM_F_DUMP, &[0; HEADER_BYTES], |body| {
            let name = body.get(HEADER_BYTES..).and_then(|rest| find(rest, NFTA_TABLE_NAME));
            all.extend(name.map(|name| Self { family: body[0], name: name.to_vec() }));
        })?;
        Ok(all)
    }

    pub(super) fn is_synods(&self) -> bool {
        str::from_utf8(&self.name).is_ok_and(|name| is_synod_table(name.trim_end_matches('\0')))
    }

    /// The digest of its flags, chains and rules, or `None` if there is no such table. The elements of sets do not count.
    /// Handles do, since a rule that is added again may have other elements in a set that has no name.
    ///
    /// It is wrong if any table changes while it is read.
    pub(super) fn digest(&self) -> io::Result<Option<u64>> {
        let (mut hasher, mut exists) = (DefaultHasher::new(), false);
        self.dump(NFT_GETTABLE, |table| {
            exists = true;
            [NFTA_TABLE_HANDLE, NFTA_TABLE_FLAGS].map(|kind| find(table, kind)).hash(&mut hasher);
        })?;
        self.dump(NFT_GETCHAIN, |chain| {
            [NFTA_CHAIN_HANDLE, NFTA_CHAIN_POLICY].map(|kind| find(chain, kind)).hash(&mut hasher);
            // The kernel takes an interface that disappears out of a hook. Tunnels follow the interfaces themselves.
            find(chain, NFTA_CHAIN_HOOK).filter(|_| !self.is_synods()).hash(&mut hasher);
        })?;
        self.dump(NFT_GETRULE, |rule| {
            find(rule, NFTA_RULE_HANDLE).hash(&mut hasher);
            // A rule that is replaced keeps its handle.
            for (_, expression) in attributes(find(rule, NFTA_RULE_EXPRESSIONS).unwrap_or_default())
            {
                match find(expression, NFTA_EXPR_NAME) {
                    Some(name) if STATEFUL.contains(&name) => name.hash(&mut hasher),
                    _ => expression.hash(&mut hasher),
                }
            }
        })?;
        Ok(exists.then(|| hasher.finish()))
    }

    /// Passes the attributes of the table, or of each of its chains or rules, to `each`.
    fn dump(&self, kind: u16, mut each: impl FnMut(&[u8])) -> io::Result<()> {
        let mut body = vec![self.family, 0, 0, 0];
        push_attribute(&mut body, NFTA_TABLE_NAME, &self.name);
        // The kernel selects only rules by that name.
        request(Some(NETFILTER), kind, NLM_F_DUMP, &body, |body| {
            let found = body.get(HEADER_BYTES..).unwrap_or_default();
            if find(found, NFTA_TABLE_NAME) == Some(&self.name) {
                each(found);
            }
        })
    }
}
