//! Tests of `synod forget`: nothing in any file says anything of a subject any more, and everything else goes on.

use crate::group::{Group, Place, SPACE};
use crate::observers::observer;
use crate::world::{TIMEOUT, World, differing_runs, kill, wait_for};
use rustix::process::Signal;
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

pub(crate) const REGISTRY: &str = "
:- use_module(library(synod)).
:- agent([letters(errors), events([registered/3+subject(1), moved/2+subject(1), called/1+subject(1)])]).
:- replicated([person/3+subject(1), citizens/2]).
on(event(_, _, registered(P, Name, City))) :-
    assertz(person(P, Name, City)), count(City, 1), write(Name), nl.
on(event(_, _, moved(P, To))) :-
    retract(person(P, Name, From)), assertz(person(P, Name, To)), count(From, -1), count(To, 1).
on(event(_, _, called(P))) :- person(P, Name, _), write(Name), nl, throw(unanswered(Name)).
count(City, D) :-
    (   retract(citizens(City, N0)) -> true ; N0 = 0 ),
    N is N0 + D, assertz(citizens(City, N)).
";

/// Returns the files below a folder that contain a text.
pub(crate) fn files_with(folder: &Path, text: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files_with(&path, text));
        } else if let Ok(bytes) = std::fs::read(&path)
            && bytes.windows(text.len()).any(|part| part == text.as_bytes())
        {
            found.push(path);
        }
    }
    found
}

#[test]
fn a_subject_is_known_until_it_is_forgotten_and_stands_in_no_file() {
    let world = World::new();
    let mut node = world.up(&[]);
    let program = world.program("registry.pl", REGISTRY);
    node.run_kept(&program, "registry", serde_json::json!({}));
    for event in [
        "registered(erika, 'Erika Mustermann', berlin)",
        "registered(max, 'Max Mustermann', berlin)",
        "moved(erika, hamburg)",
        "called(erika)",
        "called(max)",
    ] {
        node.broadcast(event);
    }
    node.wait_agent("registry", |agent| agent["letters"] == 2);
    let known = ["Name = 'Erika Mustermann', City = hamburg"];
    assert_eq!(node.query("registry", "person(erika, Name, City)"), known);
    let facts = world.run_ok(["facts", "person(erika, N, C)"]);
    assert_eq!(facts, "person(erika,'Erika Mustermann',hamburg).\n");
    assert!(node.log("registry").iter().any(|line| line.contains("Erika")));
    // The sandbox's files have the program.
    let data = world.path().join("data");
    for name in ["erika", "Erika Mustermann"] {
        assert_eq!(files_with(&data, name), Vec::<PathBuf>::new(), "it was never written");
    }

    let before = node.space("local")["index"].to_string();
    let replayed = |is_known: bool| {
        let facts = world.run_ok(["replay"]);
        assert!(
            facts.contains("'Max Mustermann'") && facts.contains("Erika") == is_known,
            "{facts}"
        );
        let past = world.run_ok(["query", "person(P, N, _)", "--as-of", &before]);
        assert!(past.contains("Max") && past.contains("Erika") == is_known, "{past}");
        let runs = world.run(["replay", "--agent", &program]);
        assert_eq!(differing_runs(&runs.stdout), 0, "{runs:?}");
    };
    replayed(true);

    let told = world.run(["forget", "person(erika)", "--abandon"]);
    assert!(told.code == 0 && !told.stderr.contains("clear text"), "{told:?}");
    let told = told.stdout;
    assert!(told.starts_with("person(erika) is forgotten at index "), "{told}");
    assert!(told.contains("1 facts of person/3"), "{told}");
    for _ in 0..2 {
        assert!(node.query("registry", "person(erika, _, _)").is_empty());
        let others = ["P = max, N = 'Max Mustermann', C = berlin"];
        assert_eq!(node.query("registry", "person(P, N, C)"), others);
        assert_eq!(node.query("registry", "citizens(hamburg, N)"), ["N = 1"]);
        assert_eq!(node.letters("registry").len(), 1);
        assert!(!node.log("registry").iter().any(|line| line.contains("Erika")));
        world.run_ok(["log", "verify"]);
        replayed(false);
        node.down();
        node = world.up(&[]);
        wait_for("the agent", || node.agent("registry")["state"] == "running");
    }
    // Whoever comes back is known again.
    node.broadcast("registered(erika, 'Erika Musterfrau', bonn)");
    assert_eq!(node.wait_query("registry", "person(erika, N, _)"), ["N = 'Erika Musterfrau'"]);
    node.down();
}

#[test]
fn facts_that_are_there_are_sealed_when_a_program_says_that_they_name_subjects() {
    let world = World::new();
    let text = |declared: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated({declared}).\n\
             on(event(_, _, P)) :- assertz(person(P, \"Mustermann\"))."
        )
    };
    let node = world.up_with("registry", &text("person/2"));
    for name in ["erika", "max", "jan"] {
        node.broadcast(name);
    }
    node.wait_query("registry", "person(jan, _)");
    world.program("registry.pl", &text("person/2+subject(1)"));
    world.run_ok(["agent", "reload", "registry"]);
    assert_eq!(node.query("registry", "person(P, _)"), ["P = erika", "P = max", "P = jan"]);
    let forgotten = world.run(["forget", "max"]);
    assert!(forgotten.stdout.contains("1 facts of person/2"), "{forgotten:?}");
    // What the log has from before can still be read, and that is said.
    assert!(forgotten.stderr.contains("was not sealed"), "{forgotten:?}");
    assert_eq!(node.query("registry", "person(P, _)"), ["P = erika", "P = jan"]);
    // Its event is not sealed, so a rebuild handles it again.
    let again = world.program("again.pl", &text("person/2"));
    let swap = world.run(["rebuild", "registry", &again, "--swap"]);
    assert!(swap.code == 2 && swap.stderr.contains("were forgotten: max."), "{swap:?}");
    assert_eq!(node.query("registry", "person(P, _)"), ["P = erika", "P = jan"]);
    for verb in [&["diff"][..], &["accept", "--yes"]] {
        let told = world.run([&["rebuild"], verb, &["registry"]].concat());
        assert!(told.code == 0 && told.stderr.contains("them again: max\n"), "{told:?}");
    }
    world.run_ok(["forget", "max"]);
    let nobody = world.run(["forget", "person(X)"]);
    assert!(nobody.code == 2 && nobody.stderr.contains("no variables"), "{nobody:?}");
    node.down();

    // Without its keys the node says what is missing.
    let file = world.path().join("data/spaces/local/subjects.keys");
    let keys = std::fs::read(&file).unwrap();
    // An export has none, and its import says so.
    let (export, other) = (world.path().join("log.cbor"), World::new());
    world.run_ok(["log", "export", export.to_str().unwrap()]);
    let told = other.run(["log", "import", export.to_str().unwrap()]);
    assert!(told.code == 0 && told.stderr.contains("spaces/local/subjects.keys"), "{told:?}");
    std::fs::write(other.data.join("spaces/local/subjects.keys"), &keys).unwrap();
    assert!(other.run_ok(["replay"]).contains("person(erika,"));
    std::fs::remove_file(&file).unwrap();
    let node = world.up(&[]);
    let warned = world.run_ok(["status"]);
    assert!(warned.contains("subjects.keys"), "{warned}");
    let told = world.run(["forget", "erika"]);
    assert!(told.code == 2 && told.stderr.contains("does not have the keys"), "{told:?}");
    let reader = ":- use_module(library(synod)).\n:- replicated(person/2).";
    world.run_ok(["run", "--detach", &world.program("reader.pl", reader)]);
    for read in [&["facts", "person/2"][..], &["query", "person(_, _)", "--agent", "reader"]] {
        let told = world.run(read);
        assert!(told.code == 2 && told.stderr.contains("does not have the keys"), "{told:?}");
    }
    node.down();
    std::fs::write(&file, keys).unwrap();
    let node = world.up(&[]);
    assert_eq!(world.run_ok(["facts", "person/2"]).lines().count(), 2);
    node.down();
}

/// Returns a program that keeps each event as a fact.
fn keeper(declared: &str) -> String {
    format!(
        ":- use_module(library(synod)).\n:- replicated({declared}).\n\
         on(event(_, _, paid(A, B, C))) :- assertz(paid(A, B, C))."
    )
}

#[test]
fn facts_that_are_sealed_get_a_further_subject() {
    let world = World::new();
    let node = world.up_with("a", &keeper("paid/3+subject(1)"));
    node.broadcast("paid(ann, bob, 5)");
    node.broadcast("paid(ann, cy, 6)");
    node.wait_query("a", "paid(ann, cy, _)");
    world.program("a.pl", &keeper("paid/3+subject(1)+subject(2)"));
    world.run_ok(["agent", "reload", "a"]);
    assert_eq!(world.run_ok(["facts", "paid(_, bob, _)"]), "paid(ann,bob,5).\n");
    assert!(world.run_ok(["forget", "bob"]).contains("1 facts of paid/3"));
    assert_eq!(world.run_ok(["facts", "paid/3"]), "paid(ann,cy,6).\n");
    node.down();
}

#[test]
fn a_subject_that_looks_like_a_call_is_not_taken_for_its_argument() {
    let world = World::new();
    let node = world.up_with("a", &keeper("paid/3+subject(1)"));
    for subject in ["5", "6", "paid(5)", "paid(6)"] {
        node.broadcast(&format!("paid({subject}, x, y)"));
    }
    node.wait_query("a", "paid(paid(6), _, _)");
    // This one is left in the log alone.
    world.run_ok(["transact", "retract(paid(paid(6), _, _))"]);
    for subject in ["paid(5)", "paid(6)", "paid(5)"] {
        world.run_ok(["forget", subject]);
        assert_eq!(world.run_ok(["facts", "paid/3"]), "paid(5,x,y).\npaid(6,x,y).\n", "{subject}");
    }
    node.down();
}

#[test]
fn a_subject_of_another_type_is_named_and_not_reported_as_forgotten() {
    let world = World::new();
    let node = world.up_with("a", &keeper("paid/3+subject(1)"));
    for subject in ["\"bob\"", "'42'", "7"] {
        node.broadcast(&format!("paid({subject}, x, y)"));
    }
    node.wait_query("a", "paid(7, _, _)");
    for (given, meant) in [("bob", "\"bob\""), ("42", "'42'"), ("\"7\"", "7")] {
        let refused = world.run(["forget", given]);
        let named = format!("but {meant} is");
        assert!(refused.code == 2 && refused.stderr.contains(&named), "{refused:?}");
        assert!(world.run_ok(["forget", meant]).contains("1 facts of paid/3"));
    }
    assert!(world.run_ok(["forget", "nobody", "--force"]).contains("0 facts"));
    let whole = world.run(["forget", "paid(ann, x, y)"]);
    assert!(whole.code == 2 && whole.stderr.contains("a whole fact"), "{whole:?}");
    node.down();
}

#[test]
fn the_number_of_a_fact_is_not_taken_for_the_subject_with_that_number() {
    let world = World::new();
    let node = world.up_with("a", &keeper("paid/3+subject(2)"));
    node.broadcast("paid(1, 3, x)");
    node.broadcast("paid(3, 8, x)");
    node.wait_query("a", "paid(3, _, _)");
    let refused = world.run(["forget", "paid(3)"]);
    assert!(refused.code == 2 && refused.stderr.contains("subject alone"), "{refused:?}");
    assert_eq!(world.run_ok(["facts", "paid/3"]), "paid(1,3,x).\npaid(3,8,x).\n");
    assert!(world.run_ok(["forget", "paid(8)"]).contains("1 facts of paid/3"));
    // The declaration has a 3, too, as the arity.
    let told = world.run(["forget", "3"]);
    assert!(told.stdout.contains("1 facts") && !told.stderr.contains("$subject"), "{told:?}");
    node.down();
}

#[test]
fn sealing_stops_at_a_fact_that_is_too_large_and_the_next_load_goes_on_with_it() {
    let world = World::new();
    let node = world.up_with("a", &keeper("paid/3"));
    node.broadcast("paid(ann, x, 1)");
    node.broadcast(&format!("paid(bob, x, \"{}\")", "x".repeat(800 << 10)));
    node.broadcast("paid(cy, x, 3)");
    node.wait_query("a", "paid(cy, _, _)");
    world.program("a.pl", &keeper("paid/3+subject(1)"));
    let refused = world.run(["agent", "reload", "a"]);
    assert!(
        refused.code == 2 && refused.stderr.contains("too large to be encrypted"),
        "{refused:?}"
    );
    world.run_ok(["forget", "bob"]);
    world.run_ok(["agent", "reload", "a"]);
    assert_eq!(world.run_ok(["facts", "paid(cy, _, _)"]), "paid(cy,x,3).\n");
    assert_eq!(world.run_ok(["facts", "paid/3"]), "paid(ann,x,1).\npaid(cy,x,3).\n");
    // Nothing is left to seal.
    let index = node.space("local")["index"].clone();
    world.run_ok(["agent", "reload", "a"]);
    assert_eq!(node.space("local")["index"], index);
    node.down();
}

#[test]
fn what_was_not_sealed_is_dropped_or_named() {
    let world = World::new();
    let text = |events: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated(person/1+subject(1)).\n\
             :- agent([letters(errors), events([{events}])]).\non(event(_, _, _)) :- throw(wrong)."
        )
    };
    let node = world.up_with("a", &text("other/1+subject(1)"));
    for event in ["joined(erika)", "met(max, [erika])", "joined(max)"] {
        node.broadcast(event);
    }
    node.wait_agent("a", |agent| agent["letters"] == 3);
    let positions = || -> Vec<String> {
        node.letters("a").iter().map(|it| it["position"].as_str().unwrap().to_owned()).collect()
    };
    let before = positions();
    world.program("a.pl", &text("joined/1+subject(1)"));
    world.run_ok(["agent", "reload", "a"]);
    assert!(world.run(["forget", "erika"]).stderr.contains("is a dead letter of a"));
    let told = world.run(["forget", "erika", "--abandon"]);
    assert!(told.stdout.contains(", and 1 letters"), "{told:?}");
    assert_eq!(positions(), before[1..]);
    let index = |n: usize| before[n].split('.').next().unwrap();
    for line in [
        format!("1 events joined/1, at index {}\n", index(0)),
        format!("1 events met/2, at index {}\n", index(1)),
        format!("`synod agent letters a --drop {}`", before[1]),
        "brings its facts back".to_owned(),
        "agents/*/log".to_owned(),
    ] {
        assert!(told.stderr.contains(&line), "{line}: {told:?}");
    }
    node.down();
}

#[test]
fn a_replay_compares_runs_that_passed_over_the_forgotten_and_counts_the_others() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    node.broadcast("registered(erika, 'Erika Mustermann', berlin)");
    node.wait_query("registry", "person(erika, _, _)");
    node.broadcast("registered(max, 'Max Mustermann', bonn)");
    node.wait_query("registry", "person(max, _, _)");
    world.run_ok(["forget", "erika"]);

    let report = ":- use_module(library(synod)).\n:- replicated(city/1).
on(event(_, _, registered(_, _, City))) :- assertz(city(City)).\n";
    world.run_ok(["run", "--detach", "--from", "beginning", &world.program("report.pl", report)]);
    node.wait_query("report", "city(bonn)");
    let wrong = world.program("wrong.pl", &report.replace("city(City)", "city(in(City))"));
    let ran = world.run(["replay", "--agent", &wrong, "--name", "report"]);
    assert!(ran.code == 1 && ran.stdout.contains("+   assertz(city(in(bonn)))"), "{ran:?}");
    assert!(!ran.stderr.contains("not compared"), "{ran:?}");

    let same = world.program("same.pl", REGISTRY);
    let ran = world.run(["replay", "--agent", &same, "--name", "registry"]);
    assert!(ran.stderr.contains("1 runs and their triggers were not compared"), "{ran:?}");
    node.down();
}

#[test]
fn forget_warns_of_the_time_before_the_declaration_only_if_something_was_written_then() {
    for is_written in [false, true] {
        let world = World::new();
        let node = world.up(&[]);
        if is_written {
            node.broadcast("note(\"erika has called\")");
        }
        node.run_kept(&world.program("registry.pl", REGISTRY), "registry", json!({}));
        let told = world.run(["forget", "erika", "--force"]);
        assert!(told.code == 0 && told.stderr.contains("before index") == is_written, "{told:?}");
        node.down();
    }
}

#[test]
fn a_rebuild_seals_what_its_agent_does_though_its_program_does_not_say_so() {
    let world = World::new();
    let node = world.up_with("registry", &REGISTRY.replace(", write(Name), nl.", "."));
    node.broadcast("registered(erika_m, \"Mustermann\", bonn)");
    node.wait_query("registry", "person(erika_m, _, _)");
    let silent =
        REGISTRY.replace("person/3+subject(1)", "person/3").replace(", write(Name), nl.", ".");
    let since = |subject: &str| {
        node.post("/v1/forget", &json!({ "subject": subject, "force": true }))["sealed_since"]
            .clone()
    };
    let before = since("nobody");
    world.run_ok(["rebuild", "registry", &world.program("silent.pl", &silent), "--swap"]);
    assert_eq!(node.query("registry", "person(P, _, _)"), ["P = erika_m"]);
    assert_eq!(files_with(&world.data, "erika_m"), [] as [PathBuf; 0]);
    assert_eq!(since("erika_m"), before);
    world.run_ok(["rebuild", "back", "registry"]);
    assert_eq!(node.query("registry", "person(P, _, _)"), [""; 0]);
    node.down();
}

#[test]
fn whoever_reads_the_recent_past_learns_nothing_of_a_forgotten_subject() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    node.broadcast("registered(erika, 'Erika', berlin)");
    node.wait_query("registry", "person(erika, _, _)");
    world.run_ok(["agent", "stop", "registry"]);
    node.broadcast("registered(jan, 'Jan', berlin)");
    for subject in ["erika", "jan"] {
        world.run_ok(["forget", subject, "--abandon"]);
    }
    node.broadcast("registered(max, 'Max', berlin)");
    let program = world.program("registry.pl", REGISTRY);
    world.run_ok(["run", "--detach", &program]);
    node.wait_query("registry", "person(max, _, _)");
    assert_eq!(node.query("registry", "person(P, _, _)"), ["P = max"]);

    // The rebuild does not count her among the citizens.
    let ran = world.run(["rebuild", "registry", &program, "--swap"]);
    assert!(ran.code == 2 && ran.stderr.contains("citizens/2 differ, perhaps"), "{ran:?}");
    let ran = world.run(["rebuild", "accept", "registry", "--yes"]);
    assert!(
        ran.code == 0 && ran.stderr.contains("skips encrypted events about subjects"),
        "{ran:?}"
    );
    assert_eq!(node.query("registry", "person(P, _, _)"), ["P = max"]);
    let export = world.path().join("log.cbor").display().to_string();
    world.run_ok(["log", "export", &export]);
    for how in [&["replay", &export][..], &["replay", &export, "--agent", &program]] {
        assert!(world.run(how).stderr.contains("an export has no keys"), "{how:?}");
    }
    // The list of all facts has only those of programs.
    assert_eq!(world.run_ok(["replay"]), "citizens(berlin,1).\nperson(max,'Max',berlin).\n");
    let diff = world.run_ok(["diff", "0", "now"]);
    assert_eq!(diff, "+citizens(berlin,1)\n+person(max,'Max',berlin)\n");
    assert_eq!(world.run_ok(["diff", "0", "now", "'$forgotten'(_)"]).lines().count(), 2);
    node.down();
}

#[test]
fn a_stream_of_changes_tells_of_a_forgotten_subject_only_those_who_followed_before() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    let follow = || {
        let mut socket = UnixStream::connect(world.data.join("control.sock")).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.write_all(b"GET /v1/changes?after=0 HTTP/1.1\r\nHost: synod\r\n\r\n").unwrap();
        let mut lines = BufReader::new(socket).lines().map(Result::unwrap);
        assert!(lines.next().unwrap().contains("200"));
        lines.take_while(|line| !line.contains("Max")).filter(|line| line.contains("Erika"))
    };
    let early = follow();
    node.broadcast("registered(erika, 'Erika', berlin)");
    node.wait_query("registry", "person(erika, _, _)");
    world.run_ok(["forget", "erika"]);
    node.broadcast("registered(max, 'Max', berlin)");
    assert_eq!((early.count(), follow().count()), (2, 0));
    node.down();
}

/// Runs the registry until it handles the event `wait`. Returns the file whose creation lets it go on.
fn run_until_waiting(world: &World, space: &str) -> PathBuf {
    let signs = world.path().join("signs");
    std::fs::create_dir(&signs).unwrap();
    let (waits, go) = (signs.join("waits"), signs.join("go"));
    let waiting = format!(
        ":- use_module(library(files)).\n:- use_module(library(time)).\n\
         on(event(_, _, wait)) :- open({waits:?}, write, S), close(S), repeat, sleep(0.02), file_exists({go:?}), !.\n\
         on(event(_, _, other(_))).\n\
         on(event(_, _, registered"
    );
    let program = REGISTRY.replace("on(event(_, _, registered", &waiting);
    let (program, signs) = (world.program("registry.pl", &program), signs.to_str().unwrap());
    let flags = ["--space", space, "--max-time", "10m", "--allow-write", signs];
    world.run_ok(["run", "--detach", &program].into_iter().chain(flags));
    wait_for("the handler", || waits.exists());
    go
}

#[test]
fn a_write_that_waits_for_a_quorum_does_not_bring_a_forgotten_subject_back() {
    let mut group = Group::of_three();
    let [holder, first, second] = &mut group.places[..] else { unreachable!() };
    assert_eq!(holder.run("registry", REGISTRY).0, 200);
    holder.world.run_ok(["agent", "stop", "registry"]);
    let events = holder.world.program("events.txt", "wait\nregistered(erika, a, berlin)\n");
    holder.world.run_ok(["broadcast", "--space", SPACE, "--lines", &events]);
    let go = run_until_waiting(&holder.world, SPACE);
    let index = holder.node().space(SPACE)["index"].as_u64();
    for other in [&mut *first, &mut *second] {
        wait_for("the keys and the claim", || other.members()["index"].as_u64() >= index);
        other.kill();
    }
    std::fs::write(go, "").unwrap();
    wait_for("the write", || holder.node().space(SPACE)["proposals"] != 0);
    kill(holder.node().pid(), Signal::STOP);

    first.start();
    second.start();
    let releases = || {
        let log = first.world.run_ok(["log", "show", "--all", "--space", SPACE]);
        log.lines().filter(|line| line.contains("release")).count()
    };
    // The first is that of `agent stop`.
    wait_for("the release of the agent", || releases() >= 2);
    first.world.run_ok(["forget", "erika", "--abandon", "--space", SPACE]);
    first.node().broadcast("registered(max, c, bonn)");
    kill(holder.node().pid(), Signal::CONT);
    let people = || first.world.run(["facts", "person/3", "--space", SPACE]).stdout;
    wait_for("the next event", || people().contains("max"));
    assert_eq!(people(), "person(max,c,bonn).\n");
}

#[test]
fn events_that_an_agent_has_taken_up_do_not_bring_a_forgotten_subject_back() {
    let world = World::new();
    let node = world.up_with("registry", REGISTRY);
    world.run_ok(["agent", "stop", "registry"]);
    // The first handler waits for a file. Its batch has the next event, too, and the last about erika waits for its turn.
    let others = (0..300).map(|n| format!("other({n})\n")).collect::<String>();
    let events = format!(
        "wait\nregistered(erika, a, berlin)\n{others}registered(erika, b, bonn)\nregistered(max, c, bonn)\n"
    );
    world.run_ok(["broadcast", "--lines", &world.program("events.txt", &events)]);
    let go = run_until_waiting(&world, "local");
    world.run_ok(["forget", "erika", "--abandon"]);
    std::fs::write(go, "").unwrap();
    node.wait_query("registry", "person(max, _, _)");
    assert_eq!(node.query("registry", "person(P, _, _)"), ["P = max"]);
    assert!(node.letters("registry").is_empty());
    node.down();
}

#[test]
fn a_rebuild_is_refused_that_would_write_in_clear_text_what_was_sealed() {
    let world = World::new();
    let text = |declared: &str, fact: &str| {
        format!(
            ":- use_module(library(synod)).\n:- replicated([{declared}]).\n\
             :- agent(events([joined/1+subject(1)])).\non(event(_, _, joined(P))) :- atom(P), assertz({fact})."
        )
    };
    let node = world.up_with("a", &text("person/1+subject(1)", "person(P)"));
    node.broadcast("joined(erika_m)");
    node.wait_query("a", "person(erika_m)");
    for (declared, fact, is_refused) in [
        ("client/1", "client(P)", true),
        ("person/2, other/1+subject(1)", "person(P, 1)", true),
        ("client/1+subject(1), count/1", "client(P)", false),
        ("person/1, count/1", "count(1)", false),
    ] {
        let told = world.run(["rebuild", "a", &world.program("b.pl", &text(declared, fact))]);
        assert_eq!(told.code, if is_refused { 2 } else { 0 }, "{told:?}");
        assert_eq!(told.stderr.contains("in clear text"), is_refused, "{told:?}");
        assert_eq!(files_with(&world.data, "erika_m"), [] as [PathBuf; 0]);
        world.run_ok(["rebuild", "drop", "a"]);
    }
    node.down();
}

#[test]
fn all_members_forget_and_a_node_that_is_away_does_when_it_is_back() {
    let mut group = Group::of_three_with("registry", REGISTRY);
    let watcher = observer(&group, "watcher");
    for event in ["registered(erika, 'Erika Mustermann', berlin)", "registered(max, 'Max', berlin)"]
    {
        group.places[0].node().broadcast(event);
    }
    let facts =
        |place: &Place| place.world.run(["facts", "person/3", "--space", SPACE, "--local"]).stdout;
    let log = |place: &Place| place.world.run(["log", "show", "--all", "--space", SPACE]).stdout;
    for place in group.running().chain([&watcher]) {
        wait_for("the facts", || facts(place).lines().count() == 2);
        assert!(facts(place).contains("'Erika Mustermann'"), "{}", place.name);
        assert!(log(place).contains("'Erika Mustermann'"), "{}", place.name);
    }
    let backup = group.places[0].world.path().join("space.synod");
    let backup = backup.to_str().unwrap();
    group.places[0].world.run_ok(["backup", backup, "--space", SPACE]);

    let away = group.follower();
    group.places[away].kill();
    let asked = group.running().next().unwrap();
    asked.world.run_ok(["forget", "erika", "--space", SPACE]);
    group.places[away].start();
    for place in group.running().chain([&watcher]) {
        wait_for("it to know max alone", || {
            let facts = facts(place);
            facts.lines().count() == 1 && facts.contains("'Max'")
        });
        // The facts go by one entry and the key by a later one, after which a thread writes the file of keys.
        wait_for("it to destroy the key", || !log(place).contains("Erika"));
        let log = log(place);
        assert!(!log.contains("Erika") && log.contains("forgotten"), "{}: {log}", place.name);
        assert!(log.contains("registered(max,'Max',berlin)"), "{}: {log}", place.name);
        assert_eq!(files_with(place.world.path(), "Erika Mustermann"), Vec::<PathBuf>::new());
    }
    group.wait_agree();

    // A backup from before has the key.
    let drill = World::new();
    drill.run_ok(["restore", backup]);
    let node = drill.up(&[]);
    let known = drill.run_ok(["facts", "person(erika, N, _)", "--space", SPACE]);
    assert!(known.contains("Erika"), "{known}");
    drill.run_ok(["forget", "erika", "--space", SPACE]);
    assert!(drill.run(["facts", "person(erika, _, _)", "--space", SPACE]).stdout.is_empty());
    node.down();
}
