//! Completed tables, what each has read, and which of them a write or the memory budget drops.
//!
//! Tables that were completed together are a *unit*. A unit has read facts by the keys that transactions are validated by,
//! and may have used older units. It is dropped with each of these.

use bytes::Bytes;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use synod_core::kb::key::{self, Key, Keyer};
use synod_core::kb::{Indicator, Kb, Reads};
use synod_core::transaction::View;
use synod_term::{Term, shape};

/// The memory that a unit takes beside its tables and calls, that a table takes beside its goal and answers, that a call
/// takes beside its goal, and that the use of another unit takes. In bytes, with the indexes.
const UNIT_BYTES: usize = 320;
const TABLE_BYTES: usize = 192;
const CALL_BYTES: usize = 224;
const USE_BYTES: usize = 48;
/// What the allocator takes for a block beside its content.
const BLOCK_BYTES: usize = 24;

/// The number of a unit. A unit uses only units with lower numbers.
pub(super) type UnitId = u64;

/// An encoded goal, and the values of its variables in each answer.
pub(super) type Table = (Bytes, Vec<Term>);

/// A call of a replicated predicate.
#[derive(Debug)]
pub(super) struct FactCall {
    pub(super) predicate: Indicator,
    pub(super) reads: Reads,
    pub(super) goal: Bytes,
}

impl FactCall {
    pub(super) fn new(kb: &Kb, goal: &[u8]) -> Option<Self> {
        let predicate = Indicator::of(goal)?;
        let reads = kb.plan(&predicate, goal).reads;
        Some(Self { predicate, reads, goal: Bytes::copy_from_slice(goal) })
    }

    /// The keys that the call reads. The first one determines the others.
    pub(super) fn keys(&self) -> impl Iterator<Item = u64> {
        let (whole, keys) = match &self.reads {
            Reads::Whole(whole) => (Some(*whole), None),
            Reads::Keys(_, keys) => (None, Some(keys)),
        };
        whole.into_iter().chain(keys.into_iter().flat_map(|it| it.iter())).map(|Key(key)| key)
    }
}

#[derive(Debug)]
pub(super) struct Unit {
    pub(super) goals: Vec<Bytes>,
    pub(super) calls: Vec<FactCall>,
    pub(super) uses: Vec<UnitId>,
    users: BTreeSet<UnitId>,
    bytes: usize,
    used_at: u64,
}

/// The kept tables of an engine. All of them hold for what the running goal sees.
#[derive(Debug, Default)]
pub(super) struct Kept {
    answers: HashMap<Bytes, (UnitId, Vec<Term>)>,
    units: BTreeMap<UnitId, Unit>,
    /// Each key with each unit that has read it.
    readers: BTreeSet<(u64, UnitId)>,
    bytes: usize,
    /// Advances with each use, and numbers the units.
    clock: u64,
    /// The keys that the view has written, and the units that have read any of them, also through other units.
    own_keys: HashSet<u64>,
    private: BTreeSet<UnitId>,
    /// The units whose reads the view still has to note, and those whose reads it has.
    used: BTreeSet<UnitId>,
    noted: HashSet<UnitId>,
}

impl Kept {
    /// Returns the unit and the answers of a goal, and counts the unit as read.
    pub(super) fn get(&mut self, goal: &[u8]) -> Option<(UnitId, Vec<Term>)> {
        let (id, answers) = self.answers.get(goal)?.clone();
        self.take_up(id).then_some((id, answers))
    }

    /// Counts a unit as read. Returns false if it has been dropped.
    pub(super) fn take_up(&mut self, id: UnitId) -> bool {
        let Some(unit) = self.units.get_mut(&id) else { return false };
        self.clock += 1;
        unit.used_at = self.clock;
        self.used.insert(id);
        true
    }

    /// Adds a unit, unless one that it has used is gone.
    pub(super) fn insert(
        &mut self,
        tables: Vec<Table>,
        calls: Vec<FactCall>,
        uses: Vec<UnitId>,
    ) -> Option<UnitId> {
        if !self.has_all(&uses) {
            return None;
        }
        self.clock += 1;
        let id = self.clock;
        let mut bytes = UNIT_BYTES + USE_BYTES * uses.len();
        let mut is_private = uses.iter().any(|used| self.private.contains(used));
        for used in &uses {
            self.units.entry(*used).and_modify(|it| _ = it.users.insert(id));
        }
        for call in &calls {
            bytes += CALL_BYTES + call.goal.len();
            is_private |= call.keys().any(|key| self.own_keys.contains(&key));
            self.readers.extend(call.keys().map(|key| (key, id)));
        }
        let mut goals = Vec::with_capacity(tables.len());
        for (goal, mut answers) in tables {
            answers.shrink_to_fit();
            bytes += TABLE_BYTES + goal.len() + size_of_terms(&answers);
            // A component may hold a table again that an older unit has. Either is right as long as it is there.
            self.answers.insert(goal.clone(), (id, answers));
            goals.push(goal);
        }
        self.private.extend(is_private.then_some(id));
        self.bytes += bytes;
        let users = BTreeSet::new();
        self.units.insert(id, Unit { goals, calls, uses, users, bytes, used_at: id });
        Some(id)
    }

    pub(super) fn has_all<'a>(&self, ids: impl IntoIterator<Item = &'a UnitId>) -> bool {
        ids.into_iter().all(|id| self.units.contains_key(id))
    }

    /// Notes in the view what the used units have read. Most goals never need that, so it is left until one does, or
    /// until a unit may be dropped.
    pub(super) fn note_reads(&mut self, view: &mut View) {
        let mut open = Vec::from_iter(std::mem::take(&mut self.used));
        while let Some(id) = open.pop() {
            let Some(unit) = self.units.get(&id).filter(|_| self.noted.insert(id)) else {
                continue;
            };
            unit.calls.iter().for_each(|it| view.record_reads(&it.predicate, it.reads, &it.goal));
            open.extend(&unit.uses);
        }
    }

    /// Drops the units that may have read a fact. `is_own` says that the view has written it, and not a commit.
    pub(super) fn written(&mut self, kb: &Kb, of: &Indicator, fact: &[u8], is_own: bool) {
        if !is_own && self.units.is_empty() {
            return;
        }
        let mut keys = vec![key::whole(of).0];
        let declared = kb.predicate(of).map_or(&[][..], |it| it.declared());
        for place in std::iter::once(&1).chain(declared) {
            // The numbers of ordered arguments are no places.
            let Some(argument) = shape::argument(fact, *place as usize) else { continue };
            keys.extend(
                Keyer::new(kb.keyed_as(of), *place).written(argument).iter().map(|key| key.0),
            );
        }
        let readers = keys.iter().flat_map(|key| self.readers.range((*key, 0)..=(*key, u64::MAX)));
        self.drop_units(readers.map(|(_, id)| *id).collect());
        if is_own {
            self.own_keys.extend(keys);
        }
    }

    pub(super) fn has_private(&self) -> bool {
        !self.private.is_empty()
    }

    /// Drops the units that have seen writes of the view.
    pub(super) fn drop_private(&mut self) {
        self.drop_units(self.private.iter().copied().collect());
    }

    /// Follows the change to a view without reads and writes.
    pub(super) fn begin_view(&mut self) {
        self.drop_private();
        // To clear a large set would take each later goal as long.
        (self.own_keys, self.used, self.noted) = Default::default();
    }

    pub(super) fn clear(&mut self) {
        let own_keys = std::mem::take(&mut self.own_keys);
        *self = Self { clock: self.clock, own_keys, ..Self::default() };
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Drops the units that were used longest ago, down to three quarters of a budget, so that this is seldom needed.
    pub(super) fn shrink(&mut self, budget: usize) {
        let goal = budget / 4 * 3;
        let mut order = Vec::with_capacity(self.units.len());
        // The use of a unit is a use of all that it rests on.
        let mut inherited: HashMap<UnitId, u64> = HashMap::new();
        for (id, unit) in self.units.iter().rev() {
            let used_at = unit.used_at.max(inherited.remove(id).unwrap_or(0));
            for used in &unit.uses {
                let known = inherited.entry(*used).or_default();
                *known = used_at.max(*known);
            }
            // A unit that could not stay by itself must not displace the others.
            order.push((unit.bytes <= goal, used_at, Reverse(*id)));
        }
        order.sort_unstable();
        for (fits, _, Reverse(id)) in order {
            if self.bytes <= if fits { goal } else { 0 } {
                break;
            }
            self.drop_units(vec![id]);
        }
    }

    fn drop_units(&mut self, mut open: Vec<UnitId>) {
        while let Some(id) = open.pop() {
            let Some(unit) = self.units.remove(&id) else { continue };
            for goal in &unit.goals {
                if self.answers.get(goal).is_some_and(|(owner, _)| *owner == id) {
                    self.answers.remove(goal);
                }
            }
            unit.calls
                .iter()
                .flat_map(FactCall::keys)
                .for_each(|key| _ = self.readers.remove(&(key, id)));
            for used in &unit.uses {
                self.units.entry(*used).and_modify(|it| _ = it.users.remove(&id));
            }
            self.private.remove(&id);
            self.bytes -= unit.bytes;
            open.extend(unit.users);
        }
    }

    /// Returns a number that all later units exceed.
    pub(super) fn last_id(&self) -> UnitId {
        self.clock
    }

    /// Returns the later units that hold for the replica, oldest first.
    pub(super) fn shared_after(&self, id: UnitId) -> impl Iterator<Item = (UnitId, &Unit)> {
        let later = self.units.range(id + 1..).map(|(id, unit)| (*id, unit));
        later.filter(|(id, _)| !self.private.contains(id))
    }

    pub(super) fn answers_of(&self, goal: &[u8]) -> Option<&[Term]> {
        self.answers.get(goal).map(|(_, answers)| answers.as_slice())
    }
}

/// Returns about how many bytes of memory some terms take.
fn size_of_terms(terms: &[Term]) -> usize {
    let (mut bytes, mut open) = (0, Vec::from_iter(terms));
    while let Some(term) = open.pop() {
        bytes += size_of::<Term>();
        bytes += match term {
            Term::Integer(_) | Term::Float(_) | Term::Var(_) => 0,
            Term::Atom(text) | Term::String(text) => BLOCK_BYTES + text.len(),
            Term::Compound(name, _) => 2 * BLOCK_BYTES + name.len(),
            Term::List(_) | Term::Partial(..) => BLOCK_BYTES,
            Term::Big(n) => BLOCK_BYTES + n.bits() as usize / 8,
            Term::Rational(n) => {
                4 * BLOCK_BYTES + (n.numerator().bits() + n.denominator().bits()) as usize / 8
            }
        };
        open.extend(term.parts());
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fact(first: i64) -> Vec<u8> {
        Term::structure("p", [Term::Integer(first)]).encode().unwrap()
    }

    /// Adds a table that has read `p(First)`.
    fn add(kept: &mut Kept, kb: &Kb, name: &'static str, first: i64, uses: &[UnitId]) -> UnitId {
        let calls = vec![FactCall::new(kb, &fact(first)).unwrap()];
        kept.insert(vec![(name.into(), vec![Term::EMPTY; 100])], calls, uses.to_vec()).unwrap()
    }

    fn names(kept: &Kept) -> String {
        let goals = kept.units.values().flat_map(|unit| &unit.goals);
        goals.map(|goal| String::from_utf8_lossy(goal)).collect()
    }

    #[test]
    fn a_write_drops_its_readers_and_their_users() {
        let (mut kb, mut kept, p) = (Kb::replica(), Kept::default(), Indicator::new("p", 1));
        kb.define(&p);
        let a = add(&mut kept, &kb, "a", 1, &[]);
        add(&mut kept, &kb, "b", 2, &[a]);
        add(&mut kept, &kb, "c", 3, &[]);
        kept.written(&kb, &p, &fact(4), false);
        assert_eq!(names(&kept), "abc");
        kept.written(&kb, &p, &fact(1), true);
        assert_eq!(names(&kept), "c");
        let a = add(&mut kept, &kb, "a", 1, &[]);
        add(&mut kept, &kb, "b", 2, &[a]);
        add(&mut kept, &kb, "d", 4, &[]);
        kept.begin_view();
        assert_eq!(names(&kept), "cd", "the others have seen a write that may not commit");
        kept.written(&kb, &p, &Term::structure("p", [Term::Var(0)]).encode().unwrap(), false);
        assert!(kept.answers.is_empty() && kept.readers.is_empty() && kept.bytes == 0);
    }

    #[test]
    fn the_budget_drops_what_was_used_longest_ago_and_nothing_that_a_newer_table_needs() {
        let (kb, mut kept) = (Kb::replica(), Kept::default());
        let a = add(&mut kept, &kb, "a", 1, &[]);
        add(&mut kept, &kb, "b", 2, &[a]);
        add(&mut kept, &kb, "c", 3, &[]);
        add(&mut kept, &kb, "d", 4, &[]);
        kept.get(b"b").unwrap();
        let budget = kept.bytes() - 1;
        kept.insert(vec![("huge".into(), vec![Term::EMPTY; 1000])], vec![], vec![]).unwrap();
        kept.shrink(budget);
        assert_eq!(names(&kept), "ab");
    }
}
