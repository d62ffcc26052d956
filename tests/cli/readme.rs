//! Runs the README's commands as one script, without a pause between them.

use crate::world::{RunOutput, SYNOD, World};
use std::path::Path;

/// Commands that build Synod, the chain, which has its own test, and the first steps, which the tutorial's test takes.
const ELSEWHERE: [&str; 4] = ["cargo install", "examples/chain/run", "tests/run", "synod dev"];

/// Leaves out the positions and times in a proof, which differ between runs.
fn without_places(line: &str) -> String {
    line.chars().filter(|c| !(c.is_ascii_digit() && line.contains("written at"))).collect()
}

#[test]
fn the_readme_runs_as_one_script() {
    let world = World::on_loopback();
    let (mut script, mut shown) = (String::from("trap 'synod down' EXIT\n"), Vec::new());
    let parts: Vec<&str> = include_str!("../../README.md").split("```").collect();
    for [before, fenced] in parts.as_chunks().0 {
        let (kind, block) = fenced.split_once('\n').unwrap();
        match kind {
            "prolog" => {
                let name = before.rsplit('`').find(|word| word.ends_with(".pl")).unwrap();
                world.program(name, block);
            }
            "sh" if !ELSEWHERE.iter().any(|it| block.contains(it)) => {
                script += &format!("{{\n{block}}} >&2\n");
            }
            "console" => {
                for line in block.lines() {
                    match line.strip_prefix("$ ") {
                        Some(command) => script += &format!("{command}\n"),
                        None => shown.push(without_places(line)),
                    }
                }
            }
            _ => {}
        }
    }
    let folder = Path::new(SYNOD).parent().unwrap().display();
    let mut shell = world.command_of("sh", ["-ec", &script]);
    shell.env("PATH", format!("{folder}:{}", std::env::var("PATH").unwrap()));
    let ran = RunOutput::from(shell.current_dir(world.path()).output().unwrap());
    let printed: Vec<String> = ran.stdout.lines().map(without_places).collect();
    assert!(shown.len() > 5 && printed.starts_with(&shown), "{shown:#?} {ran:#?}");
    assert!(!ran.stderr.contains("synod: "), "{}", ran.stderr);
}
