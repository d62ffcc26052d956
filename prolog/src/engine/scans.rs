//! Counts the facts that calls look at, and those that match. Calls of facts begin and go on in many places, also within
//! the checks of invariants, and all on the machine's thread. So the counts belong to that thread.

use std::cell::RefCell;
use synod_core::kb::Indicator;
use synod_term::Term;

/// The most kinds of calls that are counted for one run.
const MAX_KINDS: usize = 32;

thread_local! {
    static COUNTS: RefCell<Vec<Count>> = const { RefCell::new(Vec::new()) };
}

/// The calls of a predicate that have values for the same arguments.
#[derive(Debug)]
pub(super) struct Count {
    pub(super) predicate: Indicator,
    /// A bit for each of those arguments, the lowest for the first.
    pub(super) given: u32,
    pub(super) sums: Sums,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Sums {
    pub(super) scanned: u64,
    pub(super) matched: u64,
    /// Whether the engine has built an index of its own for them, so that they scan no longer.
    pub(super) lacks_key: bool,
}

/// Returns the bits of the arguments for which a goal has values.
pub(super) fn given_in(goal: &Term) -> u32 {
    let arguments = (0..u32::BITS).zip(goal.parts());
    arguments.filter(|(_, it)| !matches!(it, Term::Var(_))).map(|(n, _)| 1 << n).sum()
}

/// Adds to the counts of a kind of call.
pub(super) fn add(all: &mut Vec<Count>, predicate: &Indicator, given: u32, more: Sums) {
    match all.iter().position(|it| it.given == given && it.predicate == *predicate) {
        Some(at) => {
            let sums = &mut all[at].sums;
            sums.scanned += more.scanned;
            sums.matched += more.matched;
            sums.lacks_key |= more.lacks_key;
        }
        None if all.len() < MAX_KINDS && (more.scanned > 0 || more.lacks_key) => {
            all.push(Count { predicate: predicate.clone(), given, sums: more })
        }
        None => {}
    }
}

/// Counts facts for the running handler or goal.
pub(super) fn note(predicate: &Indicator, given: u32, more: Sums) {
    COUNTS.with_borrow_mut(|all| add(all, predicate, given, more));
}

/// Takes what was counted since the last time.
pub(super) fn drain(each: impl FnMut(Count)) {
    COUNTS.with_borrow_mut(|all| all.drain(..).for_each(each));
}
