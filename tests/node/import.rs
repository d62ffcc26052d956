//! Tests of `synod import`, and of facts and answers as CSV.

use crate::group::Group;
use crate::support::has_swi;
use crate::world::{Process, World, json_lines, wait_for};
use std::io::Write;
use std::os::unix::net::UnixStream;
use synod_term::Term;
use synod_term::cbor::Writer;

const LIBRARY: &str = ":- use_module(library(synod)).\n";

/// Facts of which about 250 make a transaction.
fn items(numbers: impl Iterator<Item = usize>) -> String {
    numbers.map(|n| format!("item({n},{}).\n", "x".repeat(1000))).collect()
}

/// Returns how many facts were added, and how many skipped.
#[track_caller]
fn import(world: &World, args: &[&str]) -> (u64, u64) {
    let told = &json_lines(&world.run_ok(["import", "--json"].iter().chain(args)))[0];
    (told["added"].as_u64().unwrap(), told["skipped"].as_u64().unwrap())
}

fn facts(world: &World, pattern: &str) -> String {
    world.run(["facts", pattern]).stdout
}

#[track_caller]
fn refused(world: &World, args: &[&str], why: &[&str]) {
    let ran = world.run(args);
    assert!(ran.code == 2 && why.iter().all(|it| ran.stderr.contains(it)), "{ran:?}");
}

/// Sends the first 300 facts as the command does, again if they are there, and waits until some are committed. The request stays open.
fn begin(world: &World, text: &str) -> UnixStream {
    let read = |line| synod_term::text::read(line, synod_term::text::Dialect::Scryer).unwrap();
    let all: Vec<_> = text.lines().map(|line| Term::encode(&read(line)).unwrap()).collect();
    let (id, mut body) = (blake3::hash(&all.concat()).to_hex(), Writer::new());
    for fact in &all[..300] {
        body.array(2).uint(1).bytes(fact);
    }
    let mut socket = UnixStream::connect(synod_api::socket_path(&world.data).unwrap()).unwrap();
    let copies = || facts(world, text.lines().next().unwrap()).lines().count();
    let before = copies();
    let path = format!("/v1/import?id={}&count={}&again={}", &id[..32], all.len(), before > 0);
    write!(socket, "POST {path} HTTP/1.1\r\nHost: synod\r\nContent-Length: 9999999\r\n\r\n")
        .unwrap();
    socket.write_all(body.as_slice()).unwrap();
    wait_for("the first facts", || copies() > before);
    socket
}

#[test]
fn an_import_goes_on_after_a_kill_and_adds_no_fact_twice() {
    let (world, text) = (World::new(), items(0..800));
    let (node, file) = (world.up(&[]), world.program("items.pl", &text));
    let _request = begin(&world, &text);
    node.kill();
    let node = world.up(&[]);
    let (added, skipped) = import(&world, &[&file]);
    assert!(added > 0 && skipped > 0 && facts(&world, "item/2") == text);
    let renamed = world.program("other.pl", &text.replace('\n', "\r\n"));
    assert_eq!(
        import(&world, &[&world.program("items.pl", &text.replace('\n', "\r\n"))]),
        (0, 800)
    );
    refused(&world, &["import", &renamed], &["another file", "--only-new", "--again"]);
    assert_eq!(import(&world, &[&renamed, "--only-new"]), (0, 800));
    assert_eq!(import(&world, &[&file, "--again"]), (800, 0));
    assert_eq!(node.space("local")["facts"], 1600);
}

#[test]
fn a_corrected_file_goes_on_only_if_the_imported_part_is_the_same() {
    let (world, text) = (World::new(), items(0..800));
    let _node = world.up(&[]);
    drop(begin(&world, &text));
    let early = world.program("early.pl", &text.replace("(100,", "(a,"));
    refused(&world, &["import", &early], &["of its 800 facts", "--again"]);
    let late = text.replace("(700,", "(a,");
    import(&world, &[&world.program("late.pl", &late)]);
    assert!(facts(&world, "item/2") == late);
}

#[test]
fn a_file_that_has_grown_adds_only_its_new_facts() {
    let world = World::new();
    let _node = world.up(&[]);
    let text = |count| (0..count).map(|n| format!("n({n}).\n")).collect::<String>();
    for (count, added) in [(2, 2), (3, 1), (500, 497), (600, 100), (3, 0), (500, 0)] {
        assert_eq!(import(&world, &[&world.program("n.pl", &text(count))]), (added, count - added));
    }
    // The head of a file passes for another, which must not be taken for the one that has grown.
    assert_eq!(import(&world, &[&world.program("n.pl", &text(1)), "--missing"]), (0, 1));
    assert_eq!(import(&world, &[&world.program("n.pl", &text(601))]), (1, 600));
    let changed = world.program("n.pl", &text(700).replace("(300)", "(a)"));
    refused(&world, &["import", &changed], &["its 601 facts", "duplicated", "--again"]);
    assert!(facts(&world, "n/1") == text(601));
    assert_eq!(import(&world, &[&changed, "--again"]), (700, 0));
}

#[test]
fn an_import_goes_by_the_facts_that_the_space_has() {
    let world = World::new();
    let _node = world.up_with("a", &format!("{LIBRARY}:- replicated(item/2).\n"));
    let file = |text: String| world.program("items.pl", &text);
    assert_eq!(import(&world, &[&file(items(0..300))]), (300, 0));
    assert_eq!(import(&world, &[&file(items((0..300).rev())), "--missing"]), (0, 300));
    assert_eq!(import(&world, &[&file(items((0..9).chain((9..300).rev())))]), (0, 300));
    assert_eq!(import(&world, &[&file(items([7, 7, 500].into_iter())), "--missing"]), (2, 1));
    for count in [300, 301] {
        world.run_ok(["transact", "retractall(item(_, _))"]);
        assert_eq!(import(&world, &[&file(items(0..count))]), (count as u64, 0));
    }
    world.run_ok(["transact", "retract(item(5, _))"]);
    let grown = file(items(0..302));
    let ran = world.run(["import", &grown]);
    assert!(ran.code == 0 && ran.stderr.contains("1 of its facts were retracted"), "{ran:?}");
    assert_eq!(import(&world, &[&grown, "--only-new"]), (0, 302));
    assert_eq!(import(&world, &[&grown, "--update", "--by=1"]), (1, 0));
    assert_eq!(import(&world, &[&grown, "--replace"]), (0, 0));
    assert!(facts(&world, "item") == items(0..302));
}

#[test]
fn a_file_that_may_repeat_or_correct_facts_is_refused_whole_unless_they_have_a_key() {
    let world = World::new();
    let keyed = ":- replicated(user(id:integer) + unique(id)).\n";
    let _node = world.up_with("a", &format!("{LIBRARY}{keyed}"));
    import(&world, &[&world.program("monday.pl", &items(0..2))]);
    for (name, text, why) in [
        ("tuesday.pl", items((2..400).chain([1])), "line 399: the space already has this fact"),
        ("tuesday.pl", items(0..3), "another file"),
        ("monday.pl", items(7..9), "a file of this name"),
    ] {
        refused(&world, &["import", &world.program(name, &text)], &[why, "--only-new"]);
        assert!(facts(&world, "item/2") == items(0..2));
    }
    assert_eq!(import(&world, &[&world.program("tuesday.pl", &items(1..3)), "--only-new"]), (2, 0));
    assert_eq!(import(&world, &[&world.program("wednesday.pl", &items(5..7))]), (2, 0));
    import(&world, &[&world.program("users.pl", "user(1).\nuser(2).\n")]);
    assert_eq!(import(&world, &[&world.program("users.pl", "user(3).\nuser(1).\n")]), (1, 1));
}

#[test]
fn an_interrupted_second_import_goes_on_although_the_space_has_its_facts() {
    let (world, text) = (World::new(), items(0..400));
    let (_node, file) = (world.up(&[]), world.program("items.pl", &text));
    import(&world, &[&file]);
    drop(begin(&world, &text));
    import(&world, &[&file]);
    assert!(facts(&world, "item/2") == text.repeat(2));
}

#[test]
fn an_import_does_not_go_on_in_old_units_after_a_migration() {
    let (world, text) = (World::new(), items(0..800));
    let program = format!("{LIBRARY}:- replicated(item/2).\n");
    let _node = world.up_with("a", &program);
    drop(begin(&world, &text));
    world.program(
        "a.pl",
        &(program + ":- migration(m, item/2, item/2).\nm(item(N, _), item(N, new)).\n"),
    );
    world.run_ok(["agent", "reload", "a"]);
    let migrated = facts(&world, "item/2");
    let line = format!("before line {} ", migrated.lines().count() + 1);
    refused(&world, &["import", &world.program("items.pl", &text)], &[&line, "migrated by m"]);
    assert_eq!(facts(&world, "item/2"), migrated);
    let rest = world.run(["import", &world.program("rest.pl", "item(799, new).")]);
    assert!(rest.code == 0 && rest.stderr.contains("item/2 also keeps the facts"), "{rest:?}");
}

#[test]
fn imports_of_one_file_on_three_nodes_at_once_add_it_once() {
    let (group, text) = (Group::of_three(), items(0..1500));
    let start = |world: &World| {
        Process::start(world.command(["import", &world.program("items.pl", &text)]), true)
    };
    for mut it in group.running().map(|it| start(&it.world)).collect::<Vec<_>>() {
        assert_eq!(it.wait(), 0, "{:?}", it.rest());
    }
    assert!(group.running().all(|it| facts(&it.world, "item/2") == text));
}

#[test]
fn nothing_is_imported_from_a_wrong_file() {
    let world = World::new();
    let node = world.up(&[]);
    let wrong = items(0..600) + "p(X) :- q(X).\n:- halt.\n'$forgotten'(1).\n7.\np(a b).\n";
    let why = ["601: a rule", "602: a directive", "603: the name", "604: a fact is", "605: syntax"];
    refused(&world, &["import", &world.program("wrong.pl", &wrong)], &why);
    let file = world.program("prices.csv", "");
    std::fs::write(&file, b"Ware;Preis\r\nK\xe4se \x80;1.234,50\r\n").unwrap();
    let args = ["import", &file, "--encoding=latin1", "--term=price", "--decimal-comma"];
    for (len, flag) in (2..).zip(["--encoding", "--term", "--decimal-comma"]) {
        refused(&world, &args[..len], &[flag]);
    }
    assert_eq!(node.space("local")["facts"], 0);
    assert!(world.run(args).stderr.contains("no program of the space declares price/2"));
    assert_eq!(facts(&world, "price/2"), "price('Käse €',1234.5).\n");
}

#[test]
fn ordinary_columns_need_no_options_and_the_advice_for_others_can_be_pasted() {
    let world = World::new();
    let read = |name: &str, bytes: &[u8], term: &str| {
        let file = world.program(name, "");
        std::fs::write(&file, bytes).unwrap();
        world.run(["import", &file, "--term", term, "--dry-run"])
    };
    for (name, bytes, facts, remark) in [
        (
            "a.csv",
            &b"id,mass\n1,39.1\n2,NA\n"[..],
            "r(1,39.1). r(2,null). ",
            "`NA` is read as null",
        ),
        ("a.csv", b"id,title\n1,Emma\n2,1984\n", "r(1,'Emma'). r(2,'1984'). ", "read as atoms"),
        ("a.csv", b"id,zip\n1,10115\n2,01067\n", "r(1,'10115'). r(2,'01067'). ", "read as atoms"),
        ("a.json", br#"[{"id":1,"zip":"10115"}]"#, "r(1,'10115'). ", "digits in quotes"),
    ] {
        let ran = read(name, bytes, "r");
        assert!(ran.stdout.replace('\n', " ") == facts && ran.stderr.contains(remark), "{ran:?}");
    }
    let refused = read("a.csv", b"id,name\n1,Gy\xf5r\n", "r");
    assert!(refused.code == 2 && refused.stdout.is_empty(), "{refused:?}");
    assert!(["line 2", "--encoding"].iter().all(|it| refused.stderr.contains(it)), "{refused:?}");
    let doubtful = b"id,2023 cvap\n1,10\n2,20\n3,3O\n";
    let advice = read("a.csv", doubtful, "r").stderr;
    let term = advice.rsplit("--term '").next().unwrap().split('\'').next().unwrap();
    assert_eq!(
        read("a.csv", doubtful, term).stdout,
        "r(1,'10').\nr(2,'20').\nr(3,'3O').\n",
        "{advice}"
    );
}

#[test]
fn invariants_bind_an_import_also_of_sealed_facts() {
    let program = ":- replicated([item/2+subject(1), owner/2]).\n\
                   :- invariant(unowned(I), (item(I, _), \\+ owner(I, _))).\n\
                   :- invariant(twice(I), (item(I, A), item(I, B), A \\== B)).\n";
    let world = World::new();
    let node = world.up_with("shop", &format!("{LIBRARY}{program}"));
    // Each transaction would end between an item and its owner.
    let text: String = (0..600).map(|n| format!("{}owner({n}, ann).\n", items(n..=n))).collect();
    let wrong = world.program("wrong.pl", &format!("{text}item(3, y).\n"));
    refused(&world, &["import", &wrong], &["line 1201: invariant_violated(twice(3))"]);
    assert_eq!(facts(&world, "owner/2"), "");
    assert_eq!(import(&world, &[&world.program("right.pl", &text)]), (1200, 0));
    refused(&world, &["import", &world.program("more.pl", "item(5, y).")], &["twice(5)"]);
    node.wait_query("shop", "item(599, _)");
    let export = world.path().join("log.cbor");
    world.run_ok(["log", "export", export.to_str().unwrap()]);
    let log = String::from_utf8_lossy(&std::fs::read(export).unwrap()).into_owned();
    assert!(log.contains("owner") && !log.contains("xxxxxxxx"));
}

#[test]
fn facts_and_answers_come_back_from_csv_as_they_were() {
    let text =
        "p(1, tea, \"=1+1\", '007', -1.5, [a,b]).\np(2, 'a;b', \"\", '12', 1.234, f(\"x\", y)).\n";
    for engine in ["scryer", "swi"].into_iter().filter(|it| *it != "swi" || has_swi("import")) {
        let world = World::new();
        let _node = world
            .up_with("a", &format!("{LIBRARY}:- agent(engine({engine})).\n:- replicated(p/6).\n"));
        import(&world, &[&world.program("p.pl", text)]);
        let (stored, goal) = (facts(&world, "p/6"), "p(N, A, S, Zip, F, T)");
        assert_eq!(stored.contains("[a,b]"), engine == "swi");
        let csv = world.run_ok(["facts", "--csv", goal]);
        assert!(
            csv.starts_with("N,A,S:string,Zip:atom,F,T:term\r\n1,tea,'=1+1,\"007\",-1.5,"),
            "{csv}"
        );
        let noisy = format!("{goal}, write(hello), findall(X, fail, _)");
        assert_eq!(world.run_ok(["query", "--csv", &noisy]), csv);
        let german = world.run_ok(["query", "--csv", "--decimal-comma", "--bom", goal]);
        import(&world, &[&world.program("a.csv", &csv), "--again", "--term=p"]);
        import(
            &world,
            &[&world.program("b.csv", &german), "--again", "--term", goal, "--decimal-comma"],
        );
        import(&world, &[&world.program("c", &world.run_ok(["facts", "--json", goal])), "--again"]);
        assert_eq!(facts(&world, "p/6"), stored.repeat(6));
        let none = world.run(["query", "--csv", "p(3, A, _, _, _, _)"]);
        assert_eq!((none.code, &*none.stdout), (1, "A\r\n"));
    }
}

#[test]
fn the_atom_of_the_empty_list_comes_back_from_csv() {
    let world = World::new();
    let _node = world.up_with("a", &format!("{LIBRARY}:- replicated(p(id:integer, name:atom)).\n"));
    world.run_ok(["transact", "assertz(p(1, '[]'))"]);
    let file = world.program("p.csv", &world.run_ok(["facts", "p", "--csv"]));
    import(&world, &[&file, "--into=p", "--again"]);
    assert_eq!(facts(&world, "p/2"), "p(1,[]).\n".repeat(2));
}

#[test]
fn an_import_over_the_network_takes_an_admin_token() {
    let world = World::on_loopback();
    let _node = world.up(&["--web", "127.0.0.1:0"]);
    let (url, file) = (world.run_ok(["web", "url"]), world.program("items.pl", &items(0..3000)));
    for (role, said) in
        [("write", "admin"), ("admin", "3000 facts imported"), ("admin", "imported before")]
    {
        let token = world.run_ok(["web", "token", "--role", role]);
        let ran = world.run(["--node", url.trim(), "--token", token.trim(), "import", &file]);
        assert!(format!("{}{}", ran.stdout, ran.stderr).contains(said), "{ran:?}");
    }
}
