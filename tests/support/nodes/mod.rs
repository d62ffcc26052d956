//! The harness for real nodes.
//!
//! A `World` is a data folder, on which a `Node` runs. A `Place` also has a name and an address, on loopback or in a
//! `Namespace`, and starts its node again and again. `spaces` makes nodes members of a space, and a `Cluster` adds the
//! clocks, disks and faults for tests with several threads.

pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod group;
pub(crate) mod namespace;
pub(crate) mod nemesis;
pub(crate) mod sites;
pub(crate) mod spaces;
pub(crate) mod volume;
pub(crate) mod world;
