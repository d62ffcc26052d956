//! Tests of the shim with real sockets, most of them in network namespaces.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test that cannot go on has failed")]

#[path = "../../../tests/support/mod.rs"]
mod support;

mod batches;
mod broadcast;
mod common;
mod failover;
mod hazards;
mod ipv6;
mod join;
mod mirror;
mod namespace;
mod redirect;
mod repairs;
mod segment;
mod ttl;
