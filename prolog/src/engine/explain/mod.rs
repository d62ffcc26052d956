//! The host's half of the interpreter (`lib/synod_explain.pl`): it keeps what that tells, and makes proofs, traces and the
//! places of failures of it. All this happens in a [`copy`] of the engine.

pub(super) mod copy;
pub(super) mod parts;
pub(super) mod place;
pub(super) mod proof;
pub(super) mod tables;
pub(super) mod text;
pub(super) mod trace;
pub(super) mod tree;
