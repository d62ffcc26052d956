//! Changes of more facts than one transaction holds.
//!
//! An import, a migration or a rebuild must take effect at once, and must not hold up other writers while it is prepared. So
//! [`staging`] writes the new facts in batches under other names, checks them against the invariants, and puts them in place
//! with one command, which conflicts if anything that they depend on has changed. [`import`] builds on that, and [`subjects`]
//! encrypts stored facts in batches. The caller stages again after a conflict, and removes a stage that it gives up.

pub mod import;
pub mod invariants;
pub mod staging;
pub mod subjects;
