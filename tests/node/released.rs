//! Tests that this build reads what the releases have stored.
//!
//! For each release, `tests/released/` has data folders that use every feature that stores something (`make-COMMIT`), and
//! the script that looks for all of it (`check-COMMIT`).

use crate::support::{cannot_run, installed, skip};
use crate::world::SYNOD;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The exit status of a check that lacks a tool or a right on this host.
const CANNOT_RUN: i32 = 2;

fn fixtures() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")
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
