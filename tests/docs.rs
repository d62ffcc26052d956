//! Tests that compare the pages in `docs/` with the code: the references of the language and of the commands are
//! generated, each guarantee has its test, the page of formats contains the grammar, links lead somewhere, and the
//! tutorials run.
//!
//! `SYNOD_WRITE_DOCS=1 tests/run --test repository` writes the generated parts.

use crate::{cddl, root, support};
use std::fs;
use std::process::Command;
use synod_term::cbor::Reader;

const SYNOD: &str = env!("CARGO_BIN_EXE_synod");

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Compares a page with its generated text, or writes it if `SYNOD_WRITE_DOCS` is set.
fn check(path: &str, made: &str) {
    if std::env::var_os("SYNOD_WRITE_DOCS").is_some() {
        fs::write(root().join(path), made).unwrap();
    }
    assert!(read(path) == made, "{path} is stale: SYNOD_WRITE_DOCS=1 tests/run --test repository");
}

#[test]
fn the_language_reference_is_what_the_libraries_say() {
    let mut page = String::from(
        "# The language\n\nGenerated from the libraries' comments; do not edit. Modes and determinism \
         are written as in SWI-Prolog's manual.\n",
    );
    page.push_str("\n## library(synod)\n");
    page.push_str(&documented(synod_prolog::library::SYNOD));
    page.push_str("\n## library(cbor)\n");
    page.push_str(&documented(&read("prolog/lib/cbor.pl")));
    page.push_str("\n## library(synod_test)\n");
    page.push_str(&documented(&read("prolog/lib/synod_test.pl")));
    page.push_str(&documented(&read("prolog/lib/test/explore.pl")));
    page.push_str("\n## library(swi)\n");
    let swi = documented(&read("prolog/lib/scryer/swi/module.pl"));
    page.push_str(swi.split("\n####").next().unwrap());
    page.push_str("\n### What differs from SWI-Prolog\n\n| goal | here |\n|---|---|\n");
    for line in read("prolog/tests/swi/differs.txt").lines() {
        if let Some((goal, why)) = line.split_once("  % ") {
            page.push_str(&format!("| `{}` | {} |\n", goal.replace('|', "\\|"), why));
        }
    }
    check("docs/reference/language.md", &page);
}

/// Returns the documentation in a library's comments: its own, then that of each predicate.
fn documented(text: &str) -> String {
    let mut page = String::new();
    if let Some(own) = text.strip_prefix("/** ") {
        let own = own.split("\n*/").next().unwrap();
        page.push_str(&format!("\n{own}\n"));
    }
    let mut section = None;
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        if let Some(title) = line.strip_prefix("%%%% ") {
            section = title.split(". ").next().map(|title| title.trim_end_matches('.').to_owned());
        } else if let Some(head) = line.strip_prefix("%% ") {
            if let Some(section) = section.take() {
                page.push_str(&format!("\n### {section}\n"));
            }
            page.push_str(&format!("\n#### `{}`\n\n", head.trim_end_matches('.')));
            let mut body = String::new();
            while let Some(line) = lines.next_if(|line| line.starts_with('%')) {
                body.push_str(line.trim_start_matches('%').strip_prefix(' ').unwrap_or_default());
                body.push('\n');
            }
            page.push_str(body.trim_start_matches('\n').trim_end());
            page.push('\n');
        }
    }
    ["?-", ":-", "on("].iter().fold(page, |page, start| {
        page.replace(&format!("\n```\n{start}"), &format!("\n```prolog\n{start}"))
    })
}

#[test]
fn every_exported_predicate_is_in_the_language_reference() {
    let text = read("prolog/lib/synod/module.pl");
    let exports = text.split(":- module(synod, [").nth(1).unwrap().split("]).").next().unwrap();
    let page = read("docs/reference/language.md");
    for line in exports.lines().filter(|line| line.contains('/') && !line.contains("op(")) {
        let name = line.trim().split('/').next().unwrap().trim_matches(['(', ')']);
        let heads = page.lines().filter(|line| line.starts_with("#### `"));
        assert!(heads.into_iter().any(|head| head.contains(name)), "{name} is not in it");
    }
}

#[test]
fn the_command_reference_is_what_the_help_says() {
    let output = |args: &[&str]| {
        let output = Command::new(SYNOD).args(args).env_clear().output().unwrap();
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    // Each command has a manual page, whose synopsis begins with its words.
    let folder = tempfile::tempdir().unwrap();
    output(&["man", folder.path().to_str().unwrap()]);
    let mut commands: Vec<String> = (fs::read_dir(&folder).unwrap())
        .map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap())
        .map(|page| page.split(".SH SYNOPSIS\n\\fB").nth(1).unwrap().replace("\\-", "-"))
        .map(|synopsis| synopsis.split('\\').next().unwrap().to_owned())
        .collect();
    commands.sort();

    let mut page = String::from(
        "# Commands\n\nGenerated from `synod help COMMAND`; do not edit. The options `--data`, `--json`, `--verbose` \
         and `--help` apply to all commands.\n",
    );
    for command in &commands {
        let words: Vec<&str> = ["help"].into_iter().chain(command.split(' ').skip(1)).collect();
        let level = if words.len() > 2 { "###" } else { "##" };
        let help = output(&words);
        // The overview, `synod help`, is where the page describes the global options.
        let help = if words.len() > 1 { without_global_options(&help) } else { help };
        let help = help.trim_end();
        page.push_str(&format!("\n{level} {command}\n\n```text\n{help}\n```\n"));
    }
    check("docs/reference/commands.md", &page);
}

/// Returns a command's help without the options that all commands have.
fn without_global_options(help: &str) -> String {
    let mut is_global = false;
    let mut kept = String::new();
    for line in help.lines().map(str::trim_end) {
        if line.is_empty() {
            if !kept.ends_with("\n\n") {
                kept.push('\n');
            }
            continue;
        }
        // `--help` is the last flag under its heading.
        is_global = line == "Global options:"
            || line.starts_with("  -h, --help")
            || (is_global && line.starts_with(' '));
        if !is_global {
            kept.push_str(line);
            kept.push('\n');
        }
    }
    kept.replace("\nOptions:\n\n", "\n")
}

#[test]
fn every_link_leads_to_a_page_and_a_heading() {
    if !support::installed("python3") {
        return support::skip("docs::links", "python3 is not installed");
    }
    assert!(
        Command::new(root().join("packaging/links.py")).arg(root()).status().unwrap().success()
    );
}

/// Types the commands of a page in `docs/start`, and compares their output with the page.
fn follow_tutorial(page: &str) {
    /// What the script exits with when it lacks privileges.
    const NEEDS_ROOT: i32 = 77;
    let test = format!("docs::{page}");
    if !support::has_programs(&test, &["python3", "curl", "ip", "unshare"]) {
        return;
    }
    let page = root().join(format!("docs/start/{page}.md"));
    let script = root().join("tests/tutorial.py");
    let status = Command::new(script).arg(SYNOD).arg(page).status().unwrap();
    if status.code() == Some(NEEDS_ROOT) {
        return support::cannot_run(&test, "its network namespaces need root");
    }
    assert!(status.success());
}

#[test]
fn the_tutorial_runs_as_it_is_written() {
    follow_tutorial("tutorial");
}

#[test]
fn the_web_service_tutorial_runs_as_it_is_written() {
    follow_tutorial("web-service");
}

#[test]
fn each_guarantee_names_a_test_that_exists() {
    let mut folders =
        ["tests", "prolog/tests", "runtime/cores/core"].map(|it| root().join(it)).to_vec();
    let mut sources = String::new();
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|it| it == "rs") {
                sources += &fs::read_to_string(path).unwrap();
            }
        }
    }
    let page = read("docs/concepts/guarantees.md");
    let rows = page.lines().filter(|line| line.starts_with("| ") && !line.ends_with("| test |"));
    let names: Vec<_> = rows.flat_map(|row| row.rsplit('|').nth(1).unwrap().split(',')).collect();
    assert!(names.len() > 20, "{names:?}");
    for name in names {
        assert!(sources.contains(&format!("fn {}(", name.trim().trim_matches('`'))), "{name}");
    }
}

#[test]
fn the_page_of_the_log_holds_its_grammar() {
    const BEGIN: &str = "<!-- runtime/cores/core/log.cddl -->\n";
    const END: &str = "<!-- end -->\n";
    let page = read("docs/reference/formats.md");
    let (before, rest) = page.split_once(BEGIN).unwrap();
    let (_, after) = rest.split_once(END).unwrap();
    let grammar = read("runtime/cores/core/log.cddl");
    check(
        "docs/reference/formats.md",
        &format!("{before}{BEGIN}```cddl\n{grammar}```\n{END}{after}"),
    );
}

#[test]
fn the_grammar_of_frames_says_what_a_frame_is() {
    let grammar = cddl::Grammar::parse(&read("udp-shim/frame.cddl"));
    for (version, count) in [(3, 3), (4, 2)] {
        let frame =
            fs::read(root().join(format!("udp-shim/tests/golden/frame-v{version}.cbor"))).unwrap();
        let mut items = Reader::new(&frame);
        assert!(grammar.matches("head", &mut items));
        let mut datagrams = 0;
        while items.end().is_err() {
            assert!(grammar.matches("datagram", &mut items), "datagram {datagrams}");
            datagrams += 1;
        }
        assert_eq!(datagrams, count);
        assert!(!grammar.matches("head", &mut Reader::new(&frame[1..])));
    }
}
