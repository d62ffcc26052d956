//! Helpers for the tests of several packages: reporting skipped tests, running a test in a namespace of its own, and
//! reading the commands in an example.
//!
//! A package includes it with `#[path = "…/tests/support/mod.rs"] mod support;`.
#![allow(dead_code, reason = "each test binary uses a part of it")]

use std::ffi::OsStr;
use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// The environment variable with the file to which skipped tests are appended; `tests/run` prints it.
const SKIPPED_FILE: &str = "SYNOD_TESTS_SKIPPED";

/// How the report of a skipped test begins.
const SKIPPED: &str = "skipped ";

/// The environment variable that holds a test's name inside its namespace.
const INSIDE: &str = "SYNOD_TEST_NAMESPACE";

/// Reports that a test is skipped for something that can be installed. With `CI=true` it fails. The caller must return.
pub(crate) fn skip(test: &str, why: &str) {
    assert!(!std::env::var("CI").is_ok_and(|it| it == "true"), "CI skips nothing: {why}");
    cannot_run(test, why);
}

/// Reports that a test is skipped for privileges or features that this machine lacks. The caller must return.
pub(crate) fn cannot_run(test: &str, why: &str) {
    let line = format!("{SKIPPED}{test}: {why}\n");
    tell(&line);
    if let Some(path) = std::env::var_os(SKIPPED_FILE) {
        let mut file = OpenOptions::new().create(true).append(true).open(path).unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}

/// Writes to the handle, which, unlike `eprint!`, the test runner does not capture.
fn tell(text: &str) {
    let _ = std::io::stderr().write_all(text.as_bytes());
}

/// Returns what an environment variable says, by which `tests/long` makes a test longer.
pub(crate) fn setting<T: std::str::FromStr<Err: std::fmt::Debug>>(name: &str, usual: T) -> T {
    std::env::var(name).map_or(usual, |text| text.parse().unwrap())
}

/// Whether a program is on the path.
pub(crate) fn installed(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|folder| folder.join(program).is_file())
}

/// Whether all these programs are on the path. If not, reports that the test is skipped.
pub(crate) fn has_programs(test: &str, programs: &[&str]) -> bool {
    let missing = programs.iter().find(|program| !installed(program));
    missing.inspect(|program| skip(test, &format!("`{program}` is not installed"))).is_none()
}

/// Whether nodes find an SWI-Prolog. If not, reports that the test, or its part on that engine, is skipped.
pub(crate) fn has_swi(test: &str) -> bool {
    let has = installed("swipl") || std::env::var_os("SYNOD_SWIPL").is_some();
    if !has {
        skip(test, "`swipl` is not installed (Debian's swi-prolog-nox)");
    }
    has
}

/// Copies a program by another process. While this one had the copy open, the children of its other threads would have it
/// open too, and it could not be started.
pub(crate) fn copy_program(from: &str, to: &Path) {
    assert!(Command::new("cp").arg(from).arg(to).status().unwrap().success());
}

/// Runs `body` in a new network namespace after the shell commands in `setup`; `lo` is up. Skips the test if the
/// machine does not allow namespaces. `test` is the path of the calling test function, which does nothing else.
///
/// The test binary runs itself again with this test only, so that the namespace and all processes in it end with that
/// process.
pub(crate) fn in_namespace(test: &str, setup: &str, body: impl FnOnce()) {
    if is_inside(test) {
        return body();
    }
    if !has_programs(test, &["unshare", "ip"]) {
        return;
    }
    if !unshare(["true"]).stderr(Stdio::null()).status().unwrap().success() {
        return cannot_run(test, "this user may make no network namespace");
    }
    let script = format!("set -e; ip link set lo up; {setup}\nexec \"$0\" \"$@\"");
    run_inside(test, unshare(["sh", "-c", &script]));
}

/// The same in a new mount namespace.
pub(crate) fn with_mounts(test: &str, body: impl FnOnce()) {
    if is_inside(test) {
        return body();
    }
    if !has_programs(test, &["unshare"]) {
        return;
    }
    let unshare = || {
        let mut unshare = Command::new("unshare");
        unshare.args(["--mount", "--map-root-user", "--kill-child", "--"]);
        unshare
    };
    let trial = unshare().args(["mount", "-t", "tmpfs", "none", "/mnt"]).output().unwrap();
    if !trial.status.success() {
        return cannot_run(test, "this user may mount nothing");
    }
    run_inside(test, unshare());
}

fn is_inside(test: &str) -> bool {
    std::env::var_os(INSIDE).is_some_and(|name| name == OsStr::new(test))
}

/// Has a command run this binary with one test, which must pass.
fn run_inside(test: &str, mut unshare: Command) {
    let output = unshare
        .arg(std::env::current_exe().unwrap())
        .args(["--exact", test, "--include-ignored", "--nocapture", "--test-threads=1"])
        .env(INSIDE, test)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && stdout.contains("1 passed"),
        "in its namespace, {test} ended with {}\n{stdout}{stderr}",
        output.status,
    );
    for line in stderr.split_inclusive('\n') {
        if line.starts_with(SKIPPED) { tell(line) } else { eprint!("{line}") }
    }
}

/// Returns the commands in the comment at the top of an example, which follow `$`, each with its expected output.
pub(crate) fn stated_commands(example: &str) -> Vec<(String, Vec<String>)> {
    let top = example.strip_prefix("/**").and_then(|rest| rest.split("*/").next());
    let mut commands: Vec<(String, Vec<String>)> = Vec::new();
    let mut shown = false;
    for line in top.unwrap_or_default().lines() {
        match line.strip_prefix("    ") {
            Some(line) if line.starts_with("$ ") => {
                commands.push((line[2..].to_owned(), Vec::new()));
                shown = true;
            }
            Some(line) if shown => {
                if let Some((_, printed)) = commands.last_mut() {
                    printed.push(line.to_owned());
                }
            }
            _ => shown = false,
        }
    }
    commands
}

/// Returns unshare(1) for a network namespace, as root or in a user namespace.
fn unshare<const N: usize>(command: [&str; N]) -> Command {
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--kill-child"]);
    let root = Command::new("unshare")
        .args(["--net", "true"])
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success());
    if !root {
        unshare.args(["--user", "--map-root-user"]);
    }
    unshare.arg("--").args(command);
    unshare
}
