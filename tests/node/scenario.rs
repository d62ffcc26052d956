//! All capabilities together: a shop on six hosts that sells all the while, and whose counts have to agree at the end.
//!
//! One node begins with a data folder that the release before has written. If `SYNOD_BEFORE` names that release's
//! binary, that node and the founder run it until they are started again.

use crate::console::has_browser;
use crate::hosts::{GROUP, Hosts, TO, pattern, receive};
use crate::mesh::has_tun;
use crate::nodes::sites::Sites;
use crate::world::{Process, SYNOD, World, wait_for};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::Command;

const TEST: &str = "all_capabilities_work_together_and_every_count_agrees";

/// The hosts by what happens to them. The first also serves the page.
const KILLED: usize = 0;
const ROUTER: usize = 1;
const STANDBY: usize = 2;
const RESTORED: usize = 3;
const UPGRADED: usize = 4;
const SIXTH: usize = 5;

/// The network that only `ROUTER` and `SIXTH` are in.
const BEHIND: &str = "192.168.5";
/// The teas, the cakes and the datagrams of one round of business.
const ROUND: u64 = 20;

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn all_capabilities_work_together_and_every_count_agrees() {
    if !has_tun(TEST) || !has_browser(TEST, &["playwright-core"]) {
        return;
    }
    let Some(hosts) = Hosts::new(TEST, || Sites::new(6)) else { return };
    let mut shop = Shop::open(hosts);
    let mut page = shop.open_page();
    shop.sell(UPGRADED);

    shop.hosts.take(UPGRADED).down();
    shop.sell(ROUTER);
    shop.start(UPGRADED, SYNOD);
    shop.sell(UPGRADED);

    shop.connect_the_sixth_host();
    shop.sell(SIXTH);
    shop.fetch_a_scan();

    // The new program also counts grams, of all that was ever sold.
    let weighing = source("tally.pl").replace("grams(Item, _)", "grams(Item, G), add(grams, G)");
    let program = shop.world(KILLED).program("weighing.pl", &weighing);
    // It asks the catalog of now, so somebody has to accept its facts.
    shop.run(KILLED, &["rebuild", "tally", &program]);
    let mut swap = shop.command(KILLED, &["rebuild", "accept", "tally", "--yes"]);
    swap.arg("--json");
    let mut swap = Process::start(swap, true);
    shop.sell(RESTORED);
    assert_eq!(swap.wait(), 0, "{:#?}", swap.rest());
    shop.run(STANDBY, &["run", "--detach", "--agent", "tally", &program]);

    shop.sell(STANDBY);
    shop.hosts.take(KILLED).kill();
    shop.sell(ROUTER);
    shop.wait_totals(STANDBY);
    shop.start(KILLED, SYNOD);
    shop.sell(KILLED);

    (0..6).for_each(|n| shop.wait_totals(n));
    let shown = shop.totals().map(|(name, sum)| format!("Name = {name}, Sum = {sum}"));
    page.until(&shown.join("; "));
    assert!(!page.seen.iter().any(|line| line.starts_with("error")), "{:#?}", page.seen);
    page.signal(Signal::TERM);
    page.wait();
    assert_eq!(shop.hosts.node(STANDBY).letters("tally"), [] as [Value; 0]);

    shop.restore();
    shop.wait_totals(RESTORED);
    for n in 0..6 {
        shop.run(n, &["log", "verify"]);
        let events = shop.run(n, &["log", "export", "--events", "-"]);
        let count = |name: &str| events.matches(&format!("\"{name}(")).count() as u64;
        assert_eq!(count("sold"), 2 * ROUND * shop.rounds.get(), "n{n}");
    }
}

/// The hosts, and how much business was done.
struct Shop {
    hosts: Hosts,
    rounds: Cell<u64>,
}

impl Shop {
    /// Starts five nodes with their space, its agents and its tunnel.
    fn open(hosts: Hosts) -> Self {
        let mut shop = Self { hosts, rounds: Cell::new(0) };
        shop.hosts.sites.cable(SIXTH, false);
        unpack_released_folder(shop.world(UPGRADED));
        let before = std::env::var("SYNOD_BEFORE").unwrap_or_else(|_| SYNOD.to_owned());
        // A space that this build founds admits no older one.
        shop.start(KILLED, &before);
        (ROUTER..UPGRADED).for_each(|n| shop.start(n, SYNOD));
        shop.start(UPGRADED, &before);
        shop.hosts.node(KILLED).post("/v1/spaces", &json!({"name": "shop"}));
        (ROUTER..=UPGRADED).for_each(|n| shop.join(n, KILLED));

        let file = |n: usize, name: &str| shop.world(n).program(name, &source(name));
        shop.run(RESTORED, &["module", "publish", "prices", &file(RESTORED, "prices.pl")]);
        shop.run(ROUTER, &["run", "--detach", &file(ROUTER, "catalog.pl")]);
        wait_for("the module", || shop.output(KILLED, &["module", "get", "prices"]).is_some());
        shop.run(KILLED, &["run", "--detach", &file(KILLED, "tally.pl")]);
        wait_for("the catalog", || shop.output(KILLED, &["query", "grams(tea, _)"]).is_some());
        for n in [ROUTER, STANDBY] {
            let (group, port) = (GROUP.to_string(), TO.port().to_string());
            let add = ["tunnel", "add", "t", "--group", &group, "--port", &port, "--order", "shop"];
            shop.run(n, &add);
        }
        for n in [ROUTER, STANDBY] {
            wait_for("the tunnel", || shop.hosts.tunnel(n)["peers"][0]["open"] == true);
        }
        shop
    }

    fn world(&self, n: usize) -> &World {
        &self.hosts.places[n].world
    }

    fn start(&mut self, n: usize, binary: &str) {
        let place = &mut self.hosts.places[n];
        place.binary = binary.to_owned();
        place.listen("/ip4/0.0.0.0/tcp/4001");
        if n == KILLED {
            let files = in_tests("console/watched").display().to_string();
            place.options = vec!["--web".to_owned(), "--web-files".to_owned(), files];
        }
        place.start();
    }

    fn join(&self, n: usize, by: usize) {
        let ticket = self.run(by, &["space", "ticket", "shop"]);
        self.hosts.node(n).join(ticket.trim());
    }

    fn command(&self, n: usize, arguments: &[&str]) -> Command {
        let mut command = self.world(n).command(arguments);
        command.env("SYNOD_SPACE", "shop");
        command
    }

    /// Returns what a command prints, if it succeeds.
    fn output(&self, n: usize, arguments: &[&str]) -> Option<String> {
        let output = self.command(n, arguments).output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    /// Runs a command that must succeed. Returns what it prints.
    fn run(&self, n: usize, arguments: &[&str]) -> String {
        let output = self.command(n, arguments).output().unwrap();
        assert!(output.status.success(), "n{n} {arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Opens a page in Chromium, which prints the totals as they change.
    fn open_page(&self) -> Process {
        let token = self.run(KILLED, &["web", "token", "--role", "ask"]);
        let mut watch = self.hosts.sites.inside(KILLED, "node");
        watch.arg(in_tests("console/watch.js"));
        watch.arg(format!("http://127.0.0.1:7600/files/#{}", token.trim()));
        Process::start(watch, true)
    }

    /// Does a round of business: a host sells, and a sensor's datagrams cross the tunnel.
    fn sell(&self, n: usize) {
        let sales = "sold(tea)\nsold(cake)\n".repeat(ROUND as usize);
        let sales = self.world(n).program("sales", &sales);
        wait_for("a quorum", || self.output(n, &["space", "members"]).is_some());
        self.run(n, &["broadcast", "--lines", &sales]);
        let (sensor, listener) =
            (self.hosts.socket(ROUTER, "0.0.0.0:0"), self.hosts.member(STANDBY));
        for number in 0..ROUND {
            sensor.send_to(&number.to_be_bytes(), TO).unwrap();
            assert_eq!(receive(&listener).0, number.to_be_bytes());
        }
        self.rounds.set(self.rounds.get() + 1);
    }

    /// Has the sixth host join. It is behind `ROUTER`, so the others reach it by the private network alone.
    fn connect_the_sixth_host(&mut self) {
        let sites = &self.hosts.sites;
        sites.link(ROUTER, SIXTH, BEHIND);
        let forward =
            sites.inside(ROUTER, "sysctl").arg("-qw").arg("net.ipv4.ip_forward=1").status();
        assert!(forward.unwrap().success());
        self.run(ROUTER, &["net", "add", "office", "--route", &format!("{BEHIND}.0/24")]);
        let others = [KILLED, STANDBY, RESTORED, UPGRADED];
        for n in others {
            self.run(n, &["net", "add", "office", "--accept"]);
        }
        others.iter().for_each(|n| self.hosts.wait_ping(*n, &format!("{BEHIND}.2")));
        self.start(SIXTH, SYNOD);
        self.join(SIXTH, ROUTER);
        let is_connected = || self.run(KILLED, &["peer", "connections"]).contains(BEHIND);
        wait_for("a connection over the private network", is_connected);
    }

    /// The sixth host makes a file a blob, and another one fetches it by the hash in a fact.
    fn fetch_a_scan(&self) {
        let scan = pattern(5 << 20);
        std::fs::write(self.world(SIXTH).path().join("scan.bin"), &scan).unwrap();
        let scanner = self.world(SIXTH).program("scanner.pl", &source("scanner.pl"));
        self.run(SIXTH, &["run", "--detach", &scanner]);
        self.run(SIXTH, &["transact", "--agent", "scanner", "scan('scan.bin')"]);
        wait_for("the scan's fact", || self.output(RESTORED, &["facts", "scan/1"]).is_some());
        let hash = blake3::hash(&scan).to_hex();
        assert!(self.run(RESTORED, &["facts", "scan/1"]).contains(&*hash));
        let copy = self.world(RESTORED).path().join("copy.bin");
        self.run(RESTORED, &["file", "get", &hash, "--out", copy.to_str().unwrap()]);
        assert!(std::fs::read(copy).unwrap() == scan);
    }

    /// A host loses its disk, and gets a node from its backup.
    fn restore(&mut self) {
        let backups = self.world(RESTORED).path().join("backups/");
        let backups = backups.to_str().unwrap();
        self.world(RESTORED).run_ok(["backup", backups]);
        self.hosts.take(RESTORED).kill();
        std::fs::remove_dir_all(&self.world(RESTORED).data).unwrap();
        self.run(STANDBY, &["space", "remove", "n3"]);
        self.world(RESTORED).run_ok(["restore", backups, "--node", "n3"]);
        self.start(RESTORED, SYNOD);
    }

    /// Returns what the program that weighs has to have counted.
    fn totals(&self) -> [(&'static str, u64); 4] {
        let each = ROUND * self.rounds.get();
        [("datagrams", each), ("grams", 350 * each), ("money", 8 * each), ("sales", 2 * each)]
    }

    fn wait_totals(&self, n: usize) {
        let wanted = self.totals().map(|(name, sum)| format!("total({name},{sum})."));
        let mut last = String::new();
        wait_for(&format!("{wanted:?} on n{n}"), || {
            let found = self.output(n, &["facts", "total/2"]).unwrap_or_default();
            if found != last {
                println!("n{n}: {}", found.replace('\n', " "));
            }
            last = found;
            let mut lines: Vec<&str> = last.lines().collect();
            lines.sort_unstable();
            lines == wanted
        });
    }
}

fn in_tests(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(path)
}

fn source(name: &str) -> String {
    std::fs::read_to_string(in_tests("node/scenario").join(name)).unwrap()
}

/// Gives a world a data folder that the release before has written.
fn unpack_released_folder(world: &World) {
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(in_tests("released/d8bffd6.tar.gz")).arg("-C").arg(world.path());
    assert!(tar.status().unwrap().success());
    std::fs::rename(world.path().join("synod-released/d"), &world.data).unwrap();
}
