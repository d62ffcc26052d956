//! Tests of `synod import --into`, `--replace` and `--update`, and of facts by their columns.

use crate::support::has_swi;
use crate::world::{Process, World, json_lines, wait_for};
use serde_json::json;

const SHOP: &str = r#":- use_module(library(synod)).
:- agent(record(all)).
:- replicated(item(id:integer, title:string, due:optional(integer), done:boolean = false) + unique(id) + subject(id)).
:- replicated(pick(item:integer) + references(item, item(id))).
:- replicated(seen/1).
on(start) :- watch(item/4).
on(changed(What)) :- What =.. [How, item(1, _, Due, _)], assertz(seen(How-Due)).
on(event(_, _, count)) :- count_facts(item(_, _, _, _), N), assertz(seen(N)).
"#;

/// Returns how many facts were added, updated, removed and unchanged.
#[track_caller]
fn revise(world: &World, flag: &str, text: &str) -> [u64; 4] {
    let said =
        world.run_ok(["import", "--json", "--into=item", flag, &world.program("items", text)]);
    ["added", "updated", "removed", "unchanged"]
        .map(|it| json_lines(&said)[0][it].as_u64().unwrap())
}

#[track_caller]
fn refused(world: &World, flag: &str, text: &str, why: &str) {
    let before = table(world);
    let ran = world.run(["import", "--into=item", flag, &world.program("items", text)]);
    assert!(ran.code == 2 && ran.stderr.contains(why), "{ran:?}");
    assert!(table(world) == before);
}

fn table(world: &World) -> String {
    world.run(["facts", "item", "--csv"]).stdout.replace('\r', "")
}

/// A table that is too large for one transaction from 110 rows on.
fn large(ids: impl Iterator<Item = u32>, due: u32) -> String {
    let rows: String = ids.map(|id| format!("{id},{},{due},false\n", "x".repeat(10_000))).collect();
    format!("id,title,due,done\n{rows}")
}

#[test]
fn an_update_changes_only_what_its_file_says() {
    let world = World::new();
    let _node = world.up_with("shop", SHOP);
    assert_eq!(revise(&world, "--update", "Title,ID,Due\ntea,1,5\njam,2,6\n"), [2, 0, 0, 0]);
    let changes = r#"[{"id":1,"due":5}, {"id":2,"due":null,"done":true}, {"id":3,"title":"egg"}]"#;
    assert_eq!(revise(&world, "--update", changes), [1, 1, 0, 1]);
    let history = || world.run_ok(["log", "show", "--fact", "item(_,_,_,_)"]);
    let before = history();
    assert_eq!(revise(&world, "--update", changes), [0, 0, 0, 3]);
    assert_eq!(history(), before);
    assert_eq!(table(&world), "id,title,due,done\n1,tea,5,false\n2,jam,,true\n3,egg,,false\n");
    refused(
        &world,
        "--update",
        "id,due\n1,9\n4,9\n",
        "line 3: id=4 is new, so it needs the column title",
    );
    refused(
        &world,
        "--update",
        "id,due\n1,9\n1,8\n",
        "line 3: id=1 has to be unique, and is also in line 2",
    );
    refused(
        &world,
        "--again",
        "id,title\n9,ham\n1,rye\n",
        "line 3: invariant_violated(unique(item(id=1)))",
    );
    refused(&world, "--replace", "", "no facts and no header");
    assert_eq!(revise(&world, "--replace", "id,title\n"), [0, 0, 3, 0]);
}

#[test]
fn a_dry_run_refuses_what_the_import_would() {
    let world = World::new();
    let taken = world.program("taken.pl", "item(1, \"rye\", null, false).\n");
    let alone = world.run(["import", "--dry-run", &taken]);
    assert!(alone.code == 0 && alone.stdout.starts_with("item(1,"), "{alone:?}");
    let _node = world.up_with("shop", SHOP);
    assert_eq!(world.run_ok(["import", "--dry-run", &taken]), alone.stdout);
    assert_eq!(revise(&world, "--update", "id,title\n1,tea\n"), [1, 0, 0, 0]);
    refused(&world, "--dry-run", "id,title\n9,ham\n1,rye\n", "line 3: invariant_violated(unique");
    assert_eq!(world.run(["import", "--dry-run", &taken]).code, 2);
    assert!(alone.stderr.contains("not checked against a space"), "{alone:?}");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn watches_live_goals_and_rebuilds_follow_small_and_large_steps() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let mut live = Process::start(world.command(["query", "--live", "item(1, _, Due, _)"]), true);
    let mut step = |flag, text: &str, counts, due| {
        assert_eq!(revise(&world, flag, text), counts);
        live.until(&format!("Due = {due}"));
        node.wait_query("shop", &format!("seen(assertz-{due})"));
    };
    step("--replace", &large(1..=2, 1), [2, 0, 0, 0], 1);
    // Between the parts of a later step, this refers to nothing.
    world.run_ok(["transact", "assertz(pick(2))"]);
    refused(&world, "--replace", &large(3..=120, 9), "references(pick(item=2),item)");
    step("--replace", &large((1..=120).rev(), 2), [120, 0, 2, 0], 2);
    assert!(table(&world) == large((1..=120).rev(), 2));
    step("--update", &large(1..=70, 3), [0, 70, 0, 0], 3);
    step("--update", "id,due\n1,4\n", [0, 1, 0, 0], 4);
    node.broadcast("count");
    node.wait_query("shop", "seen(120)");
    let (items, seen) = (table(&world), world.run_ok(["facts", "seen"]));
    assert_eq!(seen.lines().count(), 8, "{seen}");
    let export = world.path().join("log.cbor");
    world.run_ok(["log", "export", export.to_str().unwrap()]);
    assert!(!String::from_utf8_lossy(&std::fs::read(export).unwrap()).contains("xxxxxxxx"));
    let program = world.program("shop.pl", SHOP);
    world.run_ok(["replay", "--agent", &program]);
    world.run_ok(["rebuild", "shop", &program, "--swap"]);
    assert!(table(&world) == items);
    assert_eq!(world.run_ok(["facts", "seen"]), seen);
}

#[test]
fn a_kill_during_a_replacement_leaves_the_old_facts_or_the_new() {
    let (world, old, new) = (World::new(), large(1..=3, 1), large(2..=400, 2));
    let node = world.up_with("shop", &SHOP.replace(" + subject(id)", ""));
    revise(&world, "--replace", &old);
    let command =
        world.command(["import", "--into=item", "--replace", &world.program("new", &new)]);
    let mut import = Process::start(command, true);
    let staged = json!({"pattern": "'rebuild:$migration:item'/4", "limit": 1});
    wait_for("the stage", || node.post("/v1/facts", &staged)["is_known"] == true);
    node.kill();
    let is_acknowledged = import.wait() == 0;
    let _node = world.up(&[]);
    let found = table(&world);
    assert!(found == new || found == old && !is_acknowledged);
    revise(&world, "--replace", &new);
    assert!(table(&world) == new);
}

#[test]
fn an_export_by_names_is_imported_as_the_same_facts() {
    let declaration =
        "item(note:optional(string), tags:list(atom), at:point(x:number), more:json, any:term)";
    let goal = r#"assertz(item("", [a,b], point(1.5), object([k=array([])]), f("x", [y]))),
                  assertz(item(null, [], point(12345678901234567890123), "=1", 'A b'))"#;
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("import")) {
        let world = World::new();
        let program = format!(
            ":- use_module(library(synod)).\n:- agent(engine({engine})).\n:- replicated({declaration}).\n"
        );
        let _node = world.up_with("a", &program);
        world.run_ok(["transact", goal]);
        let (csv, json) = (table(&world), world.run_ok(["facts", "item", "--json"]));
        assert!(csv.starts_with("note,tags,at,more,any\n\"\",\"[\"\"a\"\",\"\"b\"\"]\","), "{csv}");
        assert!(
            json.contains(r#""columns":{"note":"","tags":["a","b"],"at":{"x":1.5},"#),
            "{json}"
        );
        let objects =
            json.lines().flat_map(|it| it.split_once("\"columns\":")?.1.strip_suffix('}'));
        let array = format!("[{}]", objects.collect::<Vec<_>>().join(","));
        let stored = world.run_ok(["facts", "item"]);
        for text in [&csv, &json, &array] {
            assert_eq!(revise(&world, "--replace", text), [0, 0, 0, 2], "{text}");
            assert_eq!(world.run_ok(["facts", "item"]), stored);
        }
    }
}
