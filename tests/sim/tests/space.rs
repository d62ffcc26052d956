//! Simulation of a space over several nodes, which run the core's own state machines on simulated disks.
//!
//! The network loses, delays and duplicates frames and is partitioned, clocks disagree, disks are full or lose what was
//! not synced, and nodes crash, join, are promoted, demoted and removed, and lose their disks. Meanwhile clients write and read,
//! and repeat requests whose outcome they do not know. In the end there are no more faults, and the space must recover.
//!
//! In some scenarios most voters are lost and one goes on alone, disks lose synced data, states are corrupted, or nodes
//! are paused while single links are slow. In one, an agent handles the events of the clients.
//!
//! `SEED=n` runs that seed alone and prints what happens. `SEEDS=n` runs that many.

mod agents;
mod branch;
mod check;
mod clients;
mod corruption;
mod costs;
mod data_loss;
mod faults;
mod final_checks;
mod network;
mod node;
mod observers;
mod open;
mod pauses;
mod recovery;
mod requests;
mod serving;
mod shell;
mod snapshots;
mod world;

use check::Counts;
use synod_core::time::Time;
use synod_sim::Seed;
use world::{Scenario, World};

/// How often each event must happen over all seeds, so that the test cannot pass without testing anything.
const LEAST: &[(&str, u64)] = &[
    ("elections", 150),
    ("levels raised", 20),
    ("crashes", 300),
    ("crashes in recovery", 10),
    ("torn writes", 30),
    ("waits for room", 40),
    ("partitions", 150),
    ("one-way cuts", 80),
    ("isolations", 10),
    ("unknowns", 400),
    ("copies", 300),
    ("conflicts", 500),
    ("committed", 8_000),
    ("reads", 2_000),
    ("operations checked", 5_000),
    ("snapshots installed", 30),
    ("compacted", 300),
    ("forwarded", 5_000),
    ("joins", 80),
    ("changes of members", 500),
    ("late copies about members", 50),
    ("removed nodes refused", 5),
    ("notified of removal", 20),
    ("duplicated frames", 1_000),
    ("checkpoints", 500),
    ("gossip received", 10_000),
    ("false answers", 30),
    ("false answers detected", 50),
    ("pieces written", 5_000),
    ("observers checked", 100),
    ("observers cut off", 20),
    ("observers restarted", 10),
    ("observers' answers", 100),
    ("observers' requests", 1_000),
    ("observers' snapshots", 20),
];

/// The same where majorities are lost.
const LEAST_RECOVERED: &[(&str, u64)] = &[
    ("majorities lost", 10),
    ("recoveries", 8),
    ("generations", 10),
    ("lost nodes returned", 15),
    ("notified of a recovery", 20),
    ("notices by a newer generation", 5),
    ("notices to an older generation", 5),
    ("acknowledged and lost", 1),
    ("operations checked", 2_000),
];

/// The same where disks lose synced data.
const LEAST_DATA_LOSS: &[(&str, u64)] = &[
    ("old copies", 3),
    ("shortened logs found", 2),
    ("damaged logs", 4),
    ("lost logs", 2),
    ("rejoined", 10),
    ("operations checked", 2_000),
];

/// The same where states are corrupted.
const LEAST_CORRUPTION: &[(&str, u64)] = &[
    ("states corrupted", 10),
    ("rebuilt", 6),
    ("states requested", 3),
    ("states received", 3),
    ("operations checked", 2_000),
];

/// The same where an agent runs.
const LEAST_AGENTS: &[(&str, u64)] = &[
    ("events handled", 5_000),
    ("changes handled", 200),
    ("conflicts of handlers", 100),
    ("engines died", 700),
    ("letters", 400),
    ("letters handled", 100),
    ("timers", 1_000),
    ("scheduled events", 200),
    ("results", 200),
    ("retries", 100),
    ("cancellations", 50),
    ("activities that wait their turn", 10),
    ("gaps", 3),
    ("agents paused", 30),
    ("takeovers", 100),
    ("claims by the holder", 100),
];

fn is_alone() -> bool {
    std::env::var_os("SEED").is_some()
}

/// Runs a simulation for each seed. Returns how often each event happened.
fn run_seeds(seeds: u64, world: impl Fn(u64) -> World) -> Counts {
    let mut counts = Counts::new();
    for seed in synod_sim::seeds(seeds) {
        let _seed = Seed(seed);
        let mut world = world(seed);
        world.is_printed = is_alone();
        world.run();
        *counts.entry("seeds").or_default() += 1;
        for (what, n) in world.checker.counts {
            *counts.entry(what).or_default() += n;
        }
    }
    println!("{} seeds, {} steps: {counts:#?}", counts["seeds"], counts["steps"]);
    counts
}

fn assert_enough(counts: &Counts, least: &[(&str, u64)]) {
    if !is_alone() && std::env::var_os("SEEDS").is_none() {
        let few: Vec<_> =
            least.iter().filter(|(what, least)| counts.get(what).unwrap_or(&0) < least).collect();
        assert!(few.is_empty(), "too little of {few:?} in {counts:#?}");
    }
}

#[test]
fn a_space_keeps_its_promises_through_storms() {
    let counts = run_seeds(40, |seed| {
        let mut world = World::new(seed);
        world.add_observers(seed, 3);
        world
    });
    assert_enough(&counts, LEAST);
}

#[test]
fn a_state_that_is_wrong_is_found_and_made_right() {
    let counts = run_seeds(6, |seed| World::with(seed, Scenario::CorruptionOnly));
    let count = |what| counts.get(what).copied().unwrap_or(0);
    let corrupted = [count("leaders corrupted"), count("followers corrupted")];
    assert_eq!(count("rebuilt"), corrupted[0] + corrupted[1]);
    assert!(is_alone() || corrupted.iter().all(|&n| n >= 5), "{corrupted:?}");
}

#[test]
fn who_goes_on_alone_keeps_what_it_has_and_nobody_is_of_two_minds() {
    let counts = run_seeds(14, |seed| World::with(seed, Scenario::LostMajority));
    assert_enough(&counts, LEAST_RECOVERED);
}

#[test]
fn who_forgets_votes_no_more_and_nothing_acknowledged_is_lost() {
    let counts = run_seeds(60, |seed| World::with(seed, Scenario::DataLoss));
    assert_enough(&counts, LEAST_DATA_LOSS);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn who_is_wrong_in_a_storm_serves_nobody_until_it_is_right() {
    let counts = run_seeds(14, |seed| World::with(seed, Scenario::Corruption));
    assert_enough(&counts, LEAST_CORRUPTION);
}

#[test]
fn no_read_is_stale_when_nodes_are_paused_and_single_links_are_slow() {
    let counts = run_seeds(20, |seed| World::with(seed, Scenario::Pauses));
    assert_enough(&counts, &[("pauses", 80), ("elections", 60), ("fresh reads", 5_000)]);
}

#[test]
fn an_agent_handles_each_event_once_and_in_order_and_catches_up() {
    let scenario = |seed: u64| if seed % 4 == 3 { Scenario::Pauses } else { Scenario::Faults };
    let counts = run_seeds(36, |seed| World::with(seed, scenario(seed)).with_agents());
    assert_enough(&counts, LEAST_AGENTS);
}

#[test]
fn partitions_keep_the_order_of_each_key_and_spread_evenly() {
    let scenario = |seed: u64| if seed % 2 == 1 { Scenario::Pauses } else { Scenario::Faults };
    let counts = run_seeds(2, |seed| World::after_boots(seed, 2).with_partitions(scenario(seed)));
    let least = [
        ("events handled", 1_000),
        ("partitions claimed", 150),
        ("layouts changed with events ahead", 3),
        ("letters", 50),
        ("spread over five nodes", 1),
    ];
    assert_enough(&counts, &least);
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    for seed in 0..2 {
        let trace = || {
            let mut world = World::new(seed).with_agents();
            world.trace = Some(String::new());
            world.add_observers(seed, 3);
            world.run();
            world.trace.unwrap()
        };
        let first = trace();
        assert!(first.lines().count() > 1_000, "only {} lines", first.lines().count());
        assert!(first == trace(), "seed {seed}");
    }
}

/// Compares what 200 observers cost the leader with what three cost. `cargo test --release -p synod-sim --test sim --
/// a_leaders_work --ignored --nocapture` prints the figures.
#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_leaders_work_does_not_grow_with_those_who_follow() {
    let [few, many] = [3, 200].map(|observers| {
        let mut world = World::new(7);
        world.add_observers(7, observers);
        let (from, until) = (Time::from_millis(5_000), Time::from_millis(20_000));
        let (cost, commands) = world.run_without_faults(from, until);
        let per = |n: u64| n as f64 / commands as f64;
        let (frames, bytes) = (per(cost.frames), per(cost.bytes));
        let step_micros = cost.time.as_secs_f64() * 1e6 / cost.timed as f64;
        let micros = step_micros * per(cost.steps);
        println!(
            "{observers:>3} observers: {commands} commands, each {frames:.2} frames, {bytes:.0} bytes, \
             {micros:.1} us at the leader"
        );
        assert!(commands > 300, "{commands}");
        let pieces = world.checker.counts.get("pieces written").copied().unwrap_or(0);
        assert!(pieces > observers as u64 * 50, "{pieces} pieces");
        [frames, bytes, micros]
    });
    let ratios: Vec<f64> = few.iter().zip(many).map(|(few, many)| many / few).collect();
    println!("frames {:.3}, bytes {:.3}, time {:.3} times", ratios[0], ratios[1], ratios[2]);
    // The time depends on the machine, and is only printed.
    assert!(ratios[0] <= 1.2 && ratios[1] <= 1.2, "{ratios:?}");
}
