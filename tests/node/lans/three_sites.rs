//! From the broadcasts of stock SWI-Prolog at three sites to facts, while the boxes stop and die.

use super::places::Places;
use super::sites::{site, up};
use crate::world::{Process, SYNOD, wait_for};
use std::collections::BTreeSet;
use std::time::Duration;
use synod_bench::Impairment;

const BOXES: [&str; 3] = ["a2", "b2", "c2"];
const PROGRAM: &str = ":- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated(tick/3).
on(datagram(term(tick(Device, N)), Details)) :- memberchk(site(Site), Details), assertz(tick(Site, Device, N)).
";
/// Broadcasts and prints its numbers, except while the file `pause` is there.
const SENDER: &str = "use_module(library(udp_broadcast)),
    udp_broadcast_initialize(ip(239,0,0,2), [method(multicast), scope(s)]),
    between(1, inf, N), sleep(0.02),
    ( exists_file(pause) -> writeln(paused) ; broadcast(udp(s, tick(DEVICE, N))), writeln(N) ), flush_output, fail";

struct Device {
    process: Process,
    /// What it has sent while its box ran.
    sent: BTreeSet<String>,
}

impl Device {
    /// Reads until it has paused, or until it has sent so many more.
    fn follow(&mut self, mut count: usize) {
        loop {
            match self.process.line() {
                line if line == "paused" && count == 0 => return,
                line if line == "paused" => {}
                line => {
                    self.sent.insert(line);
                    count = match count {
                        1 => return,
                        more => more.saturating_sub(1),
                    };
                }
            }
        }
    }
}

/// Starts a box again, which accepts deployments.
fn start(places: &mut Places, host: &str) {
    let mut command = places.inside(host, SYNOD);
    command.args(["up", "--peer", "203.0.113.1:4001", "--accept", "members"]);
    places.start_by(host, command);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn each_broadcast_is_one_fact_with_its_site_while_boxes_stop_and_die() {
    let test =
        "lans::three_sites::each_broadcast_is_one_fact_with_its_site_while_boxes_stop_and_die";
    let hosts = ["a2", "a10", "b2", "b10", "c2", "c10"];
    let Some(mut places) = Places::new(test, &hosts, &["swipl"]) else { return };
    let _link = places.impair(Impairment {
        delay: Duration::from_millis(10),
        loss: 0.01,
        bits_per_second: None,
    });
    up(&mut places, "net");
    BOXES.iter().for_each(|host| start(&mut places, host));
    let ticket = site(&places, "a2", "", "--preset swi --order home --site a");
    site(&places, "b2", &ticket, "--site b");
    site(&places, "c2", &ticket, "--site c");
    let is_whole = |places: &Places| {
        BOXES.iter().all(|it| places.node(it).space("home")["voters_reachable"] == 3)
    };
    wait_for("three voters", || is_whole(&places));
    BOXES.iter().for_each(|host| places.wait_peers(host, 2));
    places.synod("a2", &format!("deploy {}", places.world("a2").program("ticks.pl", PROGRAM)));
    let pause = |places: &Places, n: usize| places.world(hosts[2 * n + 1]).path().join("pause");
    let mut devices = [0, 1, 2].map(|n| {
        let (host, goal) = (hosts[2 * n + 1], SENDER.replace("DEVICE", &BOXES[n][..1]));
        let process = places.script(host, &format!("exec swipl -q -g '{goal}'"));
        Device { process, sent: BTreeSet::new() }
    });
    let ticks = |places: &Places, on: usize, of: usize| {
        let site = &BOXES[of][..1];
        let (_, facts) =
            places.try_synod(BOXES[on], &format!("facts tick(_,{site},_) --local --space home"));
        let number = |it: &str| {
            Some(it.strip_prefix(&format!("tick({site},{site},"))?.strip_suffix(").")?.to_owned())
        };
        facts
            .lines()
            .filter(|it| it.starts_with("tick"))
            .map(|it| number(it).expect(it))
            .collect::<Vec<_>>()
    };
    let wait_all = |places: &Places, on: usize, of: usize, device: &Device| {
        wait_for("the facts", || {
            device.sent.is_subset(&ticks(places, on, of).into_iter().collect())
        });
    };
    for (n, is_killed) in [(0, false), (1, false), (2, false), (0, true)] {
        devices.iter_mut().for_each(|it| it.follow(50));
        // Only the device behind this box is silent meanwhile.
        std::fs::write(pause(&places, n), "").unwrap();
        devices[n].follow(0);
        if is_killed {
            wait_all(&places, n, n, &devices[n]);
            places.take(BOXES[n]).kill();
            let other = (n + 1) % 3;
            devices[other].follow(500);
            wait_all(&places, other, other, &devices[other]);
        } else {
            assert_eq!(places.synod(BOXES[n], "down"), "");
            drop(places.take(BOXES[n]));
        }
        start(&mut places, BOXES[n]);
        wait_for("three voters", || is_whole(&places));
        places.wait_peers(BOXES[n], 2);
        std::fs::remove_file(pause(&places, n)).unwrap();
    }
    devices.iter_mut().for_each(|it| it.follow(50));
    for (n, device) in devices.iter_mut().enumerate() {
        std::fs::write(pause(&places, n), "").unwrap();
        device.follow(0);
    }
    for (on, of) in (0..3).flat_map(|on| (0..3).map(move |of| (on, of))) {
        wait_all(&places, on, of, &devices[of]);
        assert_eq!(ticks(&places, on, of).len(), devices[of].sent.len());
    }
    println!("{:?} datagrams", devices.each_ref().map(|it| it.sent.len()));
}
