//! Processes of nodes, and of other programs that are measured beside Synod.

use std::io::{self, BufRead, BufReader};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use synod_api::EngineKind;
use synod_cli::{EngineArg, Failure, say};

/// A process that is killed when this is dropped.
#[derive(Debug)]
pub struct Process(pub(crate) Child);

impl Process {
    pub(crate) fn start(command: &mut Command) -> io::Result<Self> {
        command.stdin(Stdio::null()).spawn().map(Self)
    }

    /// Starts a program that is compared with.
    pub(crate) fn rival(command: &mut Command) -> Result<Self, Failure> {
        Self::start(command)
            .map_err(|e| Failure::error(format!("cannot start a program to compare with: {e}")))
    }

    /// Waits for the line by which it says that it is ready. That is empty if it has ended.
    pub(crate) fn first_line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        if let Some(stdout) = self.0.stdout.take() {
            BufReader::new(stdout).read_line(&mut line)?;
        }
        Ok(line)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail only if the process has ended already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Returns different ports that are free on loopback.
pub(crate) fn free_ports(count: usize) -> io::Result<Vec<u16>> {
    let held: io::Result<Vec<_>> = (0..count).map(|_| TcpListener::bind("127.0.0.1:0")).collect();
    held?.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}

/// Says that a comparison is left out.
pub(crate) fn without(rival: &str, why: &str) {
    say(format_args!("synod: without {rival} beside it: {why}"));
}

/// Whether a program is in the `PATH`.
pub fn is_installed(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|folder| folder.join(program).is_file())
}

/// Whether Node.js is installed, and runs this expression: one that loads a package.
pub(crate) fn node_runs(expression: &str) -> bool {
    let mut node = Command::new("node");
    node.args(["-e", expression]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    node.status().is_ok_and(|status| status.success())
}

/// Returns the engine that was asked for, or else all that are installed.
pub(crate) fn engines(engine: EngineArg) -> Vec<EngineKind> {
    let has_swi = || is_installed("swipl") || std::env::var_os("SYNOD_SWIPL").is_some();
    match engine.asked {
        Some(engine) => vec![engine],
        None if has_swi() => EngineKind::ALL.to_vec(),
        None => {
            without("the engine swi", "swipl is not installed");
            vec![EngineKind::Scryer]
        }
    }
}

/// Returns the command that solves a goal of a program in the `swipl` whose library nodes load.
pub(crate) fn swipl(goal: &str, program: &Path) -> Command {
    let swipl = std::env::var_os("SYNOD_SWIPL").filter(|it| !it.is_empty());
    let mut command = Command::new(swipl.unwrap_or_else(|| "swipl".into()));
    command.args(["-q", "-f", "none", "-g", goal, "-t", "halt"]).arg(program);
    command
}
