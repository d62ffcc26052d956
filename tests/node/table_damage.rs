//! Tables and bases that are damaged while the node runs.

use crate::support::has_swi;
use crate::world::{Node, World, wait_for};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const PROGRAM: &str = r#":- use_module(library(synod)).
:- use_module(library(lists)).
:- replicated([doc/2, seen/2]).
right(N, Right) :- doc(N, Text), atom_chars(Text, Chars), ( memberchk(y, Chars) -> Right = no ; Right = yes ).
on(event(_, _, check(N))) :- right(N, Right), assertz(seen(N, Right)).
"#;
const DOCS: usize = 280;
const DOC_BYTES: usize = 16_000;

fn files(world: &World, extension: &str) -> Vec<PathBuf> {
    let all = fs::read_dir(world.data.join("spaces/local/tables")).into_iter().flatten();
    let all = all.map(|it| it.unwrap().path());
    all.filter(|it| it.extension().is_some_and(|it| it == extension)).collect()
}

/// Changes one bit of each document. The file keeps its time, as with a failing disk, so only checksums can tell.
fn flip(table: &Path) {
    let (bytes, time) = (fs::read(table).unwrap(), fs::metadata(table).unwrap().modified());
    let file = File::options().write(true).open(table).unwrap();
    for at in (1000..bytes.len()).step_by(DOC_BYTES / 2).filter(|at| bytes[*at] == b'x') {
        file.write_all_at(b"y", at as u64).unwrap();
    }
    file.set_modified(time.unwrap()).unwrap();
}

/// Cuts a file short, unless the node has removed it meanwhile.
fn truncate(file: &Path) {
    if let Ok(file) = File::options().write(true).open(file) {
        file.set_len(100).unwrap();
    }
}

/// Returns the first answer that is no refusal because of a rebuild.
fn answer(node: &Node, path: &str, body: &Value) -> String {
    let mut answer = String::new();
    wait_for("the rebuild", || {
        answer = node.ask("POST", path, body).unwrap().1.to_string();
        !answer.contains(r#""rebuilding""#)
    });
    answer
}

/// Has a handler read a document, and checks what the handler commits.
fn check_by_handler(node: &Node, doc: usize) {
    answer(node, "/v1/broadcast", &json!({ "term": format!("check({doc})") }));
    let mut seen = String::new();
    wait_for("the handler", || {
        seen = answer(node, "/v1/facts", &json!({ "pattern": format!("seen({doc}, _)") }));
        seen.contains("seen(")
    });
    assert!(seen.contains("yes)"), "{seen}");
}

fn check_by_query(node: &Node, doc: usize) {
    let found =
        answer(node, "/v1/query", &json!({ "agent": "a", "goal": format!("right({doc}, R)") }));
    assert!(found.contains("R = yes"), "{found}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn damage_is_found_and_rebuilt_and_reaches_no_answer_or_transaction() {
    let engines = ["scryer", "swi"].into_iter();
    for engine in engines.filter(|it| *it == "scryer" || has_swi("table_damage")) {
        let world = World::new();
        let node = world.up(&[]);
        node.run_kept(&world.program("a.pl", PROGRAM), "a", json!({ "engine": engine }));
        let doc = |n| format!("doc({n}, {}).\n", "x".repeat(DOC_BYTES));
        let docs: String = (0..DOCS).map(doc).collect();
        world.run_ok(["import", &world.program("docs.pl", &docs)]);
        // Waits for a new table, and has the engines map it.
        let mut known = Vec::new();
        let mut next_table = || {
            let mut new = None;
            wait_for("a new table", || {
                new = files(&world, "table").into_iter().find(|it| !known.contains(it));
                new.is_some() && !files(&world, "base").is_empty()
            });
            known.extend(new.clone());
            check_by_handler(&node, 100 + known.len());
            check_by_query(&node, 200 + known.len());
            new.unwrap()
        };

        flip(&next_table());
        check_by_handler(&node, 1);
        flip(&next_table());
        check_by_query(&node, 2);
        truncate(&next_table());
        check_by_handler(&node, 3);
        // The node reads this fact by itself, without an engine.
        truncate(&next_table());
        let found = answer(&node, "/v1/facts", &json!({ "pattern": "doc(4, _)" }));
        assert!(found.contains(&"x".repeat(DOC_BYTES)), "{found:.300}");
        next_table();
        fs::rename(world.data.join("spaces/local/tables"), world.path().join("gone")).unwrap();
        next_table();
        files(&world, "base").iter().for_each(|base| truncate(base));
        let table = next_table();

        assert!(node.letters("a").is_empty());
        assert!(world.metrics().contains("synod_space_damaged_tables_total{space=\"local\"} 6"));
        assert!(node.get("/v1/status")["warnings"].to_string().contains("check this disk"));
        world.run_ok(["log", "verify"]);
        node.down();
        flip(&table);
        for check in [&["log", "verify"][..], &["doctor"]] {
            let ran = world.run(check);
            let said = format!("{}{}", ran.stdout, ran.stderr);
            assert!(ran.code == 1 && said.contains(".table is damaged"), "{ran:?}");
        }
    }
}
