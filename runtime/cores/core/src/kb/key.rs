//! Keys: what a call reads and what a fact writes, as 64-bit numbers.
//!
//! Keys have two uses: the facts of a predicate are *indexed* under the keys that they write, and a transaction is
//! *validated* by the stamps of the keys that it read. So the index cannot find a fact that validation would miss.
//!
//! For an indexed argument, a fact writes and a call reads these keys:
//!
//! | argument | a fact with it writes | a call with it reads |
//! |---|---|---|
//! | variable | `Unbound` | the whole predicate |
//! | ground | `Ground(bytes)`, and `Functor` if compound | `Ground(bytes)`, `Open` if compound, `Unbound` |
//! | compound with variables | `Functor`, `Open` | `Functor`, `Unbound` |
//!
//! Every write also raises the predicate's `Whole`. A key is 63 bits of a BLAKE3 hash. A collision can cause an
//! unnecessary conflict, but never hide one. Keys are those of the normal form, so all spellings of a term share them.
//!
//! The first argument of every predicate is indexed, and further ones that programs declare. A call that is looked up
//! by a declared argument also reads `Declared`, which nothing writes. It tells validation to check whether the space
//! already kept stamps of that argument at the time of the call.

use super::Indicator;
use std::hash::{BuildHasher, Hasher};
use synod_term::{shape, spelling};

/// A key: the hash of a predicate, of one of its arguments, or of a value of that argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(pub u64);

/// The maximum number of keys of one argument of a fact or a call.
const MAX_KEYS: usize = 4;

/// The keys of one argument, stored inline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Keys {
    keys: [u64; MAX_KEYS],
    len: u8,
}

impl Keys {
    /// No keys.
    pub const NONE: Self = Self { keys: [0; MAX_KEYS], len: 0 };

    fn of(keys: &[Key]) -> Self {
        let mut all = Self::NONE;
        for (slot, key) in all.keys.iter_mut().zip(keys) {
            *slot = key.0;
        }
        all.len = keys.len().min(MAX_KEYS) as u8;
        all
    }

    /// Adds a key.
    pub(crate) fn and(mut self, key: Key) -> Self {
        if let Some(slot) = self.keys.get_mut(usize::from(self.len)) {
            *slot = key.0;
            self.len += 1;
        }
        self
    }

    /// Iterates over the keys.
    pub fn iter(&self) -> impl Iterator<Item = Key> + '_ {
        self.keys.iter().take(usize::from(self.len)).map(|&key| Key(key))
    }
}

/// How far an argument is bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Binding {
    /// A variable.
    Unbound,
    /// A compound that contains variables.
    Partly,
    /// A term without variables.
    Ground,
}

impl Binding {
    /// How far the encoded term `argument` is bound.
    pub fn of(argument: &[u8]) -> Self {
        if shape::is_ground(argument) {
            Self::Ground
        } else if shape::functor(argument).is_some() {
            Self::Partly
        } else {
            Self::Unbound
        }
    }
}

/// Computes the keys of one argument of a predicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keyer {
    seed: [u8; 8],
    /// The key `Unbound`, which every call with a bound argument reads.
    unbound: Key,
}

const UNBOUND: u8 = 0;
const GROUND: u8 = 1;
const FUNCTOR: u8 = 2;
const OPEN: u8 = 3;

/// The bit that marks the key `Declared`.
const DECLARED: u64 = 1 << 63;

impl Key {
    /// Whether this is the key `Declared` of an argument.
    pub(crate) fn is_declared(self) -> bool {
        self.0 & DECLARED != 0
    }
}

impl Keyer {
    /// Creates a keyer for an argument, counted from 1.
    pub fn new(predicate: &Indicator, argument: u32) -> Self {
        let seed = argument_key(predicate, argument).0.to_le_bytes();
        Self { seed, unbound: key(seed, UNBOUND, &[]) }
    }

    /// The keys that a fact with this argument writes.
    pub fn written(&self, argument: &[u8]) -> Keys {
        let argument = &*spelling::normal(argument);
        match (Binding::of(argument), shape::functor(argument)) {
            (Binding::Ground, None) => Keys::of(&[self.ground(argument)]),
            (Binding::Ground, Some(f)) => {
                Keys::of(&[self.ground(argument), self.functor(FUNCTOR, f)])
            }
            (_, Some(f)) => Keys::of(&[self.functor(OPEN, f), self.functor(FUNCTOR, f)]),
            (_, None) => Keys::of(&[self.unbound]),
        }
    }

    /// The keys that a call with this argument reads; none if the argument is unbound, because the call then reads the
    /// whole predicate.
    pub fn read(&self, argument: &[u8]) -> Keys {
        let unbound = self.unbound;
        let argument = &*spelling::normal(argument);
        match (Binding::of(argument), shape::functor(argument)) {
            (Binding::Ground, None) => Keys::of(&[self.ground(argument), unbound]),
            (Binding::Ground, Some(f)) => {
                Keys::of(&[self.ground(argument), self.functor(OPEN, f), unbound])
            }
            (_, Some(f)) => Keys::of(&[self.functor(FUNCTOR, f), unbound]),
            (_, None) => Keys::NONE,
        }
    }

    /// The key `Declared` of this argument.
    pub(crate) fn declared(&self) -> Key {
        Key(u64::from_le_bytes(self.seed) | DECLARED)
    }

    fn ground(&self, argument: &[u8]) -> Key {
        key(self.seed, GROUND, argument)
    }

    fn functor(&self, kind: u8, (name, arity): (&str, usize)) -> Key {
        key_of([&self.seed, &[kind], &(arity as u64).to_le_bytes(), name.as_bytes()])
    }
}

fn key(seed: [u8; 8], kind: u8, content: &[u8]) -> Key {
    key_of([&seed, &[kind], content])
}

/// The key of some bytes that follow each other.
#[inline]
fn key_of<const N: usize>(parts: [&[u8]; N]) -> Key {
    // Hashing a buffer is several times faster than using a hasher, and most values fit.
    let (mut buffer, mut len) = ([0u8; 128], 0);
    for part in parts {
        let Some(room) = buffer.get_mut(len..len + part.len()) else {
            let mut hasher = blake3::Hasher::new();
            return key_of_hash(
                parts.iter().fold(&mut hasher, |it, part| it.update(part)).finalize(),
            );
        };
        room.copy_from_slice(part);
        len += part.len();
    }
    key_of_hash(blake3::hash(&buffer[..len]))
}

/// The key of a whole predicate.
pub fn whole(predicate: &Indicator) -> Key {
    argument_key(predicate, 0)
}

fn argument_key(predicate: &Indicator, argument: u32) -> Key {
    key_of([&predicate.arity.to_le_bytes(), &argument.to_le_bytes(), predicate.name.as_bytes()])
}

pub(crate) fn key_of_hash(hash: blake3::Hash) -> Key {
    let [a, b, c, d, e, f, g, h, ..] = *hash.as_bytes();
    Key(u64::from_le_bytes([a, b, c, d, e, f, g, h]) & !DECLARED)
}

/// A `HashMap` hasher that uses keys as they are, because they are hashes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KeyHash(u64);

impl BuildHasher for KeyHash {
    type Hasher = Self;

    fn build_hasher(&self) -> Self {
        Self(0)
    }
}

impl Hasher for KeyHash {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.0 = self.0.rotate_left(8) ^ u64::from(byte);
        }
    }

    fn write_u64(&mut self, n: u64) {
        self.0 = n;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::Term;

    fn keyer() -> Keyer {
        Keyer::new(&Indicator::new("p", 2), 1)
    }

    fn encoded(term: &Term) -> Vec<u8> {
        term.encode().unwrap()
    }

    fn meets(written: &Term, read: &Term) -> bool {
        let (written, read) = (keyer().written(&encoded(written)), keyer().read(&encoded(read)));
        read.iter().any(|key| written.iter().any(|w| w == key))
    }

    #[test]
    fn a_read_meets_exactly_the_writes_that_could_match_it() {
        let atom = |name| Term::atom(name);
        let f = |arg| Term::compound("f", vec![arg]).unwrap();
        let g = |arg| Term::compound("g", vec![arg]).unwrap();
        let var = Term::Var(0);
        // The argument in a fact, the argument in a call, and whether the call must see the write.
        let rows = [
            (atom("a"), atom("a"), true),
            (atom("a"), atom("b"), false),
            (var.clone(), atom("a"), true),
            (atom("a"), f(var.clone()), false),
            (f(atom("a")), f(atom("a")), true),
            (f(atom("a")), f(atom("b")), false),
            (f(atom("a")), f(var.clone()), true),
            (f(var.clone()), f(atom("a")), true),
            (f(var.clone()), f(var.clone()), true),
            (f(var.clone()), g(var.clone()), false),
            (var.clone(), f(var.clone()), true),
            (f(var), g(atom("a")), false),
        ];
        for (fact, call, seen) in rows {
            assert_eq!(meets(&fact, &call), seen, "fact {fact:?}, call {call:?}");
        }
    }

    #[test]
    fn a_string_is_a_list_cell_to_a_partial_list() {
        let partial = Term::partial(vec![Term::atom("a")], Term::Var(0));
        assert!(meets(&Term::string("abc"), &partial));
    }

    #[test]
    fn keys_of_two_predicates_and_of_two_arguments_differ() {
        let a = encoded(&Term::atom("a"));
        let all = [("p", 2, 1), ("p", 2, 2), ("p", 3, 1), ("q", 2, 1)];
        let mut keys: Vec<_> = all
            .iter()
            .map(|&(name, arity, n)| Keyer::new(&Indicator::new(name, arity), n).written(&a))
            .flat_map(|keys| keys.iter().collect::<Vec<_>>())
            .collect();
        keys.sort();
        keys.dedup();
        assert_eq!(keys.len(), all.len());
    }
}
