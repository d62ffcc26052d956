//! What other members have and this node lacks, by whether a fact or a waiting event names it. Pure.

use crate::types::Hash;
use std::collections::BTreeSet;
use synod_core::apply::Effect;
use synod_core::blobs::hashes_in;

/// The most hashes that are remembered as not named. Without them, their facts are noticed when all begins anew.
const MAX_UNNAMED: usize = 500_000;

/// A hash is in one of the sets at most.
#[derive(Debug, Default)]
pub(super) struct Lacking {
    /// All facts have to be read to know.
    pub(super) unjudged: BTreeSet<Hash>,
    /// It is enough to follow the changes.
    unnamed: BTreeSet<Hash>,
    pub(super) wanted: BTreeSet<Hash>,
    /// Named, and the last fetch has failed.
    pub(super) failed: BTreeSet<Hash>,
}

impl Lacking {
    pub(super) fn is_empty(&self) -> bool {
        self.unjudged.is_empty() && self.unnamed.is_empty() && self.count_named() == 0
    }

    pub(super) fn count_named(&self) -> usize {
        self.wanted.len() + self.failed.len()
    }

    /// Notes that a member has it.
    pub(super) fn hear(&mut self, hash: Hash) {
        if self.failed.remove(&hash) {
            self.wanted.insert(hash);
        } else if !self.unnamed.contains(&hash) && !self.wanted.contains(&hash) {
            self.unjudged.insert(hash);
        }
    }

    pub(super) fn follow(&mut self, effect: &Effect) {
        match effect {
            Effect::Asserted { fact, .. }
            | Effect::Emitted { event: fact }
            | Effect::Noted { note: fact } => {
                let named = hashes_in(fact).map(Hash);
                self.wanted
                    .extend(named.filter(|it| self.unnamed.remove(it) || self.unjudged.remove(it)));
            }
            // Another fact may still name it.
            Effect::Retracted { fact, .. } => {
                let freed = hashes_in(fact).map(Hash);
                self.unjudged
                    .extend(freed.filter(|it| self.wanted.remove(it) || self.failed.remove(it)));
            }
        }
    }

    /// Follows changes that are no longer known.
    pub(super) fn skip(&mut self) {
        for set in [&mut self.unnamed, &mut self.wanted, &mut self.failed] {
            self.unjudged.append(set);
        }
    }

    /// Takes those of the unjudged ones that facts name.
    pub(super) fn judge(&mut self, mut named: BTreeSet<Hash>) {
        if self.unnamed.len() > MAX_UNNAMED {
            self.unnamed.clear();
        }
        self.unnamed.extend(std::mem::take(&mut self.unjudged).difference(&named));
        self.wanted.append(&mut named);
    }

    /// Forgets what the members will list again. What has failed stays, unless all of them can.
    pub(super) fn begin_anew(&mut self, is_all_reached: bool) {
        self.unnamed.clear();
        if is_all_reached {
            self.failed.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::kb::Indicator;
    use synod_term::Term;

    #[test]
    fn only_what_a_member_has_and_a_fact_names_is_wanted() {
        let [early, late, other] = [1, 2, 3].map(|n| Hash([n; 32]));
        let (predicate, order) = (Indicator::new("scan", 1), 0);
        let fact = |hash: Hash| {
            Term::structure("scan", [Term::string(hash.to_string())]).encode().unwrap().into()
        };
        let asserted =
            |hash| Effect::Asserted { predicate: predicate.clone(), order, fact: fact(hash) };
        let mut lacking = Lacking::default();
        [early, late].into_iter().for_each(|hash| lacking.hear(hash));
        lacking.judge([early].into());
        lacking.hear(late);
        assert_eq!((&lacking.wanted, lacking.unjudged.len()), (&[early].into(), 0));
        [late, other].into_iter().for_each(|hash| lacking.follow(&asserted(hash)));
        assert_eq!(lacking.wanted, [early, late].into());
        lacking.follow(&Effect::Retracted {
            predicate: predicate.clone(),
            order,
            fact: fact(early),
        });
        assert_eq!((&lacking.wanted, &lacking.unjudged), (&[late].into(), &[early].into()));
        lacking.skip();
        assert_eq!((lacking.count_named(), lacking.unjudged.len()), (0, 2));
    }
}
