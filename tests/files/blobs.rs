//! Blobs in programs, their copies on members and in backups, and how long they stay.

use super::{MIB, Peer, noise};
use crate::nodes::spaces::wait_voters;
use crate::world::{RunOutput, World, wait_for};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(has/1).
on(event(_, _, keep(X))) :- assertz(has(X)).
";

const MAKER: &str = "on(event(_, _, scanned(File))) :- blob(File, Hash), assertz(scan(Hash)).";
const SCANS: &str = "
:- use_module(library(synod)).
:- replicated(scan/1).
first_byte(Byte) :-
    scan(Hash), blob_file(Hash, File),
    setup_call_cleanup(open(File, read, In, [type(binary)]), get_byte(In, Byte), close(In)).
overwrite :- scan(Hash), blob_file(Hash, File), open(File, write, _).
refused(Goal, Kind) :- catch(Goal, error(Error, _), true), nonvar(Error), functor(Error, Kind, _).
";

#[test]
fn a_fact_holds_the_hash_and_the_bytes_come_to_the_node_that_needs_them() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.found_with(&b);
    let bytes = noise(4 * MIB + 1);
    a.write("scans/1", &bytes);
    a.write("secret", b"secret");
    let scans = a.path("scans");
    // A program may read its own folder, which therefore has nothing else.
    let program = |peer: &Peer, text: &str| {
        peer.write("code/scans.pl", text.as_bytes());
        peer.path("code/scans.pl").to_str().unwrap().to_owned()
    };
    let maker = program(&a, &format!("{SCANS}{MAKER}"));
    let allowed = ["--allow-read", scans.to_str().unwrap()];
    a.world.run_ok(["run", &maker, "--detach", "--agent", "maker"].iter().chain(&allowed));
    a.node.broadcast(&format!("scanned({:?})", scans.join("1")));
    let hash = blake3::hash(&bytes).to_string();
    assert!(a.node.wait_query("maker", "scan(Hash)")[0].contains(&hash));

    b.node.run_agent(&program(&b, SCANS), "reader", json!({}));
    b.node.wait_query("reader", "scan(Hash)");
    assert_eq!(b.node.query("reader", "first_byte(B)"), [format!("B = {}", bytes[0])]);
    assert_eq!(b.stored(), bytes.len() as u64);

    for (goal, kind) in [
        (format!("blob({:?}, _)", a.path("secret")), "permission_error"),
        (format!("blob({:?}, _)", scans.join("../secret")), "permission_error"),
        (format!("blob({:?}, _)", scans.join("2")), "existence_error"),
        (format!("blob_file('{}', _)", "0".repeat(64)), "existence_error"),
        ("blob_file('../../key', _)".to_owned(), "domain_error"),
        ("overwrite".to_owned(), "permission_error"),
    ] {
        let answers = a.node.query("maker", &format!("refused({goal}, K)"));
        assert_eq!(answers, [format!("K = {kind}")], "{goal}");
    }
    a.node.kill();
    assert_eq!(b.node.query("reader", "first_byte(B)"), [format!("B = {}", bytes[0])]);
}

const ARCHIVE: &str = "
:- use_module(library(synod)).
:- replicated(scan/2+subject(1)).
store(Who, File) :- blob(File, Hash), assertz(scan(Who, Hash)).
text(Who, Term) :- scan(Who, Hash), blob_file(Hash, File), open(File, read, In), read(In, Term), close(In).
";

impl Peer {
    fn run_archive(&self) {
        self.world.run_ok(["run", "--detach", &self.world.program("archive.pl", ARCHIVE)]);
    }

    /// A second voter would otherwise wait for a third.
    fn promote(&self, b: &Self) {
        wait_for("a promotion", || self.world.run(["space", "promote", "b"]).code == 0);
        wait_voters("team", 2, [&self.node, &b.node]);
    }

    fn store(&self, who: &str, text: &str) -> RunOutput {
        let file = self.world.program("scan.txt", text);
        self.world.run(["transact", &format!("store({who}, {file:?})")])
    }

    /// The contents of its blobs.
    fn blobs(&self) -> Vec<String> {
        let paths = |folder: PathBuf| {
            fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path())
        };
        let files = paths(self.world.data.join("blobs")).flat_map(paths);
        let mut texts = Vec::from_iter(files.flat_map(fs::read_to_string));
        texts.sort();
        texts
    }
}

#[test]
fn an_acknowledged_blob_is_on_most_voters_and_comes_to_members_that_join_or_return() {
    let [a, b, c] = ["a", "b", "c"].map(Peer::new);
    a.found_with(&b);
    a.promote(&b);
    a.run_archive();
    assert_eq!(a.store("ann", "before").code, 0);
    assert_eq!(b.blobs(), ["before"]);
    b.ok("serve --disk 10B");
    let refused = a.store("ann", "too much");
    assert!(refused.code != 0 && refused.stderr.contains("b: 8 B more do not fit"), "{refused:?}");
    b.ok("serve --disk 1MiB");

    c.node.join(&a.node.ticket("team"));
    assert_eq!(c.blobs(), ["before"], "and nothing that no fact names");
    wait_voters("team", 3, [&a.node, &b.node, &c.node]);
    c.node.kill();
    assert_eq!(a.store("bob", "meanwhile").code, 0);
    let shared = a.share("shared", b"shared", "--space team");
    a.world.run_ok(["transact", &format!("assertz(scan(bob, {shared:?}))")]);
    wait_for("a copy of the shared file", || b.blobs().len() == 3);
    a.node.kill();
    let c = Peer::start(c.world, &[]);
    c.world.wait_ready();
    assert_eq!(c.blobs(), ["before", "meanwhile", "shared"]);

    c.world.run_ok(["forget", "bob"]);
    wait_for("the removal", || b.blobs() == ["before"] && c.blobs() == ["before"]);
}

#[test]
fn a_member_that_joins_gets_the_blobs_of_waiting_events_and_dead_letters() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.world.run_ok(["space", "create", "team"]);
    a.run_archive();
    let reader = ":- use_module(library(synod)).\non(event(_, _, scanned(_))) :- throw(jammed).";
    a.node.run_agent(&a.world.program("reader.pl", reader), "reader", json!({"pause_after": 1}));
    for text in ["letter", "waiting"] {
        let goal =
            format!("blob({:?}, H), broadcast(scanned(H))", a.world.program("scan.txt", text));
        a.world.run_ok(["transact", "--agent", "archive", &goal]);
        a.node.wait_agent("reader", |it| it["state"] == "paused");
    }
    b.node.join(&a.node.ticket("team"));
    assert_eq!(b.blobs(), ["letter", "waiting"]);
}

#[test]
fn a_member_does_not_leave_with_the_only_copy() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.world.run_ok(["space", "create", "team"]);
    a.run_archive();
    assert_eq!(a.store("ann", "the only copy").code, 0);
    b.ok("serve --disk 10B");
    b.node.join(&a.node.ticket("team"));
    a.promote(&b);
    let ready = b.world.run(["status", "--ready"]);
    assert!(ready.code != 0 && ready.stderr.contains("lacks 1 of the blobs"), "{ready:?}");
    for ran in [a.world.run(["space", "leave", "team"]), b.world.run(["space", "remove", "a"])] {
        assert!(ran.code != 0 && ran.stderr.contains("a may have the only copies"), "{ran:?}");
    }
    b.ok("serve --disk 1MiB");
    a.world.run_ok(["space", "leave", "team"]);
    assert_eq!(b.blobs(), ["the only copy"]);
}

#[test]
fn a_backup_has_the_blobs_and_says_so_if_it_lacks_one() {
    let a = Peer::new("a");
    a.run_archive();
    let folder = format!("{}/", a.path("backups").display());
    assert_eq!(a.store("ann", &format!("first. %{}", "x".repeat(2 * MIB))).code, 0);
    assert!(a.world.run_ok(["backup", &folder]).contains("blobs: 1"));
    assert_eq!(a.store("bob", "forgotten.").code, 0);
    a.share("unnamed", b"unnamed.", "--space local");
    let shared = a.share("shared", b"shared.", "--space local");
    a.world.run_ok(["transact", &format!("assertz(scan(cy, {shared:?}))")]);
    a.world.run_ok(["forget", "bob"]);
    assert!(a.world.run_ok(["backup", &folder]).contains("blobs: 2"));
    assert!(a.path("backups/000002.synod").metadata().unwrap().len() < MIB as u64);
    a.node.down();
    assert!(a.world.run_ok(["backup", &folder]).contains("blobs: 2"));
    a.world.run_ok(["backup", "verify", &folder]);

    let world = World::on_loopback();
    world.run_ok(["restore", &folder]);
    let b = Peer::start(world, &[]);
    assert_eq!(
        b.node.wait_query("archive", "text(ann, A), text(cy, C)"),
        ["A = first, C = shared"]
    );
    b.world.run_ok(["space", "create", "copy", "--from", &folder, "--space", "local"]);
    assert_eq!(b.blobs().len(), 4);

    for space in fs::read_dir(b.world.data.join("blobs")).unwrap() {
        let blob = space.unwrap().path().join(&shared);
        fs::set_permissions(&blob, PermissionsExt::from_mode(0o600)).unwrap();
        fs::write(blob, "damage.").unwrap();
    }
    let ran = b.world.run(["backup", b.path("backup").to_str().unwrap()]);
    assert!(ran.code != 0 && ran.stderr.contains(&format!("{shared} is left out")), "{ran:?}");
}

#[test]
fn a_sweep_removes_the_blobs_that_no_fact_has_named_for_the_retention() {
    let node = Peer::new("a");
    node.node.run_agent(&node.world.program("a.pl", PROGRAM), "a", json!({}));
    let names = ["atom", "string", "old", "new", "left"];
    let [atom, string, old, new, _] =
        names.map(|name| node.share(name, name.as_bytes(), "--space local"));
    node.node.broadcast(&format!("keep(photo([x, '{atom}']))"));
    node.node.broadcast(&format!("keep(\"{string}\")"));
    wait_for("the facts", || node.node.query("a", "has(X)").len() == 2);
    node.world.run_ok(["space", "retain", "local", "60s"]);
    node.node.down();
    // The files become blobs, of which all but one have not been named for a long time.
    for path in fs::read_dir(node.world.data.join("files/entries")).unwrap() {
        let path = path.unwrap().path();
        let mut entry: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        let offer = &mut entry["offer"];
        if offer["name"] == "left" {
            offer["audience"]["space"] = json!("0".repeat(64));
        }
        (offer["kind"], offer["name"]) = (json!("blob"), json!(""));
        let id = json!([offer["hash"], offer["audience"], "blob", ""]).to_string();
        if offer["hash"] != new {
            entry["unnamed"] = json!({"since": 1, "index": 1});
        }
        fs::remove_file(&path).unwrap();
        let name = format!("{}.json", blake3::hash(id.as_bytes()));
        fs::write(path.with_file_name(name), entry.to_string()).unwrap();
    }
    let node = Peer::start(node.world, &[]);
    wait_for("the sweep", || node.ok("list").matches("(blob)").count() == 3);
    let list = node.ok("list");
    assert!(
        [&atom, &string, &new].iter().all(|hash| list.contains(*hash)) && !list.contains(&old),
        "{list}"
    );
    assert_eq!(node.stored(), "atomstringnew".len() as u64);
    node.fails(&format!("rm {atom}"), 2, "--force");
    node.fails(&format!("rm {atom} --force"), 0, "a fact of the space local still has its hash");
    assert!(!node.file(&format!("rm {new}")).stderr.contains("fact"));
}

#[test]
fn the_last_copy_of_what_a_fact_names_is_removed_only_by_force() {
    let node = Peer::new("a");
    node.node.run_agent(&node.world.program("a.pl", PROGRAM), "a", json!({}));
    let hash = node.share("scans/one", b"scan", "--space local");
    node.ok("share scans --space local");
    node.ok("share scans/one --open");
    node.node.broadcast(&format!("keep({hash:?})"));
    wait_for("the fact", || node.node.query("a", "has(X)").len() == 1);
    node.ok("rm one");
    node.fails("rm scans", 2, &format!("a fact of the space local has the hash {hash}"));
    node.ok("get scans --out copy");
    assert_eq!(node.read("copy/one"), b"scan");
    node.ok("rm scans --force");
    assert_eq!(node.stored(), 0);
}
