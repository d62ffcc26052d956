//! Tests of a founder that starts on an empty data folder, beside a member of its space.

use crate::group::{Place, SPACE, ticket};
use crate::world::wait_for;
use serde_json::json;

/// Returns the founder, which is down, and the other member.
fn after_the_loss() -> [Place; 2] {
    let [mut alpha, mut beta] = ["alpha", "beta"].map(Place::new);
    alpha.start().post("/v1/spaces", &json!({ "name": SPACE }));
    beta.start();
    assert_eq!(beta.join(&ticket(&alpha, json!({}))).0, 200);
    alpha.kill();
    std::fs::remove_dir_all(&alpha.world.data).unwrap();
    [alpha, beta]
}

#[test]
fn a_space_that_a_peer_has_is_not_created_again() {
    let [mut alpha, beta] = after_the_loss();
    let is_refused = |place: &Place| {
        let ran = place.world.run(["space", "create", SPACE]);
        assert!(ran.code == 2 && ran.stderr.contains("\"beta\" has a space shared"), "{ran:?}");
    };
    // It is known by its name, or has chosen the peer.
    alpha.start();
    beta.world.run_ok(["peer", "connect", alpha.address()]);
    wait_for("the connection", || alpha.node().get("/v1/status")["net"]["connected"] == 1);
    is_refused(&alpha);
    let renamed = Place::new("renamed");
    let _node = renamed.world.up(&["--peer", beta.address()]);
    is_refused(&renamed);
    renamed.world.run_ok(["space", "create", "other"]);
    renamed.world.run_ok(["space", "create", SPACE, "--separate"]);
    let mut stranger = Place::new("stranger");
    stranger.start();
    beta.world.run_ok(["peer", "connect", stranger.address()]);
    stranger.world.run_ok(["space", "create", SPACE]);
}

#[test]
fn a_second_space_is_closed_when_the_peer_is_back() {
    let [mut alpha, mut beta] = after_the_loss();
    beta.kill();
    let node = alpha.world.up(&["--peer", beta.address()]);
    alpha.world.run_ok(["space", "create", SPACE]);
    beta.start();
    wait_for("it to be closed", || node.space(SPACE)["role"] == "closed");
    beta.kill();
    node.kill();
    alpha.start();
    let ran = alpha.world.run(["broadcast", "x"]);
    assert!(ran.code == 2 && ran.stderr.contains("has another space shared"), "{ran:?}");
    alpha.world.run_ok(["space", "leave", SPACE]);
}

#[test]
fn a_second_space_is_closed_when_a_former_member_dials_in() {
    let [mut alpha, mut beta] = after_the_loss();
    // Killed so soon after its join, it might not have the members on its disk.
    beta.down();
    alpha.start();
    alpha.world.run_ok(["space", "create", SPACE]);
    beta.start();
    beta.world.run_ok(["peer", "connect", alpha.address()]);
    wait_for("it to be closed", || alpha.node().space(SPACE)["role"] == "closed");
}
