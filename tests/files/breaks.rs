//! Fetches that are broken off: by a crash, a signal, a limit, or a full disk.

use super::{MIB, Peer, noise};
use crate::support::with_mounts;
use crate::world::{Process, World, wait_for};
use rustix::process::Signal;
use std::fs;
use std::process::Command;

const SIZE: usize = 10 * MIB;

/// Returns a node that sends the file `big` slowly to the other one.
fn slow_giver(taker: &Peer) -> Peer {
    let giver = Peer::new("giver");
    giver.share("big", &noise(SIZE), "--open");
    giver.ok("serve --rate 16Mbit");
    taker.connect(&giver.address());
    giver
}

/// Begins to fetch, and returns when this much is there.
fn begin(taker: &Peer, bytes: usize) -> Process {
    let get = Process::start(taker.command("get big"), true);
    wait_for("a part of the file", || taker.stored() >= bytes as u64);
    get
}

/// Checks that only what is missing is fetched.
fn finish(giver: &Peer, taker: &Peer) {
    let kept = taker.stored();
    assert!(kept > 0 && kept < SIZE as u64 && !taker.path("big").exists(), "{kept}");
    assert!(taker.ok("list").contains(" %"));
    giver.ok("serve --rate 0");
    assert_eq!(taker.json("get big")["fetched"], SIZE as u64 - kept);
    assert!(taker.read("big") == noise(SIZE));
    assert_eq!(taker.stored(), SIZE as u64);
}

#[test]
fn a_fetch_goes_on_after_a_signal_and_after_a_crash() {
    let taker = Peer::new("taker");
    let giver = slow_giver(&taker);
    let mut get = begin(&taker, MIB);
    get.signal(Signal::INT);
    get.until("run the same command again to resume");
    let mut get = begin(&taker, 4 * MIB);
    let record = taker.world.data.join(format!("files/open/{}.pieces", blake3::hash(&noise(SIZE))));
    wait_for("a record of pieces", || record.exists());
    let taker = taker.crash();
    assert_eq!(get.wait(), 2);
    taker.connect(&giver.address());
    finish(&giver, &taker);
}

#[test]
fn a_fetch_waits_for_its_only_sender_to_return_at_another_address() {
    let taker = Peer::new("taker");
    let giver = slow_giver(&taker);
    let mut get = begin(&taker, MIB);
    giver.node.kill();
    wait_for("the giver to be dropped", || taker.dropped("gone") == 1);
    let giver = Peer::start(giver.world, &[]);
    giver.ok("serve --rate 0");
    giver.connect(&taker.address());
    assert_eq!(get.wait(), 0);
    assert!(taker.read("big") == noise(SIZE));
}

#[test]
fn the_limit_of_the_disk_ends_a_fetch_and_its_part_is_kept() {
    let taker = Peer::new("taker");
    let giver = slow_giver(&taker);
    let mut get = begin(&taker, MIB);
    taker.ok("serve --disk 2MiB");
    assert!(get.until("synod file serve --disk").contains("received so far is kept"));
    taker.write("other", &noise(2 * MIB));
    taker.fails("share other --open", 2, "the limit is 2");
    taker.ok("serve --disk 0");
    finish(&giver, &taker);
}

#[test]
fn a_full_disk_ends_a_fetch_and_leaves_room_for_the_log() {
    with_mounts("files::breaks::a_full_disk_ends_a_fetch_and_leaves_room_for_the_log", || {
        let world = World::on_loopback();
        fs::create_dir(&world.data).unwrap();
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=80m,mode=700", "none"]).arg(&world.data);
        assert!(mount.status().unwrap().success());
        let taker = Peer::start(world, &["--min-free", "16MiB"]);
        let giver = slow_giver(&taker);
        let mut get = begin(&taker, MIB);
        // The store leaves --min-free and 32 MiB.
        let (stat, filler) =
            (rustix::fs::statvfs(&taker.world.data).unwrap(), taker.world.data.join("filler"));
        fs::write(&filler, vec![0; (stat.f_bavail * stat.f_frsize) as usize - 49 * MIB]).unwrap();
        get.until("the disk is full");
        assert_eq!(get.wait(), 2);
        taker.node.broadcast("still(written)");
        fs::remove_file(filler).unwrap();
        finish(&giver, &taker);
    });
}

#[test]
fn what_is_damaged_in_the_store_is_fetched_again_or_refused() {
    use std::os::unix::fs::{FileExt, PermissionsExt};
    let (a, b, bytes) = (Peer::new("a"), Peer::new("b"), noise(MIB + 1));
    let hash = a.share("f", &bytes, "--open");
    let open = |peer: &Peer, extension: &str| {
        let path = peer.world.data.join("files/open").join(&hash).with_extension(extension);
        fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).unwrap();
        fs::File::options().write(true).open(path).unwrap()
    };
    let damage = |peer: &Peer, extension| open(peer, extension).write_all_at(b"oops", 9).unwrap();
    let gets = |peer: &Peer| {
        peer.ok("get f --out copy --force");
        assert!(peer.read("copy") == bytes);
    };
    damage(&a, "");
    a.ok("share f --open");
    damage(&a, "obao");
    b.connect(&a.address());
    gets(&b);
    open(&b, "").set_len(5).unwrap();
    gets(&b);

    damage(&b, "");
    let path = format!("/v1/files/content/{hash}");
    let (status, answer) = b.node.ask("GET", &path, &serde_json::Value::Null).unwrap();
    assert!(status == 500 && answer["code"] == "damaged", "{answer}");
    wait_for("the giver's name", || b.json("search f")["nodes"][0] == "a");
    damage(&a, "");
    b.fails("get f --out -", 2, "a does not have what it offered");
    assert_eq!(a.stored(), 0);
    a.ok("share f --open");
    damage(&a, "");
    a.fails("get f --out -", 2, "copy of \"f\" was damaged");
    a.ok("share f --open");
    gets(&a);
}
