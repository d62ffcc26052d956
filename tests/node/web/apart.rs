//! Tests of the tokens of a space at a member that cannot learn of revocations.

use super::Door;
use super::ending::{begin, expect_status, rest};
use crate::group::Place;
use crate::nodes::clock::Clocks;
use crate::world::{Node, World, wait_for};
use serde_json::json;

#[test]
fn a_member_without_a_quorum_takes_tokens_for_a_while_and_none_after_a_restart() {
    let Some(clocks) = Clocks::new("web::apart") else { return };
    let mut founder = Place::new("alpha");
    founder.start().post("/v1/spaces", &json!({"name": "s"}));
    let up = |world: World| {
        let mut command = world.command(["up", "--web", "127.0.0.1:0", "--node", "beta"]);
        clocks.give(&mut command, world.path());
        let node = Node::start(command, &world.data);
        let at = world.run_ok(["web", "url"]).trim().replace("http://", "");
        Door { world, node, at }
    };
    let world = World::on_loopback();
    clocks.set(world.path(), 0);
    let door = up(world);
    door.node.post("/v1/spaces/join", &json!({"ticket": founder.node().ticket("s")}));
    door.wait_ready();
    let token = door.token(&["--role", "read", "--space", "s"]);
    let admin = door.token(&["--role", "admin"]);
    let status = |door: &Door, token: &str| door.ask(token, "GET /v1/status", &json!({}));
    let mut stream = begin(&door, &token, "GET /v1/changes?space=s", "Accept: text/event-stream");
    expect_status(&mut stream, 200);

    founder.kill();
    clocks.set(door.world.path(), 3 * 60);
    assert_eq!(status(&door, &token).0, 200);
    clocks.set(door.world.path(), 6 * 60);
    rest(stream);
    let (code, why) = status(&door, &token);
    assert!(code == 503 && why["message"].as_str().unwrap().contains("quorum"), "{why}");

    clocks.set(door.world.path(), 0);
    let door = up(door.stop());
    assert_eq!([&token, &admin].map(|it| status(&door, it).0), [503, 200]);
    founder.start();
    wait_for("the token to hold again", || status(&door, &token).0 == 200);
}
