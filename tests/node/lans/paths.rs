//! Boxes whose routers let their nodes connect only through the introducer.

use super::places::Places;
use super::{MEMBER, wait_heard};
use crate::hosts::TO;
use crate::world::wait_for;

const BOXES: [&str; 2] = ["a2", "b2"];

fn path(places: &Places, host: &str) -> serde_json::Value {
    places.node(host).get("/v1/networks")[0]["peers"][0]["path"].clone()
}

/// The number of peers that a box reaches without a relay or a stream.
pub(super) fn direct_peers(places: &Places, host: &str) -> usize {
    let networks = places.node(host).get("/v1/networks");
    let paths = networks[0]["peers"].as_array().unwrap().iter().map(|peer| peer["path"].as_str());
    paths.flatten().filter(|path| *path != "stream").count()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn a_box_with_a_new_address_finds_a_direct_path_that_outlasts_the_introducer() {
    let test =
        "lans::paths::a_box_with_a_new_address_finds_a_direct_path_that_outlasts_the_introducer";
    let Some(mut places) = Places::new(test, &["a2", "a10", "b2", "b10"], &[]) else { return };
    places.change_tcp_ports();
    places.serve(&BOXES, "--preset swi");
    places.synod("a2", "space create pair");
    let ticket = places.node("a2").post("/v1/spaces/tickets?space=pair", &serde_json::json!({}));
    places.synod("b2", &format!("space join {}", ticket["ticket"].as_str().unwrap()));
    let are_direct =
        |places: &Places| BOXES.map(|host| path(places, host).to_string().contains("203.0.113."));
    wait_for("a direct path", || are_direct(&places) == [true; 2]);

    // Its router still leads the network's port to the old address.
    places.sh(
        "a2",
        "ip addr flush dev eth0; ip addr add 192.168.1.3/24 brd + dev eth0; ip route add default via 192.168.1.1",
    );
    wait_for("the path to end", || are_direct(&places) == [false; 2]);
    wait_for("the relay", || path(&places, "a2").is_string());
    wait_for("another direct path", || are_direct(&places) == [true; 2]);

    places.take("net").kill();
    wait_heard(&places.socket("a10", 0, None), &[&places.socket("b10", TO.port(), MEMBER)]);
    wait_for("a write", || places.try_synod("b2", "broadcast --space pair tick").0);
}
