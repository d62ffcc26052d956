//! A capacity of which no caller gets more than is left for the others.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Pool(Mutex<Taken>);

#[derive(Debug)]
struct Taken {
    free: usize,
    by_caller: BTreeMap<String, usize>,
}

/// What a request has of a pool, until this is dropped.
#[derive(Debug)]
pub(super) struct Portion {
    pool: Arc<Pool>,
    caller: Option<String>,
    amount: usize,
}

impl Pool {
    pub(super) fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Taken { free: capacity, by_caller: BTreeMap::new() })))
    }

    /// Takes an amount, unless the caller would then have more than is free. Without a caller, all can be taken.
    pub(super) fn take(self: &Arc<Self>, caller: Option<&str>, amount: usize) -> Option<Portion> {
        let mut taken = self.0.lock();
        let free = taken.free.checked_sub(amount)?;
        if let Some(caller) = caller {
            let own = taken.by_caller.get(caller).copied().unwrap_or(0) + amount;
            if own > free.max(amount) {
                return None;
            }
            taken.by_caller.insert(caller.to_owned(), own);
        }
        taken.free = free;
        Some(Portion { pool: Arc::clone(self), caller: caller.map(str::to_owned), amount })
    }
}

impl Drop for Portion {
    fn drop(&mut self) {
        let mut taken = self.pool.0.lock();
        taken.free += self.amount;
        let Some(caller) = &self.caller else { return };
        match taken.by_caller.get_mut(caller) {
            Some(own) if *own > self.amount => *own -= self.amount,
            _ => drop(taken.by_caller.remove(caller)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_caller_gets_half_of_what_is_left() {
        let pool = Pool::new(16);
        let all = |caller| std::iter::from_fn(|| pool.take(caller, 1)).collect::<Vec<_>>();
        let (ada, bob, others) = (all(Some("ada")), all(Some("bob")), all(None));
        assert_eq!([ada.len(), bob.len(), others.len()], [8, 4, 4]);
        drop((ada, bob, others));
        assert_eq!(all(Some("ada")).len(), 8);
        assert!(pool.0.lock().by_caller.is_empty());
    }
}
