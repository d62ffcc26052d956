//! Tests of completions, manual pages and help.

use crate::world::{RunOutput, World};
use std::io::Write;
use std::process::{Command, Stdio};

#[test]
fn completions_are_printed_for_each_shell_and_bash_can_use_its_own() {
    let world = World::new();
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = world.run_ok(["completions", shell]);
        assert!(script.contains("transact") && script.contains("repl"), "{shell}");
    }
    assert_eq!(world.run(["completions", "csh"]).code, 2);
    let script = world.run_ok(["completions", "bash"]);
    let ask = "\nCOMP_WORDS=(synod tra); COMP_CWORD=1; _synod synod tra synod; echo \"${COMPREPLY[@]}\"\n";
    let mut bash = Command::new("bash")
        .args(["--norc", "-s"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    bash.stdin.take().unwrap().write_all((script + ask).as_bytes()).unwrap();
    let ran = RunOutput::from(bash.wait_with_output().unwrap());
    assert_eq!((ran.code, ran.stdout.trim()), (0, "transact"), "{ran:?}");
}

#[test]
fn manual_pages_are_printed_and_written() {
    let world = World::new();
    let page = world.run_ok(["man"]);
    assert!(page.contains(".TH synod 1") && page.contains("synod\\-transact(1)"), "{page}");
    let folder = world.path().join("man/man1");
    world.run_ok(["man", folder.to_str().unwrap()]);
    let query = std::fs::read_to_string(folder.join("synod-query.1")).unwrap();
    assert!(query.contains("account(alice, X)") && query.contains("\\-\\-limit"), "{query}");
    assert!(folder.join("synod-agent-logs.1").exists());
    // Flags that `-h` hides keep their descriptions.
    let run = std::fs::read_to_string(folder.join("synod-run.1")).unwrap();
    assert!(run.contains("Disable the sandbox") && !run.contains("the common options"), "{run}");
    let file = world.program("file", "");
    let ran = world.run(["man", &format!("{file}/below")]);
    assert!(ran.code == 2 && ran.stderr.contains("file/below"), "{ran:?}");
}

#[test]
fn help_lists_one_verb_a_line_and_each_verb_has_an_example() {
    let world = World::new();
    let help = world.run_ok(["--help"]);
    assert_eq!(world.run_ok(["help"]), help);
    assert_eq!(world.run_ok(["-h"]), help);
    assert!(help.lines().all(|line| line.chars().count() <= 80), "{help}");
    assert!(
        help.contains("Run agents:\n  run          Run a Prolog program as an agent\n"),
        "{help}"
    );
    assert!(help.contains("\nGlobal options:\n") && help.contains("\nExit status:\n"), "{help}");
    assert!(!help.contains("\n  engine "), "{help}");
    for verb in [&["query"][..], &["repl"], &["agent", "logs"], &["bench", "write"]] {
        let help = world.run(verb.iter().chain(&["--help"])).stdout;
        let example = format!("  synod {}", verb.join(" "));
        assert!(help.contains("Example") && help.contains(&example), "{help}");
    }
}

#[test]
fn short_help_has_the_common_flags_and_long_help_has_all_under_headings() {
    let world = World::new();
    for verb in ["run", "up"] {
        let short = world.run_ok([verb, "-h"]);
        assert!(short.contains("--detach") && short.contains("Example"), "{short}");
        assert!(!short.contains("--busy-poll") && !short.contains("Cluster:"), "{short}");
        assert!(short.contains(&format!("use --help or `synod help {verb}`")), "{short}");
        let long = world.run_ok([verb, "--help"]);
        assert_eq!(world.run_ok(["help", verb]), long);
        assert!(long.contains("--busy-poll") && long.contains("Example"), "{long}");
        assert!(!long.contains("the common options"), "{long}");
        for heading in ["Node", "Cluster", "Network", "Global options"] {
            assert!(long.contains(&format!("\n{heading}:\n")), "{heading}: {long}");
        }
    }
}
