//! How long blobs stay.

use crate::Peer;
use crate::world::wait_for;
use serde_json::{Value, json};
use std::fs;

const PROGRAM: &str = "
:- use_module(library(synod)).
:- replicated(has/1).
on(event(_, _, keep(X))) :- assertz(has(X)).
";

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
        [atom, string, new].iter().all(|hash| list.contains(hash)) && !list.contains(&old),
        "{list}"
    );
    assert_eq!(node.stored(), "atomstringnew".len() as u64);
}
