//! Tells when a workaround for Scryer can go: each has goals in `workarounds.txt` that plain Scryer gets wrong.

use super::node::{Node, Options};
use scryer_prolog::{InputStreamConfig, LeafAnswer, Machine, MachineBuilder, StreamConfig};
use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

crate::tests! {
    plain_scryer_needs_each_workaround
    the_engine_gets_each_row_right
    each_workaround_has_a_row
}

const IMPORTS: [&str; 7] = ["between", "charsio", "dcgs", "format", "iso_ext", "lists", "os"];
const OTHER_FILES: [(&str, &[u8]); 4] = [
    ("bytes", b"\xff.\n"),
    ("included.pl", b"included.\n"),
    ("shared.pl", b":- multifile(shared/1).\nshared(2).\n"),
    // The library takes seconds to load, so a module with its name calls its instructions.
    (
        "crypto.pl",
        b":- module(crypto, []).\nbyte(X) :- '$crypto_random_byte'(X).\n\
          verify(Key) :- '$ed25519_verify_raw'(Key, [b], utf8, [0]).\n",
    ),
];
/// Workarounds for leaks, each with a goal that needs none of its memory afterwards, and whether it reads its input.
const LEAKS: [(&str, &str, bool); 2] = [
    (
        "atoms",
        "findall(a, between(1, 2000, _), As), atom_chars(A, As), between(1, 20, N), \
         M is #*20+N, number_chars(M, Cs), atom_chars(B, Cs), atom_concat(A, B, _)",
        false,
    ),
    ("reply", "get_n_chars(user_input, 40000, _)", true),
];
/// What such a goal handles in one round.
const ROUND_BYTES: usize = 40_000;
/// Some goals never end. This is processor time, so that a busy machine changes nothing.
const ENDLESS: libc::timeval = libc::timeval { tv_sec: 1, tv_usec: 0 };

/// Returns the name, the goal, the outcome and the clauses of each row.
fn rows() -> Vec<[&'static str; 4]> {
    let lines = include_str!("../workarounds.txt").lines();
    let row = |line: &'static str| {
        let mut cells = line.split(" | ");
        let [names, goal, outcome, clauses] = [(); 4].map(|()| cells.next().unwrap_or_default());
        names.split(' ').map(move |name| [name, goal, outcome, clauses])
    };
    lines.filter(|line| !line.is_empty() && !line.starts_with('%')).flat_map(row).collect()
}

fn names() -> impl Iterator<Item = &'static str> {
    rows().into_iter().map(|[name, ..]| name).chain(LEAKS.map(|(name, ..)| name))
}

fn common() -> String {
    let imports = IMPORTS.map(|library| format!(":- use_module(library({library})).\n"));
    imports.concat()
        + ":- use_module(crypto).\n"
        + include_str!("../clauses/common.pl")
        + "outcome_of(G, O) :- catch(( G -> O = true ; O = false ), error(O, _), true).\n"
}

/// Returns the files of all rows: `rowN.pl` defines `rightN`.
fn files() -> Vec<(&'static str, Vec<u8>)> {
    let mut files = Vec::from(OTHER_FILES.map(|(name, text)| (name, text.to_vec())));
    for (n, [_, goal, outcome, clauses]) in rows().into_iter().enumerate() {
        let row = format!(
            ":- use_module(clauses#).\ngoal# :- {goal} .\n\
             right# :- outcome_of(goal#, Outcome), Outcome = {outcome}.\n"
        );
        for (name, text) in [("row", row), ("clauses", clauses.replace(". ", ".\n") + "\n")] {
            files.push((format!("{name}{n}.pl").leak(), text.replace('#', &n.to_string()).into()));
        }
    }
    files
}

fn plain_scryer_needs_each_workaround() {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files().into_iter().chain([("common.pl", common().into())]) {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let mut scryer = Command::new(std::env::current_exe().unwrap());
    scryer.arg("wrong-rows").current_dir(&folder).stdin(Stdio::null());
    let output = scryer.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let wrong = String::from_utf8_lossy(&output.stdout);
    let needless: BTreeSet<_> = names()
        .filter(|name| !wrong.lines().any(|line| line == *name))
        .map(|name| format!("{name} can go"))
        .collect();
    assert!(needless.is_empty(), "{needless:#?}");
}

/// Prints the name of each row that plain Scryer gets wrong. The files are in the current folder.
pub(crate) fn print_wrong_rows() {
    let mut machine = MachineBuilder::default().build();
    assert!(holds(&mut machine, "assertz('$toplevel':started), use_module(common)."));
    assert!(holds_in_copy(&mut machine, "outcome_of(n(1), true)."));
    for (n, [name, ..]) in rows().into_iter().enumerate() {
        if !holds_in_copy(&mut machine, &format!("use_module(row{n}), right{n}.")) {
            println!("\n{name}");
        }
    }
    for (name, goal, reads) in LEAKS {
        if leaks(goal, reads) {
            println!("\n{name}");
        }
    }
}

/// Whether plain Scryer keeps more than half of what a goal handles.
fn leaks(goal: &str, reads: bool) -> bool {
    let (mut input, stream) = InputStreamConfig::channel();
    let streams = StreamConfig::default().with_user_input(stream);
    // Never dropped, so that the next machine finds no freed memory to grow into.
    let machine = Box::leak(Box::new(MachineBuilder::default().with_streams(streams).build()));
    assert!(holds(machine, "use_module(library(between)), use_module(library(charsio))."));
    let mut resident_after = |rounds: Range<usize>| {
        for round in rounds {
            if reads {
                input.write_all(&[b'a'; ROUND_BYTES]).unwrap();
            }
            let query = format!("\\+ ( {}, fail ).", goal.replace('#', &round.to_string()));
            let answer = machine.run_query(&query).next();
            assert!(matches!(answer, Some(Ok(LeafAnswer::True | LeafAnswer::LeafAnswer { .. }))));
        }
        let status = fs::read_to_string("/proc/self/status").unwrap();
        let kib = status.split("RssAnon:").nth(1).unwrap().split_whitespace().next().unwrap();
        kib.parse::<usize>().unwrap() * 1024
    };
    let before = resident_after(0..50);
    resident_after(50..200) > before + 150 * ROUND_BYTES / 2
}

fn holds(machine: &mut Machine, query: &str) -> bool {
    matches!(machine.run_query(query).next(), Some(Ok(LeafAnswer::True)))
}

/// Asks a forked copy, since many goals damage or end the machine, and a new one takes long to boot.
fn holds_in_copy(machine: &mut Machine, query: &str) -> bool {
    let limit = libc::itimerval { it_interval: ENDLESS, it_value: ENDLESS };
    let mut status = 0;
    // SAFETY: this process has one thread, and the pointers are to local variables.
    unsafe {
        let child = libc::fork();
        if child == 0 {
            std::panic::set_hook(Box::new(|_| libc::_exit(1)));
            libc::syscall(libc::SYS_setitimer, libc::ITIMER_PROF, &raw const limit, 0_usize);
            libc::_exit((!holds(machine, query)).into());
        }
        assert!(child > 0 && libc::waitpid(child, &raw mut status, 0) == child);
    }
    status == 0
}

/// A row with a mistake would keep its workaround for ever.
fn the_engine_gets_each_row_right() {
    let rows = rows();
    let uses: String = (0..rows.len()).map(|n| format!(":- use_module(row{n}).\n")).collect();
    let options = Options { files: files(), evaluates: false, ..Options::side() };
    let mut node = Node::start(&(common() + &uses), options);
    let mut is_wrong = |n: usize| node.query(&format!("once(right{n})")).0 != ["true"];
    // Only library(swi) tells such lists from text, and plain Scryer does not have it.
    let corrected = rows.iter().enumerate().filter(|(_, [name, ..])| *name != "char_lists");
    let wrong: Vec<_> = corrected.filter(|(n, _)| is_wrong(*n)).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

fn each_workaround_has_a_row() {
    let paths = below(Path::new(env!("CARGO_MANIFEST_DIR")));
    let mut without_row: Vec<_> = paths
        .iter()
        .filter(|path| path.parent().unwrap().ends_with("workarounds") && !path.ends_with("mod.rs"))
        .collect();
    assert!(!without_row.is_empty());
    for name in names() {
        let (stem, predicate) = name.split_once(':').unwrap_or((name, ""));
        let has_stem = |path: &&PathBuf| path.file_stem().unwrap() == stem;
        let mut texts = paths.iter().filter(has_stem).map(|path| fs::read_to_string(path).unwrap());
        assert!(texts.any(|text| text.contains(&format!("{predicate}("))), "{name} is gone");
        without_row.retain(|path| !has_stem(path));
    }
    assert!(without_row.is_empty(), "workarounds.txt has no row for {without_row:?}");
}

fn below(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| below(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}
