//! Programs as somebody types them who has used SWI-Prolog for years. They print here what stock `swipl` has printed,
//! which stands beside each of them. Those that need its dialect, and not only its predicates, import `library(swi)`.

use crate::support::{installed, skip};
use crate::world::{Process, World};
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs a program until it has printed all that is expected.
fn prints_the_same(program: &str, expected: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/classics");
    let expected = std::fs::read_to_string(folder.join(expected)).unwrap();
    let world = World::on_loopback();
    let program = folder.join(program);
    let mut process = Process::start(world.command(["run", program.to_str().unwrap()]), false);
    for (number, line) in expected.lines().enumerate() {
        assert_eq!(process.line(), line, "line {}", number + 1);
    }
}

macro_rules! classics {
    ($($name:ident)*) => {$(
        #[test]
        fn $name() {
            prints_the_same(concat!(stringify!($name), ".pl"), concat!(stringify!($name), ".out"));
        }
    )*};
}

classics! {
    blocks calc deriv eliza expert family hanoi huffman json life meta numbers prover puzzles queens routes sudoku
    tictactoe words
}

#[test]
fn adventure() {
    prints_the_same("adventure/main.pl", "adventure.out");
}

/// Runs many goals in stock SWI-Prolog and here, with `library(swi)`, and compares the answers.
#[test]
fn the_predicates_of_library_swi_answer_as_in_swi_prolog() {
    const TEST: &str = "the_predicates_of_library_swi_answer_as_in_swi_prolog";
    if !installed("swipl") {
        return skip(TEST, "`swipl` is not installed");
    }
    let world = World::on_loopback();
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("prolog/tests/swi");
    let text = |name: &str| std::fs::read_to_string(source.join(name)).unwrap();
    for name in ["goals.txt", "differs.txt", "driver.pl"] {
        world.program(name, &text(name));
    }
    let mut swipl = Command::new("swipl");
    // It reads files in the encoding of the locale.
    swipl.env("LC_ALL", "C.UTF-8");
    swipl.args(["-g", "halt", "driver.pl"]).current_dir(world.path()).stdin(Stdio::null());
    let wanted = String::from_utf8_lossy(&swipl.output().unwrap().stdout).into_owned();
    let ours =
        world.program("ours.pl", &format!(":- use_module(library(swi)).\n{}", text("driver.pl")));
    let folder = world.path().to_str().unwrap().to_owned();
    let run = ["run", &ours, "--allow-read", &folder, "--max-time", "5m"];
    let mut process = Process::start(world.command(run), false);
    let lines = wanted.lines().filter(|line| line.starts_with("goals ")).collect::<Vec<_>>();
    assert!(lines.len() > 700, "{wanted}");
    let differ: Vec<_> = lines
        .iter()
        .map(|line| (process.line(), *line))
        .filter(|(ours, line)| ours != line)
        .collect();
    assert!(differ.is_empty(), "{differ:#?}");
}
