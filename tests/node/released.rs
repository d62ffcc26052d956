//! Tests of compatibility with releases: this build reads what they stored, and still has their verbs, flags and API.
//!
//! For each release whose formats must be readable, `tests/released/` has data folders that use every feature that
//! stores something (`make-COMMIT`), the script that looks for all of it (`check-COMMIT`), and up to 0.4.0 the
//! release's verbs and flags (`surface`). For 0.3.0 and 0.4.0 it also has the OpenAPI document.

mod api;

use crate::support::{cannot_run, installed, skip};
use crate::world::SYNOD;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The exit status of a check that lacks a tool or a right on this host.
const CANNOT_RUN: i32 = 2;

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")
}

/// Returns the fixtures with this ending, each with its release's commit.
fn of_releases(ending: &str) -> Vec<(String, PathBuf)> {
    let files = std::fs::read_dir(fixtures()).unwrap().map(|file| file.unwrap().path());
    let release = |file: PathBuf| {
        let name = file.file_name()?.to_str()?.strip_suffix(ending)?.to_owned();
        Some((name, file))
    };
    let found: Vec<_> = files.filter_map(release).collect();
    assert!(!found.is_empty(), "no fixture ends in {ending}");
    found
}

/// Runs the check of a release on its archive.
fn check_stored(release: &str) {
    if !installed("curl") {
        return skip("what releases stored", "there is no curl");
    }
    let folder = tempfile::tempdir().unwrap();
    let mut unpack = Command::new("tar");
    unpack.arg("-xzf").arg(fixtures().join(format!("{release}.tar.gz")));
    assert!(unpack.arg("-C").arg(folder.path()).status().unwrap().success());
    let mut check = Command::new(fixtures().join(format!("check-{release}")));
    check.env("PATIENCE", "120").env("VERBOSE", "1");
    let check = check.arg(SYNOD).arg(folder.path().join("synod-released")).output().unwrap();
    if check.status.code() == Some(CANNOT_RUN) {
        let why = String::from_utf8_lossy(&check.stderr);
        return cannot_run(&format!("what {release} stored"), why.trim());
    }
    let message = String::from_utf8_lossy(&check.stdout);
    let told = String::from_utf8_lossy(&check.stderr);
    let told: Vec<_> = told.lines().filter(|line| !line.starts_with("ok ")).collect();
    assert!(check.status.success(), "{release}: {message}{told:#?}");
}

#[test]
fn all_that_0_1_stored_is_there() {
    check_stored("d8bffd6");
}

#[test]
fn all_that_0_2_stored_is_there() {
    check_stored("ef3e985b");
}

#[test]
fn all_that_0_3_stored_is_there() {
    check_stored("2442ec28");
}

#[test]
fn all_that_0_4_stored_is_there() {
    check_stored("34c91e95");
}

#[test]
fn all_that_0_5_stored_is_there() {
    check_stored("25c4563b");
}

#[test]
fn every_verb_and_flag_of_a_release_is_there() {
    let surface = Command::new(fixtures().join("surface")).arg(SYNOD).output().unwrap();
    assert!(surface.status.success(), "{surface:?}");
    let now = String::from_utf8(surface.stdout).unwrap();
    let now: std::collections::BTreeSet<&str> = now.lines().collect();
    let is_there = |line: &str| {
        // An argument that has become optional is still taken.
        let argument = line.strip_suffix('>').and_then(|line| line.rsplit_once('<'));
        let optional = argument.map(|(verb, name)| format!("{verb}[{name}]"));
        now.contains(line) || optional.is_some_and(|line| now.contains(line.as_str()))
    };
    for (release, file) in of_releases(".surface") {
        let then = std::fs::read_to_string(file).unwrap();
        let gone: Vec<&str> = then.lines().filter(|line| !is_there(line)).collect();
        assert!(gone.is_empty(), "{release} had: {gone:#?}");
    }
}

#[test]
fn every_operation_and_field_of_a_release_is_there() {
    let world = crate::world::World::on_loopback();
    let now = api::Surface::of(&world.up(&["--web", "127.0.0.1:0"]).get("/v1/openapi.json"));
    for (release, file) in of_releases(".openapi.json") {
        let then =
            api::Surface::of(&serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap());
        let mut broken = then.broken_by(&now);
        // These optional fields told of faults that can no longer happen: dropped letters, and an event with a variable.
        broken.retain(|it| {
            !it.contains("dropped_letters")
                && !(it.contains("/v1/broadcast") && it.contains("warning"))
        });
        assert!(broken.is_empty(), "clients of {release} would notice: {broken:#?}");
    }
}
