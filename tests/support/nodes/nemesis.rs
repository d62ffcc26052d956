//! Random faults, one at a time, each of which is repaired.

use super::cluster::Cluster;
use super::sites::Sites;
use rustix::process::Signal;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use synod_sim::rng::Rng;

pub(crate) struct Nemesis<'a> {
    cluster: &'a Cluster,
    random: Rng,
    /// The maximal duration of a fault in milliseconds.
    max_fault: u64,
}

impl<'a> Nemesis<'a> {
    pub(crate) fn new(cluster: &'a Cluster, seed: u64, max_fault: Duration) -> Self {
        let max_fault = max_fault.as_millis() as u64;
        Self { cluster, random: Rng::new(seed), max_fault }
    }

    /// Causes a fault, waits, and repairs it. Returns what it did.
    pub(crate) fn cause_fault(&mut self) -> String {
        let count = self.cluster.members.len();
        let victim = self.random.below(count as u64) as usize;
        let other = (victim + 1 + self.random.below(count as u64 - 1) as usize) % count;
        let cluster = self.cluster;
        let what = match self.random.below(12) {
            0 | 1 => {
                cluster.kill(victim);
                self.pause();
                format!("n{victim} was killed")
            }
            2 => {
                cluster.signal(victim, Signal::STOP);
                self.pause();
                cluster.signal(victim, Signal::CONT);
                format!("n{victim} was paused")
            }
            3 => {
                for n in (0..count).filter(|n| *n != victim) {
                    cut(&cluster.sites, victim, n);
                    cut(&cluster.sites, n, victim);
                }
                self.pause();
                format!("n{victim} was cut off")
            }
            4 => {
                cut(&cluster.sites, victim, other);
                self.pause();
                format!("nothing went from n{victim} to n{other}")
            }
            5 => {
                // 25 % to 3 % of its packets.
                let of = 4 << self.random.below(4);
                let lost = (0..count).try_for_each(|n| lose(&cluster.sites, n, of));
                self.pause();
                match lost {
                    Ok(()) => format!("one packet of {of} was lost"),
                    Err(why) => format!("no packets could be lost: {why}"),
                }
            }
            6 => {
                cluster.kill(victim);
                let torn = self.tear(victim);
                self.pause();
                format!("n{victim} was killed and its log torn: {torn}")
            }
            7 => {
                let filler = cluster.disk.folder.join("filler");
                cluster.disk.limit(Some(128 << 20));
                let filled = fill(&filler);
                self.pause();
                let removed = std::fs::remove_file(&filler);
                cluster.disk.limit(None);
                format!("the disk of n{} was filled: {filled:?}, {removed:?}", count - 1)
            }
            8 | 9 => {
                // The clock stays wrong until it is set again.
                let seconds = (1 + self.random.below(30 * 3600)) as i64;
                let seconds = if self.random.below(2) == 0 { seconds } else { -seconds };
                let world = &cluster.members[victim].world;
                cluster.clocks.set(world.path(), seconds);
                self.pause();
                format!("the clock of n{victim} went wrong by {seconds} s")
            }
            10 => {
                let engines = cluster.engines(victim);
                engines.iter().for_each(|pid| crate::world::kill(*pid, Signal::KILL));
                format!("{} engines of n{victim} were killed", engines.len())
            }
            _ => {
                cluster.kill(victim);
                cluster.kill(other);
                self.pause();
                format!("n{victim} and n{other} were killed")
            }
        };
        heal(&cluster.sites);
        (0..count).for_each(|n| cluster.start(n));
        // The nodes also run without faults for a while.
        self.pause();
        what
    }

    /// A fault lasts for a random time, and not until a condition holds.
    fn pause(&mut self) {
        std::thread::sleep(Duration::from_millis(300 + self.random.below(self.max_fault - 300)));
    }

    /// Appends garbage to the log, as an interrupted write leaves it.
    fn tear(&mut self, victim: usize) -> String {
        let folder = self.cluster.members[victim]
            .world
            .data
            .join("spaces")
            .join(&self.cluster.space)
            .join("log");
        let files = std::fs::read_dir(&folder).into_iter().flatten().flatten();
        let mut logs: Vec<PathBuf> = files.map(|file| file.path()).collect();
        logs.retain(|path| path.extension().is_some_and(|ending| ending == "log"));
        logs.sort();
        let Some(last) = logs.last() else { return "there was none".to_owned() };
        let garbage: Vec<u8> =
            (0..1 + self.random.below(200)).map(|_| self.random.number() as u8).collect();
        match tear(last, &garbage) {
            Ok(()) => format!("{} bytes behind {}", garbage.len(), last.display()),
            Err(e) => e.to_string(),
        }
    }
}

/// Cuts one direction between two nodes.
fn cut(sites: &Sites, from: usize, to: usize) {
    drop(sites.hosts[from].ip(&format!("route replace blackhole {}", sites.ip(to))));
}

/// Loses one of `of` packets that a node sends, chosen by their IP identification. netem is not needed: they go to a
/// traffic class whose queue takes none.
fn lose(sites: &Sites, from: usize, of: u16) -> Result<(), String> {
    debug_assert!(of.is_power_of_two());
    let script = format!(
        "tc qdisc replace dev eth root handle 1: htb default 1 r2q 1000
         tc class replace dev eth parent 1: classid 1:1 htb rate 1gbit
         tc class replace dev eth parent 1: classid 1:2 htb rate 1gbit
         tc qdisc replace dev eth parent 1:2 handle 2: bfifo limit 1
         tc filter replace dev eth parent 1: protocol ip prio 1 u32 match u16 0x0001 0x{:04x} at 4 flowid 1:2",
        of - 1
    );
    sites.hosts[from].try_sh(&script).map(drop)
}

/// Repairs the network.
fn heal(sites: &Sites) {
    for host in &sites.hosts {
        for other in 0..sites.hosts.len() {
            drop(host.ip(&format!("route del blackhole {}", sites.ip(other))));
        }
        drop(host.try_sh("tc qdisc del dev eth root"));
    }
}

/// Writes garbage where the next record belongs, over zeros that were written ahead. The last record may end in up to
/// four zeros of its checksum.
fn tear(log: &Path, garbage: &[u8]) -> std::io::Result<()> {
    let records = std::fs::read(log)?.iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 5);
    std::fs::OpenOptions::new().write(true).open(log)?.write_all_at(garbage, records as u64)
}

/// Fills the disk. Returns how many MiB were written.
fn fill(path: &Path) -> std::io::Result<usize> {
    let (mut file, chunk) = (std::fs::File::create(path)?, vec![1; 1 << 20]);
    Ok((0..4096).take_while(|_| file.write_all(&chunk).is_ok()).count())
}
