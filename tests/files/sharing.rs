//! Sharing, finding and fetching between nodes that behave.

use super::mock::Mock;
use super::{MIB, Peer, noise};
use crate::world::{RunOutput, wait_for};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::{FileExt, PermissionsExt, symlink};
use std::process::Stdio;
use std::time::Instant;
use synod_files::wire::{Answer, Request};
use synod_files::{Audience, Hash};

#[test]
fn a_file_is_found_fetched_served_on_and_removed() {
    let (a, b, c) = (Peer::new("a"), Peer::new("b"), Peer::new("c"));
    let bytes = noise(3 * MIB + 17);
    a.write("Report.pdf", &bytes);
    a.fails("share Report.pdf", 2, "--space NAME, --group NAME and --open");
    a.fails("share Report.pdf --open --name ..", 2, "reserved");
    let hash = a.ok("share Report.pdf --open");
    assert_eq!(hash, blake3::hash(&bytes).to_string());
    a.write("Report.pdf", b"changed afterwards");
    let a = a.crash();
    b.connect(&a.address());
    let found = b.json("search report");
    assert_eq!((&found["hash"], &found["bytes"]), (&json!(hash), &json!(bytes.len())));
    b.fails("search nothing", 1, "no node");
    b.fails("get nothing", 1, "no node");
    assert_eq!(b.json("get Report.pdf")["fetched"], bytes.len());
    assert!(b.read("Report.pdf") == bytes);

    b.write("mine", b"mine");
    b.fails("get Report.pdf --out mine", 2, "--force");
    assert_eq!(b.read("mine"), b"mine");
    drop(std::os::unix::net::UnixListener::bind(b.path("socket")).unwrap());
    b.fails("get Report.pdf --out socket --force", 2, "not a regular file");
    fs::create_dir_all(b.path("spaces/bank")).unwrap();
    b.write("spaces/bank/genesis.json", b"{}");
    b.fails("get Report.pdf --out spaces/bank/genesis.json --force", 2, "folder of a space");
    b.fails("get Report.pdf --out data/identity.json --force", 2, "data folder of a node");
    fs::set_permissions(b.path("mine"), fs::Permissions::from_mode(0o600)).unwrap();
    assert_eq!(b.json("get Report.pdf --out mine --force")["fetched"], 0);
    assert!(b.read("mine") == bytes);
    assert_eq!(fs::metadata(b.path("mine")).unwrap().permissions().mode() & 0o777, 0o600);

    a.ok("rm Report.pdf");
    a.fails("rm Report.pdf", 1, "has no");
    assert_eq!((a.ok("list"), a.stored()), (String::new(), 0));
    assert_eq!(fs::read_dir(a.world.data.join("files/open")).unwrap().count(), 0);
    c.connect(&b.address());
    c.ok(&format!("get {hash}"));
    assert!(c.read(&hash) == bytes);

    let other = c.share("Report.pdf", b"another", "--open");
    b.fails("get Report.pdf --force", 2, &other);
}

#[test]
fn a_search_without_a_word_lists_all_that_is_offered() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    b.connect(&a.address());
    b.fails("search", 1, "no node offers a file\n");
    for (peer, name) in [(&a, "one"), (&a, "two"), (&b, "own")] {
        peer.write(name, name.as_bytes());
        peer.ok(&format!("share {name} --open"));
    }
    a.write("kept", b"for a group");
    a.ok("share kept --group others");
    let names = || -> Vec<Value> {
        let name = |line| serde_json::from_str::<Value>(line).unwrap()["name"].take();
        b.file("search --json").stdout.lines().map(name).collect()
    };
    wait_for("the files of both", || names().len() >= 3);
    assert_eq!(names(), ["one", "own", "two"]);
}

#[test]
fn a_search_finds_composed_and_decomposed_accents() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    let decomposed = a.share("Cafe\u{301}.txt", b"from a Mac", "--open");
    let composed = a.share("Men\u{fc}.txt", b"from elsewhere", "--open");
    b.connect(&a.address());
    for peer in [&a, &b] {
        for (word, hash) in [("caf\u{e9}", &decomposed), ("menu\u{308}", &composed)] {
            assert_eq!(peer.json(&format!("search {word}"))["hash"], json!(hash));
        }
    }
}

#[test]
fn what_was_private_is_fetched_as_private() {
    let (a, b, c) = (Peer::new("a"), Peer::new("b"), Peer::new("c"));
    let files = ["key", "tree/plain", "tree/key", "tree/run", "tree/sub/closed/plain"];
    files.iter().for_each(|name| a.write(name, name.as_bytes()));
    fs::create_dir(a.path("tree/empty")).unwrap();
    let private = [
        ("key", 0o600),
        ("tree", 0o700),
        ("tree/key", 0o600),
        ("tree/run", 0o700),
        ("tree/empty", 0o700),
        ("tree/sub/closed", 0o700),
    ];
    for (name, mode) in private {
        fs::set_permissions(a.path(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    let mode =
        |at: &Peer, name: &str| fs::metadata(at.path(name)).unwrap().permissions().mode() & 0o777;
    a.ok("share key --open");
    a.ok("share tree --open");
    b.connect(&a.address());
    b.ok("get key");
    b.ok("get tree");
    assert_eq!(private.map(|(name, _)| (name, mode(&b, name))), private);
    for name in ["tree/plain", "tree/sub", "tree/sub/closed/plain"] {
        assert_eq!(mode(&b, name), mode(&a, name), "{name}");
    }

    b.write("old/mine", b"mine");
    let before = mode(&b, "old");
    b.ok("get tree --out old --force");
    assert_eq!(["old", "old/plain", "old/sub"].map(|it| mode(&b, it)), [before, 0o600, 0o700]);

    a.ok("rm key");
    c.connect(&b.address());
    c.ok("get key");
    assert_eq!(mode(&c, "key"), 0o600, "it is passed on as private");
}

#[test]
fn a_folder_comes_whole_and_no_link_is_followed() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    let mut files =
        vec![("big".to_owned(), noise(MIB + 1)), ("sub/deep/отчёт".to_owned(), Vec::new())];
    files.extend((0..30).map(|n| (format!("sub/{n}"), noise(n / 2 * 2000))));
    files.iter().for_each(|(name, bytes)| a.write(&format!("tree/{name}"), bytes));
    fs::set_permissions(a.path("tree/big"), fs::Permissions::from_mode(0o755)).unwrap();
    fs::create_dir(a.path("tree/empty")).unwrap();
    a.write("secret", b"secret");
    symlink(a.path("secret"), a.path("tree/link")).unwrap();
    let odd = ["Icon\r", "aux", "a\\b"];
    odd.iter().for_each(|name| a.write(&format!("tree/{name}"), b"odd"));
    let ran = a.file("share tree --open");
    assert_eq!((ran.code, ran.stderr.matches("left out").count()), (0, 1 + odd.len()), "{ran:?}");
    let a = a.crash();
    b.connect(&a.address());
    let got = b.file("get tree");
    assert_eq!((got.code, got.stderr.matches("left out").count()), (0, 1 + odd.len()), "{got:?}");
    assert!(got.stderr.contains("\"link\": it is not a regular file"), "{got:?}");
    assert!(files.iter().all(|(name, bytes)| b.read(&format!("tree/{name}")) == *bytes));
    let is_executable =
        |name| fs::metadata(b.path(name)).unwrap().permissions().mode() & 0o100 != 0;
    assert!(is_executable("tree/big") && !is_executable("tree/sub/3"));
    assert!(b.path("tree/empty").is_dir() && !b.path("tree/link").exists());
    assert_eq!(b.json("list"), a.json("list"));
    b.fails("get tree", 2, "--force");

    b.write("outside/big", b"mine");
    fs::create_dir(b.path("trap")).unwrap();
    symlink(b.path("outside/big"), b.path("trap/big")).unwrap();
    symlink(b.path("outside"), b.path("trap/sub")).unwrap();
    b.fails("get tree --out trap --force", 2, "symbolic link");
    assert_eq!(b.read("outside/big"), b"mine");
    assert_eq!(fs::read_dir(b.path("outside")).unwrap().count(), 1);
    assert!(b.path("trap/big").is_symlink(), "nothing was written");
    b.write("old/big", b"mine");
    fs::create_dir_all(b.path("old/sub/3")).unwrap();
    b.fails("get tree --out old --force", 2, "old/sub/3: it is a folder, where a file is to go");
    assert_eq!(b.read("old/big"), b"mine");
    fs::remove_dir(b.path("old/sub/3")).unwrap();
    b.ok("get tree --out old --force");
    assert!(b.read("old/big") == files[0].1);

    a.ok("rm tree");
    a.write("tree/more", b"more");
    let (old, new) = (b.json("list"), a.json("share tree --open"));
    let shown = |file: &Value, node: &str| {
        let size = synod_cli::table::bytes(file["bytes"].as_u64().unwrap());
        format!("{} ({size}, open, on {node})", file["hash"].as_str().unwrap())
    };
    wait_for("the giver's name", || b.file("get tree --force").stderr.contains(&shown(&new, "a")));
    b.fails("get tree --force", 2, &shown(&old, "this node"));
    b.fails("get tree --force", 2, &format!("`synod file rm {}`", old["hash"].as_str().unwrap()));
    b.ok("rm tree");
    assert_eq!(b.stored(), 0);
}

#[test]
fn only_members_find_and_fetch_what_is_for_a_space() {
    let (a, b, stranger) = (Peer::new("a"), Peer::new("b"), Peer::new("c"));
    a.found_with(&b);
    let hash = a.share("plan", b"for the team", "");
    a.share("diary", b"for nobody", "--space local");
    let chat = a.share("chat", b"for a group", "--group chat");
    assert_eq!(b.json("get plan")["file"]["audience"], "space team");
    a.share("pay", b"real", "");
    for node in [&a, &b] {
        stranger.connect(&node.address());
    }
    stranger.fails("search a", 1, "no node");
    stranger.fails(&format!("get {hash}"), 1, "no node");
    b.fails("get diary", 1, "no node");

    let mock = Mock::silent();
    let space = Hash::parse(a.node.space("team")["id"].as_str().unwrap()).unwrap();
    for (audience, hash) in [
        (Audience::Space(space), &hash),
        (Audience::Open, &hash),
        (Audience::Group("chat".into()), &chat),
    ] {
        let request =
            Request::Read { audience, hash: Hash::parse(hash).unwrap(), tokens: vec![[0; 16]] };
        assert_eq!(mock.read(&a, &request, 1), [Answer::No]);
    }

    assert!(!b.file("search plan").stderr.contains("could not be asked"));
    assert!(!b.file("get plan --force").stderr.contains("could not be asked"));
    a.node.kill();
    b.fails("get plan --force", 0, "there may be a newer \"plan\", since a could not be asked");
    assert!(!b.file(&format!("get {hash} --out -")).stderr.contains("could not be asked"));
    b.fails("search plan", 0, "a could not be asked");
    b.fails("search diary", 1, "no node that answered");
    b.fails("get diary", 1, "a could not be asked");

    let forged = stranger.share("pay", b"forged", "--open");
    wait_for("the stranger's name", || b.json("search pay")["nodes"][0] == "c");
    b.fails("get pay", 2, &format!("give its hash: {forged} (6 B, open, on c)"));
    assert!(!b.path("pay").exists());
    let said = b.ok(&format!("get {forged} --out pay"));
    assert!(said.starts_with("pay (6 B, open): 6 B came from c in "), "{said}");
    assert_eq!(b.ok("get pay --force"), "pay (6 B, open): this node had it");
}

#[test]
fn a_removed_node_says_that_the_members_may_not_find_what_it_shares() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.found_with(&b);
    b.write("plan", b"plan");
    wait_for("the log", || b.node.space("team")["leader"] == "a");
    assert!(!b.file("share plan").stderr.contains("may not find"));
    a.world.run_ok(["space", "remove", "b"]);
    wait_for("the removal", || b.node.space("team")["read_only"].is_string());
    b.fails("share plan", 0, "the members of team may not find it");
}

#[test]
fn a_node_without_a_leader_says_that_it_may_not_know_of_a_removal() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.found_with(&b);
    b.write("plan", b"plan");
    wait_for("the log", || b.node.space("team")["leader"] == "a");
    assert!(!b.file("share plan").stderr.contains("may not know of a removal"));
    a.node.kill();
    wait_for("the leader to be missed", || b.node.space("team")["leader"].is_null());
    b.fails("share plan", 0, "may not know of a removal");
}

#[test]
fn a_node_that_a_recovery_has_left_out_serves_the_former_members_no_longer() {
    let [server, lost, other] = ["server", "lost", "other"].map(Peer::new);
    server.found_with(&lost);
    server.world.run_ok(["space", "voters", "team", "1"]);
    let ticket = server.world.run_ok(["space", "ticket", "team"]);
    other.world.run_ok(["space", "join", ticket.trim()]);
    for name in ["before", "after"] {
        other.share(name, name.as_bytes(), "--space team");
    }
    lost.connect(&other.address());
    wait_for("the file", || lost.file("get before").code == 0);
    // The recovery drops the only voter, and is made by a fourth node.
    let heir = Peer::new("heir");
    heir.world.run_ok(["space", "join", ticket.trim()]);
    server.world.run_ok(["broadcast", "last"]);
    server.node.down();
    let words = "recover team and lose what others have";
    let recover = || heir.world.run(["space", "recover", "team", "--understood", words]);
    wait_for("the recovery", || recover().stderr.contains("go on trusting each other"));
    heir.connect(&other.address());
    let members = || other.node.get("/v1/spaces/members?space=team");
    wait_for("it to be told", || members()["gone_on"] == 1);
    assert_ne!(lost.file("get after").code, 0);
}

#[test]
fn a_node_without_a_leader_learns_of_a_removal_from_another_member() {
    let [server, awake, asleep, lost] = ["server", "awake", "asleep", "lost"].map(Peer::new);
    server.found_with(&awake);
    server.world.run_ok(["space", "voters", "team", "1"]);
    let ticket = server.world.run_ok(["space", "ticket", "team"]);
    for peer in [&asleep, &lost] {
        peer.world.run_ok(["space", "join", ticket.trim()]);
    }
    asleep.share("plan", b"plan", "--space team");
    lost.connect(&asleep.address());
    wait_for("the file to be offered", || lost.file("search plan").code == 0);
    let [asleep, lost] = [asleep, lost].map(|peer| {
        peer.node.down();
        peer.world
    });
    server.node.post("/v1/spaces/members/remove?space=team", &json!({"member": "lost"}));
    let members = |peer: &Peer| {
        peer.node.get("/v1/spaces/members?space=team")["members"].as_array().unwrap().len()
    };
    wait_for("the removal to be known", || members(&awake) == 3);
    server.node.down();
    let [asleep, lost] = [asleep, lost].map(|world| Peer::start(world, &[]));
    asleep.connect(&awake.address());
    lost.connect(&asleep.address());
    wait_for("the file to be offered to a member", || awake.file("search plan").code == 0);
    wait_for("it to be kept from the other", || lost.file("search plan").code == 1);
    assert_eq!(members(&asleep), 4, "its log has not told it");
}

#[test]
fn several_peers_send_at_once_each_at_its_rate() {
    let (givers, taker) = (["a", "b", "c"].map(Peer::new), Peer::new("d"));
    let bytes = noise(12 * MIB);
    for giver in &givers {
        assert_eq!(giver.json("serve --rate 40Mbit")["rate"], 40_000_000);
        giver.share("big", &bytes, "--open");
        taker.connect(&giver.address());
    }
    let started = Instant::now();
    let got = taker.json("get big");
    assert!(started.elapsed().as_secs_f64() > 0.75, "12 MiB take 0.84 s at 120 Mbit/s");
    assert_eq!((&got["peers"], &got["fetched"]), (&json!(3), &json!(bytes.len())));
    assert!(taker.read("big") == bytes);
    taker.fails("serve --rate 1kbit", 2, "at least 1Mbit");
    let [first, ..] = givers;
    assert!(first.crash().ok("serve").contains("40 Mbit/s"));
}

#[test]
fn a_file_of_a_group_is_for_its_members_while_they_are() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    b.connect(&a.address());
    let [first, second] = ["1", "2"].map(|name| a.share(name, name.as_bytes(), "--group chat"));
    b.fails(&format!("get {first}"), 1, "no node");
    let members = || a.world.run(["group", "search", "chat", "--json"]).stdout.lines().count();
    b.world.run_ok(["group", "join", "chat"]);
    wait_for("the member", || members() == 1);
    b.ok("get 1");
    assert_eq!(b.read("1"), b"1");
    b.world.run_ok(["group", "part", "chat"]);
    wait_for("it to have left", || members() == 0);
    b.fails(&format!("get {second}"), 1, "no node");
}

#[test]
fn a_node_that_has_just_started_finds_what_its_peers_have() {
    let (a, b) = (Peer::new("a"), Peer::new("b"));
    a.share("late", b"late", "--open");
    let getting = b.command("get late --out -").stdout(Stdio::piped()).spawn().unwrap();
    b.connect(&a.address());
    assert_eq!(getting.wait_with_output().unwrap().stdout, b"late");
}

#[test]
fn what_stays_shared_under_a_name_is_told_and_can_be_withdrawn_alone() {
    let a = Peer::new("a");
    let old = a.share("oops", b"old", "--open");
    let said = a.file("share oops --group chat").stderr;
    assert!(said.contains("nobody is in chat"), "{said}");
    assert!(said.contains(&format!("also shared (open); `synod file rm {old} --open`")), "{said}");
    assert_eq!(a.file("rm oops --open").stderr, "removed oops (3 B): open\n");
    a.fails("rm oops --open", 1, "has no \"oops\" for \"open\"");
    a.write("oops", b"new");
    let said = a.file("share oops --group chat").stderr;
    assert!(said.contains("another oops is still shared (group chat)"), "{said}");
    a.ok(&format!("rm {old} --group chat"));
    assert_eq!(a.ok("get oops --out -"), "new");

    a.ok("get oops --out made/here/");
    assert_eq!(a.read("made/here/oops"), b"new");
    a.fails("get oops --out made", 2, "end --out with a /");
    a.fails("get oops --out made --force", 2, "end --out with a /");
    a.ok("share made --open");
    a.fails("get made --out ./", 2, "exists: write a folder over it with --force");
    a.fails("get made/ --out -", 2, "a folder cannot go to stdout");
    a.ok("rm made/");
}

#[test]
fn a_file_that_is_written_while_it_is_shared_is_refused() {
    let a = Peer::new("a");
    a.write("tree/base", &noise(4 * MIB));
    let file = fs::File::options().write(true).open(a.path("tree/base")).unwrap();
    for words in ["share tree/base --open", "share tree --open"] {
        let why = "\"tree/base\" has changed while it was read";
        let ran = a.file(words);
        assert_eq!(ran.code, 0, "{ran:?}");
        wait_for("a write that falls into the reading", || {
            let ran = std::thread::scope(|scope| {
                let mut command = a.command(words);
                let sharing = scope.spawn(move || command.output().unwrap());
                while !sharing.is_finished() {
                    file.write_all_at(b"x", 0).unwrap();
                    std::thread::yield_now();
                }
                RunOutput::from(sharing.join().unwrap())
            });
            assert_eq!(ran.code, if ran.stderr.contains(why) { 2 } else { 0 }, "{ran:?}");
            ran.code == 2
        });
    }
}

#[test]
fn the_data_folder_of_a_node_is_not_shared() {
    let a = Peer::new("a");
    symlink(a.path("data/spaces"), a.path("link")).unwrap();
    for path in ["data", "data/spaces/local", "link", "data/node.json"] {
        a.fails(&format!("share {path} --open"), 2, "it is the data folder of a node");
    }
    a.write("note", b"note");
    a.fails("share . --open --name all", 0, "data\" is left out: it is the data folder");
    a.ok("get all");
    assert!(a.path("all/note").exists() && !a.path("all/data").exists());
}
