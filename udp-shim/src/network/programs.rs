//! Runs the programs that configure the kernel, such as `nft`.

use super::NetworkError;
use super::rules::Step;
use crate::privileges::{NEEDED, spawn_with};
use std::io::Write;
use std::process::{Command, Stdio};

pub(super) fn execute(step: &Step) -> Result<(), NetworkError> {
    run(step).map(drop)
}

/// Runs a command, and returns its output.
pub(super) fn run(step: &Step) -> Result<String, NetworkError> {
    let command = || [&[step.program.to_owned()][..], &step.arguments].concat().join(" ");
    let failed = |stderr: String| NetworkError::Command { command: command(), stderr };
    let mut command_line = Command::new(step.program);
    command_line
        .args(&step.arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = spawn_with(NEEDED, &mut command_line).map_err(|e| failed(e.to_string()))?;
    if let Some(mut stdin) = child.stdin.take() {
        // A program that does not read its input fails, and reports the reason.
        let _ = stdin.write_all(step.input.as_bytes());
    }
    let output = child.wait_with_output().map_err(|e| failed(e.to_string()))?;
    if output.status.success() || step.may_fail {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
}
