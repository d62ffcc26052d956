//! `synod completions SHELL` and `synod man [DIR]`, generated from the definitions of the verbs.

use super::command;
use clap::Args;
use clap_complete::Shell;
use std::io::{IsTerminal, Write, stdout};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use synod_cli::{Failure, Verb, Verdict};

const LANGUAGE: &str = include_str!("../../../../docs/reference/language.md");

/// The verb `completions`.
pub(super) static COMPLETIONS: Verb = Verb {
    path: &["completions"],
    command: || Completions::augment_args(clap::Command::new("completions")),
    run: |given, _| Verb::parse::<Completions>(given)?.run(),
    examples: &[(
        "completions",
        &["synod completions bash > ~/.local/share/bash-completion/completions/synod"],
    )],
};

/// Print a completion script for a shell
#[derive(Debug, Args)]
pub(crate) struct Completions {
    /// Shell to print the script for
    shell: Shell,
}

/// The verb `man`.
pub(super) static MAN: Verb = Verb {
    path: &["man"],
    command: || Man::augment_args(clap::Command::new("man")),
    run: |given, _| Verb::parse::<Man>(given)?.run(),
    examples: &[("man", &["synod man | man -l -", "synod man ~/.local/share/man/man1"])],
};

/// Print the manual page, or write all manual pages to a folder
#[derive(Debug, Args)]
pub(crate) struct Man {
    /// Folder to write one page per command to; created if it does not exist
    dir: Option<PathBuf>,
}

impl Completions {
    pub(crate) fn run(&self) -> Result<Verdict, Failure> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command(), "synod", &mut script);
        print(&script)
    }
}

impl Man {
    pub(crate) fn run(&self) -> Result<Verdict, Failure> {
        let Some(dir) = &self.dir else {
            let mut page = Vec::new();
            clap_mangen::Man::new(command()).render(&mut page)?;
            return print(&page);
        };
        let written =
            std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(command(), dir));
        written.map_err(|error| Failure::error(format!("{}: {error}", dir.display())))?;
        Ok(Verdict::Yes)
    }
}

/// Prints the reference of the language: `synod help language`. On a terminal it goes through `$PAGER`.
pub(crate) fn language() -> Result<Verdict, Failure> {
    if !stdout().is_terminal() {
        return print(LANGUAGE.as_bytes());
    }
    let pager = std::env::var("PAGER").ok().filter(|pager| !pager.is_empty());
    let pager = pager.unwrap_or_else(|| "less".to_owned());
    let mut words = pager.split_whitespace();
    let mut command = Command::new(words.next().unwrap_or("less"));
    let Ok(mut child) = command.args(words).stdin(Stdio::piped()).spawn() else {
        return print(LANGUAGE.as_bytes());
    };
    if let Some(mut stdin) = child.stdin.take() {
        // A pager that is left before the end reads no further.
        drop(stdin.write_all(LANGUAGE.as_bytes()));
    }
    child.wait()?;
    Ok(Verdict::Yes)
}

fn print(bytes: &[u8]) -> Result<Verdict, Failure> {
    let mut stdout = stdout().lock();
    stdout.write_all(bytes)?;
    stdout.flush()?;
    Ok(Verdict::Yes)
}
