//! The command of `examples/cluster/statefulset.yaml`, on hosts with names of their own.

use crate::group::Place;
use crate::nodes::sites::{Sites, or_skip};
use crate::world::{Node, SYNOD, wait_for};
use serde_json::Value;
use std::io::{Read, Write};
use std::net::TcpStream;

const STATEFUL_SET: &str = include_str!("../../examples/cluster/statefulset.yaml");
const SECRET: &str = "0123456789abcdef0123456789abcdef";

struct Pods {
    places: Vec<Place>,
    sites: Sites,
    /// By how many hosts all have moved on.
    moved: usize,
}

impl Pods {
    fn new(test: &str) -> Option<Self> {
        let sites = or_skip(test, || Sites::new(4))?;
        let places = sites.places();
        for (Place { world, .. }, end) in places.iter().zip(["", "\n", "\r\n", ""]) {
            world.program("bank.pl", include_str!("../../examples/bank.pl"));
            world.program("cluster", &[SECRET, end].concat());
        }
        Some(Self { places, sites, moved: 0 })
    }

    fn host(&self, n: usize) -> usize {
        (n + self.moved) % 4
    }

    fn start(&mut self, n: usize, more: &[&str]) {
        let world = &self.places[n].world;
        let names: String =
            (0..4).map(|n| format!("{} bank-{n}.bank\n", self.sites.ip(self.host(n)))).collect();
        let enter = format!(
            "hostname bank-{n}; mount --bind {} /etc/hosts; exec \"$@\"",
            world.program("hosts", &names)
        );
        let (_, lines) = STATEFUL_SET.split_once("- synod\n").unwrap();
        let lines = lines.replace("$(NAMESPACE)", "shop");
        let args = lines.lines().map_while(|line| line.trim().strip_prefix("- "));
        let mut command = self.sites.inside(self.host(n), "unshare");
        command.args(["--uts", "--mount", "sh", "-ec", &enter, "sh", SYNOD]);
        command
            .args(args.map(|it| it.replace("/programs", ".").replace("/secrets", ".")))
            .args(more);
        command.current_dir(world.path());
        self.places[n].start_by(command, Node::starting);
        wait_for("a live node", || self.probe(n, "/livez") == "200");
    }

    fn kill(&mut self, n: usize) {
        self.places[n].kill();
    }

    fn wipe(&mut self, n: usize) {
        self.kill(n);
        std::fs::remove_dir_all(&self.places[n].world.data).unwrap();
    }

    /// Returns the status.
    fn probe(&self, n: usize, path: &str) -> String {
        self.get(n, "anything.invalid", path)
    }

    /// Returns the status of a request for a host name.
    fn get(&self, n: usize, host: &str, path: &str) -> String {
        let mut answer = String::new();
        if let Ok(mut stream) = self.sites.on(self.host(n), || TcpStream::connect("127.0.0.1:7600"))
        {
            let request = format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n\r\n");
            drop(
                stream
                    .write_all(request.as_bytes())
                    .and_then(|()| stream.read_to_string(&mut answer)),
            );
        }
        answer.split(' ').nth(1).unwrap_or_default().to_owned()
    }

    /// Waits until the first three are ready and vote, and returns the id of their one space.
    fn formed(&self) -> Value {
        let ids = [0, 1, 2].map(|n| {
            wait_for("a ready node", || self.probe(n, "/readyz") == "200");
            let members = || self.places[n].node().get("/v1/spaces/members");
            wait_for("three voters and no other member", || {
                members()["members"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|it| &it["part"])
                    .eq(["voter"; 3].iter())
            });
            members()["id"].take()
        });
        assert!(ids[0].is_string() && ids.iter().all(|id| *id == ids[0]), "{ids:?}");
        ids[0].clone()
    }

    fn waits(&self, n: usize, why: &str) {
        wait_for(why, || {
            format!("{:?}", self.places[n].world.run(["status", "--ready"])).contains(why)
        });
        assert_eq!(self.probe(n, "/readyz"), "503");
        assert!(!self.places[n].world.data.join("spaces/bank").exists());
        let ran = self.places[n].world.run(["broadcast", "lost"]);
        assert!(ran.code == 2 && ran.stderr.contains("lacks the space bank"), "{ran:?}");
    }

    fn has_account(&self, n: usize) {
        wait_for("the account", || {
            self.places[n].world.run(["facts", "account(ann, 0)"]).code == 0
        });
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn one_space_outlasts_a_partition_a_wiped_founder_and_new_addresses() {
    let Some(mut pods) = Pods::new("replicas::one_space") else { return };
    pods.sites.cable(1, false);
    [2, 1, 0].into_iter().for_each(|n| pods.start(n, &[]));
    pods.waits(0, "2 of 3");
    pods.waits(1, "1 of 3");
    pods.sites.cable(1, true);
    pods.places[2].world.form_cluster("bank");
    let id = pods.formed();
    for name in ["bank-api", "bank", "bank-0.bank"] {
        for domain in ["", ".shop", ".shop.svc", ".shop.svc.cluster.local"] {
            let host = format!("{name}{domain}:7600");
            assert_eq!(pods.get(0, &host, "/v1/status"), "401", "{host} lacks only a token");
        }
    }
    assert_eq!(pods.get(0, "bank.example.org", "/v1/status"), "421");
    wait_for("the account", || {
        pods.places[1].world.run(["broadcast", "--wait", "open(ann)"]).code == 0
    });
    let old = pods.places[0].world.run_ok(["peer", "id"]);
    let knows_old =
        |pods: &Pods| pods.places[1].world.run_ok(["peer", "known"]).contains(old.trim());
    assert!(knows_old(&pods));
    pods.wipe(0);
    pods.start(0, &[]);
    assert_eq!(pods.formed(), id);
    pods.has_account(0);
    wait_for("the old identity to be forgotten", || !knows_old(&pods));

    (0..3).for_each(|n| pods.kill(n));
    pods.moved = 1;
    (0..3).for_each(|n| pods.start(n, &[]));
    assert_eq!(pods.formed(), id);
    assert_ne!(pods.probe(2, "/v1/ready"), "200");
    (0..2).for_each(|n| pods.kill(n));
    wait_for("a node without a quorum", || pods.probe(2, "/readyz") == "503");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_wiped_majority_founds_nothing_and_strangers_replace_nobody() {
    let Some(mut pods) = Pods::new("replicas::a_wiped_majority") else { return };
    (0..3).for_each(|n| pods.start(n, &[]));
    pods.places[0].world.form_cluster("bank");
    let id = pods.formed();
    wait_for("the account", || {
        pods.places[2].world.run(["broadcast", "--wait", "open(ann)"]).code == 0
    });
    pods.start(3, &["--node=bank-1"]);
    pods.waits(3, "bank-1 is running");
    pods.wipe(3);
    pods.places[3].world.program("cluster", &SECRET.replace('0', "1"));
    pods.start(3, &[]);
    pods.waits(3, "another --cluster or --cluster-secret");
    pods.kill(3);

    (0..3).for_each(|n| if n < 2 { pods.wipe(n) } else { pods.kill(n) });
    (0..2).for_each(|n| pods.start(n, &[]));
    pods.waits(0, "2 of 3");
    pods.start(2, &[]);
    pods.waits(0, "synod space recover");
    pods.places[2].world.run_ok([
        "space",
        "recover",
        "bank",
        "--understood",
        "recover bank and lose what others have",
    ]);
    assert_eq!(pods.formed(), id);
    pods.has_account(0);

    (0..3).for_each(|n| pods.wipe(n));
    (0..3).for_each(|n| pods.start(n, &[]));
    (0..3).for_each(|n| pods.waits(n, "no listed replica has it"));
}
