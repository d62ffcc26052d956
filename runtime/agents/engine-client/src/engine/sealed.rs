//! Tells an engine which facts of its base are encrypted.

use synod_core::kb::Indicator;
use synod_core::subject::Declared;
use synod_prolog::frame::{self, SealedFacts};
use synod_space::SpaceSubjects;

/// Returns what an engine has to know of the sealed facts in a base.
pub fn sealed_of(subjects: &SpaceSubjects) -> Option<SealedFacts> {
    if !subjects.is_used() {
        return None;
    }
    // Read first, so that no later change is missed.
    let changes = subjects.changes();
    Some(sealed_facts(&subjects.declared(), changes))
}

/// The same, of a state that does not change any more.
pub fn sealed_facts(declared: &Declared, changes: u64) -> SealedFacts {
    let predicate =
        |of: &Indicator| frame::Predicate { name: of.name.to_string(), arity: of.arity };
    let predicates = declared.all().map(|(of, _)| predicate(of)).collect();
    let arguments = declared.all().map(|(_, arguments)| arguments.to_vec()).collect();
    SealedFacts { predicates, arguments, changes }
}
