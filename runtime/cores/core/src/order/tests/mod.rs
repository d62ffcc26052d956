//! Tests of Raft: a sole voter, scripts with a few members, and simulated failures of disks and the network.

#![expect(
    clippy::disallowed_methods,
    reason = "tests read and rewrite files, and take options from the environment"
)]

mod check;
mod commit_broadcast;
mod faults;
mod hostile;
mod leadership;
mod log;
mod member;
mod recovery;
mod script;
mod sim;
mod sole;
mod start;
mod trace;
mod wire;
