//! SWI-Prolog's server of pengines, for comparison in `bench call`.

use super::node::Folder;
use super::rivals::{Process, free_ports};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use synod_cli::Failure;

const PROGRAM: &str = include_str!("pengines.pl");

/// A server of pengines, killed when dropped.
pub(crate) struct Pengines {
    _server: Process,
    port: u16,
    program: PathBuf,
}

impl Pengines {
    /// Starts a server. Returns `None` if SWI-Prolog or its library of pengines is not installed.
    pub(crate) fn start(folder: &Folder) -> Result<Option<Self>, Failure> {
        let program = folder.path().join("pengines.pl");
        std::fs::write(&program, PROGRAM).map_err(failed)?;
        let port = free_ports(1).map_err(failed)?[0];
        let mut swipl = Command::new("swipl");
        swipl.args(["-g", &format!("serve({port})")]).arg(&program);
        swipl.stdout(Stdio::piped()).stderr(Stdio::null());
        let Ok(mut server) = Process::start(&mut swipl) else { return Ok(None) };
        let is_ready = server.first_line().map_err(failed)? == "ready\n";
        Ok(is_ready.then_some(Self { _server: server, port, program }))
    }

    /// Returns the microseconds that a client takes for a goal, the median of 21 runs of `count` goals.
    /// With the control socket of a node, it asks the agent there in place of the server.
    pub(crate) fn micros(
        &self,
        socket: Option<&Path>,
        count: u64,
        goal: &str,
        options: &str,
    ) -> Result<f64, Failure> {
        let (server, socket) = match socket {
            Some(socket) => ("'http://synod'".to_owned(), socket),
            None => (format!("'http://localhost:{}'", self.port), Path::new("/")),
        };
        let measure = format!("measure({server}, {count}, {goal}, {options})");
        let ran = Command::new("swipl")
            .args(["-g", &measure, "-t", "halt"])
            .env("SOCKET", socket)
            .arg(&self.program)
            .stdin(Stdio::null())
            .output()
            .map_err(failed)?;
        let text = String::from_utf8_lossy(&ran.stdout);
        text.trim().parse().map_err(|_| {
            let why = String::from_utf8_lossy(&ran.stderr);
            Failure::error(format!("swipl: {measure}: {}", why.lines().next().unwrap_or_default()))
        })
    }
}

fn failed(error: std::io::Error) -> Failure {
    Failure::error(format!("swipl: {error}"))
}
