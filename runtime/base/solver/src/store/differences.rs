//! `dif/2`: pairs of terms that must never become equal.
//!
//! Two terms become equal only when all bindings of their unifier have been made. So it is enough to watch one of these: a
//! variable, or two if the binding is between variables. When a watched variable is bound, the pair is looked at anew. It then
//! is equal, or can never be, or gets another watch. Backtracking removes the watches like the cells.

use super::{Cell, Store};
use crate::stop::Beyond;
use ahash::{HashMap, HashSet};

#[derive(Clone, Copy, Debug)]
struct Watch {
    variable: u32,
    /// The watch of the same variable that was added before this one.
    earlier: Option<u32>,
    pair: [Cell; 2],
    /// The address of a variable that is bound once the pair has been looked at anew. Two watches of one binding share it.
    flag: u32,
}

/// How many watches there are, and how many pairs wait.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    watches: u32,
    pub(super) pending: u32,
}

#[derive(Debug, Default)]
pub(super) struct Differences {
    watches: Vec<Watch>,
    /// The last watch of each variable.
    last: HashMap<u32, u32>,
    pending: u32,
}

impl Differences {
    pub(super) fn count(&self) -> Count {
        // Each watch has a cell, and their addresses have this type.
        Count { watches: self.watches.len() as u32, pending: self.pending }
    }

    #[inline]
    pub(super) fn return_to(&mut self, count: Count) {
        self.pending = count.pending;
        while self.watches.len() > count.watches as usize
            && let Some(watch) = self.watches.pop()
        {
            match watch.earlier {
                Some(earlier) => self.last.insert(watch.variable, earlier),
                None => self.last.remove(&watch.variable),
            };
        }
    }

    fn watch(&mut self, variable: u32, pair: [Cell; 2], flag: u32) {
        let earlier = self.last.insert(variable, self.watches.len() as u32);
        self.watches.push(Watch { variable, earlier, pair, flag });
    }
}

/// What is known of two terms.
enum Relation {
    Equal,
    Apart,
    /// They are equal only after this variable has got this value.
    Open(u32, Cell),
}

fn relation(store: &mut Store, [a, b]: [Cell; 2]) -> Result<Relation, Beyond> {
    let level = store.level();
    let relation = match (store.unify_freely(a, b)?, store.trail.get(level.trail)) {
        (false, _) => Relation::Apart,
        (true, None) => Relation::Equal,
        (true, Some(first)) => Relation::Open(*first, store.at(*first)),
    };
    store.return_to(level);
    Ok(relation)
}

/// `dif/2`.
pub(crate) fn differ(store: &mut Store, pair: [Cell; 2]) -> Result<bool, Beyond> {
    let (variable, value) = match relation(store, pair)? {
        Relation::Equal => return Ok(false),
        Relation::Apart => return Ok(true),
        Relation::Open(variable, value) => (variable, value),
    };
    let flag = store.variables(1)?;
    store.differences.watch(variable, pair, flag);
    if let Cell::Variable(other) = value {
        store.differences.watch(other, pair, flag);
    }
    store.differences.pending += 1;
    Ok(true)
}

/// Whether all pairs can still differ after the bindings from a position of the trail on.
pub(super) fn wake(store: &mut Store, from: usize) -> Result<bool, Beyond> {
    for position in from..store.trail.len() {
        let mut next = store.differences.last.get(&store.trail[position]).copied();
        while let Some(watch) = next.map(|n| store.differences.watches[n as usize]) {
            next = watch.earlier;
            if is_waiting(store, &watch) {
                store.bind(watch.flag, Cell::Integer(0));
                store.differences.pending -= 1;
                if !differ(store, watch.pair)? {
                    return Ok(false);
                }
            }
        }
    }
    Ok(true)
}

fn is_waiting(store: &Store, watch: &Watch) -> bool {
    store.at(watch.flag) == Cell::Variable(watch.flag)
}

/// Returns the pairs that may still become equal. A variable without a watch may have set a waiting pair apart.
fn open_pairs(store: &mut Store) -> Result<Vec<[Cell; 2]>, Beyond> {
    let mut open = Vec::new();
    for n in 0..store.differences.watches.len() {
        let watch = store.differences.watches[n];
        if is_waiting(store, &watch) && matches!(relation(store, watch.pair)?, Relation::Open(..)) {
            open.push(watch.pair);
        }
    }
    Ok(open)
}

/// Whether any constraint is left.
pub(crate) fn has_any(store: &mut Store) -> Result<bool, Beyond> {
    Ok(store.differences.pending > 0 && !open_pairs(store)?.is_empty())
}

/// Whether a term has a variable of a constraint.
pub(crate) fn constrain(store: &mut Store, term: Cell) -> Result<bool, Beyond> {
    if store.differences.pending == 0 {
        return Ok(false);
    }
    let address = |cell: Cell| if let Cell::Variable(at) = cell { Some(at) } else { None };
    let own: HashSet<u32> = store.variables_of(term)?.into_iter().filter_map(address).collect();
    if own.is_empty() {
        return Ok(false);
    }
    for side in open_pairs(store)?.into_iter().flatten() {
        if store.variables_of(side)?.into_iter().filter_map(address).any(|at| own.contains(&at)) {
            return Ok(true);
        }
    }
    Ok(false)
}
