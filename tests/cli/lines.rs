//! Tests of events as tables: `synod log export --events` and `synod broadcast --lines`.

use super::SHOP;
use crate::world::{Process, RunOutput, World, json_lines, wait_for};
use std::io::{PipeWriter, Write};
use std::path::Path;

/// Returns the events of a log in order.
fn events(world: &World) -> Vec<String> {
    let entries = json_lines(&world.run_ok(["log", "show", "--json"]));
    let effects = entries.iter().filter_map(|entry| entry["effects"].as_array()).flatten();
    let events = effects.filter(|effect| effect["what"] == "emit");
    events.map(|effect| effect["term"].as_str().unwrap().to_owned()).collect()
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

const EVENTS: [&str; 8] = [
    "deposit(alice, 100)",
    "deposit('Bob \"B.\"', -2.5)",
    "deposit('=HYPERLINK(\"http://x\")', 1)",
    "deposit('a,b;c\\nd', 123456789012345678901234567890)",
    "note(\"+49 170\", [a, \"b\", 'B', 1.5e300, f(x, x)])",
    "'=cmd'(1)",
    "\"only text\"",
    "@(a)",
];

fn with_stdin(world: &World, args: &[&str], input: &str) -> RunOutput {
    let input = std::fs::File::open(world.program("input", input)).unwrap();
    world.command(args).stdin(input).output().unwrap().into()
}

#[test]
fn flags_are_refused_where_they_would_be_ignored() {
    let world = World::new();
    let _node = world.up(&[]);
    world.run_ok(["broadcast", "first"]);
    for flag in ["--dry-run", "--term=p(A, B)", "--format=csv", "--resume=1-2-00000000"] {
        for term in ["p(1, 2)", "-"] {
            let ran = with_stdin(&world, &["broadcast", term, flag], "a,b\n1,2\n");
            assert!(ran.code == 2 && ran.stderr.contains("needs --lines"), "{flag}: {ran:?}");
        }
    }
    assert_eq!(events(&world), ["first"]);
}

#[test]
fn terms_from_stdin_have_comments_and_arguments() {
    let world = World::new();
    let _node = world.up(&[]);
    let args = ["broadcast", "-", "--arg", "Who=Ada"];
    let ran = with_stdin(&world, &args, "% May\nopen(Who).\n  % June\nclose(Who).\n");
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_eq!(events(&world), ["open(\"Ada\")", "close(\"Ada\")"]);
}

#[test]
fn what_is_exported_is_broadcast_again_as_the_same() {
    let world = World::new();
    let node = world.up(&[]);
    EVENTS.iter().for_each(|event| drop(world.run_ok(["broadcast", "--sender", "=me", event])));
    // What is refused is not exported.
    assert_eq!(world.run(["broadcast", "X"]).code, 2);
    let expected = events(&world);
    assert_eq!(expected.len(), EVENTS.len());
    let file = |name: &str| world.path().join(name);
    for name in ["events.csv", "events.jsonl"] {
        let said = world.run_ok(["log", "export", "--events", text(&file(name))]);
        assert!(said.contains(": 8 events, "), "{said}");
        let other = World::new();
        let there = other.up(&[]);
        let sent = json_lines(&other.run_ok(["broadcast", "--json", "--lines", text(&file(name))]));
        assert_eq!(sent[0]["events"], 8);
        assert_eq!(events(&other), expected, "{name}");
        // From a node as from a folder.
        there.down();
        let again = other.path().join(name);
        other.run_ok(["log", "export", "--events", text(&again)]);
        let terms = |path: &Path| {
            let args = ["broadcast", "--dry-run", "--lines", text(path)];
            let printed = other.run_ok(args);
            assert_eq!(printed.lines().count(), 8);
            printed
        };
        assert_eq!(terms(&again), terms(&file(name)));
    }

    let csv = std::fs::read_to_string(file("events.csv")).unwrap();
    let first = csv.lines().nth(1).unwrap();
    assert_eq!(csv.lines().next().unwrap(), "space,index,n,time,by,term");
    assert!(
        first.starts_with("local,") && first.ends_with("Z,'=me,\"deposit(alice,100)\""),
        "{first}"
    );
    assert!(csv.contains(",''=cmd'(1)\r\n") && csv.ends_with("\r\n"), "{csv}");
    let json = json_lines(&std::fs::read_to_string(file("events.jsonl")).unwrap());
    assert_eq!(json[0]["event"], serde_json::json!({"functor": "deposit", "args": ["alice", 100]}));
    assert!(json.iter().all(|event| event["by"] == "=me" && event["n"] == 0));

    // With a column a variable. Text stays text in a spreadsheet, and numbers are numbers.
    let args =
        ["log", "export", "-", "--events", "--format", "csv", "--term", "deposit(Name, Amount)"];
    let table = world.run_ok(args);
    assert!(table.starts_with("space,index,n,time,by,term,Name,Amount\r\n"), "{table}");
    for end in [
        ",alice,100\r\n",
        ",\"Bob \"\"B.\"\"\",-2.5\r\n",
        ",\"'=HYPERLINK(\"\"http://x\"\")\",1\r\n",
    ] {
        assert!(table.contains(end), "{end}: {table}");
    }
    assert!(!table.contains("note("));
    node.down();
}

#[test]
fn tables_of_spreadsheets_become_events() {
    let world = World::new();
    let node = world.up_with("shop", SHOP);
    let table = "Item;Remark;N\r\ntea;\"two\r\nlines\";7\r\n\r\ncoffee;;2\r\n";
    let utf16: Vec<u8> =
        "\u{feff}".encode_utf16().chain(table.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let file = world.path().join("stock.txt");
    std::fs::write(&file, utf16).unwrap();
    let args = ["broadcast", "--lines", text(&file), "--term", "arrived(Item, N)"];
    let sent = world.run(args);
    assert!(
        sent.code == 0 && sent.stdout.starts_with("2 events committed, up to index "),
        "{sent:?}"
    );
    assert_eq!(sent.stderr, "");
    node.wait_query("shop", "stock(tea, 7), stock(coffee, 2)");

    // One wrong line, and nothing is broadcast.
    let before = events(&world);
    for (table, expected) in [
        (
            "Item,N\ntea,1\n\ncoffee,many\n",
            ", line 4: N: `many` is a text, and `1` in line 2 is a number",
        ),
        ("Item,Count\ntea,1\n", ", line 1: no header names each of these columns once: Item, N"),
        ("Item,N\n", ": there is no event in it"),
    ] {
        std::fs::write(&file, table).unwrap();
        let refused = world.run(args);
        assert_eq!((refused.code, &*refused.stdout), (2, ""), "{refused:?}");
        assert!(
            refused.stderr.starts_with(&format!("synod: {}{expected}", text(&file))),
            "{refused:?}"
        );
    }
    std::fs::write(&file, "Item,N\ntea,1\ntea,x\n,1\ntea,\n").unwrap();
    let refused = world.run(args);
    let lines: Vec<&str> = refused.stderr.lines().collect();
    assert!(lines[0].ends_with("3 lines are wrong, and nothing was broadcast"), "{refused:?}");
    assert!(
        lines.len() == 4 && lines[3].starts_with("  line 5: N: the cell is empty"),
        "{refused:?}"
    );
    assert_eq!(events(&world), before);

    // An event that nobody handles is most likely a mistake.
    std::fs::write(&file, "Item,N\ntea,1\n").unwrap();
    let doubtful = world.run(["broadcast", "--lines", text(&file), "--term", "arived(Item, N)"]);
    assert!(
        doubtful.code == 0 && doubtful.stderr.contains("did you mean arrived/2?"),
        "{doubtful:?}"
    );
    node.down();
}

/// Whether a command that has stopped says how to go on. Returns the mark.
fn mark(said: &[String]) -> String {
    let line =
        said.iter().rfind(|line| line.contains("--resume ")).unwrap_or_else(|| panic!("{said:?}"));
    line.rsplit(' ').next().unwrap().to_owned()
}

#[test]
#[ignore = "slow; tests/long/slow runs it"]
fn what_ended_early_goes_on_and_sends_nothing_twice() {
    const LINES: usize = 60_000;
    let world = World::new();
    let table: String = (0..LINES).map(|n| format!("{{\"N\":{n}}}\n")).collect();
    let file = world.path().join("ticks.jsonl");
    std::fs::write(&file, table).unwrap();
    let args = ["broadcast", "--lines", text(&file), "--term", "tick(N)"];
    let index = || {
        let status = json_lines(&world.run_ok(["status", "--json"])).remove(0);
        status["spaces"][0]["index"].as_u64().unwrap()
    };
    let mut node = Some(world.up(&[]));
    let mut resume: Vec<String> = Vec::new();
    for is_killed in [false, true] {
        let before = index();
        let mut sending =
            Process::start(world.command(args.iter().map(|a| (*a).to_owned()).chain(resume)), true);
        wait_for("some events", || index() > before + 3);
        if is_killed {
            node.take().unwrap().kill();
        } else {
            sending.signal(rustix::process::Signal::INT);
        }
        assert_eq!(sending.wait(), 2);
        let said = sending.rest();
        assert!(said.iter().any(|line| line.contains(" are committed, lines ")), "{said:?}");
        resume = vec!["--resume".to_owned(), mark(&said)];
        node.get_or_insert_with(|| world.up(&[]));
    }
    let other = world.path().join("other.jsonl");
    std::fs::write(&other, "{\"N\":1}\n").unwrap();
    let wrong = world.run([
        "broadcast",
        "--lines",
        text(&other),
        "--term",
        "tick(N)",
        "--resume",
        &resume[1],
    ]);
    assert!(
        wrong.code == 2 && wrong.stderr.contains("do not match the --resume mark"),
        "{wrong:?}"
    );
    // A script may use a mark again.
    for _ in 0..2 {
        world.run_ok(args.into_iter().chain(["--resume", &resume[1]]));
    }
    let (_, place) = resume[1].split_once('-').unwrap();
    let over = world.run(args.into_iter().chain(["--resume", &format!("999999-{place}")]));
    assert!(over.code == 2 && over.stderr.contains(" on may be"), "{over:?}");
    assert!(!over.stderr.contains("no line twice"), "{over:?}");
    node.unwrap().down();
    let expected: Vec<String> = (0..LINES).map(|n| format!("tick({n})")).collect();
    assert!(events(&world) == expected, "each line is one event, in order");
}

#[test]
fn a_killed_command_goes_on_by_the_mark_of_its_start() {
    const LINES: usize = 30_000;
    let world = World::new();
    let file = world.path().join("ticks.txt");
    let expected: Vec<String> = (0..LINES).map(|n| format!("tick({n})")).collect();
    std::fs::write(&file, expected.join("\n")).unwrap();
    let args = ["broadcast", "--lines", text(&file)];
    let node = world.up(&[]);
    let mut sending = Process::start(world.command(args), true);
    wait_for("some events", || node.get("/v1/status")["spaces"][0]["index"].as_u64() > Some(5));
    sending.signal(rustix::process::Signal::KILL);
    world.run_ok(args.into_iter().chain(["--resume", &mark(&sending.rest())]));
    node.down();
    assert!(events(&world) == expected, "each line is one event, in order");
}

/// Starts `broadcast --lines -` on a pipe.
fn piped(world: &World, flags: &[&str]) -> (Process, PipeWriter) {
    let (reader, writer) = std::io::pipe().unwrap();
    let mut command = world.command([&["broadcast", "--lines", "-"], flags].concat());
    command.stdin(reader);
    (Process::start(command, true), writer)
}

fn through_pipe(world: &World, flags: &[&str], input: &str) -> (i32, Vec<String>) {
    let (mut sending, mut pipe) = piped(world, flags);
    pipe.write_all(input.as_bytes()).unwrap();
    drop(pipe);
    (sending.wait(), sending.rest())
}

#[test]
fn a_pipe_is_committed_as_it_arrives_and_a_file_is_checked_first() {
    let world = World::new();
    let _node = world.up(&[]);
    let ran = with_stdin(&world, &["broadcast", "--lines", "-"], "a\nb(\n");
    assert!(ran.code == 2 && ran.stderr.contains("nothing was broadcast"), "{ran:?}");
    let (mut sending, mut pipe) = piped(&world, &[]);
    pipe.write_all(b"a\nb").unwrap();
    wait_for("the first line", || world.run(["log", "show"]).code == 0 && events(&world) == ["a"]);
    pipe.write_all(b"(1)\nc(\nd\n").unwrap();
    assert_eq!(sending.wait(), 2);
    let said = sending.rest();
    assert!(said[0].contains("stdin: line 3: "), "{said:?}");
    assert!(said[0].ends_with("lines 1 to 2 are committed, the rest is not"), "{said:?}");
    assert_eq!(events(&world), ["a", "b(1)"]);
    let resume = ["--resume", &mark(&said)];
    for other in ["a\n", "a\nb(2)\nc\n"] {
        let (code, said) = through_pipe(&world, &resume, other);
        assert!(code == 2 && said[0].contains("events do not match"), "{said:?}");
    }
    assert_eq!(through_pipe(&world, &resume, "a\nb(1)\nc\nd").0, 0);
    assert_eq!(events(&world), ["a", "b(1)", "c", "d"]);
}

#[test]
fn a_pipe_goes_on_by_its_mark_after_the_node_died() {
    let world = World::new();
    let node = world.up(&[]);
    let (mut sending, mut pipe) = piped(&world, &[]);
    pipe.write_all(b"a\n").unwrap();
    wait_for("the first line", || world.run(["log", "show"]).code == 0 && events(&world) == ["a"]);
    node.kill();
    // The command has ended already if the node died before its answer.
    drop(pipe.write_all(b"b\n"));
    assert_eq!(sending.wait(), 2);
    let resume = ["--resume", &mark(&sending.rest())];
    let _node = world.up(&[]);
    assert_eq!(through_pipe(&world, &resume, "a\nb\nc\n").0, 0);
    let (code, said) = through_pipe(&world, &resume, "a\nb\nc\n");
    assert!(code == 2 && said[0].contains("the mark has been used"), "{said:?}");
    assert_eq!(events(&world), ["a", "b", "c"]);
}

#[test]
fn the_events_of_two_spaces_are_merged_by_time() {
    let world = World::on_loopback();
    let node = world.up(&[]);
    world.run_ok(["space", "create", "bank"]);
    for n in 0..6 {
        let space = if n % 3 == 0 { "local" } else { "bank" };
        world.run_ok(["broadcast", "--space", space, &format!("tick({n})")]);
    }
    let merge = ["log", "export", "-", "--events", "--space", "local", "--with", "bank"];
    let merged = json_lines(&world.run_ok(merge));
    let of = |name: &str| -> Vec<&str> {
        merged.iter().map(|event| event[name].as_str().unwrap()).collect()
    };
    let expected: Vec<String> = (0..6).map(|n| format!("tick({n})")).collect();
    assert_eq!(of("term"), expected);
    assert_eq!(of("space"), ["local", "bank", "bank", "local", "bank", "bank"]);
    let twice = world.run([&merge[..], &["--with", "local"]].concat());
    assert!(twice.code == 2 && twice.stderr.contains("exported already"), "{twice:?}");
    node.down();
    assert_eq!(json_lines(&world.run_ok(merge)), merged);
}

#[test]
fn a_mark_is_not_taken_for_that_of_another_session_with_its_number() {
    let [first, second] = [(); 2].map(|()| World::new());
    let file = first.path().join("ticks.txt");
    std::fs::write(&file, "tick\n".repeat(1000)).unwrap();
    let args = ["broadcast", "--lines", text(&file)];
    let [_first, _second] = [first.up(&[]), second.up(&[])];
    let said: Vec<String> = first.run(args).stderr.lines().map(str::to_owned).collect();
    second.run_ok(["broadcast", "other"]);
    let resumed = second.run(args.into_iter().chain(["--resume", &mark(&said)]));
    assert!(
        resumed.code == 2 && resumed.stderr.contains("does not have the session"),
        "{resumed:?}"
    );
    assert!(!second.run_ok(["log", "show", "--all"]).contains("tick"));
}
