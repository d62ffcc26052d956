//! A bug in the web starter is repaired for all past calls of its users.

use super::Door;
use crate::support::has_swi;
use crate::world::World;
use serde_json::{Value, json};

const STARTER: &str = include_str!("../../../runtime/commands/verbs/src/new_web/app.pl");

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn one_rebuild_repairs_what_a_bug_in_add_has_written() {
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("repair")) {
        let world = World::on_loopback();
        let secret = format!("--jwt-secret={}", world.program("key", &"k".repeat(40)));
        let node =
            world.up(&["--web=127.0.0.1:0", "--jwt-issuer=me", "--jwt-audience=app", &secret]);
        let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
        let door = Door { world, node, at };
        let faulty = STARTER.replace("Title, Tags, false", "Title, [], false");
        door.world.run_ok(["deploy", "--engine", engine, &door.world.program("todo.pl", &faulty)]);
        let [ada, bob] = ["ada", "bob"].map(|user| door.world.run_ok(["web", "jwt", user]));
        let call = |user: &str, export: &str, body: Value| {
            let (status, said) =
                door.rpc(user.trim(), &format!("todo/{export}"), "", &body.to_string());
            assert_eq!(status, 200, "{said}");
            serde_json::from_str::<Value>(&said).unwrap()["answers"].take()
        };
        let [tea, jam, oil] = [(&ada, "tea"), (&bob, "jam"), (&ada, "oil")].map(|(user, it)| {
            call(user, "add", json!({"title": it, "tags": [it]}))[0]["id"].take()
        });
        call(&ada, "mark", json!({"id": tea, "done": true}));
        call(&ada, "remove", json!({"id": oil}));
        assert_eq!(call(&bob, "items", json!({}))[0]["tags"], json!([]));

        door.world.run_ok(["rebuild", "todo", &door.world.program("todo.pl", STARTER), "--swap"]);
        for (user, id, title, done) in [(&ada, tea, "tea", true), (&bob, jam, "jam", false)] {
            let item = json!({"id": id, "title": title, "tags": [title], "done": done});
            assert_eq!(call(user, "items", json!({})), json!([item]));
        }
        door.node.down();
    }
}
