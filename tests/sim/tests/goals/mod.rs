//! Goals, simulated: the real state machine with models of engines, clients and a space. `SEED=n` repeats a run.
//!
//! In every run, each transaction takes effect at most once and each acknowledged one exactly once, reads are fresh, other
//! systems are not called twice, every goal ends, and the bounds of the queue, the engines and the memory hold.

mod clients;
mod engine;
mod runs;
mod space;
mod world;

use crate::goals::world::{Event, Faults, World};
use engine::{BYTES, Habit, Job, Work};
use synod_agent_core::goals::Settings;
use synod_api::Code;
use synod_sim::rng::Rng;
use synod_sim::{Seed, seeds};

const SECOND: u64 = 1_000_000;
/// A user who sends short goals beside all others.
const BOB: u64 = 1_000_000;

fn job(user: u64, work: Work, habit: Habit) -> Job {
    Job { agent: 0, user, work, habit, is_numbered: false }
}

fn pick<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.below(all.len() as u64) as usize]
}

/// Returns the longest time that the requests of some users have taken, all of which must have succeeded.
fn longest(world: &World, of: impl Fn(u64) -> bool) -> u64 {
    let own = world.requests.iter().filter(|it| of(world.jobs[it.job].user));
    let time = |it: &clients::Request| match it.end {
        Some((time, None)) => time,
        _ => panic!("{it:?} has failed"),
    };
    own.map(time).max().unwrap()
}

fn random_job(rng: &mut Rng, agents: u64, keys: u64) -> Job {
    let (key, count) = (rng.below(keys), pick(rng, &[0, 3, 40, 1_100]));
    let work = pick(
        rng,
        &[Work::Add(key), Work::Add(key), Work::Add(key), Work::Peek(key), Work::Get(key)],
    );
    let work = if rng.one_in(20) { Work::Count(count) } else { work };
    let habits = [
        Habit::Slow(30_000 + rng.below(300_000)),
        Habit::Asleep(300_000),
        Habit::Calls(1 + rng.below(3) as u32),
        Habit::Posts,
        Habit::Grows(rng.below(6) * BYTES),
        Habit::Crashes,
    ];
    let habit = if rng.one_in(6) { pick(rng, &habits) } else { Habit::Plain };
    let is_numbered = matches!(work, Work::Add(_)) && rng.one_in(2);
    Job { agent: rng.below(agents), user: rng.below(5), work, habit, is_numbered }
}

#[test]
fn goals_happen_once_and_end_whatever_fails() {
    let (mut committed, mut unknown) = (0, 0);
    for seed in seeds(30) {
        let (_seed, mut rng) = (Seed(seed), Rng::new(!seed));
        let settings = Settings {
            processors: pick(&mut rng, &[2, 4]),
            max_engines: pick(&mut rng, &[4, 8, 64]),
            max_goals: pick(&mut rng, &[40, 8192]),
            max_memory: pick(&mut rng, &[0, 0, 5 * BYTES, 12 * BYTES]),
        };
        let mut world = World::new(seed, settings);
        let mut rate = || pick(&mut rng, &[0, 8, 40]);
        world.faults = Faults {
            space: rate(),
            engines: rate(),
            leaves: rate(),
            copies: rate(),
            resends: true,
        };
        (world.agents, world.kinds_of_rights) = (1 + rng.below(3), 1 + rng.below(2));
        (world.has_modules, world.conditions.is_contended) = (rng.one_in(5), rng.one_in(5));
        if rng.one_in(2) {
            world.slow_down(20_000);
        }
        let (keys, mut at) = (pick(&mut rng, &[2, 30, 10_000]), 0);
        for _ in 0..300 {
            at += if rng.one_in(12) { rng.below(200_000) } else { rng.below(300) };
            let job = random_job(&mut rng, world.agents, keys);
            if let Work::Add(key) | Work::Peek(key) | Work::Get(key) = job.work
                && rng.one_in(if matches!(job.work, Work::Add(_)) { 40 } else { 4 })
            {
                world.after(at, Event::WriteElsewhere(key));
            }
            if rng.one_in(150) {
                world.after(at, Event::Deploy);
            }
            world.plan(at, job);
        }
        world.run();
        committed += world.space.done.len();
        unknown += world
            .requests
            .iter()
            .filter(|it| matches!(it.end, Some((_, Some(Code::Unknown)))))
            .count();
    }
    println!("{committed} transactions were committed, and {unknown} had an unknown outcome");
}

#[test]
fn short_goals_are_served_beside_any_number_of_slow_ones() {
    let (slow, asleep) = (Habit::Slow(5 * SECOND), Habit::Asleep(5 * SECOND));
    for (users, work, habit, max_memory) in [
        (1, Work::Get(0), asleep, 0),
        (1, Work::Add(0), slow, 8 * BYTES),
        (100, Work::Get(0), slow, 8 * BYTES),
        (100, Work::Get(0), asleep, 0),
        (100, Work::Add(0), asleep, 0),
    ] {
        let mut world = World::new(0, Settings { max_goals: 150, ..Settings::new(2, max_memory) });
        (0..200).for_each(|n| world.plan(n, job(n % users, work, habit)));
        for n in 1..20 {
            let work = if n % 2 == 0 { Work::Add(1) } else { Work::Get(1) };
            world.plan(n * SECOND / 2, job(BOB, work, Habit::Plain));
        }
        world.run();
        let time = longest(&world, |user| user == BOB);
        assert!(time < SECOND / 2, "{time} µs beside {users} users with {work:?} and {habit:?}");
    }
}

#[test]
fn a_slow_goal_gets_an_engine_beside_a_user_who_wants_all() {
    let mut world = World::new(0, Settings::new(2, 0));
    (0..200).for_each(|n| world.plan(n, job(0, Work::Get(0), Habit::Asleep(25 * SECOND))));
    world.plan(20 * SECOND, job(BOB, Work::Get(0), Habit::Asleep(SECOND)));
    world.run();
    assert!(longest(&world, |user| user == BOB) < 2 * SECOND);
}

#[test]
fn goals_that_call_each_other_do_not_wait_for_each_other() {
    for (agents, max_memory) in [(1, 0), (2, 0), (1, 6 * BYTES), (2, 6 * BYTES)] {
        let mut world = World::new(0, Settings { max_engines: 4, ..Settings::new(2, max_memory) });
        world.agents = agents;
        // The first one shows how deep calls go.
        world.plan(0, job(0, Work::Get(0), Habit::Calls(3)));
        for n in 0..30 {
            world.plan(
                2 * SECOND,
                Job { agent: n % agents, ..job(n % 7, Work::Get(0), Habit::Calls(3)) },
            );
        }
        world.run();
        longest(&world, |_| true);
    }
}

#[test]
fn a_burst_shares_exchanges_and_commits() {
    let mut world = World::new(0, Settings::new(2, 0));
    for n in 0..2_000 {
        world.plan(n, job(n, if n % 2 == 0 { Work::Add(0) } else { Work::Get(0) }, Habit::Plain));
    }
    world.run();
    longest(&world, |_| true);
    assert!(world.space.commits < 40 && world.exchanges < 80, "{} runs", world.exchanges);
}

#[test]
fn the_engines_that_a_write_and_its_readers_need_stay_for_the_next_write() {
    let mut world = World::new(0, Settings::new(2, 0));
    for at in (0..20).map(|n| n * 3 * SECOND) {
        world.plan(at, job(BOB, Work::Add(0), Habit::Plain));
        (0..150).for_each(|user| world.plan(at + 1, job(user, Work::Get(0), Habit::Plain)));
    }
    world.run();
    longest(&world, |_| true);
    assert_eq!(world.starts, 3);
}

#[test]
fn one_engine_waits_for_a_goal_however_long_that_takes() {
    let mut world = World::new(0, Settings::new(2, 0));
    for at in [0, 500 * SECOND] {
        (0..150).for_each(|user| world.plan(at, job(user, Work::Get(0), Habit::Plain)));
    }
    world.plan(250 * SECOND, job(BOB, Work::Add(0), Habit::Plain));
    world.run();
    longest(&world, |_| true);
    // Two for the first reads, none for the write, and one more for the last reads.
    assert_eq!(world.starts, 3);
}

#[test]
fn on_a_slow_link_a_transaction_waits_for_no_commit_but_its_own() {
    // With modules, and to answer without a write, it also needs the leader's index.
    for (has_modules, rounds) in [(false, 1), (true, 2)] {
        let mut world = World::new(0, Settings::new(2, 0));
        world.slow_down(50_000);
        world.has_modules = has_modules;
        (0..2).for_each(|n| world.plan(n, job(BOB, Work::Add(n), Habit::Plain)));
        for n in 2..500 {
            let work = if n % 5 == 0 { Work::Peek(0) } else { Work::Add(n) };
            world.plan(SECOND + n * 300, job(n, work, Habit::Plain));
        }
        world.run();
        assert!(longest(&world, |user| user != BOB) < rounds * 55_000);
    }
}
