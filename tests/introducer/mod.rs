//! Tests of how nodes are found: the introducer, and the verbs for listeners and the log of peers.

mod nodes;
mod peer_verbs;
mod stock;

use crate::world::World;
use serde_json::Value;

/// Returns the lines that a verb prints with `--json`.
fn json_of(world: &World, args: &[&str]) -> Vec<Value> {
    let printed = world.run_ok(args.iter().chain(&["--json"]));
    printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns the first line of `synod peer own`.
fn address_of(world: &World) -> String {
    world.run_ok(["peer", "own"]).lines().next().unwrap().to_owned()
}

/// Splits an address into its place and its peer's id.
fn split(address: &str) -> (&str, &str) {
    address.split_once("/p2p/").unwrap()
}
