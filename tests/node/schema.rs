//! Tests of facts with columns on running nodes.

use crate::group::Group;
use crate::support::has_swi;
use crate::world::{World, ask};
use serde_json::json;

fn program(engine: &str, text: &str) -> String {
    format!(":- use_module(library(synod)).\n:- agent(engine({engine})).\n{text}\n")
}

#[track_caller]
fn refused(world: &World, args: &[&str], why: &str) {
    let ran = world.run(args);
    assert!(ran.code != 0 && format!("{}{}", ran.stdout, ran.stderr).contains(why), "{ran:?}");
}

fn transact<'a>(agent: &'a str, goal: &'a str) -> [&'a str; 4] {
    ["transact", "--agent", agent, goal]
}

fn engines(test: &str) -> impl Iterator<Item = &'static str> {
    ["scryer", "swi"].into_iter().filter(move |it| *it != "swi" || has_swi(test))
}

#[test]
fn a_declaration_binds_every_writer() {
    let typed = ":- replicated(item(id:integer, owner:optional(atom), title:string)
                      + unique(id) + unique([owner, title]) + references(owner, user(name))).
                 :- replicated(user(name:atom) + unique(name)).";
    for engine in engines("a_declaration_binds_every_writer") {
        let world = World::new();
        let node = world.up_with("clerk", &program(engine, ":- replicated([item/3, user/1])."));
        let shop = world.program("shop.pl", &program(engine, typed));
        world.run_ok(transact(
            "clerk",
            r#"assertz(item(1, null, tea)), assertz(item(1, null, "Tea"))"#,
        ));
        refused(
            &world,
            &["deploy", &shop],
            "declaration of item/3: a fact of item has title = tea, but that column takes a string; more than one item has id = 1",
        );
        world.run_ok(transact("clerk", "retract(item(_, _, tea))"));
        world.run_ok(["deploy", &shop]);
        let fits = r#"assertz(item(2, ada, "Tea")), assertz(item(3, null, "Tea")), assertz(item(4, ada, "Jam")), assertz(user(ada))"#;
        world.run_ok(transact("shop", fits));
        for agent in ["shop", "clerk"] {
            for (goal, why) in [
                ("assertz(item(9, ada, 7))", "type_error(string,7),column(item/3,title)"),
                (r#"assertz(item(9, _, "x"))"#, "instantiation_error,column(item/3,owner)"),
                (r#"assertz(item(1, null, "Tea"))"#, "unique(item(id=1))"),
                (r#"assertz(item(9, ada, "Tea"))"#, r#"unique(item(owner=ada,title="Tea"))"#),
                (r#"assertz(item(9, bob, "x"))"#, "references(item(owner=bob),user)"),
                ("retract(user(ada))", "references(item(owner=ada),user)"),
            ] {
                refused(&world, &transact(agent, goal), why);
            }
            world
                .run_ok(transact(agent, r#"assertz(item(4, ada, "Jam")), retract(item(4, _, _))"#));
        }
        assert_eq!(node.query("shop", "findall(I, item(I, _, _), L)"), ["L = [1,2,3,4]"]);
        let schema = node.get("/v1/schema");
        assert_eq!(schema[0]["columns"][1]["type"], "optional(atom)");
        assert_eq!(schema[0]["unique"], json!([["id"], ["owner", "title"]]));
        let wrong =
            world.program("wrong.pl", &program(engine, &typed.replace(" + unique(name)", "")));
        refused(&world, &["deploy", &wrong], "wrong.pl:4:");
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn writers_on_several_nodes_cannot_take_the_same_value() {
    let typed =
        ":- replicated(seat(guest:integer, row:integer, place:integer) + unique([row, place])).";
    let group = Group::of_three_with("hall", &program("scryer", typed));
    for (row, place) in [(1, 1), (1, 2), (2, 1), (2, 2)] {
        std::thread::scope(|threads| {
            for (n, node) in group.places.iter().cycle().take(9).enumerate() {
                let request =
                    json!({"agent": "hall", "goal": format!("assertz(seat({n}, {row}, {place}))")});
                let data = &node.world.data;
                threads.spawn(move || ask(data, "POST", "/v1/transact", &request).unwrap());
            }
        });
    }
    let seats =
        group.places[0].node().query("hall", "linearizable(findall(R-P, seat(_, R, P), L))");
    assert_eq!(seats, ["L = [1-1,1-2,2-1,2-2]"]);
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn an_optional_column_comes_and_goes_through_rollback_rebuild_and_forget() {
    for engine in engines("an_optional_column_comes_and_goes") {
        let world = World::new();
        let node = world.up(&[]);
        let version = |columns: &str| {
            let text =
                format!(":- replicated(item(who:atom, {columns}) + subject(who) + unique(id)).");
            world.program("shop.pl", &program(engine, &text))
        };
        let facts = |of: &str| world.run_ok(["facts", of]).replace('\n', " ");
        world.run_ok(["deploy", &version("id:integer")]);
        world.run_ok(["import", &world.program("items.pl", "item(ada, 1).\nitem(bob, 2).\n")]);
        refused(&world, &["deploy", &version("due:integer, id:integer")], "column due is new");
        let second = "due:optional(integer), id:integer";
        let deployed = world.run(["deploy", &version(second)]);
        assert!(deployed.code == 0 && !deployed.stderr.contains("does not see"), "{deployed:?}");
        assert_eq!(facts("item/3"), "item(ada,null,1). item(bob,null,2). ");
        world.run_ok(["deploy", "rollback", "shop"]);
        assert_eq!(facts("item/2"), "item(ada,1). item(bob,2). ");
        world.run_ok(["deploy", &version(second)]);
        world.run_ok(transact("shop", "assertz(item(eve, 7, 3))"));
        refused(&world, &["deploy", &version("id:integer")], "has a value in a column");
        refused(
            &world,
            &["deploy", &version("id:integer, due:optional(integer)")],
            "keep that order",
        );

        let third = version(&format!("{second}, done:boolean = false"));
        for _ in 0..2 {
            world.run(["rebuild", "shop", &third, "--swap"]);
            world.run(["rebuild", "accept", "shop", "--yes"]);
            assert_eq!(
                facts("item/4"),
                "item(ada,null,1,false). item(bob,null,2,false). item(eve,7,3,false). "
            );
            world.run_ok(["rebuild", "drop", "shop"]);
        }
        world.run_ok(["forget", "bob"]);
        node.down();
        let node = world.up(&[]);
        node.wait_agent("shop", |it| it["state"] == "running");
        refused(
            &world,
            &transact("shop", "assertz(item(joe, null, 1, true))"),
            "unique(item(id=1))",
        );
        world.run_ok(transact("shop", "assertz(item(joe, null, 2, true))"));
    }
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn the_fields_of_a_record_keep_their_values_through_restart_rollback_and_rebuild() {
    for engine in engines("the_fields_of_a_record_keep_their_values") {
        let world = World::new();
        let node = world.up(&[]);
        let version = |fields: &str| {
            let text = format!(":- replicated(route(id:integer, stops:list(at({fields})))).");
            world.program("map.pl", &program(engine, &text))
        };
        let facts = || world.run_ok(["facts", "route/2"]);
        let first = "lat:integer, lon:integer";
        world.run_ok(["deploy", &version(first)]);
        world.run_ok(["import", &world.program("routes.pl", "route(1, [at(51, 2)]).")]);
        refused(
            &world,
            &["deploy", &version("lon:integer, lat:integer")],
            "stops[0].lon of route(1,[at(51,2)]) is 2, and would be 51",
        );
        let second = format!("on:optional(date), {first}");
        world.run_ok(["deploy", &version(&second)]);
        assert_eq!(facts(), "route(1,[at(null,51,2)]).\n");
        node.down();
        let node = world.up(&[]);
        node.wait_agent("map", |it| it["state"] == "running");
        world.run_ok(["deploy", "rollback", "map"]);
        assert_eq!(facts(), "route(1,[at(51,2)]).\n");

        let east = version("lat:integer, east:integer");
        let told = "stops.lon of route/2 is renamed to stops.east";
        refused(&world, &["deploy", &east], told);
        let renamed = world.run(["deploy", "--strict", "--confirm=rename", &east]);
        assert!(renamed.code == 0 && format!("{renamed:?}").contains(told), "{renamed:?}");
        world.run([
            "rebuild",
            "map",
            &version("east:integer, up:integer = 0, lat:integer"),
            "--swap",
        ]);
        world.run(["rebuild", "accept", "map", "--yes"]);
        assert_eq!(facts(), "route(1,[at(2,0,51)]).\n");
        world.run_ok(["rebuild", "drop", "map"]);
        world.run_ok(["rebuild", "map", &version("up:integer = 0, lat:integer, far:integer")]);
        refused(
            &world,
            &["rebuild", "accept", "map", "--yes"],
            "stops[0].up of route(1,[at(2,0,51)]) is 0",
        );
    }
}

#[test]
fn dates_and_times_pass_through_calls_and_files() {
    let text = ":- replicated(due(day:date, at:time)).
                :- exported(put(+day:date, +at:time, -later:time), [writes]).
                put(Day, At, Later) :- assertz(due(Day, At)), Later is At + 0.5.";
    for engine in engines("dates_and_times_pass_through_calls_and_files") {
        let world = World::new();
        let node = world.up_with("plan", &program(engine, text));
        let put =
            |day, at| node.ask("POST", "/v1/rpc/plan/put", &json!({"day": day, "at": at})).unwrap();
        let (_, done) = put("2027-01-31", "2027-01-31T10:00:00+01:00");
        assert_eq!(done["answers"], json!([{"later": "2027-01-31T09:00:00.5Z"}]));
        assert_eq!(put("2027-02-30", "2027-01-31T09:00:00Z").0, 400);
        assert_eq!(put("2027-01-31", "2027-01-31T09:00:00").0, 400);
        refused(&world, &transact("plan", r#"assertz(due("31.1.2027", 0.0))"#), "type_error(date");
        let exported = world.run_ok(["facts", "due", "--csv"]);
        let rows = format!("{exported}1.2.2027,2027-02-01 00:00:00 UTC\n");
        world.run_ok(["import", &world.program("due.csv", &rows), "--into", "due", "--replace"]);
        assert_eq!(
            world.run_ok(["facts", "due"]),
            "due(\"2027-01-31\",1801386000.0).\ndue(\"2027-02-01\",1801440000.0).\n"
        );
    }
}

#[test]
fn a_program_from_before_a_new_column_is_refused() {
    let (world, old) = (World::new(), program("scryer", ":- replicated(item(id:integer))."));
    let node = world.up_with("shop", &old);
    world.run_ok(transact("shop", "assertz(item(1))"));
    world.program("shop.pl", &old.replace("integer", "integer, due:optional(integer)"));
    world.run_ok(["agent", "reload", "shop"]);
    assert_eq!(node.query("shop", "item(1, Due)"), ["Due = null"]);
    refused(&world, &["deploy", &world.program("other.pl", &old)], "migrated to item/2");
    world.program("shop.pl", &old);
    refused(&world, &["agent", "reload", "shop"], "load the newer program");
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn types_tell_strings_from_lists_between_the_engines() {
    if !has_swi("types_tell_strings_from_lists_between_the_engines") {
        return;
    }
    let text = r#"
:- replicated(row(tags:list(atom), note:string, at:optional(at(path:list(atom), name:string)), more:json)).
:- exported(give(-tags:list(atom), -note:string)).
:- exported(take(+tags:list(atom), +note:string)).
give([a,b], "").
take(Tags, Note) :- Tags == [a,b], Note == "".
sample(row([a,b], "", at([c], ""), object([x="", y=array([])])))."#;
    let world = World::new();
    let node = world.up(&[]);
    world.run_ok(["deploy", &world.program("one.pl", &program("scryer", text))]);
    world.run_ok(transact("one", "sample(Row), assertz(Row)"));
    world.run_ok(["deploy", &world.program("two.pl", &program("swi", text))]);
    let holds =
        |agent: &str, goal: &str| assert_eq!(node.query(agent, goal).len(), 1, "{agent}: {goal}");
    let reads = "row(A, B, C, D), sample(Row), Row == row(A, B, C, D), call(Row)";
    holds("two", reads);
    holds("two", "one::give(Tags, Note), take(Tags, Note)");
    holds("two", r#"one::give([_|_], Note), Note == "", one::take("ab", [])"#);
    holds("one", "give(Tags, Note), two::take(Tags, Note)");
    // Without the columns, this switch would need read_as.
    world.run_ok(["deploy", &world.program("one.pl", &program("swi", text))]);
    holds("one", reads);

    // A migration reads the old facts by the old columns.
    let old = ":- replicated(note(text:string)).";
    world.run_ok(["deploy", &world.program("three.pl", &program("swi", old))]);
    world.run_ok(transact("three", r#"assertz(note("ab")), assertz(note([]))"#));
    let new = ":- replicated(note(text:list(string))).
               :- migration(lines, note/1, note/1).
               lines(note(Text), note([Text])) :- string(Text).";
    world.run_ok(["deploy", &world.program("three.pl", &program("swi", new))]);
    holds("three", r#"findall(It, note(It), [["ab"], [""]])"#);
}

#[test]
fn exports_have_defaults_and_records_and_refuse_with_json() {
    let text = r#"
:- exported(move(+by:integer = 1, +from:optional(point(x:integer)), -to:optional(point(x:integer)))).
move(0, _, _) :- refuse(object([error=still, hints=array(["go"])])).
move(_, null, null).
move(By, point(X), point(Y)) :- Y is X + By."#;
    for engine in engines("exports_have_defaults_and_records") {
        let world = World::new();
        let node = world.up_with("map", &program(engine, text));
        let call = |body| ask(&world.data, "POST", "/v1/rpc/map/move", &body).unwrap();
        assert_eq!(call(json!({})).1, json!({"answers": [{"to": null}]}));
        assert_eq!(call(json!({"from": {"x": 2}})).1, json!({"answers": [{"to": {"x": 3}}]}));
        let (status, wrong) = call(json!({"from": {}}));
        assert!(status == 400 && wrong.to_string().contains("from.x is missing"), "{wrong}");
        let (status, refusal) = call(json!({"by": 0}));
        assert_eq!((status, &refusal["data"]), (409, &json!({"error": "still", "hints": ["go"]})));
        let schemas = &node.get("/v1/rpc/map/openapi.json")["components"]["schemas"];
        assert_eq!(schemas["move_request"].get("required"), None);
        assert_eq!(schemas["move_request"]["properties"]["by"]["default"], 1);
        assert_eq!(schemas["move_answer"]["required"], json!(["to"]));
    }
}

#[test]
fn the_recipes_are_those_of_the_tested_tracker() {
    let example = include_str!("../../examples/tracker.pl");
    for block in include_str!("../../docs/guides/recipes.md").split("```prolog\n").skip(1) {
        for part in block.split("```").next().unwrap().split("\n\n") {
            assert!(example.contains(part), "{part}");
        }
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/tracker.pl");
    for engine in engines("the_recipes_are_those_of_the_tested_tracker") {
        World::new().run_ok(["test", path, "--engine", engine]);
    }
}
