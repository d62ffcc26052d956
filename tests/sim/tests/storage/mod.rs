//! Tests of facts, states, logs and snapshots, against the reference models and on the simulated disk.

mod apply;
mod cddl;
mod damage;
mod formats;
mod full;
mod kb;
mod log;
mod model;
mod snapshot;
mod support;
