//! Tests of real nodes: the program as users start it, with its engines and its disk.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a test that cannot go on has failed")]

#[path = "../support/nodes/mod.rs"]
mod nodes;
#[path = "../support/mod.rs"]
mod support;

#[cfg(all(feature = "backup", feature = "erasure"))]
mod agenda;
#[cfg(feature = "backup")]
mod backups;
#[cfg(feature = "backup")]
mod backups_whole;
mod bursts;
mod calls;
mod chaos;
mod charges;
mod check;
#[cfg(feature = "web")]
mod clients;
mod clocks;
mod cluster;
#[cfg(feature = "web")]
mod console;
mod contention;
mod copies;
mod crash;
mod cron;
mod datagram_answers;
mod datagrams;
mod dead_disk;
mod deaths;
mod default_space;
mod deploy_compare;
mod deploy_plans;
mod deploy_strict;
mod disk;
mod distant;
mod engines;
#[cfg(feature = "erasure")]
mod erasure;
#[cfg(feature = "erasure")]
mod erasure_behind;
#[cfg(feature = "erasure")]
mod erasure_keys;
#[cfg(feature = "erasure")]
mod erasure_left;
#[cfg(feature = "erasure")]
mod erasure_runs;
mod examples;
mod exports;
mod first_events;
mod founding;
mod full_disk;
mod group;
mod groups;
#[cfg(feature = "tunnels")]
mod hazards;
mod holders;
mod hostile;
mod hostile_peer;
#[cfg(feature = "tunnels")]
mod hostile_tunnel;
#[cfg(feature = "tunnels")]
mod hosts;
mod http;
mod ids;
mod import;
mod import_revisions;
mod invariants;
#[cfg(feature = "tunnels")]
mod ipv6;
mod kept;
#[cfg(feature = "erasure")]
mod kept_tables;
#[cfg(all(feature = "mesh", feature = "tunnels"))]
mod lans;
mod letters;
mod levels;
mod life;
mod live;
mod members;
#[cfg(all(feature = "mesh", feature = "tunnels"))]
mod mesh;
#[cfg(all(feature = "mesh", feature = "tunnels"))]
mod mesh_hazards;
#[cfg(all(feature = "mesh", feature = "tunnels"))]
mod mesh_hosts;
mod migrations;
mod min_index;
#[cfg(feature = "tunnels")]
mod mirrored;
mod modules;
mod monitoring;
#[cfg(feature = "tunnels")]
mod multicast_apps;
#[cfg(feature = "groups")]
mod named_groups;
mod observers;
#[cfg(feature = "tunnels")]
mod ordered;
mod outside;
mod partitions;
mod pauses;
mod peers;
mod placing;
#[cfg(feature = "tunnels")]
mod privileges;
mod programs;
mod provider;
#[path = "../cli/pty.rs"]
#[allow(dead_code, reason = "another test binary uses the rest of it")]
mod pty;
mod readiness;
mod rebuild;
mod rebuild_calls;
mod rebuild_history;
mod rebuild_running;
mod rebuild_swap;
mod rebuild_unsent;
mod rebuild_writers;
mod recover;
mod rejoin;
mod remote_context;
mod remote_imports;
#[cfg(feature = "web")]
mod replicas;
mod settings;
// Releases have every capability.
#[cfg(feature = "tunnels")]
mod released;
mod reload;
mod repeated_calls;
mod replay;
mod replies;
mod resent;
mod restores;
mod retention;
mod retention_settings;
mod rights;
mod rollbacks;
#[cfg(all(
    feature = "backup",
    feature = "files",
    feature = "mesh",
    feature = "tunnels",
    feature = "web"
))]
mod scenario;
mod schema;
mod signed;
#[cfg(all(feature = "files", feature = "introducer", feature = "mesh", feature = "tunnels"))]
mod slow_links;
mod spellings;
#[cfg(feature = "tunnels")]
mod stock_apps;
mod stored;
mod story;
mod stream;
mod switches;
mod table_damage;
mod tables;
mod timers;
mod together;
#[cfg(feature = "tunnels")]
mod tunnel_broadcast;
#[cfg(feature = "tunnels")]
mod tunnel_tcp;
#[cfg(all(feature = "mesh", feature = "tunnels"))]
mod tunnel_udp;
#[cfg(feature = "tunnels")]
mod tunnels;
mod upgrade;
mod versions;
#[cfg(feature = "web")]
mod web;
mod why;
mod workflow_verbs;
mod workflows;
mod world;
