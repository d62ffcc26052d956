//! The predicates that are watched on this node. Each change of them has to be reported, so an agent does not combine
//! handlers into one command if one of them would hide a change of another.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_core::kb::Indicator;

/// The number of watches for each filter.
#[derive(Debug, Default)]
pub struct Watched(Mutex<BTreeMap<Filter, usize>>);

/// Selects the changes that are reported.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Filter {
    /// The predicate; all, if there is none.
    predicate: Option<Indicator>,
    /// An agent whose changes are not reported.
    except: Option<String>,
}

/// A watch, which ends when this is dropped.
#[derive(Debug)]
pub struct Watch {
    all: Arc<Watched>,
    filter: Filter,
}

impl Watched {
    /// Watches a predicate, or all, except for the changes of one agent.
    pub fn watch(self: &Arc<Self>, predicate: Option<Indicator>, except: Option<&str>) -> Watch {
        let filter = Filter { predicate, except: except.map(str::to_owned) };
        *self.0.lock().entry(filter.clone()).or_default() += 1;
        Watch { all: Arc::clone(self), filter }
    }

    /// Returns those of an agent's declared predicates for which changes by this agent are reported.
    pub fn among(&self, declared: &BTreeSet<Indicator>, by: &str) -> Vec<Indicator> {
        let all = self.0.lock();
        let mut watched = BTreeSet::new();
        for filter in all.keys().filter(|filter| filter.except.as_deref() != Some(by)) {
            match &filter.predicate {
                Some(predicate) => watched.extend(declared.get(predicate)),
                None => return declared.iter().cloned().collect(),
            }
        }
        watched.into_iter().cloned().collect()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut all = self.all.0.lock();
        if let Some(watchers) = all.get_mut(&self.filter) {
            *watchers -= 1;
            if *watchers == 0 {
                all.remove(&self.filter);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_watched_is_known_until_the_last_one_goes() {
        let of = |name: &str| Indicator::new(name, 1);
        let (all, declared) = (Arc::new(Watched::default()), BTreeSet::from([of("a"), of("b")]));
        assert!(all.among(&declared, "x").is_empty());
        let (first, second) = (all.watch(Some(of("a")), None), all.watch(Some(of("a")), Some("x")));
        let elsewhere = all.watch(Some(of("c")), None);
        drop(first);
        assert!(all.among(&declared, "x").is_empty(), "the changes by x are not reported");
        assert_eq!(all.among(&declared, "y"), [of("a")]);
        drop((second, elsewhere));
        assert!(all.among(&declared, "y").is_empty());
        let everything = all.watch(None, None);
        assert_eq!(all.among(&declared, "x"), [of("a"), of("b")]);
        drop(everything);
        assert!(all.0.lock().is_empty());
    }
}
