//! What other programs do to a tunnel's nftables tables: each change is repaired, nothing else is taken for one, and a
//! repair loses no datagram.

use crate::common::host::{NIC, TO, bound, captured, mirroring, nothing, spec};
use std::process::Command;
use std::time::Duration;
use synod_udp_shim::network::{Mode, Network, Upkeep};

/// A script that runs `$REAL_NFT`, and lists something else each time, as recent versions do while a set grows.
const RESTLESS_NFT: &str = r##"#!/bin/sh
"$REAL_NFT" "$@" || exit
case "$*" in *list*) echo "# count $$";; esac"##;

fn shell(command: &str) {
    assert!(Command::new("sh").args(["-c", command]).status().unwrap().success(), "{command}");
}

/// Returns the notes of five rounds, one of which checks the rules.
fn check(upkeep: &mut Upkeep) -> Vec<String> {
    (0..5).flat_map(|_| upkeep.uphold()).collect()
}

#[test]
fn each_change_of_the_rules_is_put_right() {
    let name = "repairs::each_change_of_the_rules_is_put_right";
    mirroring(name, "", || {
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let mut upkeep = network.upkeep().unwrap();
        let capture = network.take_captures().pop().unwrap();
        let sender = bound((NIC, 0));
        let copying = "$(nft -a list chain ip synod_test mirrored | sed -n 's/.* dup .*handle//p')";
        for (command, repairs) in [
            ("nft list ruleset | nft -f -", 1),
            ("nft flush table ip synod_test", 1),
            ("nft delete table netdev synod_test", 1),
            (&format!("nft replace rule ip synod_test mirrored handle {copying} accept"), 1),
            ("nft add chain ip synod_test mirrored '{ policy drop; }'", 1),
            ("nft add table ip synod_test '{ flags dormant; }'", 1),
            ("nft add table ip other", 0),
        ] {
            shell(command);
            let notes = check(&mut upkeep);
            assert_eq!(notes.len(), repairs, "{command}: {notes:?}");
            sender.send_to(b"once", TO).unwrap();
            assert_eq!(captured(&capture).datagrams().count(), 1, "{command}");
            assert!(nothing([&capture]), "{command}");
        }
    });
}

#[test]
fn what_packets_change_is_no_change_of_the_rules() {
    let name = "repairs::what_packets_change_is_no_change_of_the_rules";
    let folder = std::env::temp_dir().join(format!("synod-restless-nft-{}", std::process::id()));
    let path = folder.display();
    let setup = format!(
        "mkdir {path}; echo '{RESTLESS_NFT}' > {path}/nft; chmod +x {path}/nft
         REAL_NFT=$(command -v nft); export REAL_NFT PATH={path}:$PATH"
    );
    mirroring(name, &setup, || {
        let network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let mut upkeep = network.upkeep().unwrap();
        shell(
            "nft 'add table ip filter; add chain ip filter input { type filter hook input priority 0; }
             add rule ip filter input udp dport 20006 counter drop'",
        );
        // A change of another program's rules is probed, and the probe is counted by that rule.
        let notes = check(&mut upkeep);
        assert!(matches!(&notes[..], [note] if note.contains("a firewall")), "{notes:?}");
        // The tunnel's sets learn this sender.
        bound((NIC, 0)).send_to(b"hello", TO).unwrap();
        shell("nft 'add table ip passing; delete table ip passing'");
        assert_eq!(check(&mut upkeep), [""; 0]);
    });
    drop(std::fs::remove_dir_all(&folder));
}

#[test]
fn a_repair_loses_no_datagram() {
    let name = "repairs::a_repair_loses_no_datagram";
    mirroring(name, "", || {
        for mode in [Mode::Mirror, Mode::Redirect] {
            let mut network = Network::open(&spec(name, mode)).unwrap();
            let mut upkeep = network.upkeep().unwrap();
            let (captures, sender) = (network.take_captures(), bound((NIC, 0)));
            shell("nft add chain ip synod_test added");
            std::thread::scope(|scope| {
                let repair = scope.spawn(|| check(&mut upkeep));
                while !repair.is_finished() {
                    sender.send_to(b"meanwhile", TO).unwrap();
                    assert_eq!(captured(&captures[0]).datagrams().count(), 1);
                    // Several datagrams in the time that `nft` takes to start.
                    std::thread::sleep(Duration::from_millis(1));
                }
                let notes = repair.join().unwrap();
                assert!(matches!(&notes[..], [note] if note.contains("restored")), "{notes:?}");
            });
        }
    });
}
