//! Reading the past of a space that has subjects, with their keys and without.

use crate::erasure::REGISTRY;
use crate::world::World;

#[test]
fn a_replay_of_the_default_space_has_the_keys_of_that_space() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["space", "create", "town"]);
    let program = world.program("registry.pl", REGISTRY);
    world.run_ok(["run", "--detach", &program]);
    node.broadcast("registered(max, 'Max', berlin)");
    node.wait_query("registry", "person(max, _, _)");
    let is_read = || {
        assert_eq!(world.run_ok(["replay"]), "citizens(berlin,1).\nperson(max,'Max',berlin).\n");
        assert_eq!(world.run_ok(["replay", "-q", "person(max, Name, _)"]), "Name = 'Max'.\n");
        let runs = world.run_ok(["replay", "--agent", &program, "--all"]);
        assert!(runs.contains("assertz(person(max,'Max',berlin))"), "{runs}");
    };
    is_read();
    node.down();
    is_read();
}

#[test]
fn without_the_keys_the_past_does_not_pass_for_empty() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    node.broadcast("registered(max, 'Max', berlin)");
    node.wait_query("registry", "person(max, _, _)");
    node.down();
    std::fs::remove_file(world.data.join("spaces/local/subjects.keys")).unwrap();
    let (earlier, backup) = (world.program("max.csv", "earlier"), world.program("b.synod", ""));
    let is_said = || {
        for words in [
            &["replay", "-q", "person(max, _, _)"][..],
            &["log", "show", "--fact", "person(max, _, _)"],
            &["diff", "1", "now", "person(max, _, _)"],
        ] {
            let ran = world.run(words);
            assert!(ran.stderr.contains("are not here"), "{words:?}: {ran:?}");
        }
        let ran = world.run(["log", "export", "--events", &earlier]);
        assert!(ran.code == 2 && ran.stderr.contains("are not here"), "{ran:?}");
        assert_eq!(std::fs::read_to_string(&earlier).unwrap(), "earlier");
    };
    is_said();
    std::fs::remove_file(&backup).unwrap();
    let ran = world.run(["backup", &backup]);
    assert!(ran.code != 0 && ran.stderr.contains("subjects.keys is gone"), "{ran:?}");
    let node = world.up(&[]);
    is_said();
    node.down();
}

#[test]
fn an_envelope_that_stays_readable_is_named_and_shown() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    let index = node.broadcast("envelope(mail(e1), registered(erika, 'Erika', bonn))").to_string();
    node.broadcast("registered(erika, 'Erika', bonn)");
    let ran = world.run(["forget", "erika"]);
    let named: Vec<_> =
        ran.stderr.lines().filter(|line| line.contains("about it inside")).collect();
    assert!(matches!(*named, [line] if line.contains("1 events envelope/2")), "{ran:?}");
    let shown = world.run_ok(["log", "show", "--all", "--from", &index, "--to", &index]);
    assert!(shown.contains("envelope(mail(e1),forgotten)"), "{shown}");
    node.down();
}
