//! Facts that are too many for the memory of each engine, and ordered keys.

use crate::support::has_swi;
use crate::world::{Node, Process, World, wait_for};
use serde_json::json;
use std::path::PathBuf;

const PROGRAM: &str = r#":- use_module(library(synod)).
:- replicated([doc/3+ordered(2), mixed/2+ordered(2), secret/3+subject(1)+ordered(2)]).
% Facts of 16 KB: 256 fill a table.
text(Seed, Text) :- doubled(10, Seed, Text).
doubled(N, A, B) :- ( N =:= 0 -> B = A ; M is N-1, atom_concat(A, A, C), doubled(M, C, B) ).
fill(From) :- text('0123456789abcdef', Text), To is From+99, forall(( between(From, To, N), K is N mod 3 ), assertz(doc(K, N, Text))).
on(event(_, _, fill(From))) :- fill(From).
on(event(_, _, hide(N))) :- text('never-in-clear--', Text), forall(between(1, 50, _), assertz(secret(ann, N, Text))).
on(event(_, _, count)) :- count_facts(doc(_, _, _), N), reply(N).
on(event(_, _, note(X))) :- assertz(mixed(X, 0)).
on(event(_, _, watch)) :- watch(doc/3).
on(changed(assertz(doc(watched, N, _)))) :- assertz(mixed(N, 0)).
last(K, Ns) :- findall(N, descending(N, doc(K, N, _), [limit(2)]), Ns).
"#;

fn on_both(name: &str, test: impl Fn(&World, Node)) {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it == "scryer" || has_swi(name)) {
        let world = World::new();
        let node = world.up(&[]);
        // An engine without sealed facts skips the changes before a base.
        let program = PROGRAM.replacen("+subject(1)", "", usize::from(engine == "swi"));
        node.run_kept(&world.program("a.pl", &program), "a", json!({ "engine": engine }));
        test(&world, node);
    }
}

fn tables(world: &World) -> Vec<PathBuf> {
    let all = std::fs::read_dir(world.data.join("spaces/local/tables")).unwrap();
    all.map(|it| it.unwrap().path()).filter(|it| it.extension().unwrap() == "table").collect()
}

fn fill(world: &World, hundreds: std::ops::Range<u32>) {
    hundreds
        .for_each(|n| drop(world.run_ok(["broadcast", "--wait", &format!("fill({})", n * 100)])));
}

#[test]
fn ranges_give_numbers_by_value_and_name_what_is_wrong() {
    on_both("tables::ranges", |world, node| {
        world.run_ok(["transact", "forall(member(K-V, [1-2, 2-1.5, 1-bee, 2-10, 1-f(1), 3-2.0, 1-(-3)]), assertz(mixed(K, V)))"]);
        for (goal, wanted) in [
            ("ascending(V, mixed(_, V))", "[-3,1.5,2,2.0,10,bee,f(1)]"),
            ("descending(V, mixed(1, V))", "[f(1),bee,2,-3]"),
            ("ascending(V, mixed(_, V), [V > 1+0.5])", "[2,2.0,10]"),
            ("descending(V, mixed(_, V), [2 >= V, limit(3)])", "[2.0,2,1.5]"),
            ("ascending(V, mixed(_, V), [V @>= 10, V @< f(1)])", "[10,bee]"),
            (
                "ascending(V, mixed(_, V), [V > 5, V < 1]) ; ascending(V, mixed(_, V), [limit(0)])",
                "[]",
            ),
            (
                "dif(K, 1), ( ascending(V, mixed(K, V), [limit(2)]) ; count_facts(mixed(K, _), V) )",
                "[1.5,2.0,3]",
            ),
            (
                "member(F, [mixed(_, _), mixed(1, _), mixed(_, f(_)), mixed(X, X)]), count_facts(F, V)",
                "[7,4,1,0]",
            ),
            (
                "catch(ascending(X, mixed(_, X), [first]), error(V, _), true)",
                "[domain_error(range_option,first)]",
            ),
            (
                "catch(ascending(1, mixed(_, 1)), error(V, _), true)",
                "[domain_error(variable_argument,1)]",
            ),
            (
                "retract_range(X, mixed(1, X), [X > 0]), ascending(V, mixed(_, V), [V < 9])",
                "[-3,1.5,2.0]",
            ),
            (
                "dif(K, 1), retract_range(X, mixed(K, X), [limit(1)]), ascending(V, mixed(_, V), [V < 9])",
                "[-3,2.0]",
            ),
        ] {
            let found = node.query("a", &format!("findall(V, ({goal}), Vs)")).concat();
            assert!(found.ends_with(&format!("Vs = {wanted}")), "{goal}: {found}");
        }
        world.run_ok([
            "transact",
            r#"forall(member(K, ["ab", [a,b], "", [], 0.0, -0.0]), assertz(mixed(K, "ab")))"#,
        ]);
        let miscounted = r#"member(K-V, ["ab"-_, [_|_]-_, []-_, 0.0-_, X-X]), findall(x, mixed(K, V), L), length(L, N), \+ count_facts(mixed(K, V), N)"#;
        assert_eq!(node.query("a", miscounted), [""; 0]);
        let mut live = Process::start(
            world.command(["query", "--live", "descending(V, mixed(2, V), [limit(1)])"]),
            true,
        );
        live.until("V = 10");
        world.run_ok(["transact", "assertz(mixed(2, 11))"]);
        live.until("V = 11");
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn engines_share_tables_and_calls_keep_their_facts_while_these_are_rewritten() {
    on_both("tables::engines", |world, node| {
        fill(world, 0..4);
        wait_for("a table", || !tables(world).is_empty());
        assert_eq!(world.run_ok(["broadcast", "--wait", "count"]), "400\n");
        let pid = node.agent("a")["pid"].clone();
        wait_for("the engine to map it", || {
            node.broadcast("count");
            std::fs::read_to_string(format!("/proc/{pid}/maps")).unwrap().contains(".table")
        });
        for (call, first) in [("doc(1, N, _)", 1), ("descending(N, doc(1, N, _))", 397)] {
            let anew = "transaction(retractall(doc(_, _, _))), forall(member(F, [0,100,200,300]), transaction(fill(F)))";
            let goal = format!(
                "findall(N, {call}, Ns), findall(N, ( {call}, ( N == {first} -> {anew} ; true ) ), Ns), length(Ns, 133)"
            );
            assert_eq!(node.query("a", &goal).len(), 1, "{call}");
        }
        assert_eq!(node.query("a", "last(0, Ns)"), ["Ns = [399,396]"]);
        assert_eq!(node.agent("a")["pid"], pid, "{:?}", node.log("a"));
    });
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn tables_are_reused_at_a_start_rebuilt_if_damaged_and_never_hold_a_secret() {
    let world = World::new();
    let mut node = world.up(&[]);
    node.run_kept(&world.program("a.pl", PROGRAM), "a", json!({}));
    fill(&world, 0..4);
    (1..=6).for_each(|n| drop(world.run_ok(["broadcast", "--wait", &format!("hide({n})")])));
    let has = |text: &str| {
        tables(&world)
            .iter()
            .flat_map(std::fs::read)
            .any(|it| String::from_utf8_lossy(&it).contains(text))
    };
    wait_for("a table of sealed facts", || has("$sealed"));
    assert!(has("0123456789") && !has("never-in-clear"));
    for fault in ["none", "kill", "flip", "cut", "gone"] {
        if fault == "kill" {
            node.kill()
        } else {
            node.down()
        }
        let before = tables(&world);
        for file in &before {
            let mut bytes = std::fs::read(file).unwrap();
            match fault {
                "flip" => bytes[5000] ^= 1,
                "cut" => bytes.truncate(5000),
                "gone" => std::fs::remove_file(file).unwrap(),
                _ => {}
            }
            if matches!(fault, "flip" | "cut") {
                std::fs::write(file, bytes).unwrap();
            }
        }
        node = world.up(&[]);
        assert_eq!(world.run_ok(["broadcast", "--wait", "count"]), "400\n", "{fault}");
        let goal = "last(2, Ns), descending(N, secret(ann, N, _), [limit(1)]), count_facts(secret(ann, _, _), C)";
        assert_eq!(node.query("a", goal), ["Ns = [398,395], N = 6, C = 300"], "{fault}");
        assert_eq!(
            before.iter().any(|it| it.exists()),
            matches!(fault, "none" | "kill"),
            "{fault}"
        );
    }
}

#[test]
fn retention_removes_retracted_facts_from_all_files_of_the_folder() {
    let world = World::new();
    let node = world.up_with("a", PROGRAM);
    let has_it = || {
        let all = std::fs::read_dir(world.data.join("spaces/local/tables")).unwrap();
        all.flat_map(|it| std::fs::read(it?.path()))
            .any(|it| String::from_utf8_lossy(&it).contains("regretted"))
    };
    world.run_ok(["transact", "assertz(mixed(1, regretted))"]);
    fill(&world, 0..3);
    wait_for("a base", has_it);
    world.run_ok(["transact", "retract(mixed(1, _))"]);
    node.post("/v1/spaces/local/retain", &json!({ "retain": "1MiB" }));
    wait_for("it to be gone", || {
        node.broadcast(&format!("noise(\"{}\")", "x".repeat(500_000)));
        !has_it()
    });
}

#[test]
fn the_past_is_read_from_tables_too() {
    on_both("tables::past", |world, node| {
        fill(world, 0..4);
        let index = node.broadcast("count");
        world.run_ok(["transact", "retractall(doc(_, _, _))"]);
        for _ in 0..2 {
            let goal = format!("as_of({index}, last(0, Ns)), last(0, Now)");
            assert_eq!(node.query("a", &goal), ["Ns = [399,396], Now = []"]);
        }
        let count = ["query", "--as-of", &index.to_string(), "count_facts(doc(_, _, _), N)"];
        assert_eq!(world.run_ok(count), "N = 400.\n");
        assert_eq!(std::fs::read_dir(world.data.join("spaces/local/as-of")).unwrap().count(), 0);
    });
}

#[test]
fn an_agent_behind_bulk_writes_gets_all_events_and_what_it_begins_to_watch() {
    let world = World::new();
    let node = world.up_with("a", PROGRAM);
    world.run_ok(["agent", "stop", "a"]);
    let import =
        |text: &str| world.run_ok(["import", "--only-new", &world.program("docs.pl", text)]);
    import("doc(watched, too_early, 0).");
    node.broadcast("note(1)");
    node.broadcast("watch");
    import("doc(watched, 2, 0).");
    node.broadcast("note(3)");
    // More than the feed holds.
    import(&format!("doc(0, 0, {}).\n", "x".repeat(100_000)).repeat(180));
    node.broadcast("note(4)");
    world.run_ok(["agent", "restart", "a"]);
    node.wait_query("a", "mixed(4, _)");
    assert_eq!(node.query("a", "mixed(X, _)"), ["X = 1", "X = 2", "X = 3", "X = 4"]);
}

#[test]
fn the_engine_of_a_rebuild_reads_its_facts_from_tables() {
    on_both("tables::the_engine_of_a_rebuild", |world, node| {
        let program = world.path().join("a.pl");
        world.run_ok(["rebuild", "a", program.to_str().unwrap()]);
        fill(world, 0..3);
        let is_rebuilt = |file: &PathBuf| {
            std::fs::read(file)
                .is_ok_and(|it| String::from_utf8_lossy(&it).contains("rebuild:a:doc"))
        };
        wait_for("a table of the rebuild", || tables(world).iter().any(is_rebuilt));
        let goal = "count_facts(doc(1, _, _), 100), last(0, Ns), once(doc(2, N, _))";
        assert_eq!(node.wait_query("a.rebuild", goal), ["Ns = [297,294], N = 2"]);
        world.run_ok(["transact", "--agent", "a", "retract(doc(2, 2, _))"]);
        world.run_ok(["rebuild", "accept", "a", "--yes"]);
        assert_eq!(node.query("a", goal), ["Ns = [297,294], N = 5"]);
    });
}
