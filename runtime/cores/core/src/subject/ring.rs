//! The keys of all subjects of a space.
//!
//! All members have the same keys without telling each other of new subjects, and can destroy one for good. So the keys
//! are a puncturable pseudorandom function: the leaves of a tree in which the secret of a node gives those of its four
//! children, and no way leads back (Goldreich, Goldwasser and Micali, J. ACM 33(4), 1986). At first only the root's secret
//! is kept. To destroy the key of a leaf, the secrets on the way to it are replaced by those of the branches that turn off.

use data_encoding::BASE64URL_NOPAD;
use std::collections::BTreeMap;
use synod_term::cbor::{Error, Reader, Writer};

const MAGIC: &str = "synod-keys";
const VERSION: u64 = 1;
/// Levels of the tree. A leaf has a number of 64 bits, two for each level.
const HEIGHT: u8 = 32;
const CHILDREN: usize = 4;
const SECRET_BYTES: usize = 16;
/// Bytes of a node in a file: its first leaf, its height and its secret.
const NODE_BYTES: usize = 8 + 1 + SECRET_BYTES;

type Secret = [u8; SECRET_BYTES];

/// The number of a subject's key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyId(pub u64);

/// The key of a subject.
pub(super) type SubjectKey = [u8; 32];

/// The keys of all subjects, except for those that were destroyed.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyRing {
    /// What the numbers of keys depend on besides the subject. It stays.
    salt: [u8; 32],
    /// The nodes whose secrets are known, none below another, by their first leaves.
    nodes: BTreeMap<u64, Node>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Node {
    /// Levels below it.
    height: u8,
    secret: Secret,
}

impl Node {
    fn covers(&self, first: u64, leaf: u64) -> bool {
        self.height == HEIGHT || (leaf - first) >> (2 * self.height) == 0
    }
}

impl std::fmt::Debug for KeyRing {
    /// Shows no secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KeyRing").field("nodes", &self.nodes.len()).finish_non_exhaustive()
    }
}

impl KeyRing {
    /// Creates the keys that follow from a random secret.
    pub fn new(random: [u8; 32]) -> Self {
        let [salt, root] = ["synod 2026 salt of subjects", "synod 2026 keys of subjects"]
            .map(|context| blake3::derive_key(context, &random));
        let mut secret = Secret::default();
        secret.copy_from_slice(&root[..SECRET_BYTES]);
        Self { salt, nodes: BTreeMap::from([(0, Node { height: HEIGHT, secret })]) }
    }

    /// Keys that are not known yet. They seal and open nothing.
    pub fn missing() -> Self {
        Self { salt: [0; 32], nodes: BTreeMap::new() }
    }

    /// Whether the keys are not known yet.
    pub fn is_missing(&self) -> bool {
        self.nodes.is_empty()
    }

    /// What tells these keys from those of another space. It reveals none of them, and stays if some are destroyed.
    pub fn fingerprint(&self) -> u64 {
        first_word(&blake3::keyed_hash(&self.salt, b"fingerprint"))
    }

    /// Returns the number of the key for what is written about a subject now. A subject whose key was destroyed gets
    /// another one.
    pub fn id_of(&self, subject: &[u8]) -> KeyId {
        let subject = &*synod_term::spelling::normal(subject);
        let mut generation = 0u64;
        loop {
            let mut hasher = blake3::Hasher::new_keyed(&self.salt);
            hasher.update(&generation.to_le_bytes()).update(subject);
            let id = KeyId(first_word(&hasher.finalize()));
            if self.find(id).is_some() || self.is_missing() {
                return id;
            }
            generation += 1;
        }
    }

    /// Destroys a key. Returns whether it was there.
    pub fn destroy(&mut self, id: KeyId) -> bool {
        let Some((first, node)) = self.find(id) else { return false };
        self.nodes.remove(&first);
        let (mut first, mut secret) = (first, node.secret);
        for height in (0..node.height).rev() {
            let (children, next) = (self.children(&secret), child_of(id, height));
            for (n, child) in (0..).zip(children) {
                if n != next {
                    let at = first + ((n as u64) << (2 * height));
                    self.nodes.insert(at, Node { height, secret: child });
                }
            }
            first += (next as u64) << (2 * height);
            secret = children[next];
        }
        true
    }

    /// Returns a ring that has only these keys, as far as they are there.
    pub fn only(&self, ids: impl IntoIterator<Item = KeyId>) -> Self {
        let leaf = |id: KeyId| Some((id.0, Node { height: 0, secret: self.leaf(id)? }));
        Self { salt: self.salt, nodes: ids.into_iter().filter_map(leaf).collect() }
    }

    /// Returns the numbers of the keys in a ring from [`KeyRing::only`].
    pub fn ids(&self) -> impl Iterator<Item = KeyId> {
        self.nodes.keys().copied().map(KeyId)
    }

    /// Adds the keys of another part of the same ring.
    pub fn extend(&mut self, other: Self) {
        self.salt = other.salt;
        self.nodes.extend(other.nodes);
    }

    /// Returns a key, unless it was destroyed.
    pub(super) fn key(&self, id: KeyId) -> Option<SubjectKey> {
        let mut key = SubjectKey::default();
        self.expand(&self.leaf(id)?, b'k', &mut key);
        Some(key)
    }

    fn leaf(&self, id: KeyId) -> Option<Secret> {
        let (_, node) = self.find(id)?;
        let path = (0..node.height).rev().map(|height| child_of(id, height));
        Some(path.fold(node.secret, |secret, child| self.children(&secret)[child]))
    }

    fn find(&self, KeyId(leaf): KeyId) -> Option<(u64, Node)> {
        let (first, node) = self.nodes.range(..=leaf).next_back()?;
        node.covers(*first, leaf).then_some((*first, *node))
    }

    fn children(&self, secret: &Secret) -> [Secret; CHILDREN] {
        let mut children = [Secret::default(); CHILDREN];
        self.expand(secret, b'c', children.as_flattened_mut());
        children
    }

    fn expand(&self, secret: &Secret, what: u8, out: &mut [u8]) {
        let mut hasher = blake3::Hasher::new_keyed(&self.salt);
        hasher.update(secret).update(&[what]).finalize_xof().fill(out);
    }

    /// Returns the keys as the content of a file.
    pub fn encode(&self) -> Vec<u8> {
        let mut nodes = Vec::with_capacity(self.nodes.len() * NODE_BYTES);
        for (first, node) in &self.nodes {
            nodes.extend(first.to_be_bytes());
            nodes.push(node.height);
            nodes.extend(node.secret);
        }
        let mut w = Writer::new();
        w.array(5).text(MAGIC).uint(VERSION).bytes(&self.salt).bytes(&nodes);
        let checksum = blake3::hash(w.as_slice());
        w.bytes(checksum.as_bytes());
        w.into_vec()
    }

    /// Returns the keys as text, for a term.
    pub fn to_text(&self) -> String {
        BASE64URL_NOPAD.encode(&self.encode())
    }

    /// Reads what [`KeyRing::to_text`] returns.
    pub fn from_text(text: &str) -> Option<Self> {
        Self::decode(&BASE64URL_NOPAD.decode(text.as_bytes()).ok()?).ok()
    }

    /// Reads what [`KeyRing::encode`] returns.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        r.array_of(5)?;
        if r.text()? != MAGIC {
            return Err(r.invalid("it has no keys"));
        }
        if r.uint()? != VERSION {
            return Err(r.invalid("keys of a newer version of Synod"));
        }
        let (salt, items) = (r.fixed()?, r.bytes()?);
        let checksum = blake3::hash(&bytes[..r.position()]);
        if *checksum.as_bytes() != r.fixed::<32>()? {
            return Err(r.invalid("keys with a wrong checksum"));
        }
        r.end()?;
        let mut nodes = BTreeMap::new();
        for item in items.chunks(NODE_BYTES) {
            let mut first = [0; 8];
            let mut secret = Secret::default();
            let (Some(at), Some(height), Some(of)) = (item.get(..8), item.get(8), item.get(9..))
            else {
                return Err(r.invalid("half a key"));
            };
            if *height > HEIGHT || of.len() != SECRET_BYTES {
                return Err(r.invalid("half a key"));
            }
            first.copy_from_slice(at);
            secret.copy_from_slice(of);
            let first = u64::from_be_bytes(first);
            if first.trailing_zeros() < 2 * u32::from(*height) {
                return Err(r.invalid("a key at no place of the tree"));
            }
            nodes.insert(first, Node { height: *height, secret });
        }
        Ok(Self { salt, nodes })
    }
}

/// Returns which child of a node at `height + 1` leads to a leaf.
fn child_of(KeyId(leaf): KeyId, height: u8) -> usize {
    (leaf >> (2 * height)) as usize % CHILDREN
}

fn first_word(hash: &blake3::Hash) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = *hash.as_bytes();
    u64::from_le_bytes([a, b, c, d, e, f, g, h])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_destroyed_key_is_gone_and_all_others_stay() {
        let whole = KeyRing::new([7; 32]);
        let mut ring = whole.clone();
        let ids: Vec<KeyId> = (0u32..200).map(|n| whole.id_of(&n.to_le_bytes())).collect();
        let (gone, kept) = ids.split_at(100);
        for id in gone {
            assert!(ring.destroy(*id));
            assert!(!ring.destroy(*id));
        }
        let ring = KeyRing::decode(&ring.encode()).unwrap();
        assert!(gone.iter().all(|id| ring.key(*id).is_none()));
        for id in kept {
            assert!(ring.key(*id).is_some());
            assert_eq!(ring.key(*id), whole.key(*id));
        }
        assert_eq!(ring.fingerprint(), whole.fingerprint());
        let mut part = ring.only([gone[0], kept[0]]);
        part.extend(ring.only([kept[1]]));
        let has = |n: usize| part.key(ids[n]) == whole.key(ids[n]);
        assert_eq!([0, 100, 101, 102].map(has), [false, true, true, false]);
        // What is written about the subject later has another key.
        let again = ring.id_of(&0u32.to_le_bytes());
        assert!(again != ids[0] && ring.key(again).is_some());
    }

    #[test]
    fn a_node_at_no_place_of_the_tree_is_refused() {
        let is_read = |(first, height): (u64, u8)| {
            let nodes = BTreeMap::from([(first, Node { height, secret: Secret::default() })]);
            KeyRing::decode(&KeyRing { salt: [0; 32], nodes }.encode()).is_ok()
        };
        assert_eq!([(0, HEIGHT), (4, 1), (u64::MAX, 0)].map(is_read), [true; 3]);
        assert_eq!([(1 << 63, HEIGHT), (2, 1), (u64::MAX, 1)].map(is_read), [false; 3]);
    }

    proptest! {
        #[test]
        fn destroying_keys_in_any_order_leaves_the_same(mut ids in proptest::collection::vec(any::<u64>(), 1..20)) {
            let destroyed = |ids: &[u64]| {
                let mut ring = KeyRing::new([1; 32]);
                for id in ids {
                    ring.destroy(KeyId(*id));
                }
                ring
            };
            let ring = destroyed(&ids);
            ids.reverse();
            prop_assert_eq!(&ring, &destroyed(&ids));
            for id in ids {
                prop_assert!(ring.key(KeyId(id)).is_none());
                for near in [id ^ 1, id ^ (1 << 63)] {
                    prop_assert_eq!(ring.key(KeyId(near)).is_some(), ring.find(KeyId(near)).is_some());
                }
            }
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in proptest::collection::vec(any::<u8>(), 0..100)) {
            drop(KeyRing::decode(&bytes));
        }
    }
}
