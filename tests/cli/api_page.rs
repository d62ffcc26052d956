//! Tests of `docs/reference/api.md`: its examples are run from top to bottom against real nodes, with a shell and curl, and the
//! errors that it names are provoked.

mod refusals;

use super::SHOP;
use super::http::Raw;
use crate::support::{installed, skip};
use crate::world::{POLL_INTERVAL, Process, TIMEOUT, World};
use refusals::{ELSEWHERE, REFUSALS, TICKET};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;
use synod_api::Code;
use synod_term::cbor::Reader;

const PAGE: &str = include_str!("../../docs/reference/api.md");
/// The page's placeholder for further members, items or lines, and within a string for any text.
const ELLIPSIS: &str = "…";
/// The folder of the program on the page, which the test replaces.
const HOME: &str = "/home/me";

/// A request on the page and its expected answer.
#[derive(Debug)]
struct Example {
    /// The route in whose section it is.
    route: String,
    command: String,
    status: u16,
    lines: Vec<String>,
}

/// Returns all fenced blocks of a language in a text.
fn blocks<'a>(text: &'a str, language: &str) -> Vec<&'a str> {
    let fence = format!("```{language}\n");
    text.split(&fence).skip(1).map(|rest| rest.split("\n```").next().unwrap()).collect()
}

fn routes() -> Vec<(&'static str, &'static str)> {
    let parts = PAGE.split("\n### `").skip(1).map(|part| part.split_once("`\n").unwrap());
    // These take hosts of their own: `tests/node/mesh.rs` has them.
    parts.filter(|(route, _)| !route.contains("/networks")).collect()
}

/// Returns the examples, with the program in this folder.
fn examples(folder: &Path) -> Vec<Example> {
    let mut all = Vec::new();
    for (route, text) in routes() {
        let text = text.replace(HOME, folder.to_str().unwrap());
        let (commands, answers) = (blocks(&text, "sh"), blocks(&text, "text"));
        assert!(!commands.is_empty(), "{route} has no example");
        assert_eq!(commands.len(), answers.len(), "{route}: each example has its answer");
        for (command, answer) in commands.into_iter().zip(answers) {
            let mut lines = answer.lines().map(str::to_owned);
            let status = lines.next().unwrap().split(' ').next().unwrap().parse().unwrap();
            let (route, command) = (route.to_owned(), command.to_owned());
            all.push(Example { route, command, status, lines: lines.collect() });
        }
    }
    all
}

/// Returns JSON with placeholders, which become strings that no literal value equals.
fn template(text: &str) -> Value {
    let (mut made, mut in_string, mut rest) = (String::new(), false, text.chars().peekable());
    let mut inside = Vec::new();
    while let Some(c) = rest.next() {
        match c {
            '"' => in_string = !in_string,
            'N' if !in_string => {
                made.push_str("\"\u{e000}N\"");
                continue;
            }
            '$' if !in_string => {
                let mut name = String::new();
                while let Some(c) = rest.next_if(char::is_ascii_uppercase) {
                    name.push(c);
                }
                made.push_str(&format!("\"${name}\""));
                continue;
            }
            '{' | '[' if !in_string => inside.push(c),
            '}' | ']' if !in_string => drop(inside.pop()),
            '…' if !in_string => {
                // Among members it must be a member, too.
                made.push_str(if inside.last() == Some(&'{') {
                    "\"…\": 0"
                } else {
                    "\"\u{e000}…\""
                });
                continue;
            }
            _ => {}
        }
        made.push(c);
    }
    serde_json::from_str(&made).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Whether a text matches one in which `…` stands for any text.
fn matches_text(expected: &str, found: &str) -> bool {
    let mut parts = expected.split(ELLIPSIS);
    let Some(mut rest) = found.strip_prefix(parts.next().unwrap()) else { return false };
    let parts: Vec<&str> = parts.collect();
    let Some((last, between)) = parts.split_last() else { return rest.is_empty() };
    for part in between {
        match rest.find(part) {
            Some(at) => rest = &rest[at + part.len()..],
            None => return false,
        }
    }
    rest.ends_with(last)
}

/// The values of the page's shell variables, as far as they are known from answers.
type Known = BTreeMap<String, String>;

/// Whether an answer matches the page.
fn matches(expected: &Value, found: &Value, known: &mut Known) -> bool {
    match (expected, found) {
        (Value::String(expected), _) if expected == "\u{e000}N" => found.is_number(),
        (Value::String(name), Value::String(_) | Value::Number(_)) if name.starts_with('$') => {
            let value = found.as_str().map_or_else(|| found.to_string(), str::to_owned);
            known.entry(name[1..].to_owned()).or_insert_with(|| value.clone()) == &value
        }
        (Value::String(expected), Value::String(found)) => matches_text(expected, found),
        (Value::Object(expected), Value::Object(found)) => {
            let is_open = expected.contains_key(ELLIPSIS);
            let members = expected.iter().filter(|(name, _)| *name != ELLIPSIS);
            let all = members.clone().all(|(name, expected)| {
                found.get(name).is_some_and(|it| matches(expected, it, known))
            });
            all && (is_open || members.count() == found.len())
        }
        (Value::Array(expected), Value::Array(found)) => {
            let (mut at, mut skips) = (0, false);
            for expected in expected {
                if expected == "\u{e000}…" {
                    skips = true;
                    continue;
                }
                let place = found[at..].iter().position(|it| matches(expected, it, known));
                match place {
                    Some(0) => at += 1,
                    Some(n) if skips => at += n + 1,
                    _ => return false,
                }
                skips = false;
            }
            skips || at == found.len()
        }
        _ => expected == found,
    }
}

/// Whether a line of an answer matches one on the page: an event of a stream, JSON, or text.
fn matches_line(expected: &str, found: &str, known: &mut Known) -> bool {
    let (expected, found) = match (expected.strip_prefix("data: "), found.strip_prefix("data: ")) {
        (Some(expected), Some(found)) => (expected, found),
        (None, None) => (expected, found),
        _ => return false,
    };
    match serde_json::from_str(found) {
        Ok(found) => matches(&template(expected), &found, known),
        Err(_) => matches_text(expected, found),
    }
}

fn match_lines(expected: &[String], found: &[&str], known: &mut Known) -> bool {
    let (expected, is_open) = match expected.split_last() {
        Some((last, expected)) if last == ELLIPSIS => (expected, true),
        _ => (expected, false),
    };
    let fits = if is_open { expected.len() <= found.len() } else { expected.len() == found.len() };
    fits && expected.iter().zip(found).all(|(expected, found)| matches_line(expected, found, known))
}

/// Returns each array of a CBOR sequence as a line of JSON.
fn cbor_lines(mut bytes: &[u8]) -> Vec<String> {
    let mut lines = Vec::new();
    while !bytes.is_empty() {
        let mut r = Reader::new(bytes);
        let items = (0..r.array().unwrap()).map(|_| r.uint().unwrap()).collect::<Vec<_>>();
        lines.push(format!("{items:?}"));
        bytes = &bytes[r.position()..];
    }
    lines
}

/// A shell that runs the examples.
struct Shell<'a> {
    folder: &'a Path,
    data: &'a Path,
    other: &'a Path,
    known: Known,
    /// Commands that the page leaves in the background.
    background: Vec<Process>,
}

impl Shell<'_> {
    fn command(&self, text: &str) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-c", &format!("exec 2>/dev/null; {text}")])
            .current_dir(self.folder)
            // The folder with curl's configuration, which makes it save the head of an answer.
            .env("CURL_HOME", self.folder)
            .env("SYNOD_DATA", self.data)
            .env("OTHER_DATA", self.other)
            .envs(&self.known)
            .stdin(Stdio::null());
        command
    }

    /// Returns the status of the last answer.
    fn status(&self) -> u16 {
        let head = std::fs::read_to_string(self.folder.join("head")).unwrap_or_default();
        let last = head.lines().rfind(|line| line.starts_with("HTTP/1.1 ")).unwrap_or_default();
        last.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0)
    }

    fn run(&mut self, example: &Example) {
        let _ = std::fs::remove_file(self.folder.join("head"));
        let background = example.command.strip_suffix(" &");
        let is_stream = example.lines.last().is_some_and(|line| line == ELLIPSIS)
            && example.lines[0].starts_with("data: ");
        if is_stream {
            let command = format!("exec {}", background.unwrap_or(&example.command));
            let mut process = Process::start(self.command(&command), false);
            for expected in example.lines.iter().filter(|line| *line != ELLIPSIS) {
                let found = std::iter::repeat_with(|| process.line()).find(|line| !line.is_empty());
                let found = found.unwrap();
                let is_expected = matches_line(expected, &found, &mut self.known);
                assert!(is_expected, "{example:#?} answered {found}");
            }
            assert_eq!(self.status(), example.status, "{example:#?}");
            if background.is_some() {
                self.background.push(process);
            }
            return;
        }
        // Changes take a moment to be visible, so a GET is repeated until it matches.
        let started = Instant::now();
        loop {
            let output = self.command(&example.command).output().unwrap();
            let text = String::from_utf8(output.stdout.clone());
            let text = text.unwrap_or_else(|_| cbor_lines(&output.stdout).join("\n"));
            let found: Vec<&str> = text.lines().filter(|line| !line.is_empty()).collect();
            let mut known = self.known.clone();
            if self.status() == example.status && match_lines(&example.lines, &found, &mut known) {
                self.known = known;
                return;
            }
            let may_repeat = example.route.starts_with("GET ") && !example.command.contains("-d");
            let status = self.status();
            assert!(
                may_repeat && started.elapsed() < TIMEOUT,
                "{example:#?} answered {status}\n{text}\nwith {:?}",
                self.known
            );
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

#[test]
fn the_page_names_every_route_and_each_says_what_it_answers() {
    let world = World::new();
    let document = world.up(&[]).get("/v1/openapi.json");
    let mut declared = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let route = format!("{} {path}", method.to_uppercase());
            assert!(PAGE.contains(&format!("\n### `{route}`\n")), "{route} is not on the page");
            let answers = operation["responses"]["200"]["content"].as_object().unwrap();
            assert!(!answers.is_empty(), "{route} lacks `streams`, `answers` or `gives`");
            declared.insert(route);
        }
    }
    for (route, _) in routes() {
        assert!(declared.contains(route), "there is no {route}");
    }
}

#[test]
fn every_example_answers_what_the_page_shows() {
    if !installed("curl") {
        return skip("every_example_answers_what_the_page_shows", "`curl` is not installed");
    }
    let (world, other) = (World::on_loopback(), World::on_loopback());
    world.program("bank.pl", blocks(PAGE, "prolog")[0]);
    world.program(".curlrc", "dump-header = \"head\"\n");
    let mut node = Process::start(world.command(["up"]), false);
    node.until("listening on");
    let _other = other.up(&[]);
    let mut reader = Shell {
        folder: world.path(),
        data: &world.data,
        other: &other.data,
        known: Known::new(),
        background: Vec::new(),
    };
    let examples = examples(world.path());
    assert!(examples.len() > 30, "{}", examples.len());
    for example in &examples {
        reader.run(example);
    }
    // The last example stops the node.
    assert_eq!(node.wait(), 0);
}

#[test]
fn errors_give_their_reasons_as_data() {
    let world = World::new();
    let node = world.up_with("a", SHOP);
    let session = node.post("/v1/session", &json!({"label": "test"}))["session"].clone();
    let over = json!({"session": 4711, "seq": 1});
    let ahead = json!({"session": session, "seq": 1_000_000});
    for (path, body, reason) in [
        ("/v1/broadcast", json!({"term": "a", "once": over}), Some("no_session")),
        ("/v1/broadcast", json!({"term": "a", "once": ahead}), Some("out_of_window")),
        ("/v1/transact", json!({"goal": "broadcast(a)", "once": over}), Some("no_session")),
        ("/v1/query", json!({"goal": "broadcast(a)", "read_only": true}), Some("would_write")),
        ("/v1/query", json!({"goal": "throw('may only read')"}), None),
    ] {
        let (_, answer) = node.ask("POST", path, &body).unwrap();
        assert_eq!(answer["reason"].as_str(), reason, "{body}: {answer}");
    }
}

/// Returns the error codes that a text names, as in `code`.
fn named(text: &str) -> BTreeSet<String> {
    let quoted = text.split('`').skip(1).step_by(2);
    let known = |word: &&str| Code::named(word).is_some();
    quoted.filter(known).map(str::to_owned).collect()
}

#[test]
fn the_codes_of_the_page_are_those_that_there_are() {
    let table = PAGE.split("| status | codes |\n|---|---|\n").nth(1).unwrap();
    let rows = table.lines().take_while(|line| line.starts_with('|'));
    let mut shown = BTreeSet::new();
    for row in rows {
        let mut cells = row.trim_matches('|').split('|').map(str::trim);
        let status: u16 = cells.next().unwrap().parse().unwrap();
        for code in cells.next().unwrap().split(", ") {
            shown.insert((code.trim_matches('`'), status));
        }
    }
    assert_eq!(shown, Code::ALL.iter().map(|code| (code.as_str(), code.status())).collect());
    // Other words that lists of errors quote.
    const OTHERS: [&str; 8] = [
        "problems",
        "step",
        "min_index",
        "id",
        "none of its own",
        "/v1/query",
        "status",
        "shutdown",
    ];
    for (route, text) in routes() {
        let errors = text.lines().find_map(|line| line.strip_prefix("Errors: ")).unwrap();
        for word in errors.split('`').skip(1).step_by(2) {
            let is_known = Code::named(word).is_some() || OTHERS.contains(&word);
            assert!(is_known || route == "POST /v1/propose", "{route}: {word}");
        }
    }
}

#[test]
fn the_errors_that_the_page_names_can_be_provoked() {
    let world = World::on_loopback();
    let node = world.up_with("a", SHOP);
    let run = |name: &str, text: &str, options: Value| {
        let path = world.program(&format!("{name}.pl"), text);
        node.run_agent(&path, name, options);
    };
    run("b", SHOP, json!({}));
    // Goals outlast changes of a program's files, but not the removal of one that it loads.
    let part = world.program("part.pl", "p.\n");
    run("c", ":- ensure_loaded('part.pl').\n", json!({}));
    run("short", SHOP, json!({"max_time_ms": 2000}));
    node.post("/v1/agents/b/stop", &Value::Null);
    std::fs::remove_file(part).unwrap();
    world.program("wrong.pl", "p(.\n");
    world.program("halts.pl", ":- initialization(halt(3)).\n");
    let step = json!({"goal": "repeat", "agent": "a", "step": "taken"});
    let mut waiting = Raw::connect(&world.data);
    waiting.request("POST", "/v1/query", step.to_string());
    assert_eq!(waiting.answer().0, 200);

    let mut provoked: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for &(route, path, body, code) in REFUSALS {
        if !routes().iter().any(|(known, _)| *known == route) {
            continue;
        }
        let (method, of_route) = route.split_once(' ').unwrap();
        let path = if path.is_empty() { of_route } else { path };
        let body = body.replace("FOLDER", world.path().to_str().unwrap()).replace("TICKET", TICKET);
        let body = serde_json::from_str(&body).unwrap_or(Value::String(body));
        let body = if body == "" { Value::Null } else { body };
        let (status, answer) = node.ask(method, path, &body).unwrap();
        if code.is_empty() {
            assert_eq!(status, 200, "{route} {body}: {answer}");
            continue;
        }
        assert_eq!(answer["code"], code, "{route} {body}: {status} {answer}");
        assert_eq!(Code::named(code).map(|it| it.status()), Some(status), "{route}");
        let message = answer["message"].as_str().unwrap();
        assert!(!message.is_empty() && !message.contains('\n'), "{message}");
        provoked.entry(route).or_default().insert(code.to_owned());
    }
    for (route, text) in routes() {
        let errors = text.lines().find_map(|line| line.strip_prefix("Errors: ")).unwrap();
        let elsewhere = ELSEWHERE.iter().find(|(of, _)| *of == route).map_or(&[][..], |(_, it)| it);
        for code in named(errors) {
            let is_provoked = provoked.get(route).is_some_and(|codes| codes.contains(&code));
            // Examples are run, too.
            let is_shown = blocks(text, "text").concat().contains(&format!(r#""code": "{code}""#));
            let is_known = is_provoked || is_shown || elsewhere.contains(&code.as_str());
            assert!(is_known || route == "POST /v1/propose", "{route}: {code}");
        }
    }
}
