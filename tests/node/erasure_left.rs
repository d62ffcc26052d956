//! Tests of the keys of subjects that a node keeps outside of their space.

use crate::group::{Place, SPACE, ticket};
use crate::world::{World, wait_for};
use serde_json::json;
use std::fs;

#[test]
fn a_forgotten_subject_cannot_be_read_in_a_folder_that_was_put_aside() {
    let [mut alpha, mut beta] = ["alpha", "beta"].map(Place::new);
    alpha.start().post("/v1/spaces", &json!({ "name": SPACE }));
    alpha.world.run_ok(["space", "voters", SPACE, "1"]);
    alpha.run("p", ":- use_module(library(synod)).\n:- replicated(p/1+subject(1)).");
    alpha.world.run_ok([
        "transact",
        "assertz(p(away)), assertz(p(here)), assertz(p(there)), assertz(p(kept))",
    ]);
    beta.start();
    let join = || {
        assert_eq!(beta.join(&ticket(&alpha, json!({}))).0, 200);
        wait_for("the keys", || beta.world.run(["facts", "p(kept)"]).code == 0);
    };
    join();
    let left = beta.node().post("/v1/spaces/shared/leave", &json!({}));
    let (reader, aside) = (World::new(), left["aside"].as_str().unwrap());
    fs::create_dir_all(reader.data.join("spaces")).unwrap();
    std::os::unix::fs::symlink(aside, reader.data.join("spaces/old")).unwrap();
    let is_readable =
        |subject| reader.run_ok(["log", "show", "--all"]).contains(&format!("p({subject})"));
    let half_written = format!("{aside}/subjects.new");
    fs::write(&half_written, &fs::read(format!("{aside}/subjects.keys")).unwrap()[..80]).unwrap();

    alpha.world.run_ok(["forget", "away"]);
    join();
    wait_for("what was forgotten meanwhile", || !is_readable("away"));
    beta.world.run_ok(["forget", "here"]);
    assert!(!is_readable("here"));
    alpha.world.run_ok(["forget", "there"]);
    wait_for("what another member forgets", || !is_readable("there"));
    assert!(is_readable("kept") && !fs::exists(half_written).unwrap());

    let file = alpha.world.path().join("a.synod");
    alpha.world.run_ok(["backup", file.to_str().unwrap()]);
    alpha.world.run_ok(["space", "create", "drill", "--from", file.to_str().unwrap()]);
    let forgotten = alpha.node().post("/v1/forget", &json!({"subject": "kept"}));
    assert_eq!(forgotten["other_spaces"], json!(["drill"]));
}
