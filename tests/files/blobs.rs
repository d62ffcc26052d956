//! Blobs in programs, and how long they stay.

use super::{MIB, Peer, noise};
use crate::world::wait_for;
use serde_json::{Value, json};
use std::fs;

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
    assert_eq!(b.stored(), 0);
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

#[test]
fn the_manuals_keeper_fetches_what_was_made_before_it_and_what_it_could_not_get_at_first() {
    let manual = include_str!("../../docs/guides/files.md");
    let keeper = manual.split("```prolog").nth(2).unwrap().split("```").next().unwrap();
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.found_with(&b);
    let early = a.share("early", b"early", "--space team");
    let late = blake3::hash(b"late").to_string();
    let namer = ":- use_module(library(synod)).\n:- replicated(scan/2).
        on(event(_, _, name(Hash))) :- assertz(scan(x, Hash)).";
    a.node.run_agent(&a.world.program("namer.pl", namer), "namer", json!({}));
    for hash in [&late, &early] {
        a.node.broadcast(&format!("name({hash:?})"));
    }
    wait_for("the facts", || a.node.query("namer", "scan(_, H)").len() == 2);
    b.node.run_agent(&b.world.program("keeper.pl", keeper), "keeper", json!({}));
    wait_for("the early blob", || b.stored() == 5);
    a.share("late", b"late", "--space team");
    wait_for("the late blob", || b.stored() == 9);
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
