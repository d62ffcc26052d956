//! Administrators act as users, nobody else does, and the logs say so.

use super::callers::{is_stored, open};
use crate::group::Group;
use crate::support::has_swi;
use crate::world::{Process, World, wait_for};
use serde_json::json;

const PROGRAM: &str = r#"
:- use_module(library(synod)).
:- agent(record(all)).
:- replicated(item/2).
:- exported(add(+item:atom), [to(users), writes]).
:- exported(mine(-item:atom), [to(users)]).
:- exported(all(-item:atom)).
add(Item) :- me(Me), caller_claim(roles, array(["writer"])), assertz(item(Me, Item)).
mine(Item) :- me(Me), item(Me, Item).
all(Item) :- item(_, Item).
me(Length) :- caller(user(User)), atom_length(User, Length).
"#;
const ANN: &str = "--as=Ann@example.com";
const WRITER: &str = r#"--claim=roles:=["writer"]"#;
const LOGGED: &str = "(in add/1 for user('Ann@example.com') by an administrator)";

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_an_administrator_does_as_a_user_is_logged_repeated_and_forgotten() {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("acting")) {
        let door = open(World::on_loopback(), &[]);
        let world = &door.world;
        let program = world.program("shop.pl", &format!("{PROGRAM}:- agent(engine({engine})).\n"));
        world.run_ok(["deploy", &program]);
        assert_eq!(world.run_ok(["query", "me(X)", ANN]), "X = 15.\n");
        assert_eq!(world.run_ok(["transact", "me(X)", ANN]), "X = 15.\n");
        assert_eq!(world.run(["transact", "add(tea)", ANN]).code, 1);
        let mut live = Process::start(world.command(["query", "--live", "mine(X)", ANN]), true);
        world.run_ok(["transact", "add(tea)", ANN, WRITER]);
        live.until("X = tea");
        drop(live);
        assert_eq!(world.run(["query", "mine(X)", "--as=bob"]).code, 1);
        let proof = world.run_ok(["why", "mine(X)", ANN]);
        assert!(proof.contains("me(15)") && proof.contains("by an administrator"), "{proof}");
        assert!(world.run_ok(["why", "add(oil)", ANN, WRITER]).contains("item(15,oil)"));
        assert!(world.run(["why", "mine(X)"]).stdout.contains("--as USER"));
        assert!(world.run_ok(["log", "show"]).contains(LOGGED));
        let line = r#"an administrator acts as the user "Ann@example.com": query"#;
        assert!(world.run_ok(["agent", "logs", "shop"]).contains(line));

        world.run_ok(["replay", "--agent", &program]);
        let doubled = std::fs::read_to_string(&program)
            .unwrap()
            .replace("z(item(Me, Item", "z(item(Me, Item-2");
        world.run_ok(["rebuild", "shop", &world.program("shop.pl", &doubled), "--swap"]);
        assert_eq!(world.run_ok(["facts", "item(_, _)"]), "item(15,tea-2).\n");
        assert!(!is_stored(&world.data, "Ann@"));
        world.run_ok(["forget", "Ann@example.com"]);
        let logs =
            world.run_ok(["log", "show", "--all"]) + &world.run_ok(["agent", "logs", "shop"]);
        assert!(
            logs.contains("for forgotten by an administrator") && !logs.contains("Ann@"),
            "{logs}"
        );
    }
}

#[test]
fn only_administrators_act_as_users_on_whichever_member() {
    let mut group = Group::of_three();
    group.places[1].down();
    let door = open(World::of_folder(&group.places[1].world.data), &group.places[1].flags());
    assert_eq!(group.places[0].run("shop", PROGRAM).0, 200);
    let (world, holder) = (&door.world, &group.places[0].world);
    wait_for("the agent to be known", || world.run(["query", "\\+ mine(_)", ANN]).code == 0);
    world.run_ok(["transact", "add(tea)", ANN, WRITER]);
    assert_eq!(world.run_ok(["transact", "mine(X)", ANN]), "X = tea.\n");
    assert!(holder.run_ok(["log", "show"]).contains(LOGGED));
    assert!(holder.run_ok(["agent", "logs", "shop"]).contains("administrator of another member"));
    assert!(world.run(["query", "item(_, _)", ANN]).stderr.contains("permission_error"));

    let [admin, write] = ["admin", "write"].map(|role| door.token(&["--role", role]));
    // The same idempotency key is another one for each user.
    for user in ["bob", "cy"] {
        let add = format!("shop/add?as={user}&claims=%7B%22roles%22:%5B%22writer%22%5D%7D");
        assert_eq!(door.rpc(&admin, &add, "k", r#"{"item":"jam"}"#).0, 200);
        let (_, mine) = door.rpc(&admin, &format!("shop/mine?as={user}"), "", "{}");
        assert_eq!(mine, r#"{"answers":[{"item":"jam"}]}"#);
    }
    assert_eq!(door.rpc(&admin, "shop/all?as=bob", "", "{}").0, 403);
    for query in [
        "as=",
        "as=a%0Ab",
        "as=a&as=b",
        "as=a&claims=1",
        "claims=%7B%7D",
        "as=a&claims=%7B%22sub%22:1%7D",
    ] {
        assert_eq!(door.rpc(&admin, &format!("shop/mine?{query}"), "", "{}").0, 400, "{query}");
    }
    let goal = json!({"goal": "all(X)", "agent": "shop", "as": {"user": "bob"}});
    for token in [&write, world.run_ok(["web", "jwt", "eve"]).trim()] {
        for route in [
            "query",
            "transact",
            "live",
            "why",
            "call",
            "rpc/shop/mine?as=bob",
            "rpc/shop/mine/live?as=bob",
        ] {
            assert_eq!(door.ask(token, &format!("POST /v1/{route}"), &goal).0, 403, "{route}");
        }
    }
    assert_eq!(door.ask(&admin, "POST /v1/call", &goal).1["code"], "refused");
}
